/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/overview.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/jobs/text.h"
#include "mr/rules.h"
#include "mr/stage.h"

#define PATIENCE_MS  2000
#define NEWEST_MAX   500   /* older jobs are only counted, unless they are active */
#define LEARN_MS     1500  /* of one update, for the jobs that are new to it */
#define WAITING_READ 8     /* records of jobs that do not run, in one update */
#define AGAIN_MS     30000 /* the list, and each job that is shown, are read again after so long */

/* In the order in which they are shown. */
enum kind { RUNNING, STUCK, WAITING, FAILED, ENDED, KINDS, UNREAD = KINDS, MISSING };
static const unsigned shown_max[KINDS] = {
    [RUNNING] = 24, [STUCK] = 12, [WAITING] = 12, [FAILED] = 12, [ENDED] = 12};

struct seen_job {
    fs_ino dir;
    uint64_t run;
    uint64_t order;  /* the version of its directory's row, which grows with each submission */
    uint64_t listed; /* the version of its row among the active jobs, or 0 */
    char *name;
    bool changed; /* `listed` has, since its record was read */

    enum kind kind;
    uint64_t read_ms;
    struct arena arena; /* of rec */
    struct job_record rec;
    uint64_t version;

    bool shown;
    uint64_t counted; /* the version of the record for which the next three hold */
    unsigned stages, maps_done, reduces_done;
    bool checked,
        open; /* open: everybody may read its directory; checked: since the record was read */
};

struct jobs_overview {
    struct client *client;
    struct state st;
    GPtrArray *jobs; /* struct seen_job, the newest first */
    uint64_t bell;   /* its version when they were listed */
    uint64_t list_again_ms;
    uint64_t now_ms;
    bool may_list; /* everybody may list and enter /jobs */
};

static void job_destroy(void *p)
{
    struct seen_job *job = p;
    arena_finish(&job->arena);
    g_free(job->name);
    g_free(job);
}

struct jobs_overview *jobs_overview_create(struct client *c)
{
    struct jobs_overview *o = g_new0(struct jobs_overview, 1);
    o->client = c;
    o->jobs = g_ptr_array_new_with_free_func(job_destroy);
    return o;
}

void jobs_overview_destroy(struct jobs_overview *o)
{
    if (!o)
        return;
    g_ptr_array_unref(o->jobs);
    g_free(o);
}

/* --- which jobs there are --------------------------------------------------------------------- */

static int newest_first(const void *p, const void *q)
{
    const struct seen_job *a = *(void *const *)p, *b = *(void *const *)q;
    return (a->order < b->order) - (a->order > b->order);
}

static void merge_dirs(struct jobs_overview *o, const struct state_pair *dirs, size_t n)
{
    g_autoptr(GHashTable) known = g_hash_table_new_full(ino_hash, g_int64_equal, NULL, job_destroy);
    while (o->jobs->len > 0) {
        struct seen_job *job = g_ptr_array_steal_index(o->jobs, o->jobs->len - 1);
        g_hash_table_replace(known, &job->dir, job);
    }
    for (const struct state_pair *d = dirs; d < dirs + n; d++) {
        void *job = NULL;
        if (d->key.n != KEY_REGISTRY_HEAD + sizeof(fs_ino) || d->value.n <= sizeof(uint64_t))
            continue;
        const fs_ino dir = get_be64(d->key.p + KEY_REGISTRY_HEAD);
        if (!g_hash_table_steal_extended(known, &dir, NULL, &job)) {
            const struct bytes name = bytes_of(d->value.p + 8, d->value.n - 8);
            const struct seen_job fresh = {.dir = dir,
                                           .run = get_le64(d->value.p),
                                           .order = d->version,
                                           .name = g_strndup((const char *)name.p, name.n),
                                           .kind = UNREAD};
            job = g_memdup2(&fresh, sizeof(fresh));
        }
        g_ptr_array_add(o->jobs, job);
    }
    g_ptr_array_sort(o->jobs, newest_first);
}

static void mark_active(struct jobs_overview *o, struct state_pair *active, size_t n)
{
    g_autoptr(GHashTable) rows = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    for (struct state_pair *a = active; a < active + n; a++)
        g_hash_table_insert(
            rows,
            g_strndup((const char *)a->key.p + KEY_REGISTRY_HEAD, a->key.n - KEY_REGISTRY_HEAD), a);
    for (guint i = 0; i < o->jobs->len; i++) {
        struct seen_job *job = o->jobs->pdata[i];
        const struct state_pair *row = g_hash_table_lookup(rows, job->name);
        const uint64_t listed = row ? row->version : 0;
        job->changed |= listed != job->listed;
        job->listed = listed;
    }
}

/* Each submission rings the bell, but no removal does. */
static int list_dirs(struct jobs_overview *o, struct arena *a)
{
    struct state_pair *dirs;
    struct bytes lo, hi, value;
    uint64_t bell;
    size_t n;
    int rc = state_get(&o->st, a, key_bell(a), &value, &bell);
    if (rc < 0 || (bell == o->bell && o->now_ms < o->list_again_ms))
        return rc;
    key_registry_range(a, 'd', &lo, &hi);
    rc = state_scan(&o->st, a, lo, hi, &dirs, &n);
    if (rc < 0)
        return rc;
    merge_dirs(o, dirs, n);
    o->bell = bell;
    o->list_again_ms = o->now_ms + AGAIN_MS;
    return 0;
}

static int list_jobs(struct jobs_overview *o)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state_pair *active;
    struct bytes lo, hi;
    size_t n;
    int rc = list_dirs(o, &a);
    if (rc < 0 || o->jobs->len == 0)
        return rc;
    key_registry_range(&a, 'l', &lo, &hi);
    rc = state_scan(&o->st, &a, lo, hi, &active, &n);
    if (rc == 0)
        mark_active(o, active, n);
    return rc;
}

/* --- their records ---------------------------------------------------------------------------- */

static enum kind kind_of(const struct job_record *r)
{
    if (job_ended(r->state))
        return r->state == JOB_FAILED ? FAILED : ENDED;
    if (r->state == JOB_QUEUED && r->ended_ns) /* an incremental job between its updates */
        return r->error.n ? STUCK : WAITING;
    return job_has_begun(r) ? RUNNING : WAITING;
}

static bool has_ended(const struct seen_job *job)
{
    return job->kind == FAILED || job->kind == ENDED;
}

static void forget_record(struct seen_job *job)
{
    arena_finish(&job->arena);
    job->rec = (struct job_record){0};
    job->kind = UNREAD;
}

/* A record may be missing for a moment, because the directory is made first. */
static int read_record(struct jobs_overview *o, struct seen_job *job)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct job_record rec = {0};
    uint64_t version = 0;
    const int rc = state_job(&o->st, &a, bytes_str(job->name), &rec, &version);
    const bool unreadable =
        rc == -ERR_FORMAT || rc == -ERR_CORRUPT; /* perhaps of a newer release */
    if (rc < 0 && rc != -ERR_NOT_FOUND && !unreadable)
        return rc;
    forget_record(job);
    job->arena = a;
    a = (struct arena){0};
    job->rec = rec;
    job->version = version;
    job->kind = rc == 0 && run_of(rec.epoch) == job->run ? kind_of(&rec) : MISSING;
    job->read_ms = o->now_ms;
    job->changed = job->checked = false;
    return 0;
}

static bool is_due(const struct jobs_overview *o, const struct seen_job *job)
{
    return job->shown && (job->kind == RUNNING || o->now_ms - job->read_ms >= AGAIN_MS);
}

static int read_due(struct jobs_overview *o)
{
    const uint64_t until_ms = clock_mono_ms() + LEARN_MS;
    int rc = 0;
    for (guint i = 0; i < o->jobs->len && rc == 0; i++) {
        struct seen_job *job = o->jobs->pdata[i];
        const bool is_new = job->changed || (job->kind == UNREAD && i < NEWEST_MAX);
        if (is_due(o, job) || (is_new && clock_mono_ms() < until_ms))
            rc = read_record(o, job);
    }
    return rc;
}

/* Reads again the job, among those that have ended or the others, whose record is the oldest. One that has ended
 * may have been resumed and ended again between two updates. */
static int read_oldest(struct jobs_overview *o, bool ended)
{
    struct seen_job *oldest = NULL;
    for (guint i = 0; i < o->jobs->len; i++) {
        struct seen_job *job = o->jobs->pdata[i];
        if (job->kind != UNREAD && has_ended(job) == ended &&
            job->read_ms < (oldest ? oldest->read_ms : o->now_ms))
            oldest = job;
    }
    return oldest ? read_record(o, oldest) : 0;
}

/* --- those that are shown --------------------------------------------------------------------- */

/* An ACL can deny what the mode allows. */
static bool grants_all(const struct volume_attr *dir, uint32_t permissions)
{
    const uint32_t wanted = permissions << 3 | permissions;
    return (dir->mode & wanted) == wanted && !dir->has_acl;
}

static int error_of(int no)
{
    return no == -ETIMEDOUT || no == -EINTR ? -ERR_TIMEOUT : 0;
}

static int check_way(struct jobs_overview *o, struct volume *v)
{
    struct volume_attr root, jobs;
    int no = volume_getattr(v, FS_ROOT, &root);
    if (no == 0)
        no = volume_lookup(v, FS_ROOT, "jobs", &jobs);
    o->may_list = no == 0 && grants_all(&root, S_IXOTH) && grants_all(&jobs, S_IROTH | S_IXOTH);
    return error_of(no);
}

static int check_dir(struct volume *v, struct seen_job *job)
{
    struct volume_attr dir;
    const int no = volume_getattr(v, job->dir, &dir);
    job->open = no == 0 && grants_all(&dir, S_IROTH | S_IXOTH);
    job->checked = error_of(no) == 0;
    return error_of(no);
}

static unsigned stages_of(const struct job_record *r)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    return job_is_placeholder(r) || job_parse_stage(r, stage_of(r->epoch), &spec, NULL) < 0
               ? stage_of(r->epoch) + 1
               : spec->stages;
}

/* The records of the tasks are missing while a stage is being planned, and after the job's removal. */
static int count_tasks(struct jobs_overview *o, struct seen_job *job)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct job_record *r = &job->rec;
    const bool all_done = r->state == JOB_COMMITTING || r->state == JOB_DONE;
    struct state_task *maps, *reduces;
    job->maps_done = all_done ? r->maps : 0;
    job->reduces_done = all_done ? r->reduces : 0;
    if (!all_done && r->state != JOB_QUEUED && r->maps + r->reduces > 0) {
        const int rc = state_tasks(&o->st, &a, bytes_str(job->name), r, &maps, &reduces);
        if (rc == -ERR_TIMEOUT || rc == -ERR_CANCELED)
            return rc;
        if (rc == 0) {
            job->maps_done = text_progress_of(maps, r->maps, NULL, 0).done;
            job->reduces_done = text_progress_of(reduces, r->reduces, NULL, 0).done;
        }
    }
    if (job->counted != job->version)
        job->stages = stages_of(r);
    job->counted = job->version;
    return 0;
}

static int shown_first(const void *p, const void *q)
{
    const struct seen_job *a = *(void *const *)p, *b = *(void *const *)q;
    if (a->kind != b->kind)
        return (int)a->kind - (int)b->kind;
    if (has_ended(a) && a->rec.ended_ns != b->rec.ended_ns)
        return a->rec.ended_ns < b->rec.ended_ns ? 1 : -1;
    return newest_first(p, q);
}

/* The array borrows the jobs. */
static GPtrArray *in_shown_order(const struct jobs_overview *o)
{
    GPtrArray *jobs = g_ptr_array_sized_new(o->jobs->len);
    g_ptr_array_extend(jobs, o->jobs, NULL, NULL);
    g_ptr_array_sort(jobs, shown_first);
    return jobs;
}

static int choose_shown(struct jobs_overview *o, struct volume *v)
{
    g_autoptr(GPtrArray) jobs = in_shown_order(o);
    unsigned shown[KINDS] = {0};
    int rc = 0;
    for (guint i = 0; i < jobs->len && rc == 0; i++) {
        struct seen_job *job = jobs->pdata[i];
        job->shown = job->kind < KINDS && shown[job->kind]++ < shown_max[job->kind];
        job->checked &= job->shown;
        if (job->shown && (job->kind == RUNNING || job->counted != job->version))
            rc = count_tasks(o, job);
        if (rc == 0 && job->shown && job->rec.error.n > 0 && !job->checked)
            rc = check_dir(v, job);
    }
    for (guint i = NEWEST_MAX; i < o->jobs->len && rc == 0; i++) {
        struct seen_job *job = o->jobs->pdata[i];
        if (!job->shown && has_ended(job))
            forget_record(job);
    }
    return rc;
}

int jobs_overview_update(struct jobs_overview *o, struct volume *v, uint64_t now_ms)
{
    o->now_ms = now_ms;
    int rc = state_init(&o->st, o->client, volume_cancel());
    o->st.patience_ms = PATIENCE_MS;
    if (rc == 0)
        rc = list_jobs(o);
    if (rc < 0 || o->jobs->len == 0)
        return rc;
    rc = check_way(o, v);
    if (rc == 0)
        rc = read_due(o);
    for (unsigned i = 0; i < WAITING_READ && rc == 0; i++)
        rc = read_oldest(o, false);
    if (rc == 0)
        rc = read_oldest(o, true);
    return rc < 0 ? rc : choose_shown(o, v);
}

/* --- JSON ------------------------------------------------------------------------------------- */

static void write_time(struct json *j, const char *key, uint64_t ns)
{
    json_number_or_null(j, key, ns > 0, ns / 1000000);
}

static void write_job(const struct jobs_overview *o, const struct seen_job *job, struct json *j)
{
    const struct job_record *r = &job->rec;
    json_open(j, NULL, '{');
    json_printf_string(j, "id", "%" PRIu64, job->dir);
    if (o->may_list)
        json_bytes(j, "name", bytes_str(job->name));
    json_number(j, "uid", r->uid);
    json_string(j, "state", text_state(r));
    json_bool(j, "refused", job_is_placeholder(r));
    json_number(j, "age_ms", o->now_ms - job->read_ms);
    json_number(j, "stage", stage_of(r->epoch) + 1);
    json_number(j, "stages", job->stages);
    json_number(j, "tasks", (uint64_t)r->maps + r->reduces);
    json_number(j, "tasks_done", (uint64_t)job->maps_done + job->reduces_done);
    write_time(j, "submitted_ms", r->submitted_ns);
    write_time(j, "started_ms", r->started_ns);
    write_time(j, "ended_ms", r->ended_ns);
    json_bool(j, "has_error", r->error.n > 0);
    if (o->may_list && job->checked && job->open && r->error.n > 0)
        json_bytes(j, "error", r->error);
    json_close(j, '}');
}

static void write_states(const struct jobs_overview *o, struct json *j)
{
    static const char *const states[] = {"running", "committing", "submitted", "queued",
                                         "kept",    "failed",     "killed",    "done"};
    json_open(j, "states", '{');
    for (size_t s = 0; s < ARRAY_LEN(states); s++) {
        uint64_t n = 0;
        for (guint i = 0; i < o->jobs->len; i++) {
            const struct seen_job *job = o->jobs->pdata[i];
            n += job->kind < KINDS && strcmp(text_state(&job->rec), states[s]) == 0;
        }
        json_number(j, states[s], n);
    }
    json_close(j, '}');
}

void jobs_overview_json(const struct jobs_overview *o, struct json *j)
{
    g_autoptr(GPtrArray) jobs = in_shown_order(o);
    uint64_t count = 0;
    bool complete = true; /* all active jobs were read */
    for (guint i = 0; i < o->jobs->len; i++) {
        const struct seen_job *job = o->jobs->pdata[i];
        count += job->kind != MISSING;
        complete &= !job->changed;
    }
    json_open(j, NULL, '{');
    json_number(j, "count", count);
    json_bool(j, "complete", complete);
    write_states(o, j);
    json_open(j, "jobs", '[');
    for (guint i = 0; i < jobs->len; i++) {
        const struct seen_job *job = jobs->pdata[i];
        if (job->shown && job->kind < KINDS)
            write_job(o, job, j);
    }
    json_close(j, ']');
    json_close(j, '}');
}
