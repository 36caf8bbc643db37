/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/parallel.h"
#include <pthread.h>
#include "cluster/base/limits.h"
#include "cluster/base/thread.h"
#include "tests/lib/t.h"

#define CALLS   100
#define HANG_MS 20000

static int count_call(void *calls, size_t i)
{
    ((unsigned *)calls)[i]++;
    return 0;
}

TEST(each_index_is_called_once)
{
    for (size_t n = 0; n < CALLS; n += 33) {
        unsigned calls[CALLS] = {0};
        T_OK(parallel_run(n, 4, count_call, calls));
        for (size_t i = 0; i < CALLS; i++)
            assert_int_equal(calls[i], i < n);
    }
}

static int fail_the_third(void *calls, size_t i)
{
    return ++*(unsigned *)calls == 3 ? -ERR_IO : 0;
}

TEST(no_call_begins_after_an_error)
{
    unsigned calls = 0;
    T_ERR(ERR_IO, parallel_run(CALLS, 1, fail_the_third, &calls));
    assert_int_equal(calls, 3);
}

static int hang_until_all_have_begun(void *missing, size_t i)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
    const uint64_t until_ns = clock_mono_ns() + HANG_MS * 1'000'000ull;
    unsigned *n = missing;
    pthread_mutex_lock(&lock);
    --*n;
    pthread_cond_broadcast(&changed);
    while (*n > 0 && cond_wait_until(&changed, &lock, until_ns))
        continue;
    const int result = *n > 0 ? -ERR_TIMEOUT : 0;
    pthread_mutex_unlock(&lock);
    return result;
}

TEST(with_a_thread_for_each_call_those_that_hang_delay_no_other)
{
    unsigned missing = NODES_MAX;
    T_OK(parallel_run(NODES_MAX, NODES_MAX, hang_until_all_have_begun, &missing));
}

T_MAIN()
