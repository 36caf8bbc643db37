/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/snapdir/snapdir_nodes.h"

#include <errno.h>
#include <pthread.h>
#include "fs/saved/records.h"

/* Twice as many are offered for eviction as are added, because the kernel keeps those that are in use, and
 * directories while it has their entries. */
#define EVICT_EVERY 128
#define EVICT_COUNT 256

struct node {
    struct snapdir_key key;
    uint64_t id;
    struct saved_snapdir_node *record;
    GList link; /* in snapdir_nodes.by_age */
};

struct snapdir_nodes {
    size_t most;
    volume_evict_fn *evict;
    void *ctx;

    pthread_mutex_t lock;
    GHashTable *by_key; /* a set, which owns the nodes */
    GHashTable *by_id;  /* a set of &node.id */
    GQueue by_age;      /* since it was added or offered for eviction; the oldest first */
    struct saved *saved;
    struct saved_number *serial;
};

static guint key_hash(const void *p)
{
    const struct snapdir_key *k = p;
    uint64_t mixed = k->ino ^ snapdir_hash(k->snapshot ^ k->root << 10);
    return ino_hash(&mixed);
}

static gboolean key_equal(const void *a, const void *b)
{
    const struct snapdir_key *x = a, *y = b;
    return x->root == y->root && x->snapshot == y->snapshot && x->ino == y->ino;
}

static struct node *insert(struct snapdir_nodes *t, struct saved_snapdir_node *r)
{
    struct node *n = g_new(struct node, 1);

    *n = (struct node){
        .key = {r->root, r->snapshot, r->ino, r->top}, .id = r->id, .record = r, .link.data = n};
    g_hash_table_add(t->by_key, n);
    g_hash_table_add(t->by_id, &n->id);
    g_queue_push_tail_link(&t->by_age, &n->link);
    return n;
}

static void node_destroy(void *node)
{
    saved_remove(((struct node *)node)->record);
    g_free(node);
}

struct snapdir_nodes *snapdir_nodes_create(struct saved *saved, size_t most, volume_evict_fn *evict,
                                           void *ctx)
{
    struct snapdir_nodes *t = g_new(struct snapdir_nodes, 1);
    *t = (struct snapdir_nodes){.most = most,
                                .evict = evict,
                                .ctx = ctx,
                                .saved = saved,
                                .serial = saved_inherit_one(saved, SAVED_SNAPDIR_SERIAL),
                                .by_key =
                                    g_hash_table_new_full(key_hash, key_equal, node_destroy, NULL),
                                .by_id = g_hash_table_new(ino_hash, g_int64_equal)};
    pthread_mutex_init(&t->lock, NULL);
    g_autoptr(GPtrArray) records = saved_inherit(saved, SAVED_SNAPDIR_NODE);
    for (guint i = 0; i < records->len; i++)
        (void)insert(t, records->pdata[i]);
    return t;
}

void snapdir_nodes_destroy(struct snapdir_nodes *t)
{
    g_hash_table_destroy(t->by_id);
    g_hash_table_destroy(t->by_key);
    saved_remove(t->serial);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}

static struct node *find(const struct snapdir_nodes *t, uint64_t id)
{
    uint64_t *found = g_hash_table_lookup(t->by_id, &id);
    return found ? container_of(found, struct node, id) : NULL;
}

static void evict_oldest(struct snapdir_nodes *t)
{
    uint64_t ids[EVICT_COUNT];
    size_t n = MIN(t->by_age.length, EVICT_COUNT);
    for (size_t i = 0; i < n; i++) {
        GList *oldest = g_queue_pop_head_link(&t->by_age);
        ids[i] = ((const struct node *)oldest->data)->id;
        g_queue_push_tail_link(&t->by_age, oldest);
    }
    t->evict(t->ctx, ids, n);
}

static struct node *add(struct snapdir_nodes *t, struct snapdir_key key)
{
    uint64_t serial = t->serial->value++;
    if (t->by_age.length >= t->most && serial % EVICT_EVERY == 0)
        evict_oldest(t);
    unsigned shard = 1 + (unsigned)(serial / INO_COUNTERS % ((1 << INO_SHARD_BITS) - 1));
    const struct saved_snapdir_node r = {.id = ino_make(shard, 0, serial % INO_COUNTERS),
                                         .root = key.root,
                                         .snapshot = key.snapshot,
                                         .ino = key.ino,
                                         .top = key.top};
    return insert(t, saved_add(t->saved, SAVED_SNAPDIR_NODE, &r, sizeof(r)));
}

uint64_t snapdir_nodes_enter(struct snapdir_nodes *t, struct snapdir_key key)
{
    pthread_mutex_lock(&t->lock);
    struct node *n = g_hash_table_lookup(t->by_key, &key);
    if (!n)
        n = add(t, key);
    n->record->lookups++;
    uint64_t id = n->id;
    pthread_mutex_unlock(&t->lock);
    return id;
}

void snapdir_nodes_forget(struct snapdir_nodes *t, uint64_t id, uint64_t lookups)
{
    pthread_mutex_lock(&t->lock);
    struct node *n = find(t, id);
    if (n && n->record->lookups > lookups) {
        n->record->lookups -= lookups;
    } else if (n) {
        g_queue_unlink(&t->by_age, &n->link);
        g_hash_table_remove(t->by_id, &n->id);
        g_hash_table_remove(t->by_key, n);
    }
    pthread_mutex_unlock(&t->lock);
}

int snapdir_nodes_find(struct snapdir_nodes *t, uint64_t id, struct snapdir_key *ret)
{
    pthread_mutex_lock(&t->lock);
    const struct node *n = find(t, id);
    if (n)
        *ret = n->key;
    pthread_mutex_unlock(&t->lock);
    return n ? 0 : -ESTALE;
}
