/* SPDX-License-Identifier: Apache-2.0 */
/*
 * appender.c - new pages wait in a buffer, and a thread appends them to the open page file. Even a
 * write to the page cache may wait for the disk, and batches are written on the node's event loop.
 */
#include <stdatomic.h>
#include "cluster/base/thread.h"
#include "cluster/store/pages/impl.h"

#define CHUNK_PAGES 256u
/* With so many unwritten pages they are written even on a disk that is nearly full; the owner is
 * told to take no more work; a batch waits for the disk. */
#define HELD_PAGES   (MIB(32) / PAGE_BYTES)
#define BEHIND_PAGES (MIB(64) / PAGE_BYTES)
#define BUFFER_PAGES (MIB(160) / PAGE_BYTES)

/* Pages that follow one another in a file. Those that it has never change. */
struct chunk {
    GList link;
    struct page_file *file;
    uint32_t first, n, room;
    uint32_t written;
    bool ends_file;
    uint8_t *data;
};

static void chunk_destroy(struct chunk *c)
{
    if (c)
        g_free(c->data);
    g_free(c);
}

/* --- writing the buffer, with disk_lock ------------------------------------------------------- */

static int sync_out(struct pages *p)
{
    struct appender *a = &p->appender;
    struct store_files *fs = p->config.files;
    int err = a->needs_sync ? fs->sync(a->out) : 0;
    if (err == 0 && atomic_exchange(&a->needs_dir_sync, false))
        err = fs->sync_dir(fs, p->config.dir);
    a->needs_sync = false;
    return err;
}

static int append(struct pages *p, const struct chunk *c, uint32_t n)
{
    struct appender *a = &p->appender;
    struct store_files *fs = p->config.files;
    if (c->written == n)
        return 0;
    if (!a->out) {
        g_autofree char *path = file_path(p->config.dir, c->file->id);
        int err = fs->create(fs, path, &a->out);
        if (err < 0)
            return err;
        a->needs_dir_sync = true;
    }
    a->needs_sync = true;
    return fs->append(a->out, bytes_of(c->data + (size_t)c->written * PAGE_BYTES,
                                       (size_t)(n - c->written) * PAGE_BYTES));
}

/* With `lock`, which it drops meanwhile. */
static int write_chunk(struct pages *p, struct chunk *c)
{
    struct appender *a = &p->appender;
    const bool is_complete = c != a->tail, ends_file = is_complete && c->ends_file;
    const uint32_t n = c->n;
    pthread_mutex_unlock(&p->lock);
    int err = append(p, c, n);
    if (err == 0 && ends_file) {
        err = sync_out(p);
        p->config.files->close(TAKE(a->out));
    }
    pthread_mutex_lock(&p->lock);
    if (err < 0)
        return err;
    a->unwritten -= n - c->written;
    c->written = n;
    c->file->written = c->first + n;
    c->file->is_open = !ends_file;
    if (is_complete) {
        g_queue_unlink(&a->chunks, &c->link);
        chunk_destroy(a->spare);
        a->spare = c;
    }
    return 0;
}

/* Writes the complete chunks that there are now. With `sync` also the tail, and syncs. */
static int drain(struct pages *p, bool sync)
{
    struct appender *a = &p->appender;
    pthread_mutex_lock(&p->disk_lock);
    int err = a->err;
    if (err == 0 && p->has_maps && !a->has_format) {
        err = p->tables->ops->require_pages(p->tables);
        a->has_format = err == 0;
    }
    pthread_mutex_lock(&p->lock);
    for (guint left = a->chunks.length - (a->tail && !sync); err == 0 && left > 0; left--)
        err = a->is_stopped && !sync ? -ERR_STOPPED : write_chunk(p, g_queue_peek_head(&a->chunks));
    pthread_mutex_unlock(&p->lock);
    if (err == 0 && sync)
        err = sync_out(p);
    if (err < 0 && err != -ERR_STOPPED) {
        err = err == -ERR_NO_SPACE || err_is_lack(err) ? err : -ERR_IO;
        a->err = err;
    }
    pthread_mutex_unlock(&p->disk_lock);
    return err;
}

int appender_sync(struct pages *p)
{
    return drain(p, true);
}

static int pass_barrier(struct store_barrier *b)
{
    return appender_sync(container_of(b, struct pages, appender.barrier));
}

/* --- the thread ------------------------------------------------------------------------------- */

/* With `lock`. A full disk fails the store, so pages wait for a flush, which begins only with room. */
static bool has_work(const struct pages *p)
{
    const struct appender *a = &p->appender;
    return a->chunks.length > (a->tail != NULL) && a->err == 0 &&
           (!p->store.short_of_room || a->unwritten >= HELD_PAGES);
}

static void *work(void *arg)
{
    struct pages *p = arg;
    pthread_mutex_lock(&p->lock);
    while (!p->appender.is_stopped) {
        if (!has_work(p)) {
            pthread_cond_wait(&p->appender.has_work, &p->lock);
            continue;
        }
        pthread_mutex_unlock(&p->lock);
        (void)drain(p, false); /* the next batch or flush reports an error */
        pthread_mutex_lock(&p->lock);
    }
    pthread_mutex_unlock(&p->lock);
    return NULL;
}

void appender_kick(struct pages *p)
{
    struct appender *a = &p->appender;
    pthread_mutex_lock(&p->lock);
    const bool is_due = has_work(p);
    if (is_due && p->config.has_threads && !a->has_thread)
        a->has_thread = thread_start_masked(&a->thread, work, p) == 0;
    const bool writes_here = is_due && (!a->has_thread || a->unwritten >= BUFFER_PAGES);
    if (is_due)
        pthread_cond_signal(&a->has_work);
    pthread_mutex_unlock(&p->lock);
    if (writes_here)
        (void)drain(p, false);
}

bool appender_is_behind(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    const bool is_behind = p->appender.unwritten >= BEHIND_PAGES && p->appender.err == 0;
    pthread_mutex_unlock(&p->lock);
    return is_behind;
}

/* --- the buffer ------------------------------------------------------------------------------- */

static struct page_file *begin_file(struct pages *p)
{
    struct page_file *f = file_add(p, p->next_id);
    f->is_open = true;
    f->first_batch = p->batch + 1;
    return f;
}

/* Starts a chunk in the open page file, or in a new one if that is full. The caller holds
 * p->lock. */
static void begin_chunk(struct pages *p)
{
    struct appender *a = &p->appender;
    const uint32_t file_pages = files_pages_each(p);
    const bool goes_on = a->tail && a->tail->file->size < file_pages;
    struct page_file *f = goes_on ? a->tail->file : begin_file(p);
    struct chunk *c = a->spare ? TAKE(a->spare) : g_new0(struct chunk, 1);
    if (a->tail)
        a->tail->ends_file = !goes_on;
    *c = (struct chunk){
        .link.data = c,
        .file = f,
        .first = f->size,
        .room = MIN(CHUNK_PAGES, file_pages - f->size),
        .data = c->data ? c->data : g_malloc((size_t)CHUNK_PAGES * PAGE_BYTES),
    };
    g_queue_push_tail_link(&a->chunks, &c->link);
    a->tail = c;
}

struct page_place appender_add(struct pages *p, const uint8_t *contents)
{
    struct appender *a = &p->appender;
    if (!a->tail || a->tail->n == a->tail->room) {
        pthread_mutex_lock(&p->lock);
        begin_chunk(p);
        pthread_mutex_unlock(&p->lock);
    }
    struct chunk *c = a->tail;
    const struct page_place at = {c->file->id, c->first + c->n};
    memcpy(c->data + (size_t)c->n * PAGE_BYTES, contents, PAGE_BYTES);
    pthread_mutex_lock(&p->lock);
    c->n++;
    a->unwritten++;
    file_grow(p, c->file, at.page + 1);
    pthread_mutex_unlock(&p->lock);
    return at;
}

void appender_close_file(struct pages *p)
{
    pthread_mutex_lock(&p->lock);
    if (p->appender.tail)
        TAKE(p->appender.tail)->ends_file = true;
    pthread_mutex_unlock(&p->lock);
}

bool appender_is_at(const struct pages *p, const struct page_file *f)
{
    return p->appender.tail && p->appender.tail->file == f;
}

bool appender_read(const struct pages *p, struct page_place at, uint8_t *to)
{
    for (const GList *l = p->appender.chunks.tail; l; l = l->prev) {
        const struct chunk *c = l->data;
        if (c->file->id != at.file || at.page < c->first || at.page >= c->first + c->n)
            continue;
        memcpy(to, c->data + (size_t)(at.page - c->first) * PAGE_BYTES, PAGE_BYTES);
        return true;
    }
    return false;
}

/* --- life ------------------------------------------------------------------------------------- */

void appender_init(struct pages *p)
{
    p->appender.barrier.sync = pass_barrier;
    pthread_cond_init(&p->appender.has_work, NULL);
}

void appender_stop(struct pages *p)
{
    struct appender *a = &p->appender;
    pthread_mutex_lock(&p->lock);
    a->is_stopped = true;
    pthread_cond_signal(&a->has_work);
    pthread_mutex_unlock(&p->lock);
    if (a->has_thread)
        pthread_join(a->thread, NULL);
}

void appender_finish(struct pages *p)
{
    struct appender *a = &p->appender;
    GList *l;
    while ((l = g_queue_pop_head_link(&a->chunks)) != NULL)
        chunk_destroy(l->data);
    chunk_destroy(a->spare);
    if (a->out)
        p->config.files->close(a->out);
    pthread_cond_destroy(&a->has_work);
}
