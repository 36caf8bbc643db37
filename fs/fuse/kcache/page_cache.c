/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_cache.c - which data version the kernel's pages of a file hold. The data version rises with each
 * change of the contents. Size and mtime prove nothing, since `touch -r` sets them back.
 *
 * At open, the kernel drops all pages unless the reply has FOPEN_KEEP_CACHE:
 *
 * - An open that drops the pages records the version. Pages read later hold that version or a newer one. So
 *   while the file still has that version, further opens may keep them.
 * - Past the first FS_INODE_STRIPE bytes, blocks change before the version does. So a large file also needs
 *   a lease on its blocks, taken before the kernel reads them.
 * - A write of this mount can be lost from the write-back buffer and still be in the pages. So it clears
 *   the record.
 * - The pages are dropped when the opening process applies the reply. No other open may rely on that until
 *   a request has arrived with the new handle.
 *
 * While the file is open, its pages become stale in four ways, and invalidate.c drops them:
 *
 * - Another mount changes it. This mount's own writes are in the pages already, so a commit advances the
 *   pages' version; but only from that very version, since another mount may have written in between.
 * - A write races with a read. The kernel has the new bytes in a page before it sends the WRITE. If it drops
 *   the page just then, another thread can read the old bytes into it, and they stay after write(2) returns.
 *   The kernel does not report dropped pages, so every such read counts. Reads from before the reply to the
 *   previous write are harmless: the kernel writes a file one call at a time, and waits for pages being read.
 * - A direct write overwrites what they hold. Before Linux 6.6 only a new mtime would drop them, and the next
 *   write can make the kernel discard that reply. For one that extends the file, see eof_page.h.
 * - What this mount wrote is rolled back.
 */
#include "fs/fuse/kcache/kcache_impl.h"

#include "cluster/base/clock.h"

/* The lease of a larger file covers many shards, and a writer waits for a recall in each. So if its leases keep
 * failing or being recalled, as those of a busy disk image do, opens ask for one only after a pause. */
#define CHEAP_LEASE_MAX   MIB(1024)
#define UNUSED_LEASES_MAX 3
#define LEASE_PAUSE_S     10

/* --- open and close --------------------------------------------------------------------------- */

void page_cache_open(struct kcache *k, fs_ino ino, bool readable, struct page_handle *ret)
{
    struct volume_data now = {0};
    struct bucket *b = bucket_lock(k, ino);
    struct inode_entry *e = entry_get(b, ino, true);

    if (!e->open) {
        e->open = g_new0(struct open_pages, 1);
        e->open->eof = eof_page_create(ino);
        e->open->size_set_ns = clock_mono_ns();
        mtime_mask_init(e);
    }
    struct open_pages *o = e->open;
    o->handles++;
    if (!o->has_version) { /* read only now, so that no event between the two is missed */
        bucket_unlock(b);
        (void)volume_get_data(k->volume, ino, &now);
        pthread_mutex_lock(&b->lock);
    }
    if (!o->has_version)
        o->version = MAX(o->version, now.version);
    o->has_version = true;
    o->mask.forbidden |= now.marked;
    if (readable)
        revalidator_watch(&k->revalidator, e);
    bucket_unlock(b);
    *ret = (struct page_handle){.kcache = k, .entry = e, .eof = o->eof};
}

void page_cache_inherit(struct kcache *k, fs_ino ino, bool readable, struct page_handle *ret)
{
    page_cache_open(k, ino, readable, ret);
    eof_page_assume(ret->eof, 0);
    struct bucket *b = bucket_lock(k, ino);
    ret->entry->open->ever_cached = true;
    bucket_unlock(b);
    page_cache_track(k, &(struct change){.kind = CHANGE_ROLLED_BACK, .ino = ino});
}

void page_cache_close(struct page_handle *h)
{
    struct inode_entry *e = TAKE(h->entry);

    if (!e)
        return;
    struct bucket *b = bucket_lock(h->kcache, e->ino);
    if (--e->open->handles == 0) {
        revalidator_unwatch(&h->kcache->revalidator, e);
        e->sent.confirmed &= !e->open->mask.written; /* a write discards replies */
        eof_page_unref(e->open->eof);
        g_free(TAKE(e->open));
        (void)bucket_trim(b, BUCKET_ENTRIES);
    }
    bucket_unlock(b);
}

bool page_cache_must_bypass(const struct page_handle *h)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    bool shrunk = h->entry->open->ever_shrunk;
    struct volume_data now;

    bucket_unlock(b);
    return shrunk && volume_get_data(h->kcache->volume, h->entry->ino, &now) && now.written;
}

void page_cache_allow_mapping(struct page_handle *h)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);

    h->entry->open->ever_mappable = true;
    bucket_unlock(b);
}

bool page_cache_may_be_dirty(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock(k, ino);
    const struct open_pages *o = entry_find_open(b, ino);
    const bool may = o && o->ever_mappable && o->ever_cached;

    bucket_unlock(b);
    return may;
}

/* --- FOPEN_KEEP_CACHE ------------------------------------------------------------------------- */

static void set_pages(struct inode_entry *e, struct cached_pages pages)
{
    block_lease_destroy(e->pages.lease);
    pages.unused_leases = e->pages.unused_leases;
    pages.lease_asked_s = e->pages.lease_asked_s;
    e->pages = pages;
}

void page_cache_forget(struct kcache *k, fs_ino ino)
{
    struct bucket *b = bucket_lock_for_change(k, ino);
    struct inode_entry *e = entry_find(b, ino);

    if (e)
        set_pages(e, (struct cached_pages){0});
    bucket_unlock(b);
}

static bool is_current(struct volume *v, const struct cached_pages *p, const struct volume_attr *a)
{
    return p->known && p->version == a->data_version &&
           (a->size <= FS_INODE_STRIPE || block_lease_is_valid(v, p->lease));
}

/* Whether to ask for a block lease. If so, it counts as unused until an open finds it valid. */
static bool admit_lease(struct cached_pages *p, uint64_t size)
{
    const uint32_t now_s = (uint32_t)(clock_mono_ns() / UINT64_C(1000000000));

    if (p->unused_leases < UNUSED_LEASES_MAX)
        p->unused_leases++;
    else if (size > CHEAP_LEASE_MAX && now_s - p->lease_asked_s < LEASE_PAUSE_S)
        return false;
    p->lease_asked_s = now_s;
    return true;
}

bool page_cache_may_keep(struct page_handle *h)
{
    struct kcache *k = h->kcache;
    struct inode_entry *e = h->entry;
    struct block_lease *lease = NULL;
    struct valid_attr now;
    bool valid;
    struct bucket *b = bucket_lock_valid(k, e->ino, &valid, &now);

    bool current = valid && is_current(k->volume, &e->pages, &now.attr);
    if (valid && !current && now.attr.size > FS_INODE_STRIPE) {
        uint64_t version = now.attr.data_version;
        bool asks = admit_lease(&e->pages, now.attr.size);
        bucket_unlock(b);
        lease = asks ? block_lease_create(k->volume, e->ino, now.attr.size) : NULL;
        b = bucket_lock_valid(k, e->ino, &valid, &now);
        valid = valid && lease && now.attr.data_version == version;
        /* If the old lease had only expired, it is valid again. */
        current = valid && is_current(k->volume, &e->pages, &now.attr);
    }
    if (current)
        e->pages.unused_leases = 0;
    if (valid && !current)
        set_pages(e, (struct cached_pages){.known = true,
                                           .version = now.attr.data_version,
                                           .drop_serial = ++b->serial,
                                           .lease = TAKE(lease)});
    h->drop_serial = valid ? e->pages.drop_serial : 0;
    bool keep = current && h->drop_serial == 0;
    if (keep) {
        e->open->ever_cached |= now.attr.size > 0;
        eof_page_assume(h->eof, now.attr.size);
    }
    bucket_unlock(b);
    block_lease_destroy(lease);
    return keep;
}

/* A request has arrived with this handle, so the kernel has applied the reply to its open. */
static void confirm_drop(const struct page_handle *h)
{
    if (h->entry->pages.drop_serial == h->drop_serial)
        h->entry->pages.drop_serial = 0;
}

void page_cache_flush(struct page_handle *h)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);

    confirm_drop(h);
    bucket_unlock(b);
}

/* --- while the file is open ------------------------------------------------------------------- */

void page_cache_track(struct kcache *k, const struct change *change)
{
    struct bucket *b = bucket_lock(k, change->ino);
    struct open_pages *o = entry_find_open(b, change->ino);

    if (o && change->kind == CHANGE_COMMITTED && o->version == change->old_version)
        o->version = change->version;
    if (o && change->kind == CHANGE_OBSERVED) {
        o->file_version = MAX(o->file_version, change->version);
        if (change->shrunk && change->version > o->version)
            o->shrunk = o->ever_shrunk = true;
    }
    if (o && change->kind == CHANGE_ROLLED_BACK) {
        o->stale_serial = ++b->serial;
        o->rolled_back = o->mask.forbidden = true;
    }
    bucket_unlock(b);
}

/* A bit for each block of a range, by its number modulo 64. */
static uint64_t block_bits(uint64_t off, uint64_t n)
{
    uint64_t first = off / FS_BLOCK, count = (off + MAX(n, 1) - 1) / FS_BLOCK - first + 1;
    uint64_t bits = count < 64 ? (UINT64_C(1) << count) - 1 : UINT64_MAX;

    return bits << first % 64 | bits >> (64 - first % 64) % 64;
}

void page_cache_read_begin(struct page_handle *h, struct eof_io *io, uint32_t thread, uint64_t off,
                           uint64_t n)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    struct open_pages *o = h->entry->open;

    confirm_drop(h);
    o->reader = !o->read_blocks || o->reader == thread ? thread : 0;
    o->read_blocks |= block_bits(off, n);
    mtime_mask_fetched(h->entry, n);
    o->ever_cached = true;
    bucket_unlock(b);
    eof_page_read_begin(h->eof, io, off, n);
}

void page_cache_read_end(struct page_handle *h, struct eof_io *io, int64_t done)
{
    eof_page_read_end(h->eof, io, done);
}

void page_cache_direct_begin(struct page_handle *h, struct eof_io *io, uint64_t off, uint64_t n)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);

    h->entry->open->mask.direct_writes++;
    bucket_unlock(b);
    eof_page_write_begin(h->eof, io, off, n);
}

void page_cache_direct_end(struct page_handle *h, struct eof_io *io, int64_t done, bool appended)
{
    bool is_clean = eof_page_write_end(h->eof, io, done, h->kcache->session);
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    struct open_pages *o = h->entry->open;

    o->mask.direct_writes--;
    if (!is_clean || (!appended && o->ever_cached))
        o->stale_serial = ++b->serial;
    bucket_unlock(b);
}

bool page_cache_wrote(struct page_handle *h, uint32_t thread, uint64_t off, uint64_t n)
{
    struct bucket *b = bucket_lock(h->kcache, h->entry->ino);
    struct open_pages *o = h->entry->open;
    bool own = o->reader && o->reader == thread;
    bool raced = !own && (o->read_blocks & block_bits(off, n));

    if (raced)
        o->stale_serial = ++b->serial;
    o->read_blocks = 0;
    o->ever_cached = true;
    bucket_unlock(b);
    return raced;
}
