/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <libmount/libmount.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "fs/fuse/mount.h"
#include "cluster/base/fd.h"
#include "cluster/base/spawn.h"
#include "cluster/base/text/shorten.h"

bool mount_covers(const char *dir, const char *path)
{
    size_t n = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

    return strncmp(path, dir, n) == 0 && (path[n] == '/' || path[n] == '\0');
}

/* Of the mounts at `path`, or (below) of those that it may lie on, the device of the one on top. 0: it is no raftfs. */
static dev_t raftfs_device(const char *path, bool below)
{
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *it = mnt_new_iter(MNT_ITER_BACKWARD); /* a later one is on top */
    struct libmnt_fs *fs, *top = NULL;

    while (!top && table && it && mnt_table_next_fs(table, it, &fs) == 0)
        if (below ? mount_covers(mnt_fs_get_target(fs), path) : mnt_fs_streq_target(fs, path))
            top = fs;
    const dev_t found = top && mnt_fs_match_fstype(top, "fuse.raftfs") ? mnt_fs_get_devno(top) : 0;
    mnt_free_iter(it);
    mnt_unref_table(table);
    return found;
}

static bool is_raftfs(const char *path, bool below)
{
    return raftfs_device(path, below) != 0;
}

dev_t mount_device(const char *at)
{
    return raftfs_device(at, false);
}

/* As root by a system call, else by fusermount3, which may unmount what its user mounted. */
static int unmount_lazily(const char *path)
{
    const char *argv[] = {"fusermount3", "-u", "-z", "-q", path, NULL};

    if (umount2(path, MNT_DETACH) == 0)
        return 0;
    const pid_t pid = spawn_start(&(struct spawn){argv[0], argv});
    return pid > 0 && spawn_wait(pid) == 0 ? 0 : -ERR_IO;
}

#define SYMLINKS_MAX 40 /* in one path, as in Linux */

/* realpath(3) looks into the directory if a slash or a dot follows its name. But a mount may hang, be dead, or
 * keep root out. readlink(2) of a mount point sends it no request. */
char *mount_absolute(const char *path)
{
    g_autofree char *resolved = *path == '/' ? g_strdup("/") : getcwd(NULL, 0);
    g_autoptr(GString) rest = g_string_new(path);
    unsigned symlinks = 0;

    while (resolved && rest->len) {
        const size_t n = MAX(strcspn(rest->str, "/"), 1); /* a name, or the root */
        g_autofree char *name = g_strndup(rest->str, n);
        g_autofree char *next = g_canonicalize_filename(name, resolved);
        char target[PATH_MAX];

        g_string_erase(rest, 0, (gssize)(n + strspn(rest->str + n, "/")));
        const ssize_t length = readlink(next, target, sizeof(target));
        if (length < 0 && errno != EINVAL && rest->len)
            return NULL;
        if (length < 0) {
            g_free(resolved);
            resolved = TAKE(next);
        } else if (++symlinks <= SYMLINKS_MAX) {
            g_string_prepend_len(g_string_prepend_c(rest, '/'), target, length);
        } else {
            errno = ELOOP;
            return NULL;
        }
    }
    return TAKE(resolved);
}

/* Was it mounted by a process that was killed? That one may have let the kernel answer stat(2) for a
 * moment, so this asks for more. */
static bool is_dead(const char *path)
{
    struct statx st;

    return statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_TYPE, &st) < 0 && errno == ENOTCONN;
}

int mount_point_prepare(const char *path, char **ret, struct errmsg *msg)
{
    char *at = mount_absolute(path);
    struct stat st;
    int r = 0;

    if (!at)
        return errmsg_set(msg, -ERR_NOT_FOUND, "mount point %s: %s", SHORT_PATH(path),
                          strerror(errno));
    const struct shortened shown = shorten(at, 200);
    if (is_dead(at) && unmount_lazily(at) < 0) {
        r = errmsg_set(msg, -ERR_LOCKED,
                       "mount point %s: a dead mount is in the way; run `fusermount3 -uz %s`",
                       shown.text, shown.text);
        goto out;
    }
    if (stat(at, &st) < 0)
        r = errmsg_set(msg, -ERR_NOT_FOUND, "mount point %s: %s; create it with `mkdir %s`",
                       shown.text, strerror(errno), shown.text);
    else if (!S_ISDIR(st.st_mode))
        r = errmsg_set(msg, -ERR_INVALID, "mount point %s: not a directory", shown.text);
    else if (is_raftfs(at, false))
        r = errmsg_set(msg, -ERR_LOCKED,
                       "mount point %s: a raftfs is mounted there already; unmount it with "
                       "`fusermount3 -u %s` or choose another directory",
                       shown.text, shown.text);
out:
    if (r < 0)
        g_free(at);
    else
        *ret = at;
    return r;
}

/* Of a path that may not be there yet, what is: without symbolic links. */
static char *existing(const char *path)
{
    char *at = g_strdup(path), *real;

    while (!(real = realpath(at, NULL)) && strchr(at + 1, '/'))
        *strrchr(at, '/') = '\0';
    g_free(at);
    return real ? real : strdup("/");
}

int mount_check_data_dir(const char *mount_point, const char *data, struct errmsg *msg)
{
    char *disk = existing(data);
    int r = 0;

    if (mount_covers(mount_point, data) || mount_covers(mount_point, disk))
        r = errmsg_set(msg, -ERR_INVALID,
                       "data directory %s is under the mount point %s: choose another with "
                       "-o data=DIR",
                       SHORT_PATH(data), SHORT_PATH(mount_point));
    else if (is_raftfs(disk, true))
        r = errmsg_set(msg, -ERR_INVALID,
                       "data directory %s lies on a raftfs: choose one on a disk with -o data=DIR",
                       data);
    free(disk);
    return r;
}

int mount_set_flags(const char *at, unsigned long flags, struct errmsg *msg)
{
    if (mount(NULL, at, NULL, MS_REMOUNT | flags, NULL) == 0)
        return 0;
    return errmsg_set(msg, -ERR_IO, "remount %s: %s%s", SHORT_PATH(at), strerror(errno),
                      errno == EPERM ? "; this requires root" : "");
}

int mount_remount(const char *path, unsigned long flags, struct errmsg *msg)
{
    char *at = mount_absolute(path);
    int r;

    if (!at || !is_raftfs(at, false))
        r = errmsg_set(msg, -ERR_NOT_FOUND, "remount %s: no raftfs is mounted there",
                       SHORT_PATH(path));
    else
        r = mount_set_flags(at, flags, msg);
    g_free(at);
    return r;
}

bool mount_read_ahead(const char *at, unsigned kib)
{
    char path[64];
    struct statx st;

    /* This asks us nothing, for we do not answer yet. If the mount is gone already it tells of a
     * disk, maybe, but none has a major number of 0. */
    if (statx(AT_FDCWD, at, AT_STATX_DONT_SYNC, 0, &st) < 0 || st.stx_dev_major)
        return false;
    (void)snprintf(path, sizeof(path), "/sys/class/bdi/0:%u/read_ahead_kb", st.stx_dev_minor);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool written = dprintf(fd, "%u", kib) > 0;
    (void)close(fd);
    return written;
}

/* The caller waits for us. When it is given up, so are we: nothing is mounted that nobody waits for
 * any more. */
static void end_with(pid_t parent)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(1);
}

int background_begin(int *ret_fd, struct errmsg *msg)
{
    int fds[2];
    pid_t self = getpid();

    if (pipe2(fds, O_CLOEXEC) < 0)
        return errmsg_set(msg, -ERR_IO, "pipe: %s", strerror(errno));
    pid_t pid = fork();
    if (pid < 0)
        return errmsg_set(msg, -ERR_IO, "fork: %s", strerror(errno));
    if (pid == 0) {
        end_with(self);
        (void)close(fds[0]);
        *ret_fd = fds[1];
        return 0;
    }

    char text[1024];
    size_t n = 0;
    ssize_t got;
    (void)close(fds[1]);
    while (n < sizeof(text) - 1 && ((got = read(fds[0], text + n, sizeof(text) - 1 - n)) > 0 ||
                                    (got < 0 && errno == EINTR)))
        n += got > 0 ? (size_t)got : 0;
    text[n] = '\0';
    if (strcmp(text, "ready") == 0)
        _exit(0);
    (void)fprintf(stderr, "raftfs: %s\n", n ? text : "exited before it was mounted");
    _exit(1);
}

static void report(int fd, const char *text)
{
    (void)prctl(PR_SET_PDEATHSIG, 0); /* the parent ends when it has read this */
    (void)!fd_write_all(fd, bytes_str(text));
    (void)close(fd);
}

void background_detach(int log_fd)
{
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);

    /* Only now: under x-systemd.automount, autofs holds up every process outside our caller's
     * process group at the mount point, until that is mounted. */
    (void)setsid();
    if (null >= 0) {
        (void)dup2(null, STDIN_FILENO);
        (void)dup2(null, STDOUT_FILENO);
        (void)dup2(log_fd >= 0 ? log_fd : null, STDERR_FILENO);
        if (null > STDERR_FILENO)
            (void)close(null);
    }
}

void background_ready(int fd, int log_fd)
{
    background_detach(log_fd);
    report(fd, "ready");
}

void background_failed(int fd, const char *text)
{
    report(fd, text);
}
