/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/assign.h"
#include "mr/work_dir.h"
#include "mr/service/coord/coord_plan.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/listing_threads.h"
#include "mr/service/coord/job_snapshot.h"
#include "mr/service/coord/snapshot_queue.h"
#include "mr/service/compressed_split.h"
#include "mr/preview.h"
#include "mr/source.h"
#include "mr/stage.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/clock.h"

size_t plan_put_task(struct txn *t, struct coord *c, struct coord_job *j,
                     const struct task_record *r)
{
    struct enc e = {0};
    enc_task_record(&e, r);
    txn_put(t, key_task(&c->arena, c->state.shards, j->name, j->rec.epoch, r->kind, r->index),
            arena_copy(&c->arena, enc_view(&e)));
    size_t n = e.n;
    enc_finish(&e);
    return n;
}

/* Finds the nodes where the task's input lies. If no node tells, the task may run anywhere. */
static void find_near(struct coord *c, uint64_t snapshot, const struct split_record *s, uint32_t n,
                      struct task_record *t)
{
    struct volume_holders h = {0};
    int no = 0;
    for (uint32_t i = 0; i < n && no == 0; i++) {
        struct source from CLEANUP(source_close) = {0};
        no = source_open(c->door->volume, s[i].snapshot ? s[i].snapshot : snapshot, &from);
        if (no == 0)
            no = volume_add_holders(from.v, s[i].ino, s[i].start, s[i].end, &h);
    }
    if (no == 0)
        assign_near(t, &h);
}

/* The first file and its piece, for people. */
static const char *describe(struct coord *c, const struct split_record *s, uint32_t n)
{
    if (!n)
        return "nothing";
    if (n == 1 && !s->size)
        return arena_printf(&c->arena, "%.*s", (int)s->path.n, (const char *)s->path.p);
    if (n > 1)
        return arena_printf(&c->arena, "%.*s and %u more files", (int)s->path.n,
                            (const char *)s->path.p, n - 1);
    return arena_printf(&c->arena, "%.*s bytes %llu-%llu", (int)s->path.n, (const char *)s->path.p,
                        (unsigned long long)s->start, (unsigned long long)s->end - 1);
}

/* shared: as in struct plan. */
static size_t put_splits(struct txn *t, struct coord *c, struct coord_job *j, struct task_record *r,
                         const struct split_record *s, uint32_t n, uint32_t shared,
                         uint64_t snapshot)
{
    const struct split_record *own = shared ? s + shared : s;
    struct enc e = {0};
    r->input = bytes_str(describe(c, own, n - shared));
    r->input_bytes = r->items = 0;
    for (uint32_t i = 0; i < n; i++) {
        r->input_bytes += s[i].end - s[i].start;
        r->items += j->spec->each ? MAX(s[i].items, 1) : 0;
    }
    /* Many files are spread over all nodes, and to locate each may take a request. */
    if (!j->spec->each || (j->spec->each == EACH_FILE && n == 1))
        find_near(c, snapshot, own, n - shared, r);
    enc_splits(&e, s, n);
    txn_put(t, key_splits(&c->arena, c->state.shards, j->name, j->rec.epoch, r->index),
            arena_copy(&c->arena, enc_view(&e)));
    size_t bytes = e.n;
    enc_finish(&e);
    return bytes + plan_put_task(t, c, j, r);
}

size_t plan_put_map(struct txn *t, struct coord *c, struct coord_job *j, struct task_record *r,
                    const struct split_record *s, uint32_t n, uint64_t snapshot)
{
    return put_splits(t, c, j, r, s, n, 0, snapshot);
}

static size_t put_map(struct txn *t, struct coord *c, struct coord_job *j, const struct plan *p,
                      guint i, uint64_t snapshot)
{
    const struct plan_task *pt = &g_array_index(p->tasks, struct plan_task, i);
    struct task_record r = {.kind = TASK_MAP, .index = i};
    return put_splits(t, c, j, &r, &g_array_index(p->splits, struct split_record, pt->first), pt->n,
                      p->shared, snapshot);
}

/* A request of an earlier try may have timed out and still take effect, among the records of this
 * one. */
int plan_begin_records(struct coord *c, struct coord_job *j)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct bytes key = key_job(&c->arena, c->state.shards, j->name);
    enc_job_record(&e, &j->rec);
    txn_version(&t, key, j->version);
    txn_put(&t, key, enc_view(&e));
    int rc = txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
    if (rc == 0)
        j->version = t.reply.n_versions ? t.reply.versions[0].version : 0;
    return rc;
}

/* Deletes the records that an earlier planning of this run has left, by us or by another
 * coordinator. */
static int delete_records(struct coord *c, struct coord_job *j, char table)
{
    struct bytes lo, hi;
    key_tasks_range(&c->arena, c->state.shards, table, j->name, j->rec.epoch, &lo, &hi);
    return coord_delete_rows(c, j, lo, hi);
}

/* Without side files no record is written. */
static int put_side(struct coord *c, struct coord_job *j, const struct split_record *side)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    if (!j->spec->files->len)
        return 0;
    enc_splits(&e, side, j->spec->files->len);
    txn_version(&t, key_job(&c->arena, c->state.shards, j->name), j->version);
    txn_put(&t, key_side(&c->arena, c->state.shards, j->name, j->rec.epoch), enc_view(&e));
    return txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
}

/* Writes all records of the run, in steps. They count only once the job's record says so. */
static int write_records(struct coord *c, struct coord_job *j, const struct plan *p,
                         const struct split_record *side, unsigned reduces, uint64_t snapshot)
{
    int rc = plan_begin_records(c, j);
    for (const char *table = "ts"; *table && rc == 0; table++)
        rc = delete_records(c, j, *table);
    if (rc == 0)
        rc = put_side(c, j, side);
    guint n = p->tasks->len + reduces;
    for (guint i = 0; i < n && rc == 0;) {
        struct txn t CLEANUP(txn_finish) = {0};
        size_t bytes = 0;
        txn_version(&t, key_job(&c->arena, c->state.shards, j->name), j->version);
        for (int k = 0; i < n && k < RECORDS_PER_TXN && bytes < BYTES_PER_TXN; k++, i++) {
            struct task_record r = {.kind = TASK_REDUCE, .index = i - p->tasks->len};
            bytes += i < p->tasks->len ? put_map(&t, c, j, p, i, snapshot)
                                       : plan_put_task(&t, c, j, &r);
        }
        rc = txn_run(c->state.client, &t, c->state.patience_ms, c->state.cancel);
    }
    return rc;
}

static int make_work_dir(struct coord *c, struct coord_job *j, const struct job_identity *id)
{
    char name[HIDDEN_NAME_MAX];
    fs_ino ino, tasks;
    struct volume *v = c->door->volume;
    hidden_dir_name(name, "work", j->rec.epoch);
    int no = ensure_dir(v, j->rec.dir, name, &id->owner, &ino);
    if (no == 0)
        no = ensure_dir(v, j->rec.dir, "tasks", &id->owner, &tasks);
    if (no == 0)
        j->rec.work_dir = ino;
    return no;
}

/* 1: it is gone, and the job has failed. */
static int make_place(struct coord *c, struct coord_job *j, const struct job_identity *id,
                      struct errmsg *msg)
{
    int no = j->spec->check ? 0 : make_work_dir(c, j, id);
    if (no == -ENOENT || no == -ESTALE) {
        int rc = coord_fail(c, j, "the job's directory is gone");
        return rc < 0 ? rc : 1;
    }
    if (no < 0)
        return errmsg_set(msg, no == -EDQUOT ? -ERR_CONFIG : err_from_errno(-no),
                          "the job's directory: %s", strerror(-no));
    return 0;
}

static unsigned count_reduces(const struct coord *c, const struct spec *s, const struct plan *p)
{
    unsigned slots;
    if (!s->reduce.text || p->shared)
        return 0;
    if (s->reduces)
        return s->reduces;
    coord_live(c, &slots);
    return spec_runs(&s->reduce) ? plan_command_reduces(s, p->text, MAX(slots, 1))
                                 : plan_reduces(p->text, MAX(slots, 1));
}

/* inputs: the digest for struct incremental, or none. */
static int start_job(struct coord *c, struct coord_job *j, const struct plan *p,
                     const struct search_result *found, struct bytes inputs)
{
    unsigned reduces = count_reduces(c, j->spec, p);
    reduces = MAX(reduces, plan_update_reduces(j->spec, p->bytes));
    bool check = j->spec->check;
    if (j->spec->stage > 1) /* its files may take much room; if they stay now, they go at the end */
        (void)!job_clean_stage(&c->state, c->door->volume, j->name, &j->rec, j->spec->stage - 2);
    int rc = write_records(c, j, p, found->side, reduces, found->snapshot.number);
    if (rc == 0 && inputs.n)
        rc = incremental_store(c, j, &(struct incremental){.inputs = inputs}, false);
    if (rc < 0)
        return rc;
    job_snapshot_adopt(c, j, &found->snapshot);
    j->rec.maps = p->tasks->len;
    j->rec.reduces = reduces;
    j->rec.state = check ? JOB_DONE : JOB_RUNNING;
    if (!j->spec->stage) {
        (void)coord_count_listing(c, j, found->skipped);
        j->rec.input_bytes = p->bytes;
        j->rec.started_ns = j->spec->incremental ? found->began_ns : clock_wall_ns();
    }
    j->rec.ended_ns = check ? j->rec.started_ns : 0;
    rc = coord_store(c, j);
    if (rc == 0)
        service_log(c->s, LOG_INFO, "job %s name=%.*s maps=%u reduces=%u bytes=%llu",
                    check ? "checked" : "started", (int)j->name.n, (const char *)j->name.p,
                    j->rec.maps, j->rec.reduces, (unsigned long long)j->rec.input_bytes);
    return rc;
}

static int cut_inputs(const struct coord *c, const struct spec *s, GArray *files, struct plan *ret)
{
    const struct glob_file *f = (const struct glob_file *)(void *)files->data;
    uint64_t bytes = 0, split, pack;
    unsigned slots;
    for (guint i = 0; i < files->len; i++)
        bytes += f[i].size;
    coord_live(c, &slots);
    if (s->each)
        return plan_items(s, f, files->len, slots, ret);
    plan_sizes(s, bytes, slots, &split, &pack);
    plan_keep_members_together(s, files);
    if (plan_join_in_maps(s, f, files->len, slots, ret))
        return 0;
    if (s->even_splits)
        return plan_even_maps(s, f, files->len, slots, ret);
    return s->incremental ? plan_stable_maps(f, files->len, split, pack, ret)
                          : plan_maps(f, files->len, split, pack, ret);
}

static bool takes_snapshots(const struct coord_job *j)
{
    return j->spec->snapshot && !j->spec->check && !j->spec->stage;
}

/* What the live files are like does not matter to the first run. But taking a snapshot delays all
 * writers, so an incremental job takes none unless they have changed. */
static bool needs_snapshot(struct coord *c, const struct coord_job *j, const struct incremental *k,
                           const struct search_result *live)
{
    struct plan p = {0};
    if (!takes_snapshots(j) || live->in_snapshot)
        return false;
    if (!incremental_has_result(j))
        return live->rc == 0 || search_error_lasts(live->rc);
    bool changed = live->rc == 0 && cut_inputs(c, j->spec, live->files, &p) == 0 &&
                   incremental_needs_update(c, j, k, &p, live);
    plan_finish(&p);
    return changed;
}

/* *ret NULL: the job waits for its search, or for a snapshot. It does not search while it waits for that. An update
 * first finds out whether it needs one. */
static int find_inputs(struct coord *c, const struct coord_job *j, const struct incremental *k,
                       const struct volume_caller *who, const struct search_result **ret)
{
    bool queues = takes_snapshots(j) && (!incremental_has_result(j) || snapshot_queue_has(c, j));
    int turn = queues ? snapshot_queue_ask(c, j) : 1;
    const struct search_result *found = turn > 0 ? search_inputs(c, j, who) : NULL;
    if (found && needs_snapshot(c, j, k, found)) {
        turn = snapshot_queue_ask(c, j);
        found = turn > 0 ? search_in_snapshot(c, j, who) : NULL;
    }
    if (turn < 0)
        return turn;
    if (found)
        snapshot_queue_leave(c, j, found->rc == -ERR_BUSY);
    *ret = found;
    return 0;
}

int coord_plan(struct coord *c, struct coord_job *j)
{
    struct job_identity id = {0};
    struct errmsg msg = {0};
    struct plan p = {0};
    struct incremental k = {0};
    const struct search_result *found = NULL;
    struct search_result with_deleted;
    struct carry_over carry = {0};
    bool update = incremental_has_result(j);
    /* A job may be killed before or during its first plan. */
    bool replans = update || (j->rec.resumed && j->rec.started_ns);
    int rc = replans ? incremental_load(c, j, &k) : 0;
    if (rc < 0 || (update && !incremental_is_due(c, j, &k)))
        return rc;
    rc = service_admit(c->s, &j->rec, &msg);
    if (rc == 0)
        rc = service_identity(c->s, &j->rec, &id, &msg);
    if (rc == 0 && j->spec->incremental && !update)
        rc = incremental_check(c, j, &msg);
    if (rc == 0) {
        rc = find_inputs(c, j, &k, &id.reads, &found);
        if (rc < 0)
            return rc;
        if (!found)
            return update ? incremental_still_listing(c, j, &k) : 0;
        rc = found->rc;
        msg = found->msg;
        k.began_ns = found->began_ns;
    }
    if (rc == 0 && !update)
        rc = preview_sides(j->spec, found->files, &msg);
    if (rc == 0)
        rc = compressed_split_check(j->spec, found->files, &msg);
    if (rc == 0 && carry_over_applies(j)) {
        rc = carry_over_init(&carry, c, j, found->files, found->copies, &msg);
        with_deleted = *found;
        with_deleted.files = carry.files;
        with_deleted.skipped[GLOB_DELETED] = carry.deleted->len;
        with_deleted.skipped[GLOB_DROPPED] = carry.dropped.all;
        found = &with_deleted;
    }
    if (rc == 0) {
        rc = cut_inputs(c, j->spec, found->files, &p);
        if (rc < 0)
            errmsg_set(&msg, -ERR_CONFIG, "input: more than %d map tasks (use a larger split)",
                       PLAN_MAPS_MAX);
    }
    if (rc == 0)
        rc = make_place(c, j, &id, &msg);
    /* Otherwise the next listing compares the task records, for which it would take a snapshot. */
    if (rc == 0 && j->spec->incremental && !replans && found->in_snapshot)
        k.inputs = incremental_digest(c, j, &p, found);
    if (rc == 0 && j->spec->incremental && !replans)
        incremental_first_plan(j, &id.reads, found, &p);
    if (rc == 0)
        rc = replans ? incremental_update(c, j, &k, &id.reads, &p, found, carry.files ? &carry : NULL, &msg)
                     : start_job(c, j, &p, found, k.inputs);
    if (found && j->rec.snapshot &&
        rc != -ERR_FAILED) /* after a timeout, the write may still happen */
        search_keep_snapshot(c, j);
    if (search_error_lasts(rc))
        rc = incremental_fail(c, j, msg.text[0] ? msg.text : err_text(rc));
    plan_finish(&p);
    carry_over_finish(&carry);
    return MIN(rc, 0);
}
