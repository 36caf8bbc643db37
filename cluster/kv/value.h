/* SPDX-License-Identifier: Apache-2.0 */
/*
 * value.h - the format of clients' values, in the data table and in history. Pure.
 *
 *   inline value   u8 VALUE_INLINE, le64 version, the bytes
 *   value apart    u8 VALUE_APART, le64 version, a *reference*: le32 size, the name of its body
 *   history row    for each old value: le64 died, le32 n, the n bytes of a value as above
 *
 * An old value was the key's from its own version up to, but not including, version `died`.
 */
#pragma once

#include "cluster/kv/layout.h"
#include "cluster/store/state/store.h"

/* In a shard that stores bodies, a value of this size is one. It is also the size from which RocksDB
 * keeps a row in a blob file. Part of the format, like the next. */
#define BODY_MIN KIB(16)
/* A larger value becomes a body when it goes to history, whose rows are rewritten as a whole. */
#define HISTORY_INLINE_MAX 256
#define REFERENCE_SIZE     (4 + BODY_NAME)
#define VERSION_LOST       0 /* of an old value that was given up (lost_inline.h) */

static_assert(TABLE_BODY == STORE_EDITABLE_TAG && 3 + BODY_NAME == STORE_EDITABLE_SIZE,
              "the store can edit bodies");

struct value {
    uint64_t version;
    bool apart;
    struct bytes data; /* the bytes, or the reference; borrowed */
};

struct old_value {
    struct value value;
    uint64_t died;
    struct bytes encoded; /* its part of the row */
};

NODISCARD int value_decode(struct bytes stored, struct value *ret); /* -ERR_CORRUPT */
/* Fills VALUE_HEAD + v->data.n bytes. */
void value_encode(uint8_t *p, const struct value *v);
/* A value with a new reference, in the arena. */
struct value value_apart(struct arena *a, uint64_t version, size_t size, struct bytes name);

static inline size_t value_size(const struct value *v)
{
    return v->apart ? get_le32(v->data.p) : v->data.n;
}

static inline struct bytes value_body_name(const struct value *v)
{
    return bytes_of(v->data.p + 4, BODY_NAME);
}

/* What the value has of `len` bytes from `off` on. */
struct store_part value_part(const struct value *v, uint64_t off, uint64_t len);

/* Checks the result of a read of `size` bytes that a body must have: -ERR_CORRUPT if it has not. */
NODISCARD int value_check_body(size_t size, int err, const struct bytes *body);

/* Takes the first old value off a history row. 1; 0: the row is empty; -ERR_CORRUPT. */
NODISCARD int old_value_next(struct bytes *row, struct old_value *ret);
struct bytes old_value_encode(struct arena *a, const struct value *v, uint64_t died);
/* What it counts for in kv_history_bytes; never 0. */
uint64_t old_value_bytes(const struct value *v);

static inline bool old_value_is_at(const struct old_value *old, uint64_t counter)
{
    return old->value.version <= counter && counter < old->died;
}
