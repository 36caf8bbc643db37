/* SPDX-License-Identifier: Apache-2.0 */
/* Inode numbers stay distinct in the types in which archivers keep them. */
#include "fs/schema/schema.h"
#include "tests/lib/t.h"

#define LAST_SHARD ((1u << INO_SHARD_BITS) - 1) /* where doubles are coarsest */

typedef uint64_t narrowing_fn(uint64_t number);

static uint64_t in_32_bits(uint64_t number)
{
    return (uint32_t)number;
}

static uint64_t in_a_double(uint64_t number)
{
    return (uint64_t)(double)number;
}

static int ascending(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void append_range(GArray *numbers, uint64_t first, unsigned mounts)
{
    struct ino_range r = {0};
    for (ino_range_refill(&r, first, mounts); !ino_range_is_empty(&r);) {
        fs_ino ino = ino_range_pop(&r, LAST_SHARD);
        g_array_append_val(numbers, ino);
    }
}

/* Of the first mount numbers, the last narrow ones, and those that differ from one of them in a single bit. */
static GArray *sample(void)
{
    GArray *numbers = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    append_range(numbers, 1, 15);
    append_range(numbers, INO_WIDE_MOUNT - 4, 4);
    for (unsigned bit = 4; bit < INO_MOUNT_BITS; bit++)
        append_range(numbers, UINT64_C(1) << bit, 4);
    return numbers;
}

static GArray *in_snapshot(const GArray *live, uint64_t snapshot)
{
    GArray *numbers = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    for (guint i = 0; i < live->len; i++) {
        uint64_t number = ino_in_snapshot(g_array_index(live, uint64_t, i), snapshot);
        g_array_append_val(numbers, number);
    }
    return numbers;
}

static unsigned collisions(const GArray *numbers, narrowing_fn *narrow)
{
    g_autofree uint64_t *narrowed = g_new(uint64_t, numbers->len);
    unsigned n = 0;
    for (guint i = 0; i < numbers->len; i++)
        narrowed[i] = narrow(g_array_index(numbers, uint64_t, i));
    qsort(narrowed, numbers->len, sizeof(*narrowed), ascending);
    for (guint i = 1; i < numbers->len; i++)
        n += narrowed[i] == narrowed[i - 1];
    return n;
}

TEST(new_numbers_are_distinct_in_32_bits_and_in_a_double)
{
    g_autoptr(GArray) numbers = sample();
    assert_int_equal(collisions(numbers, in_32_bits), 0);
    assert_int_equal(collisions(numbers, in_a_double), 0);
}

TEST(they_stay_so_within_a_snapshot_and_fit_a_signed_integer)
{
    g_autoptr(GArray) live = sample();
    for (uint64_t snapshot = 1; snapshot >> 62 == 0; snapshot = snapshot * 7 + 1) {
        g_autoptr(GArray) numbers = in_snapshot(live, snapshot);
        assert_int_equal(collisions(numbers, in_32_bits), 0);
        assert_int_equal(collisions(numbers, in_a_double), 0);
        for (guint i = 0; i < numbers->len; i++)
            assert_true(g_array_index(numbers, int64_t, i) > 0);
    }
}

TEST(snapshots_share_no_number_with_each_other_or_the_live_tree)
{
    g_autoptr(GArray) live = sample();
    g_autoptr(GArray) all = sample();
    for (uint64_t snapshot = 0; snapshot < 10; snapshot++) {
        g_autoptr(GArray) numbers = in_snapshot(live, snapshot);
        g_array_append_vals(all, numbers->data, numbers->len);
    }
    assert_int_equal(collisions(all, in_a_double), 0);
}

TEST(they_differ_in_32_bits_from_the_numbers_of_earlier_releases)
{
    g_autoptr(GArray) numbers = sample();
    for (guint i = 0; i < numbers->len; i++)
        assert_true(g_array_index(numbers, uint64_t, i) % INO_COUNTERS > 20000000);
}

TEST(numbers_beyond_32_bits_are_still_distinct_in_a_double)
{
    g_autoptr(GArray) live = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    append_range(live, INO_WIDE_MOUNT - 1, 2);
    g_autoptr(GArray) old = in_snapshot(live, 511);
    assert_int_equal(collisions(live, in_a_double), 0);
    assert_int_equal(collisions(old, in_a_double), 0);
}

TEST(a_range_gives_only_numbers_of_its_own_mounts_in_ascending_order)
{
    struct ino_range r = {0};
    ino_range_refill(&r, 7, 3);
    fs_ino last = ino_make(0, 7, 0);
    unsigned n = 0;
    for (; !ino_range_is_empty(&r); n++) {
        fs_ino ino = ino_range_pop(&r, 0);
        assert_true(ino > last && ino < ino_make(0, 10, 0) - 1);
        last = ino;
    }
    assert_int_equal(n, 3 * INO_PER_MOUNT);
}

/* Each mount stops just after it has taken a range, which wastes most. */
TEST(a_billion_files_and_a_remount_every_two_minutes_for_eight_years_fit_32_bits)
{
    const uint64_t files = 1000000000, remounts = UINT64_C(8) * 365 * 24 * 30;
    struct ino_range r = {0};
    for (ino_range_refill(&r, 1, 1); r.taken < 10000;) {
        uint64_t mounts = files / (r.taken * INO_PER_MOUNT + 1);
        ino_range_refill(&r, 1, ino_range_next_size(&r));
        assert_true(mounts * r.taken + remounts < INO_WIDE_MOUNT);
    }
}

T_MAIN()
