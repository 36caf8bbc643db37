/* SPDX-License-Identifier: Apache-2.0 */
/*
 * invalidate.c - drops the stale pages of an open file.
 *
 * Before each read(2) the kernel asks for the file's size and mtime, and drops its pages if they have
 * changed. But it discards the reply if another process on this mount writes to the file at that moment, or
 * applies a reply of its own, which may be older. It would then read the old pages, up to the old end.
 *
 * An invalidation waits for pages that are being read, and so for other workers. INVALIDATIONS_MAX leaves
 * enough of those free.
 */
#include <poll.h>
#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define INVALIDATIONS_MAX 100
#define CANCEL_POLL_NS    UINT64_C(50000000)

static bool is_size_current(const struct page_drop *drop)
{
    struct bucket *b = bucket_lock(drop->owner, drop->ino);
    const struct open_pages *o = entry_find_open(b, drop->ino);
    const bool is_current = o && o->size_set_ns < drop->size_ns;

    bucket_unlock(b);
    return is_current;
}

void invalidate_before_size_is_set(struct kcache *k, fs_ino ino, uint64_t size)
{
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);

    if (o)
        o->size_set_ns = clock_mono_ns();
    bucket_unlock(b);
    inval_process_await_raises(ino, size);
}

static void drop_if_stale(struct kcache *k, fs_ino ino, uint64_t timeout_ns, bool is_parked)
{
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);
    bool stale = o && pages_are_stale(o);
    uint64_t version = o ? o->file_version : 0, serial = b->serial;
    /* The kernel knows the size after its own writes. Raising it then could undo a truncation. */
    bool grows = stale && (o->file_version > o->version || o->rolled_back);
    struct eof_page *eof CLEANUP(eof_page_unref) = stale ? eof_page_ref(o->eof) : NULL;
    struct volume_data now;

    bucket_unlock(b);
    if (!stale)
        return;
    const uint64_t size_ns = clock_mono_ns();
    if (!volume_get_data(k->volume, ino, &now))
        return;
    const struct page_drop drop = {.ino = ino,
                                   .size = grows ? now.size : 0,
                                   .timeout_ns = timeout_ns,
                                   .is_size_current = is_size_current,
                                   .owner = k,
                                   .size_ns = size_ns};
    eof_page_drop_begin(eof);
    bool dropped = (is_parked || ++k->page_invalidations <= INVALIDATIONS_MAX) &&
                   inval_process_drop_pages(k->session, drop);
    k->page_invalidations -= !is_parked;
    eof_page_drop_end(eof, dropped);
    if (!dropped)
        return;
    b = bucket_lock(k, ino);
    o = entry_find_open(b, ino);
    /* After a truncation the file stays stale, because the other mount's change may be the later one. */
    if (o && (!drop.size || o->size_set_ns < size_ns)) {
        o->version = MAX(o->version, version);
        mtime_mask_dropped(entry_find(b, ino), drop.size);
        if (o->stale_serial <= serial) {
            o->stale_serial = 0;
            o->rolled_back = false;
        }
    }
    bucket_unlock(b);
}

void invalidate_stale_pages(struct kcache *k, fs_ino ino)
{
    drop_if_stale(k, ino, 0, false);
}

bool invalidate_is_due(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    const struct open_pages *o = entry_find_open(b, ino);
    const bool is_due = o && pages_are_stale(o);

    bucket_unlock(b);
    return is_due;
}

void invalidate_for_lock(struct kcache *k, fs_ino ino)
{
    drop_if_stale(k, ino, 0, true);
}

/* The kernel would wait for the same pages when it applies the reply, so a LOOKUP holds its directory no longer
 * for this. A file that was shortened is left to the reply, which a drop would discard. */
void invalidate_before_growth(struct kcache *k, const struct volume_attr *a)
{
    struct bucket *b = bucket_lock(k, a->ino);
    const struct open_pages *o = entry_find_open(b, a->ino);
    struct eof_page *eof CLEANUP(eof_page_unref) = o ? eof_page_ref(o->eof) : NULL;
    bool changed_elsewhere = o && o->file_version > o->version && !o->ever_shrunk;

    bucket_unlock(b);
    if (changed_elsewhere && eof_page_is_below(eof, a->size))
        drop_if_stale(k, a->ino, EOF_PAGE_WAIT_NS, false);
    else if (eof)
        eof_page_await_writes(eof, a->size);
}

static bool is_interrupted(void)
{
    const struct client_cancel *cancel = volume_cancel();

    return cancel && poll(&(struct pollfd){.fd = cancel->fd, .events = POLLIN}, 1, 0) > 0;
}

/* With the bucket locked. False: the request was interrupted. */
static bool wait_a_moment(struct bucket *b)
{
    return cond_wait_until(&b->changed, &b->lock, clock_mono_ns() + CANCEL_POLL_NS) ||
           !is_interrupted();
}

/* Whether another mount has shortened the file since the last call. */
static bool take_shrunk(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);

    if (o)
        o->attr_requested = true;
    /* The revalidator's invalidation could discard the reply, and the read would use the pages left. */
    for (bool waits = true; waits && o && o->shrunk && o->invalidating; o = entry_find_open(b, ino))
        waits = wait_a_moment(b);
    bool shrunk = o && o->shrunk;
    if (shrunk)
        o->shrunk = false;
    bucket_unlock(b);
    return shrunk;
}

/* Only a reply can give the kernel a smaller size, and an invalidation would discard it. So then the reply
 * gets an mtime that the kernel cannot have yet, which makes it drop the pages even if it knew the size. */
bool invalidate_before_read(struct kcache *k, struct volume_attr *a)
{
    if (!take_shrunk(k, a->ino)) {
        invalidate_stale_pages(k, a->ino);
        return true;
    }
    a->mtime_ns = clock_wall_ns();
    return false;
}
