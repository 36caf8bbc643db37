/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_disk.so - with LD_PRELOAD, puts a node's state stores on a slow disk that has no page cache.
 * Files in the directory $SLOW_DISK control it:
 *
 *   slow    while it exists, each read of a table or page file takes 10 ms, any number at a time,
 *           and one that must not wait fails
 *   seeks   while it exists, each process has one hard disk for all its files: a read that does not
 *           follow the last one takes 8 ms, one at a time. The last 8 MiB that were read are cached.
 *   stuck   as slow, for page files, but reads wait until it is removed
 *   stuck-PID  the same for one process
 *   hung-PID  syncs of that process wait until it is removed; those on its loop are only slow, so
 *           that the node goes on answering
 *   slow-sync  while it exists, each sync takes 10 ms longer
 *   speed-PID  holds "LEAST MOST READ WRITE": each sync of that process takes LEAST to MOST ms longer,
 *           and its reads and writes take turns at these rates in KiB/s; 0 is no limit
 *   reads   each read that waits appends a line: its process, and "loop" or "thread"
 *   syncs   while it exists, each sync appends a line: "loop" or "thread", and the file's path
 *   loop-stacks  with seeks, each such read on a loop appends its call stack, for addr2line
 *   unreadable  holds "TEXT FROM TO": these bytes of each file with TEXT in its path give EIO
 */
#undef _FILE_OFFSET_BITS /* both names of each call are defined here */
#undef _TIME_BITS
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define READ_US 10000
#define SYNC_US 10000
#define SEEK_US 8000

#define LINE_BYTES 200

#define PAGE             4096
#define CACHE_PAGES      2048
#define READ_AHEAD_PAGES 32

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

/* As readlink. */
static ssize_t path_of(int fd, char ret_path[PATH_MAX])
{
    char link[40];
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    return readlink(link, ret_path, PATH_MAX);
}

static bool has_suffix(int fd, const char *suffix)
{
    char path[PATH_MAX];
    ssize_t n = path_of(fd, path), len = (ssize_t)strlen(suffix);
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

static bool read_control(const char *name, char ret_line[LINE_BYTES])
{
    char path[PATH_MAX];
    const int fd = open(control(path, name), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t n = read(fd, ret_line, LINE_BYTES - 1);
    ret_line[n > 0 ? n : 0] = '\0';
    close(fd);
    return true;
}

static bool is_unreadable(int fd, off_t from, off_t to)
{
    char path[PATH_MAX], line[LINE_BYTES], *rest;
    if (!read_control("unreadable", line))
        return false;
    const ssize_t n = path_of(fd, path);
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

static void note_sync(int fd)
{
    char path[PATH_MAX];
    const int log = open(control(path, "syncs"), O_WRONLY | O_APPEND | O_CLOEXEC);
    if (log < 0)
        return;
    const ssize_t n = path_of(fd, path);
    if (n > 0)
        (void)dprintf(log, "%s %.*s\n", gettid() == getpid() ? "loop" : "thread", (int)n, path);
    close(log);
}

/* --- a disk that seeks ------------------------------------------------------------------------ */

struct pages {
    ino_t file; /* 0: none */
    off_t first, end;
};

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct pages cache[CACHE_PAGES]; /* single pages, in a ring */
static unsigned cache_next;
static pthread_mutex_t head_lock = PTHREAD_MUTEX_INITIALIZER;
static struct pages last_read;

static bool has_page(ino_t file, off_t page)
{
    for (unsigned i = 0; i < CACHE_PAGES; i++)
        if (cache[i].first == page && cache[i].file == file)
            return true;
    return false;
}

static bool is_cached(struct pages p)
{
    pthread_mutex_lock(&cache_lock);
    while (p.first < p.end && has_page(p.file, p.first))
        p.first++;
    pthread_mutex_unlock(&cache_lock);
    return p.first >= p.end;
}

static void add_to_cache(struct pages p)
{
    pthread_mutex_lock(&cache_lock);
    for (off_t page = p.first; page < p.end; page++)
        if (!has_page(p.file, page))
            cache[cache_next++ % CACHE_PAGES] = (struct pages){p.file, page, page + 1};
    pthread_mutex_unlock(&cache_lock);
}

/* True: the disk has to read *ret. */
static bool misses(int fd, off_t offset, size_t n, struct pages *ret)
{
    struct stat st;
    if (!is_set("seeks") || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode) || offset >= st.st_size)
        return false;
    *ret = (struct pages){st.st_ino, offset / PAGE, (offset + (off_t)n + PAGE - 1) / PAGE};
    return !is_cached(*ret);
}

static void note_stack(void)
{
    char path[PATH_MAX];
    void *frames[40];
    int fd = open(control(path, "loop-stacks"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    (void)flock(fd, LOCK_EX);
    backtrace_symbols_fd(frames, backtrace(frames, sizeof(frames) / sizeof(*frames)), fd);
    (void)dprintf(fd, "\n");
    close(fd);
}

static void read_from_disk(struct pages p)
{
    note_read();
    if (gettid() == getpid())
        note_stack();
    if (is_cached((struct pages){p.file, p.first - 1, p.first}))
        p.end += READ_AHEAD_PAGES;
    pthread_mutex_lock(&head_lock);
    if (p.file != last_read.file || p.first < last_read.first || p.first > last_read.end)
        usleep(SEEK_US);
    last_read = p;
    pthread_mutex_unlock(&head_lock);
    add_to_cache(p);
}

/* --- a disk of a given speed ------------------------------------------------------------------ */

struct speed {
    unsigned least_sync_ms, most_sync_ms, read_kib, write_kib;
};

static struct speed speed(void)
{
    char name[32], line[LINE_BYTES], *rest = line;
    struct speed s = {0};
    (void)snprintf(name, sizeof(name), "speed-%d", getpid());
    if (read_control(name, line)) {
        s.least_sync_ms = (unsigned)strtoul(rest, &rest, 10);
        s.most_sync_ms = (unsigned)strtoul(rest, &rest, 10);
        s.read_kib = (unsigned)strtoul(rest, &rest, 10);
        s.write_kib = (unsigned)strtoul(rest, &rest, 10);
    }
    return s;
}

static void delay_sync(void)
{
    const struct speed s = speed();
    if (s.most_sync_ms)
        usleep(1000 * (s.least_sync_ms + arc4random_uniform(s.most_sync_ms - s.least_sync_ms + 1)));
    if (is_set("slow-sync"))
        usleep(SYNC_US);
}

enum direction { READ, WRITE };

/* Returns `n`, the result of a call, once the disk has had the time for so many bytes. */
static ssize_t delay_transfer(enum direction direction, ssize_t n)
{
    if (n <= 0)
        return n;
    const unsigned kib = direction == READ ? speed().read_kib : speed().write_kib;
    if (kib) {
        pthread_mutex_lock(&head_lock);
        usleep((useconds_t)(n * 1000000 / 1024 / kib));
        pthread_mutex_unlock(&head_lock);
    }
    return n;
}

/* --- the calls -------------------------------------------------------------------------------- */

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    if (is_unreadable(fd, offset, offset + (off_t)nbytes)) {
        errno = EIO;
        return -1;
    }
    struct pages missed;
    if (misses(fd, offset, nbytes, &missed))
        read_from_disk(missed);
    if (waits(fd)) {
        note_read();
        do
            usleep(READ_US);
        while (is_stuck(fd));
    }
    return delay_transfer(READ, syscall(SYS_pread64, fd, buf, nbytes, offset));
}

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    return pread(fd, buf, nbytes, offset);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    struct pages missed;
    size_t n = 0;
    for (int i = 0; i < count; i++)
        n += iovec[i].iov_len;
    const bool needs_disk = misses(fp, offset, n, &missed);
    if (flags & RWF_NOWAIT && (needs_disk || waits(fp) || speed().read_kib)) {
        errno = EAGAIN;
        return -1;
    }
    if (needs_disk)
        read_from_disk(missed);
    return syscall(SYS_preadv2, fp, iovec, count, offset, 0L, flags);
}

ssize_t preadv64v2(int fp, const struct iovec *iovec, int count, off64_t offset, int flags)
{
    return preadv2(fp, iovec, count, offset, flags);
}

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return delay_transfer(WRITE, syscall(SYS_pwrite64, fd, buf, n, offset));
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    return pwrite(fd, buf, n, offset);
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    return delay_transfer(WRITE, syscall(SYS_pwritev, fd, iovec, count, offset, 0L));
}

ssize_t pwritev64(int fd, const struct iovec *iovec, int count, off64_t offset)
{
    return pwritev(fd, iovec, count, offset);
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
    note_sync(fildes);
    delay_sync();
    return (int)syscall(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    note_sync(fd);
    delay_sync();
    return (int)syscall(SYS_fsync, fd);
}
