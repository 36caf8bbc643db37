/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pages.c - the versions of files, and the pages that the kernel has fetched of them.
 *
 * A guest's kernel drops a file's pages at each open, so each start of a program would fetch it again. Exactly what the
 * kernel asks for is fetched and kept, so random access costs no further bytes.
 *
 * Invariant: a file's pages were fetched after the node had told its tag. So they are right whenever it tells that again.
 */
#include "cluster/base/clock.h"
#include "fs/fuse/relay/cache_impl.h"
#include "fs/schema/schema.h"

#define PAGE      ((uint64_t)KIB(4)) /* larger pages of the kernel are multiples */
#define FILES_MAX 4096
#define SKIPS_MAX 63
#define IDLE_NS   UINT64_C(600000000000)

struct kept_file {
    uint64_t ino;
    GList link;
    uint64_t used_ns;
    struct file_version version;
    struct lease lease;
    GHashTable *pages; /* a set of struct kept_page */
    /* While a file keeps changing, asking for its version only adds messages. So many READs go straight to the node,
     * now and after the next such failure. */
    unsigned skips, next_skips;
};

struct kept_page {
    uint64_t index;
    struct kept_file *file;
    GList link;
    uint8_t data[PAGE]; /* up to the file's size */
};

struct pages {
    GHashTable *files;         /* a set of struct kept_file */
    GQueue file_lru, page_lru; /* most recently used first */
};

/* --- the table --- */

static void file_destroy(void *file)
{
    g_hash_table_unref(((struct kept_file *)file)->pages);
    g_free(file);
}

struct pages *pages_create(void)
{
    struct pages *all = g_new0(struct pages, 1);

    all->files = g_hash_table_new_full(ino_hash, g_int64_equal, file_destroy, NULL);
    return all;
}

void pages_destroy(struct pages *all)
{
    g_hash_table_unref(all->files);
    g_free(all);
}

static gboolean unlink_page(gpointer page, gpointer value UNUSED, gpointer all)
{
    g_queue_unlink(&((struct pages *)all)->page_lru, &((struct kept_page *)page)->link);
    return TRUE;
}

static void drop_pages(struct pages *all, struct kept_file *f)
{
    g_hash_table_foreach_remove(f->pages, unlink_page, all);
}

static void drop_oldest_file(struct pages *all)
{
    struct kept_file *f = g_queue_pop_tail_link(&all->file_lru)->data;

    drop_pages(all, f);
    g_hash_table_remove(all->files, f);
}

/* It adds one that is new. */
static struct kept_file *use_file(struct pages *all, uint64_t ino)
{
    struct kept_file *f = g_hash_table_lookup(all->files, &ino);

    if (f) {
        g_queue_unlink(&all->file_lru, &f->link);
    } else {
        if (all->file_lru.length == FILES_MAX)
            drop_oldest_file(all);
        f = g_new0(struct kept_file, 1);
        f->ino = ino;
        f->link.data = f;
        f->pages = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        g_hash_table_add(all->files, f);
    }
    g_queue_push_head_link(&all->file_lru, &f->link);
    f->used_ns = clock_boot_ns();
    return f;
}

/* It adds one that is new. The oldest page is reused, because fresh memory is slow to touch. */
static struct kept_page *use_page(struct pages *all, struct kept_file *f, uint64_t index)
{
    struct kept_page *p = g_hash_table_lookup(f->pages, &index);

    if (p) {
        g_queue_unlink(&all->page_lru, &p->link);
    } else {
        if (all->page_lru.length < RELAY_PAGES_BYTES / PAGE) {
            p = g_new(struct kept_page, 1);
        } else {
            p = g_queue_pop_tail_link(&all->page_lru)->data;
            g_hash_table_steal(p->file->pages, p);
        }
        p->index = index;
        p->file = f;
        p->link = (GList){.data = p};
        g_hash_table_add(f->pages, p);
    }
    g_queue_push_head_link(&all->page_lru, &p->link);
    return p;
}

bool pages_expire(struct pages *all, uint64_t now_ns)
{
    const guint before = all->page_lru.length;

    while (all->file_lru.tail &&
           ((const struct kept_file *)all->file_lru.tail->data)->used_ns + IDLE_NS <= now_ns)
        drop_oldest_file(all);
    return all->page_lru.length < before;
}

/* --- versions --- */

int file_version_get(struct cache_call *k, enum guest_lease_subject subject,
                     struct file_version *ret)
{
    struct pages *all = k->cache->pages;
    struct kept_file *f = use_file(all, k->head.nodeid);

    if (lease_holds(k->cache, f->lease)) {
        *ret = f->version;
        return 0;
    }
    const struct guest_lease_item ids = {.nodeid = k->head.nodeid};
    uint8_t item[sizeof(ids) + 1] = {0}; /* with an empty name */
    struct guest_lease_out out;
    struct lease lease;
    memcpy(item, &ids, sizeof(ids));
    const int r = cache_ask_for_leases(k, subject, bytes_of(item, sizeof(item)), 1, &out, &lease);
    if (r)
        return r;
    *ret = (struct file_version){out.tag, out.attr.size, out.tag && (out.flags & GUEST_LEASED)};
    if (!out.tag) /* the file may be unchanged all the same */
        return 0;
    f = use_file(all, k->head.nodeid);
    if (f->version.tag != out.tag || f->version.size != out.attr.size)
        drop_pages(all, f);
    f->version = *ret;
    f->lease = ret->was_leased ? lease : (struct lease){0};
    return 0;
}

/* --- READ --- */

/* Of the bytes that the call asks for, those that the file has. */
static size_t length_of(const struct cache_call *k, const struct kept_file *f)
{
    return MIN(k->read.size, f->version.size - MIN(k->read.offset, f->version.size));
}

static bool has_pages(const struct cache_call *k, const struct kept_file *f)
{
    const size_t n = length_of(k, f);

    for (size_t at = 0; at < n; at += PAGE) {
        const uint64_t index = (k->read.offset + at) / PAGE;
        if (!g_hash_table_contains(f->pages, &index))
            return false;
    }
    return n > 0;
}

static void reply_with_pages(struct cache_call *k, struct kept_file *f)
{
    const size_t n = length_of(k, f);
    uint8_t *data = cache_reply(k, 0, n);

    for (size_t at = 0; at < n; at += PAGE)
        memcpy(data + at, use_page(k->cache->pages, f, (k->read.offset + at) / PAGE)->data,
               MIN(PAGE, n - at));
}

/* tag: the file's, from before this call; or 0. */
static int fetch(struct cache_call *k, uint64_t tag)
{
    const int r = cache_pass(k);
    const struct bytes data = cache_result(k);
    struct kept_file *f = use_file(k->cache->pages, k->head.nodeid);

    if (!tag || tag != f->version.tag || data.n != length_of(k, f))
        return r;
    for (size_t at = 0; at < data.n; at += PAGE)
        memcpy(use_page(k->cache->pages, f, (k->read.offset + at) / PAGE)->data, data.p + at,
               MIN(PAGE, data.n - at));
    return r;
}

int pages_read(struct cache_call *k)
{
    struct kept_file *f = use_file(k->cache->pages, k->head.nodeid);
    const uint64_t tag = f->version.tag;
    struct file_version now;

    if (k->read.offset % PAGE || k->read.size % PAGE)
        return cache_pass(k);
    if (f->skips > 0) {
        f->skips--;
        return cache_pass(k);
    }
    if (tag && !has_pages(k, f))
        return fetch(k, tag);
    const int r = file_version_get(k, GUEST_FILE, &now);
    if (r || k->reply)
        return r;
    f = use_file(k->cache->pages, k->head.nodeid);
    if (now.tag && (!tag || tag == now.tag)) {
        f->skips = f->next_skips = 0;
    } else if (f->skips == 0) { /* or concurrent READs would drive it to the limit at once */
        f->skips = f->next_skips;
        f->next_skips = MIN(2 * f->next_skips + 1, SKIPS_MAX);
    }
    if (!now.tag || now.tag != f->version.tag || !has_pages(k, f))
        return fetch(k, now.tag);
    reply_with_pages(k, f);
    return 0;
}
