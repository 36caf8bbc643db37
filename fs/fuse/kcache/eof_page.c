/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/kcache/eof_page.h"

#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache.h"

#define NO_PADDING UINT64_MAX

struct eof_page {
    uint64_t ino;
    _Atomic unsigned refs;

    pthread_mutex_t lock; /* guards what follows; no other is taken under it */
    pthread_cond_t write_ended;
    GQueue reads, writes; /* struct eof_io */
    uint64_t serial;      /* of the latest of them */
    uint64_t padding;     /* the lowest offset of any padding since the last drop began */
    uint64_t old_padding; /* the same for the pages that are being dropped */
    unsigned drops;       /* in progress */
};

struct eof_page *eof_page_create(uint64_t ino)
{
    struct eof_page *p = g_new0(struct eof_page, 1);

    p->ino = ino;
    p->refs = 1;
    p->padding = p->old_padding = NO_PADDING;
    pthread_mutex_init(&p->lock, NULL);
    pthread_cond_init(&p->write_ended, NULL);
    return p;
}

struct eof_page *eof_page_ref(struct eof_page *p)
{
    p->refs++;
    return p;
}

void eof_page_unref(struct eof_page *p)
{
    if (!p || --p->refs > 0)
        return;
    ASSERT(!p->reads.length && !p->writes.length && !p->drops);
    pthread_cond_destroy(&p->write_ended);
    pthread_mutex_destroy(&p->lock);
    g_free(p);
}

/* --- reads ------------------------------------------------------------------------------------ */

void eof_page_assume(struct eof_page *p, uint64_t size)
{
    pthread_mutex_lock(&p->lock);
    p->padding = MIN(p->padding, size);
    pthread_mutex_unlock(&p->lock);
}

static void begin_io(struct eof_page *p, GQueue *queue, struct eof_io *io, uint64_t off, uint64_t n)
{
    pthread_mutex_lock(&p->lock);
    *io = (struct eof_io){.link.data = io, .off = off, .end = off + n, .serial = ++p->serial};
    g_queue_push_tail_link(queue, &io->link);
    pthread_mutex_unlock(&p->lock);
}

void eof_page_read_begin(struct eof_page *p, struct eof_io *io, uint64_t off, uint64_t n)
{
    begin_io(p, &p->reads, io, off, n);
}

void eof_page_read_end(struct eof_page *p, struct eof_io *io, int64_t done)
{
    pthread_mutex_lock(&p->lock);
    g_queue_unlink(&p->reads, &io->link);
    if (done >= 0 && io->off + (uint64_t)done < io->end)
        p->padding = MIN(p->padding, io->off + (uint64_t)done);
    pthread_mutex_unlock(&p->lock);
}

/* With the lock held. A READ of the range that is still in progress may turn out short. */
static bool may_be_padded(const struct eof_page *p, uint64_t off, uint64_t end)
{
    for (const GList *l = p->reads.head; l; l = l->next) {
        const struct eof_io *read = l->data;
        if (read->off < end && off < read->end)
            return true;
    }
    return MIN(p->padding, p->old_padding) < end;
}

bool eof_page_is_below(struct eof_page *p, uint64_t size)
{
    pthread_mutex_lock(&p->lock);
    bool is_below = may_be_padded(p, 0, size);
    pthread_mutex_unlock(&p->lock);
    return is_below;
}

/* --- drops ------------------------------------------------------------------------------------ */

/* With the lock held. The drop must cover all pages from old_padding on. */
static void begin_drop(struct eof_page *p)
{
    p->old_padding = MIN(p->old_padding, p->padding);
    p->padding = NO_PADDING;
    p->drops++;
}

/* With the lock held. */
static void end_drop(struct eof_page *p, bool dropped)
{
    if (!dropped)
        p->padding = MIN(p->padding, p->old_padding);
    if (--p->drops == 0)
        p->old_padding = NO_PADDING;
}

void eof_page_drop_begin(struct eof_page *p)
{
    pthread_mutex_lock(&p->lock);
    begin_drop(p);
    pthread_mutex_unlock(&p->lock);
}

void eof_page_drop_end(struct eof_page *p, bool dropped)
{
    pthread_mutex_lock(&p->lock);
    end_drop(p, dropped);
    pthread_mutex_unlock(&p->lock);
}

/* --- writes ----------------------------------------------------------------------------------- */

void eof_page_write_begin(struct eof_page *p, struct eof_io *io, uint64_t off, uint64_t n)
{
    begin_io(p, &p->writes, io, off, n);
}

/* The drop also raises the size, because it makes the kernel discard the replies that wait for it, and their callers
 * rely on the size that they are shown. No truncation can come in between, since the writer has locked the inode. */
bool eof_page_write_end(struct eof_page *p, struct eof_io *io, int64_t done,
                        struct fuse_session *session)
{
    bool is_clean = true;

    pthread_mutex_lock(&p->lock);
    if (done > 0 && may_be_padded(p, io->off, io->end)) {
        begin_drop(p);
        const struct page_drop drop = {.ino = p->ino,
                                       .from = MIN(io->off, p->old_padding),
                                       .size = MIN(io->end, io->off + (uint64_t)done),
                                       .timeout_ns = EOF_PAGE_WAIT_NS};
        pthread_mutex_unlock(&p->lock);
        is_clean = inval_process_drop_pages(session, drop);
        pthread_mutex_lock(&p->lock);
        end_drop(p, is_clean);
    }
    g_queue_unlink(&p->writes, &io->link);
    pthread_cond_broadcast(&p->write_ended);
    pthread_mutex_unlock(&p->lock);
    return is_clean;
}

/* With the lock held. */
static bool is_drop_due(const struct eof_page *p, uint64_t size, uint64_t last_serial)
{
    for (const GList *l = p->writes.head; l; l = l->next) {
        const struct eof_io *write = l->data;
        if (write->serial <= last_serial && write->off < size &&
            (p->drops || may_be_padded(p, write->off, write->end)))
            return true;
    }
    return false;
}

void eof_page_await_writes(struct eof_page *p, uint64_t size)
{
    const uint64_t until_ns = clock_mono_ns() + EOF_PAGE_WAIT_NS;

    pthread_mutex_lock(&p->lock);
    const uint64_t last_serial = p->serial;
    while (is_drop_due(p, size, last_serial) &&
           cond_wait_until(&p->write_ended, &p->lock, until_ns))
        ;
    pthread_mutex_unlock(&p->lock);
}
