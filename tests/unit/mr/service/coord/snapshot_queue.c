/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs wait their turn for a snapshot. */
#include "cluster/client/snapshots.h"
#include "mr/own_snapshot.h"
#include "tests/unit/mr/rig.h"

#include <string.h>

#define SPEC "input: /in\nsnapshot: yes\nmap: cat\n"

static struct snapshot_catalog *catalog(struct rig *g)
{
    static struct snapshot_catalog c;
    T_OK(snapshots_list(g->client, 0, NULL, &c, NULL));
    return &c;
}

/* As if n jobs of this user were running. */
static void occupy(struct rig *g, uint32_t uid, unsigned n)
{
    g_autofree char *prefix = own_snapshot_prefix(bytes_str("busy"), 1, uid);
    for (unsigned i = 0; i < n; i++) {
        g_autofree char *name = g_strdup_printf("%s%08x", prefix, i);
        struct snapshot_info s;
        T_OK(volume_take_snapshot(g->v, name, SNAPSHOT_JOB, &s));
    }
}

static void free_one(struct rig *g)
{
    T_OK(snapshots_remove(g->client, catalog(g)->all[0].number, NULL, NULL));
}

static bool status_has(struct rig *g, const char *name, const char *text)
{
    return strstr(rig_cat(g, name, "status"), text);
}

/* The coordinator has had several turns when a later job is done. */
static void expect_waiting(struct rig *g, const char *name)
{
    T_OK(rig_submit(g, "plain", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(g, "plain"), "done");
    T_EVENTUALLY(status_has(g, name, "waits     for a snapshot"));
}

static void begin(struct rig *g, unsigned nodes)
{
    rig_begin(g, nodes);
    rig_put(g, "/in", "old\n");
}

static void begin_full(struct rig *g, unsigned nodes)
{
    begin(g, nodes);
    occupy(g, g->who.uid + 1, SNAPSHOT_JOBS_MAX);
}

/* Jobs start, but no task runs. */
static void drain(struct rig *g)
{
    rig_stop(g, 1);
    g->drained[1] = true;
    rig_start(g, 1);
}

TEST(a_job_waits_for_a_snapshot_and_reads_the_moment_of_its_turn)
{
    struct rig g;
    begin_full(&g, 1);
    T_OK(rig_submit(&g, "x", SPEC "timeout: 1s\n"));
    expect_waiting(&g, "x");
    rig_put(&g, "/in", "new\n");
    free_one(&g);
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "new\n");
    rig_end(&g);
}

TEST(one_user_gets_half_of_the_snapshots_however_the_jobs_are_named)
{
    struct rig g;
    g_autofree char *stem = g_strnfill(75, 'x'), *last = NULL;
    begin(&g, 1);
    drain(&g);
    for (unsigned i = 0; i < SNAPSHOT_JOBS_MAX; i++) {
        g_free(last);
        last = g_strdup_printf("%s%u", stem, i);
        T_OK(rig_submit(&g, last, SPEC));
    }
    rig_lead(&g, 1);
    T_EVENTUALLY(status_has(&g, last, "waits     for a snapshot"));
    T_OK(rig_submit(&g, "plain", "input: /in\nmap: cat\n"));
    T_EVENTUALLY(status_has(&g, "plain", "state     running"));
    assert_int_equal(catalog(&g)->n, SNAPSHOT_JOBS_MAX / 2);
    g.drained[1] = false;
    assert_string_equal(rig_wait(&g, last), "done");
    rig_end(&g);
}

TEST(the_last_snapshot_is_left_for_a_user_who_has_none)
{
    struct rig g;
    begin(&g, 1);
    occupy(&g, g.who.uid, 1);
    occupy(&g, g.who.uid + 1, SNAPSHOT_JOBS_MAX - 2);
    T_OK(rig_submit(&g, "x", SPEC));
    expect_waiting(&g, "x");
    assert_false(snapshot_share_waits(own_snapshot_share(catalog(&g), g.who.uid + 2)));
    rig_end(&g);
}

TEST(a_killed_job_gives_its_place_to_the_next_in_line)
{
    struct rig g;
    begin_full(&g, 1);
    drain(&g);
    rig_lead(&g, 1);
    T_OK(rig_submit(&g, "first", SPEC));
    T_OK(rig_submit(&g, "second", SPEC));
    T_OK(rig_submit(&g, "third", SPEC));
    T_OK(rig_ctl(&g, "first", "kill"));
    assert_string_equal(rig_wait(&g, "first"), "killed");
    free_one(&g);
    T_EVENTUALLY(status_has(&g, "second", "state     running"));
    assert_true(status_has(&g, "third", "waits     for a snapshot"));
    rig_end(&g);
}

TEST(a_job_goes_on_waiting_under_the_next_coordinator)
{
    struct rig g;
    begin_full(&g, 2);
    T_OK(rig_submit(&g, "x", SPEC));
    expect_waiting(&g, "x");
    rig_stop(&g, 1);
    rig_lead(&g, 2);
    free_one(&g);
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(dependent_and_incremental_jobs_share_one_snapshot)
{
    struct rig g;
    begin_full(&g, 1);
    T_OK(rig_submit(&g, "kept", SPEC "every: 100ms\n"));
    T_OK(rig_submit(&g, "first", SPEC));
    T_OK(rig_submit(&g, "second", SPEC "after: first\n"));
    assert_false(status_has(&g, "second", "waits "));
    free_one(&g);
    assert_string_equal(rig_wait(&g, "second"), "done");
    assert_string_equal(rig_wait(&g, "kept"), "kept");
    rig_end(&g);
}

TEST(an_update_waits_for_a_snapshot_and_does_not_fail)
{
    struct rig g;
    begin(&g, 1);
    T_OK(rig_submit(&g, "x", SPEC "every: 100ms\n"));
    assert_string_equal(rig_wait(&g, "x"), "kept");
    T_EVENTUALLY(catalog(&g)->n == 0);
    occupy(&g, g.who.uid + 1, SNAPSHOT_JOBS_MAX);
    rig_append(&g, "/in", "new\n");
    expect_waiting(&g, "x");
    assert_string_equal(rig_cat(&g, "x", "error"), "");
    free_one(&g);
    T_EVENTUALLY(strcmp(rig_output(&g, "x") ?: "", "old\nnew\n") == 0);
    rig_end(&g);
}

T_MAIN()
