/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cell.h - one column of a partial result (partial.h), and its encoding. Pure.
 *
 *     u8 kind, u8 places, le128 digits [, le64 count]    CELL_NUMBER, as in aggregate.h
 *     u8 kind, 0xff, as many zeros                       CELL_EMPTY
 *     u8 kind, 0xfe, le64 count, le32 length, text       CELL_BIG
 *     u8 kind, type, le128 order, le32 length, text      the other types
 */
#pragma once

#include "cluster/base/codec.h"
#include "mr/task/builtin/aggregate.h"

enum cell_type {
    CELL_NUMBER,
    CELL_CONFLICT = 0xfb, /* values of different types have met; the text shows two of them */
    CELL_TIME = 0xfc,     /* of day */
    CELL_DATE = 0xfd,     /* perhaps with a time */
    CELL_BIG = 0xfe,      /* a number of big_decimal.h */
    CELL_EMPTY = 0xff,    /* no value so far: SQL's NULL */
};

struct cell {
    struct aggregate a; /* the digits of a date or time are its attoseconds (iso_time.h) */
    enum cell_type type;
    struct bytes text; /* borrowed */
};

/* Appends the cell. only: there is no other one, so an integer sum has its short form. */
void cell_put(struct enc *e, const struct cell *c, bool only);
/* Removes the first cell from *p. -ERR_CORRUPT */
NODISCARD int cell_take(struct bytes *p, struct cell *ret);

/* The same as cell_put for one value that is a number, among other cells. */
static inline void cell_put_number(struct enc *e, enum aggregate_kind kind, const struct decimal *d)
{
    uint8_t *p = enc_room(e, AGGREGATE_BYTES);
    e->n -= AGGREGATE_BYTES - aggregate_full_size(kind);
    aggregate_store(p, kind, *d);
    put_le64(p + AGGREGATE_COUNT_AT, 1);
}
