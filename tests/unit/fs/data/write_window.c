/* SPDX-License-Identifier: Apache-2.0 */
/* The size of a mount's write requests; the test is the clock and the cluster. */
#include "fs/data/write_window.h"

#include "cluster/base/clock.h"
#include "fs/data/data_impl.h"
#include "tests/lib/t.h"

#define SECOND_NS UINT64_C(1000000000)

static uint64_t now_ns = 1000 * SECOND_NS;

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

/* Stores 32 requests at so many bytes a second, `depth` at a time. Returns the bytes of the next. */
static uint64_t stream(struct write_window *w, uint64_t rate, unsigned depth)
{
    write_window_enter(w);
    for (unsigned i = 0; i < 32; i++) {
        const uint64_t bytes = write_window_blocks(w) * FS_BLOCK,
                       each_ns = bytes * SECOND_NS / rate;
        now_ns += each_ns;
        write_window_stored(w, bytes, depth * bytes, now_ns - depth * each_ns);
    }
    write_window_leave(w);
    return write_window_blocks(w) * FS_BLOCK;
}

TEST(requests_follow_the_rate_although_nothing_waits_for_long)
{
    struct write_window *w = write_window_create();
    assert_int_equal(stream(w, MIB(24), 8), KIB(256));
    assert_int_equal(stream(w, MIB(100), 8), KIB(512));
    write_window_destroy(w);
}

TEST(requests_stay_large_enough_to_be_written_once)
{
    struct write_window *w = write_window_create();
    assert_int_equal(stream(w, MIB(1), 8), KIB(256));
    write_window_destroy(w);
}

TEST(a_few_requests_tell_nothing_about_the_rate)
{
    struct write_window *w = write_window_create();
    assert_int_equal(stream(w, MIB(10), 2), KIB(512));
    write_window_destroy(w);
}

T_MAIN()
