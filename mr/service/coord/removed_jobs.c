/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/removed_jobs.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/after.h"
#include "mr/resume.h"
#include "mr/stage.h"

#define SWEEP_TICKS 20  /* between two sweeps */
#define SWEEP_JOBS  256 /* in one */

struct sweep {
    struct coord *c;
    struct volume *v;
    GHashTable
        *needed; /* names of jobs that are active, awaited or in .history; NULL: not read yet */
};

/* --- what is left of a job -------------------------------------------------------------------- */

/* From the result of a lookup: 1, 0 or an error. */
static int exists(int no)
{
    return no == 0 ? 1 : no == -ENOENT || no == -ESTALE || no == -ENOTDIR ? 0 : err_from_errno(-no);
}

static int dir_exists(const struct sweep *s, fs_ino dir)
{
    struct volume_attr a;
    return exists(volume_getattr(s->v, dir, &a));
}

/* A link is not followed: its owner could lead it anywhere. */
static int find_in_jobs(const struct sweep *s, const char *name, struct volume_attr *ret)
{
    struct volume_attr jobs;
    int no = volume_lookup(s->v, FS_ROOT, "jobs", &jobs);
    return exists(no ? no : volume_lookup(s->v, jobs.ino, name, ret));
}

/* NAME.RUN */
static bool add_run(void *names, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                    uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    const char *dot = strrchr(name, '.');
    if (dot)
        g_hash_table_add(names, g_strndup(name, (gsize)(dot - name)));
    return true;
}

static int add_history(const struct sweep *s, GHashTable *names)
{
    struct volume_attr history = {0};
    int rc = find_in_jobs(s, ".history", &history);
    if (rc > 0)
        rc = exists(volume_readdir(s->v, history.ino, 0, false, add_run, names));
    return MIN(rc, 0);
}

static int read_needed(struct sweep *s)
{
    g_autoptr(GHashTable) names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    int rc = add_history(s, names);
    if (rc == 0)
        rc = after_add_needed(&s->c->state, names);
    if (rc == 0)
        s->needed = TAKE(names);
    return rc;
}

/* 1, 0 or an error. */
static int is_needed(struct sweep *s, const char *name)
{
    struct volume_attr spec;
    int rc = find_in_jobs(s, arena_printf(&s->c->arena, "%s.job", name), &spec);
    if (rc == 0 && !s->needed)
        rc = read_needed(s);
    return rc ? rc : g_hash_table_contains(s->needed, name);
}

/* --- deleting --------------------------------------------------------------------------------- */

/* 1: the job is still there. */
static int delete_job(const struct sweep *s, struct bytes name)
{
    struct job_record j;
    uint64_t version;
    int rc = state_job(&s->c->state, &s->c->arena, name, &j, &version);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    rc = job_ended(j.state) || j.state == JOB_SUBMITTED ? dir_exists(s, j.dir) : 1;
    return rc ? rc : state_delete_job(&s->c->state, name, version);
}

/* The rows that `resume` needs go with the directory, even if the job's record stays. 0 or an error. */
static int delete_saved_work(const struct sweep *s, struct bytes name, fs_ino dir)
{
    struct coord *c = s->c;
    struct job_record j;
    uint64_t version;
    int rc = state_job(&c->state, &c->arena, name, &j, &version);
    if (rc < 0 || j.dir != dir || !j.work_dir || !job_ended(j.state) || !resume_has_work(&j))
        return rc == -ERR_NOT_FOUND ? 0 : rc;
    rc = state_delete_rows(&c->state, name, 's', version);
    j.work_dir = 0;
    return rc < 0 ? rc : state_put_job(&c->state, name, &j, version);
}

/* The row goes last, for only it leads to the others. */
static int sweep_row(struct sweep *s, fs_ino dir, const struct state_pair *row)
{
    const char *name =
        arena_printf(&s->c->arena, "%.*s", (int)(row->value.n - 8), (const char *)row->value.p + 8);
    int rc = dir_exists(s, dir);
    if (rc == 0)
        rc = delete_saved_work(s, bytes_str(name), dir);
    if (rc == 0)
        rc = is_needed(s, name);
    if (rc == 0)
        rc = delete_job(s, bytes_str(name));
    return rc ? MIN(rc, 0) : state_delete_version(&s->c->state, row->key, row->version);
}

/* An error ends the sweep, because the next job may have to wait as long. */
static void sweep_page(struct sweep *s)
{
    struct coord *c = s->c;
    const uint64_t until_ns = clock_mono_ns() + c->s->o.tick_ms * UINT64_C(1000000);
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes lo, hi;
    key_registry_range(&c->arena, 'd', &lo, &hi);
    txn_scan(&t, key_dir(&c->arena, c->sweep.next), hi, SWEEP_JOBS, false);
    if (txn_run(c->state.client, &t, c->state.patience_ms, &c->cancel) < 0)
        return;
    const struct kv_result *r = &t.reply.reads[0];
    for (uint32_t i = 0; i < r->n_pairs; i++) {
        const struct state_pair row = {r->pairs[i].key, r->pairs[i].value, r->pairs[i].version};
        if (row.key.n != KEY_REGISTRY_HEAD + 8 || row.value.n <= 8)
            continue;
        const fs_ino dir = get_be64(row.key.p + KEY_REGISTRY_HEAD);
        c->sweep.next = dir + 1;
        if (sweep_row(s, dir, &row) < 0 || (c->active && clock_mono_ns() > until_ns))
            return;
    }
    if (!r->more)
        c->sweep.next = 0;
}

void removed_jobs_sweep(struct coord *c)
{
    struct sweep s = {c, c->door->volume};
    if (clock_mono_ns() < c->sweep.due_ns)
        return;
    if (c->sweep.due_ns) { /* a new coordinator has more urgent work */
        coord_be_patient(c, c->active ? c->s->o.tick_ms : c->s->o.lease_ms);
        sweep_page(&s);
        coord_be_patient(c, c->s->o.lease_ms);
    }
    if (s.needed)
        g_hash_table_unref(s.needed);
    c->sweep.due_ns = clock_mono_ns() + UINT64_C(1000000) * SWEEP_TICKS * c->s->o.tick_ms;
}
