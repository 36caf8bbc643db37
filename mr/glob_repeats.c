/* SPDX-License-Identifier: Apache-2.0 */
/* Files that the patterns find under several names. */
#include "mr/glob_impl.h"

static guint hash_file(gconstpointer file)
{
    const struct glob_file *f = file;
    return ino_hash(&f->ino) ^ ino_hash(&f->snapshot);
}

static gboolean is_same_file(gconstpointer a, gconstpointer b)
{
    const struct glob_file *x = a, *y = b;
    return x->ino == y->ino && x->snapshot == y->snapshot;
}

GHashTable *glob_file_set_create(void)
{
    return g_hash_table_new(hash_file, is_same_file);
}

uint64_t glob_count_repeated(const GArray *files)
{
    g_autoptr(GHashTable) found = glob_file_set_create();
    uint64_t n = 0;
    for (guint i = 0; i < files->len; i++) {
        struct glob_file *f = &g_array_index(files, struct glob_file, i);
        n += f->size && !g_hash_table_add(found, f);
    }
    return n;
}
