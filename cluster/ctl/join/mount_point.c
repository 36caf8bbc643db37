/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/mount_point.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h> /* the archive's glibc lacks open_tree() and mount_setattr() */
#include <sys/wait.h>
#include <unistd.h>
#include <linux/fs.h>
#include "cluster/base/fd.h"
#include "cluster/base/proc.h"
#include "cluster/setup/cluster_files.h"

#define CLOSED_AT_END __attribute__((cleanup(close_fd)))

static int fail(int no, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_IO, "%s",
                      no == ENOTTY ? "its filesystem has no immutable flag" : strerror(no));
}

static bool is_covered(const char *path)
{
    struct statx st;
    return statx(AT_FDCWD, path, AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
           (st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* A clone of the parent's mount lacks the mounts below it. Returns a descriptor, or -errno. */
static int open_below_mounts(const char *path)
{
    g_autofree char *parent = g_path_get_dirname(path), *name = g_path_get_basename(path);
    int CLOSED_AT_END dir = is_covered(path) ? (int)syscall(SYS_open_tree, AT_FDCWD, parent,
                                                            OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)
                                             : open(parent, O_PATH | O_CLOEXEC);
    const int fd = dir < 0 ? -1 : openat(dir, name, O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

static int set_immutable(int fd, bool on, struct errmsg *msg)
{
    int flags = 0;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
        return on ? fail(errno, msg) : 0;
    if (on == !!(flags & FS_IMMUTABLE_FL))
        return 0;
    flags ^= FS_IMMUTABLE_FL;
    return ioctl(fd, FS_IOC_SETFLAGS, &flags) < 0 || fsync(fd) < 0 ? fail(errno, msg) : 0;
}

int mount_point_protect(const char *path, struct errmsg *msg)
{
    int CLOSED_AT_END fd = open_below_mounts(path);
    if (fd == -ENOENT && files_make_dir(path, 0755, msg) == 0)
        fd = open_below_mounts(path);
    if (fd < 0)
        return fail(-fd, msg);
    g_autofree char *opened = g_strdup_printf("/proc/self/fd/%d", fd);
    if (!files_only(opened, (const char *const[]){NULL}))
        return errmsg_set(msg, -ERR_IO,
                          "it has local files; unmount it first, then move them away, and run "
                          "`raftfsctl fstab update`");
    return set_immutable(fd, true, msg);
}

int mount_point_unprotect(const char *path, struct errmsg *msg)
{
    int CLOSED_AT_END fd = open_below_mounts(path);
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? 0 : fail(-fd, msg);
    return set_immutable(fd, false, msg);
}

int mount_point_add_flags(pid_t process, const char *path, uint64_t flags, struct errmsg *msg)
{
    g_autofree char *namespace = g_strdup_printf("/proc/%d/ns/mnt", (int)proc_number(process));
    struct mount_attr attr = {.attr_set = flags};
    int status;
    (void)signal(SIGCHLD, SIG_DFL);
    const pid_t child = fork();
    if (child == 0) {
        const bool entered =
            process == getppid() || setns(open(namespace, O_RDONLY | O_CLOEXEC), CLONE_NEWNS) == 0;
        if (!entered ||
            syscall(SYS_mount_setattr, AT_FDCWD, path, AT_NO_AUTOMOUNT, &attr, sizeof(attr)) < 0)
            _exit(errno);
        _exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) < 0)
        return fail(errno, msg);
    return status == 0 ? 0 : fail(WIFEXITED(status) ? WEXITSTATUS(status) : EINTR, msg);
}
