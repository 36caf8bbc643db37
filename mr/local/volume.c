/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The part of fs/volume.h that finds and reads a job's input, over the paths of a mounted directory. So
 * mr/glob.c and its like run here as they are. An inode number is the place in a list of the first path
 * by which the file was found.
 */
#include "mr/local/local.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/parallel.h"
#include "fs/path.h"
#include "mr/glob.h"
#include "mr/local/pin.h"

#define PIN_THREADS 32 /* they mostly wait for the cluster */

struct volume {
    GPtrArray *paths; /* of char *: FS_ROOT is the first */
    GHashTable *pins; /* of struct local_pin, by the inode number in it */
    GHashTable *inos; /* key_of a file -> its number */
};

struct volume_file {
    int fd;
};

/* Distinct within a device. It is mixed because GLib takes only the low half. */
static gpointer key_of(const struct stat *st)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    return GSIZE_TO_POINTER(GUINT64_SWAP_LE_BE((st->st_ino ^ st->st_dev * odd) * odd));
}

/* 0: it has no number yet. */
static fs_ino number_of(const struct volume *v, const struct stat *st)
{
    return GPOINTER_TO_SIZE(g_hash_table_lookup(v->inos, key_of(st)));
}

struct volume *local_volume_create(const char *root)
{
    struct volume *v = g_new0(struct volume, 1);
    v->paths = g_ptr_array_new_with_free_func(g_free);
    v->pins = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, g_free);
    g_ptr_array_add(v->paths, g_strdup(strcmp(root, "/") == 0 ? "" : root));
    v->inos = g_hash_table_new(NULL, NULL);
    struct stat st;
    if (stat(root, &st) == 0)
        g_hash_table_insert(v->inos, key_of(&st), GSIZE_TO_POINTER(FS_ROOT));
    return v;
}

void local_volume_destroy(struct volume *v)
{
    g_ptr_array_unref(v->paths);
    g_hash_table_unref(v->pins);
    g_hash_table_unref(v->inos);
    g_free(v);
}

fs_ino local_volume_add(struct volume *v, const char *path)
{
    g_ptr_array_add(v->paths, g_strdup(path));
    return v->paths->len - 1 + FS_ROOT;
}

const char *local_volume_path(const struct volume *v, fs_ino ino)
{
    const char *path = v->paths->pdata[ino - FS_ROOT];
    return *path ? path : "/";
}

static struct volume_attr attr_of(const struct stat *st, fs_ino ino)
{
    uint64_t mtime =
        (uint64_t)st->st_mtim.tv_sec * UINT64_C(1000000000) + (uint64_t)st->st_mtim.tv_nsec;
    return (struct volume_attr){
        .ino = ino,
        .mode = st->st_mode,
        .uid = st->st_uid,
        .gid = st->st_gid,
        .size = (uint64_t)st->st_size,
        .entries = S_ISDIR(st->st_mode), /* unknown, and 0 would let a pattern skip it */
        .mtime_ns = mtime,
        .data_version = mtime,
        .appended_since = mtime,
    };
}

/* Takes over the path. 0 or a negative errno. */
static int add(struct volume *v, char *path, bool nofollow, struct volume_attr *ret)
{
    struct stat st;
    if (fstatat(AT_FDCWD, path, &st, nofollow ? AT_SYMLINK_NOFOLLOW : 0) < 0) {
        int no = errno;
        g_free(path);
        return -no;
    }
    fs_ino ino = number_of(v, &st);
    if (ino) {
        g_free(path);
    } else {
        g_ptr_array_add(v->paths, path);
        ino = v->paths->len - 1 + FS_ROOT;
        g_hash_table_insert(v->inos, key_of(&st), GSIZE_TO_POINTER(ino));
    }
    *ret = attr_of(&st, ino);
    return 0;
}

int volume_getattr(struct volume *v, fs_ino ino, struct volume_attr *ret)
{
    struct stat st;
    if (stat(local_volume_path(v, ino), &st) < 0)
        return -errno;
    *ret = attr_of(&st, ino);
    struct local_pin *pin = g_hash_table_lookup(v->pins, &ino);
    if (pin)
        local_pin_prove(pin, local_volume_path(v, ino), ret);
    return 0;
}

struct pinning {
    const struct volume *v;
    GArray *files;
    struct local_pin **pins; /* for each of them; or NULL */
};

/* A file that cannot be read now gets its error from the task. */
static int pin_file(void *pinning, size_t i)
{
    struct pinning *p = pinning;
    struct glob_file *f = &g_array_index(p->files, struct glob_file, i);
    const char *path = local_volume_path(p->v, f->ino);
    struct local_pin pin;
    struct stat st;
    if (stat(path, &st) < 0 || !st.st_size)
        return 0;
    const struct volume_attr now = attr_of(&st, f->ino);
    if (!local_pin_take(path, &now, p->files->len, &pin))
        return 0;
    f->size = now.size;
    f->data_version = now.data_version;
    p->pins[i] = g_memdup2(&pin, sizeof pin);
    return 0;
}

void local_volume_pin(struct volume *v, GArray *files)
{
    struct pinning p = {v, files, g_new0(struct local_pin *, files->len)};
    (void)!parallel_run(files->len, PIN_THREADS, pin_file, &p);
    for (guint i = 0; i < files->len; i++)
        if (p.pins[i])
            g_hash_table_replace(v->pins, &p.pins[i]->attr.ino, p.pins[i]);
    g_free(p.pins);
}

int volume_resolve(struct volume *v, const struct volume_caller *who UNUSED, const char *path,
                   bool nofollow, struct volume_attr *ret)
{
    return add(v, g_strconcat(v->paths->pdata[0], path, NULL), nofollow, ret);
}

/* Only the directories above the target, as far as they have numbers. */
static void visit_above(struct volume *v, const char *path, path_visit_fn *visit, void *ctx)
{
    g_autofree char *whole = g_strconcat(v->paths->pdata[0], path, NULL);
    char real[PATH_MAX];
    struct stat st;
    if (!realpath(whole, real))
        return;
    for (char *slash; (slash = strrchr(real, '/'));) {
        *slash = '\0';
        const fs_ino dir = stat(real, &st) == 0 ? number_of(v, &st) : 0;
        if (dir)
            visit(ctx, &(struct volume_location){attr_of(&st, dir)});
        if (dir == FS_ROOT)
            return;
    }
}

/* The mount resolves .snap like any directory, so the functions for snapshots have nothing to do. */
int volume_locate_visiting(struct volume *v, const struct volume_caller *who, const char *path,
                           bool nofollow, path_visit_fn *visit, void *ctx,
                           struct volume_location *ret)
{
    struct volume_attr attr;
    int no = volume_resolve(v, who, path, nofollow, &attr);
    if (no == 0 && visit)
        visit_above(v, path, visit, ctx);
    if (no == 0)
        *ret = (struct volume_location){attr};
    return no;
}

int volume_locate_root_owned(struct volume *v UNUSED, const struct volume_caller *who UNUSED,
                             const char *top UNUSED, const char *path UNUSED, bool nofollow UNUSED,
                             struct volume_location *ret UNUSED)
{
    return -EACCES;
}

int volume_at(struct volume *v UNUSED, uint64_t number UNUSED, struct volume **ret UNUSED)
{
    return -ESTALE;
}

void volume_release(struct volume *snapshot UNUSED)
{
}

struct volume *volume_live(struct volume *v)
{
    return v;
}

uint64_t volume_snapshot(const struct volume *v UNUSED)
{
    return 0;
}

int volume_list_snapshots(struct volume *v UNUSED, fs_ino dir UNUSED, uint64_t after UNUSED,
                          struct snapshot_info **ret UNUSED, size_t *ret_n UNUSED)
{
    return -EOPNOTSUPP;
}

int volume_ancestors_access(struct volume *snapshot UNUSED, fs_ino dir UNUSED,
                            const struct volume_caller *who UNUSED, bool groups_known UNUSED)
{
    return -ESTALE;
}

int volume_access(struct volume *v, const struct volume_attr *a,
                  const struct volume_caller *who UNUSED, int mask)
{
    return faccessat(AT_FDCWD, local_volume_path(v, a->ino), mask, AT_EACCESS) < 0 ? -errno : 0;
}

int volume_readlink(struct volume *v, fs_ino ino, char *buf)
{
    ssize_t n = readlink(local_volume_path(v, ino), buf, FS_SYMLINK_MAX);
    if (n < 0)
        return -errno;
    buf[n] = '\0';
    return 0;
}

int volume_readdir(struct volume *v, fs_ino dir, uint64_t cookie UNUSED, bool with_attr UNUSED,
                   volume_entry_fn *each, void *arg)
{
    const char *path = v->paths->pdata[dir - FS_ROOT];
    DIR *d = opendir(local_volume_path(v, dir));
    struct dirent *e;
    if (!d)
        return -errno;
    while ((e = readdir(d))) {
        struct volume_attr a = {0};
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        int no = add(v, g_strconcat(path, "/", e->d_name, NULL), true, &a);
        if (no == 0 && !each(arg, e->d_name, a.ino, a.mode, 0, &a))
            break;
    }
    closedir(d);
    return 0;
}

int volume_file_open(struct volume *v, fs_ino ino, int flags,
                     const struct volume_caller *who UNUSED, struct volume_file **ret)
{
    int fd = open(local_volume_path(v, ino), flags | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    *ret = g_new(struct volume_file, 1);
    (*ret)->fd = fd;
    return 0;
}

int64_t volume_read(struct volume_file *f, void *p, size_t n, uint64_t off)
{
    ssize_t k = pread(f->fd, p, n, (off_t)off);
    return k < 0 ? -errno : k;
}

int64_t volume_read_pinned(struct volume_file *f, void *p, size_t n, uint64_t off)
{
    return volume_read(f, p, n, off);
}

/* The feeder opens the file then. */
int volume_read_small_files(struct volume *v, struct volume_small_file *files, unsigned n)
{
    return -EOPNOTSUPP;
}

uint64_t volume_file_read_near(const struct volume_file *f UNUSED)
{
    return 0;
}

void volume_file_close(struct volume_file *f)
{
    close(f->fd);
    g_free(f);
}

void volume_thread_cancel(struct client_cancel *x UNUSED)
{
}
