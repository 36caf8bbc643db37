/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/result_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "fs/link.h"
#include "fs/parallel.h"
#include "mr/service/coord/publish_copy.h"

#define DIRS_MAX 100000 /* in memory; a tree with more is not sealed */
#define SEAL_MIN 32     /* extra files; a smaller result is cheap to build again */

/* A value of result_tree.dirs, whose keys are paths; the top has "". */
struct tree_dir {
    fs_ino ino;
    uint64_t changed_ns, entries; /* when it was sealed; changed_ns 0: it was written to since */
};

struct result_tree *result_tree_create(fs_ino top, bool copies)
{
    struct result_tree *t = g_new0(struct result_tree, 1);
    t->top = top;
    t->copies = copies;
    t->dirs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return t;
}

void result_tree_destroy(struct result_tree *t)
{
    if (!t)
        return;
    g_hash_table_unref(t->dirs);
    g_free(t->files);
    g_free(t);
}

struct fill {
    struct result_tree *tree;
    struct result_difference all;
    struct volume *v;
    const struct volume_caller *who;
    fs_ino last;
    pthread_mutex_t lock; /* of tree->dirs, and of the next one */
    bool forgot_dirs;
    bool removed_extra;
    struct volume_file *list;
    /* Of the batch: */
    const struct result_file *files;
    struct parent {
        fs_ino ino, last; /* the file's directory, in the tree and in fill.last */
        size_t
            run; /* files from this one on that are linked together; 0: it belongs to an earlier run */
    } *parents;
    const struct result_file *_Atomic blocked; /* a file whose name was taken */
};

/* --- directories ------------------------------------------------------------------------------ */

static size_t dir_length(const char *path, size_t n)
{
    const char *slash = memrchr(path, '/', n);
    return slash ? (size_t)(slash - path) : 0;
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* Follows no symbolic link. who: needs the permission to search; NULL: none is needed. */
static int find_parent(struct volume *v, const struct volume_caller *who, fs_ino dir,
                       const char *path, fs_ino *ret)
{
    for (const char *end; (end = strchr(path, '/')); path = end + 1) {
        g_autofree char *name = g_strndup(path, (gsize)(end - path));
        struct volume_attr a;
        int no = volume_lookup(v, dir, name, &a);
        if (no == 0)
            no = !S_ISDIR(a.mode) ? -ENOENT : who ? volume_access(v, &a, who, X_OK) : 0;
        if (no < 0)
            return no;
        dir = a.ino;
    }
    *ret = dir;
    return 0;
}

static void remember_dir(struct fill *f, const char *path, fs_ino ino)
{
    const struct tree_dir d = {.ino = ino};
    pthread_mutex_lock(&f->lock);
    if (g_hash_table_size(f->tree->dirs) >= DIRS_MAX) {
        g_hash_table_remove_all(f->tree->dirs);
        f->forgot_dirs = true;
    }
    g_hash_table_insert(f->tree->dirs, g_strdup(path), g_memdup2(&d, sizeof d));
    pthread_mutex_unlock(&f->lock);
}

/* Finds or makes the directory path[0..n), in order to write to it. -EEXIST: a file is in the way. */
static int open_dir(struct fill *f, const char *path, size_t n, fs_ino *ret)
{
    g_autofree char *own = g_strndup(path, n);
    struct volume_attr a = {.ino = n ? 0 : f->tree->top};
    pthread_mutex_lock(&f->lock);
    struct tree_dir *known = g_hash_table_lookup(f->tree->dirs, own);
    if (known) {
        known->changed_ns = 0;
        a.ino = known->ino;
    }
    pthread_mutex_unlock(&f->lock);
    if (!a.ino) {
        fs_ino parent;
        int no = open_dir(f, path, dir_length(path, n), &parent);
        if (no < 0)
            return no;
        no = volume_mkdir(f->v, parent, base_name(own), f->who, f->tree->copies ? 0777 : 0755, &a);
        if (no == -EEXIST)
            no = volume_lookup(f->v, parent, base_name(own), &a);
        if (no < 0 || !S_ISDIR(a.mode))
            return no < 0 ? no : -EEXIST;
        remember_dir(f, own, a.ino);
    }
    *ret = a.ino;
    return 0;
}

/* False if the file is in the same directory as the one before it. */
static bool enters_dir(const struct result_file *files, size_t i)
{
    const char *path = files[i].path;
    const size_t n = (size_t)(base_name(path) - path);
    return i == 0 || strncmp(path, files[i - 1].path, n) != 0 || strchr(files[i - 1].path + n, '/');
}

static int open_parent(void *fill, size_t i)
{
    struct fill *f = fill;
    const char *path = f->files[i].path;
    if (!enters_dir(f->files, i))
        return 0;
    if (f->last)
        (void)find_parent(f->v, f->who, f->last, path, &f->parents[i].last);
    int no = open_dir(f, path, dir_length(path, strlen(path)), &f->parents[i].ino);
    if (no == -EEXIST)
        f->blocked = &f->files[i];
    return no;
}

/* Removes the directories above a file, as far as they are empty. */
static int prune_dirs(struct fill *f, const char *path)
{
    for (size_t n = strlen(path); (n = dir_length(path, n));) {
        g_autofree char *own = g_strndup(path, n);
        fs_ino parent;
        if (!g_hash_table_contains(f->tree->dirs, own))
            return 0;
        int no = open_dir(f, path, dir_length(path, n), &parent);
        if (no == 0)
            no = volume_rmdir(f->v, parent, base_name(own), f->who);
        if (no < 0)
            return no == -ENOTEMPTY ? 0 : no;
        g_hash_table_remove(f->tree->dirs, own);
    }
    return 0;
}

/* --- files ------------------------------------------------------------------------------------ */

static int run_batch(struct fill *f, const struct result_file *files, size_t n,
                     int (*each)(void *fill, size_t i))
{
    f->files = files;
    f->parents = g_new0(struct parent, n);
    int no = parallel_each(n, open_parent, f);
    for (size_t i = 1; i < n; i++)
        if (!f->parents[i].ino)
            f->parents[i] = f->parents[i - 1];
    for (size_t i = 0, first = 0; i < n; i++) {
        if (f->parents[i].ino != f->parents[first].ino || i - first == LINK_BATCH_MAX)
            first = i;
        f->parents[first].run++;
    }
    if (no == 0)
        no = parallel_each(n, each, f);
    g_free(TAKE(f->parents));
    return no == -EEXIST ? result_find_clash(&f->all, f->blocked) : no;
}

static int link_file(const struct fill *f, fs_ino ino, fs_ino dir, const char *name)
{
    struct volume_attr a;
    int no = volume_link_within_quota(f->v, ino, dir, name, f->who, &a);
    if (no == -EEXIST)
        no = volume_lookup(f->v, dir, name, &a);
    return no == 0 && a.ino != ino ? -EEXIST : no;
}

static int add_file(void *fill, size_t i)
{
    struct fill *f = fill;
    const struct result_file *file = &f->files[i];
    const struct parent *in = &f->parents[i];
    const char *name = base_name(file->path);
    int no = f->tree->copies ? result_copy_file(f->v, f->who, file->ino, in->ino, name, in->last)
                             : link_file(f, file->ino, in->ino, name);
    if (no == -EEXIST)
        f->blocked = file;
    return no;
}

static int link_run(void *fill, size_t first)
{
    struct fill *f = fill;
    const size_t n = f->parents[first].run;
    struct new_link links[LINK_BATCH_MAX];
    for (size_t i = 0; i < n; i++)
        links[i] = (struct new_link){base_name(f->files[first + i].path), f->files[first + i].ino};
    int no = n > 1 ? volume_link_batch(f->v, f->parents[first].ino, links, n) : 1;
    if (no <= 0)
        return no;
    no = 0;
    for (size_t i = 0; i < n && no == 0; i++)
        no = add_file(f, first + i);
    return no;
}

static int add_files(void *fill, const struct result_file *files, size_t n)
{
    struct fill *f = fill;
    return run_batch(f, files, n, f->tree->copies ? add_file : link_run);
}

static int remove_file(void *fill, size_t i)
{
    const struct fill *f = fill;
    return volume_unlink(f->v, f->parents[i].ino, base_name(f->files[i].path), f->who);
}

static int remove_parts(void *fill, const struct result_file *files, size_t n)
{
    return run_batch(fill, files, n, remove_file);
}

static int remove_extra(void *fill, const struct result_file *files, size_t n)
{
    struct fill *f = fill;
    int no = run_batch(f, files, n, remove_file);
    f->removed_extra = true;
    for (size_t i = 0; i < n && no == 0; i++)
        no = enters_dir(files, i) ? prune_dirs(f, files[i].path) : 0;
    return no;
}

/* --- the list of extra files ------------------------------------------------------------------ */

static int list_files(void *fill, const struct result_file *files, size_t n)
{
    const struct fill *f = fill;
    g_autoptr(GString) text = g_string_new(NULL);
    for (size_t i = 0; i < n; i++)
        g_string_append_len(text, files[i].path, (gssize)strlen(files[i].path) + 1);
    for (size_t at = 0; at < text->len;) {
        int64_t k =
            volume_write(f->list, text->str + at, text->len - at, f->tree->list_bytes, f->who);
        if (k <= 0)
            return k < 0 ? (int)k : -EIO;
        at += (size_t)k;
        f->tree->list_bytes += (uint64_t)k;
    }
    return 0;
}

/* Writes the paths from list_bytes on. An earlier try may have written the same bytes. */
static int write_list(struct fill *f, const char *name, const struct result_difference *files)
{
    const fs_ino top = f->tree->top;
    struct volume_attr a;
    int no = volume_create(f->v, top, name, f->who, f->tree->copies ? 0666 : 0644, O_WRONLY,
                           &f->list, &a);
    if (no == -EEXIST && (no = volume_lookup(f->v, top, name, &a)) == 0)
        no = S_ISREG(a.mode) && a.uid == f->who->uid
                 ? volume_file_open(f->v, a.ino, O_WRONLY, f->who, &f->list)
                 : -ESTALE;
    if (no < 0)
        return no;
    no = result_each_extra(files, list_files, f);
    if (no == 0)
        no = volume_flush(f->list);
    volume_file_close(TAKE(f->list));
    return no;
}

/* A list that a user has linked elsewhere, as `cp -al` does, must not grow. */
static int update_list(struct fill *f, const struct result_difference *added)
{
    struct result_tree *t = f->tree;
    struct volume_attr a;
    if (!f->all.in->extra)
        return t->list_bytes ? volume_unlink(f->v, t->top, EXTRA_LIST, f->who) : 0;
    if (!t->list_bytes || (!f->removed_extra && volume_lookup(f->v, t->top, EXTRA_LIST, &a) == 0 &&
                           a.nlink == 1 && a.size == t->list_bytes))
        return write_list(f, EXTRA_LIST, added);
    t->list_bytes = 0;
    int no = write_list(f, EXTRA_NEW_LIST, &f->all);
    return no < 0 ? no : volume_rename(f->v, t->top, EXTRA_NEW_LIST, t->top, EXTRA_LIST, 0, f->who);
}

/* --- detecting changes ------------------------------------------------------------------------ */

struct inspection {
    struct volume *v;
    fs_ino top;
    GPtrArray *dirs; /* of struct tree_dir */
};

/* Records the state of a directory that was written to, and compares that of any other. Publishing itself
 * changes the ctime of the top. */
static int inspect_dir(void *inspection, size_t i)
{
    const struct inspection *x = inspection;
    struct tree_dir *d = x->dirs->pdata[i];
    struct volume_attr a;
    int no = volume_getattr(x->v, d->ino, &a);
    if (no < 0)
        return no;
    const struct tree_dir now = {a.ino, a.ino == x->top ? a.mtime_ns : a.ctime_ns, a.entries};
    if (!d->changed_ns)
        *d = now;
    return d->changed_ns == now.changed_ns && d->entries == now.entries ? 0 : -ESTALE;
}

/* The sum shows what a user has added or removed while the tree was filled. */
static int inspect_dirs(const struct result_tree *t, struct volume *v)
{
    g_autoptr(GPtrArray) dirs = g_ptr_array_new();
    GHashTableIter it;
    uint64_t entries = 0;
    g_hash_table_iter_init(&it, t->dirs);
    for (void *d; g_hash_table_iter_next(&it, NULL, &d);)
        g_ptr_array_add(dirs, d);
    int no = parallel_each(dirs->len, inspect_dir, &(struct inspection){v, t->top, dirs});
    for (guint i = 0; i < dirs->len; i++)
        entries += ((const struct tree_dir *)dirs->pdata[i])->entries;
    const uint64_t files = t->files->parts + t->files->extra + (t->files->extra > 0);
    return no == 0 && entries != files + dirs->len - 1 ? -ESTALE : no;
}

static int inspect_parts(void *inspection, const struct result_file *parts, size_t n)
{
    const struct inspection *x = inspection;
    struct volume_attr a;
    for (size_t i = 0; i < n; i++)
        if (volume_lookup(x->v, x->top, parts[i].path, &a) < 0 || a.size != parts[i].size)
            return -ESTALE;
    return 0;
}

/* A linked part that was modified makes its task run again (incremental_reduce.c). */
bool result_tree_is_intact(const struct result_tree *t, struct coord *c, struct coord_job *j)
{
    const struct result_difference copied = {c, j, t->copies ? t->files : NULL};
    struct inspection x = {c->door->volume, t->top};
    return t->sealed && inspect_dirs(t, x.v) == 0 &&
           result_each_part(&copied, inspect_parts, &x) == 0;
}

/* --- the whole -------------------------------------------------------------------------------- */

/* Only a new tree repairs the copies that a user has edited. A job of items does without that, because its updates
 * must not cost more with each file. */
static bool is_worth_reusing(const struct result_tree *t, const struct coord_job *j)
{
    return j->spares && t->files->extra >= SEAL_MIN && (!t->copies || j->spec->each);
}

int result_tree_fill(struct result_tree *t, struct coord *c, struct coord_job *j,
                     const struct volume_caller *who, fs_ino last)
{
    g_autofree struct result_files *old = t->files;
    t->files = result_files_of(j);
    const struct result_difference gone = {c, j, old, t->files}, added = {c, j, t->files, old};
    struct fill f = {t, {c, j, t->files}, c->door->volume, who, last, PTHREAD_MUTEX_INITIALIZER};
    const bool reusable = is_worth_reusing(t, j);
    if (reusable && !old)
        t->settings = result_dir_settings(f.v, t->top);
    remember_dir(&f, "", t->top);
    int no = result_each_part(&gone, remove_parts, &f);
    if (no == 0)
        no = result_each_extra(&gone, remove_extra, &f);
    if (no == 0)
        no = result_each_part(&added, add_files, &f);
    if (no == 0)
        no = update_list(&f, &added);
    if (no == 0)
        no = result_each_extra(&added, add_files, &f);
    pthread_mutex_destroy(&f.lock);
    if (no < 0)
        return no;
    const bool exact = (reusable || old) && !f.forgot_dirs && inspect_dirs(t, f.v) == 0;
    t->sealed = reusable && exact;
    return old && !exact ? -ESTALE : 0;
}

/* 1: the first file is there. -ENOENT: it is not. */
static int find_first(void *inspection, const struct result_file *files, size_t n UNUSED)
{
    const struct inspection *x = inspection;
    struct volume_attr a;
    fs_ino dir;
    int no = find_parent(x->v, NULL, x->top, files->path, &dir);
    if (no == 0)
        no = volume_lookup(x->v, dir, base_name(files->path), &a);
    return no ? no : a.ino == files->ino ? 1 : -ENOENT;
}

int result_is_in(struct coord *c, struct coord_job *j, const struct volume_attr *dir)
{
    if (!dir->ino || !S_ISDIR(dir->mode))
        return 0;
    g_autofree struct result_files *files = result_files_of(j);
    const struct result_difference all = {c, j, files};
    struct inspection x = {c->door->volume, dir->ino};
    int no = result_each_part(&all, find_first, &x);
    if (no == 0)
        no = result_each_extra(&all, find_first, &x);
    return no == 0 ? dir->entries == 0 : no == -ENOENT ? 0 : no;
}
