/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Input patterns of jobs, on a small tree whose names provoke matchers: every directory down to
 * DEPTH holds the same. A pattern may not keep the coordinator busy, whatever the limit of time.
 */
#include "mr/glob.h"
#include <errno.h>
#include "fs/path.h"
#include "tests/fuzz/fuzz.h"

#define DEPTH   4
#define MINUTES 60000

static const struct {
    const char *name;
    uint32_t mode;
} entries[] = {
    {"a", S_IFDIR | 0755},
    {"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
     "ab",
     S_IFREG | 0644},
    {"part-00001.txt", S_IFREG | 0644},
    {"[x]*", S_IFDIR | 0755},
    {"closed", S_IFDIR | 0700},
};
#define N ARRAY_LEN(entries)

/* Inode numbers tell the way: the root is 1, entry k of directory d is d * N + k + 1. */
static struct volume_attr attr_of(fs_ino ino)
{
    return (struct volume_attr){.ino = ino,
                                .mode =
                                    ino == FS_ROOT ? S_IFDIR | 0755 : entries[(ino - 2) % N].mode,
                                .nlink = 1,
                                .size = 100};
}

static bool is_deep(fs_ino ino)
{
    unsigned depth = 0;

    for (; ino > FS_ROOT; ino = (ino - 2) / N + 1)
        depth++;
    return depth >= DEPTH;
}

static fs_ino child(fs_ino dir, size_t k)
{
    return (dir - 1) * N + k + 2;
}

int volume_getattr(struct volume *v UNUSED, fs_ino ino, struct volume_attr *ret)
{
    *ret = attr_of(ino);
    return 0;
}

int volume_access(struct volume *v UNUSED, const struct volume_attr *a,
                  const struct volume_caller *who UNUSED, int wanted UNUSED)
{
    return a->mode & 0005 ? 0 : -EACCES;
}

int volume_readdir(struct volume *v UNUSED, fs_ino dir, uint64_t cookie UNUSED,
                   bool with_attr UNUSED, volume_entry_fn *each, void *arg)
{
    for (size_t k = 0; k < N && !is_deep(dir); k++) {
        struct volume_attr a = attr_of(child(dir, k));
        if (!each(arg, entries[k].name, a.ino, a.mode >> 12, k + 1, &a))
            break;
    }
    return 0;
}

int volume_resolve(struct volume *v UNUSED, const struct volume_caller *who UNUSED,
                   const char *path, bool follow UNUSED, struct volume_attr *ret)
{
    char **parts = g_strsplit(path, "/", -1);
    fs_ino at = FS_ROOT;
    int no = 0;

    for (char **p = parts; *p && no == 0; p++) {
        size_t k = 0;
        while (k < N && strcmp(entries[k].name, *p) != 0)
            k++;
        if (!**p)
            continue;
        if (k == N || is_deep(at) || !S_ISDIR(attr_of(at).mode))
            no = -ENOENT;
        else
            at = child(at, k);
    }
    g_strfreev(parts);
    if (no == 0)
        *ret = attr_of(at);
    return no;
}

/* There are no snapshots. */
int volume_locate_visiting(struct volume *v, const struct volume_caller *who, const char *path,
                           bool nofollow, path_visit_fn *visit UNUSED, void *ctx UNUSED,
                           struct volume_location *ret)
{
    struct volume_attr attr;
    int no = volume_resolve(v, who, path, nofollow, &attr);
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

int volume_readlink(struct volume *v UNUSED, fs_ino ino UNUSED, char *buf UNUSED)
{
    return -EINVAL;
}

void fuzz_one(struct bytes in)
{
    struct arena a CLEANUP(arena_finish) = {0};
    char *text = g_strndup((const char *)in.p, in.n), *patterns[] = {text};
    GPtrArray list = {.pdata = (gpointer *)patterns, .len = 1};
    GArray *files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    struct volume_caller who = {.uid = 100};
    struct errmsg msg;

    (void)!glob_inputs(&(struct glob_request){NULL, &who, &list, MINUTES}, &a, files, &msg);
    g_array_free(files, TRUE);
    g_free(text);
}

void fuzz_seeds(void)
{
    fuzz_seed_text("/a/**/part-*.txt");
    fuzz_seed_text("/**/a/**/[[]x]*/*a*a*a*a*c");
    fuzz_seed_text("/a//a/part-0000?.tx[a-z]");
    fuzz_seed_text("/[!b]/closed/*");
}
