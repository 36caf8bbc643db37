/* SPDX-License-Identifier: Apache-2.0 */
/* spool.h - bytes that are held back: in memory, and in an unnamed file once they are many. */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/base/err.h"

/* {0} is an empty one. */
struct spool {
    struct enc newest;
    uint64_t in_file; /* the bytes before those; if not 0, `fd` is open */
    int fd;
};

static inline uint64_t spool_size(const struct spool *s)
{
    return s->in_file + s->newest.n;
}

typedef int spool_take_fn(void *ctx, struct bytes b);

NODISCARD int spool_add(struct spool *s, struct bytes b, struct errmsg *msg);
/* Gives all bytes to `take`, in pieces that are not empty, until it returns an error. */
NODISCARD int spool_replay(const struct spool *s, spool_take_fn *take, void *ctx,
                           struct errmsg *msg);
/* The same for the first `size` bytes of any file. */
NODISCARD int spool_replay_file(int fd, uint64_t size, spool_take_fn *take, void *ctx,
                                struct errmsg *msg);
/* Leaves it empty, and ready for use. */
void spool_finish(struct spool *s);
