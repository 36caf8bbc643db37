/* SPDX-License-Identifier: Apache-2.0 */
/*
 * buf.h - a payload that wanders between network, log, state machine and caller.
 *
 * Reference counted, immutable once shared. buf_alloc gives one reference to the caller, who fills
 * data[0..len) before handing it on; every holder takes its own reference with buf_ref and drops it
 * with buf_unref; at zero the memory is freed. The count is atomic, so a buf may cross threads.
 * Allocation failure ends the process (as in GLib): a node that cannot allocate is better dead.
 */
#pragma once

#include "cluster/base/bytes.h"

struct buf {
    unsigned refs; /* __atomic */
    bool is_taken; /* `data` is an allocation of its own */
    size_t len;
    uint8_t *data;
    struct buf *whole; /* a reference to the buf that owns `data`; NULL: this one does */
};

struct buf *buf_alloc(size_t len);
struct buf *buf_copy(struct bytes b);
/* Takes over len bytes from g_malloc. */
struct buf *buf_take(void *memory, size_t len);
/* As buf_copy, but it shares the memory of `holder` if that has all of b, and b is at least half of it. So
 * a limit that counts bytes holds within a factor of two. `holder` may be NULL, or any buf. */
struct buf *buf_share(struct buf *holder, struct bytes b);
/* Whether b lies in the memory that `holder` (may be NULL) keeps allocated. */
bool buf_holds(const struct buf *holder, struct bytes b);
struct buf *buf_ref(struct buf *b); /* NULL stays NULL */
void buf_unref(struct buf *b);
DEFINE_CLEANUP(struct buf *, buf_unref)

static inline struct bytes buf_bytes(const struct buf *b)
{
    return b ? (struct bytes){b->data, b->len} : BYTES_NONE;
}
