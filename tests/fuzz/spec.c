/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Job specs, with the patterns of @grep in them. Of each accepted one the plan is parsed again, and the
 * mount's own code renders all files of its job, from records that are made up here.
 */
#include "cluster/client/snapshots.h"
#include "mr/jobs/jobs_impl.h"
#include "mr/jobs/text.h"
#include "mr/base/pattern.h"
#include "mr/stage.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/specs.h"

/* --- a cluster with one job, which has one task of each kind ---------------------------------- */

static struct job_record job;
static struct state_task task = {.rec = {.kind = TASK_MAP, .input_bytes = 10, .n_near = 1}};

int state_job(struct state *s UNUSED, struct arena *a UNUSED, struct bytes name UNUSED,
              struct job_record *ret, uint64_t *ret_version)
{
    *ret = job;
    *ret_version = 1;
    return 0;
}

int state_tasks(struct state *s UNUSED, struct arena *a UNUSED, struct bytes name UNUSED,
                const struct job_record *j UNUSED, struct state_task **ret_maps,
                struct state_task **ret_reduces)
{
    *ret_maps = *ret_reduces = &task;
    return 0;
}

int state_some_tasks(struct state *s UNUSED, struct arena *a UNUSED, struct bytes name UNUSED,
                     uint64_t epoch UNUSED, enum task_kind kind UNUSED, uint32_t first UNUSED,
                     uint32_t most UNUSED, struct state_task **ret, size_t *ret_n)
{
    *ret = &task;
    *ret_n = 1;
    return 0;
}

int state_scan(struct state *s UNUSED, struct arena *a UNUSED, struct bytes lo UNUSED,
               struct bytes hi UNUSED, struct state_pair **ret, size_t *ret_n)
{
    *ret = NULL;
    *ret_n = 0;
    return 0;
}

int snapshots_list(struct client *c UNUSED, unsigned deadline_ms UNUSED,
                   struct client_cancel *cancel UNUSED, struct snapshot_catalog *ret,
                   struct errmsg *msg UNUSED)
{
    ret->n = 0;
    return 0;
}

/* --- the target ------------------------------------------------------------------------------- */

static void render_files(struct bytes spec, enum job_state state, unsigned stage)
{
    g_autoptr(GString) out = g_string_new(NULL);
    struct counter counter = {.name = spec, .value = 1};
    struct state st = {0};
    bool begun = state >= JOB_RUNNING;

    task.rec.input = spec; /* any bytes will do for what users name */
    job = (struct job_record){.state = state,
                              .epoch = epoch_at(1, stage),
                              .started_ns = begun,
                              .ended_ns = job_ended(state) ? 2 : 0,
                              .maps = begun,
                              .reduces = begun,
                              .spec = spec,
                              .error = spec,
                              .n_counters = 1,
                              .counters = &counter};
    for (enum jobs_file f = JOBS_STATUS; f < JOBS_WAIT; f++)
        ASSERT(jobs_text(&st, f, bytes_str("fuzz"), 1, out) == 0);
    text_end(out, bytes_str("fuzz"), &job);
    ASSERT(g_utf8_validate(out->str, (gssize)out->len, NULL));
}

void fuzz_one(struct bytes in)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    struct errmsg msg;

    char *text = g_strndup((const char *)in.p, in.n);
    (void)pattern_cost(text);
    g_free(text);
    if (spec_parse("fuzz.job", (const char *)in.p, in.n, &spec, &msg) < 0)
        return;
    struct enc key = {0};
    order_add(&spec->sort, in, &key); /* any line will do */
    (void)order_hash(&spec->parts, in);
    enc_finish(&key);
    char *why = specs_round_trip(in);
    if (why)
        g_printerr("%s\n", why);
    ASSERT(!why); /* g_error raises SIGTRAP, on which libFuzzer does not save the input. */
    render_files(in, JOB_QUEUED, 0);
    render_files(in, (enum job_state)(JOB_SUBMITTED + in.n % JOB_KILLED), spec->stages - 1);
}

static void seed(const char *spec, const char *plan UNUSED)
{
    fuzz_seed_text(spec);
}

void fuzz_seeds(void)
{
    specs_of_release("d97c76f", seed);
    specs_of_release("1709617a", seed);
    specs_of_release("5368616e", seed);
    specs_of_release("6b41d847", seed);
    specs_of_release("bffc5595", seed);
    specs_of_release("abe2c656", seed);
    fuzz_seed_text("input: /a\nmap: @grep -i -n '(a|b+)[[:alpha:]]{2,3}$'\n");
    fuzz_seed_text("input: /a\nsort: -t, -k2,2n\nreduce: cat\n");
    fuzz_seed_text("input: /a\nreduce: @sort -u -k1,1g -k2,2h\nout-columns: a,'b c'\n");
    fuzz_seed_text(
        "input: /a /b\nheader: yes\nreduce: @join -a 1 a,b c = d,e\nout-header: first\n");
    fuzz_seed_text("input: /a\nfeed: files\nmap: cat in/*\n");
    fuzz_seed_text("input: /a/**\neach: file\nskip-bad: 1\nmap: /s\nreduce: @sort\nmode: keep\n");
    fuzz_seed_text(
        "input: /a\nmap: cat\nthen:\neach: line\nbackup: auto\nmap: echo $1 >$MR_OUT/a\n");
    fuzz_seed_text("((a*){3})+");
}
