/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/overview.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/text/key_text.h"
#include "mr/jobs/text.h"
#include "mr/stage.h"

#define SHOWN_MAX   50
#define PATIENCE_MS 2000

struct seen_job {
    struct bytes name;
    struct job_record rec;
    unsigned maps_done, reduces_done;
    bool open; /* everybody may read its directory */
};

/* Those under way first, then by time. */
static int order(const void *p, const void *q)
{
    const struct seen_job *a = p, *b = q;
    int ended = job_ended(a->rec.state) - job_ended(b->rec.state);
    return ended ? ended
                 : (a->rec.submitted_ns < b->rec.submitted_ns) -
                       (a->rec.submitted_ns > b->rec.submitted_ns);
}

/* May everybody reach what is in /jobs? */
static int look_at_way(struct volume *v, bool *ret)
{
    struct volume_attr root, jobs;
    int no = volume_getattr(v, FS_ROOT, &root);
    if (no == 0)
        no = volume_lookup(v, FS_ROOT, "jobs", &jobs);
    *ret = no == 0 && (root.mode & jobs.mode & 0001);
    return no == -ETIMEDOUT ? -ERR_TIMEOUT : 0;
}

static int look_at_dir(struct volume *v, struct seen_job *job)
{
    struct volume_attr attr;
    int no = volume_getattr(v, job->rec.dir, &attr);
    job->open = no == 0 && (attr.mode & 0005) == 0005;
    return no == -ETIMEDOUT ? -ERR_TIMEOUT : 0;
}

/* Finds the jobs by their directories. One of an earlier run has the epoch of that. */
static int find(struct state *st, struct volume *v, struct arena *a, GArray *ret)
{
    bool open;
    struct bytes lo, hi;
    struct state_pair *dirs;
    size_t n = 0;
    key_registry_range(a, 'd', &lo, &hi);
    int rc = look_at_way(v, &open);
    if (rc == 0)
        rc = state_scan(st, a, lo, hi, &dirs, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct seen_job job = {0};
        uint64_t version;
        if (dirs[i].value.n < 9)
            continue;
        job.name = bytes_of(dirs[i].value.p + 8, dirs[i].value.n - 8);
        rc = state_job(st, a, job.name, &job.rec, &version);
        bool unreadable = rc == -ERR_FORMAT || rc == -ERR_CORRUPT; /* perhaps of a newer release */
        if (rc == -ERR_NOT_FOUND || unreadable ||
            (rc == 0 && run_of(job.rec.epoch) != get_le64(dirs[i].value.p))) {
            rc = 0;
            continue;
        }
        if (rc == 0 && open)
            rc = look_at_dir(v, &job);
        if (rc == 0)
            g_array_append_val(ret, job);
    }
    return rc;
}

static void count_tasks(struct state *st, struct arena *a, struct seen_job *job)
{
    const struct job_record *r = &job->rec;
    struct state_task *maps, *reduces;
    if (r->state == JOB_COMMITTING || r->state == JOB_DONE) { /* its records need not be read */
        job->maps_done = r->maps;
        job->reduces_done = r->reduces;
    } else if (r->maps + r->reduces > 0 && state_tasks(st, a, job->name, r, &maps, &reduces) == 0) {
        job->maps_done = text_progress_of(maps, r->maps, NULL, 0).done;
        job->reduces_done = text_progress_of(reduces, r->reduces, NULL, 0).done;
    }
}

static void time_of(struct json *j, const char *key, uint64_t ns)
{
    g_autoptr(GString) text = g_string_new(NULL);
    if (ns == 0)
        return;
    append_time(text, ns);
    json_string(j, key, text->str);
}

static void write_job(struct json *j, const struct seen_job *job)
{
    const struct job_record *r = &job->rec;
    json_open(j, NULL, '{');
    json_bytes(j, "name", job->name);
    json_number(j, "uid", r->uid);
    json_string(j, "state", text_state(r));
    json_number(j, "stage", stage_of(r->epoch) + 1);
    json_number(j, "maps", r->maps);
    json_number(j, "maps_done", job->maps_done);
    json_number(j, "reduces", r->reduces);
    json_number(j, "reduces_done", job->reduces_done);
    time_of(j, "submitted", r->submitted_ns);
    time_of(j, "started", r->started_ns);
    time_of(j, "ended", job_ended(r->state) ? r->ended_ns : 0);
    if (job->open && r->error.n > 0)
        json_bytes(j, "error", r->error);
    json_close(j, '}');
}

bool jobs_overview(struct client *c, struct volume *v, struct json *j)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state st;
    struct client_cancel never = {.fd = -1};
    g_autoptr(GArray) jobs = g_array_new(FALSE, FALSE, sizeof(struct seen_job));
    volume_thread_cancel(&never); /* patience counts only with one */
    (void)volume_thread_patience(PATIENCE_MS);
    int rc = state_init(&st, c, NULL);
    st.patience_ms = PATIENCE_MS;
    if (rc == 0)
        rc = find(&st, v, &a, jobs);
    (void)volume_thread_patience(0);
    volume_thread_cancel(NULL);
    g_array_sort(jobs, order);
    json_open(j, NULL, '{');
    json_open(j, "jobs", '[');
    for (guint i = 0; i < MIN(jobs->len, SHOWN_MAX) && rc == 0; i++) {
        struct seen_job *job = &g_array_index(jobs, struct seen_job, i);
        count_tasks(&st, &a, job);
        write_job(j, job);
    }
    json_close(j, ']');
    json_close(j, '}');
    return rc == 0;
}
