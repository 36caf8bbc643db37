/* SPDX-License-Identifier: Apache-2.0 */
/* Incremental jobs, while input files are added, changed and deleted. */
#include "mr/service/coord/incremental.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/clock.h"

/* --- whole jobs ------------------------------------------------------------------------------- */

static void remove_file(struct rig *g, const char *dir, const char *name)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, dir, false, &a));
    T_OK(volume_unlink(g->v, a.ino, name, &g->who));
}

/* Changes a file of /in in one step. Written in place it is empty for a moment, which may cost an update. */
static void save(struct rig *g, const char *name, const char *contents)
{
    struct volume_attr in;
    rig_put(g, "/saving", contents);
    T_OK(volume_resolve(g->v, NULL, "/in", false, &in));
    T_OK(volume_rename(g->v, FS_ROOT, "saving", in.ino, name, 0, &g->who));
}

/* /in has three files, each a task, and the job `top` counts their words in `reduces` partitions. */
static void begin(struct rig *g, unsigned nodes, const char *more)
{
    char *spec = g_strconcat("input: /in\nsplit: file\nmap: @words\nreduce: @count\n"
                             "mode: keep\nevery: 100ms\n",
                             more, NULL);
    rig_begin(g, nodes);
    rig_mkdir(g, "/in");
    rig_mkdir(g, "/www");
    rig_put(g, "/in/a", "ant bee\n");
    rig_put(g, "/in/b", "bee cow\n");
    rig_put(g, "/in/c", "cow dog\n");
    T_OK(rig_submit(g, "top", spec));
    g_free(spec);
}

static bool shows(struct rig *g, const char *want)
{
    const char *got = rig_output(g, "top");
    return got && strcmp(rig_sorted(got), want) == 0;
}

/* Updates that are published, and no other one begun. */
static uint64_t updates(struct rig *g)
{
    return strstr(rig_cat(g, "top", "status"), "state     kept") ? rig_counter(g, "top", "updates")
                                                                 : 0;
}

TEST(the_result_follows_files_that_come_change_and_go)
{
    struct rig g;
    begin(&g, 2, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    rig_put(&g, "/in/d", "eel\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\neel\t1\n"));
    rig_put(&g, "/in/b", "fox\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t1\ncow\t1\ndog\t1\neel\t1\nfox\t1\n"));
    remove_file(&g, "/in", "a");
    T_EVENTUALLY(shows(&g, "cow\t1\ndog\t1\neel\t1\nfox\t1\n"));
    rig_end(&g);
}

static bool fails_with(struct rig *g, const char *text)
{
    const char *error = rig_cat(g, "top", "error");
    return error && strstr(error, text);
}

TEST(a_moved_column_is_found_in_the_file_that_replaces_the_first)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "k,x,y\na,1,10\n");
    rig_put(&g, "/in/b", "k,x,y\na,2,20\n");
    T_OK(rig_submit(&g, "top",
                    "input: /in\nsplit: file\nformat: csv\nheader: yes\nevery: 100ms\n"
                    "map: @select 1 2\nreduce: @sum\n"));
    T_EVENTUALLY(shows(&g, "a,3\n"));
    remove_file(&g, "/in", "a");
    save(&g, "c", "k,y,x\na,40,4\n");
    T_EVENTUALLY(fails_with(&g, "is column 2 here"));
    rig_end(&g);
}

TEST(wait_ends_when_the_first_result_is_there)
{
    struct rig g;
    begin(&g, 1, "");
    assert_string_equal(rig_wait(&g, "top"), "kept");
    assert_true(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    rig_end(&g);
}

struct late {
    struct rig *g;
    struct client *client;
    pthread_t thread;
    _Atomic uint64_t written_ns;
};

/* Writes a file once the inputs of the job are listed. */
static void write_late(void *arg)
{
    struct late *l = arg;
    if (!rig_exists(l->g, "/jobs/top/.work-1")) {
        fake_before_write_by(l->client, l->thread, write_late, l);
        return;
    }
    l->written_ns = clock_wall_ns();
    rig_put(l->g, "/in/late", "late\n");
}

TEST(the_first_result_has_all_that_was_written_before_its_start_too)
{
    struct rig g;
    struct arena a = {0};
    struct state st;
    struct job_record r;
    uint64_t version;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    T_EVENTUALLY(g.node[1]->coord->door);
    struct late l = {&g, g.node[1]->door->client, g.node[1]->coord->thread, 0};
    fake_before_write_by(l.client, l.thread, write_late, &l);
    T_OK(rig_submit(&g, "top", "input: /in\nmap: sleep 1000\nevery: 100ms\n"));
    T_EVENTUALLY(strstr(rig_cat(&g, "top", "status"), "state     running"));
    T_OK(state_init(&st, g.client, NULL));
    T_OK(state_job(&st, &a, bytes_str("top"), &r, &version));
    assert_true(l.written_ns);
    assert_true(r.started_ns < l.written_ns);
    arena_finish(&a);
    rig_end(&g);
}

TEST(a_result_at_rest_wants_no_heartbeats)
{
    struct rig g;
    begin(&g, 1, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    T_EVENTUALLY(!g.node[1]->coord->active);
    rig_put(&g, "/in/d", "eel\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\neel\t1\n"));
    rig_end(&g);
}

TEST(one_changed_file_costs_one_map_task)
{
    struct rig g;
    begin(&g, 2, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    save(&g, "b", "fox\n");
    T_EVENTUALLY(updates(&g) == 1);
    T_CONTAINS(rig_cat(&g, "top", "status"), "updates   1 last maps 1 reduces 1\n");
    rig_end(&g);
}

#define MANY 20

/* All files of /in are others at one moment. */
static void exchange_all(struct rig *g)
{
    struct volume_attr top;
    T_OK(volume_resolve(g->v, NULL, "/", false, &top));
    T_OK(volume_rename(g->v, top.ino, "in", top.ino, "in2", RENAME_EXCHANGE, &g->who));
}

TEST(map_output_that_was_removed_is_not_counted_as_out_of_date)
{
    struct rig g;
    char path[32];
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_mkdir(&g, "/in2");
    for (int i = 0; i < 2 * MANY; i++) {
        g_snprintf(path, sizeof path, "/in%s/%02d", i % 2 ? "2" : "", i / 2);
        rig_put(&g, path, "ant\n");
    }
    T_OK(rig_submit(&g, "top",
                    "input: /in\nsplit: file\nmap: @words\nreduce: @count\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "top"), "kept");
    exchange_all(&g);
    T_EVENTUALLY(updates(&g) == 1);
    exchange_all(&g); /* there is more that is out of date than not: all is removed */
    T_EVENTUALLY(updates(&g) == 2);
    save(&g, "00", "bee\n");
    T_EVENTUALLY(updates(&g) == 3);
    assert_int_equal(rig_counter(&g, "top", "update-maps"), MANY);
    exchange_all(&g);
    T_EVENTUALLY(updates(&g) == 4);
    save(&g, "00", "cow\n");
    T_EVENTUALLY(updates(&g) == 5);
    assert_int_equal(rig_counter(&g, "top", "update-maps"), 1);
    rig_end(&g);
}

static const char *part(int i)
{
    static char path[40];
    g_snprintf(path, sizeof path, "/jobs/top/out/part-%05d", i);
    return path;
}

TEST(an_update_of_one_key_rewrites_one_part)
{
    struct rig g;
    struct volume_attr before[4], now;
    unsigned changed = 0;
    begin(&g, 2, "reduces: 4\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    for (int i = 0; i < 4; i++)
        T_OK(volume_resolve(g.v, NULL, part(i), false, &before[i]));
    save(&g, "b", "bee cow cow\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_true(shows(&g, "ant\t1\nbee\t2\ncow\t3\ndog\t1\n"));
    for (int i = 0; i < 4; i++) {
        T_OK(volume_resolve(g.v, NULL, part(i), false, &now));
        changed += now.ino != before[i].ino;
    }
    assert_int_equal(changed, 1);
    assert_int_equal(rig_counter(&g, "top", "update-reduces"), 1);
    rig_end(&g);
}

TEST(an_update_that_changes_no_result_runs_no_reduce)
{
    struct rig g;
    begin(&g, 1, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    save(&g, "b", "bee, cow!\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_int_equal(rig_counter(&g, "top", "update-reduces"), 0);
    rig_end(&g);
}

TEST(the_result_before_stays_until_the_next_update)
{
    struct rig g;
    begin(&g, 1, "reduces: 1\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    save(&g, "b", "fox\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_string_equal(rig_read(&g, "/jobs/top/replaced/part-00000"),
                        "ant\t1\nbee\t2\ncow\t2\ndog\t1\n");
    save(&g, "b", "gnu\n");
    T_EVENTUALLY(updates(&g) == 2);
    assert_string_equal(rig_read(&g, "/jobs/top/replaced/part-00000"),
                        "ant\t1\nbee\t1\ncow\t1\ndog\t1\nfox\t1\n");
    rig_end(&g);
}

TEST(updates_are_published_at_the_destination)
{
    struct rig g;
    begin(&g, 1, "reduces: 1\noutput: /www/words\n");
    T_EVENTUALLY(rig_exists(&g, "/www/words"));
    rig_put(&g, "/in/b", "fox\n");
    T_EVENTUALLY(strstr(rig_read(&g, "/www/words/part-00000"), "fox"));
    rig_put(&g, "/in/b", "gnu\n");
    T_EVENTUALLY(strstr(rig_read(&g, "/www/words/part-00000"), "gnu"));
    rig_end(&g);
}

TEST(a_result_follows_that_of_another_job)
{
    struct rig g;
    begin(&g, 1, "");
    assert_string_equal(rig_wait(&g, "top"), "kept");
    T_OK(rig_submit(&g, "most", "input: /jobs/top/out\nreduce: @top 1 @sum\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "most"), "kept");
    rig_put(&g, "/in/d", "dog dog dog\n");
    T_EVENTUALLY(strcmp(rig_output(&g, "most"), "dog\t4\n") == 0);
    rig_end(&g);
}

TEST(maps_without_reduces_keep_their_own_outputs)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    rig_put(&g, "/in/b", "bee\n");
    T_OK(rig_submit(&g, "top", "input: /in\nsplit: file\nmap: cat\nevery: 100ms\n"));
    T_EVENTUALLY(shows(&g, "ant\nbee\n"));
    rig_put(&g, "/in/c", "cow\n");
    T_EVENTUALLY(shows(&g, "ant\nbee\ncow\n"));
    remove_file(&g, "/in", "a");
    T_EVENTUALLY(shows(&g, "bee\ncow\n"));
    rig_end(&g);
}

TEST(files_in_mr_out_follow_those_that_they_are_made_of)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    rig_put(&g, "/in/b", "bee\n");
    T_OK(rig_submit(&g, "top",
                    "input: /in\nsplit: file\nmap: cat > \"$MR_OUT/$(basename $MR_INPUT).x\"\n"
                    "reduce: cat\nevery: 100ms\n"));
    T_EVENTUALLY(rig_exists(&g, "/jobs/top/out/b.x"));
    rig_put(&g, "/in/b", "bison\n");
    remove_file(&g, "/in", "a");
    T_EVENTUALLY(!rig_exists(&g, "/jobs/top/out/a.x"));
    T_EVENTUALLY(strcmp(rig_read(&g, "/jobs/top/out/b.x"), "bison\n") == 0);
    rig_end(&g);
}

TEST(a_file_that_a_user_has_put_into_a_result_is_never_removed)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    T_OK(
        rig_submit(&g, "top", "input: /in\nmap: mkdir $MR_OUT/d; tee $MR_OUT/d/x\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "top"), "kept");
    rig_put(&g, "/jobs/top/out/d/mine", "mine\n");
    save(&g, "a", "bee\n");
    T_EVENTUALLY(updates(&g) == 1);
    save(&g, "a", "cow\n");
    T_EVENTUALLY(updates(&g) == 2);
    assert_true(rig_exists(&g, "/jobs/top/replaced/d/mine"));
    rig_end(&g);
}

TEST(what_a_user_has_written_into_a_part_goes_with_the_next_update)
{
    struct rig g;
    begin(&g, 1, "reduces: 4\n");
    assert_string_equal(rig_wait(&g, "top"), "kept");
    for (int i = 0; i < 4; i++)
        rig_put(&g, part(i), "mine\n");
    save(&g, "d", "eel\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_true(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\neel\t1\n"));
    rig_end(&g);
}

TEST(skipped_goes_when_no_record_is_bad_any_more)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\nbad\n");
    T_OK(rig_submit(&g, "top",
                    "input: /in\nmap: awk '/bad/ { exit 1 } 1'\nskip-bad: 1\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "top"), "kept");
    T_CONTAINS(rig_read(&g, "/jobs/top/skipped"), "/in/a:4\t");
    save(&g, "a", "ant\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_false(rig_exists(&g, "/jobs/top/skipped"));
    rig_end(&g);
}

/* --- what goes wrong -------------------------------------------------------------------------- */

TEST(a_file_that_fails_the_map_leaves_the_last_result)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    T_OK(rig_submit(&g, "top",
                    "input: /in\nsplit: file\nmap: grep .\nreduce: cat\ntries: 1\nevery: 100ms\n"));
    T_EVENTUALLY(shows(&g, "ant\n"));
    save(&g, "b", "\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "top", "error"), "input:   /in/b"));
    assert_true(shows(&g, "ant\n"));
    rig_put(&g, "/in/b", "bee\n");
    T_EVENTUALLY(shows(&g, "ant\nbee\n"));
    T_EVENTUALLY(!*rig_cat(&g, "top", "error"));
    rig_end(&g);
}

TEST(the_last_result_stays_when_no_file_is_left)
{
    struct rig g;
    begin(&g, 1, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    remove_file(&g, "/in", "a");
    remove_file(&g, "/in", "b");
    remove_file(&g, "/in", "c");
    T_EVENTUALLY(strstr(rig_cat(&g, "top", "error"), "/in matches no file"));
    assert_non_null(rig_output(&g, "top"));
    rig_put(&g, "/in/d", "eel\n");
    T_EVENTUALLY(shows(&g, "eel\t1\n"));
    rig_end(&g);
}

TEST(a_pattern_that_loses_its_last_file_stops_no_update)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a.log", "new\n");
    rig_put(&g, "/in/a.old", "old\n");
    T_OK(rig_submit(&g, "top", "input: /in/*.log /in/*.old\nreduce: @count\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "top"), "kept");
    remove_file(&g, "/in", "a.old");
    T_EVENTUALLY(shows(&g, "new\t1\n") && updates(&g) == 1);
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nskipped   empty-patterns 1\n");
    rig_put(&g, "/in/.b.log", "hidden\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "top", "status"), "\nskipped   hidden 1 empty-patterns 1\n"));
    rig_end(&g);
}

TEST(status_says_that_updates_fail_and_how_old_the_result_is)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "a\t1\n");
    T_OK(rig_submit(&g, "top", "input: /in\nreduce: @sum\ntries: 1\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "top"), "kept");
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nage       ");
    save(&g, "a", "a\tn/a\n");
    T_EVENTUALLY(*rig_cat(&g, "top", "error"));
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nstate     kept\n");
    T_CONTAINS(rig_cat(&g, "top", "status"), "\nerror     the last update failed");
    T_CONTAINS(rig_cat(&g, "top", "wait"), "kept (the last update failed");
    save(&g, "a", "a\t2\n");
    T_EVENTUALLY(updates(&g) == 1);
    assert_null(strstr(rig_cat(&g, "top", "status"), "error"));
    rig_end(&g);
}

TEST(a_result_that_cannot_go_where_output_says_is_in_out_and_error_says_so)
{
    struct rig g;
    begin(&g, 1, "reduces: 1\noutput: /www/words\n");
    assert_string_equal(rig_wait(&g, "top"), "kept");
    rig_put(&g, "/www/words/mine", "mine\n");
    save(&g, "b", "fox\n");
    T_EVENTUALLY(strstr(rig_cat(&g, "top", "error"), "it contains mine"));
    T_CONTAINS(rig_cat(&g, "top", "error"), "The complete result is in /jobs/top/out.");
    assert_true(shows(&g, "ant\t1\nbee\t1\ncow\t1\ndog\t1\nfox\t1\n"));
    remove_file(&g, "/www/words", "mine");
    rig_put(&g, "/in/b", "gnu\n");
    T_EVENTUALLY(strstr(rig_read(&g, "/www/words/part-00000"), "gnu"));
    T_EVENTUALLY(!*rig_cat(&g, "top", "error"));
    rig_end(&g);
}

TEST(a_lost_node_and_another_coordinator_change_nothing)
{
    struct rig g;
    begin(&g, 3, "reduces: 3\n");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    for (unsigned node = 1; node <= 3; node++) {
        rig_stop(&g, node);
        rig_lead(&g, node % 3 + 1);
        rig_put(&g, "/in/b", node % 2 ? "fox\n" : "gnu\n");
        T_EVENTUALLY(shows(&g, node % 2 ? "ant\t1\nbee\t1\ncow\t1\ndog\t1\nfox\t1\n"
                                        : "ant\t1\nbee\t1\ncow\t1\ndog\t1\ngnu\t1\n"));
        rig_start(&g, node);
    }
    rig_end(&g);
}

/* The second attempt of each update wins. */
TEST(failures_of_earlier_updates_do_not_count)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    T_OK(rig_submit(&g, "top",
                    "input: /in\nmap: cat\nreduce: [ $((MR_ATTEMPT % 2)) = 0 ] && cat\n"
                    "tries: 2\nevery: 100ms\n"));
    T_EVENTUALLY(shows(&g, "ant\n"));
    rig_put(&g, "/in/a", "bee\n");
    T_EVENTUALLY(shows(&g, "bee\n"));
    rig_end(&g);
}

TEST(kill_ends_the_job_and_leaves_the_result)
{
    struct rig g;
    begin(&g, 1, "");
    T_EVENTUALLY(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    T_OK(rig_ctl(&g, "top", "kill"));
    assert_string_equal(rig_wait(&g, "top"), "killed");
    assert_true(shows(&g, "ant\t1\nbee\t2\ncow\t2\ndog\t1\n"));
    rig_end(&g);
}

/* --- two coordinators ------------------------------------------------------------------------- */

struct stall {
    struct rig *g;
    struct client *client;
    pthread_t thread; /* of the first coordinator */
    int before;       /* writes */
    _Atomic bool done;
};

/* The first coordinator stands still right before a write of an update. Another one does all that is left,
 * and the next update, too. */
static void stall(void *arg)
{
    struct stall *s = arg;
    if (s->before-- > 0) {
        fake_before_write_by(s->client, s->thread, stall, s);
        return;
    }
    mr_service_lead(s->g->node[2], true);
    rig_put(s->g, "/in/b", "gnu\n");
    T_EVENTUALLY(shows(s->g, "ant\t1\nbee\t1\ncow\t1\ndog\t1\ngnu\t1\n"));
    T_EVENTUALLY(strstr(rig_read(s->g, "/www/words/part-00000"), "gnu"));
    s->done = true;
}

TEST(a_coordinator_that_goes_on_late_changes_no_result)
{
    for (int before = 0; before < 60; before += 4) {
        struct rig g;
        begin(&g, 2, "reduces: 1\noutput: /www/words\n");
        assert_string_equal(rig_wait(&g, "top"), "kept");
        struct stall s = {&g, g.node[1]->door->client, g.node[1]->coord->thread, before, false};
        rig_put(&g, "/in/b", "fox\n");
        fake_before_write_by(s.client, s.thread, stall, &s);
        T_EVENTUALLY(s.done);
        rig_lead(&g, 0); /* returns when the first coordinator has ended its step */
        fake_before_write_by(s.client, s.thread, NULL, NULL);
        if (!strstr(rig_read(&g, "/www/words/part-00000"), "gnu") ||
            !strstr(rig_read(&g, "/jobs/top/out/part-00000"), "gnu"))
            fail_msg("after %d writes", before);
        mr_service_lead(g.node[2], false); /* or the two would depose each other every second */
        rig_lead(&g, 1);
        rig_put(&g, "/in/b", "hen\n");
        T_EVENTUALLY(shows(&g, "ant\t1\nbee\t1\ncow\t1\ndog\t1\nhen\t1\n"));
        T_EVENTUALLY(strstr(rig_read(&g, "/www/words/part-00000"), "hen"));
        rig_end(&g);
    }
}

/* --- many ---------------------------------------------------------------------------------------- */

TEST(however_many_results_a_user_keeps_another_job_ends)
{
    struct rig g;
    char name[16];
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "ant\n");
    for (int i = 0; i < JOBS_AT_ONCE; i++) {
        g_snprintf(name, sizeof name, "k%02d", i);
        T_OK(rig_submit(&g, name, "input: /in\nmap: cat\nevery: 1h\n"));
    }
    T_OK(rig_submit(&g, "top", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "top"), "done");
    assert_string_equal(rig_wait(&g, "k00"), "kept");
    assert_string_equal(rig_wait(&g, name), "failed");
    T_CONTAINS(rig_cat(&g, name, "error"), "you have 32 incremental jobs");
    rig_end(&g);
}

/* --- loops ------------------------------------------------------------------------------------ */

TEST(two_jobs_that_would_read_each_others_results_are_refused)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_mkdir(&g, "/one");
    rig_put(&g, "/in/a", "ant\n");
    rig_put(&g, "/one/b", "bee\n");
    T_OK(rig_submit(&g, "one", "input: /in/**/*\nmap: cat\noutput: /one/res\nevery: 100ms\n"));
    T_EVENTUALLY(rig_exists(&g, "/one/res"));
    T_OK(rig_submit(&g, "two", "input: /one/**/*\nmap: cat\noutput: /in/res\nevery: 100ms\n"));
    assert_string_equal(rig_wait(&g, "two"), "failed");
    T_CONTAINS(rig_cat(&g, "two", "error"), "one is also incremental");
    rig_end(&g);
}

T_MAIN()
