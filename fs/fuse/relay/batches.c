/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batches.c - keeps the entries of GUEST_WALK replies while their lease holds, and gives back what no program has used.
 *
 * The node has counted one lookup of each entry, and may have opened its file. Each of the two either passes to the
 * kernel and is claimed, or is returned to the node.
 */
#include "fs/fuse/relay/batches.h"

#include <sys/stat.h>
#include "fs/schema/schema.h"

#define BATCHES_MAX (RELAY_WALKS_BYTES / (GUEST_WALK_CONTENTS_MAX + FS_INODE_STRIPE))

struct uncounted_lookups {
    uint64_t ino, count;
};

struct batches {
    GQueue list;                  /* struct batch, oldest first */
    GHashTable *by_ino, *by_name; /* sets of struct batch_entry: the newest of each */
    GHashTable
        *uncounted;   /* a set of the lookups that the kernel holds, and the node has not seen */
    GArray *returns;  /* struct guest_return */
    bool closes_link; /* one of them may close a file that has several links */
};

/* --- the table --- */

static guint name_hash(const void *entry)
{
    const struct batch_entry *e = entry;

    return g_str_hash(e->name) ^ ino_hash(&e->parent);
}

static gboolean name_equal(const void *one, const void *other)
{
    const struct batch_entry *a = one, *b = other;

    return a->parent == b->parent && strcmp(a->name, b->name) == 0;
}

struct batches *batches_create(void)
{
    struct batches *all = g_new0(struct batches, 1);

    all->by_ino = g_hash_table_new(ino_hash, g_int64_equal);
    all->by_name = g_hash_table_new(name_hash, name_equal);
    all->uncounted = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    all->returns = g_array_new(FALSE, FALSE, sizeof(struct guest_return));
    return all;
}

static void unlist(struct batches *all, const struct batch_entry *e)
{
    if (g_hash_table_lookup(all->by_ino, e) == e)
        g_hash_table_remove(all->by_ino, e);
    if (g_hash_table_lookup(all->by_name, e) == e)
        g_hash_table_remove(all->by_name, e);
}

static void retire(struct batches *all, GList *link)
{
    struct batch *b = link->data;

    for (unsigned i = 0; i < b->n; i++) {
        const struct batch_entry *e = &b->entries[i];
        const bool closes = e->handle == HANDLE_UNUSED || e->handle == HANDLE_RELEASED;
        const struct guest_return one = {
            .nodeid = e->ino,
            .handle = e->is.opened.fh,
            .claims = (e->was_looked_up ? GUEST_CLAIMS_LOOKUP : 0) |
                      (e->is.opened.fh && !closes ? GUEST_CLAIMS_HANDLE : 0)};
        g_array_append_val(all->returns, one);
        all->closes_link |= closes && S_ISREG(e->is.attr.mode) && e->is.attr.nlink > 1;
        unlist(all, e);
    }
    g_queue_delete_link(&all->list, link);
    buf_unref(b->request);
    buf_unref(b->reply);
    g_free(b);
}

void batches_destroy(struct batches *all)
{
    while (all->list.head)
        retire(all, all->list.head);
    g_array_unref(all->returns);
    g_hash_table_unref(all->uncounted);
    g_hash_table_unref(all->by_name);
    g_hash_table_unref(all->by_ino);
    g_free(all);
}

void batches_drop(struct batches *all, const struct batch *b)
{
    retire(all, g_queue_find(&all->list, b));
}

void batches_expire(struct relay_cache *c)
{
    for (GList *l = c->batches->list.head, *next; l; l = next) {
        next = l->next;
        if (!lease_holds(c, ((const struct batch *)l->data)->lease))
            retire(c->batches, l);
    }
}

void batches_add(struct batches *all, struct batch *b)
{
    if (all->list.length == BATCHES_MAX)
        retire(all, all->list.head);
    g_queue_push_tail(&all->list, b);
    for (unsigned i = 0; i < b->n; i++) {
        struct batch_entry *e = &b->entries[i];
        e->batch = b;
        if (!(e->is.flags & GUEST_LEASED))
            continue;
        g_hash_table_add(all->by_ino, e);
        g_hash_table_add(all->by_name, e);
    }
}

static struct batch_entry *if_leased(const struct relay_cache *c, struct batch_entry *e)
{
    return e && lease_holds(c, e->batch->lease) ? e : NULL;
}

struct batch_entry *batches_find(const struct relay_cache *c, uint64_t ino)
{
    return if_leased(c, g_hash_table_lookup(c->batches->by_ino, &ino));
}

struct batch_entry *batches_find_name(const struct relay_cache *c, uint64_t parent,
                                      const char *name)
{
    const struct batch_entry key = {.parent = parent, .name = name};

    return if_leased(c, g_hash_table_lookup(c->batches->by_name, &key));
}

/* --- what the node counts --- */

void batches_count_lookup(struct batches *all, struct batch_entry *e)
{
    if (!e->was_looked_up) {
        e->was_looked_up = true;
        return;
    }
    struct uncounted_lookups *u = g_hash_table_lookup(all->uncounted, &e->ino);
    if (!u) {
        u = g_new0(struct uncounted_lookups, 1);
        u->ino = e->ino;
        g_hash_table_add(all->uncounted, u);
    }
    u->count++;
}

/* The node keeps an inode only while it counts a lookup, so the next one has to reach it. */
uint64_t batches_forget(struct batches *all, uint64_t ino, uint64_t lookups)
{
    struct uncounted_lookups *u = g_hash_table_lookup(all->uncounted, &ino);
    const uint64_t uncounted = u ? MIN(lookups, u->count) : 0;
    const struct batch_entry *e = g_hash_table_lookup(all->by_ino, &ino);

    if (u && (u->count -= uncounted) == 0)
        g_hash_table_remove(all->uncounted, u);
    if (e && lookups > uncounted)
        unlist(all, e);
    return lookups - uncounted;
}

unsigned batches_take_returns(struct batches *all, struct enc *ret)
{
    const guint n = MIN(all->returns->len, GUEST_RETURNS_MAX);

    if (n == 0)
        return 0;
    enc_raw(ret, all->returns->data, n * sizeof(struct guest_return));
    g_array_remove_range(all->returns, 0, n);
    all->closes_link &= all->returns->len > 0;
    return n;
}

bool batches_close_link(const struct batches *all)
{
    return all->closes_link;
}
