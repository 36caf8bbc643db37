/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sort.h - records in memory, sorted by partition and key without moving them.
 *
 * Record bytes lie in one bounded buffer; what is sorted is an array of 16-byte items that carry
 * the next 8 bytes of the key as a number (a radix sort, most steps of which never touch the
 * record). Keys are compared as bytes, a shorter prefix first; records of equal key keep the order
 * in which they were added. One thread.
 */
#pragma once

#include "mr/base/record.h"

struct sort_item {
    uint64_t chunk; /* 8 bytes of the key, big endian, zero padded */
    uint32_t ref;   /* where in the buffer */
    uint32_t partition;
};

/* What an item takes, with its place while it is sorted. */
#define SORT_ITEM_ROOM (2 * sizeof(struct sort_item))

struct sort_buffer {
    uint8_t *base;
    size_t used, cap, budget;
    size_t room; /* for records, if they are many */
    struct sort_item *items, *spare;
    size_t n_items, items_cap, spare_cap; /* caps: bytes */
};

/* budget: bytes of records and items together; a single record may exceed it in an empty buffer. */
void sort_init(struct sort_buffer *s, size_t budget);
void sort_finish(struct sort_buffer *s);
void sort_clear(struct sort_buffer *s); /* keeps the memory */

/* False: no room; write a run (sort, iterate, clear) and add again. */
NODISCARD bool sort_add(struct sort_buffer *s, uint32_t partition, const struct record *r);
/* As sort_add; *ret_ref names the record until sort_clear: its value can be changed in place. */
NODISCARD bool sort_add_ref(struct sort_buffer *s, uint32_t partition, const struct record *r,
                            uint32_t *ret_ref);
void sort_run(struct sort_buffer *s);

/*
 * A record in the buffer: u32 key length, u32 value length + 1 (0: no value), key, value; the next
 * one begins at a multiple of 4. Integers are the machine's own.
 */
#define SORT_HEAD    8
#define SORT_PADDING 64 /* bytes of the buffer after its last record */

static inline uint32_t sort_load32(const uint8_t *p)
{
    uint32_t v;
    memcpy(&v, p, 4);
    return v;
}

/* Borrowed until sort_clear or the next sort_add. */
static inline struct record sort_record(const struct sort_buffer *s, uint32_t ref)
{
    const uint8_t *p = s->base + ref;
    uint32_t k = sort_load32(p), v = sort_load32(p + 4);
    return (struct record){
        .key = {p + SORT_HEAD, k},
        .value = {p + SORT_HEAD + k, v ? v - 1 : 0},
        .has_value = v != 0,
    };
}

/* Sorted records lie anywhere: to have the next ones fetched early halves the time to go through them. */
#define SORT_AHEAD 12
static inline __attribute__((always_inline)) void
sort_prefetch(const struct sort_buffer *s, const struct sort_item *v, size_t i, size_t n)
{
    if (i + SORT_AHEAD < n) { /* most records reach into a second cache line */
        __builtin_prefetch(s->base + v[i + SORT_AHEAD].ref);
        __builtin_prefetch(s->base + v[i + SORT_AHEAD].ref + SORT_PADDING);
    }
}

/* The value's bytes of a record, to be changed in place. */
static inline uint8_t *sort_value(struct sort_buffer *s, uint32_t ref)
{
    return s->base + ref + SORT_HEAD + sort_load32(s->base + ref);
}
