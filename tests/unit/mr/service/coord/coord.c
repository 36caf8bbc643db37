/* SPDX-License-Identifier: Apache-2.0 */
/* What coordinators and workers do when a job, a node or one of themselves is in trouble. */
#include "cluster/base/clock.h"
#include "fs/schema/schema.h"
#include "mr/service/coord/coord_impl.h"
#include "tests/unit/mr/rig.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* --- jobs that wait --------------------------------------------------------------------------- */

/* A directory in which the commands of a job may write, whoever they run as. */
static const char *common_dir(struct rig *g)
{
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
    rig_allow(g, dir);
    return dir;
}

/* What submit_waiting's commands have noted. */
static const char *started(const char *dir)
{
    static char text[4096];
    char *all;
    if (!g_file_get_contents(t_path(dir, "started"), &all, NULL, NULL))
        return "";
    g_strlcpy(text, all, sizeof text);
    g_free(all);
    return text;
}

/* A job whose map locks dir/started, adds a line to it, and waits for dir/go. Returns when it does. */
static void submit_waiting(struct rig *g, const char *name, const char *dir, const char *first)
{
    char *spec = g_strdup_printf("input: /in\nreduce: @count\nreduces: 1\n"
                                 "map: %s exec 9>>%s/started; flock -s 9; echo $$ >&9; "
                                 "while [ ! -e %s/go ]; do sleep 0.02; done; cat\n",
                                 first, dir, dir);
    if (!rig_exists(g, "/in"))
        rig_put(g, "/in", "one\n");
    T_OK(rig_submit(g, name, spec));
    g_free(spec);
    T_EVENTUALLY(strchr(started(dir), '\n'));
}

static void expect_started_once(const char *dir)
{
    const char *text = started(dir);
    assert_ptr_equal(strchr(text, '\n'), text + strlen(text) - 1);
}

static void go_on(const char *dir)
{
    t_write_file(t_path(dir, "go"), "", 0);
}

static void expect_end(struct rig *g, const char *name, const char *state)
{
    T_EVENTUALLY(strstr(rig_cat(g, name, "status"), "\nended "));
    char *want = g_strconcat("state     ", state, NULL);
    T_CONTAINS(rig_cat(g, name, "status"), want);
    g_free(want);
}

/* --- records, as another coordinator would write them ----------------------------------------- */

struct records {
    struct state st;
    struct arena arena;
    struct job_record job;
    uint64_t version;
};

static void read_job(struct records *r, struct rig *g, const char *name)
{
    arena_reset(&r->arena);
    T_OK(state_init(&r->st, g->client, NULL));
    T_OK(state_job(&r->st, &r->arena, bytes_str(name), &r->job, &r->version));
}

static bool is_registered(struct rig *g, unsigned node)
{
    struct records r = {0};
    struct bytes v;
    T_OK(state_init(&r.st, g->client, NULL));
    T_OK(state_get(&r.st, &r.arena, key_worker(&r.arena, node), &v, &r.version));
    arena_finish(&r.arena);
    return r.version;
}

static uint64_t beats(struct rig *g, unsigned node)
{
    struct records r = {0};
    struct worker_record w = {0};
    struct bytes v;
    T_OK(state_init(&r.st, g->client, NULL));
    T_OK(state_get(&r.st, &r.arena, key_worker(&r.arena, node), &v, &r.version));
    T_OK(dec_worker_record(v, &r.arena, &w));
    uint64_t n = w.stopped ? 0 : w.beat;
    arena_finish(&r.arena);
    return n;
}

/* --- one job's trouble ------------------------------------------------------------------------ */

TEST(a_job_that_cannot_begin_fails_and_the_others_run)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "bad", "input: /in\nmap: cat\n"));
    T_OK(rig_submit(&g, "good", "input: /in\nmap: cat\n"));
    rig_put(&g, "/jobs/bad/tasks", "where a directory must be");
    rig_lead(&g, 1);
    expect_end(&g, "bad", "failed");
    expect_end(&g, "good", "done");
    rig_end(&g);
}

TEST(long_paths_of_many_small_files_need_more_than_one_transaction)
{
    struct rig g;
    char name[256], file[16];
    GString *dir = g_string_new("/in");
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    memset(name, 'x', 250);
    name[250] = '\0';
    for (int i = 0; i < 4; i++) {
        g_string_append_printf(dir, "/%s", name);
        rig_mkdir(&g, dir->str);
    }
    size_t n = dir->len;
    for (int i = 0; i < 6 * 256; i++) {
        g_snprintf(file, sizeof file, "/%d", i);
        g_string_append(dir, file);
        rig_put(&g, dir->str, "line\n");
        g_string_truncate(dir, n);
    }
    T_OK(rig_submit(&g, "long",
                    "input: /in/*/*/*/*/*\nmap: @identity\nreduce: @count\nreduces: 1\n"));
    expect_end(&g, "long", "done");
    assert_string_equal(rig_output(&g, "long"), "line\t1536\n");
    g_string_free(dir, TRUE);
    rig_end(&g);
}

TEST(a_job_whose_record_cannot_be_read_stops_no_other_and_is_not_stopped)
{
    struct rig g;
    struct records r = {0};
    struct bytes key, was;
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "odd", dir, "");
    read_job(&r, &g, "odd");
    key = key_job(&r.arena, r.st.shards, bytes_str("odd"));
    T_OK(state_get(&r.st, &r.arena, key, &was, &r.version));
    T_OK(state_put(&r.st, key, bytes_str("a newer version's")));
    T_OK(rig_submit(&g, "good", "input: /in\nmap: cat\n"));
    expect_end(&g, "good", "done");
    T_OK(state_put(&r.st, key, was));
    go_on(dir);
    expect_end(&g, "odd", "done");
    expect_started_once(dir);
    arena_finish(&r.arena);
    rig_end(&g);
}

/* Any mount can write records: what is in one must not end the nodes that read it. */
TEST(forged_records_end_no_node)
{
    struct rig g;
    struct records r = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "bare", "input: /in\nmap: cat\n"));
    expect_end(&g, "bare", "done");
    rig_lead(&g, 0);
    read_job(&r, &g, "bare");
    r.job.state = JOB_QUEUED;
    r.job.ended_ns = 0;
    r.job.spec = BYTES_NONE;
    T_OK(state_put_job(&r.st, bytes_str("bare"), &r.job, r.version));
    T_OK(state_put(&r.st, key_active(&r.arena, bytes_str("bare")), BYTES_NONE));
    struct running_record nameless = {.kind = TASK_MAP};
    struct inbox_record x = {.incarnation = g.node[1]->incarnation,
                             .awake = true,
                             .n_attempts = 1,
                             .attempts = &nameless};
    enc_inbox_record(&e, &x);
    T_OK(state_put(&r.st, key_inbox(&r.arena, 1), enc_view(&e)));
    uint64_t n = beats(&g, 1);
    T_EVENTUALLY(beats(&g, 1) > n + 2); /* it has read that */
    rig_lead(&g, 1);
    expect_end(&g, "bare", "failed");
    T_OK(rig_submit(&g, "good", "input: /in\nmap: cat\n"));
    expect_end(&g, "good", "done");
    arena_finish(&r.arena);
    rig_end(&g);
}

/* --- answers that do not come ----------------------------------------------------------------- */

static void pass(unsigned ms)
{
    uint64_t until = clock_mono_ns() + ms * UINT64_C(1000000);
    T_EVENTUALLY(clock_mono_ns() > until);
}

TEST(a_job_in_a_group_without_a_quorum_holds_up_no_other)
{
    struct rig g;
    struct records r = {0};
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "cut-off", dir, "");
    struct client *c = g.node[1]->door->client;
    read_job(&r, &g, "cut-off");
    fake_mute(c, key_job(&r.arena, r.st.shards, bytes_str("cut-off")));
    T_OK(rig_submit(&g, "good", "input: /in\nmap: cat\n"));
    expect_end(&g, "good", "done");
    fake_mute(c, BYTES_NONE);
    go_on(dir);
    expect_end(&g, "cut-off", "done");
    expect_started_once(dir);
    arena_finish(&r.arena);
    rig_end(&g);
}

TEST(a_job_whose_input_is_out_of_reach_holds_up_no_other)
{
    struct rig g;
    struct volume_attr far;
    struct key first, end;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/far");
    rig_put(&g, "/far/in", "one\n");
    rig_put(&g, "/in", "one\n");
    T_OK(volume_resolve(g.v, NULL, "/far", false, &far));
    range_dentries(far.ino, 0, &first, &end);
    T_EVENTUALLY(is_registered(&g, 1));
    struct client *c = g.node[1]->door->client;
    fake_mute(c, bytes_of(first.p, first.n - 8u)); /* all but the hash: every name there */
    T_OK(rig_submit(&g, "cut-off", "input: /far/in\nmap: cat\n"));
    T_OK(rig_submit(&g, "good", "input: /in\nmap: cat\n"));
    expect_end(&g, "good", "done");
    fake_mute(c, BYTES_NONE);
    expect_end(&g, "cut-off", "done");
    rig_end(&g);
}

/* The other node leads from now on, and has looked at the job. Returns where its first task runs.
 */
static unsigned lead_elsewhere(struct rig *g, const char *name)
{
    struct records r = {0};
    struct state_task t;
    read_job(&r, g, name);
    T_OK(state_task(&r.st, &r.arena, bytes_str(name), r.job.epoch, TASK_MAP, 0, &t));
    unsigned node = t.rec.attempts[0].node;
    uint64_t before = r.job.coordinator;
    rig_lead(g, 0);
    rig_lead(g, 3 - node);
    do
        read_job(&r, g, name);
    while (r.job.coordinator == before);
    arena_finish(&r.arena);
    return node;
}

TEST(nobody_is_lost_because_nobody_could_be_heard)
{
    struct rig g;
    struct bytes registry = bytes_of("\0\0J", 3);
    rig_begin(&g, 2);
    const char *dir = common_dir(&g);
    T_EVENTUALLY(is_registered(&g, 1) && is_registered(&g, 2));
    submit_waiting(&g, "long", dir, "");
    unsigned node = lead_elsewhere(&g, "long");
    struct client *worker = g.node[node]->door->client, *coord = g.node[3 - node]->door->client;
    fake_mute(worker, registry);
    fake_mute(coord, registry);
    pass(1500); /* longer than a worker may be silent */
    fake_mute(coord, BYTES_NONE);
    pass(100);
    fake_mute(worker, BYTES_NONE);
    go_on(dir);
    expect_end(&g, "long", "done");
    expect_started_once(dir);
    rig_end(&g);
}

/* --- publishing ------------------------------------------------------------------------------- */

struct meanwhile {
    struct rig *g;
    struct client *client;
    _Atomic bool done;
};

/* The attempt has won; before it can tell, the job is being published and its session is lost. */
static void lose_the_answer(void *arg)
{
    struct meanwhile *m = arg;
    struct records r = {0};
    struct state_task t;
    read_job(&r, m->g, "late");
    T_OK(state_task(&r.st, &r.arena, bytes_str("late"), r.job.epoch, TASK_MAP, 0, &t));
    if (t.rec.winner) {
        r.job.state = JOB_COMMITTING;
        T_OK(state_put_job(&r.st, bytes_str("late"), &r.job, r.version));
        fake_fail_write(m->client, 1, -ERR_NO_SESSION);
        m->done = true;
    } else {
        fake_before_write(m->client, 1, lose_the_answer, m);
    }
    arena_finish(&r.arena);
}

static uint32_t running_on(struct rig *g, unsigned node)
{
    struct records r = {0};
    struct worker_record w = {0};
    struct bytes v;
    T_OK(state_init(&r.st, g->client, NULL));
    T_OK(state_get(&r.st, &r.arena, key_worker(&r.arena, node), &v, &r.version));
    T_OK(dec_worker_record(v, &r.arena, &w));
    arena_finish(&r.arena);
    return w.n_running;
}

TEST(an_attempt_that_hears_late_of_its_win_leaves_its_output_to_be_published)
{
    struct rig g;
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    rig_put(&g, "/in", "one\n");
    char *spec =
        g_strdup_printf("input: /in\nmap: while [ ! -e %s/go ]; do sleep 0.02; done; cat\n", dir);
    T_OK(rig_submit(&g, "late", spec));
    g_free(spec);
    T_EVENTUALLY(is_registered(&g, 1) && running_on(&g, 1));
    rig_lead(&g, 0);
    struct meanwhile m = {&g, g.node[1]->door->client, false};
    fake_before_write(m.client, 1, lose_the_answer, &m);
    go_on(dir);
    T_EVENTUALLY(m.done && !running_on(&g, 1));
    rig_lead(&g, 1);
    expect_end(&g, "late", "done");
    assert_string_equal(rig_output(&g, "late"), "one\n");
    rig_end(&g);
}

/* What a coordinator before asked for takes effect while another one links the outputs. */
static void rename_late(void *arg)
{
    struct meanwhile *m = arg;
    struct volume_attr dir;
    if (!rig_exists(m->g, "/jobs/many/.out-1/part-00000")) {
        fake_before_write_by(m->client, m->g->node[1]->coord->thread, rename_late, m);
        return;
    }
    T_OK(volume_resolve(m->g->v, NULL, "/jobs/many", false, &dir));
    T_OK(volume_rename(m->g->v, dir.ino, ".out-1", dir.ino, "out", 0, &m->g->who));
    m->done = true;
}

TEST(a_job_is_done_though_another_coordinator_has_published_it)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    for (char name[] = "/in/a"; name[4] < 'q'; name[4]++)
        rig_put(&g, name, "one\n");
    T_EVENTUALLY(is_registered(&g, 1));
    struct meanwhile m = {&g, g.node[1]->door->client, false};
    fake_before_write_by(m.client, g.node[1]->coord->thread, rename_late, &m);
    T_OK(rig_submit(&g, "many", "input: /in\nsplit: file\nmap: @identity\n"));
    expect_end(&g, "many", "done");
    assert_true(m.done);
    assert_int_equal(strlen(rig_output(&g, "many")), 16 * strlen("one\n"));
    rig_end(&g);
}

/* --- slots ------------------------------------------------------------------------------------ */

/* Two tasks, as many as the node has slots for. */
static void submit_two(struct rig *g, const char *name, const char *dir)
{
    char *spec = g_strdup_printf(
        "input: /in\nsplit: file\nmap: while [ ! -e %s/go ]; do sleep 0.02; done; cat\n", dir);
    T_OK(rig_submit(g, name, spec));
    g_free(spec);
}

/* Jobs are looked at in the order of their names. */
TEST(where_all_slots_are_taken_another_job_runs_one_task_whatever_it_is_called)
{
    struct rig g;
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/1", "one\n");
    rig_put(&g, "/in/2", "two\n");
    submit_two(&g, "second", dir);
    T_EVENTUALLY(is_registered(&g, 1) && running_on(&g, 1) == 2);
    submit_two(&g, "first", dir);
    T_EVENTUALLY(running_on(&g, 1) == 3);
    pass(300);
    assert_int_equal(running_on(&g, 1), 3);
    go_on(dir);
    expect_end(&g, "second", "done");
    expect_end(&g, "first", "done");
    rig_end(&g);
}

TEST(a_short_job_waits_for_no_task_of_a_long_one)
{
    struct rig g;
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    rig_put(&g, "/in", "one\n");
    rig_mkdir(&g, "/many");
    for (char name[] = "/many/a"; name[6] <= 'z'; name[6]++)
        rig_put(&g, name, "one\n");
    char *spec = g_strdup_printf(
        "input: /many\nsplit: file\nmap: while [ ! -e %s/go ]; do sleep 0.02; done; cat\n", dir);
    T_OK(rig_submit(&g, "0", spec));
    T_EVENTUALLY(is_registered(&g, 1) && running_on(&g, 1) == 2);
    T_OK(rig_submit(&g, "small", "input: /in\nmap: cat\n"));
    expect_end(&g, "small", "done");
    T_CONTAINS(rig_cat(&g, "0", "status"), "state     running");
    go_on(dir);
    expect_end(&g, "0", "done");
    g_free(spec);
    rig_end(&g);
}

/* --- one command's trouble -------------------------------------------------------------------- */

TEST(a_map_that_only_writes_makes_progress)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "slow",
                    "input: /in\ntimeout: 1s\nreduce: @count\nreduces: 1\ntries: 2\n"
                    "map: cat > /dev/null; for i in $(seq 30); do echo x; sleep 0.1; done\n"));
    expect_end(&g, "slow", "done");
    assert_string_equal(rig_output(&g, "slow"), "x\t30\n");
    rig_end(&g);
}

TEST(a_command_may_open_its_outputs_by_their_names)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "named",
                    "input: /in\ntries: 1\nmap: echo note >/dev/stderr; cat >/dev/stdout\n"));
    expect_end(&g, "named", "done");
    assert_string_equal(rig_output(&g, "named"), "one\n");
    rig_end(&g);
}

/* They end when nobody reads them any more. */
#define WRITERS "for i in $(seq 50); do setsid yes "

TEST(what_a_command_leaves_writing_does_not_hold_up_its_task)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "errors", "input: /in\nmap: cat; " WRITERS ">&2 & done; sleep 0.3\n"));
    expect_end(&g, "errors", "done");
    T_OK(rig_submit(&g, "lines",
                    "input: /in\nmap: cat; " WRITERS "& done; sleep 0.3\nreduce: @count\n"));
    expect_end(&g, "lines", "done");
    rig_end(&g);
}

TEST(a_command_that_one_node_lacks_is_not_given_up_when_the_coordinator_changes)
{
    struct rig g;
    struct records r = {0};
    rig_begin(&g, 2);
    const char *dir = common_dir(&g);
    T_EVENTUALLY(is_registered(&g, 1) && is_registered(&g, 2));
    submit_waiting(&g, "lacking", dir, "[ $MR_ATTEMPT -gt 1 ] || exit 127;");
    read_job(&r, &g, "lacking");
    uint64_t before = r.job.coordinator;
    rig_lead(&g, 2);
    do /* until its first turn */
        read_job(&r, &g, "lacking");
    while (r.job.coordinator == before);
    go_on(dir);
    expect_end(&g, "lacking", "done");
    arena_finish(&r.arena);
    rig_end(&g);
}

static _Atomic bool slow_disk;

/* In the place of libc's: the next map output to be removed is a large one. */
int unlinkat(int at, const char *name, int flags)
{
    if (g_str_has_prefix(name, "m-") && atomic_exchange(&slow_disk, false))
        pass(1500);
    return (int)syscall(SYS_unlinkat, at, name, flags);
}

TEST(a_worker_that_removes_large_files_is_alive)
{
    struct rig g;
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "long", dir, "");
    slow_disk = true;
    T_OK(rig_submit(&g, "short", "input: /in\nmap: cat\nreduce: @count\n"));
    T_EVENTUALLY(!slow_disk);
    pass(1500);
    go_on(dir);
    expect_end(&g, "long", "done");
    expect_started_once(dir);
    rig_end(&g);
}

/* --- one coordinator's trouble ---------------------------------------------------------------- */

/* The coordinator's next write takes longer than a worker may be silent. */
static void be_slow(void *done)
{
    pass(1500);
    atomic_store((_Atomic bool *)done, true);
}

TEST(a_slow_step_of_one_job_loses_no_work_of_another)
{
    struct rig g;
    rig_begin(&g, 2);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "second", dir, "");
    _Atomic bool was_slow = false;
    fake_before_write_by(g.node[1]->door->client, g.node[1]->coord->thread, be_slow, &was_slow);
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    expect_end(&g, "first", "done");
    assert_true(was_slow);
    go_on(dir);
    expect_end(&g, "second", "done");
    expect_started_once(dir);
    rig_end(&g);
}

TEST(a_new_coordinator_ends_what_its_predecessor_could_not)
{
    struct rig g;
    struct records r = {0};
    rig_begin(&g, 2);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "killed", dir, "");
    /* It took the job off its list and died before it told the workers. */
    rig_lead(&g, 0);
    T_OK(rig_ctl(&g, "killed", "kill"));
    read_job(&r, &g, "killed");
    T_OK(state_delete(&r.st, key_active(&r.arena, bytes_str("killed"))));
    assert_true(rig_is_locked(t_path(dir, "started")));
    rig_lead(&g, 2);
    T_EVENTUALLY(!rig_is_locked(t_path(dir, "started")));
    arena_finish(&r.arena);
    rig_end(&g);
}

TEST(a_deposed_coordinator_takes_over_again_while_its_node_leads)
{
    struct rig g;
    struct records r = {0};
    uint8_t number[8];
    rig_begin(&g, 1);
    const char *dir = common_dir(&g);
    submit_waiting(&g, "orphan", dir, "");
    /* One that only thought it led was here, and is gone. */
    read_job(&r, &g, "orphan");
    put_le64(number, 100);
    T_OK(state_put(&r.st, key_coordinator(&r.arena), bytes_of(number, sizeof number)));
    r.job.coordinator = 100;
    T_OK(state_put_job(&r.st, bytes_str("orphan"), &r.job, r.version));
    go_on(dir);
    expect_end(&g, "orphan", "done");
    arena_finish(&r.arena);
    rig_end(&g);
}

TEST(a_coordinator_that_cannot_start_is_started_later)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_lead(&g, 0);
    rig_put(&g, "/in", "one\n");
    T_EVENTUALLY(is_registered(&g, 1));
    fake_fail_cancel(1);
    rig_lead(&g, 1);
    T_OK(rig_submit(&g, "late", "input: /in\nmap: cat\n"));
    expect_end(&g, "late", "done");
    rig_end(&g);
}

/* --- one worker's trouble --------------------------------------------------------------------- */

TEST(an_attempt_that_cannot_start_is_started_later)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_EVENTUALLY(is_registered(&g, 1));
    fake_fail_cancel(1);
    T_OK(rig_submit(&g, "late", "input: /in\nmap: cat\n"));
    expect_end(&g, "late", "done");
    rig_end(&g);
}

TEST(an_attempt_without_a_session_is_reported_lost)
{
    struct rig g;
    rig_begin(&g, 2);
    rig_mkdir(&g, "/in");
    for (char name[] = "/in/0"; name[4] < '8'; name[4]++)
        rig_put(&g, name, "one\n");
    T_EVENTUALLY(is_registered(&g, 2));
    rig_refuse(&g, 2);
    T_OK(rig_submit(&g, "some", "input: /in\nsplit: file\ntries: 1\nmap: sleep 0.2; cat\n"));
    expect_end(&g, "some", "done");
    assert_true(rig_refused(&g));
    rig_end(&g);
}

TEST(a_worker_that_was_away_when_all_fell_asleep_sleeps_too)
{
    struct rig g;
    rig_begin(&g, 2);
    const char *dir = common_dir(&g);
    T_EVENTUALLY(is_registered(&g, 1) && is_registered(&g, 2));
    submit_waiting(&g, "last", dir, "");
    T_EVENTUALLY(beats(&g, 2) > 2);
    rig_stop(&g, 2);
    go_on(dir);
    expect_end(&g, "last", "done");
    T_EVENTUALLY(g.node[1]->coord->idle);
    rig_start(&g, 2);
    T_EVENTUALLY(beats(&g, 2));
    uint64_t until = clock_mono_ns() + 400 * 1000000ull; /* 20 beats */
    T_EVENTUALLY(clock_mono_ns() > until);
    assert_int_equal(beats(&g, 2), 1);
    rig_end(&g);
}

T_MAIN(T(a_job_that_cannot_begin_fails_and_the_others_run),
       T(long_paths_of_many_small_files_need_more_than_one_transaction),
       T(a_job_whose_record_cannot_be_read_stops_no_other_and_is_not_stopped),
       T(forged_records_end_no_node), T(a_job_in_a_group_without_a_quorum_holds_up_no_other),
       T(a_job_whose_input_is_out_of_reach_holds_up_no_other),
       T(nobody_is_lost_because_nobody_could_be_heard),
       T(an_attempt_that_hears_late_of_its_win_leaves_its_output_to_be_published),
       T(a_job_is_done_though_another_coordinator_has_published_it),
       T(where_all_slots_are_taken_another_job_runs_one_task_whatever_it_is_called),
       T(a_map_that_only_writes_makes_progress), T(a_command_may_open_its_outputs_by_their_names),
       T(what_a_command_leaves_writing_does_not_hold_up_its_task),
       T(a_command_that_one_node_lacks_is_not_given_up_when_the_coordinator_changes),
       T(a_worker_that_removes_large_files_is_alive),
       T(a_slow_step_of_one_job_loses_no_work_of_another),
       T(a_new_coordinator_ends_what_its_predecessor_could_not),
       T(a_deposed_coordinator_takes_over_again_while_its_node_leads),
       T(a_coordinator_that_cannot_start_is_started_later),
       T(an_attempt_that_cannot_start_is_started_later),
       T(an_attempt_without_a_session_is_reported_lost),
       T(a_worker_that_was_away_when_all_fell_asleep_sleeps_too),
       T(a_short_job_waits_for_no_task_of_a_long_one))
