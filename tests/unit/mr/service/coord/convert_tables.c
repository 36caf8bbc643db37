/* SPDX-License-Identifier: Apache-2.0 */
/* Stored runs without `exact_tables`. Each test takes that flag from a job while no node coordinates. */
#include "mr/service/coord/convert_tables.h"

#include "mr/stage.h"
#include "mr/work_dir.h"
#include "tests/unit/mr/batch.h"

#define TABLE "format: csv\n"
#define PARTS "mode: local\nsplit: 1K\n"
#define KEEP  "every: 100ms\n"

static struct batch b;
static struct state st;
static struct arena arena;

static struct bytes name(void)
{
    return bytes_str("x");
}

/* Each of the two files has a task. */
static void begin(void)
{
    batch_begin(&b, 1);
    T_OK(state_init(&st, b.g.client, NULL));
    for (const char *c = "ab"; *c; c++) {
        g_autofree char *text = g_strdup_printf("%c\n%0900d\n", *c, 0);
        batch_save(&b, (char[]){*c, '\0'}, text);
    }
}

static void end(void)
{
    rig_end(&b.g);
    arena_finish(&arena);
    arena = (struct arena){0};
}

/* The map prints and logs its first line, and waits while there is a flag hold-LINE. */
static const char *logging_map(void)
{
    return arena_printf(&arena,
                        "map: D=%s; read -r t; cat >/dev/null; echo $t >>$D/runs; echo $t\n"
                        "  while [ -e $D/hold-$t ]; do sleep 0.05; done\n",
                        b.dir);
}

static void submit(const char *keys, const char *later)
{
    T_OK(rig_submit(&b.g, "x",
                    arena_printf(&arena, "input: /in\n%s%s%s", keys, logging_map(), later)));
}

static struct coord_job load(void)
{
    struct coord_job j = {.name = name()};
    T_OK(state_job(&st, &arena, name(), &j.rec, &j.version));
    return j;
}

static void make_legacy(void)
{
    rig_lead(&b.g, 0);
    struct coord_job j = load();
    j.rec.exact_tables = false;
    T_OK(state_put_job(&st, name(), &j.rec, j.version));
}

static struct state_task map_task(uint32_t index)
{
    struct state_task t;
    T_OK(state_task(&st, &arena, name(), load().rec.epoch, TASK_MAP, index, &t));
    return t;
}

/* The task of `a` has won, and that of `b` runs. */
static void begin_half_done(const char *keys)
{
    begin();
    batch_flag(&b, "hold-b", true);
    submit(keys, "");
    T_EVENTUALLY(strcmp(batch_peek_runs(&b), "a\nb\n") == 0);
    (void)batch_runs(&b);
    make_legacy();
}

static void expect_result(const char *want)
{
    if (strcmp(rig_wait(&b.g, "x"), "done") != 0)
        fail_msg("%s", rig_cat(&b.g, "x", "error"));
    assert_string_equal(rig_sorted(rig_output(&b.g, "x")), want);
}

static void finish_tasks(void)
{
    batch_flag(&b, "hold-b", false);
    T_EVENTUALLY(map_task(1).rec.winner);
}

TEST(a_running_job_repeats_its_finished_and_its_running_tasks)
{
    begin_half_done(TABLE PARTS);
    rig_lead(&b.g, 1);
    T_EVENTUALLY(strcmp(batch_peek_runs(&b), "a\nb\n") == 0);
    batch_flag(&b, "hold-b", false);
    expect_result("a\nb\n");
    assert_true(load().rec.exact_tables);
    end();
}

TEST(a_job_without_tables_just_goes_on)
{
    begin_half_done(PARTS);
    finish_tasks();
    rig_lead(&b.g, 1);
    expect_result("a\nb\n");
    assert_string_equal(batch_runs(&b), "");
    end();
}

TEST(a_committing_run_is_published)
{
    begin_half_done(TABLE PARTS);
    finish_tasks();
    struct coord_job j = load();
    j.rec.state = JOB_COMMITTING;
    T_OK(state_put_job(&st, name(), &j.rec, j.version));
    rig_lead(&b.g, 1);
    expect_result("a\nb\n");
    assert_string_equal(batch_runs(&b), "");
    end();
}

TEST(an_ended_job_keeps_its_result)
{
    struct bytes value;
    uint64_t listed;
    begin();
    submit(TABLE PARTS, "");
    expect_result("a\nb\n");
    make_legacy();
    T_OK(state_put(&st, key_active(&arena, name()), BYTES_NONE));
    rig_lead(&b.g, 1);
    T_EVENTUALLY(state_get(&st, &arena, key_active(&arena, name()), &value, &listed) == 0 &&
                 !listed);
    expect_result("a\nb\n");
    assert_string_equal(batch_runs(&b), "a\nb\n");
    end();
}

TEST(a_queued_job_runs_once)
{
    begin();
    rig_lead(&b.g, 0);
    submit(TABLE PARTS, "");
    make_legacy();
    rig_lead(&b.g, 1);
    expect_result("a\nb\n");
    assert_string_equal(batch_runs(&b), "a\nb\n");
    end();
}

TEST(a_queued_job_whose_directory_is_gone_fails)
{
    begin();
    rig_lead(&b.g, 0);
    submit(TABLE PARTS, "");
    make_legacy();
    remove_dir_as(b.g.v, batch_ino(&b, "/jobs"), "x", &b.g.who, UINT64_MAX);
    assert_false(rig_exists(&b.g, "/jobs/x"));
    rig_lead(&b.g, 1);
    T_EVENTUALLY(load().rec.state == JOB_FAILED);
    end();
}

/* Only the second of three stages reads a table, and the last one runs. */
static void begin_in_last_stage(void)
{
    begin();
    batch_flag(&b, "hold-c", true);
    submit(PARTS "tries: 1\n", arena_printf(&arena,
                                            "then:\nmap: @select 1\nreduce: echo c\n"
                                            "tries: 1\nthen:\ntries: 1\n%s",
                                            logging_map()));
    T_EVENTUALLY(strcmp(batch_peek_runs(&b), "a\nb\nc\n") == 0);
    (void)batch_runs(&b);
    make_legacy();
}

TEST(a_job_in_a_later_stage_returns_to_the_first)
{
    begin_in_last_stage();
    rig_lead(&b.g, 1);
    T_EVENTUALLY(strcmp(batch_peek_runs(&b), "a\nb\nc\n") == 0);
    batch_flag(&b, "hold-c", false);
    expect_result("c\n");
    assert_int_equal(run_of(load().rec.epoch), 1);
    assert_int_equal(rig_counter(&b.g, "x", "map-input-records"), 4);
    end();
}

static void await_result(uint64_t updates)
{
    T_EVENTUALLY(load().rec.ended_ns && rig_counter(&b.g, "x", "updates") == updates);
}

TEST(an_incremental_job_maps_all_its_input_once_more)
{
    begin();
    submit(TABLE "split: 1K\nreduce: @count\n" KEEP, "");
    await_result(0);
    (void)batch_update(&b, "c", "c\n"); /* From now on it has a digest of its input. */
    make_legacy();
    const uint32_t attempts[] = {map_task(0).rec.started, map_task(1).rec.started};
    rig_lead(&b.g, 1);
    await_result(2);
    for (uint32_t i = 0; i < ARRAY_LEN(attempts); i++)
        assert_true(map_task(i).rec.winner > attempts[i]);
    assert_true(load().rec.exact_tables);
    end();
}

#define CUT    "map: cut -d, -f1\n"
#define QUOTED "\"k\", \"id\", \"price\"\n"

static void begin_with_table(const char *text, const char *keys)
{
    begin();
    rig_mkdir(&b.g, "/t");
    rig_put(&b.g, "/t/second", text);
    T_OK(rig_submit(&b.g, "x",
                    arena_printf(&arena, "input: /t\n" TABLE "header: yes\n" KEEP "%s", keys)));
    await_result(0);
    make_legacy();
}

/* As an earlier release has left them. NULL: it has stored none. */
static void set_headings(const char *const *names)
{
    const struct bytes key = key_headings(&arena, st.shards, name(), load().rec.epoch, false);
    struct enc e CLEANUP(enc_finish) = {0};
    struct bytes value;
    uint64_t version;
    T_OK(state_get(&st, &arena, key, &value, &version));
    T_OK(state_delete_version(&st, key, version));
    if (!names)
        return;
    enc_u64(&e, 0);
    enc_u32(&e, g_strv_length((char **)(uintptr_t)names));
    for (; *names; names++)
        enc_bytes(&e, bytes_str(*names));
    enc_u64(&e, 0);
    enc_u32(&e, 0);
    T_OK(state_put(&st, key, enc_view(&e)));
}

static void begin_with_quoted_names(const char *keys)
{
    begin_with_table(QUOTED "a, 1, 10\n", keys);
    set_headings((const char *[]){"k", "\"id\"", "\"price\"", NULL});
}

static void remove_second(void)
{
    T_OK(volume_unlink(b.g.v, batch_ino(&b, "/t"), "second", &b.g.who));
}

static void expect_update(const char *want)
{
    rig_lead(&b.g, 1);
    T_EVENTUALLY(load().rec.error.n || rig_counter(&b.g, "x", "updates") == 1);
    assert_string_equal(rig_cat(&b.g, "x", "error"), "");
    assert_string_equal(rig_sorted(rig_output(&b.g, "x")), want);
    end();
}

TEST(an_incremental_job_keeps_the_order_of_its_columns)
{
    begin_with_table("id,price\n1,10\n", CUT);
    remove_second();
    rig_put(&b.g, "/t/first", "price,id\n20,2\n");
    expect_update("2\n");
}

TEST(without_headings_the_order_is_that_of_the_files_that_were_mapped)
{
    begin_with_table("id,price\n1,10\n", CUT);
    set_headings(NULL);
    rig_put(&b.g, "/t/first", "price,id\n20,2\n");
    expect_update("1\n2\n");
}

TEST(without_headings_and_mapped_files_the_order_is_that_of_a_new_job)
{
    begin_with_table("id,price\n1,10\n", CUT);
    set_headings(NULL);
    remove_second();
    rig_put(&b.g, "/t/first", "price,id\n20,2\n");
    expect_update("20\n");
}

TEST(the_names_of_listed_columns_are_read_again)
{
    begin_with_quoted_names("map: @select 1 2\nout-header: yes\n");
    expect_update("a,1\nk,id\n");
}

TEST(quoted_names_are_read_again_and_keep_the_order_of_a_file_that_is_gone)
{
    begin_with_quoted_names("reduce: @sort\nout-header: yes\n");
    remove_second();
    rig_put(&b.g, "/t/first", "\"k\", \"price\", \"id\"\nb, 20, 2\n");
    expect_update("b,2,20\nk,id,price\n");
}

TEST(a_command_keeps_the_order_of_quoted_names_after_their_file_is_rewritten)
{
    begin_with_quoted_names("map: cut -d, -f2 | tr -d ' '\n");
    rig_put(&b.g, "/t/second", "\"k\", \"price\", \"id\"\nb, 20, 2\n");
    expect_update("2\n");
}

TEST(an_update_fails_if_the_former_order_does_not_fit_the_names)
{
    begin_with_quoted_names("reduce: @sort\nout-header: yes\n");
    rig_put(&b.g, "/t/second", "k,id,cost\nb,2,20\n");
    rig_lead(&b.g, 1);
    T_EVENTUALLY(load().rec.error.n || rig_counter(&b.g, "x", "updates") == 1);
    assert_non_null(strstr(rig_cat(&b.g, "x", "error"), "has no column"));
    assert_string_equal(rig_output(&b.g, "x"), "k,id,price\na,1,10\n");
    end();
}

TEST(another_job_reads_the_names_of_its_columns_again)
{
    begin();
    rig_put(&b.g, "/t", "k\nb\n");
    batch_flag(&b, "hold-b", true);
    T_OK(rig_submit(&b.g, "x",
                    arena_printf(&arena, "input: /t\n" TABLE "header: yes\n%s", logging_map())));
    T_EVENTUALLY(strcmp(batch_peek_runs(&b), "b\n") == 0);
    make_legacy();
    T_OK(state_put(&st, key_headings(&arena, st.shards, name(), 1, false), bytes_str("?")));
    batch_flag(&b, "hold-b", false);
    rig_lead(&b.g, 1);
    expect_result("b\n");
    end();
}

/* As a coordinator of 0.7.0 does. */
static void assign_first_task(void)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct state_task t = map_task(0), *batch = &t;
    const struct coord_job j = load();
    struct running_record r = {.job = name(), .epoch = j.rec.epoch, .kind = TASK_MAP};
    const struct inbox_record inbox = {
        j.rec.coordinator, b.g.node[1]->incarnation, true, 1, &r, 1, &r};
    task_restart(&t.rec);
    T_OK(task_assign(&t.rec, 1, inbox.incarnation, 1, &r.attempt));
    T_OK(state_put_tasks(&st, name(), &j.rec, JOB_HEAD_COORD, &batch, 1));
    enc_inbox_record(&e, &inbox);
    T_OK(state_put(&st, key_inbox(&arena, 1), enc_view(&e)));
}

TEST(a_worker_runs_no_task_of_such_a_job_until_it_is_converted)
{
    begin_half_done(TABLE PARTS);
    finish_tasks();
    assign_first_task();
    T_EVENTUALLY(map_task(0).rec.attempts[0].state != ATTEMPT_RUNNING);
    assert_int_equal(map_task(0).rec.attempts[0].state, ATTEMPT_LOST);
    assert_string_equal(batch_runs(&b), "");
    rig_lead(&b.g, 1);
    expect_result("a\nb\n");
    end();
}

/* Converts as a coordinator whose n-th write fails. False: it has needed fewer. */
static bool convert_until_write(unsigned n)
{
    struct door door = {.client = b.g.client, .volume = b.g.v};
    struct coord c = {.s = b.g.node[1], .door = &door, .state = st};
    int rc = 0;
    fake_fail_write(b.g.client, n, -ERR_TIMEOUT);
    for (struct coord_job j = load(); rc == 0 && !j.rec.exact_tables; j = load()) {
        T_OK(spec_parse_stage("spec", (const char *)j.rec.spec.p, j.rec.spec.n,
                              stage_of(j.rec.epoch), &j.spec, NULL));
        rc = convert_tables(&c, &j);
        spec_destroy(j.spec);
    }
    fake_fail_write(b.g.client, 0, 0);
    arena_finish(&c.arena);
    return rc < 0;
}

TEST(an_interrupted_restart_leaves_the_flag_unset_and_is_completed)
{
    bool interrupted = true;
    for (unsigned n = 1; interrupted; n++) {
        begin_half_done(TABLE PARTS);
        finish_tasks();
        interrupted = convert_until_write(n);
        assert_true(load().rec.exact_tables != interrupted);
        rig_lead(&b.g, 1);
        expect_result("a\nb\n");
        assert_string_equal(batch_runs(&b), "a\nb\n");
        end();
    }
}

/* Workers of the last release look only there, and without them take the order of today's first file. */
TEST(the_conversion_leaves_the_headings_in_place)
{
    struct bytes value;
    uint64_t version;
    begin_with_quoted_names("reduce: @sort\nout-header: yes\n");
    assert_false(convert_until_write(UINT_MAX));
    T_OK(state_get(&st, &arena, key_headings(&arena, st.shards, name(), load().rec.epoch, false),
                   &value, &version));
    assert_non_null(memmem(value.p, value.n, "price", 5));
    assert_null(memchr(value.p, '"', value.n));
    end();
}

TEST(an_interrupted_conversion_keeps_the_order_of_the_columns)
{
    bool interrupted = true;
    for (unsigned n = 1; interrupted; n++) {
        begin_with_quoted_names("reduce: @sort\nout-header: yes\n");
        remove_second();
        rig_put(&b.g, "/t/first", "\"k\", \"price\", \"id\"\nb, 20, 2\n");
        interrupted = convert_until_write(n);
        expect_update("b,2,20\nk,id,price\n");
    }
}

TEST(an_interrupted_return_to_the_first_stage_is_completed)
{
    bool interrupted = true;
    for (unsigned n = 1; interrupted; n += 1 + n / 4) {
        begin_in_last_stage();
        batch_flag(&b, "hold-c", false);
        T_EVENTUALLY(map_task(0).rec.winner);
        interrupted = convert_until_write(n);
        rig_lead(&b.g, 1);
        expect_result("c\n");
        assert_string_equal(batch_runs(&b), "a\nb\nc\n");
        end();
    }
}

T_MAIN()
