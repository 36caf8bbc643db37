/* SPDX-License-Identifier: Apache-2.0 */
/* The state machine of tasks, plans, and what is told of a job. */
#include "tests/lib/t.h"
#include "mr/service/task_state.h"
#include "mr/service/coord/plan.h"
#include "mr/base/record.h"
#include "mr/service/coord/task_error.h"
#include "mr/jobs/text.h"

#include <string.h>

/* --- tasks ------------------------------------------------------------------------------------ */

static struct attempt_end ended(enum attempt_state state)
{
    return (struct attempt_end){.state = state, .exit_code = -1};
}

TEST(one_attempt_runs_and_one_wins)
{
    struct task_record t = {.kind = TASK_MAP};
    struct attempt_end won = ended(ATTEMPT_WON);
    uint32_t n;
    T_OK(task_assign(&t, 1, 9, 0, &n));
    assert_int_equal(n, 1);
    T_ERR(ERR_FAILED, task_assign(&t, 2, 9, 0, &n));
    T_OK(task_end(&t, 1, &won));
    assert_int_equal(t.winner, 1);
    T_ERR(ERR_FAILED, task_end(&t, 1, &won));
    T_ERR(ERR_FAILED, task_assign(&t, 2, 9, 0, &n));
}

TEST(an_attempt_that_was_given_up_cannot_win_any_more)
{
    struct task_record t = {.kind = TASK_MAP};
    struct attempt_end lost = ended(ATTEMPT_LOST), won = ended(ATTEMPT_WON);
    uint32_t n;
    T_OK(task_assign(&t, 1, 9, 0, &n));
    T_OK(task_end(&t, 1, &lost));
    T_OK(task_assign(&t, 2, 9, 0, &n));
    T_ERR(ERR_FAILED, task_end(&t, 1, &won));
    T_OK(task_end(&t, 2, &won));
    assert_int_equal(t.winner, 2);
    assert_int_equal(t.failures, 0);
}

TEST(a_forged_record_with_a_winner_and_a_running_attempt_is_no_assertion_of_ours)
{
    struct task_record t = {.kind = TASK_MAP,
                            .winner = 1,
                            .n_attempts = 1,
                            .attempts = {{1, .state = ATTEMPT_RUNNING}}};
    struct attempt_end lost = ended(ATTEMPT_LOST);
    T_ERR(ERR_FAILED, task_end(&t, 1, &lost));
}

TEST(only_failures_count_against_tries)
{
    struct task_record t = {.kind = TASK_MAP};
    struct attempt_end lost = ended(ATTEMPT_LOST), failed = ended(ATTEMPT_FAILED);
    uint32_t n;
    for (int i = 0; i < 40; i++) {
        T_OK(task_assign(&t, 1, 9, 0, &n));
        T_OK(task_end(&t, n, &lost));
    }
    assert_null(task_hopeless(&t, 2, 3));
    for (int i = 0; i < 2; i++) {
        T_OK(task_assign(&t, 1, 9, 0, &n));
        T_OK(task_end(&t, n, &failed));
    }
    assert_non_null(task_hopeless(&t, 2, 3));
    assert_int_equal(n, 42); /* numbers are never reused, though old attempts are forgotten */
    assert_int_equal(t.n_attempts, ATTEMPTS_KEPT);
}

static void lose(struct task_record *t, int times)
{
    struct attempt_end lost = ended(ATTEMPT_LOST);
    uint32_t n;
    for (int i = 0; i < times; i++) {
        T_OK(task_assign(t, 1, 9, 0, &n));
        T_OK(task_end(t, n, &lost));
    }
}

/* An update of a kept result begins its tasks anew, but goes on counting their attempts. */
TEST(a_task_that_is_always_lost_is_given_up_in_each_update)
{
    for (uint32_t before = 0; before < 1000; before += 500) {
        struct task_record t = {.kind = TASK_MAP, .started = before};
        lose(&t, 100);
        assert_null(task_hopeless(&t, 4, 3));
        lose(&t, 1);
        assert_non_null(task_hopeless(&t, 4, 3));
    }
}

TEST(a_missing_command_is_given_up_after_two_nodes_or_the_only_one)
{
    struct task_record t = {.kind = TASK_MAP};
    struct attempt_end fatal = ended(ATTEMPT_FAILED);
    uint32_t n;
    fatal.fatal = true;
    T_OK(task_assign(&t, 1, 9, 0, &n));
    T_OK(task_end(&t, n, &fatal));
    assert_null(task_hopeless(&t, 9, 2));
    assert_non_null(task_hopeless(&t, 9, 1));
    T_OK(task_assign(&t, 1, 9, 0, &n));
    T_OK(task_end(&t, n, &fatal));
    assert_null(task_hopeless(&t, 9, 2));
    T_OK(task_assign(&t, 2, 9, 0, &n));
    T_OK(task_end(&t, n, &fatal));
    assert_non_null(task_hopeless(&t, 9, 2));
}

/* A store of one record with versions: what the cluster does for us. */
struct cell {
    struct task_record rec;
    unsigned version;
};

static bool put(struct cell *c, const struct task_record *r, unsigned version)
{
    if (c->version != version)
        return false;
    c->rec = *r;
    c->version++;
    return true;
}

/* Two coordinators and some workers act on what they read earlier, in any order. */
TEST(any_interleaving_of_two_coordinators_and_their_workers_has_one_winner)
{
    struct rng r = t_rng();
    for (int round = 0; round < 2000; round++) {
        struct cell c = {.rec = {.kind = TASK_MAP}, .version = 1};
        struct cell seen[4] = {c, c, c, c}; /* two coordinators, two workers */
        uint32_t wins = 0, winner = 0;
        for (int step = 0; step < 60; step++) {
            unsigned who = (unsigned)rng_below(&r, 4);
            if (rng_below(&r, 2)) {
                seen[who] = c;
                continue;
            }
            struct task_record t = seen[who].rec;
            struct attempt_end lost = ended(ATTEMPT_LOST), won = ended(ATTEMPT_WON);
            struct attempt_record *a = task_running(&t);
            uint32_t n;
            int rc = -ERR_FAILED;
            bool winning = false;
            if (who < 2 && !a)
                rc = task_assign(&t, who, 9, 0, &n);
            else if (who < 2 && rng_below(&r, 4) == 0)
                rc = task_end(&t, a->number, &lost);
            else if (who >= 2 && t.started) { /* a worker may also report a very old attempt */
                n = 1 + (uint32_t)rng_below(&r, t.started);
                rc = task_end(&t, n, &won);
                winning = rc == 0;
            }
            if (rc == 0 && put(&c, &t, seen[who].version) && winning) {
                wins++;
                winner = c.rec.winner;
            }
            assert_true(!c.rec.winner || !task_running(&c.rec));
        }
        assert_true(wins <= 1);
        assert_int_equal(c.rec.winner, winner);
    }
}

TEST(reduces_agree_only_on_the_same_map_outputs)
{
    struct state_task m[3] = {{.rec.digest = 1}, {.rec.digest = 2}, {.rec.digest = 3}};
    uint64_t one = job_consumed(m, 3);
    m[1].rec.digest = 9;
    assert_true(job_consumed(m, 3) != one);
    m[1].rec.digest = 2;
    assert_true(job_consumed(m, 3) == one);
    assert_true(job_consumed(m, 2) != one);
}

/* --- plans ------------------------------------------------------------------------------------ */

TEST(a_plan_covers_every_byte_once_in_order)
{
    struct rng r = t_rng();
    for (int round = 0; round < 300; round++) {
        struct glob_file f[30];
        struct plan p;
        size_t n = rng_below(&r, ARRAY_LEN(f));
        uint64_t split = rng_below(&r, 3) ? 1 + rng_below(&r, 500) : 0, bytes = 0, packed = 0;
        uint64_t pack = split ? split : rng_below(&r, 500);
        for (size_t i = 0; i < n; i++) {
            f[i] = (struct glob_file){"p", i + 1, 1,
                                      rng_below(&r, 2) ? rng_below(&r, 2000) : rng_below(&r, 20)};
            bytes += f[i].size;
        }
        T_OK(plan_maps(f, n, split, pack, &p));
        assert_int_equal(p.bytes, bytes);
        uint64_t ino = 0, at = 0;
        uint32_t next = 0;
        for (guint i = 0; i < p.splits->len; i++) {
            struct split_record *s = &g_array_index(p.splits, struct split_record, i);
            assert_true(s->end > s->start && s->end <= s->size);
            assert_true(split || s->end - s->start == s->size);
            if (s->ino != ino) {
                assert_true(s->ino > ino && s->start == 0);
                assert_true(ino == 0 || at == f[ino - 1].size);
            } else {
                assert_int_equal(s->start, at);
            }
            ino = s->ino;
            at = s->end;
        }
        for (guint i = 0; i < p.tasks->len; i++) {
            struct plan_task *t = &g_array_index(p.tasks, struct plan_task, i);
            assert_int_equal(t->first, next);
            next += t->n;
            packed += t->bytes;
            assert_true(t->n == 1 || t->bytes <= pack);
        }
        assert_int_equal(next, p.splits->len);
        assert_int_equal(packed, bytes);
        plan_finish(&p);
    }
}

/* Files of 4 bytes, as many as are asked for; the number of tasks that they become. */
static guint tasks_of(size_t files, uint64_t split, uint64_t pack)
{
    struct glob_file *f = g_new(struct glob_file, files);
    struct plan p;
    for (size_t i = 0; i < files; i++)
        f[i] = (struct glob_file){"p", i + 1, 1, 4};
    T_OK(plan_maps(f, files, split, pack, &p));
    guint n = p.tasks->len;
    plan_finish(&p);
    g_free(f);
    return n;
}

TEST(small_files_share_a_task_also_if_none_may_be_cut)
{
    assert_int_equal(tasks_of(20000, MIB(16), MIB(16)),
                     (20000 + PLAN_PACK_MAX - 1) / PLAN_PACK_MAX);
    assert_int_equal(tasks_of(20000, 0, MIB(16)), (20000 + PLAN_PACK_MAX - 1) / PLAN_PACK_MAX);
    assert_int_equal(tasks_of(20000, 0, 0), 20000);
}

/* What is chosen for an input of so many MiB and a cluster of 4 slots, in KiB. */
static void expect_sizes(const char *text, unsigned mib, unsigned split, unsigned pack)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct errmsg msg;
    uint64_t got_split, got_pack;
    T_OK_MSG(spec_parse("spec", text, strlen(text), &s, &msg), &msg);
    plan_sizes(s, MIB(mib), 4, &got_split, &got_pack);
    assert_int_equal(got_split / KIB(1), split);
    assert_int_equal(got_pack / KIB(1), pack);
}

TEST(small_files_for_a_command_are_spread_over_the_slots)
{
    expect_sizes("input: /in\nmap: cat\nreduce: cat\n", 1, 16384, 64);
    expect_sizes("input: /in\nmap: cat\nreduce: cat\n", 10000, 16384, 16384);
}

TEST(a_task_that_makes_a_table_of_keys_gets_more_input_if_there_is_enough_for_all)
{
    expect_sizes("input: /in\nmap: @words\nreduce: @count\n", 10, 16384, 16384);
    expect_sizes("input: /in\nmap: @words\nreduce: @count\n", 160, 20480, 20480);
    expect_sizes("input: /in\nmap: @words\nreduce: @count\n", 10000, 65536, 65536);
}

TEST(a_join_of_csv_gets_large_splits_unless_its_tasks_have_limits)
{
#define JOIN "input: /a /b\nformat: csv\nheader: yes\nreduce: @join id\n"
    expect_sizes(JOIN, 10000, 65536, 65536);
    expect_sizes(JOIN "disk: 32M\n", 10000, 16384, 16384);
    expect_sizes(JOIN "cpu: 1s\n", 10000, 16384, 16384);
}

TEST(a_map_that_seeks_a_text_gets_a_piece_of_much_input_for_each_slot)
{
    expect_sizes("input: /in\nmap: @grep cat\n", 10, 16384, 16384);
    expect_sizes("input: /in\nmap: @grep cat\n", 400, 114688, 16384);
    expect_sizes("input: /in\nmap: @grep cat\n", 10000, 262144, 16384);
    expect_sizes("input: /in\nmap: @grep cat\nsplit: 1M\n", 10000, 1024, 1024);
    expect_sizes("input: /in\nmap: @grep [ck]at\n", 10000, 16384, 16384);
    expect_sizes("input: /in\nmap: @grep -i cat\n", 10000, 16384, 16384);
    expect_sizes("input: /in\nmap: @grep -v cat\n", 10000, 16384, 16384);
    expect_sizes("input: /in\nmap: cat\n", 10000, 16384, 16384);
}

TEST(input_is_cut_as_the_user_says_and_where_the_output_shows_it_always_in_the_same_way)
{
    expect_sizes("input: /in\nmap: cat\n", 1, 16384, 16384);
    expect_sizes("input: /in\nmap: cat\nreduce: cat\nsplit: 1M\n", 10000, 1024, 1024);
    expect_sizes("input: /in\nmap: cat\nreduce: cat\nsplit: file\n", 1, 0, 0);
    expect_sizes("input: /in\nmap: @words\nreduce: @count\nsplit: 1M\n", 10000, 1024, 1024);
}

/* One cannot begin to read them in the middle. */
TEST(compressed_files_are_not_cut_and_count_as_the_text_in_them)
{
    struct glob_file f[] = {{"large.gz", 1, 1, MIB(100)},
                            {"a.gz", 2, 1, MIB(1)},
                            {"b.zst", 3, 1, MIB(1)},
                            {"c.gz", 4, 1, MIB(3)}};
    struct plan p;
    T_OK(plan_maps(f, ARRAY_LEN(f), MIB(16), MIB(16), &p));
    assert_int_equal(p.tasks->len, 3);
    assert_int_equal(p.splits->len, 4);
    assert_int_equal(p.bytes, MIB(105));
    assert_true(p.text > p.bytes);
    plan_finish(&p);
}

TEST(a_plan_of_too_many_tasks_is_given_up_before_it_fills_the_memory)
{
    struct glob_file f = {"holes", 1, 1, UINT64_C(1) << 46};
    struct plan p;
    T_ERR(ERR_TOO_BIG, plan_maps(&f, 1, KIB(1), KIB(1), &p));
}

TEST(reduces_follow_the_input_and_the_slots)
{
    assert_int_equal(plan_reduces(0, 4), 1);
    assert_int_equal(plan_reduces(MIB(200), 4), 4);
    assert_int_equal(plan_reduces(GIB(100), 4), 8);
    assert_int_equal(plan_reduces(GIB(1000), 4000), PARTITIONS_MAX);
}

/* --- texts ------------------------------------------------------------------------------------ */

TEST(status_has_stable_names_and_progress_is_one_line)
{
    struct state_task m[2] = {
        {.rec = {.kind = TASK_MAP, .index = 0, .input_bytes = 2048, .winner = 1}},
        {.rec = {.kind = TASK_MAP, .index = 1, .input_bytes = 2048}}};
    struct running_record run = {
        .kind = TASK_MAP, .task = 1, .bytes_in = 1024, .bytes_total = 2048};
    struct job_record j = {.state = JOB_RUNNING,
                           .epoch = 2,
                           .uid = 7,
                           .started_ns = 1000000000,
                           .input_bytes = 4096,
                           .maps = 2};
    struct job_progress p = {0};
    uint32_t n;
    GString *s = g_string_new(NULL);
    T_OK(task_assign(&m[1].rec, 1, 1, 0, &n));
    p.map = text_progress_of(m, 2, &run, 1);
    text_status(s, bytes_str("wc"), &j, &p);
    assert_string_equal(
        s->str, "job       wc\nstate     running\nphase     map\n"
                "maps      2 done 1 running 1 waiting 0 failed 0\n"
                "reduces   0 done 0 running 0 waiting 0 failed 0\n"
                "input     4096\nstarted   1970-01-01T00:00:01Z\nuid       7\nrun       2\n");
    g_string_set_size(s, 0);
    text_progress(s, &j, &p, 4000000000);
    assert_string_equal(s->str, "running  map 1/2 50%  reduce 0/0 0%  3.0K/4.0K  1.0K/s  eta 1s\n");
    g_string_free(s, TRUE);
}

TEST(the_progress_of_a_kept_job_says_why_it_has_no_tasks)
{
    struct job_record j = {.state = JOB_QUEUED, .ended_ns = 1};
    g_autoptr(GString) s = g_string_new(NULL);
    text_progress(s, &j, &(struct job_progress){0}, 2);
    assert_string_equal(s->str, "kept  map 0/0 0%  reduce 0/0 0%  0/0  (between updates)\n");
}

TEST(the_time_of_a_killed_job_includes_all_its_updates)
{
    struct counter updates = {bytes_str("raftfs\tupdates"), 3};
    struct job_record j = {.state = JOB_KILLED,
                           .submitted_ns = 1000000000,
                           .started_ns = 59000000000,
                           .ended_ns = 61000000000,
                           .counters = &updates,
                           .n_counters = 1};
    g_autoptr(GString) s = g_string_new(NULL);
    text_end(s, bytes_str("wc"), &j);
    assert_string_equal(s->str, "killed after 60.0 s\n");
}

TEST(maps_that_run_on_after_reading_all_input_have_no_estimate)
{
    const struct job_record j = {.state = JOB_RUNNING, .started_ns = 1000000000};
    const struct job_progress p = {
        .map = {.all = 1, .running = 1, .bytes = 4096, .bytes_done = 4096}};
    g_autoptr(GString) s = g_string_new(NULL);
    text_progress(s, &j, &p, 3000000000);
    assert_true(g_str_has_suffix(s->str, "4.0K/4.0K  2.0K/s\n"));
}

TEST(the_error_of_a_forged_reduce_of_a_job_that_has_none_can_be_told)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    const char *text = "input: /in\nmap: cat\n";
    struct task_record t = {.kind = TASK_REDUCE, .failures = 4};
    GString *s = g_string_new(NULL);
    T_OK(spec_parse("spec", text, strlen(text), &spec, NULL));
    task_error_text(s, bytes_str("forged"), spec, &(struct job_record){0}, &t);
    T_CONTAINS(s->str, "reduce task r-00000");
    g_string_free(s, TRUE);
}

T_MAIN(T(one_attempt_runs_and_one_wins), T(an_attempt_that_was_given_up_cannot_win_any_more),
       T(a_forged_record_with_a_winner_and_a_running_attempt_is_no_assertion_of_ours),
       T(only_failures_count_against_tries),
       T(a_task_that_is_always_lost_is_given_up_in_each_update),
       T(a_missing_command_is_given_up_after_two_nodes_or_the_only_one),
       T(any_interleaving_of_two_coordinators_and_their_workers_has_one_winner),
       T(reduces_agree_only_on_the_same_map_outputs), T(a_plan_covers_every_byte_once_in_order),
       T(small_files_share_a_task_also_if_none_may_be_cut),
       T(small_files_for_a_command_are_spread_over_the_slots),
       T(a_task_that_makes_a_table_of_keys_gets_more_input_if_there_is_enough_for_all),
       T(a_join_of_csv_gets_large_splits_unless_its_tasks_have_limits),
       T(a_map_that_seeks_a_text_gets_a_piece_of_much_input_for_each_slot),
       T(input_is_cut_as_the_user_says_and_where_the_output_shows_it_always_in_the_same_way),
       T(compressed_files_are_not_cut_and_count_as_the_text_in_them),
       T(a_plan_of_too_many_tasks_is_given_up_before_it_fills_the_memory),
       T(reduces_follow_the_input_and_the_slots),
       T(status_has_stable_names_and_progress_is_one_line),
       T(the_progress_of_a_kept_job_says_why_it_has_no_tasks),
       T(the_time_of_a_killed_job_includes_all_its_updates),
       T(maps_that_run_on_after_reading_all_input_have_no_estimate),
       T(the_error_of_a_forged_reduce_of_a_job_that_has_none_can_be_told))
