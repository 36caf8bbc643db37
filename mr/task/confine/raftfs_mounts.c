/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/confine/raftfs_mounts.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <libmount.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/path_within.h"

#define MOUNTINFO "/proc/self/mountinfo"

int raftfs_mounts_open_table(void)
{
    const int fd = open(MOUNTINFO, O_RDONLY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

/* Unmounts those that lie within `dir`, or whose device the table `original` lacks. Either may be NULL. */
static void unmount_some(const char *dir, struct libmnt_table *original)
{
    struct libmnt_table *table = mnt_new_table_from_file(MOUNTINFO);
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *fs;
    while (table && iter && mnt_table_next_fs(table, iter, &fs) == 0) {
        const char *at = mnt_fs_get_target(fs);
        if (g_strcmp0(mnt_fs_get_fstype(fs), "fuse.raftfs") != 0)
            continue;
        if ((dir && path_is_within(at, dir)) ||
            (original && !mnt_table_find_devno(original, mnt_fs_get_devno(fs), MNT_ITER_FORWARD)))
            (void)umount2(at, MNT_DETACH | UMOUNT_NOFOLLOW);
    }
    mnt_free_iter(iter);
    mnt_unref_table(table);
}

void raftfs_mounts_leave(const char *dir)
{
    unmount_some(dir, NULL);
}

void raftfs_mounts_follow(int original)
{
    int copy = lseek(original, 0, SEEK_SET) == 0 ? fcntl(original, F_DUPFD_CLOEXEC, 0) : -1;
    FILE *file = copy < 0 ? NULL : fdopen(copy, "r");
    if (!file) {
        close_fd(&copy);
        return;
    }
    struct libmnt_table *table = mnt_new_table();
    if (table && mnt_table_parse_stream(table, file, MOUNTINFO) == 0)
        unmount_some(NULL, table);
    mnt_unref_table(table);
    (void)fclose(file);
}
