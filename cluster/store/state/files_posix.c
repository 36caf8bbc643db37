/* SPDX-License-Identifier: Apache-2.0 */
/* The implementation of files.h on a real filesystem. */
#include "cluster/store/state/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "cluster/base/durable.h"
#include "cluster/base/fd.h"
#include "cluster/store/pages/pages.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/state/quick_read.h"
#include "cluster/store/state/read_watch.h"

#define PREFETCH_BYTES MIB(4)

struct store_file {
    int fd;
    uint64_t size;
};

static int result_of(long r)
{
    return r < 0 ? err_from_errno(errno) : 0;
}

/* --- directories ------------------------------------------------------------------------------ */

static int list_entries(DIR *d, GArray *list)
{
    for (;;) {
        struct stat st;
        errno = 0;
        const struct dirent *e = readdir(d);
        if (!e)
            return errno ? err_from_errno(errno) : 0;
        if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
            if (errno == ENOENT)
                continue; /* an open store removes files at any time */
            const int err = err_from_errno(errno);
            if (err != -ERR_IO || !g_str_has_suffix(e->d_name, PAGE_FILE_SUFFIX))
                return err;
            st = (struct stat){.st_mode = S_IFREG}; /* a damaged inode costs only its pages */
        }
        if (!S_ISREG(st.st_mode))
            continue;
        const struct listed_file f = {
            .name = g_strdup(e->d_name),
            .size = (uint64_t)st.st_size,
            .may_have_holes = st.st_blocks * S_BLKSIZE < st.st_size,
            .mtime_ns = (uint64_t)st.st_mtim.tv_sec * 1000000000 + (uint64_t)st.st_mtim.tv_nsec,
        };
        g_array_append_val(list, f);
    }
}

static int posix_list(struct store_files *fs UNUSED, const char *dir, GArray **ret)
{
    DIR *d = opendir(dir);
    if (!d)
        return err_from_errno(errno);
    g_autoptr(GArray) list = file_list_create();
    int err = list_entries(d, list);
    closedir(d);
    if (err < 0)
        return err;
    file_list_sort(list);
    *ret = TAKE(list);
    return 0;
}

static int posix_make_dir(struct store_files *fs UNUSED, const char *dir)
{
    return dir_make(dir);
}

static int posix_remove_dir(struct store_files *fs UNUSED, const char *dir)
{
    return dir_remove(dir);
}

static int posix_sync_dir(struct store_files *fs UNUSED, const char *dir)
{
    return durable_sync_dir(dir, NULL);
}

/* --- contents --------------------------------------------------------------------------------- */

static int read_fully(int fd, uint8_t *p, size_t n, uint64_t offset)
{
    read_watch_begin();
    const int64_t got = fd_read_all_at(fd, p, n, offset);
    read_watch_end();
    if (got < 0)
        return err_from_errno(errno);
    return (size_t)got < n ? -ERR_CORRUPT : 0;
}

static int posix_read(struct store_files *fs UNUSED, const char *path, void *p, size_t n,
                      uint64_t offset)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_from_errno(errno);
    int err = read_fully(fd, p, n, offset);
    /* Callers read files from start to end, which the kernel cannot tell from a new descriptor. */
    (void)posix_fadvise(fd, (off_t)(offset + n), (off_t)PREFETCH_BYTES, POSIX_FADV_WILLNEED);
    close(fd);
    return err;
}

static int posix_open(struct store_files *fs UNUSED, const char *path, struct store_file **ret)
{
    read_watch_begin();
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    read_watch_end();
    if (fd < 0)
        return err_from_errno(errno);
    *ret = g_new(struct store_file, 1);
    **ret = (struct store_file){.fd = fd};
    return 0;
}

/* tmpfs lacks RWF_NOWAIT, but never waits. */
static int read_cached(int fd, void *p, size_t n, uint64_t offset)
{
    static _Thread_local struct quick_reader reader;
    struct statfs fs;
    const ssize_t got = quick_read(&reader, fd, p, n, offset);
    if (got < 0 && errno == EOPNOTSUPP && fstatfs(fd, &fs) == 0 && fs.f_type == TMPFS_MAGIC)
        return read_fully(fd, p, n, offset);
    return got == (ssize_t)n ? 0 : -ERR_BUSY;
}

static int posix_read_at(struct store_file *f, void *p, size_t n, uint64_t offset,
                         enum file_read how)
{
    /* The kernel evicts only whole folios, which may be this large. */
    const uint64_t folio = MIB(2), first = offset - offset % folio;
    if (how == FILE_READ_DISK)
        (void)posix_fadvise(f->fd, (off_t)first, (off_t)(offset - first + n + folio),
                            POSIX_FADV_DONTNEED);
    if (how == FILE_READ_CACHED)
        return read_cached(f->fd, p, n, offset);
    return read_fully(f->fd, p, n, offset);
}

static int posix_create(struct store_files *fs UNUSED, const char *path, struct store_file **ret)
{
    if (unlink(path) < 0 && errno != ENOENT)
        return err_from_errno(errno);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_from_errno(errno);
    *ret = g_new(struct store_file, 1);
    **ret = (struct store_file){.fd = fd};
    return 0;
}

/* Not O_TMPFILE, which NFS lacks. */
static int posix_create_temporary(struct store_files *fs UNUSED, const char *dir,
                                  struct store_file **ret)
{
    g_autofree char *path = g_build_filename(dir, "raftfs-XXXXXX", NULL);
    int fd = g_mkstemp_full(path, O_RDWR | O_CLOEXEC, 0600);
    const int err = result_of(fd < 0 ? fd : unlink(path));
    if (err < 0) {
        close_fd(&fd);
        return err;
    }
    *ret = g_new(struct store_file, 1);
    **ret = (struct store_file){.fd = fd};
    return 0;
}

static int posix_append(struct store_file *f, struct bytes data)
{
    if (fd_write_all(f->fd, data) < 0)
        return err_from_errno(errno);
    /* Starts the writeback now. Else the whole file would go with the sync at its end, and the
     * syncs of the log would wait for that. */
    (void)sync_file_range(f->fd, (off_t)f->size, (off_t)data.n, SYNC_FILE_RANGE_WRITE);
    f->size += data.n;
    return 0;
}

static int posix_append_hole(struct store_file *f, uint64_t n)
{
    f->size += n;
    if (ftruncate(f->fd, (off_t)f->size) < 0 || lseek(f->fd, (off_t)f->size, SEEK_SET) < 0)
        return err_from_errno(errno);
    return 0;
}

static int posix_sync(struct store_file *f)
{
    return result_of(fsync(f->fd));
}

static void posix_close(struct store_file *f)
{
    close(f->fd);
    g_free(f);
}

/* --- holes ------------------------------------------------------------------------------------ */

static int punch_unless_shared(int fd, uint64_t offset, uint64_t n)
{
    struct stat st;
    if (fstat(fd, &st) < 0)
        return err_from_errno(errno);
    if (st.st_nlink > 1)
        return -ERR_BUSY;
    /* A hole that is there already must not change the file's time, and so its identity. */
    const off_t data = lseek(fd, (off_t)offset, SEEK_DATA);
    if (data < 0 ? errno == ENXIO : (uint64_t)data >= offset + n)
        return 0;
    if (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)offset, (off_t)n) == 0)
        return 0;
    return errno == EOPNOTSUPP || errno == ENOSYS ? -ERR_INVALID : err_from_errno(errno);
}

static int posix_punch(struct store_files *fs UNUSED, const char *path, uint64_t offset, uint64_t n)
{
    int fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return err_from_errno(errno);
    int err = punch_unless_shared(fd, offset, n);
    close(fd);
    return err;
}

static uint64_t posix_hole_bytes(struct store_files *fs UNUSED, const char *path)
{
    struct stat st;
    uint64_t sum = 0;
    __attribute__((cleanup(close_fd))) int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 || fstat(fd, &st) < 0)
        return 0;
    for (off_t at = 0, hole; (hole = lseek(fd, at, SEEK_HOLE)) >= 0 && hole < st.st_size;) {
        at = lseek(fd, hole, SEEK_DATA);
        if (at < 0 && errno == ENXIO) /* the file ends with this hole */
            at = st.st_size;
        if (at <= hole)
            break;
        sum += (uint64_t)(at - hole);
    }
    return sum;
}

static bool posix_frees_whole_extents(struct store_files *fs UNUSED, const char *dir)
{
    struct statfs st;
    return statfs(dir, &st) == 0 && (uint32_t)st.f_type == BTRFS_SUPER_MAGIC;
}

static void posix_show_freed(struct store_files *fs, const char *dir)
{
    int fd = posix_frees_whole_extents(fs, dir) ? open(dir, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    (void)ioctl(fd, BTRFS_IOC_START_SYNC, NULL);
    close(fd);
}

/* --- names ------------------------------------------------------------------------------------ */

static int posix_rename(struct store_files *fs UNUSED, const char *from, const char *to)
{
    return result_of(rename(from, to));
}

static int copy_to(struct store_files *fs, int from, const char *to)
{
    struct store_file *f;
    ssize_t n;
    int err = posix_create(fs, to, &f);
    if (err != 0)
        return err;
    do
        n = sendfile(f->fd, from, NULL, MIB(64));
    while (n > 0 || (n < 0 && errno == EINTR));
    err = n < 0 ? err_from_errno(errno) : posix_sync(f);
    posix_close(f);
    if (err < 0)
        (void)unlink(to);
    return err;
}

static int posix_link(struct store_files *fs, const char *from, const char *to)
{
    if (link(from, to) == 0)
        return 0;
    if (errno != EPERM && errno != EOPNOTSUPP && errno != ENOSYS && errno != EXDEV)
        return err_from_errno(errno);
    int fd = open(from, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_from_errno(errno);
    int err = copy_to(fs, fd, to);
    close(fd);
    return err;
}

static int posix_hard_link(struct store_files *fs UNUSED, const char *from, const char *to)
{
    return result_of(link(from, to));
}

static bool posix_has_other_links(struct store_files *fs UNUSED, const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && st.st_nlink > 1;
}

static int posix_remove(struct store_files *fs UNUSED, const char *path)
{
    return result_of(unlink(path));
}

struct store_files *store_files_posix(void)
{
    static struct store_files posix = {
        .list = posix_list,
        .make_dir = posix_make_dir,
        .remove_dir = posix_remove_dir,
        .sync_dir = posix_sync_dir,
        .read = posix_read,
        .open = posix_open,
        .read_at = posix_read_at,
        .create = posix_create,
        .create_temporary = posix_create_temporary,
        .append = posix_append,
        .append_hole = posix_append_hole,
        .sync = posix_sync,
        .close = posix_close,
        .punch = posix_punch,
        .hole_bytes = posix_hole_bytes,
        .frees_whole_extents = posix_frees_whole_extents,
        .show_freed = posix_show_freed,
        .rename = posix_rename,
        .link = posix_link,
        .hard_link = posix_hard_link,
        .has_other_links = posix_has_other_links,
        .remove = posix_remove,
    };
    return &posix;
}
