/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"

static int fail(int no, const char *verb, const char *path, struct errmsg *msg)
{
    const int err = errmsg_set(msg, err_from_errno(no), "%s %s: %s", verb, path, strerror(no));
    errno = no;
    return err;
}

/* Returns 0 or an errno. */
static int sync_fd(int fd)
{
    return TEMP_FAILURE_RETRY(fsync(fd)) < 0 ? errno : 0;
}

int durable_sync_dir(const char *dir, struct errmsg *msg)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int no = fd < 0 ? errno : sync_fd(fd);
    close_fd(&fd);
    return no ? fail(no, "sync", dir, msg) : 0;
}

int durable_sync_parent(const char *path, struct errmsg *msg)
{
    g_autofree char *dir = g_path_get_dirname(path);
    return durable_sync_dir(dir, msg);
}

int durable_create(const char *path, struct bytes content, mode_t mode, struct errmsg *msg)
{
    const mode_t permissions = mode & ~DURABLE_NO_UMASK;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, permissions);
    if (fd < 0)
        return fail(errno, "write", path, msg);
    int no = (mode & DURABLE_NO_UMASK) && fchmod(fd, permissions) < 0 ? errno : 0;
    if (no == 0)
        no = -fd_write_all(fd, content);
    if (no == 0)
        no = sync_fd(fd);
    close_fd(&fd);
    if (no == 0)
        return 0;
    (void)unlink(path);
    return fail(no, "write", path, msg);
}

int durable_recreate(const char *path, struct bytes content, mode_t mode, struct errmsg *msg)
{
    /* Truncating the old file would keep its mode, and would change it under its other names. */
    if (unlink(path) < 0 && errno != ENOENT)
        return fail(errno, "write", path, msg);
    return durable_create(path, content, mode, msg);
}

int durable_replace(const char *path, const char *suffix, struct bytes content, mode_t mode,
                    struct errmsg *msg)
{
    g_autofree char *temporary = g_strconcat(path, suffix, NULL);
    const int err = durable_recreate(temporary, content, mode, msg);
    if (err < 0)
        return err;
    if (rename(temporary, path) == 0)
        return durable_sync_parent(path, msg);
    const int no = errno;
    (void)unlink(temporary);
    return fail(no, "replace", path, msg);
}
