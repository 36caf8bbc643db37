/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/salvage.h"

#include "cluster/store/wal/recover.h"

/* A disk's operations, with which an unreadable block reads as zeroes, and so as damage. */
struct lenient {
    struct disk_ops ops;
    const struct disk_ops *real;
    bool has_failed;
};

static int64_t lenient_read(struct disk_file *f, void *p, size_t n, uint64_t off)
{
    struct lenient *l =
        container_of((struct disk_ops *)(uintptr_t)f->disk->ops, struct lenient, ops);
    int64_t got = l->real->read(f, p, n, off);
    if (got != -ERR_IO)
        return got;
    for (size_t done = 0, piece; done < n; done += piece) {
        piece = MIN(n - done, WAL_BLOCK - (off + done) % WAL_BLOCK);
        got = l->real->read(f, (uint8_t *)p + done, piece, off + done);
        if (got == -ERR_IO) {
            memset((uint8_t *)p + done, 0, piece);
            l->has_failed = true;
        } else if (got < (int64_t)piece) {
            return got < 0 ? got : (int64_t)done + got;
        }
    }
    return (int64_t)n;
}

static int read_log(struct disk *disk, const char *dir, enum recover_mode mode,
                    struct wal_recovery *ret, struct errmsg *msg)
{
    struct segment_pool pool;
    struct recovered writer = {0};
    segment_pool_init(&pool, disk, dir, WAL_BLOCK);
    int err = wal_recover(&pool, NULL, mode, ret, &writer, msg);
    recovered_finish(&writer);
    segment_pool_finish(&pool);
    return err;
}

static void take_if_whole(struct wal_group *g, struct wal_recovery *from)
{
    for (struct wal_group *other = from->groups; other < from->groups + from->n_groups; other++) {
        if (other->gid != g->gid || other->damaged)
            continue;
        const struct wal_group whole = *other;
        *other = *g;
        *g = whole;
        g->damaged = other->damaged;
    }
}

int wal_salvage(struct disk *disk, const char *dir, struct wal_recovery *ret, struct errmsg *msg)
{
    struct lenient l = {*disk->ops, disk->ops};
    struct wal_recovery early = {0}, late = {0};
    l.ops.read = lenient_read;
    disk->ops = &l.ops;
    int err = read_log(disk, dir, RECOVER_BEFORE_DAMAGE, &early, msg);
    if (err == 0)
        err = read_log(disk, dir, RECOVER_AFTER_DAMAGE, &late, msg);
    disk->ops = l.real;
    for (size_t i = 0; i < early.n_groups; i++) {
        take_if_whole(&early.groups[i], &late);
        early.groups[i].damaged |= l.has_failed;
    }
    wal_recovery_finish(&late);
    if (err < 0)
        wal_recovery_finish(&early);
    else
        *ret = early;
    return err;
}
