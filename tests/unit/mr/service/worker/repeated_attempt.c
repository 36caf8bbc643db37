/* SPDX-License-Identifier: Apache-2.0 */
/* An inbox names an attempt that the worker has had before. */
#include "mr/service/service_impl.h"
#include "tests/unit/mr/rig.h"

#include <string.h>
#include <sys/stat.h>

static void read_worker(struct rig *g, struct worker_record *ret)
{
    static struct arena a;
    struct state st;
    struct bytes v;
    uint64_t version;
    arena_reset(&a);
    *ret = (struct worker_record){0};
    T_OK(state_init(&st, g->client, NULL));
    T_OK(state_get(&st, &a, key_worker(&a, 1), &v, &version));
    if (version)
        T_OK(dec_worker_record(v, &a, ret));
}

static bool runs(struct rig *g)
{
    struct worker_record w;
    read_worker(g, &w);
    return w.n_running;
}

/* With one node that is never taken for dead, however slow this machine is: the maps of a dead one run again. */
static void begin(struct rig *g)
{
    rig_begin(g, 1);
    rig_lead(g, 0);
    g->node[1]->o.lease_ms = 600000;
    rig_lead(g, 1);
}

/* Tells the only node to run this attempt, or none. Nobody leads. */
static void tell_worker(struct rig *g, struct running_record *what)
{
    struct state st;
    struct worker_record before, now;
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct running_record job = {.job = bytes_str("x"), .epoch = 1};
    struct inbox_record x = {.incarnation = g->node[1]->incarnation,
                             .awake = true,
                             .n_jobs = 1,
                             .jobs = &job,
                             .n_attempts = what != NULL,
                             .attempts = what};
    T_OK(state_init(&st, g->client, NULL));
    enc_inbox_record(&e, &x);
    T_OK(state_put(&st, key_inbox(&a, 1), enc_view(&e)));
    read_worker(g, &before);
    do /* until it has read that */
        read_worker(g, &now);
    while (now.beat < before.beat + 3);
}

/* Submits a job whose map notes each run in *ret_dir. Where it says WAIT, it waits for a file `go`. */
static void submit(struct rig *g, const char *map, const char *reduce, const char **ret_dir)
{
    const char *dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
    rig_allow(g, dir);
    char *spec = g_strdup_printf("input: /in\nmap: echo x >> $DIR/maps; %s cat\nreduce: %s cat\n"
                                 "env: DIR=%s\n",
                                 map, reduce, dir);
    rig_put(g, "/in", "one\n");
    T_OK(rig_submit(g, "x", spec));
    g_free(spec);
    *ret_dir = dir;
}
#define WAIT "until [ -e $DIR/go ]; do sleep 0.02; done;"

static bool map_has_begun(const char *dir)
{
    struct stat st;
    return stat(t_path(dir, "maps"), &st) == 0 && st.st_size > 0;
}

static void expect_maps(struct rig *g, const char *dir, const char *want)
{
    char *maps;
    t_write_file(t_path(dir, "go"), "", 0);
    rig_lead(g, 1);
    assert_string_equal(rig_wait(g, "x"), "done");
    assert_string_equal(rig_output(g, "x"), "one\n");
    assert_true(g_file_get_contents(t_path(dir, "maps"), &maps, NULL, NULL));
    assert_string_equal(maps, want);
    g_free(maps);
}

/* A coordinator that took the node for dead, and could not write that down, has the attempt ended. */
TEST(an_attempt_that_was_ended_and_is_wanted_again_runs_again)
{
    struct rig g;
    const char *dir;
    begin(&g);
    submit(&g, WAIT, "", &dir);
    T_EVENTUALLY(runs(&g) && map_has_begun(dir));
    rig_lead(&g, 0);
    tell_worker(&g, NULL);
    T_EVENTUALLY(!runs(&g));
    expect_maps(&g, dir, "x\nx\n");
    rig_end(&g);
}

TEST(an_attempt_that_has_won_never_runs_again)
{
    struct rig g;
    const char *dir;
    struct running_record won = {.job = bytes_str("x"), .epoch = 1, .kind = TASK_MAP, .attempt = 1};
    begin(&g);
    submit(&g, "", WAIT, &dir);
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "maps      1 done 1"));
    rig_lead(&g, 0);
    tell_worker(&g, NULL);
    tell_worker(&g, &won);
    expect_maps(&g, dir, "x\n");
    rig_end(&g);
}

T_MAIN()
