/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/last_batch.h"

#include "cluster/store/wal/side_file.h"

static bool is_failed_read(int err)
{
    return err < 0 && err != -ERR_NOT_FOUND && err != -ERR_CORRUPT;
}

static int read_error(const struct segment_pool *pool, const struct record *r, int err,
                      struct errmsg *msg)
{
    g_autofree char *path = side_path(pool->dir, r->place.file, false);
    return errmsg_set(msg, err, "read %s: %s", path, err_text(err));
}

int last_batch_is_torn(const struct segment_pool *pool, struct bytes records, uint32_t salt,
                       struct errmsg *msg)
{
    struct record r;
    while (records.n > 0 && record_next(&records, salt, &r) == RECORD_OK) {
        struct buf *whole = NULL;
        int err = r.split ? side_read(pool->disk, pool->dir, r.data, &whole) : 0;
        buf_unref(whole);
        if (is_failed_read(err))
            return read_error(pool, &r, err, msg);
        if (err == -ERR_CORRUPT)
            return 1;
    }
    return 0;
}

int last_batch_again(const struct segment_pool *pool, struct bytes records, uint32_t salt,
                     const struct replay *replay, bool durable, struct enc *out, struct errmsg *msg)
{
    struct record r;
    while (records.n > 0 && record_next(&records, salt, &r) == RECORD_OK) {
        if (r.type == WAL_RECORD_GROUP || replay_is_damaged(replay, r.gid))
            continue;
        struct buf *whole = NULL;
        int err = r.split ? side_read(pool->disk, pool->dir, r.data, &whole) : 0;
        if (is_failed_read(err) && !durable)
            return read_error(pool, &r, err, msg);
        if (whole) {
            r.split = false;
            r.data = buf_bytes(whole);
        }
        r.joined = out->n > 0; /* a part of it would count in place of the whole */
        record_add(out, &r);
        buf_unref(whole);
    }
    return 0;
}
