/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/side_find.h"

struct search {
    const struct wal_states *states;
    struct archive *archive;
    GHashTable *files; /* &id -> struct side_file */
};

static void note_name(void *arg, const char *name)
{
    struct search *s = arg;
    bool archived;
    const uint64_t id = side_parse_name(name, &archived);
    if (id == 0)
        return;
    struct side_file *f = g_hash_table_lookup(s->files, &id);
    if (f) { /* a copy of a directory in use may have both names */
        f->archived = false;
        return;
    }
    f = g_new(struct side_file, 1);
    *f = (struct side_file){.id = id, .archived = archived};
    g_hash_table_insert(s->files, &f->id, f);
}

static void note_segment(void *arg, const struct segment *segment)
{
    struct search *s = arg;
    for (guint i = 0; i < segment->sides->len; i++) {
        const struct segment_side *use = &g_array_index(segment->sides, struct segment_side, i);
        struct side_file *f = g_hash_table_lookup(s->files, &use->file);
        if (!f) {
            archive_side_is_gone(s->archive, use->gid, use->last, s->states);
            continue;
        }
        f->gid = use->gid;
        f->first = f->first > 0 ? MIN(f->first, use->first) : use->first;
        f->last = MAX(f->last, use->last);
        f->kept = MAX(f->kept, use->kept);
        f->seq = segment->seq;
    }
}

/* A failure costs only space, or the knowledge of it. */
static void examine(const struct segment_pool *pool, struct side_file *f)
{
    struct disk *d = pool->disk;
    g_autofree char *path = side_path(pool->dir, f->id, f->archived);
    struct disk_stat st;
    struct disk_file *file;
    if (d->ops->stat(d, path, &st) == 0) {
        f->bytes = st.size;
        f->sole = st.links == 1;
    }
    if (!f->archived && d->ops->open(d, path, 0, &file) == 0) {
        (void)d->ops->release(file);
        d->ops->close(file);
    }
}

static gint by_age(gconstpointer a, gconstpointer b)
{
    const struct side_file *x = a, *y = b;
    if (x->seq != y->seq)
        return x->seq < y->seq ? -1 : 1;
    if (x->last != y->last)
        return x->last < y->last ? -1 : 1;
    return x->id < y->id ? -1 : 1;
}

int side_find(const struct segment_pool *pool, const struct wal_states *states,
              struct side_files *files, struct archive *archive)
{
    g_autoptr(GHashTable) found = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, g_free);
    struct search s = {states, archive, found};
    int err = pool->disk->ops->list(pool->disk, pool->dir, note_name, &s);
    if (err < 0)
        return err;
    archive_each_segment(archive, note_segment, &s);
    g_autoptr(GList) all = g_list_sort(g_hash_table_get_values(found), by_age);
    g_hash_table_steal_all(found);
    for (const GList *l = all; l; l = l->next) {
        struct side_file *f = l->data;
        examine(pool, f);
        if (f->archived && !side_file_needed(f, states))
            archive_adopt_side(archive, f, states);
        else
            side_files_adopt(files, f);
    }
    return 0;
}
