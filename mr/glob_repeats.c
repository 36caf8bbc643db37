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

/* Adds the files with contents that have several names to the set. Returns the number of further names. */
static uint64_t find_repeated(const GArray *files, GHashTable *repeated)
{
    g_autoptr(GHashTable) found = glob_file_set_create();
    uint64_t n = 0;
    for (guint i = 0; i < files->len; i++) {
        struct glob_file *f = &g_array_index(files, struct glob_file, i);
        if (f->size && !g_hash_table_add(found, f)) {
            g_hash_table_add(repeated, f);
            n++;
        }
    }
    return n;
}

/* A file, or with `name` one of its hard links. */
struct identity {
    const struct glob_file *file;
    bool right; /* the side of a join */
    fs_ino dir;
    const char *name;
};

static guint hash_identity(gconstpointer identity)
{
    const struct identity *x = identity;
    return hash_file(x->file) + (x->name ? g_str_hash(x->name) + ino_hash(&x->dir) : 0);
}

static gboolean is_same_identity(gconstpointer a, gconstpointer b)
{
    const struct identity *x = a, *y = b;
    return is_same_file(x->file, y->file) && x->right == y->right && x->dir == y->dir &&
           g_strcmp0(x->name, y->name) == 0;
}

/* False if it was known. */
static bool add_identity(GHashTable *known, struct identity x)
{
    return g_hash_table_add(known, g_memdup2(&x, sizeof x));
}

/* Hard links count each, also in a directory that a link leads to. */
static bool is_alias(const struct walk *w, guint i, GHashTable *known)
{
    const struct glob_file *f = &g_array_index(w->out, struct glob_file, i);
    const struct origin *from = &g_array_index(w->origins, struct origin, i);
    const bool right = w->q->rules.joins && i >= w->of_first;
    const bool is_new = add_identity(known, (struct identity){f, right});
    return from->way == WAY_LINK ? !is_new
                                 : !add_identity(known, (struct identity){f, right, from->dir,
                                                                          strrchr(f->path, '/')});
}

static uint64_t drop_aliases(struct walk *w, GHashTable *repeated)
{
    g_autoptr(GHashTable) known =
        g_hash_table_new_full(hash_identity, is_same_identity, g_free, NULL);
    struct glob_file *files = &g_array_index(w->out, struct glob_file, 0);
    const guint n = w->out->len;
    g_autofree bool *dropped = g_new0(bool, n);
    guint kept = 0;
    for (enum way way = WAY_DIRECT; way <= WAY_LINK; way++)
        for (guint i = 0; i < n; i++)
            if (g_array_index(w->origins, struct origin, i).way == way &&
                g_hash_table_contains(repeated, &files[i]))
                dropped[i] = is_alias(w, i, known);
    for (guint i = 0; i < n; i++)
        if (!dropped[i])
            files[kept++] = files[i];
    g_array_set_size(w->out, kept);
    return n - kept;
}

void glob_settle_repeats(struct walk *w, uint64_t counts[GLOB_SKIPS])
{
    g_autoptr(GHashTable) repeated = glob_file_set_create();
    const uint64_t n = find_repeated(w->out, repeated);
    counts[GLOB_SKIP_ALIAS] = n && !w->q->rules.reads_aliases ? drop_aliases(w, repeated) : 0;
    counts[GLOB_REPEATED] = n - counts[GLOB_SKIP_ALIAS];
}
