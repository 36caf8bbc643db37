/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/kcache/node_names.h"

#include <glib.h>
#include <string.h>
#include "fs/schema/schema.h"

struct node_names {
    GHashTable *by_name; /* a set of all, which owns them */
    GHashTable *by_id;   /* a set of the first one of each node */
    struct saved *saved; /* or NULL */
};

static guint name_hash(const void *p)
{
    const struct node_name *e = p;

    return g_str_hash(e->name) ^ ino_hash(&e->parent);
}

static gboolean name_equal(const void *p, const void *q)
{
    const struct node_name *a = p, *b = q;

    return a->parent == b->parent && strcmp(a->name, b->name) == 0;
}

struct node_names *node_names_create(void)
{
    struct node_names *d = g_new0(struct node_names, 1);

    d->by_name = g_hash_table_new_full(name_hash, name_equal, saved_remove, NULL);
    d->by_id = g_hash_table_new(ino_hash, g_int64_equal);
    return d;
}

void node_names_destroy(struct node_names *d)
{
    g_hash_table_destroy(d->by_id);
    g_hash_table_destroy(d->by_name);
    g_free(d);
}

static struct node_name *dentry_create(uint64_t parent, const char *name, uint64_t id)
{
    size_t size = strlen(name) + 1;
    struct node_name *e = g_malloc(sizeof(*e) + size);

    *e = (struct node_name){.id = id, .parent = parent};
    memcpy(e->name, name, size);
    return e;
}

uint64_t node_names_find(struct node_names *d, uint64_t parent, const char *name)
{
    struct node_name *key = dentry_create(parent, name, 0);
    const struct node_name *e = g_hash_table_lookup(d->by_name, key);

    g_free(key);
    return e ? e->id : 0;
}

static void remove_entry(struct node_names *d, struct node_name *e)
{
    struct node_name *first = g_hash_table_lookup(d->by_id, &e->id), **at = &first;

    while (*at != e)
        at = &(*at)->next;
    *at = e->next;
    if (first)
        g_hash_table_add(d->by_id, first);
    else
        g_hash_table_remove(d->by_id, &e->id);
    g_hash_table_remove(d->by_name, e);
}

static void add_entry(struct node_names *d, struct node_name *e)
{
    e->next = g_hash_table_lookup(d->by_id, &e->id);
    g_hash_table_add(d->by_id, e);
    g_hash_table_add(d->by_name, e);
}

void node_names_set(struct node_names *d, uint64_t parent, const char *name, uint64_t id)
{
    struct node_name *e = dentry_create(parent, name, id),
                     *old = g_hash_table_lookup(d->by_name, e);
    bool same = old && old->id == id;

    if (old && !same)
        remove_entry(d, old);
    if (!same && id)
        add_entry(d, saved_add(d->saved, SAVED_NODE_NAME, e, sizeof(*e) + strlen(name) + 1));
    g_free(e);
}

void node_names_restore(struct node_names *d, struct saved *saved)
{
    g_autoptr(GPtrArray) records = saved_inherit(saved, SAVED_NODE_NAME);

    d->saved = saved;
    for (guint i = 0; i < records->len; i++) {
        struct node_name *e = records->pdata[i];
        if (memchr(e->name, '\0', saved_size(e) - sizeof(*e)))
            add_entry(d, e);
        else
            saved_remove(e);
    }
}

const struct node_name *node_names_of(struct node_names *d, uint64_t id)
{
    return g_hash_table_lookup(d->by_id, &id);
}

void node_names_drop(struct node_names *d, uint64_t id)
{
    for (struct node_name *e; (e = g_hash_table_lookup(d->by_id, &id));)
        remove_entry(d, e);
}
