/* SPDX-License-Identifier: Apache-2.0 */
/*
 * readdir: pages of a scan over the dentries, in the order of their hashes. When groups promise to
 * tell of changes they are kept, for most programs that list a directory look at its files next
 * (fs/prefetch).
 */
#include "fs/tree/tree_impl.h"

#include "cluster/base/clock.h"

#define PAGE     128 /* entries of the first page; older kernels take about so many at a time */
#define GETS     TXN_READS_MAX
#define PAGE_MAX SCAN_ENTRIES_MAX

struct entry {
    char name[FS_NAME_MAX + 1];
    uint64_t hash;
    fs_ino ino;
    uint32_t type;
    bool has_attr;
    struct volume_attr attr;
};

static int parse_entry(const struct kv_pair *p, struct entry *e)
{
    struct bytes name;
    int rc = key_parse_dentry(p->key, &e->hash, &name);
    if (rc == 0)
        rc = dentry_decode(p->value, &e->ino, &e->type);
    if (rc)
        return rc;
    memcpy(e->name, name.p, name.n);
    e->name[name.n] = '\0';
    e->has_attr = false;
    return 0;
}

/* The last hash of a page that was cut may have more entries: leave it to the next page. */
static void cut_page(GArray *page)
{
    unsigned n = page->len;
    uint64_t last = g_array_index(page, struct entry, n - 1).hash;
    while (n > 0 && g_array_index(page, struct entry, n - 1).hash == last)
        n--;
    if (n > 0)
        g_array_set_size(page, n);
}

static int parse_page(const struct kv_result *r, GArray *page)
{
    int rc = 0;
    g_array_set_size(page, r->n_pairs);
    for (uint32_t i = 0; i < r->n_pairs && rc == 0; i++)
        rc = parse_entry(&r->pairs[i], &g_array_index(page, struct entry, i));
    return rc;
}

static int read_page(struct volume *v, fs_ino dir, uint64_t cookie, unsigned limit, GArray *page,
                     bool *ret_more, struct promise *ret_promise)
{
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    struct key lo, hi;
    range_dentries(dir, cookie, &lo, &hi);
    txn_scan(&s.request, key_view(&lo), key_view(&hi), limit, false);
    s.request.keep = s.request.leased = true;
    const struct kv_result *r = scanner_next_page(&s);
    int rc = r ? parse_page(r, page) : s.err;
    if (rc)
        return rc;
    *ret_more = !s.done;
    *ret_promise = s.page.promise;
    if (!s.done)
        cut_page(page);
    return 0;
}

/* --- what is kept ----------------------------------------------------------------------------- */

/* A directory of at most so many names, whose changes this mount would be told of. */
static bool is_kept_whole(struct volume *v, fs_ino dir, uint64_t most)
{
    uint64_t now_ns = clock_boot_ns();
    struct inode n;
    return cache_is_promised(v->cache, now_ns) &&
           cache_inode(v->cache, now_ns, dir, NULL, &n) != CACHED_NOT && n.entries <= most;
}

/* The names of a page that was asked for behind `after`. */
static void keep_page(struct volume *v, fs_ino dir, struct cache_ask ask, struct promise p,
                      uint64_t after, const GArray *page, bool more)
{
    struct cache_name *names = g_new(struct cache_name, page->len + 1);
    for (unsigned i = 0; i < page->len; i++) {
        const struct entry *e = &g_array_index(page, struct entry, i);
        names[i] = (struct cache_name){e->hash, e->name, e->ino, e->type};
    }
    const struct cache_page all = {after, more ? names[page->len - 1].hash : UINT64_MAX, names,
                                   page->len};
    if (!more || names[0].hash != all.last) /* else that hash may have more */
        cache_put_page(v->cache, ask, p, clock_boot_ns(), dir, &all);
    g_free(names);
}

static bool cached_page(struct volume *v, fs_ino dir, uint64_t cookie, unsigned limit, GArray *page,
                        bool *ret_more)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache_name *names;
    size_t n;
    if (!cache_list(v->cache, clock_boot_ns(), dir, cookie, limit, &a, &names, &n, ret_more))
        return false;
    g_array_set_size(page, (guint)n);
    for (unsigned i = 0; i < n; i++) {
        struct entry *e = &g_array_index(page, struct entry, i);
        e->hash = names[i].hash;
        e->ino = names[i].ino;
        e->type = names[i].type;
        e->has_attr = false;
        g_strlcpy(e->name, names[i].name, sizeof(e->name));
    }
    return true;
}

/* From the cache; or from the cluster, to be kept if it promises to tell of changes. A reader whose last
 * pages were kept gets larger ones. */
static int get_page(struct volume *v, fs_ino dir, uint64_t cookie, unsigned limit, GArray *page,
                    bool *ret_more)
{
    if (cached_page(v, dir, cookie, limit, page, ret_more))
        return 0;
    struct cache_ask ask = cache_ask_list(v->cache, dir);
    struct promise p;
    size_t listed = cookie ? cache_listed(v->cache, dir, cookie) : 0;
    limit = MAX(limit, (unsigned)MIN(listed, PAGE_MAX));
    int rc = read_page(v, dir, cookie, limit, page, ret_more, &p);
    if (rc == 0 && p.term)
        keep_page(v, dir, ask, p, cookie, page, *ret_more);
    return rc;
}

int list_find(struct volume *v, fs_ino dir, const char *name, fs_ino *ret_ino, uint32_t *ret_type)
{
    if (!is_kept_whole(v, dir, PAGE))
        return 1;
    GArray *page = g_array_new(FALSE, FALSE, sizeof(struct entry));
    struct cache_ask ask = cache_ask_list(v->cache, dir);
    struct promise p;
    bool more = false;
    int rc = read_page(v, dir, 0, 2 * PAGE, page, &more, &p);
    /* Damage in a backup may have hit only other names. */
    if ((rc == 0 && more) || (rc == -EIO && v->immutable))
        rc = 1;
    if (rc == 0) {
        keep_page(v, dir, ask, p, 0, page, false);
        rc = -ENOENT;
    }
    for (unsigned i = 0; i < page->len && rc == -ENOENT; i++) {
        const struct entry *e = &g_array_index(page, struct entry, i);
        if (strcmp(e->name, name) != 0)
            continue;
        *ret_ino = e->ino;
        *ret_type = e->type;
        cache_note_found(v->cache, dir, e->ino);
        rc = 0;
    }
    g_array_free(page, TRUE);
    return rc;
}

/* --- attributes ------------------------------------------------------------------------------- */

/* One request for entries that share a shard: members of the page by index. */
struct batch {
    struct txn t;
    unsigned shard, n;
    unsigned index[GETS];
    struct cache_ask asks[GETS];
};

static int take_batch(struct volume *v, struct batch *b, GArray *page)
{
    if (b->t.reply.n_reads != b->n)
        return -EIO;
    for (unsigned i = 0; i < b->n; i++) {
        struct entry *e = &g_array_index(page, struct entry, b->index[i]);
        const struct kv_result *r = &b->t.reply.reads[i];
        struct inode n;
        if (r->version == 0)
            continue; /* removed in between */
        int rc = inode_decode(e->ino, r->value, &n);
        if (rc)
            return rc;
        cache_put_inode(v->cache, b->asks[i], b->t.promise, clock_boot_ns(), &n);
        inode_to_attr(&n, &e->attr);
        e->has_attr = true;
    }
    return 0;
}

static int wait_batches(struct volume *v, GPtrArray *running, GArray *page, uint64_t session)
{
    int first = 0;
    for (guint i = 0; i < running->len; i++) {
        struct batch *b = running->pdata[i];
        int rc = volume_wait(v, &b->t, session);
        if (rc == 0)
            rc = take_batch(v, b, page);
        first = first ? first : rc > 0 ? -EIO : rc;
        txn_finish(&b->t);
        g_free(b);
    }
    g_ptr_array_set_size(running, 0);
    return first;
}

static int start_batch(struct volume *v, struct batch *b, GPtrArray *running, GArray *page,
                       uint64_t session)
{
    b->t.keep = b->t.leased = true;
    int rc = volume_start(v, &b->t, session);
    if (rc) {
        txn_finish(&b->t);
        g_free(b);
        return rc > 0 ? -EIO : rc;
    }
    g_ptr_array_add(running, b);
    return running->len < TXNS_IN_FLIGHT ? 0 : wait_batches(v, running, page, session);
}

static int by_shard(const void *a, const void *b, void *page)
{
    unsigned i = *(const unsigned *)a, j = *(const unsigned *)b;
    unsigned si = ino_shard(g_array_index((GArray *)page, struct entry, i).ino);
    unsigned sj = ino_shard(g_array_index((GArray *)page, struct entry, j).ino);
    return si != sj ? (si > sj) - (si < sj) : (i > j) - (i < j);
}

/* Takes the attributes that are valid here. *ret gets the places of the entries that are still to be
 * asked for. Returns their number. */
static unsigned take_valid(struct volume *v, GArray *page, unsigned *ret)
{
    uint64_t now_ns = clock_boot_ns();
    unsigned left = 0;
    for (unsigned i = 0; i < page->len; i++) {
        struct entry *e = &g_array_index(page, struct entry, i);
        struct inode n;
        e->has_attr = cache_inode(v->cache, now_ns, e->ino, NULL, &n) == CACHED_VALID;
        if (e->has_attr)
            inode_to_attr(&n, &e->attr);
        else
            ret[left++] = i;
    }
    g_qsort_with_data(ret, (gint)left, sizeof(*ret), by_shard, page);
    return left;
}

static int read_attrs(struct volume *v, GArray *page)
{
    unsigned *order = g_new(unsigned, page->len + 1);
    unsigned left = take_valid(v, page, order);
    GPtrArray *running = g_ptr_array_new();
    uint64_t session = volume_session(v);
    struct batch *b = NULL;
    int rc = 0;
    for (unsigned i = 0; i < left && rc == 0; i++) {
        fs_ino ino = g_array_index(page, struct entry, order[i]).ino;
        if (b && (b->n == GETS || b->shard != ino_shard(ino)))
            rc = start_batch(v, TAKE(b), running, page, session);
        if (rc)
            break;
        if (!b) {
            b = g_new0(struct batch, 1);
            b->shard = ino_shard(ino);
        }
        txn_get(&b->t, KEY(key_inode(ino)));
        b->asks[b->n] = cache_ask_inode(v->cache, ino);
        b->index[b->n++] = order[i];
    }
    if (b && rc == 0)
        rc = start_batch(v, TAKE(b), running, page, session);
    if (b) {
        txn_finish(&b->t);
        g_free(b);
    }
    int rw = wait_batches(v, running, page, session);
    g_ptr_array_free(running, TRUE);
    g_free(order);
    return rc ? rc : rw;
}

/* A file in use here may have a size that only this mount knows. A file that is gone is left out of
 * the list, but not one whose group gives no answer. */
static int overlay_attr(struct volume *v, struct entry *e)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, e->ino);
    if (!vn || v->snapshot)
        return 0;
    struct volume_attr a;
    int rc = volume_getattr(v, e->ino, &a);
    e->has_attr = rc == 0;
    if (e->has_attr)
        e->attr = a;
    return rc == -ESTALE ? 0 : rc;
}

/* --- the operation ---------------------------------------------------------------------------- */

/* 0; 1: stop; or an errno. Entries of one hash share the cookie before them except the last, so
 * that a reader that stops among them gets them again rather than never. */
static int give_page(struct volume *v, GArray *page, bool with_attr, volume_entry_fn *each,
                     void *arg)
{
    for (unsigned i = 0; i < page->len; i++) {
        struct entry *e = &g_array_index(page, struct entry, i);
        bool shared = i + 1 < page->len && e[1].hash == e->hash;
        int rc = with_attr ? overlay_attr(v, e) : 0;
        if (rc)
            return rc;
        if (with_attr && !e->has_attr)
            continue;
        if (!each(arg, e->name, e->ino, e->type, shared ? e->hash - 1 : e->hash,
                  with_attr ? &e->attr : NULL))
            return 1;
    }
    return 0;
}

int volume_readdir(struct volume *v, fs_ino dir, uint64_t cookie, bool with_attr,
                   volume_entry_fn *each, void *arg)
{
    GArray *page = g_array_new(FALSE, FALSE, sizeof(struct entry));
    unsigned limit = PAGE;
    int rc = 0;
    if (cookie == 0)
        prefetch_for_readdir(v, dir);
    for (bool more = true; more && rc == 0;) {
        rc = get_page(v, dir, cookie, limit, page, &more);
        if (rc || page->len == 0)
            break;
        cookie = g_array_index(page, struct entry, page->len - 1).hash;
        if (with_attr)
            rc = read_attrs(v, page);
        if (rc == 0)
            rc = give_page(v, page, with_attr, each, arg);
        limit = MIN(limit * 2, PAGE_MAX);
    }
    g_array_free(page, TRUE);
    return MIN(rc, 0);
}
