/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/backup_place.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "fs/schema/schema.h"

#define LOOKUP_MS 30000
#define SECOND_NS UINT64_C(1000000000)

/* All clusters hand out the same inode numbers, so the time has to match, too. */
static bool has_inode(struct client *c, const struct statx *st)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode stored;
    const struct key key = key_inode(st->stx_ino);
    if (get_be16(key.p) >= client_shards(c))
        return false;
    txn_get(&t, bytes_of(key.p, key.n));
    return txn_run(c, &t, LOOKUP_MS, NULL) == 0 && t.reply.n_reads == 1 &&
           t.reply.reads[0].version != 0 &&
           inode_decode(st->stx_ino, t.reply.reads[0].value, &stored) == 0 &&
           stored.mtime == (uint64_t)st->stx_mtime.tv_sec * SECOND_NS + st->stx_mtime.tv_nsec;
}

bool place_fd_is_in_cluster(struct client *c, int fd)
{
    struct statfs fs;
    struct statx st;
    if (fstatfs(fd, &fs) < 0 || fs.f_type != FUSE_SUPER_MAGIC)
        return false;
    (void)fsync(fd); /* the mount may have buffered the time, or the whole file */
    return statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &st) == 0 &&
           has_inode(c, &st);
}

bool place_is_in_cluster(struct client *c, const char *path)
{
    int fd = g_file_test(path, G_FILE_TEST_IS_REGULAR) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    const bool is_in = fd >= 0 && place_fd_is_in_cluster(c, fd);
    close_fd(&fd);
    return is_in;
}

bool place_is_below(const char *path, const char *dir)
{
    g_autofree char *above = realpath(path, NULL);
    struct stat wanted, st;
    if (!above || stat(dir, &wanted) < 0)
        return false;
    for (char *slash; (slash = strrchr(above, '/')); *slash = '\0') {
        slash[1] = '\0';
        if (stat(above, &st) == 0 && st.st_dev == wanted.st_dev && st.st_ino == wanted.st_ino)
            return true;
    }
    return false;
}
