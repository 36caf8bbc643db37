/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/wait.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/txn/lock_queue.h"

/* Nothing waits here for longer than a day: the client asks again. */
#define WAIT_MS_MAX (24u * 3600 * 1000)

struct waiter {
    struct request *request;
    struct bytes key; /* in request->body */
    uint64_t version;
    uint64_t deadline; /* tick */
    bool due;          /* in wait_table.due */
    GList *link;       /* in wait_table.all */
};

struct wait_table {
    struct group *group;
    GQueue all;         /* in order of arrival */
    GHashTable *by_key; /* struct bytes * (the first waiter's key copied) -> GPtrArray of waiters */
    GPtrArray *due;     /* marked by wait_changed */
    struct arena arena;
};

static struct bytes *key_copy(struct bytes key)
{
    struct bytes *k = g_malloc(sizeof(*k) + key.n);
    memcpy(k + 1, key.p, key.n);
    *k = bytes_of(k + 1, key.n);
    return k;
}

static void waiters_free(gpointer p)
{
    g_ptr_array_free(p, TRUE);
}

static void waits_create(struct group *g)
{
    struct wait_table *w = g_new0(struct wait_table, 1);
    w->group = g;
    g_queue_init(&w->all);
    w->by_key = g_hash_table_new_full(bytes_key_hash, bytes_key_equal, g_free, waiters_free);
    w->due = g_ptr_array_new();
    g->waits = w;
}

/* Leaves the request to the caller. */
static struct request *waiter_leave(struct wait_table *w, struct waiter *waiter)
{
    GPtrArray *same = g_hash_table_lookup(w->by_key, &waiter->key);
    g_ptr_array_remove(same, waiter);
    kv_unwatch(w->group->kv, waiter->key);
    if (same->len == 0)
        g_hash_table_remove(w->by_key, &waiter->key);
    if (waiter->due)
        g_ptr_array_remove(w->due, waiter);
    g_queue_delete_link(&w->all, waiter->link);
    struct request *r = waiter->request;
    g_free(waiter);
    return r;
}

static void waits_destroy(struct group *g)
{
    struct wait_table *w = g->waits;
    if (!w)
        return;
    struct waiter *waiter;
    while ((waiter = g_queue_peek_head(&w->all)) != NULL)
        request_destroy(waiter_leave(w, waiter));
    g_hash_table_destroy(w->by_key);
    g_ptr_array_free(w->due, TRUE);
    arena_finish(&w->arena);
    g_free(w);
}

/* Reads the key into the table's arena. 1: its version differs, 0: not yet, or an error; with a
 * prefetch also STORE_MISS. A key that has just changed is in memory, and needs none. */
static int wait_look(struct wait_table *w, struct prefetch *p, struct bytes key, uint64_t version,
                     struct msg_txn_reply *ret)
{
    struct kv_read read = {.op = KV_GET, .key = key};
    struct msg_txn txn = {.n_reads = 1, .reads = &read};
    *ret = (struct msg_txn_reply){0};
    int err = p ? kv_try_read(w->group->kv, p, &txn, &w->arena, ret)
                : kv_read(w->group->kv, &txn, &w->arena, ret);
    if (err < 0)
        return err;
    return ret->n_reads != 1 || ret->reads[0].version != version;
}

/* The key is locked: the request comes again (read_wait) when it is not. */
static void wait_for_lock(struct wait_table *w, struct request *r, struct bytes key)
{
    struct kv_read read = {.op = KV_GET, .key = key};
    const struct msg_txn txn = {.n_reads = 1, .reads = &read};
    lock_queue_read(w->group->stages->lock_queue, r, &txn);
}

static void wait_answer(struct request *r, int got, const struct msg_txn_reply *reply)
{
    if (got < 0) {
        request_fail(r, damage_read_failed(node_group(r->node, r->gid), got), 0, NULL);
        return;
    }
    CONN_ANSWER(r->node, r->token, txn_reply, r->id, reply);
    request_destroy(r);
}

void read_wait(struct group *g, struct request *r, const struct raft_read *read)
{
    struct wait_table *w = g->waits;
    struct msg_wait m;
    struct msg_txn_reply reply;
    arena_reset(&w->arena);
    if (dec_wait(buf_bytes(r->body), &w->arena, &m) < 0) {
        request_fail(r, -ERR_INVALID, 0, NULL); /* cannot be: it was decoded when it came */
        return;
    }
    int got = wait_look(w, cold_read_prefetch(g), m.key, m.version, &reply);
    if (got == STORE_MISS) {
        cold_read_park(g, r, read);
        return;
    }
    if (got == -ERR_BUSY) {
        wait_for_lock(w, r, m.key);
        return;
    }
    r->lock_until = 0;
    if (!group_read_holds(w->group, read, r))
        return;
    if (got != 0) {
        wait_answer(r, got, &reply);
        return;
    }
    struct waiter *waiter = g_new0(struct waiter, 1);
    waiter->request = r;
    waiter->key = m.key;
    waiter->version = m.version;
    waiter->deadline = w->group->node->now + TICKS(MIN(m.timeout_ms, WAIT_MS_MAX));
    g_queue_push_tail(&w->all, waiter);
    waiter->link = g_queue_peek_tail_link(&w->all);
    GPtrArray *same = g_hash_table_lookup(w->by_key, &m.key);
    if (!same) {
        same = g_ptr_array_new();
        g_hash_table_insert(w->by_key, key_copy(m.key), same);
    }
    g_ptr_array_add(same, waiter);
    kv_watch(w->group->kv, m.key);
}

static void wait_changed(struct group *g, struct bytes key)
{
    struct wait_table *w = g->waits;
    GPtrArray *same = g_hash_table_lookup(w->by_key, &key);
    for (guint i = 0; same && i < same->len; i++) {
        struct waiter *waiter = g_ptr_array_index(same, i);
        if (!waiter->due)
            g_ptr_array_add(w->due, waiter);
        waiter->due = true;
    }
}

static void wait_shard_changed(struct group *g, unsigned shard)
{
    struct wait_table *w = g->waits;
    for (GList *l = w->all.head; l; l = l->next) {
        struct waiter *waiter = l->data;
        if (get_be16(waiter->key.p) != shard || waiter->due)
            continue;
        g_ptr_array_add(w->due, waiter);
        waiter->due = true;
    }
}

static void waits_serve(struct group *g)
{
    struct wait_table *w = g->waits;
    /* Answering never marks: no new ones come while this runs. */
    while (w->due->len > 0) {
        struct waiter *waiter = g_ptr_array_remove_index(w->due, 0);
        struct msg_txn_reply reply;
        waiter->due = false;
        arena_reset(&w->arena);
        int got = wait_look(w, NULL, waiter->key, waiter->version, &reply);
        if (got == -ERR_BUSY) {
            struct bytes key = waiter->key; /* in the request */
            wait_for_lock(w, waiter_leave(w, waiter), key);
        } else if (got != 0) {
            wait_answer(waiter_leave(w, waiter), got, &reply);
        }
    }
}

static void waits_tick(struct group *g)
{
    struct wait_table *w = g->waits;
    uint64_t now = g->node->now;
    for (GList *l = w->all.head, *next; l; l = next) {
        struct waiter *waiter = l->data;
        next = l->next;
        if (now >= waiter->deadline)
            request_fail(waiter_leave(w, waiter), -ERR_TIMEOUT, 0, NULL);
    }
}

static void waits_fail(struct group *g, int err)
{
    struct wait_table *w = g->waits;
    struct waiter *waiter;
    while ((waiter = g_queue_peek_head(&w->all)) != NULL)
        request_fail(waiter_leave(w, waiter), err, group_hint(w->group), NULL);
}

static void waits_drop_conn(struct group *g, uint64_t token)
{
    struct wait_table *w = g->waits;
    for (GList *l = w->all.head, *next; l; l = next) {
        struct waiter *waiter = l->data;
        next = l->next;
        if (waiter->request->token == token)
            request_destroy(waiter_leave(w, waiter));
    }
}

size_t waits_count(const struct wait_table *w)
{
    return g_queue_get_length((GQueue *)&w->all);
}

const struct replica_part wait_part = {
    .create = waits_create,
    .destroy = waits_destroy,
    .tick = waits_tick,
    .fail = waits_fail,
    .conn_gone = waits_drop_conn,
    .applied = waits_serve,
    .changed = wait_changed,
    .shard_changed = wait_shard_changed,
};
