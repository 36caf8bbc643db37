/* SPDX-License-Identifier: Apache-2.0 */
/* The four kinds of items: whether the caches lack one, which keys it has, and how it is cached. */
#include "fs/prefetch/prefetch_impl.h"

#include "cluster/base/clock.h"

#define NAMES_PER_CREDIT 128
#define NAME_BYTES       64 /* of a typical directory entry in a reply */

/* Unlike cache_inode, this does not count as a use of the row. */
static bool peek_row(struct volume *v, uint64_t now_ns, fs_ino ino, struct inode *ret)
{
    uint64_t stamp;
    return cache_valid_until(v->cache, now_ns, ino, ret, &stamp) != 0;
}

/* --- listings: the next page of a directory --------------------------------------------------- */

static bool prepare_listing(struct volume *v, uint64_t now_ns, struct item *item)
{
    const uint64_t after = cache_list_end(v->cache, now_ns, item->ino);
    uint64_t names = NAMES_PER_CREDIT;
    struct inode dir;
    if (after == UINT64_MAX)
        return false;
    if (cache_inode(v->cache, now_ns, item->ino, NULL, &dir) != CACHED_NOT)
        names = MAX(dir.entries, 1);
    else if (after)
        return false; /* it may be too large for the cache */
    if (names > CACHE_NAMES_MAX)
        return false;
    names = MIN(names, SCAN_ENTRIES_MAX);
    item->ask = cache_ask_list(v->cache, item->ino);
    item->reads = 1;
    item->bytes = (unsigned)names * NAME_BYTES;
    item->surcharge = (unsigned)(names - 1) / NAMES_PER_CREDIT;
    item->page.after = after;
    item->page.limit = MIN((item->surcharge + 1) * NAMES_PER_CREDIT + 1, SCAN_ENTRIES_MAX);
    return true;
}

static void read_listing(struct volume *v UNUSED, const struct item *item, struct txn *t)
{
    struct key lo, hi;
    range_dentries(item->ino, item->page.after, &lo, &hi);
    txn_scan(t, key_view(&lo), key_view(&hi), item->page.limit, false);
}

static bool parse_name(const struct kv_pair *pair, struct arena *a, struct cache_name *name)
{
    struct bytes text;
    if (key_parse_dentry(pair->key, &name->hash, &text) ||
        dentry_decode(pair->value, &name->ino, &name->type))
        return false;
    char *copy = arena_alloc(a, text.n + 1);
    memcpy(copy, text.p, text.n);
    copy[text.n] = '\0';
    name->name = copy;
    return true;
}

static void store_listing(struct volume *v, const struct item *item, const struct kv_result *scan,
                          struct promise promise)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache_name *names = arena_array(&a, scan->n_pairs + 1, sizeof(*names));
    struct cache_page page = {item->page.after, UINT64_MAX, names, scan->n_pairs};
    for (uint32_t i = 0; i < scan->n_pairs; i++)
        if (!parse_name(&scan->pairs[i], &a, &names[i]))
            return;
    if (scan->more) { /* the last hash may have further names */
        while (page.n > 0 && names[page.n - 1].hash == names[scan->n_pairs - 1].hash)
            page.n--;
        if (page.n == 0)
            return;
        page.last = names[page.n - 1].hash;
    }
    cache_put_page(v->cache, item->ask, promise, clock_boot_ns(), item->ino, &page);
}

/* --- inodes ----------------------------------------------------------------------------------- */

static bool prepare_inode(struct volume *v, uint64_t now_ns, struct item *item)
{
    struct inode n;
    if (peek_row(v, now_ns, item->ino, &n))
        return false;
    item->ask = cache_ask_inode(v->cache, item->ino);
    item->reads = 1;
    item->bytes = INODE_SIZE;
    return true;
}

static void read_inode(struct volume *v UNUSED, const struct item *item, struct txn *t)
{
    txn_get(t, KEY(key_inode(item->ino)));
}

static void store_inode(struct volume *v, const struct item *item, const struct kv_result *row,
                        struct promise promise)
{
    struct inode n;
    if (row->version && inode_decode(item->ino, row->value, &n) == 0)
        cache_offer_inode(v->cache, item->ask, promise, clock_boot_ns(), &n);
}

/* --- contents: the row, then the blocks that lie beside it ------------------------------------ */

static bool prepare_contents(struct volume *v, uint64_t now_ns, struct item *item)
{
    struct inode n;
    if (!peek_row(v, now_ns, item->ino, &n) || !contents_are_wanted(v, &n))
        return false;
    item->reads = 1 + (unsigned)((n.size + FS_BLOCK - 1) / FS_BLOCK);
    item->bytes = INODE_SIZE + (unsigned)n.size;
    item->contents.id = inode_content_id(&n);
    item->contents.version = n.data_version;
    item->contents.size = n.size;
    return true;
}

static void read_contents(struct volume *v, const struct item *item, struct txn *t)
{
    const struct content content = content_default(item->contents.id);
    txn_get_part(t, KEY(key_inode(item->ino)), 0, INODE_SIZE);
    for (uint64_t off = 0; off < item->contents.size; off += FS_BLOCK)
        txn_get_part(t, KEY(schema_block_key(content, off / FS_BLOCK, v->shards)), 0,
                     MIN(FS_BLOCK, item->contents.size - off));
}

static void store_contents(struct volume *v, const struct item *item,
                           const struct kv_result *results, struct promise promise UNUSED)
{
    struct bytes blocks[BLOCKS_WITH_INODE] = {0};
    struct inode n;
    if (!results[0].version || inode_decode(item->ino, results[0].value, &n) ||
        inode_content_id(&n) != item->contents.id || n.data_version != item->contents.version ||
        n.size != item->contents.size)
        return;
    for (unsigned i = 1; i < item->reads; i++)
        blocks[i - 1] = results[i].value;
    contents_offer(v, &n, blocks);
}

/* --- extended attributes: only whether there are any ------------------------------------------ */

static bool prepare_xattrs(struct volume *v, uint64_t now_ns, struct item *item)
{
    item->reads = 1;
    item->bytes = NAME_BYTES;
    item->row_serial = cache_ask_xattrs(v->cache, now_ns, item->ino);
    return item->row_serial != 0;
}

static void read_xattrs(struct volume *v, const struct item *item, struct txn *t)
{
    struct key lo, hi;
    range_xattrs(item->ino, &lo, &hi);
    txn_keys(t, key_view(&lo), key_view(&hi), 1);
}

static void store_xattrs(struct volume *v, const struct item *item, const struct kv_result *scan,
                         struct promise promise UNUSED)
{
    cache_put_xattrs(v->cache, item->row_serial, clock_boot_ns(), item->ino,
                     scan->n_pairs > 0 || scan->more);
}

const struct item_ops item_ops[ITEM_KINDS] = {
    [ITEM_LISTING] = {S_IFDIR, true, prepare_listing, read_listing, store_listing},
    [ITEM_INODE] = {0, true, prepare_inode, read_inode, store_inode},
    [ITEM_CONTENTS] = {S_IFREG, false, prepare_contents, read_contents, store_contents},
    [ITEM_XATTRS] = {0, false, prepare_xattrs, read_xattrs, store_xattrs},
};
