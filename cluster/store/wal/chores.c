/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/chores.h"

/* --- on the other thread ---------------------------------------------------------------------- */

static int make(struct chores *q, struct chore *c)
{
    struct disk *d = q->disk;
    g_autofree char *path = side_path(q->dir, c->id, false);
    uint64_t free;
    if (d->ops->free_bytes && d->ops->free_bytes(d, q->dir, &free) == 0 &&
        free - MIN(free, c->leave) < c->bytes)
        return -ERR_NO_SPACE;
    int err = d->ops->open(d, path, DISK_CREATE | DISK_EXCL | DISK_LOG, &c->file);
    if (err < 0)
        return err;
    err = d->ops->reserve(c->file, c->bytes);
    /* Recovery takes an absent file for damage, so the name must be durable before any use. */
    if (err == 0)
        err = q->dir_err = d->ops->sync_dir(d, q->dir);
    if (err < 0) {
        d->ops->close(TAKE(c->file));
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

static int look(const struct chores *q, struct chore *c)
{
    g_autofree char *path = side_path(q->dir, c->id, true);
    struct disk_stat st;
    int err = q->disk->ops->stat(q->disk, path, &st);
    c->sole = err == 0 && st.links == 1;
    return err;
}

/* Neither this nor a removal is synced: a start copes with either name. */
static int archive(const struct chores *q, struct chore *c)
{
    g_autofree char *from = side_path(q->dir, c->id, false), *to = side_path(q->dir, c->id, true);
    int err = q->disk->ops->rename(q->disk, from, to);
    return err < 0 ? err : look(q, c);
}

static int work(void *arg)
{
    struct chores *q = arg;
    struct chore *c = q->running;
    switch (c->kind) {
    case CHORE_MAKE:
        return make(q, c);
    case CHORE_CLOSE:
        return close_file(TAKE(c->file));
    case CHORE_ARCHIVE:
        return archive(q, c);
    case CHORE_LOOK:
        return look(q, c);
    case CHORE_REMOVE:
        break;
    }
    return side_remove(q->disk, q->dir, c->id);
}

/* --- on the log's thread ---------------------------------------------------------------------- */

static void chore_destroy(gpointer p)
{
    struct chore *c = p;
    if (c && c->file)
        (void)close_file(c->file);
    g_free(c);
}

static void on_done(void *arg, int err)
{
    struct chores *q = arg;
    struct chore *c = TAKE(q->running);
    if (q->dir_err < 0)
        q->failed = -ERR_IO;
    if (c->done)
        c->done(c->ctx, c, err);
    chore_destroy(c);
    chores_run(q);
}

void chores_run(struct chores *q)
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

void chores_add(struct chores *q, const struct chore *c)
{
    g_queue_push_tail(&q->waiting, g_memdup2(c, sizeof(*c)));
}

bool chores_idle(const struct chores *q)
{
    return !q->running && q->waiting.length == 0;
}

void chores_init(struct chores *q, struct disk *disk, const char *dir)
{
    *q = (struct chores){.disk = disk, .dir = dir};
    g_queue_init(&q->waiting);
}

void chores_finish(struct chores *q)
{
    chore_destroy(TAKE(q->running));
    g_queue_clear_full(&q->waiting, chore_destroy);
}
