/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shard_marks.h - the marks of one served shard and the state of its history, in memory.
 *
 * The shard's row 'b' of TABLE_META, which is there if and only if it stores bodies:
 *
 *   le64 history_bytes, le64 n_shared, 32 bytes of tags, u8 sweep, cursor
 */
#pragma once

#include "cluster/kv/round.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/kv/value.h"

enum sweep_state {
    SWEEP_NONE = 0,
    SWEEP_DUE = 1,
    SWEEP_TWICE = 2, /* a mark was dropped during this pass, so another one must follow */
};

/* A set of tags. A key's tag is its first byte after the shard, or 0 if it has none. */
struct tag_set {
    uint8_t bits[32];
};

/* Both take an internal key. */
void tag_set_add(struct tag_set *s, struct bytes key);
bool tag_set_has(const struct tag_set *s, struct bytes key);

/* Zero: no bodies, no marks. */
struct shard_marks {
    bool bodies;
    uint64_t history_bytes;
    uint64_t n_shared; /* rows of TABLE_SHARED: with none, no body needs a lookup there */
    /* Of all keys that ever had a body. Without marks, other keys are written without being read. */
    struct tag_set tags;
    enum sweep_state sweep;
    struct bytes cursor; /* owned: the client key after the shard at which the sweep continues */
    struct kv_mark *all; /* owned; ascending by snapshot */
    unsigned n;
    uint64_t newest; /* the highest counter among them; 0 without any */
};

void shard_marks_finish(struct shard_marks *m); /* zero again */
/* The rows that shard_marks_load reads. */
void shard_marks_bounds(struct arena *a, unsigned shard, struct bytes *ret_lo,
                        struct bytes *ret_hi);
/* Replaces *m. -ERR_IO, -ERR_CORRUPT: it is zero then. */
NODISCARD int shard_marks_load(struct shard_marks *m, unsigned shard, struct round *r,
                               struct arena *a);
struct bytes shard_marks_encode(const struct shard_marks *m, struct arena *a); /* the row 'b' */
/* Reads n_shared from that row. -ERR_CORRUPT. */
NODISCARD int shard_marks_decode_shared(struct bytes row, uint64_t *ret);

/* These change only memory. */
void shard_marks_add(struct shard_marks *m, struct kv_mark mark);  /* of a new snapshot */
bool shard_marks_remove(struct shard_marks *m, uint64_t snapshot); /* false: it was not there */
void shard_marks_set_sweep(struct shard_marks *m, enum sweep_state sweep, struct bytes cursor);

const struct kv_mark *shard_marks_find(const struct shard_marks *m, uint64_t snapshot);
bool shard_marks_see(const struct shard_marks *m, const struct old_value *old);

/* Must a live value of this version go to history when it is replaced? */
static inline bool shard_marks_keep(const struct shard_marks *m, uint64_t version)
{
    return version <= m->newest;
}

/* False: a row of the data table with this length can be deleted without being read. */
static inline bool shard_marks_need_row(const struct shard_marks *m, size_t stored_n)
{
    return m->bodies && (m->n > 0 || stored_n == VALUE_HEAD + REFERENCE_SIZE);
}
