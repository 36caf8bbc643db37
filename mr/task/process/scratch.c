/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <grp.h>
#include <libmount.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"

#define MOUNTINFO "/proc/self/mountinfo"

int scratch_open(struct errmsg *msg)
{
    int fd = open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        char name[] = "run-XXXXXX";
        fd = mkostemp(name, O_CLOEXEC);
        if (fd >= 0)
            unlink(name);
    }
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "scratch file: %s", strerror(errno));
    return fd;
}

/* Finds the first directory on the way that the user may not pass. Returns the length of its path;
 * 0: there is none. */
static size_t find_closed(const char *dir, const struct sandbox *user)
{
    size_t n = 0;
    (void)!setgroups(user->n_groups, user->groups); /* the sandbox sets them again */
    (void)setfsgid(user->gid);
    (void)setfsuid(user->uid); /* without the rights of root */
    for (const char *p = dir; !n && (p = strchr(p + 1, '/'));) {
        char *at = g_strdup_printf("%.*s/.", (int)(p - dir), dir);
        struct stat st;
        if (stat(at, &st) < 0)
            n = (size_t)(p - dir);
        g_free(at);
    }
    (void)setfsuid(0);
    (void)setfsgid(getegid());
    return n;
}

/* Unmounts the raftfs mounts that lie below the directory `below`, or whose device the table `original`
 * lacks. Either may be NULL. */
static void leave_raftfs(const char *below, struct libmnt_table *original)
{
    struct libmnt_table *table = mnt_new_table_from_file(MOUNTINFO);
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *fs;
    while (table && iter && mnt_table_next_fs(table, iter, &fs) == 0) {
        const char *at = mnt_fs_get_target(fs);
        if (g_strcmp0(mnt_fs_get_fstype(fs), "fuse.raftfs") != 0)
            continue;
        if ((below && g_str_has_prefix(at, below)) ||
            (original && !mnt_table_find_devno(original, mnt_fs_get_devno(fs), MNT_ITER_FORWARD)))
            (void)umount2(at, MNT_DETACH | UMOUNT_NOFOLLOW);
    }
    mnt_free_iter(iter);
    mnt_unref_table(table);
}

void scratch_follow_unmounts(int original)
{
    int copy = lseek(original, 0, SEEK_SET) == 0 ? fcntl(original, F_DUPFD_CLOEXEC, 0) : -1;
    FILE *file = copy < 0 ? NULL : fdopen(copy, "r");
    if (!file) {
        close_fd(&copy);
        return;
    }
    struct libmnt_table *table = mnt_new_table();
    if (table && mnt_table_parse_stream(table, file, MOUNTINFO) == 0)
        leave_raftfs(NULL, table);
    mnt_unref_table(table);
    (void)fclose(file);
}

int scratch_open_way(const char *dir, const struct sandbox *user)
{
    size_t closed = find_closed(dir, user);
    int original = closed ? open(MOUNTINFO, O_RDONLY | O_CLOEXEC) : -1;
    if (original < 0 || unshare(CLONE_NEWNS) < 0) {
        close_fd(&original);
        return -1;
    }
    int fd = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC); /* opened before its path is covered */
    char *cover = g_strndup(dir, closed + 1), *from = g_strdup_printf("/proc/self/fd/%d", fd);
    umask(066); /* the sandbox sets its own */
    /* An unmount outside also takes effect here. What we mount or unmount takes effect only
     * here. */
    bool own = mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) == 0;
    if (own) /* Mounts under the cover could not be unmounted later. */
        leave_raftfs(cover, NULL);
    if (fd >= 0 && own &&
        mount("raftfs-task", cover, "tmpfs", MS_NOSUID | MS_NODEV, "mode=711,size=64k") == 0 &&
        (g_mkdir_with_parents(dir, 0711) < 0 || mount(from, dir, NULL, MS_BIND, NULL) < 0))
        (void)umount2(cover, MNT_DETACH);
    if (fd >= 0)
        close(fd);
    g_free(cover);
    g_free(from);
    return original;
}
