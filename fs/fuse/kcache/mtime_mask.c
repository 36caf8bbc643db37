/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mtime_mask.c - keeps the pages of an open file across this mount's own writes.
 *
 * The kernel drops all pages when it applies a reply with a new mtime. So while no page is stale, replies are
 * masked: they leave the old mtime in the kernel's inode, and have no timeout, so that each read(2) and stat(2) asks.
 *
 * - A LOOKUP, or a GETATTR with a handle, carries the old mtime. No program sees these replies.
 * - A GETATTR without a handle carries the true one, but follows an invalidation of the attributes. The kernel
 *   then discards the reply, and stat(2) shows it all the same. The kernel also keeps its mode, owners, link count
 *   and size, so those must be right already.
 *
 * In any doubt the reply is an ordinary one, which costs only the pages.
 */
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/linux_version.h"
#include "fs/fuse/kcache/kcache_impl.h"

/* Linux does not promise that stat(2) asks without a handle and shows a discarded reply. Otherwise programs would see
 * an old mtime. Raise the limit, here and in tests/sh/287, only if tests/sh/288 then passes on that kernel. */
#define LINUX_OLDEST LINUX_VERSION(6, 1)
#define LINUX_NEWEST LINUX_VERSION(7, 3)

/* After so many masked replies without a write, it is cheaper to fetch the pages again and allow timeouts. */
#define REPLIES_PER_PAGE 4
#define PAGE_BYTES       KIB(4)

/* Far fewer are allowed once the writes seem to be over. That guess costs all pages, so it is made rarely. */
#define IDLE_NS              UINT64_C(2000000000)
#define PAGES_PER_IDLE_REPLY 4
#define EXPIRY_INTERVAL_NS   UINT64_C(60000000000)

bool mtime_mask_is_supported(unsigned version)
{
    return version >= LINUX_OLDEST && version <= LINUX_NEWEST;
}

static uint64_t pages_of(uint64_t bytes)
{
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

/* --- what the kernel's inode has -------------------------------------------------------------- */

static bool has_same_access(const struct sent_attr *s, const struct volume_attr *a)
{
    return s->mode == a->mode && s->uid == a->uid && s->gid == a->gid && s->nlink == a->nlink;
}

static void record(struct inode_entry *e, enum attr_reply kind, const struct volume_attr *a)
{
    struct sent_attr *s = &e->sent;
    const bool same_access = has_same_access(s, a);

    if (e->open) {
        struct mtime_mask *m = &e->open->mask;
        m->needs_replies |= !same_access;
        m->drop_is_due &= kind == REPLY_SETATTR || a->mtime_ns == s->mtime_ns;
        m->size_max = MAX(m->size_max, a->size);
        if (kind == REPLY_SETATTR) /* the kernel never discards it */
            m->size_min = m->size_max = a->size;
    }
    if (kind != REPLY_SETATTR && a->mtime_ns != s->mtime_ns)
        s->fetched_pages = 0;
    /* The kernel may discard the first reply with other values for a concurrent one with the old values. */
    s->confirmed =
        !s->mode || (same_access && s->size == a->size) || clock_mono_ns() < e->attr.until_ns;
    s->mtime_ns = a->mtime_ns;
    s->size = a->size;
    s->mode = a->mode;
    s->uid = a->uid;
    s->gid = a->gid;
    s->nlink = a->nlink;
}

void mtime_mask_record(struct kcache *k, uint64_t node, enum attr_reply kind,
                       const struct volume_attr *a)
{
    if (!k->masks_mtime || !S_ISREG(a->mode))
        return;
    if (node != a->ino) { /* an alias has its own pages */
        mtime_mask_forbid(k, a->ino);
        return;
    }
    struct bucket *b = bucket_lock(k, a->ino);
    struct inode_entry *e = entry_get(b, a->ino, false);
    if (e)
        record(e, kind, a);
    bucket_unlock(b);
}

void mtime_mask_forbid(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    struct open_pages *o = entry_find_open(b, ino);

    if (o)
        o->mask.forbidden = true;
    bucket_unlock(b);
}

void mtime_mask_init(struct inode_entry *e)
{
    e->open->mask = (struct mtime_mask){
        .needs_replies = !e->sent.confirmed, .size_min = e->sent.size, .size_max = e->sent.size};
}

void mtime_mask_opened(struct page_handle *h, bool keeps_pages, bool truncates)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    struct open_pages *o = h->entry->open;

    if (!keeps_pages)
        h->entry->sent.fetched_pages = 0;
    if (truncates) {
        o->mask.size_min = o->mask.size_max = 0;
        o->mask.forbidden |= o->handles > 1; /* the kernel does not order it with their writes */
    }
    bucket_unlock(b);
}

void mtime_mask_fetched(struct inode_entry *e, uint64_t bytes)
{
    e->sent.fetched_pages = (uint32_t)MIN(e->sent.fetched_pages + pages_of(bytes), UINT32_MAX);
}

void mtime_mask_dropped(struct inode_entry *e, uint64_t size)
{
    struct mtime_mask *m = &e->open->mask;

    e->sent.fetched_pages = 0;
    m->size_min = MAX(m->size_min, size);
    m->size_max = MAX(m->size_max, size);
}

void mtime_mask_wrote(struct page_handle *h, uint32_t thread, uint64_t off, uint64_t n)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    struct mtime_mask *m = &h->entry->open->mask;

    m->written = true;
    m->expired = false;
    m->replies = m->idle_replies = 0;
    m->idle_ns = clock_mono_ns() + IDLE_NS;
    /* A mapping may have stored bytes beyond the old end, where the hole must read as zeros. */
    m->drop_is_due |= off > m->size_min && m->size_min % (uint64_t)getpagesize() != 0;
    if (off + n > m->size_min) {
        m->size_min = off + n;
        m->size_max = MAX(m->size_max, m->size_min);
        m->extender = thread;
        m->extended_ns = clock_mono_ns();
    }
    bucket_unlock(b);
}

/* --- replies ---------------------------------------------------------------------------------- */

/* sendfile(2) and the NFS server read without asking, so the stat that shows a change must drop its stale pages. */
static bool has_current_pages(const struct open_pages *o, const struct volume_attr *a)
{
    return !pages_are_stale(o) && a->data_version <= o->version && !o->ever_shrunk &&
           !o->mask.direct_writes && !o->mask.drop_is_due;
}

static uint64_t cached_pages(const struct inode_entry *e, const struct volume_attr *a)
{
    return MIN(e->sent.fetched_pages, pages_of(a->size));
}

static bool may_mask(const struct inode_entry *e, const struct volume_attr *a)
{
    if (!e || !e->open || !e->sent.mode || a->mtime_ns == e->sent.mtime_ns)
        return false;
    const struct mtime_mask *m = &e->open->mask;
    return m->written && !m->forbidden && !m->expired && has_current_pages(e->open, a) &&
           m->replies < REPLIES_PER_PAGE * cached_pages(e, a) && !e->attr.invalidating &&
           clock_mono_ns() >= e->attr.until_ns;
}

/* With too small a size in the kernel, a mapping of what stat(2) has shown would give SIGBUS. */
static bool may_discard(const struct inode_entry *e, uint32_t thread, const struct volume_attr *a)
{
    const struct mtime_mask *m = &e->open->mask;
    const bool is_extended =
        (thread && thread == m->extender) || clock_mono_ns() >= m->extended_ns + KERNEL_DELAY_NS;

    return !m->needs_replies && has_same_access(&e->sent, a) && is_extended &&
           a->size == m->size_min && a->size == m->size_max;
}

static bool should_expire(const struct inode_entry *e, const struct volume_attr *a)
{
    const struct mtime_mask *m = &e->open->mask;

    return m->idle_replies >= MAX(cached_pages(e, a) / PAGES_PER_IDLE_REPLY, 1U) &&
           clock_mono_ns() >= m->next_expiry_ns;
}

/* attr_cache.c takes earlier replies as applied, so its count starts again. */
static void count_masked(struct inode_entry *e)
{
    struct mtime_mask *m = &e->open->mask;

    m->replies++;
    m->idle_replies += clock_mono_ns() >= m->idle_ns;
    e->attr.stamp = 0;
    e->attr.only = false;
}

/* The notification also discards other replies in flight. None of those can revoke a permission: the attributes
 * are valid, and their next change waits for the bucket's lock.
 *
 * The last reply of an expiring mask is always discarded. The kernel then has no ACL, and can do without any later
 * reply with these attributes as well. So the next one may have a timeout, instead of thousands going without. */
static bool discard_reply(struct kcache *k, uint32_t thread, bool is_last, struct volume_attr *a)
{
    struct valid_attr now;
    bool is_valid;
    struct bucket *b = bucket_lock_valid(k, a->ino, &is_valid, &now);
    struct inode_entry *e = entry_find(b, a->ino);
    const bool masks = is_valid && may_mask(e, &now.attr) && may_discard(e, thread, &now.attr) &&
                       attr_cache_notify(k, a->ino) == 0;

    if (masks) {
        count_masked(e);
        *a = now.attr;
    }
    if (masks && is_last)
        attr_cache_skip_repeats(e, &now);
    if (is_last && e && e->open) {
        e->open->mask.expired = true;
        e->open->mask.next_expiry_ns = clock_mono_ns() + EXPIRY_INTERVAL_NS;
    }
    bucket_unlock(b);
    return masks;
}

bool mtime_mask_apply(struct kcache *k, enum attr_reply kind, uint32_t thread,
                      struct volume_attr *a)
{
    if (!k->masks_mtime || !S_ISREG(a->mode) || (kind != REPLY_UNSEEN && kind != REPLY_STAT))
        return false;
    struct bucket *b = bucket_lock(k, a->ino);
    struct inode_entry *e = entry_find(b, a->ino);
    const bool masks = may_mask(e, a);
    const bool is_last = masks && should_expire(e, a);
    const bool discards = kind == REPLY_STAT || is_last;

    if (masks && !discards) {
        a->mtime_ns = e->sent.mtime_ns;
        record(e, kind, a);
        count_masked(e);
    }
    bucket_unlock(b);
    return masks && (!discards || discard_reply(k, thread, is_last, a));
}
