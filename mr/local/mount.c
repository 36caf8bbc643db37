/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the mount that a job's paths are relative to. */
#include "mr/local/local.h"

#include <libmount/libmount.h>
#include <stdlib.h>
#include <string.h>

/* Of char *: where raftfs is mounted. */
static GPtrArray *find_mounts(void)
{
    GPtrArray *all = g_ptr_array_new_with_free_func(g_free);
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *it = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *fs;
    while (table && it && mnt_table_next_fs(table, it, &fs) == 0)
        if (g_strcmp0(mnt_fs_get_fstype(fs), "fuse.raftfs") == 0)
            g_ptr_array_add(all, g_strdup(mnt_fs_get_target(fs)));
    mnt_free_iter(it);
    mnt_unref_table(table);
    return all;
}

/* The innermost mount with the path in it, or NULL. */
static const char *mount_of(const GPtrArray *mounts, const char *path)
{
    char *real = realpath(path, NULL);
    const char *best = NULL;
    for (guint i = 0; real && i < mounts->len; i++) {
        const char *m = mounts->pdata[i];
        size_t n = strlen(m);
        if (strncmp(real, m, n) == 0 && (real[n] == '/' || !real[n]) && (!best || n > strlen(best)))
            best = m;
    }
    free(real);
    return best;
}

char *local_find_mount(const char *file, struct errmsg *msg)
{
    GPtrArray *mounts = find_mounts();
    const char *found = mount_of(mounts, file);
    if (!found)
        found = mount_of(mounts, ".");
    if (!found && mounts->len == 1)
        found = mounts->pdata[0];
    if (!found && mounts->len)
        errmsg_set(msg, -ERR_CONFIG,
                   "there are %u raftfs mounts: choose one, for example with -m %s", mounts->len,
                   (const char *)mounts->pdata[0]);
    else if (!found)
        errmsg_set(
            msg, -ERR_CONFIG,
            "raftfs is not mounted (use -m DIR to resolve the job's paths in any directory)");
    char *copy = g_strdup(found);
    g_ptr_array_unref(mounts);
    return copy;
}
