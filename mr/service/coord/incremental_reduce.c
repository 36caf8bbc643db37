/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides which reduce tasks an update can skip.
 *
 * A reduce task records a digest of all the map outputs that it has read. An update changes that
 * digest even if the task's own partition is unchanged. So the coordinator fetches the
 * per-partition digests of the replaced map outputs and of their replacements. Where they are
 * equal, the output of the reduce task is still valid.
 *
 * This is only an optimization. If anything is unknown, as after the loss of a node, the reduce
 * tasks run again.
 */
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/inherit.h"
#include "mr/service/map_output.h"

#include <errno.h>
#include <string.h>

#define FETCH_MS 2000

/* Asks a node for the digests of a map's output, one for each partition. */
static int fetch_digests(struct coord *c, uint32_t node, const struct msg_fetch *m,
                         struct bytes *ret)
{
    struct enc own CLEANUP(enc_finish) = {0};
    struct buf *hold CLEANUP(buf_unref) = NULL;
    struct msg_fetch_reply r = {0};
    int rc = map_output_fetch(c->s, c->door, node, m, FETCH_MS, &c->arena, &own, &hold, &r);
    if (rc == 0)
        *ret = arena_copy(&c->arena, r.data);
    return rc;
}

/* The digests of one attempt's output. node 0: there was none, which is the same as an empty one. */
static int digests_of(struct coord *c, const struct coord_job *j, const struct map_output_id *o,
                      struct bytes *ret)
{
    size_t n = job_partitions(j->spec, &j->rec) * sizeof(uint64_t);
    struct msg_fetch m = {.job = j->name,
                          .epoch = j->rec.epoch,
                          .task = o->task,
                          .attempt = o->attempt,
                          .partition = FETCH_DIGESTS,
                          .len = (uint32_t)n};
    *ret = bytes_of(arena_zalloc(&c->arena, n), n);
    int rc = o->node ? fetch_digests(c, o->node, &m, ret) : 0;
    return rc == 0 && ret->n != n ? -ERR_CORRUPT : rc;
}

struct map_output_id map_output_id_of(struct task_record *t)
{
    const struct attempt_record *won = t->winner ? task_attempt(t, t->winner) : NULL;
    return (struct map_output_id){
        .task = t->index, .attempt = t->winner, .node = won ? won->node : 0, .digest = t->digest};
}

/* Sets touched[] for the partitions in which a task's output differs from its previous one. */
static int compare(struct coord *c, const struct coord_job *j, const struct map_output_id *before,
                   bool *touched)
{
    struct bytes a, b;
    struct map_output_id now = map_output_id_of(&j->maps[before->task].rec);
    int rc = digests_of(c, j, before, &a);
    if (rc == 0)
        rc = digests_of(c, j, &now, &b);
    for (uint32_t i = 0; i < j->rec.reduces && rc == 0; i++) /* a ranking depends on all */
        touched[i] |= i < job_partitions(j->spec, &j->rec)
                          ? memcmp(a.p + 8 * i, b.p + 8 * i, 8) != 0
                          : !bytes_eq(a, b);
    return rc;
}

/* True if the replaced outputs are the only difference from the published result. */
static bool only_replaced_differ(struct coord_job *j, const struct incremental *k)
{
    uint64_t *now = g_new(uint64_t, k->n_replaced + 1);
    for (uint32_t i = 0; i < k->n_replaced; i++) {
        struct task_record *t = &j->maps[k->replaced[i].task].rec;
        now[i] = t->digest;
        t->digest = k->replaced[i].digest;
    }
    bool all = job_consumed(j->maps, k->maps) == k->consumed;
    for (uint32_t i = 0; i < k->n_replaced; i++)
        j->maps[k->replaced[i].task].rec.digest = now[i];
    g_free(now);
    return all;
}

static bool has_old_parts(const struct coord_job *j, const struct incremental *k)
{
    for (uint32_t i = 0; i < j->rec.reduces; i++)
        if (j->reduces[i].rec.digest == k->consumed)
            return true;
    return false;
}

static int reuse_unchanged(struct coord *c, struct coord_job *j)
{
    struct incremental k;
    uint64_t want = job_consumed(j->maps, j->rec.maps);
    bool *touched = arena_array(&c->arena, j->rec.reduces, sizeof *touched);
    int rc = incremental_load(c, j, &k);
    if (rc < 0 || !k.maps || k.consumed == want || !has_old_parts(j, &k) ||
        !only_replaced_differ(j, &k))
        return rc;
    for (uint32_t i = 0; i < k.n_replaced; i++)
        if (compare(c, j, &k.replaced[i], touched) < 0)
            return 0;
    for (uint32_t t = k.maps; t < j->rec.maps; t++)
        if (compare(c, j, &(struct map_output_id){.task = t}, touched) < 0)
            return 0;
    for (uint32_t i = 0; i < j->rec.reduces; i++) {
        struct state_task *t = &j->reduces[i];
        if (touched[i] || t->rec.digest != k.consumed)
            continue;
        t->rec.digest = want;
        t->changed = true;
    }
    return coord_store_tasks(c, j);
}

/* Output files are reused in the next result. One that a user has modified, say by appending,
 * must be made again. */
static int restart_modified(struct coord *c, struct coord_job *j)
{
    struct state_task *t = j->rec.reduces ? j->reduces : j->maps;
    uint32_t n = j->rec.reduces ? j->rec.reduces : j->rec.maps;
    for (uint32_t i = 0; i < n; i++) {
        struct volume_attr now;
        if (coord_omits_part(j, &t[i].rec))
            continue;
        int no = volume_getattr(c->door->volume, t[i].rec.out_ino, &now);
        if (no < 0 && no != -ENOENT && no != -ESTALE)
            return err_from_errno(-no);
        if (no == 0 && now.size == t[i].rec.out_bytes)
            continue;
        if (spec_keeps_results(j->spec)) {
            int rc = inherit_and_restart(c, j, &t[i], NULL);
            if (rc < 0)
                return rc;
            continue;
        }
        task_restart(&t[i].rec);
        t[i].changed = true;
    }
    return 0;
}

int incremental_reuse_reduces(struct coord *c, struct coord_job *j)
{
    int rc = reuse_unchanged(c, j);
    return rc < 0 ? rc : restart_modified(c, j);
}
