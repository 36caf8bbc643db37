/* SPDX-License-Identifier: Apache-2.0 */
/* A bounded table in two generations. An entry that is asked for moves to the young one. */
#include "fs/prefetch/prefetch_impl.h"

#define GENERATION_ENTRIES 12288
#define ENTRY_OVERHEAD     32 /* bytes of the hash table and malloc */

static GHashTable *generation_create(void)
{
    return g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
}

void use_history_init(struct use_history *h)
{
    *h = (struct use_history){.young = generation_create(), .old = generation_create()};
}

void use_history_finish(struct use_history *h)
{
    g_hash_table_destroy(h->young);
    g_hash_table_destroy(h->old);
}

size_t use_history_bytes(const struct use_history *h)
{
    return (g_hash_table_size(h->young) + g_hash_table_size(h->old)) *
           (sizeof(struct inode_history) + ENTRY_OVERHEAD);
}

struct inode_history *use_history_find(struct use_history *h, fs_ino ino)
{
    void *entry = g_hash_table_lookup(h->young, &ino);
    if (!entry && g_hash_table_steal_extended(h->old, &ino, &entry, NULL))
        g_hash_table_add(h->young, entry);
    return entry;
}

struct inode_history *use_history_get(struct use_history *h, fs_ino ino)
{
    struct inode_history *entry = use_history_find(h, ino);
    if (!entry) {
        entry = g_new0(struct inode_history, 1);
        entry->ino = ino;
        g_hash_table_add(h->young, entry);
    }
    return entry;
}

void use_history_trim(struct use_history *h)
{
    if (g_hash_table_size(h->young) < GENERATION_ENTRIES)
        return;
    g_hash_table_destroy(h->old);
    h->old = h->young;
    h->young = generation_create();
}
