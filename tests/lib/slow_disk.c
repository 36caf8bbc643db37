/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_disk.so - with LD_PRELOAD, puts a node's state stores on a slow disk that has no page cache.
 * Files in the directory $SLOW_DISK control it:
 *
 *   slow    while it exists, each read of a table or page file takes 10 ms, any number at a time,
 *           and one that must not wait fails
 *   stuck   the same for page files, but reads wait until it is removed
 *   stuck-PID  the same for one process
 *   hung-PID  syncs of that process wait until it is removed; those on its loop are only slow, so
 *           that the node goes on answering
 *   slow-sync  while it exists, each sync takes 10 ms longer
 *   reads   each read that waits appends a line: its process, and "loop" or "thread"
 *   unreadable  holds "TEXT FROM TO": these bytes of each file with TEXT in its path give EIO
 */
#undef _FILE_OFFSET_BITS /* both names of each call are defined here */
#undef _TIME_BITS
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define READ_US 10000
#define SYNC_US 10000

#pragma GCC visibility push(default)

static const char *control(char path[PATH_MAX], const char *name)
{
    const char *dir = getenv("SLOW_DISK");
    (void)snprintf(path, PATH_MAX, "%s/%s", dir ? dir : "/nonexistent", name);
    return path;
}

static bool is_set(const char *name)
{
    char path[PATH_MAX];
    return access(control(path, name), F_OK) == 0;
}

static bool has_suffix(int fd, const char *suffix)
{
    char link[40], path[PATH_MAX];
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    ssize_t n = readlink(link, path, sizeof(path)), len = (ssize_t)strlen(suffix);
    return n > len && memcmp(path + n - len, suffix, (size_t)len) == 0;
}

static bool is_stuck(int fd)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "stuck-%d", getpid());
    return (is_set("stuck") || is_set(name)) && has_suffix(fd, ".pages");
}

static bool waits(int fd)
{
    return is_stuck(fd) || (is_set("slow") && (has_suffix(fd, ".pages") || has_suffix(fd, ".sst")));
}

static bool is_unreadable(int fd, off_t from, off_t to)
{
    char link[40], path[PATH_MAX], line[200] = "", *rest;
    int rule = open(control(path, "unreadable"), O_RDONLY | O_CLOEXEC);
    if (rule < 0)
        return false;
    (void)!read(rule, line, sizeof(line) - 1);
    close(rule);
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    const ssize_t n = readlink(link, path, sizeof(path));
    const size_t len = strcspn(line, " ");
    return n > 0 && memmem(path, (size_t)n, line, len) && to > strtol(line + len, &rest, 10) &&
           from < strtol(rest, NULL, 10);
}

static void note_read(void)
{
    char path[PATH_MAX];
    int fd = open(control(path, "reads"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    (void)dprintf(fd, "%d %s\n", getpid(), gettid() == getpid() ? "loop" : "thread");
    close(fd);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    if (is_unreadable(fd, offset, offset + (off_t)nbytes)) {
        errno = EIO;
        return -1;
    }
    if (waits(fd)) {
        note_read();
        do
            usleep(READ_US);
        while (is_stuck(fd));
    }
    return syscall(SYS_pread64, fd, buf, nbytes, offset);
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    return pread(fd, buf, nbytes, offset);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    if (flags & RWF_NOWAIT && waits(fp)) {
        errno = EAGAIN;
        return -1;
    }
    return syscall(SYS_preadv2, fp, iovec, count, offset, 0L, flags);
}

ssize_t preadv64v2(int fp, const struct iovec *iovec, int count, off64_t offset, int flags)
{
    return preadv2(fp, iovec, count, offset, flags);
}

int fdatasync(int fildes)
{
    char name[32];
    (void)snprintf(name, sizeof(name), "hung-%d", getpid());
    while (is_set(name)) {
        usleep(READ_US);
        if (gettid() == getpid())
            break;
    }
    if (is_set("slow-sync"))
        usleep(SYNC_US);
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    if (is_set("slow-sync"))
        usleep(SYNC_US);
    return (int)syscall(SYS_fsync, fd);
}
