/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/spool.h"

#include <errno.h>
#include <glib.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/task/process/scratch.h"

#define PIECE_BYTES KIB(256)

static int file_error(int no, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_IO, "scratch file: %s", strerror(no));
}

int spool_add(struct spool *s, struct bytes b, struct errmsg *msg)
{
    enc_raw(&s->newest, b.p, b.n);
    if (s->newest.n < PIECE_BYTES)
        return 0;
    if (!s->in_file && (s->fd = scratch_open(msg)) < 0)
        return s->fd;
    int no = fd_write_all(s->fd, enc_view(&s->newest));
    s->in_file += s->newest.n;
    s->newest.n = 0;
    return no < 0 ? file_error(-no, msg) : 0;
}

int spool_replay_file(int fd, uint64_t size, spool_take_fn *take, void *ctx, struct errmsg *msg)
{
    g_autofree uint8_t *buf = g_malloc(MIN(size, PIECE_BYTES));
    int rc = 0;
    for (uint64_t at = 0; at < size && rc == 0;) {
        int64_t k = fd_read_all_at(fd, buf, MIN(size - at, PIECE_BYTES), at);
        if (k <= 0)
            return file_error(k ? (int)-k : ENODATA, msg);
        at += (uint64_t)k;
        rc = take(ctx, bytes_of(buf, (size_t)k));
    }
    return rc;
}

int spool_replay(const struct spool *s, spool_take_fn *take, void *ctx, struct errmsg *msg)
{
    int rc = spool_replay_file(s->fd, s->in_file, take, ctx, msg);
    return rc == 0 && s->newest.n ? take(ctx, enc_view(&s->newest)) : rc;
}

void spool_finish(struct spool *s)
{
    if (s->in_file)
        close(s->fd);
    enc_finish(&s->newest);
    *s = (struct spool){0};
}
