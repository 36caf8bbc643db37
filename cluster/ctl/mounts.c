/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/mounts.h"

#include <libmount/libmount.h>

/* A part of a mount that is bound elsewhere has no .raftfs, and that of a covered mount is out of reach. */
static bool shows_root(struct libmnt_table *table, struct libmnt_fs *fs)
{
    return g_strcmp0(mnt_fs_get_fstype(fs), "fuse.raftfs") == 0 &&
           g_strcmp0(mnt_fs_get_root(fs), "/") == 0 && mnt_table_over_fs(table, fs, NULL) != 0;
}

char *mounts_find(const struct stat *file, bool *ret_several)
{
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *it = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *fs = NULL, *found = NULL;
    bool several = false;
    while (table && it && mnt_table_next_fs(table, it, &fs) == 0) {
        if (!shows_root(table, fs) || (file && mnt_fs_get_devno(fs) != file->st_dev))
            continue;
        several |= found && mnt_fs_get_devno(found) != mnt_fs_get_devno(fs);
        found = fs;
    }
    char *root = found && !several ? g_strdup(mnt_fs_get_target(found)) : NULL;
    mnt_free_iter(it);
    mnt_unref_table(table);
    *ret_several = several;
    return root;
}
