/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Supplies an evaluation with the values of delegated keys. There is no second copy of them: inodes and names
 * come from valid entries of the cache, and what that lacks is read from the cluster after the log has landed.
 */
#include "fs/writeback/writeback_impl.h"

struct source {
    struct writeback *wb;
    uint64_t now_ns;
    struct missing missing;
};

static fs_ino ino_of(struct bytes key)
{
    return get_be64(key.p + 3);
}

/* Returns the name in the key of a directory entry, or NULL for any other key. */
static const char *name_of(struct bytes key, char space[FS_NAME_MAX + 1], uint64_t *ret_hash)
{
    struct bytes name;
    if (key_parse_dentry(key, ret_hash, &name))
        return NULL;
    memcpy(space, name.p, name.n);
    space[name.n] = '\0';
    return space;
}

/* --- from the cache --------------------------------------------------------------------------- */

static struct known_value get_row(const struct source *s, fs_ino ino, struct arena *a)
{
    struct inode n;
    if (cache_inode(s->wb->o.cache, s->now_ns, ino, a, &n) != CACHED_VALID)
        return (struct known_value){0};
    return (struct known_value){VALUE_PRESENT, inode_value(&n, a)};
}

static struct known_value get_name(const struct source *s, struct bytes key, struct arena *a)
{
    char space[FS_NAME_MAX + 1];
    struct cache_name n;
    n.name = name_of(key, space, &n.hash);
    if (!n.name || cache_peek_name(s->wb->o.cache, s->now_ns, ino_of(key), &n) != CACHED_VALID)
        return (struct known_value){0};
    if (!n.ino)
        return (struct known_value){VALUE_ABSENT, BYTES_NONE};
    uint8_t *value = arena_alloc(a, DENTRY_SIZE);
    dentry_encode(n.ino, n.type, value);
    return (struct known_value){VALUE_PRESENT, bytes_of(value, DENTRY_SIZE)};
}

static enum value_state any_xattr(struct writeback *wb, fs_ino ino)
{
    pthread_mutex_lock(&wb->lock);
    const struct delegated_inode *n = delegation_find_inode(delegation_of(wb, ino), ino);
    bool none = n && n->no_xattrs;
    pthread_mutex_unlock(&wb->lock);
    return none ? VALUE_ABSENT : VALUE_UNKNOWN;
}

static struct known_value source_get(void *ctx, struct bytes key, struct arena *a)
{
    struct source *s = ctx;
    struct known_value v = {0};
    if (key.p[2] == 'I')
        v = get_row(s, ino_of(key), a);
    else if (key.p[2] == 'E')
        v = get_name(s, key, a);
    else if (key.p[2] == 'X')
        v.state = any_xattr(s->wb, ino_of(key));
    else
        return v; /* blocks are written without their old value */
    if (v.state == VALUE_UNKNOWN)
        s->missing = (struct missing){.key = key};
    return v;
}

static bool is_whole_directory(struct bytes lo, struct bytes hi)
{
    struct key first, end;
    range_dentries(ino_of(lo), 0, &first, &end);
    return bytes_eq(lo, key_view(&first)) && bytes_eq(hi, key_view(&end));
}

static enum value_state any_name(const struct source *s, fs_ino dir)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct cache_name *names;
    size_t n;
    bool more;
    if (!cache_list(s->wb->o.cache, s->now_ns, dir, 0, 1, &a, &names, &n, &more))
        return VALUE_UNKNOWN;
    return n ? VALUE_PRESENT : VALUE_ABSENT;
}

static enum value_state source_range(void *ctx, struct bytes lo, struct bytes hi)
{
    struct source *s = ctx;
    enum value_state state;
    if (lo.p[2] == 'X')
        state = any_xattr(s->wb, ino_of(lo));
    else if (is_whole_directory(lo, hi))
        state = any_name(s, ino_of(lo));
    else
        return VALUE_UNKNOWN;
    if (state == VALUE_UNKNOWN)
        s->missing = (struct missing){lo, hi};
    return state;
}

bool cache_source_evaluate(struct writeback *wb, struct txn *t, uint64_t time,
                           struct evaluation *ret, struct missing *ret_missing)
{
    struct source s = {.wb = wb, .now_ns = clock_boot_ns()};
    const struct evaluate_source source = {source_get, source_range, &s};
    bool done = evaluate(&t->m, &source, time, &t->arena, ret);
    *ret_missing = s.missing;
    return done;
}

/* --- into the cache --------------------------------------------------------------------------- */

/* The promise of the delegation under which c has changed ino; none if that is closed. Take the cache_ask
 * first: then a later close turns the entry into a hint. */
static struct promise promise_of(struct writeback *wb, const struct writeback_change *c, fs_ino ino)
{
    struct promise p = {0};
    pthread_mutex_lock(&wb->lock);
    const struct write_delegation *d = delegation_of(wb, ino);
    for (unsigned i = 0; i < c->n_fences && delegation_is_open(d); i++)
        if (c->fences[i].shard == d->shard && c->fences[i].epoch == d->epoch)
            p = d->promise;
    pthread_mutex_unlock(&wb->lock);
    return p;
}

static bool is_created(const struct footprint *f, fs_ino ino)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->inodes[i].ino == ino)
            return f->inodes[i].uses & USE_CREATED;
    return false;
}

static void complete_row(struct writeback *wb, const struct writeback_change *c,
                         const struct kv_write *w)
{
    struct cache *cache = wb->o.cache;
    struct inode n, cached;
    if (w->op != KV_PUT || inode_decode(ino_of(w->key), w->value, &n))
        return;
    if (cache_inode(cache, clock_boot_ns(), n.ino, NULL, &cached) != CACHED_VALID) {
        struct cache_ask ask = cache_ask_inode(cache, n.ino);
        cache_put_inode(cache, ask, promise_of(wb, c, n.ino), clock_boot_ns(), &n);
    }
    if (S_ISDIR(n.mode) && is_created(&c->footprint, n.ino)) {
        struct cache_ask ask = cache_ask_list(cache, n.ino);
        cache_put_page(cache, ask, promise_of(wb, c, n.ino), clock_boot_ns(), n.ino,
                       &(struct cache_page){.last = UINT64_MAX});
    }
}

static void complete_name(struct writeback *wb, const struct writeback_change *c,
                          const struct kv_write *w)
{
    char space[FS_NAME_MAX + 1];
    struct cache_name n = {0};
    fs_ino dir = ino_of(w->key);
    n.name = name_of(w->key, space, &n.hash);
    if (!n.name || cache_peek_name(wb->o.cache, clock_boot_ns(), dir, &n) == CACHED_VALID)
        return;
    n.ino = n.type = 0;
    struct cache_ask ask = cache_ask_name(wb->o.cache, dir, n.hash);
    if (w->op == KV_DELETE || (w->op == KV_PUT && dentry_decode(w->value, &n.ino, &n.type) == 0))
        cache_put_name(wb->o.cache, ask, promise_of(wb, c, dir), clock_boot_ns(), dir, &n);
}

/* A new directory gets its empty listing. And if two keys of the change share a bucket (cache/lease.h), they
 * have become hints, so that the next change would wait for the log to read them again. */
void cache_source_complete(struct writeback *wb, const struct writeback_change *c)
{
    for (uint32_t i = 0; i < c->evaluation.n_writes; i++) {
        const struct kv_write *w = &c->evaluation.writes[i];
        if (w->key.p[2] == 'I')
            complete_row(wb, c, w);
        else if (w->key.p[2] == 'E')
            complete_name(wb, c, w);
    }
}

/* --- from the cluster ------------------------------------------------------------------------- */

int cache_source_read(struct writeback *wb, const struct writeback_caller *caller, struct txn *t)
{
    pthread_mutex_lock(&wb->lock);
    int rc = log_await(wb, caller, log_last_batch_of(wb, &t->m));
    pthread_mutex_unlock(&wb->lock);
    uint64_t now_ns = clock_mono_ns(), ms = 0;
    if (caller->deadline_ns)
        ms = 1 + (MAX(caller->deadline_ns, now_ns) - now_ns) / MILLISECONDS(1);
    return rc ? rc : txn_run(wb->o.client, t, (unsigned)ms, caller->cancel);
}

/* A read whose answer is cached under the delegation's promise. */
struct fetch {
    struct writeback *wb;
    const struct writeback_caller *caller;
    fs_ino ino;
    struct txn t;
    struct promise promise;
    uint64_t epoch, xattr_changes;
};

/* The caller has taken its cache_ask. So if the delegation is closed from here on, the answer is a hint. */
static int fetch_run(struct fetch *f)
{
    struct writeback *wb = f->wb;
    pthread_mutex_lock(&wb->lock);
    const struct write_delegation *d = delegation_of(wb, f->ino);
    if (delegation_covers(d, f->ino)) {
        f->promise = d->promise;
        f->epoch = d->epoch;
    }
    f->xattr_changes = wb->xattr_changes;
    pthread_mutex_unlock(&wb->lock);
    return cache_source_read(wb, f->caller, &f->t);
}

static int fetch_row(struct fetch *f, struct bytes key)
{
    struct cache_ask ask = cache_ask_inode(f->wb->o.cache, f->ino);
    struct inode n;
    txn_get(&f->t, key);
    int rc = fetch_run(f);
    if (rc || inode_decode(f->ino, f->t.reply.reads[0].value, &n))
        return rc ? rc : 1;
    cache_put_inode(f->wb->o.cache, ask, f->promise, clock_boot_ns(), &n);
    return 0;
}

static int fetch_name(struct fetch *f, struct bytes key)
{
    char space[FS_NAME_MAX + 1];
    struct cache_name n = {0};
    n.name = name_of(key, space, &n.hash);
    if (!n.name)
        return 1;
    struct cache_ask ask = cache_ask_name(f->wb->o.cache, f->ino, n.hash);
    txn_get(&f->t, key);
    int rc = fetch_run(f);
    if (rc)
        return rc;
    const struct kv_result *r = &f->t.reply.reads[0];
    if (r->version && dentry_decode(r->value, &n.ino, &n.type))
        return 1;
    cache_put_name(f->wb->o.cache, ask, f->promise, clock_boot_ns(), f->ino, &n);
    return 0;
}

/* Returns 1 if the range has a key, 0 if it is empty, or a negative error. */
static int fetch_range(struct fetch *f, struct bytes lo, struct bytes hi)
{
    txn_keys(&f->t, lo, hi, 1);
    int rc = fetch_run(f);
    return rc ? rc : f->t.reply.reads[0].n_pairs > 0;
}

static int fetch_listing(struct fetch *f, struct missing range)
{
    struct cache_ask ask = cache_ask_list(f->wb->o.cache, f->ino);
    int rc = fetch_range(f, range.key, range.hi);
    if (rc == 0)
        cache_put_page(f->wb->o.cache, ask, f->promise, clock_boot_ns(), f->ino,
                       &(struct cache_page){.last = UINT64_MAX});
    return rc;
}

static int fetch_xattrs(struct fetch *f)
{
    struct writeback *wb = f->wb;
    struct key lo, hi;
    range_xattrs(f->ino, &lo, &hi);
    int rc = fetch_range(f, key_view(&lo), key_view(&hi));
    pthread_mutex_lock(&wb->lock);
    struct write_delegation *d = delegation_of(wb, f->ino);
    if (rc == 0 && delegation_covers(d, f->ino) && d->epoch == f->epoch &&
        wb->xattr_changes == f->xattr_changes)
        delegation_add_inode(wb, d, f->ino)->no_xattrs = true;
    pthread_mutex_unlock(&wb->lock);
    return rc;
}

int cache_source_fetch(struct writeback *wb, const struct writeback_caller *caller,
                       struct missing what)
{
    if (what.key.n == 0)
        return 1;
    struct fetch f = {.wb = wb, .caller = caller, .ino = ino_of(what.key)};
    int rc = what.key.p[2] == 'X'   ? fetch_xattrs(&f)
             : what.key.p[2] == 'I' ? fetch_row(&f, what.key)
             : what.hi.n            ? fetch_listing(&f, what)
                                    : fetch_name(&f, what.key);
    txn_finish(&f.t);
    return rc;
}
