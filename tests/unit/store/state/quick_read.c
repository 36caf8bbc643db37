/* SPDX-License-Identifier: Apache-2.0 */
/* When a read spins for the disk; the test is the clock and the disk. */
#include "cluster/store/state/quick_read.h"

#include <errno.h>
#include <sys/uio.h>
#include "cluster/base/clock.h"
#include "tests/lib/t.h"

#define US    UINT64_C(1000)
#define FLASH (80 * US)
#define HUNG  (3600000000 * US)

static uint64_t now_ns = 1, ready_ns;
static int disk_error;
static unsigned calls;

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    assert_int_equal(flags, RWF_NOWAIT);
    calls++;
    now_ns += US;
    errno = now_ns < ready_ns ? EAGAIN : disk_error;
    return errno ? -1 : (ssize_t)iovec->iov_len;
}

/* After a pause, reads n bytes that the disk delivers after latency_ns. */
static bool reads(struct quick_reader *r, uint64_t pause_ns, size_t n, uint64_t latency_ns)
{
    static uint8_t bytes[2 * QUICK_READ_BYTES];
    now_ns += pause_ns;
    ready_ns = now_ns + latency_ns;
    calls = 0;
    return quick_read(r, -1, bytes, n, 0) == (ssize_t)n;
}

TEST(cached_bytes_take_one_call)
{
    assert_true(reads(&(struct quick_reader){0}, 0, KIB(4), 0));
    assert_int_equal(calls, 1);
}

TEST(a_small_read_gets_what_a_fast_disk_delivers)
{
    struct quick_reader r = {0};
    for (unsigned i = 0; i < 100; i++)
        assert_true(reads(&r, 200 * US, KIB(4), FLASH));
}

TEST(a_large_read_is_not_repeated)
{
    assert_false(reads(&(struct quick_reader){0}, 0, 2 * QUICK_READ_BYTES, FLASH));
    assert_int_equal(calls, 1);
}

TEST(a_hung_disk_holds_the_caller_only_for_a_moment)
{
    const uint64_t began_ns = now_ns;
    assert_false(reads(&(struct quick_reader){0}, 0, KIB(4), HUNG));
    assert_int_equal(errno, EAGAIN);
    assert_in_range(now_ns - began_ns, QUICK_READ_NS, QUICK_READ_NS + 5 * US);
}

TEST(a_slow_disk_costs_at_most_three_percent_of_the_time)
{
    struct quick_reader r = {0};
    const uint64_t began_ns = now_ns;
    uint64_t repeats = 0;
    for (unsigned i = 0; i < 1000; i++) {
        assert_false(reads(&r, 200 * US, KIB(4), 1000 * US));
        repeats += calls - 1;
    }
    assert_true(repeats * US * 100 <= 3 * (now_ns - began_ns));
}

TEST(misses_that_follow_each_other_closely_are_not_repeated)
{
    struct quick_reader r = {0};
    assert_true(reads(&r, 0, KIB(4), FLASH));
    for (unsigned i = 0; i < 100; i++) {
        assert_false(reads(&r, FLASH, KIB(4), FLASH));
        assert_int_equal(calls, 1);
    }
    assert_true(reads(&r, 2 * FLASH, KIB(4), FLASH));
}

TEST(an_error_ends_the_read_at_once)
{
    disk_error = EOPNOTSUPP;
    const bool has_read = reads(&(struct quick_reader){0}, 0, KIB(4), 0);
    disk_error = 0;
    assert_false(has_read);
    assert_int_equal(errno, EOPNOTSUPP);
    assert_int_equal(calls, 1);
}

T_MAIN()
