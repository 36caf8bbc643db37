/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/saved/losses.h"

static GHashTable *set_create(void)
{
    return g_hash_table_new_full(g_int64_hash, g_int64_equal, saved_remove, NULL);
}

void losses_init(struct losses *l)
{
    *l = (struct losses){set_create(), set_create()};
}

void losses_finish(struct losses *l)
{
    g_hash_table_unref(l->recent);
    g_hash_table_unref(l->older);
}

void losses_add(struct losses *l, struct saved *saved, uint64_t ino, int error)
{
    const struct saved_loss loss = {.ino = ino, .error = error};

    if (g_hash_table_size(l->recent) >= LOSSES_MAX) {
        g_hash_table_unref(l->older);
        *l = (struct losses){.recent = set_create(), .older = l->recent};
    }
    g_hash_table_add(l->recent, saved_add(saved, SAVED_LOSS, &loss, sizeof(loss)));
}

void losses_inherit(struct losses *l, struct saved_loss *record)
{
    g_hash_table_add(l->recent, record);
}

int losses_find(const struct losses *l, uint64_t ino)
{
    const struct saved_loss *loss = g_hash_table_lookup(l->recent, &ino);

    if (!loss)
        loss = g_hash_table_lookup(l->older, &ino);
    return loss ? loss->error : 0;
}

void losses_remove(struct losses *l, uint64_t ino)
{
    g_hash_table_remove(l->recent, &ino);
    g_hash_table_remove(l->older, &ino);
}
