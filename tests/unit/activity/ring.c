/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/ring.h"
#include "tests/lib/t.h"

#define DAY (86400 * UINT64_C(1000000000))

struct contents {
    unsigned entries;
    uint64_t first, last, dropped;
    struct ring_state state;
};

static void append(struct ring *r, uint64_t time)
{
    static char path[REMOVED_PATH_MAX] = "/";
    struct removed_name name = {.kind = REMOVED_FILE, .path = bytes_of(path, sizeof(path))};
    ring_append(r, &(struct msg_removed_entry){.time = time, .n_removed = 1, .removed = &name});
}

static void note(void *ctx, const struct msg_removed_entry *e)
{
    struct contents *c = ctx;
    if (c->entries++ == 0)
        c->first = e->time;
    c->last = e->time;
    c->dropped += e->dropped;
}

static struct contents read_and_destroy(struct ring *r)
{
    struct contents c = {0};
    const struct ring_state state = ring_read(r, note, &c);
    c.state = state;
    ring_destroy(r);
    return c;
}

TEST(a_full_ring_loses_its_oldest_entries_also_over_restarts)
{
    const char *dir = t_tmpdir();
    struct ring *r = ring_create(dir, MIB(1), 0);
    for (uint64_t time = 1; time <= 3000; time++) {
        append(r, time);
        if (time % 700 == 0) {
            ring_destroy(r);
            r = ring_create(dir, MIB(1), 0);
        }
    }
    const struct contents c = read_and_destroy(r);
    t_shell("[ $(cat %s/* | wc -c) -le 1048576 ]", dir);
    assert_true(c.state.full && c.entries > 400);
    assert_int_equal(c.last, 3000);
    assert_int_equal(c.entries, c.last - c.first + 1);
}

TEST(damage_costs_the_rest_of_one_segment)
{
    const char *dir = t_tmpdir();
    struct ring *r = ring_create(dir, MIB(1), 0);
    for (uint64_t time = 1; time <= 3; time++)
        append(r, time);
    t_shell("printf x | dd of=%s/0000000000000001 bs=1 seek=2000 conv=notrunc status=none", dir);
    append(r, 2 * DAY);
    const struct contents c = read_and_destroy(r);
    assert_int_equal(c.entries, 2);
    assert_int_equal(c.state.damaged, 1);
}

TEST(old_days_expire)
{
    struct ring *r = ring_create(t_tmpdir(), MIB(1), 0);
    for (uint64_t day = 1; day <= 5; day++)
        append(r, day * DAY);
    ring_expire(r, 3 * DAY);
    assert_int_equal(read_and_destroy(r).first, 3 * DAY);
}

TEST(a_nearly_full_disk_gets_no_entry)
{
    struct ring *r = ring_create(t_tmpdir(), MIB(1), UINT64_MAX);
    append(r, 1);
    const struct contents c = read_and_destroy(r);
    assert_int_equal(c.entries, 0);
    assert_int_equal(c.state.dropped, 1);
}

TEST(the_entry_after_an_error_says_how_many_records_were_dropped)
{
    const char *dir = t_path(t_tmpdir(), "removed");
    struct ring *r = ring_create(dir, MIB(1), 0);
    t_write_file(dir, "", 0);
    append(r, 1);
    append(r, 2);
    t_shell("rm %s", dir);
    append(r, 3);
    const struct contents c = read_and_destroy(r);
    assert_int_equal(c.dropped, 2);
    assert_int_equal(c.state.dropped, 0);
}

TEST(a_ring_goes_on_after_its_directory_was_deleted)
{
    const char *dir = t_path(t_tmpdir(), "removed");
    struct ring *r = ring_create(dir, MIB(1), 0);
    append(r, 1);
    t_rmtree(dir);
    append(r, 2);
    assert_int_equal(read_and_destroy(r).last, 2);
}

T_MAIN()
