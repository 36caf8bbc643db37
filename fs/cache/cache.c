/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/cache/cache_impl.h"

#include "cluster/base/proto/delegation.h"

/* --- units ------------------------------------------------------------------------------------ */

static void unit_free(struct cache *c, struct unit *u)
{
    g_queue_unlink(&c->lru, &u->lru);
    g_hash_table_remove(u->list ? c->lists : c->rows, &u->ino);
    c->bytes -= u->bytes;
    if (u->list)
        g_tree_unref(container_of(u, struct list, u)->names);
    g_free(u);
}

void unit_add(struct cache *c, struct unit *u, fs_ino ino, bool list, size_t bytes)
{
    bytes += UNIT_OVERHEAD;
    *u = (struct unit){.lru.data = u, .ino = ino, .list = list, .bytes = bytes};
    g_hash_table_insert(list ? c->lists : c->rows, &u->ino, u);
    g_queue_push_head_link(&c->lru, &u->lru);
    c->bytes += bytes;
}

void unit_use(struct cache *c, struct unit *u)
{
    g_queue_unlink(&c->lru, &u->lru);
    g_queue_push_head_link(&c->lru, &u->lru);
}

void unit_grow(struct cache *c, struct unit *u, int64_t bytes)
{
    u->bytes += (size_t)bytes;
    c->bytes += (size_t)bytes;
}

static void evict_to(struct cache *c, size_t bytes)
{
    while (c->bytes > bytes && c->lru.length)
        unit_free(c, g_queue_peek_tail(&c->lru));
}

void cache_evict(struct cache *c)
{
    evict_to(c, c->bytes_max);
}

void cache_shrink(struct cache *c, size_t bytes)
{
    pthread_mutex_lock(&c->lock);
    evict_to(c, bytes);
    pthread_mutex_unlock(&c->lock);
}

static struct change recall(struct cache *c, struct bytes key);

static void publish_all(struct cache *c)
{
    change_publish(&c->changes, (struct change){.kind = CHANGE_NAME});
    change_publish(&c->changes, (struct change){.kind = CHANGE_INODE});
}

void cache_invalidate_shard(struct cache *c, unsigned shard)
{
    cache_recall_shard(c, shard);
    publish_all(c);
}

static void on_forget(void *ctx, uint32_t gid)
{
    change_publish(cache_changes(ctx),
                   (struct change){.kind = CHANGE_RECALL, .whole_group = true, .gid = gid});
    cache_forget_group(ctx, gid);
    publish_all(ctx);
}

static void on_recall(void *ctx, struct bytes key)
{
    struct change delegation = {.kind = CHANGE_RECALL, .ino = DELEGATION_NO_ID};
    if (key.n == 2 || delegation_recall_parse(key, &delegation.shard, &delegation.ino)) {
        delegation.shard = get_be16(key.p);
        change_publish(cache_changes(ctx), delegation);
        cache_invalidate_shard(ctx, delegation.shard);
    } else {
        change_publish(cache_changes(ctx), recall(ctx, key));
    }
}

static void on_lease(void *ctx, struct promise p, uint64_t until_ns)
{
    change_publish(cache_changes(ctx), (struct change){.kind = CHANGE_LEASE});
    cache_lease(ctx, p, until_ns);
}

struct change_bus *cache_changes(struct cache *c)
{
    return &c->changes;
}

const struct client_listener *cache_listener(struct cache *c)
{
    return &c->listener;
}

struct cache *cache_create(size_t bytes_max)
{
    struct cache *c = g_new0(struct cache, 1);
    pthread_mutex_init(&c->lock, NULL);
    c->bytes_max = bytes_max;
    leases_init(&c->leases);
    c->rows = g_hash_table_new(ino_hash, g_int64_equal);
    c->lists = g_hash_table_new(ino_hash, g_int64_equal);
    c->listener = (struct client_listener){on_forget, on_recall, on_lease, c};
    return c;
}

void cache_destroy(struct cache *c)
{
    if (!c)
        return;
    while (c->lru.length)
        unit_free(c, g_queue_peek_tail(&c->lru));
    leases_finish(&c->leases);
    g_hash_table_destroy(c->rows);
    g_hash_table_destroy(c->lists);
    pthread_mutex_destroy(&c->lock);
    g_free(c);
}

size_t cache_bytes(struct cache *c)
{
    pthread_mutex_lock(&c->lock);
    size_t bytes = c->bytes;
    pthread_mutex_unlock(&c->lock);
    return bytes;
}

/* --- leases ----------------------------------------------------------------------------------- */

void cache_lease(struct cache *c, struct promise p, uint64_t until_ns)
{
    pthread_mutex_lock(&c->lock);
    leases_renew(&c->leases, p, until_ns);
    pthread_mutex_unlock(&c->lock);
}

void cache_forget_group(struct cache *c, uint32_t gid)
{
    cache_lease(c, (struct promise){.gid = gid}, 0);
}

bool cache_is_promised(struct cache *c, uint64_t now_ns)
{
    pthread_mutex_lock(&c->lock);
    bool promised = leases_any_valid(&c->leases, now_ns);
    pthread_mutex_unlock(&c->lock);
    return promised;
}

bool cache_lease_holds(struct cache *c, struct cache_ask since, struct promise p, uint64_t now_ns)
{
    pthread_mutex_lock(&c->lock);
    bool holds = leases_find(&c->leases, since, p, now_ns) != NULL;
    pthread_mutex_unlock(&c->lock);
    return holds;
}

/* --- asking ----------------------------------------------------------------------------------- */

static struct cache_ask ask(struct cache *c, struct subject what)
{
    pthread_mutex_lock(&c->lock);
    struct cache_ask a = leases_ask(&c->leases, what);
    pthread_mutex_unlock(&c->lock);
    return a;
}

struct cache_ask cache_ask_inode(struct cache *c, fs_ino ino)
{
    return ask(c, (struct subject){ROW, ino, 0});
}

struct cache_ask cache_ask_name(struct cache *c, fs_ino dir, uint64_t hash)
{
    return ask(c, (struct subject){NAME, dir, hash});
}

struct cache_ask cache_ask_list(struct cache *c, fs_ino dir)
{
    return ask(c, (struct subject){LIST, dir, 0});
}

struct cache_ask cache_ask_data(struct cache *c, fs_ino ino)
{
    return ask(c, (struct subject){DATA, ino, 0});
}

struct cache_ask cache_ask_locks(struct cache *c, fs_ino ino)
{
    return ask(c, (struct subject){LOCKS, ino, 0});
}

static bool is_valid(struct cache *c, struct subject what, struct cache_ask a, struct promise p,
                     uint64_t now_ns)
{
    pthread_mutex_lock(&c->lock);
    bool valid = leases_validate(&c->leases, what, a, p, now_ns, 0);
    pthread_mutex_unlock(&c->lock);
    return valid;
}

bool cache_data_is_valid(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                         fs_ino ino)
{
    return is_valid(c, (struct subject){DATA, ino, 0}, a, p, now_ns);
}

bool cache_locks_are_valid(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                           fs_ino ino)
{
    return is_valid(c, (struct subject){LOCKS, ino, 0}, a, p, now_ns);
}

/* --- rows ------------------------------------------------------------------------------------- */

static void doubt_row(struct cache *c, fs_ino ino)
{
    struct row *r = g_hash_table_lookup(c->rows, &ino);
    if (r)
        r->epoch = 0;
}

/* A hint does not replace a valid entry. stamp 0: allocate a new one. */
static void put_row(struct cache *c, const struct inode *n, struct lease *l, uint64_t now_ns,
                    uint64_t stamp)
{
    struct row *r = g_hash_table_lookup(c->rows, &n->ino);
    if (!l && r && lease_is_valid(r->u.lease, r->epoch, now_ns))
        return;
    if (r)
        unit_free(c, &r->u);
    size_t bytes = sizeof(*r) + n->tail.n;
    r = g_malloc(bytes);
    unit_add(c, &r->u, n->ino, false, bytes);
    r->u.lease = l;
    r->epoch = l ? l->epoch : 0;
    r->stamp = stamp ? stamp : ++c->stamps;
    r->serial = ++c->stamps;
    r->n = *n;
    r->xattrs = XATTRS_UNKNOWN;
    if (n->tail.n)
        memcpy(r->tail, n->tail.p, n->tail.n);
    r->n.tail = bytes_of(r->tail, n->tail.n);
    cache_evict(c);
}

/* The stamp of the cached inode, if it is a directory with the same mode, owners and ACLs as n; else
 * 0. */
static uint64_t stamp_of_same_permissions(struct cache *c, const struct inode *n)
{
    const struct row *r = S_ISDIR(n->mode) ? g_hash_table_lookup(c->rows, &n->ino) : NULL;
    bool same = r && r->n.mode == n->mode && r->n.uid == n->uid && r->n.gid == n->gid &&
                r->n.default_entries == n->default_entries && bytes_eq(r->n.tail, n->tail);
    return same ? r->stamp : 0;
}

void cache_put_inode(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                     const struct inode *n)
{
    pthread_mutex_lock(&c->lock);
    struct subject what = {ROW, n->ino, 0};
    struct lease *l = leases_validate(&c->leases, what, a, p, now_ns, 0);
    /* A hint may arrive while this mount writes the inode, which can keep its stamp even so. */
    put_row(c, n, l, now_ns, l ? 0 : stamp_of_same_permissions(c, n));
    pthread_mutex_unlock(&c->lock);
}

static struct row *find_valid_row(struct cache *c, uint64_t now_ns, fs_ino ino)
{
    struct row *r = g_hash_table_lookup(c->rows, &ino);
    return r && lease_is_valid(r->u.lease, r->epoch, now_ns) ? r : NULL;
}

void cache_offer_inode(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                       const struct inode *n)
{
    pthread_mutex_lock(&c->lock);
    struct lease *l =
        leases_validate(&c->leases, (struct subject){ROW, n->ino, 0}, a, p, now_ns, 0);
    if (l && !find_valid_row(c, now_ns, n->ino))
        put_row(c, n, l, now_ns, 0);
    pthread_mutex_unlock(&c->lock);
}

void cache_drop_inode(struct cache *c, fs_ino ino)
{
    pthread_mutex_lock(&c->lock);
    struct row *r = g_hash_table_lookup(c->rows, &ino);
    struct list *d = g_hash_table_lookup(c->lists, &ino);
    if (r)
        unit_free(c, &r->u);
    if (d)
        unit_free(c, &d->u);
    pthread_mutex_unlock(&c->lock);
}

static void copy_row(const struct row *r, struct arena *a, struct inode *ret)
{
    *ret = r->n;
    ret->tail = a ? arena_copy(a, r->n.tail) : BYTES_NONE;
}

enum cached cache_inode(struct cache *c, uint64_t now_ns, fs_ino ino, struct arena *a,
                        struct inode *ret)
{
    enum cached how = CACHED_NOT;
    pthread_mutex_lock(&c->lock);
    struct row *r = g_hash_table_lookup(c->rows, &ino);
    if (r) {
        copy_row(r, a, ret);
        how = lease_is_valid(r->u.lease, r->epoch, now_ns) ? CACHED_VALID : CACHED_HINT;
        unit_use(c, &r->u);
    }
    pthread_mutex_unlock(&c->lock);
    return how;
}

uint64_t cache_valid_until(struct cache *c, uint64_t now_ns, fs_ino ino, struct inode *ret,
                           uint64_t *ret_stamp)
{
    uint64_t until_ns = 0;
    pthread_mutex_lock(&c->lock);
    const struct row *r = g_hash_table_lookup(c->rows, &ino);
    if (r && lease_is_valid(r->u.lease, r->epoch, now_ns)) {
        copy_row(r, NULL, ret);
        *ret_stamp = r->stamp;
        until_ns = r->u.lease->until_ns;
    }
    pthread_mutex_unlock(&c->lock);
    return until_ns;
}

/* --- extended attributes ---------------------------------------------------------------------- */

uint64_t cache_ask_xattrs(struct cache *c, uint64_t now_ns, fs_ino ino)
{
    uint64_t serial = 0;
    pthread_mutex_lock(&c->lock);
    const struct row *r = find_valid_row(c, now_ns, ino);
    if (r && r->xattrs == XATTRS_UNKNOWN)
        serial = r->serial;
    pthread_mutex_unlock(&c->lock);
    return serial;
}

void cache_put_xattrs(struct cache *c, uint64_t serial, uint64_t now_ns, fs_ino ino, bool any)
{
    pthread_mutex_lock(&c->lock);
    struct row *r = find_valid_row(c, now_ns, ino);
    if (r && r->serial == serial)
        r->xattrs = any ? XATTRS_SOME : XATTRS_NONE;
    pthread_mutex_unlock(&c->lock);
}

bool cache_has_no_xattrs(struct cache *c, uint64_t now_ns, fs_ino ino)
{
    pthread_mutex_lock(&c->lock);
    const struct row *r = find_valid_row(c, now_ns, ino);
    bool none = r && r->xattrs == XATTRS_NONE;
    pthread_mutex_unlock(&c->lock);
    return none;
}

/* --- recalls ---------------------------------------------------------------------------------- */

static void recall_name(struct cache *c, fs_ino dir, uint64_t hash, struct bytes name)
{
    char *text = g_strndup((const char *)name.p, name.n);
    names_doubt(c, dir, hash, text);
    leases_note_change(&c->leases, (struct subject){NAME, dir, hash}, 0);
    g_free(text);
}

static void recall_list(struct cache *c, fs_ino dir)
{
    struct list *d = g_hash_table_lookup(c->lists, &dir);
    if (d)
        names_doubt_all(d);
    leases_note_wide_change(&c->leases, false);
}

/* Returns the event for it; its kind is 0 if there is none. */
static struct change recall(struct cache *c, struct bytes key)
{
    enum change_kind kind = 0;
    struct bytes name;
    uint64_t hash = 0;
    fs_ino ino = 0;
    pthread_mutex_lock(&c->lock);
    if (key_parse_ino(key, 'I', &ino) == 0) {
        kind = CHANGE_INODE;
        doubt_row(c, ino);
        leases_note_change(&c->leases, (struct subject){ROW, ino, 0}, 0);
    } else if (key_parse_dentry(key, &hash, &name) == 0) {
        kind = CHANGE_NAME;
        ino = get_be64(key.p + 3);
        recall_name(c, ino, hash, name);
    } else if (key_parse_ino(key, 'E', &ino) == 0) {
        kind = CHANGE_NAME;
        hash = 0;
        recall_list(c, ino);
    } else if (key_parse_ino(key, 'L', &ino) == 0) {
        kind = CHANGE_LOCKS;
        leases_note_change(&c->leases, (struct subject){LOCKS, ino, 0}, 0);
    } else if (key.n > 10 && key.p[2] == 'C') {
        leases_note_change(&c->leases, (struct subject){DATA, get_be64(key.p + 3), 0}, 0);
    }
    pthread_mutex_unlock(&c->lock);
    return (struct change){.kind = kind, .ino = ino, .hash = hash};
}

/* The kernel's copies are covered by the group's own recall. */
void cache_recall(struct cache *c, struct bytes key)
{
    struct change change = recall(c, key);
    if (change.kind == CHANGE_LOCKS)
        change_publish(&c->changes, change);
}

void cache_recall_shard(struct cache *c, unsigned shard)
{
    pthread_mutex_lock(&c->lock);
    for (GList *l = c->lru.head; l; l = l->next) {
        struct unit *u = l->data;
        if (ino_shard(u->ino) != shard)
            continue;
        if (u->list)
            names_doubt_all(container_of(u, struct list, u));
        else
            container_of(u, struct row, u)->epoch = 0;
    }
    leases_note_wide_change(&c->leases, true);
    pthread_mutex_unlock(&c->lock);
}

/* --- writes of this mount --------------------------------------------------------------------- */

/* l: the lease of the entry, if it was valid before the write; or NULL. */
static void begin(struct cache *c, struct subject what, const struct lease *l,
                  struct cache_write *ret)
{
    *ret = (struct cache_write){.ino = what.ino, .hash = what.hash};
    if (l)
        ret->base = (struct promise){l->gid, l->term};
    leases_note_change(&c->leases, what, 1);
    ret->ask = leases_ask(&c->leases, what);
}

/* The lease under which the result is valid: that of the reply's promise, or that of the entry
 * before the write. */
static struct lease *end(struct cache *c, enum kind kind, const struct cache_write *w,
                         struct promise p, uint64_t now_ns)
{
    struct subject what = {kind, w->ino, w->hash};
    struct lease *l = leases_validate(&c->leases, what, w->ask, p, now_ns, 1);
    if (!l)
        l = leases_validate(&c->leases, what, w->ask, w->base, now_ns, 1);
    leases_note_change(&c->leases, what, -1);
    return l;
}

void cache_write_inode(struct cache *c, uint64_t now_ns, fs_ino ino, struct arena *a,
                       struct inode *ret_was, struct cache_write *ret)
{
    pthread_mutex_lock(&c->lock);
    const struct row *r = g_hash_table_lookup(c->rows, &ino);
    *ret_was = (struct inode){0};
    if (r)
        copy_row(r, a, ret_was);
    bool valid = r && lease_is_valid(r->u.lease, r->epoch, now_ns);
    begin(c, (struct subject){ROW, ino, 0}, valid ? r->u.lease : NULL, ret);
    ret->stamp = valid ? r->stamp : 0;
    doubt_row(c, ino);
    pthread_mutex_unlock(&c->lock);
}

void cache_written_inode(struct cache *c, const struct cache_write *w, struct promise p,
                         uint64_t now_ns, const struct inode *n)
{
    pthread_mutex_lock(&c->lock);
    struct lease *l = end(c, ROW, w, p, now_ns);
    if (n)
        put_row(c, n, l, now_ns, stamp_of_same_permissions(c, n) == w->stamp ? w->stamp : 0);
    pthread_mutex_unlock(&c->lock);
}

void cache_write_name(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash, const char *name,
                      struct cache_write *ret)
{
    pthread_mutex_lock(&c->lock);
    const struct list *d = g_hash_table_lookup(c->lists, &dir);
    bool valid = d && lease_is_valid(d->u.lease, names_epoch(d, hash, name), now_ns);
    begin(c, (struct subject){NAME, dir, hash}, valid ? d->u.lease : NULL, ret);
    names_doubt(c, dir, hash, name);
    pthread_mutex_unlock(&c->lock);
    change_publish(&c->changes,
                   (struct change){.kind = CHANGE_NAME, .local = true, .ino = dir, .hash = hash});
}

void cache_written_name(struct cache *c, const struct cache_write *w, struct promise p,
                        uint64_t now_ns, const struct cache_name *name)
{
    pthread_mutex_lock(&c->lock);
    struct lease *l = end(c, NAME, w, p, now_ns);
    if (name)
        names_put(c, w->ino, name, l, now_ns);
    pthread_mutex_unlock(&c->lock);
}
