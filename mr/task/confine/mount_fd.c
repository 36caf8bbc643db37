/* SPDX-License-Identifier: Apache-2.0 */
/* glibc has these calls only from 2.36 on. */
#include "mr/task/confine/mount_fd.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <linux/mount.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/fd.h"

static int result_of(long returned)
{
    return returned < 0 ? -errno : (int)returned;
}

static unsigned attributes_of(enum mount_flags flags)
{
    return MOUNT_ATTR_NOSUID | (flags & MOUNT_WRITABLE ? 0u : MOUNT_ATTR_RDONLY) |
           (flags & MOUNT_DEVICES ? 0u : MOUNT_ATTR_NODEV);
}

static int set_attributes(int mount, unsigned recursive, unsigned attributes)
{
    struct mount_attr a = {.attr_set = attributes};
    return result_of(
        syscall(SYS_mount_setattr, mount, "", AT_EMPTY_PATH | recursive, &a, sizeof a));
}

int mount_fd_copy(int source, enum mount_flags flags)
{
    const unsigned recursive = flags & MOUNT_ALONE ? 0 : AT_RECURSIVE;
    int mount = result_of(syscall(SYS_open_tree, source, "",
                                  OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | recursive));
    const int no = mount < 0 ? mount : set_attributes(mount, recursive, attributes_of(flags));
    if (no < 0)
        close_fd(&mount);
    return no < 0 ? no : mount;
}

static int set_option(int context, const char *key, const char *value)
{
    return result_of(syscall(SYS_fsconfig, context, FSCONFIG_SET_STRING, key, value, 0));
}

static int create(const char *type, const char *options, unsigned attributes)
{
    g_auto(GStrv) words = g_strsplit_set(options, ",=", -1);
    int context = result_of(syscall(SYS_fsopen, type, FSOPEN_CLOEXEC));
    int rc = context < 0 ? context : set_option(context, "source", type);
    for (char **w = words; rc == 0 && *w; w += 2)
        rc = set_option(context, w[0], w[1]);
    if (rc == 0)
        rc = result_of(syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL, 0));
    if (rc == 0)
        rc = result_of(syscall(SYS_fsmount, context, FSMOUNT_CLOEXEC, attributes));
    close_fd(&context);
    return rc;
}

int mount_fd_create(const char *type, const char *options, enum mount_flags flags)
{
    return create(type, options, attributes_of(flags));
}

int mount_fd_create_proc(void)
{
    struct statvfs old;
    if (statvfs("/proc", &old) < 0)
        return -errno;
    const unsigned times = old.f_flag & ST_NOATIME    ? MOUNT_ATTR_NOATIME
                           : old.f_flag & ST_RELATIME ? MOUNT_ATTR_RELATIME
                                                      : MOUNT_ATTR_STRICTATIME;
    const unsigned of_dirs = old.f_flag & ST_NODIRATIME ? MOUNT_ATTR_NODIRATIME : 0;
    return create("proc", "", attributes_of(MOUNT_WRITABLE) | times | of_dirs);
}

int mount_fd_attach(int mount, int target)
{
    return result_of(syscall(SYS_move_mount, mount, "", target, "",
                             MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH));
}

int mount_fd_seal(int mount)
{
    return set_attributes(mount, 0, MOUNT_ATTR_RDONLY);
}
