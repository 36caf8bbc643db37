/* SPDX-License-Identifier: Apache-2.0 */
/* The records of a job are deleted when nothing else is left of it. */
#include "mr/work_dir.h"
#include "tests/unit/mr/rig.h"

#include <string.h>
#include "cluster/base/clock.h"

#define SPEC "input: /in\nmap: cat\nthen:\nreduce: cat\n"

static struct state state_of(struct rig *g)
{
    struct state st;
    T_OK(state_init(&st, g->client, NULL));
    return st;
}

static size_t count_range(struct state *st, struct arena *a, struct bytes lo, struct bytes hi)
{
    struct state_pair *rows;
    size_t n;
    T_OK(state_scan(st, a, lo, hi, &rows, &n));
    return n;
}

/* All its rows. It rings, because an idle coordinator sleeps for long. */
static size_t rows_of(struct rig *g, const char *job)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st = state_of(g);
    struct state_pair *dirs;
    struct job_record j;
    struct bytes lo, hi, name = bytes_str(job);
    uint64_t version;
    size_t n_dirs, n = state_job(&st, &a, name, &j, &version) == 0;
    for (const char *table = "st"; *table; table++) {
        key_runs_range(&a, st.shards, *table, name, &lo, &hi);
        n += count_range(&st, &a, lo, hi);
    }
    key_registry_range(&a, 'd', &lo, &hi);
    T_OK(state_scan(&st, &a, lo, hi, &dirs, &n_dirs));
    for (size_t i = 0; i < n_dirs; i++)
        n += bytes_eq(bytes_of(dirs[i].value.p + 8, dirs[i].value.n - 8), name);
    T_OK(state_ring(&st));
    return n;
}

static fs_ino ino_at(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a.ino;
}

static void remove_dir(struct rig *g, const char *parent, const char *name)
{
    remove_dir_as(g->v, ino_at(g, parent), name, &g->who, UINT64_MAX);
}

static void remove_spec(struct rig *g, const char *job)
{
    g_autofree char *file = g_strconcat(job, ".job", NULL);
    T_OK(volume_unlink(g->v, ino_at(g, "/jobs"), file, &g->who));
}

static void remove_job(struct rig *g, const char *job)
{
    remove_dir(g, "/jobs", job);
    remove_spec(g, job);
}

static void run(struct rig *g, const char *job)
{
    T_OK(rig_submit(g, job, SPEC));
    assert_string_equal(rig_wait(g, job), "done");
}

/* The coordinator has been through all jobs when it has deleted two, one after the other. */
static void await_round(struct rig *g)
{
    for (int i = 0; i < 2; i++) {
        run(g, "other");
        remove_job(g, "other");
        T_EVENTUALLY(rows_of(g, "other") == 0);
    }
}

static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_put(g, "/in", "one\n");
    run(g, "x");
}

TEST(refusals_take_one_row_and_go_with_the_job)
{
    struct rig g;
    begin(&g);
    const size_t rows = rows_of(&g, "x");
    for (int i = 0; i < 3; i++) {
        assert_true(rig_submit(&g, "x", "typo\n") < 0);
        assert_true(rig_submit(&g, "new", "typo\n") < 0);
    }
    T_EVENTUALLY(rows_of(&g, "x") <= rows + 1);
    assert_int_equal(rows_of(&g, "new"), 2); /* the record and its directory */
    remove_job(&g, "x");
    remove_job(&g, "new");
    T_EVENTUALLY(rows_of(&g, "x") + rows_of(&g, "new") == 0);
    rig_end(&g);
}

TEST(a_removed_job_leaves_no_row_and_its_name_begins_anew)
{
    struct rig g;
    begin(&g);
    run(&g, "xy");
    const size_t rows = rows_of(&g, "xy");
    remove_job(&g, "x");
    T_EVENTUALLY(rows_of(&g, "x") == 0);
    assert_int_equal(rows_of(&g, "xy"), rows);
    rig_put(&g, "/in", "two\n");
    run(&g, "x");
    T_CONTAINS(rig_cat(&g, "x", "status"), "run       1\n");
    assert_string_equal(rig_output(&g, "x"), "two\n");
    rig_end(&g);
}

TEST(a_job_stays_while_its_directory_its_specification_or_an_earlier_run_is_there)
{
    struct rig g;
    begin(&g);
    run(&g, "x");
    run(&g, "moved");
    run(&g, "specified");
    const size_t rows = rows_of(&g, "x");
    remove_job(&g, "x");
    remove_spec(&g, "moved");
    T_OK(volume_rename(g.v, ino_at(&g, "/jobs"), "moved", FS_ROOT, "saved", 0, &g.who));
    remove_dir(&g, "/jobs", "specified");
    await_round(&g);
    assert_int_equal(rows_of(&g, "x"), rows);
    assert_int_equal(rows_of(&g, "moved"), rows);
    assert_int_equal(rows_of(&g, "specified"), rows);
    remove_dir(&g, "/jobs/.history", "x.1");
    T_EVENTUALLY(rows_of(&g, "x") == 0);
    rig_end(&g);
}

TEST(a_job_stays_while_another_waits_for_it)
{
    struct rig g;
    begin(&g);
    T_OK(rig_submit(&g, "slow", "input: /in\nmap: sleep 1000\n"));
    T_OK(rig_submit(&g, "waiter", "input: /in\nmap: cat\nafter: x slow\n"));
    remove_job(&g, "x");
    await_round(&g);
    T_CONTAINS(rig_cat(&g, "waiter", "status"), "after     slow");
    T_OK(rig_ctl(&g, "slow", "kill"));
    T_EVENTUALLY(rows_of(&g, "x") == 0);
    rig_end(&g);
}

TEST(an_attempt_of_a_removed_job_stores_nothing_for_the_next_job_of_that_name)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct bytes x = bytes_str("x");
    struct job_record old, now;
    uint64_t version;
    struct rig g;
    begin(&g);
    struct state st = state_of(&g);
    T_OK(state_job(&st, &a, x, &old, &version));
    remove_job(&g, "x");
    T_EVENTUALLY(rows_of(&g, "x") == 0);
    run(&g, "x");
    T_OK(state_job(&st, &a, x, &now, &version));
    const struct bytes key = key_bounds(&a, st.shards, x, now.epoch);
    assert_int_equal(state_put_once(&st, x, &old, key, x), -ERR_FAILED);
    T_OK(state_put_once(&st, x, &now, key, x));
    rig_end(&g);
}

T_MAIN()
