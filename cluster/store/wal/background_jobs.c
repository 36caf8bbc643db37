/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/background_jobs.h"

/* --- on the other thread ---------------------------------------------------------------------- */

static int make(struct background_jobs *q, struct background_job *job)
{
    struct disk *d = q->disk;
    g_autofree char *path = side_path(q->dir, job->id, false);
    uint64_t free;
    if (d->ops->free_bytes && d->ops->free_bytes(d, q->dir, &free) == 0 &&
        free - MIN(free, job->leave) < job->bytes)
        return -ERR_NO_SPACE;
    int err = d->ops->open(d, path, DISK_CREATE | DISK_EXCL | DISK_LOG, &job->file);
    if (err < 0)
        return err;
    err = d->ops->reserve(job->file, job->bytes);
    /* Recovery takes an absent file for damage, so the name must be durable before any use. */
    if (err == 0)
        err = q->dir_err = d->ops->sync_dir(d, q->dir);
    if (err < 0) {
        d->ops->close(TAKE(job->file));
        (void)d->ops->remove(d, path);
    }
    return err;
}

static int close_file(struct disk_file *f)
{
    int err = f->disk->ops->release(f);
    f->disk->ops->close(f);
    return err;
}

static int look(const struct background_jobs *q, struct background_job *job)
{
    g_autofree char *path = side_path(q->dir, job->id, true);
    struct disk_stat st;
    int err = q->disk->ops->stat(q->disk, path, &st);
    job->sole = err == 0 && st.links == 1;
    return err;
}

/* Neither this nor a removal is synced: a start copes with either name. */
static int archive(const struct background_jobs *q, struct background_job *job)
{
    g_autofree char *from = side_path(q->dir, job->id, false),
                    *to = side_path(q->dir, job->id, true);
    int err = q->disk->ops->rename(q->disk, from, to);
    return err < 0 ? err : look(q, job);
}

static int work(void *arg)
{
    struct background_jobs *q = arg;
    struct background_job *job = q->running;
    switch (job->kind) {
    case BACKGROUND_MAKE:
        return make(q, job);
    case BACKGROUND_CLOSE:
        return close_file(TAKE(job->file));
    case BACKGROUND_ARCHIVE:
        return archive(q, job);
    case BACKGROUND_LOOK:
        return look(q, job);
    case BACKGROUND_REMOVE:
        break;
    }
    return side_remove(q->disk, q->dir, job->id);
}

/* --- on the log's thread ---------------------------------------------------------------------- */

static void job_destroy(gpointer p)
{
    struct background_job *job = p;
    if (job && job->file)
        (void)close_file(job->file);
    g_free(job);
}

static void on_done(void *arg, int err)
{
    struct background_jobs *q = arg;
    struct background_job *job = TAKE(q->running);
    if (q->dir_err < 0)
        q->failed = -ERR_IO;
    if (job->done)
        job->done(job->ctx, job, err);
    job_destroy(job);
    background_jobs_run(q);
}

void background_jobs_run(struct background_jobs *q)
{
    if (q->starting)
        return;
    q->starting = true;
    while (!q->running && q->failed == 0 && q->waiting.length > 0) {
        q->running = g_queue_pop_head(&q->waiting);
        disk_run(q->disk, work, on_done, q);
    }
    q->starting = false;
}

void background_jobs_add(struct background_jobs *q, const struct background_job *job)
{
    g_queue_push_tail(&q->waiting, g_memdup2(job, sizeof(*job)));
}

bool background_jobs_idle(const struct background_jobs *q)
{
    return !q->running && q->waiting.length == 0;
}

void background_jobs_init(struct background_jobs *q, struct disk *disk, const char *dir)
{
    *q = (struct background_jobs){.disk = disk, .dir = dir};
    g_queue_init(&q->waiting);
}

void background_jobs_finish(struct background_jobs *q)
{
    job_destroy(TAKE(q->running));
    g_queue_clear_full(&q->waiting, job_destroy);
}
