/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/page_order.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/thread.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/schema/schema.h"

#define CANCEL_POLL_MS  50
#define PAST_WRITES_MAX 1024
#define PAST_BYTES_MAX  MIB(16)
#define SHORT_WRITE     (GUEST_IO_MAX / 2) /* a WRITE of fewer bytes is *short* */

struct span {
    uint64_t off, end; /* empty if end is 0 */
};

/* Where a file may have pages that the kernel did not drop for the next direct WRITE. It executes one write(2) of a
 * file at a time, and drops the pages once for each. So only the READs since the previous write(2) count. */
struct file_reads {
    uint64_t ino;
    struct span since_write; /* since the last direct WRITE */
    struct span since_run;   /* since the one before a run of WRITEs that may be one write(2) */
    uint64_t run_end;        /* where such a run would go on; UINT64_MAX: nowhere */
    uint64_t short_writes;   /* since the last READ */
};

struct page_order {
    pthread_mutex_t lock; /* guards what follows, and all turns */
    pthread_cond_t executed;
    GHashTable *files; /* a set of struct file_reads */
    GQueue turns;      /* struct page_turn, oldest first */
    GQueue past; /* the same for direct WRITEs that have ended: copies, followed by their data */
    uint64_t past_bytes;
};

struct page_order *page_order_create(void)
{
    struct page_order *o = g_new0(struct page_order, 1);

    pthread_mutex_init(&o->lock, NULL);
    pthread_cond_init(&o->executed, NULL);
    o->files = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    return o;
}

static void remove_past_write(struct page_order *o, struct page_turn *write)
{
    g_queue_unlink(&o->past, &write->link);
    o->past_bytes -= write->written;
    g_free(write);
}

void page_order_destroy(struct page_order *o)
{
    ASSERT(!o->turns.length);
    while (o->past.head)
        remove_past_write(o, o->past.head->data);
    g_hash_table_unref(o->files);
    pthread_cond_destroy(&o->executed);
    pthread_mutex_destroy(&o->lock);
    g_free(o);
}

/* --- where pages may be stale; static functions need the lock from here on --- */

static void widen(struct span *s, uint64_t off, uint64_t end)
{
    *s = (struct span){s->end ? MIN(s->off, off) : off, MAX(s->end, end)};
}

static void record_read(struct page_order *o, uint64_t ino, uint64_t off, uint64_t end)
{
    struct file_reads *f = g_hash_table_lookup(o->files, &ino);

    if (!f) {
        f = g_new0(struct file_reads, 1);
        f->ino = ino;
        g_hash_table_add(o->files, f);
    }
    widen(&f->since_write, off, end);
    widen(&f->since_run, off, end);
    f->short_writes = 0;
}

static bool may_have_stale_pages(struct page_order *o, const struct page_turn *write)
{
    struct file_reads *f = g_hash_table_lookup(o->files, &write->ino);

    if (!f)
        return false;
    if (write->off != f->run_end)
        f->since_run = f->since_write;
    return f->since_run.off < write->end && write->off < f->since_run.end;
}

static void add_past_write(struct page_order *o, const struct page_turn *write)
{
    struct page_turn *copy = g_malloc(sizeof(*copy) + write->written);

    *copy = *write;
    copy->link = (GList){.data = copy};
    copy->data = memcpy(copy + 1, write->data, write->written);
    g_queue_push_tail_link(&o->past, &copy->link);
    o->past_bytes += copy->written;
    while (o->past.length > PAST_WRITES_MAX || o->past_bytes > PAST_BYTES_MAX)
        remove_past_write(o, o->past.head->data);
}

/* How many short WRITEs of one call another can follow. Each has used up the pages of a request for the pieces of a
 * writev(2), and a piece wastes less than two pages. */
static unsigned short_parts_max(void)
{
    const unsigned pieces_min = MAX(kernel_pages_max((size_t)getpagesize()) / 4u, 1);

    return IOV_MAX / pieces_min;
}

/* Adjacent WRITEs may be parts of one call, until the call that met the last READ must have ended. Without that limit,
 * each small sequential write to a mapped file would cost a drop. */
static void record_write(struct page_order *o, const struct page_turn *write)
{
    struct file_reads *f = g_hash_table_lookup(o->files, &write->ino);

    if (!f)
        return;
    f->since_write = (struct span){0};
    f->short_writes += write->end - write->off < SHORT_WRITE;
    f->run_end = f->short_writes <= short_parts_max() ? write->end : UINT64_MAX;
    if (write->written > 0)
        add_past_write(o, write);
}

static void remove_past_writes_of(struct page_order *o, uint64_t ino)
{
    for (const GList *l = o->past.head, *next; l; l = next) {
        struct page_turn *write = l->data;
        next = l->next;
        if (write->ino == ino)
            remove_past_write(o, write);
    }
}

void page_order_assume(struct page_order *o, uint64_t ino)
{
    pthread_mutex_lock(&o->lock);
    record_read(o, ino, 0, UINT64_MAX);
    pthread_mutex_unlock(&o->lock);
}

void page_order_forget(struct page_order *o, uint64_t ino)
{
    pthread_mutex_lock(&o->lock);
    if (g_hash_table_remove(o->files, &ino))
        remove_past_writes_of(o, ino);
    pthread_mutex_unlock(&o->lock);
}

/* --- pairs of requests --- */

/* One is a direct WRITE, and the other has some of its bytes in a page. */
static bool conflict(const struct page_turn *a, const struct page_turn *b)
{
    return (a->kind == TURN_DIRECT_WRITE) != (b->kind == TURN_DIRECT_WRITE) && a->ino == b->ino &&
           a->off < b->end && b->off < a->end;
}

static bool must_wait(const struct page_turn *t)
{
    for (const GList *l = t->link.prev; l; l = l->prev) {
        const struct page_turn *earlier = l->data;
        if (conflict(earlier, t) && !earlier->is_executed)
            return true;
    }
    return false;
}

static uint64_t next_page(uint64_t at)
{
    return (at / PAGE_ORDER_UNIT + 1) * PAGE_ORDER_UNIT;
}

static bool *is_fresh(struct page_turn *write, uint64_t at)
{
    return &write->is_fresh[at / PAGE_ORDER_UNIT - write->off / PAGE_ORDER_UNIT];
}

/* The kernel reads a page only after the one before it in that place is stored and gone. */
static void mark_fresh(struct page_turn *write, const struct page_turn *read)
{
    const uint64_t end = MIN(write->end, read->end);

    for (uint64_t at = MAX(write->off, read->off); at < end; at = next_page(at))
        *is_fresh(write, at) = true;
}

/* A fresh page stays as it is, because a program may have seen the new bytes there and changed them. */
static void patch_stale_pages(struct page_turn *write, const struct page_turn *pages)
{
    const uint64_t end = MIN(write->off + write->written, pages->end);

    for (uint64_t at = MAX(write->off, pages->off); at < end; at = next_page(at))
        if (!*is_fresh(write, at))
            memcpy(pages->data + (at - pages->off), write->data + (at - write->off),
                   MIN(next_page(at), end) - at);
}

/* --- a request --- */

static enum turn_kind kind_of(const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    if (h->opcode != FUSE_WRITE)
        return kernel_fills_cache(h) ? TURN_PAGE_READ : TURN_NONE;
    if (in->write_flags & FUSE_WRITE_CACHE)
        return TURN_PAGE_WRITE;
    return (in->write_flags & FUSE_WRITE_LOCKOWNER) && !(in->flags & O_APPEND) ? TURN_DIRECT_WRITE
                                                                               : TURN_NONE;
}

/* Before Linux 6.6, a write(2) without O_DIRECT goes through the page cache. */
static bool fills_pages_without_read(const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    return h->opcode == FUSE_WRITE &&
           !(in->write_flags & (FUSE_WRITE_CACHE | FUSE_WRITE_LOCKOWNER));
}

static void meet_earlier_writes(const GQueue *earlier, const struct page_turn *pages)
{
    for (const GList *l = earlier->head; l; l = l->next) {
        if (!conflict(l->data, pages))
            continue;
        if (pages->kind == TURN_PAGE_READ)
            mark_fresh(l->data, pages);
        else
            patch_stale_pages(l->data, pages);
    }
}

static void enter(struct page_order *o, struct page_turn *t)
{
    if (t->kind == TURN_PAGE_READ)
        record_read(o, t->ino, t->off, t->end);
    if (t->kind == TURN_DIRECT_WRITE) {
        t->may_have_stale_pages = may_have_stale_pages(o, t);
    } else {
        meet_earlier_writes(&o->past, t);
        meet_earlier_writes(&o->turns, t);
    }
    g_queue_push_tail_link(&o->turns, &t->link);
}

int page_order_begin(struct page_order *o, struct page_turn *t, struct fuse_in_header *h,
                     const struct client_cancel *cancel)
{
    struct fuse_write_in *in = (void *)(h + 1); /* fuse_read_in begins so, too */
    int r = 0;

    *t = (struct page_turn){.link.data = t, .kind = kind_of(h), .ino = h->nodeid};
    if (fills_pages_without_read(h)) {
        pthread_mutex_lock(&o->lock);
        remove_past_writes_of(o, t->ino);
        pthread_mutex_unlock(&o->lock);
    }
    if (t->kind == TURN_NONE)
        return 0;
    ASSERT(t->kind != TURN_DIRECT_WRITE || in->size <= GUEST_IO_MAX);
    t->off = in->offset;
    t->end = in->offset + in->size;
    t->data = (uint8_t *)(in + 1);
    pthread_mutex_lock(&o->lock);
    enter(o, t);
    while (r == 0 && must_wait(t)) {
        if (t->kind != TURN_PAGE_WRITE && relay_is_cancelled(cancel))
            r = -ERR_CANCELED;
        else
            (void)cond_wait_until(&o->executed, &o->lock, clock_deadline(CANCEL_POLL_MS));
    }
    pthread_mutex_unlock(&o->lock);
    return r;
}

bool page_order_executed(struct page_order *o, struct page_turn *t, int64_t done)
{
    if (t->kind == TURN_NONE)
        return false;
    pthread_mutex_lock(&o->lock);
    t->is_executed = true;
    t->written = MIN((uint64_t)MAX(done, 0), t->end - t->off);
    for (const GList *l = t->link.next; l; l = l->next) {
        const struct page_turn *later = l->data;
        if (!conflict(t, later))
            continue;
        if (later->kind == TURN_PAGE_WRITE)
            patch_stale_pages(t, later);
        pthread_cond_broadcast(&o->executed);
    }
    pthread_mutex_unlock(&o->lock);
    return t->may_have_stale_pages && t->written > 0;
}

void page_order_end(struct page_order *o, struct page_turn *t)
{
    if (t->kind == TURN_NONE)
        return;
    pthread_mutex_lock(&o->lock);
    if (t->kind == TURN_DIRECT_WRITE)
        record_write(o, t);
    g_queue_unlink(&o->turns, &t->link);
    pthread_mutex_unlock(&o->lock);
}
