/* SPDX-License-Identifier: Apache-2.0 */
/* Which scheduled snapshots are taken and kept (cluster/node/snapshot/schedule.h). */
#include "cluster/node/snapshot/schedule.h"
#include "tests/lib/t.h"

#define HOUR   (UINT64_C(3600) * 1000000000)
#define DAY    (24 * HOUR)
#define MONDAY (20101 * DAY) /* 2025-01-13, 00:00 UTC */

static struct snapshot_catalog c;

static void begin(unsigned hourly, unsigned daily, unsigned weekly, unsigned monthly)
{
    c = (struct snapshot_catalog){.next = 1, .schedule = {{hourly, daily, weekly, monthly}}};
}

static void add(enum snapshot_kind kind, uint64_t time)
{
    assert_true(c.n < SNAPSHOTS_MAX);
    c.all[c.n++] = (struct snapshot_info){.number = c.next++, .time = time, .kind = kind};
}

/* What the leader does at this time. */
static void step(uint64_t now)
{
    uint64_t expired[SNAPSHOTS_MAX];
    if (schedule_is_due(&c, now))
        add(SNAPSHOT_SCHEDULED, now);
    for (unsigned i = schedule_expired(&c, expired); i-- > 0;) {
        size_t at = (size_t)(snapshot_by_number(&c, expired[i]) - c.all);
        memmove(&c.all[at], &c.all[at + 1], (--c.n - at) * sizeof(*c.all));
    }
}

static void run(uint64_t from, uint64_t to)
{
    for (uint64_t now = from; now < to; now += HOUR / 2)
        step(now);
}

static bool has(uint64_t time)
{
    for (unsigned i = 0; i < c.n; i++)
        if (c.all[i].time == time)
            return true;
    return false;
}

TEST(the_last_one_of_each_hour_day_week_and_month_is_kept)
{
    begin(3, 2, 2, 2);
    run(MONDAY, MONDAY + 23 * DAY + 5 * HOUR); /* until Wednesday, February 5 */
    for (unsigned hour = 2; hour <= 4; hour++)
        assert_true(has(MONDAY + 23 * DAY + hour * HOUR));
    assert_true(has(MONDAY + 23 * DAY - HOUR)); /* Tuesday */
    assert_true(has(MONDAY + 21 * DAY - HOUR)); /* Sunday */
    assert_true(has(MONDAY + 19 * DAY - HOUR)); /* January 31 */
    assert_int_equal(c.n, 6);
}

TEST(one_is_taken_in_each_of_the_shortest_periods)
{
    begin(0, 30, 8, 0);
    run(MONDAY + 9 * HOUR, MONDAY + 5 * DAY);
    assert_int_equal(c.next, 1 + 5);
    assert_true(has(MONDAY + 9 * HOUR) && has(MONDAY + 4 * DAY));
}

TEST(an_outage_or_a_clock_that_jumps_ahead_displaces_only_one)
{
    begin(24, 0, 0, 0);
    run(MONDAY, MONDAY + DAY);
    step(MONDAY + 4000 * DAY);
    assert_int_equal(c.n, 24);
    assert_true(has(MONDAY + HOUR));
}

TEST(after_the_clock_was_set_back_new_ones_are_kept_and_those_from_the_future_expire)
{
    begin(3, 0, 0, 0);
    run(MONDAY + 400 * DAY, MONDAY + 401 * DAY);
    uint64_t next = c.next;
    run(MONDAY, MONDAY + 3 * HOUR);
    assert_int_equal(c.next, next + 3);
    assert_true(has(MONDAY) && has(MONDAY + HOUR) && has(MONDAY + 2 * HOUR));
    assert_int_equal(c.n, 3);
}

TEST(a_clock_that_goes_to_and_fro_takes_no_more)
{
    begin(3, 0, 0, 0);
    for (unsigned i = 0; i < 10; i++)
        step(MONDAY + HOUR - i % 2);
    assert_int_equal(c.next, 1 + 2);
}

TEST(other_kinds_neither_count_nor_expire)
{
    begin(1, 0, 0, 0);
    add(SNAPSHOT_MANUAL, MONDAY);
    add(SNAPSHOT_JOB, MONDAY);
    assert_true(schedule_is_due(&c, MONDAY));
    run(MONDAY, MONDAY + DAY);
    assert_int_equal(c.n, 3);
}

TEST(without_a_schedule_none_is_taken_or_removed)
{
    begin(5, 0, 0, 0);
    run(MONDAY, MONDAY + DAY);
    c.schedule = (struct snapshot_schedule){0};
    run(MONDAY + DAY, MONDAY + 2 * DAY);
    assert_int_equal(c.n, 5);
    assert_int_equal(c.next, 1 + 24);
}

TEST(the_name_is_the_time_in_utc)
{
    char name[SNAPSHOT_NAME_MAX + 1];
    schedule_name(MONDAY + 7 * HOUR + HOUR / 12, name);
    assert_string_equal(name, "auto-2025-01-13-0705");
    T_OK(snapshot_name_check(bytes_str(name), SNAPSHOT_SCHEDULED, NULL));
}

T_MAIN()
