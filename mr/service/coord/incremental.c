/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/task_error.h"

#include <string.h>
#include "cluster/base/clock.h"
#include "mr/resume.h"
#include "mr/service/skipped.h"

#define INCREMENTAL_VERSION 1
#define RETRY_NS            UINT64_C(300000000000) /* until a failed update is retried */
#define STALE_MIN           16
#define WEIGHT_TOTAL        65536 /* of a large input */

/* --- the row ---------------------------------------------------------------------------------- */

/* The first key in the range of the job's splits, so it is deleted with them. */
static struct bytes key_incremental(struct coord *c, const struct coord_job *j)
{
    struct bytes lo, hi;
    key_tasks_range(&c->arena, c->state.shards, 's', j->name, j->rec.epoch, &lo, &hi);
    return lo;
}

int incremental_load(struct coord *c, const struct coord_job *j, struct incremental *ret)
{
    struct bytes v;
    uint64_t version;
    *ret = (struct incremental){0};
    int rc = state_get(&c->state, &c->arena, key_incremental(c, j), &v, &version);
    if (rc < 0 || !version)
        return rc;
    struct dec d = dec_of(v);
    struct incremental k = {0};
    if (dec_u8(&d) != INCREMENTAL_VERSION)
        return -ERR_FORMAT;
    k.next_ns = dec_u64(&d);
    k.began_ns = dec_u64(&d);
    k.retry_ns = dec_u64(&d);
    k.results = dec_u64(&d);
    k.result_ns = dec_u64(&d);
    k.started[0] = dec_u64(&d);
    k.started[1] = dec_u64(&d);
    k.inputs = dec_bytes(&d);
    k.stale = dec_u32(&d);
    k.dropped = dec_u8(&d) != 0;
    k.maps = dec_u32(&d);
    k.consumed = dec_u64(&d);
    k.n_replaced = dec_u32(&d);
    for (uint32_t i = 0; i < k.n_replaced && i < REPLACED_MAX; i++) {
        struct map_output_id *o = &k.replaced[i];
        o->task = dec_u32(&d);
        o->attempt = dec_u32(&d);
        o->node = dec_u32(&d);
        o->digest = dec_u64(&d);
    }
    if (!dec_done(&d))
        return -ERR_CORRUPT;
    *ret = k;
    return 0;
}

static void enc_incremental(struct enc *e, const struct incremental *k)
{
    enc_u8(e, INCREMENTAL_VERSION);
    enc_u64(e, k->next_ns);
    enc_u64(e, k->began_ns);
    enc_u64(e, k->retry_ns);
    enc_u64(e, k->results);
    enc_u64(e, k->result_ns);
    enc_u64(e, k->started[0]);
    enc_u64(e, k->started[1]);
    enc_bytes(e, k->inputs);
    enc_u32(e, k->stale);
    enc_u8(e, k->dropped);
    enc_u32(e, k->maps);
    enc_u64(e, k->consumed);
    enc_u32(e, k->n_replaced);
    for (uint32_t i = 0; i < k->n_replaced; i++) {
        enc_u32(e, k->replaced[i].task);
        enc_u32(e, k->replaced[i].attempt);
        enc_u32(e, k->replaced[i].node);
        enc_u64(e, k->replaced[i].digest);
    }
}

int incremental_store(struct coord *c, struct coord_job *j, const struct incremental *k,
                      bool and_job)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct enc row CLEANUP(enc_finish) = {0}, job CLEANUP(enc_finish) = {0};
    struct bytes key = key_job(&c->arena, c->state.shards, j->name);
    uint8_t verified[8];
    enc_incremental(&row, k);
    enc_job_record(&job, &j->rec);
    txn_version(&t, key, j->version);
    txn_put(&t, key_incremental(c, j), enc_view(&row));
    put_le64(verified, k->verified_ns);
    if (k->verified_ns)
        txn_put(&t, key_verified(&c->arena, c->state.shards, j->name, j->rec.epoch),
                bytes_of(verified, sizeof verified));
    if (and_job)
        txn_put(&t, key, enc_view(&job));
    return txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
}

int incremental_ask_for_update(struct coord *c, struct coord_job *j)
{
    struct incremental k;
    const int rc = incremental_load(c, j, &k);
    k.inputs = BYTES_NONE;
    k.next_ns = 0;
    return rc < 0 ? rc : incremental_store(c, j, &k, false);
}

int incremental_note_age(struct coord *c, const struct coord_job *j)
{
    struct mr_result r = {.failed = j->rec.error.n > 0};
    int rc = state_verified(&c->state, &c->arena, j->name, &j->rec, &r.verified_ns);
    g_snprintf(r.job, sizeof r.job, "%.*s", (int)j->name.n, (const char *)j->name.p);
    if (rc == 0)
        service_note_result(c->s, &r);
    return rc;
}

/* --- the end of an update --------------------------------------------------------------------- */

/* The job's record is not rewritten when the same error repeats. */
int incremental_fail(struct coord *c, struct coord_job *j, const char *text)
{
    struct incremental k;
    if (!incremental_has_result(j))
        return coord_fail(c, j, text);
    int rc = incremental_load(c, j, &k);
    if (rc < 0)
        return rc;
    if (j->maps) /* It is retried without end, and each try may leave files. */
        incremental_cleanup(c, j);
    uint64_t now = clock_wall_ns();
    const struct bytes before = j->rec.error;
    j->rec.error = bytes_str(
        k.results ? arena_printf(&c->arena, "%s\nThe last result stays in /jobs/%.*s/out.\n", text,
                                 (int)j->name.n, (const char *)j->name.p)
                  : arena_printf(&c->arena, "%s\nThere is no result yet.\n", text));
    resume_advise(&c->arena, j->name, &j->rec);
    bool listing = j->rec.state == JOB_QUEUED;
    bool known = listing && bytes_eq(before, j->rec.error) && !j->rec.resumed;
    if (listing) { /* the inputs are unknown */
        k.inputs = BYTES_NONE;
        k.began_ns = 0;
        k.next_ns = now + j->spec->every_ms * 1000000;
    }
    k.retry_ns = now + RETRY_NS;
    j->rec.state = JOB_QUEUED;
    j->rec.started_ns = k.results ? k.result_ns : j->rec.submitted_ns;
    j->rec.resumed = false;
    if (!known)
        service_log(c->s, LOG_WARN, "job not updated name=%.*s", (int)j->name.n,
                    (const char *)j->name.p);
    return incremental_store(c, j, &k, !known);
}

int incremental_fail_task(struct coord *c, struct coord_job *j, const struct state_task *t)
{
    if (!incremental_has_result(j))
        return coord_fail_task(c, j, t);
    GString *s = g_string_new(NULL);
    task_error_text(s, j->name, j->spec, &j->rec, &t->rec);
    const char *text = arena_strdup(&c->arena, s->str);
    g_string_free(s, TRUE);
    return incremental_fail(c, j, text);
}

int incremental_fail_doubt(struct coord *c, struct coord_job *j, const char *doubt)
{
    g_autoptr(GString) text = g_string_new(doubt);
    if (j->spec->each && coord_skipped(j)) {
        skipped_append_remedy(text, j);
        (void)!coord_publish_skipped(c, j); /* It only explains the failure. */
        if (j->spec->incremental && !j->rec.ended_ns)
            j->rec.ended_ns = clock_wall_ns();
    }
    return incremental_fail(c, j, text->str);
}

uint64_t incremental_attempts(const struct state_task *t, uint32_t n)
{
    uint64_t all = 0;
    for (uint32_t i = 0; i < n; i++)
        all += t[i].rec.started;
    return all;
}

/* The unit grows with the input, which bounds the number of stale files. */
uint32_t incremental_weight(const struct coord_job *j, const struct task_record *t)
{
    uint64_t unit = MAX(KIB(4), j->rec.input_bytes / WEIGHT_TOTAL);
    return (uint32_t)MIN(t->input_bytes / unit + 1, WEIGHT_TOTAL);
}

static bool is_mostly_stale(const struct coord_job *j, const struct incremental *k)
{
    uint64_t current = 0;
    for (uint32_t i = 0; i < j->rec.maps; i++)
        current += incremental_weight(j, &j->maps[i].rec);
    return k->stale > current + STALE_MIN;
}

/* Appends the cost of this update to the job's counters, which describe the whole result. */
static void count_update(struct coord *c, struct coord_job *j, const struct incremental *k)
{
    const struct counter own[] = {
        {bytes_str("raftfs\tupdates"), k->results - 1},
        {bytes_str("raftfs\tupdate-maps"),
         incremental_attempts(j->maps, j->rec.maps) - k->started[0]},
        {bytes_str("raftfs\tupdate-reduces"),
         incremental_attempts(j->reduces, j->rec.reduces) - k->started[1]},
    };
    uint32_t n = j->rec.n_counters;
    struct counter *all = arena_array(&c->arena, n + ARRAY_LEN(own), sizeof *all);
    if (n)
        memcpy(all, j->rec.counters, n * sizeof *all);
    memcpy(all + n, own, sizeof own);
    j->rec.counters = all;
    j->rec.n_counters = n + ARRAY_LEN(own);
}

int incremental_published(struct coord *c, struct coord_job *j, const char *error)
{
    uint64_t now = clock_wall_ns();
    struct incremental k;
    int rc = incremental_load(c, j, &k);
    if (rc < 0)
        return rc;
    incremental_cleanup(c, j);
    k.results++;
    k.retry_ns = error ? now + RETRY_NS : 0;
    k.result_ns = j->rec.started_ns;
    k.verified_ns = error ? 0 : k.result_ns;
    k.maps = j->rec.maps;
    k.consumed = job_consumed(j->maps, j->rec.maps);
    k.n_replaced = 0;
    k.dropped = j->rec.reduces && is_mostly_stale(j, &k);
    count_update(c, j, &k);
    j->rec.state = JOB_QUEUED;
    j->rec.ended_ns = now;
    j->rec.resumed = false;
    j->rec.error = error ? bytes_str(arena_printf(&c->arena, "%s\n", error)) : BYTES_NONE;
    rc = incremental_store(c, j, &k, true);
    if (rc == 0)
        service_log(c->s, LOG_INFO, "job up to date name=%.*s results=%llu", (int)j->name.n,
                    (const char *)j->name.p, (unsigned long long)k.results);
    return rc;
}
