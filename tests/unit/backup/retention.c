/* SPDX-License-Identifier: Apache-2.0 */
/* Calendars of backups, as heads in memory: which base each gets, and which stay. */
#include "cluster/backup/retention.h"
#include "cluster/base/proto/period.h"
#include "tests/lib/t.h"

#define HOUR      (3600 * UINT64_C(1000000000))
#define DAY       (24 * HOUR)
#define YEAR_2030 (21915 * DAY) /* it begins on a Tuesday */

struct calendar {
    struct backup_dir dir;
    uint64_t ids, writes;
};

static struct calendar calendar_of_nothing(void)
{
    return (struct calendar){.dir.files = g_ptr_array_new_with_free_func(g_free)};
}

static void calendar_finish_p(struct calendar *c)
{
    g_ptr_array_unref(c->dir.files);
}

static struct backup_file *file_at(const struct calendar *c, unsigned i)
{
    return c->dir.files->pdata[i];
}

static bool has(const struct calendar *c, uint64_t id)
{
    for (unsigned i = 0; i < c->dir.files->len; i++)
        if (file_at(c, i)->head.id == id)
            return true;
    return false;
}

static struct backup_file *add(struct calendar *c, uint64_t cluster, uint64_t time_ns,
                               const struct backup_file *base)
{
    struct backup_file *f = g_new0(struct backup_file, 1);
    unsigned at = c->dir.files->len;
    f->head = (struct backup_head){.cluster = cluster,
                                   .id = ++c->ids,
                                   .time_ns = time_ns,
                                   .base = base ? base->head.id : 0,
                                   .shards = 1,
                                   .counter = {++c->writes}};
    while (at > 0 && file_at(c, at - 1)->head.time_ns > time_ns)
        at--;
    g_ptr_array_insert(c->dir.files, (int)at, f);
    return f;
}

/* As `backup --tiered` does. */
static struct backup_file *back_up(struct calendar *c, uint64_t cluster, uint64_t time_ns)
{
    struct backup_file *base = NULL;
    for (unsigned i = 0; i < c->dir.files->len; i++) {
        struct backup_file *f = file_at(c, i);
        if (f->head.cluster == cluster && !f->has_gaps &&
            f->head.time_ns <= backup_horizon(time_ns))
            base = f;
    }
    base = base ? retention_tiered_base(&c->dir, base, time_ns) : NULL;
    return add(c, cluster, time_ns,
               base && backup_dir_depth(&c->dir, base) < CHAIN_MAX ? base : NULL);
}

static void back_up_nightly(struct calendar *c, unsigned first_day, unsigned days)
{
    for (unsigned day = first_day; day < first_day + days; day++)
        back_up(c, 1, YEAR_2030 + day * DAY + HOUR);
}

/* A kill after any removal leaves each file its bases. */
static void prune(struct calendar *c, struct retention_rules rules, uint64_t now_ns)
{
    g_autoptr(GHashTable) kept = retention_keep(&c->dir, &rules, now_ns);
    g_autoptr(GPtrArray) expired = retention_expired(&c->dir, kept);
    assert_int_equal(g_hash_table_size(kept) + expired->len, c->dir.files->len);
    for (unsigned i = 0; i < expired->len; i++) {
        assert_true(g_ptr_array_remove(c->dir.files, expired->pdata[i]));
        for (unsigned k = 0; k < c->dir.files->len; k++)
            assert_true(!file_at(c, k)->head.base || has(c, file_at(c, k)->head.base));
    }
}

static void has_days(const struct calendar *c, const char *expected)
{
    g_autoptr(GString) days = g_string_new(NULL);
    for (unsigned i = 0; i < c->dir.files->len; i++) {
        g_autofree char *name = backup_dir_name(&file_at(c, i)->head);
        g_string_append_printf(days, "%s%.5s", i ? " " : "", name + 5);
    }
    assert_string_equal(days->str, expected);
}

TEST(the_first_of_each_week_and_month_stays_with_few_others)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    back_up_nightly(&c, 0, 79);
    prune(&c, (struct retention_rules){1, .periods = {[PERIOD_WEEK] = 2, [PERIOD_MONTH] = 3}},
          YEAR_2030 + 79 * DAY);
    has_days(&c, "01-01 02-01 03-01 03-04 03-11 03-18 03-19 03-20");
}

TEST(periods_without_a_backup_do_not_count)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    for (unsigned day = 0; day < 300; day += 70)
        add(&c, 1, YEAR_2030 + day * DAY, NULL);
    prune(&c, (struct retention_rules){1, .periods[PERIOD_DAY] = 3}, YEAR_2030 + 999 * DAY);
    has_days(&c, "05-21 07-30 10-08");
}

TEST(a_backup_that_cannot_be_restored_yields_to_the_next_of_its_period)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    for (unsigned day = 0; day < 5; day++)
        add(&c, 1, YEAR_2030 + day * DAY, NULL);
    file_at(&c, 0)->has_gaps = file_at(&c, 1)->cut = true;
    prune(&c, (struct retention_rules){1, .periods[PERIOD_MONTH] = 1}, YEAR_2030 + 5 * DAY);
    has_days(&c, "01-03 01-05");
}

TEST(a_month_whose_base_is_cut_is_not_given_up)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    struct backup_file *january = add(&c, 1, YEAR_2030, NULL);
    add(&c, 1, YEAR_2030 + 31 * DAY, january);
    add(&c, 1, YEAR_2030 + 59 * DAY, NULL);
    january->cut = true;
    prune(&c, (struct retention_rules){1, .periods[PERIOD_MONTH] = 3}, YEAR_2030 + 60 * DAY);
    has_days(&c, "01-01 02-01 03-01");
}

TEST(years_of_nightly_backups_need_few_files_and_short_chains)
{
    const struct retention_rules rules = {30, .periods = {[PERIOD_WEEK] = 8, [PERIOD_MONTH] = 12}};
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    for (unsigned day = 0; day < 2 * 365; day++) {
        unsigned n_full = 0;
        back_up_nightly(&c, day, 1);
        prune(&c, rules, YEAR_2030 + day * DAY + 2 * HOUR);
        for (unsigned i = 0; i < c.dir.files->len; i++) {
            assert_in_range(backup_dir_depth(&c.dir, file_at(&c, i)), 1, 17);
            n_full += file_at(&c, i)->head.base == 0;
        }
        assert_in_range(c.dir.files->len, 1, 60);
        assert_in_range(n_full, 1 + (day > 365), 3);
    }
}

TEST(backups_that_are_dated_in_the_future_displace_none)
{
    const struct retention_rules rules = {2, .periods[PERIOD_DAY] = 3};
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    for (unsigned day = 0; day < 10; day++)
        add(&c, 1, YEAR_2030 + (day < 5 ? day + 200 : day) * DAY, NULL);
    prune(&c, rules, YEAR_2030 + 10 * DAY);
    has_days(&c, "01-08 01-09 01-10 07-22 07-23 07-24");
}

TEST(a_backup_that_is_dated_in_the_past_stays_while_it_is_the_latest_and_displaces_none)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    for (unsigned day = 2; day < 6; day++)
        add(&c, 1, YEAR_2030 + day * DAY, NULL);
    add(&c, 1, YEAR_2030, NULL);
    add(&c, 1, YEAR_2030 - 100 * DAY, NULL);
    prune(&c, (struct retention_rules){1, .periods[PERIOD_MONTH] = 1}, YEAR_2030 + 7 * DAY);
    has_days(&c, "09-23 01-01 01-03 01-06");
}

TEST(a_base_is_removed_after_what_builds_on_it_even_if_it_is_dated_later)
{
    struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
    add(&c, 1, YEAR_2030, add(&c, 1, YEAR_2030 + DAY, NULL));
    add(&c, 1, YEAR_2030 + 2 * DAY, NULL);
    prune(&c, (struct retention_rules){1}, YEAR_2030 + 3 * DAY);
    has_days(&c, "01-03");
}

/* Outages, wrong clocks, full backups, gaps and two clusters. */
TEST(in_any_calendar_the_latest_state_and_the_first_of_each_month_stay)
{
    const struct retention_rules rules = {2, .periods = {0, 3, 2, 99}};
    struct rng r = t_rng();
    for (unsigned round = 0; round < t_rounds(8); round++) {
        struct calendar c CLEANUP(calendar_finish) = calendar_of_nothing();
        uint64_t first[2][36] = {}, latest[2] = {};
        for (uint64_t now = YEAR_2030 + 100 * DAY; now < YEAR_2030 + 400 * DAY;) {
            now += HOUR + rng_below(&r, rng_below(&r, 40) ? 2 * DAY : 40 * DAY);
            const uint64_t clock =
                rng_below(&r, 15) ? now : now - 90 * DAY + rng_below(&r, 400 * DAY);
            const uint64_t cluster = rng_below(&r, 2);
            const uint64_t month =
                period_of(PERIOD_MONTH, clock) - period_of(PERIOD_MONTH, YEAR_2030);
            struct backup_file *f =
                rng_below(&r, 30) ? back_up(&c, cluster, clock) : add(&c, cluster, clock, NULL);
            f->has_gaps = rng_below(&r, 20) == 0;
            if (!f->has_gaps)
                latest[cluster] = f->head.id;
            if (!f->has_gaps && !first[cluster][month])
                first[cluster][month] = f->head.id;
            prune(&c, rules, rng_below(&r, 2) ? now : clock);
            for (unsigned k = 0; k < 2; k++) {
                assert_true(!latest[k] || has(&c, latest[k]));
                for (unsigned m = 0; m < ARRAY_LEN(first[k]); m++)
                    assert_true(!first[k][m] || has(&c, first[k][m]));
            }
        }
    }
}

T_MAIN()
