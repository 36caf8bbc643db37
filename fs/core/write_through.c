/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps the cache (cache.h) coherent with this mount's own transactions, which all pass through
 * here. The inodes and names that a transaction writes are invalid from before it is sent until its
 * outcome is known. An entry that was valid before then becomes valid again: the same writes are
 * applied to the cached value. An inode is also cached if the transaction itself read or put it.
 */
#include "fs/core/core_impl.h"

#include "cluster/base/clock.h"

struct write_through_key {
    struct cache_write w;
    struct bytes key;
    struct inode was; /* a row's */
};

static bool is_row(struct bytes key)
{
    return key.n > 2 && key.p[2] == 'I';
}

static bool is_cached(struct bytes key)
{
    return is_row(key) || (key.n > 2 && key.p[2] == 'E');
}

static bool has_key(const struct write_through *w, struct bytes key)
{
    bool found = false;
    for (unsigned i = 0; i < w->n && !found; i++)
        found = bytes_eq(w->keys[i].key, key);
    return found;
}

static void begin_key(struct volume *v, struct write_through *w, struct bytes key)
{
    struct write_through_key *k = &w->keys[w->n++];
    uint64_t hash, now_ns = clock_boot_ns();
    struct bytes name;
    fs_ino ino = get_be64(key.p + 3);
    k->key = key;
    if (is_row(key)) {
        cache_write_inode(v->cache, now_ns, ino, &w->arena, &k->was, &k->w);
        volume_changes(v, ino);
        return;
    }
    int rc = key_parse_dentry(key, &hash, &name);
    ASSERT(rc == 0);
    char *text = g_strndup((const char *)name.p, name.n);
    cache_write_name(v->cache, now_ns, ino, hash, text, &k->w);
    g_free(text);
}

void volume_changes(struct volume *v, fs_ino ino)
{
    change_publish(v->changes, (struct change){.kind = CHANGE_INODE, .local = true, .ino = ino});
}

bool txn_writes_cached(const struct txn *t)
{
    bool found = false;
    for (uint32_t i = 0; i < t->m.n_writes && !found; i++)
        found = is_cached(t->m.writes[i].key);
    return found;
}

void write_through_begin(struct volume *v, const struct txn *t, struct write_through *w)
{
    *w = (struct write_through){0};
    if (!txn_writes_cached(t))
        return;
    w->keys = g_new0(struct write_through_key, t->m.n_writes);
    for (uint32_t i = 0; i < t->m.n_writes; i++) {
        struct bytes key = t->m.writes[i].key;
        if (is_cached(key) && !has_key(w, key))
            begin_key(v, w, key);
    }
}

/* --- what became of it ------------------------------------------------------------------------ */

/* A row as the transaction found it, if that read it whole. */
static struct bytes row_read(const struct txn *t, struct bytes key)
{
    for (uint32_t i = 0; i < MIN(t->m.n_reads, t->reply.n_reads); i++) {
        struct bytes row = t->reply.reads[i].value;
        if (t->m.reads[i].op == KV_GET && t->m.reads[i].off == 0 && t->m.reads[i].len == 0 &&
            bytes_eq(t->m.reads[i].key, key) && row.n >= INODE_SIZE)
            return row;
    }
    return BYTES_NONE;
}

/* The row after the transaction. *ret_complete: it follows from the transaction alone. */
static struct known_value row_after(const struct txn *t, const struct write_through_key *k,
                                    struct arena *a, bool *ret_complete)
{
    struct known_value row = {VALUE_PRESENT, row_read(t, k->key)};
    *ret_complete = row.data.n > 0;
    if (row.data.n == 0 && k->was.ino)
        row.data = inode_value(&k->was, a);
    else if (row.data.n == 0)
        row.state = VALUE_UNKNOWN;
    for (uint32_t i = 0; i < t->m.n_writes; i++) {
        const struct kv_write *w = &t->m.writes[i];
        if (!bytes_eq(w->key, k->key))
            continue;
        *ret_complete |= w->op == KV_PUT;
        if (!evaluate_write(w, t->reply.time, a, &row))
            row = (struct known_value){VALUE_UNKNOWN, BYTES_NONE};
    }
    return row;
}

/* The data version before the transaction. False: it neither read nor compared that. */
static bool version_found(const struct txn *t, struct bytes key, uint64_t *ret)
{
    struct bytes row = row_read(t, key);
    const uint8_t *found = row.n ? row.p + INODE_DATA_VERSION : NULL;
    for (uint32_t i = 0; i < t->m.n_compares && !found; i++) {
        const struct kv_compare *c = &t->m.compares[i];
        if (c->op == KV_BYTES && c->arg == INODE_BYTES && c->value.n == 16 && bytes_eq(c->key, key))
            found = c->value.p + 8; /* txn_same_data */
    }
    if (found)
        *ret = get_le64(found);
    return found;
}

/* By how much the transaction increments the data version. */
static uint64_t steps(const struct txn *t, struct bytes key)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < t->m.n_writes; i++) {
        const struct kv_write *w = &t->m.writes[i];
        if (w->op == KV_ADD64 && w->arg == INODE_DATA_VERSION && bytes_eq(w->key, key))
            n += get_le64(w->value.p);
    }
    return n;
}

static void end_row(struct volume *v, const struct txn *t, const struct write_through_key *k)
{
    uint64_t version, stepped = steps(t, k->key);
    if (stepped && version_found(t, k->key, &version))
        change_publish(v->changes, (struct change){.kind = CHANGE_COMMITTED,
                                                   .ino = k->w.ino,
                                                   .old_version = version,
                                                   .version = version + stepped});
    struct arena a CLEANUP(arena_finish) = {0};
    const struct promise none = {0};
    bool complete;
    struct known_value row = row_after(t, k, &a, &complete);
    struct inode n;
    bool known = row.state == VALUE_PRESENT && inode_decode(k->w.ino, row.data, &n) == 0;
    cache_written_inode(v->cache, &k->w, complete ? t->promise : none, clock_boot_ns(),
                        known ? &n : NULL);
    if (row.state == VALUE_ABSENT)
        cache_drop_inode(v->cache, k->w.ino);
}

static void end_name(struct volume *v, const struct txn *t, const struct write_through_key *k)
{
    struct cache_name now = {.hash = k->w.hash};
    struct bytes name;
    bool known = false;
    for (uint32_t i = 0; i < t->m.n_writes; i++) {
        const struct kv_write *w = &t->m.writes[i];
        if (!bytes_eq(w->key, k->key))
            continue;
        now.ino = now.type = 0;
        known = w->op == KV_DELETE ||
                (w->op == KV_PUT && dentry_decode(w->value, &now.ino, &now.type) == 0);
    }
    int rc = key_parse_dentry(k->key, &now.hash, &name);
    ASSERT(rc == 0);
    char *text = g_strndup((const char *)name.p, name.n);
    now.name = text;
    cache_written_name(v->cache, &k->w, (struct promise){0}, clock_boot_ns(), known ? &now : NULL);
    g_free(text);
}

/* Nothing was written (`same`), or the outcome is unknown. */
static void end_as_before(struct volume *v, const struct write_through_key *k, bool same)
{
    const struct promise none = {0};
    if (k->w.hash)
        cache_written_name(v->cache, &k->w, none, clock_boot_ns(), NULL);
    else
        cache_written_inode(v->cache, &k->w, none, clock_boot_ns(),
                            same && k->was.ino ? &k->was : NULL);
}

static void free_keys(struct write_through *w)
{
    arena_finish(&w->arena);
    g_free(w->keys);
}

static void end_unknown(struct volume *v, struct write_through *w)
{
    for (unsigned i = 0; i < w->n; i++)
        end_as_before(v, &w->keys[i], false);
    free_keys(w);
}

/* Records an abandoned request, which may still be applied while its session lives. False: that has
 * ended. */
static bool leave_in_doubt(struct volume *v, const struct txn *t, struct write_through *w)
{
    pthread_mutex_lock(&v->lock);
    bool lives = t->m.client == v->session;
    if (lives) {
        arena_finish(&w->arena);
        w->arena = (struct arena){0};
        w->session = t->m.client;
        w->seq = t->m.seq;
        __atomic_add_fetch(&v->core->n_in_doubt, 1, __ATOMIC_SEQ_CST);
        g_ptr_array_add(v->core->in_doubt, g_memdup2(w, sizeof(*w)));
    }
    pthread_mutex_unlock(&v->lock);
    return lives;
}

void write_through_end(struct volume *v, const struct txn *t, int rc, struct write_through *w)
{
    bool undone = rc == -ERR_FAILED ||
                  (t->undone && (rc == -ERR_NO_SESSION || rc == -ERR_NO_SPACE)) ||
                  (rc && t->m.client == 0);
    if (rc && !undone && w->n && leave_in_doubt(v, t, w))
        return;
    if (rc && !undone) {
        end_unknown(v, w);
        return;
    }
    for (unsigned i = 0; i < w->n; i++) {
        const struct write_through_key *k = &w->keys[i];
        if (undone)
            end_as_before(v, k, true);
        else if (k->w.hash)
            end_name(v, t, k);
        else
            end_row(v, t, k);
    }
    free_keys(w);
    /* Invalidates the key of a failed compare. If it stayed valid, the caller would retry
     * forever. */
    if (rc == -ERR_FAILED && t->reply.failed < t->m.n_compares)
        cache_recall(v->cache, t->m.compares[t->reply.failed].key);
}

void write_through_cancel(struct volume *v, struct write_through *w)
{
    for (unsigned i = 0; i < w->n; i++)
        end_as_before(v, &w->keys[i], true);
    free_keys(w);
}

void write_through_finish(struct volume *v)
{
    for (guint i = 0; i < v->core->in_doubt->len; i++) {
        end_unknown(v, v->core->in_doubt->pdata[i]);
        g_free(v->core->in_doubt->pdata[i]);
    }
    g_ptr_array_free(v->core->in_doubt, TRUE);
}

void write_through_settle(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    GPtrArray *all = v->core->in_doubt;
    v->core->in_doubt = g_ptr_array_new();
    pthread_mutex_unlock(&v->lock);
    for (guint i = 0; i < all->len; i++) {
        struct write_through *w = all->pdata[i];
        if (client_settled(v->client, w->session, w->seq)) {
            end_unknown(v, w);
            g_free(w);
            __atomic_sub_fetch(&v->core->n_in_doubt, 1, __ATOMIC_SEQ_CST);
            continue;
        }
        pthread_mutex_lock(&v->lock);
        g_ptr_array_add(v->core->in_doubt, w);
        pthread_mutex_unlock(&v->lock);
    }
    g_ptr_array_free(all, TRUE);
    route_settle(v);
}

bool volume_is_in_doubt(struct volume *v)
{
    write_through_settle(v);
    return __atomic_load_n(&v->core->n_in_doubt, __ATOMIC_SEQ_CST) > 0;
}

int volume_await_abandoned(struct volume *v)
{
    int rc = 0;
    for (unsigned tries = 0; rc == 0 && volume_is_in_doubt(v); tries++)
        rc = volume_backoff(tries);
    return rc;
}
