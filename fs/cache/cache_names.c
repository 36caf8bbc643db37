/* SPDX-License-Identifier: Apache-2.0 */
/* The cache of directory entries. */
#include "fs/cache/cache_impl.h"

/* The memory of one name, with the overhead of the tree and malloc. */
static int64_t name_bytes(const char *text)
{
    return (int64_t)(sizeof(struct name) + strlen(text) + 1 + NAME_OVERHEAD);
}

static int by_hash(const void *a, const void *b, void *ctx UNUSED)
{
    const struct name *x = a, *y = b;
    return x->hash != y->hash ? (x->hash < y->hash ? -1 : 1) : strcmp(x->text, y->text);
}

static struct name *find(const struct list *d, uint64_t hash, const char *text)
{
    const struct name key = {.hash = hash, .text = text};
    return g_tree_lookup(d->names, &key);
}

/* The first name after this hash; NULL: there is none. */
static GTreeNode *first_behind(const struct list *d, uint64_t hash)
{
    const struct name key = {.hash = hash + 1, .text = ""};
    return g_tree_lower_bound(d->names, &key);
}

static void drop(struct cache *c, struct list *d, struct name *n)
{
    unit_grow(c, &d->u, -name_bytes(n->text));
    g_tree_remove(d->names, n);
}

static struct list *need_list(struct cache *c, fs_ino dir)
{
    struct list *d = g_hash_table_lookup(c->lists, &dir);
    if (d)
        return d;
    d = g_new0(struct list, 1);
    d->names = g_tree_new_full(by_hash, NULL, NULL, g_free);
    unit_add(c, &d->u, dir, true, sizeof(*d));
    return d;
}

/* Finds or creates the entry of a name. A full list evicts its first names, which a reader of the
 * directory has passed. */
static struct name *need_name(struct cache *c, struct list *d, uint64_t hash, const char *text)
{
    struct name *n = find(d, hash, text);
    if (n)
        return n;
    while (g_tree_nnodes(d->names) >= CACHE_NAMES_MAX) {
        struct name *first = g_tree_node_value(g_tree_node_first(d->names));
        d->after = MAX(d->after, first->hash);
        drop(c, d, first);
    }
    size_t len = strlen(text) + 1;
    n = g_malloc0(sizeof(*n) + len);
    n->hash = hash;
    n->text = memcpy(n->storage, text, len);
    g_tree_insert(d->names, n, n);
    unit_grow(c, &d->u, name_bytes(text));
    return n;
}

/* In a complete list an absent name counts as valid, so it needs an entry to be invalidated. */
void names_doubt(struct cache *c, fs_ino dir, uint64_t hash, const char *text)
{
    struct list *d = g_hash_table_lookup(c->lists, &dir);
    struct name *n = d ? find(d, hash, text) : NULL;
    if (n)
        n->epoch = 0;
    else if (d && names_epoch(d, hash, text))
        (void)need_name(c, d, hash, text);
    cache_evict(c);
}

uint64_t names_epoch(const struct list *d, uint64_t hash, const char *text)
{
    const struct name *n = find(d, hash, text);
    return n ? n->epoch : hash > d->after && hash <= d->last ? d->complete : 0;
}

static void set_name(struct name *n, const struct cache_name *what, const struct lease *l)
{
    n->epoch = l ? l->epoch : 0;
    n->ino = what->ino;
    n->type = what->type;
}

static void note_found(struct cache *c, fs_ino dir, fs_ino ino)
{
    c->found[ino_hash(&ino) % FOUND_SLOTS] = (struct found_in){ino, dir};
}

void cache_note_found(struct cache *c, fs_ino dir, fs_ino ino)
{
    pthread_mutex_lock(&c->lock);
    note_found(c, dir, ino);
    pthread_mutex_unlock(&c->lock);
}

fs_ino cache_found_in(struct cache *c, fs_ino ino)
{
    pthread_mutex_lock(&c->lock);
    struct found_in f = c->found[ino_hash(&ino) % FOUND_SLOTS];
    pthread_mutex_unlock(&c->lock);
    return f.ino == ino ? f.dir : 0;
}

void names_put(struct cache *c, fs_ino dir, const struct cache_name *what, struct lease *l,
               uint64_t now_ns)
{
    note_found(c, dir, what->ino);
    struct list *d = need_list(c, dir);
    if (!l && lease_is_valid(d->u.lease, names_epoch(d, what->hash, what->name), now_ns))
        return;
    if (l)
        d->u.lease = l; /* epochs are unique, so those of an earlier lease stay invalid */
    set_name(need_name(c, d, what->hash, what->name), what, l);
    unit_use(c, &d->u);
    cache_evict(c);
}

void cache_put_name(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                    fs_ino dir, const struct cache_name *name)
{
    pthread_mutex_lock(&c->lock);
    struct subject what = {NAME, dir, name->hash};
    names_put(c, dir, name, leases_validate(&c->leases, what, a, p, now_ns, 0), now_ns);
    pthread_mutex_unlock(&c->lock);
}

/* Drops the entries with hashes in (after, last]. */
static void drop_range(struct cache *c, struct list *d, uint64_t after, uint64_t last)
{
    for (GTreeNode *at; (at = first_behind(d, after)) != NULL;) {
        struct name *n = g_tree_node_value(at);
        if (n->hash > last)
            break;
        drop(c, d, n);
    }
}

void cache_put_page(struct cache *c, struct cache_ask a, struct promise p, uint64_t now_ns,
                    fs_ino dir, const struct cache_page *page)
{
    pthread_mutex_lock(&c->lock);
    struct lease *l = leases_validate(&c->leases, (struct subject){LIST, dir, 0}, a, p, now_ns, 0);
    if (l) {
        struct list *d = need_list(c, dir);
        bool joins = d->complete == l->epoch && page->after >= d->after && page->after <= d->last;
        drop_range(c, d, joins ? page->after : 0, joins ? page->last : UINT64_MAX);
        if (!joins)
            d->after = d->last = page->after;
        d->last = MAX(d->last, page->last);
        d->complete = l->epoch;
        d->u.lease = l;
        for (size_t i = 0; i < page->n; i++)
            set_name(need_name(c, d, page->names[i].hash, page->names[i].name), &page->names[i], l);
        unit_use(c, &d->u);
        cache_evict(c);
    }
    pthread_mutex_unlock(&c->lock);
}

size_t cache_listed(struct cache *c, fs_ino dir, uint64_t last)
{
    pthread_mutex_lock(&c->lock);
    const struct list *d = g_hash_table_lookup(c->lists, &dir);
    size_t n = d && d->complete && d->last == last ? (size_t)g_tree_nnodes(d->names) : 0;
    pthread_mutex_unlock(&c->lock);
    return n;
}

static enum cached get_name(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash,
                            const char *name, fs_ino *ret_ino, uint32_t *ret_type)
{
    enum cached how = CACHED_NOT;
    struct list *d = g_hash_table_lookup(c->lists, &dir);
    const struct name *n = d ? find(d, hash, name) : NULL;
    if (n && (n->epoch || n->ino)) {
        *ret_ino = n->ino;
        *ret_type = n->type;
        how = lease_is_valid(d->u.lease, n->epoch, now_ns) ? CACHED_VALID : CACHED_HINT;
    } else if (d && !n && lease_is_valid(d->u.lease, names_epoch(d, hash, name), now_ns)) {
        *ret_ino = 0;
        *ret_type = 0;
        how = CACHED_VALID;
    }
    if (d)
        unit_use(c, &d->u);
    return how;
}

enum cached cache_name(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash,
                       const char *name, fs_ino *ret_ino, uint32_t *ret_type)
{
    pthread_mutex_lock(&c->lock);
    enum cached how = get_name(c, now_ns, dir, hash, name, ret_ino, ret_type);
    if (how != CACHED_NOT)
        note_found(c, dir, *ret_ino);
    pthread_mutex_unlock(&c->lock);
    return how;
}

enum cached cache_peek_name(struct cache *c, uint64_t now_ns, fs_ino dir, struct cache_name *name)
{
    pthread_mutex_lock(&c->lock);
    enum cached how = get_name(c, now_ns, dir, name->hash, name->name, &name->ino, &name->type);
    pthread_mutex_unlock(&c->lock);
    return how;
}

uint64_t cache_name_until(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t hash,
                          const char *name, fs_ino ino)
{
    uint64_t until_ns = 0;
    pthread_mutex_lock(&c->lock);
    const struct list *d = g_hash_table_lookup(c->lists, &dir);
    const struct name *n = d ? find(d, hash, name) : NULL;
    if (n && n->ino == ino && lease_is_valid(d->u.lease, n->epoch, now_ns))
        until_ns = d->u.lease->until_ns;
    pthread_mutex_unlock(&c->lock);
    return until_ns;
}

/* Counts the names of the page that begins at `at`. Entries of one hash stay together. *ret_end:
 * the entry after it, or NULL. *ret_valid is cleared unless all are valid. */
static size_t page_size(const struct list *d, GTreeNode *at, size_t most, uint64_t now_ns,
                        GTreeNode **ret_end, bool *ret_valid)
{
    size_t there = 0;
    uint64_t before = 0;
    for (; at; at = g_tree_node_next(at)) {
        const struct name *n = g_tree_node_value(at);
        if (n->hash > d->last || (there >= most && n->hash != before))
            break;
        before = n->hash;
        there += n->ino != 0;
        *ret_valid = *ret_valid && lease_is_valid(d->u.lease, n->epoch, now_ns);
    }
    *ret_end = at;
    return there;
}

bool cache_list(struct cache *c, uint64_t now_ns, fs_ino dir, uint64_t after_hash, size_t most,
                struct arena *a, struct cache_name **ret, size_t *ret_n, bool *ret_more)
{
    pthread_mutex_lock(&c->lock);
    struct list *d = g_hash_table_lookup(c->lists, &dir);
    bool valid = d && most && lease_is_valid(d->u.lease, d->complete, now_ns) &&
                 after_hash >= d->after && after_hash <= d->last;
    GTreeNode *at = valid ? first_behind(d, after_hash) : NULL, *end = NULL;
    size_t n = valid ? page_size(d, at, most, now_ns, &end, &valid) : 0;
    bool more = valid && (end || d->last != UINT64_MAX);
    valid = valid && (n > 0 || !more);
    if (valid) {
        struct cache_name *names = arena_array(a, n + 1, sizeof(*names));
        *ret = names;
        *ret_n = n;
        *ret_more = more;
        for (; at != end; at = g_tree_node_next(at)) {
            const struct name *from = g_tree_node_value(at);
            if (from->ino)
                *names++ = (struct cache_name){from->hash, arena_strdup(a, from->text), from->ino,
                                               from->type};
        }
        unit_use(c, &d->u);
    }
    pthread_mutex_unlock(&c->lock);
    return valid;
}

size_t cache_known_names(struct cache *c, fs_ino dir, uint64_t after_hash, struct cache_name *ret,
                         size_t most)
{
    size_t n = 0;
    pthread_mutex_lock(&c->lock);
    const struct list *d = g_hash_table_lookup(c->lists, &dir);
    GTreeNode *at = d ? first_behind(d, after_hash) : NULL;
    for (size_t i = 0; at && n < most && i < 4 * most; i++, at = g_tree_node_next(at)) {
        const struct name *next = g_tree_node_value(at);
        if (next->ino)
            ret[n++] =
                (struct cache_name){.hash = next->hash, .ino = next->ino, .type = next->type};
    }
    pthread_mutex_unlock(&c->lock);
    return n;
}

uint64_t cache_list_end(struct cache *c, uint64_t now_ns, fs_ino dir)
{
    pthread_mutex_lock(&c->lock);
    const struct list *d = g_hash_table_lookup(c->lists, &dir);
    uint64_t last = d && lease_is_valid(d->u.lease, d->complete, now_ns) ? d->last : 0;
    pthread_mutex_unlock(&c->lock);
    return last;
}

void names_doubt_all(struct list *d)
{
    d->complete = 0;
    for (GTreeNode *at = g_tree_node_first(d->names); at; at = g_tree_node_next(at))
        ((struct name *)g_tree_node_value(at))->epoch = 0;
}
