/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/superseded_files.h"

#include <errno.h>
#include "mr/service/coord/carry_over.h"
#include "mr/service/coord/inherit.h"
#include "mr/service/coord/result_files.h"

struct contest {
    struct coord *c;
    GArray *files;       /* of struct result_file */
    GHashTable *carried; /* the inodes that belong to deleted inputs */
    GHashTable *dropped; /* those that have lost their name */
    bool *restarts;      /* for each task */
};

static int collect(void *contest, const struct result_file *files, size_t n)
{
    struct contest *x = contest;
    for (size_t i = 0; i < n; i++) {
        struct result_file f = files[i];
        f.path =
            arena_printf(&x->c->arena, "%s/", f.path); /* So it sorts just before all below it. */
        g_array_append_val(x->files, f);
    }
    return 0;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(((const struct result_file *)a)->path, ((const struct result_file *)b)->path);
}

/* 1 if `a` gives way to `b`, 0, or a negative errno. One of them must be carried. */
static int gives_way(const struct contest *x, fs_ino a, fs_ino b)
{
    const bool a_is_carried = g_hash_table_contains(x->carried, &a);
    if (!a_is_carried || !g_hash_table_contains(x->carried, &b))
        return a_is_carried;
    struct volume_attr first, second;
    int no = volume_getattr(x->c->door->volume, a, &first);
    if (no < 0 || (no = volume_getattr(x->c->door->volume, b, &second)) < 0)
        return no;
    return first.btime_ns < second.btime_ns;
}

/* 0 or a negative errno; -EBADMSG: two present items clash. */
static int find_losers(struct contest *x)
{
    struct result_file *holder = NULL;
    g_array_sort(x->files, compare_paths);
    for (guint i = 0; i < x->files->len; i++) {
        struct result_file *f = &g_array_index(x->files, struct result_file, i);
        if (!holder || !g_str_has_prefix(f->path, holder->path) || f->ino == holder->ino) {
            holder = f;
            continue;
        }
        if (!g_hash_table_contains(x->carried, &holder->ino) &&
            !g_hash_table_contains(x->carried, &f->ino))
            return -EBADMSG;
        const int replaced = gives_way(x, holder->ino, f->ino);
        if (replaced < 0)
            return replaced;
        struct result_file *loser = replaced ? holder : f;
        g_hash_table_add(x->dropped, &loser->ino);
        x->restarts[loser->task] = true;
        holder = replaced ? f : holder;
    }
    return 0;
}

int superseded_files_drop(struct coord *c, struct coord_job *j)
{
    struct bytes inodes = BYTES_NONE;
    const bool any = counters_get(j->rec.counters, j->rec.n_counters, DELETED_COUNTER, 0);
    int rc = any && carry_over_applies(j) ? carry_over_load_inodes(c, j, &inodes) : 0;
    if (rc < 0 || !inodes.n)
        return rc;
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(struct result_file));
    g_autoptr(GHashTable) carried = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    g_autoptr(GHashTable) dropped = g_hash_table_new(ino_hash, g_int64_equal);
    g_autofree struct result_files *result = result_files_of(j);
    struct contest x = {c, files, carried, dropped,
                        arena_array(&c->arena, j->rec.maps, sizeof(bool))};
    for (struct dec d = dec_of(inodes); d.n >= sizeof(fs_ino);)
        g_hash_table_add(carried, g_memdup2(&(fs_ino){dec_u64(&d)}, sizeof(fs_ino)));
    int no = result_each_extra(&(struct result_difference){c, j, result}, collect, &x);
    if (no == 0)
        no = find_losers(&x);
    if (no < 0) /* Publishing explains the errors that last. */
        return no == -EBADMSG || no == -ENOENT || no == -ESTALE ? 0 : err_from_errno(-no);
    for (uint32_t t = 0; t < j->rec.maps && rc == 0; t++)
        if (x.restarts[t])
            rc = inherit_and_restart(c, j, &j->maps[t], dropped);
    return rc;
}
