/* SPDX-License-Identifier: Apache-2.0 */
/*
 * buffer.h - bytes written to a file but not yet to the cluster. Pure.
 *
 * A sorted list of extents: none crosses a block's border, none overlaps or touches another of the
 * same block. So a sequential writer has one extent per block, which grows, and a flush turns each
 * extent into one write. Zero-initialised is empty. Not thread safe.
 */
#pragma once

#include "fs/volume.h"

struct extent {
    uint64_t off;
    uint32_t len, cap; /* bytes used and allocated */
    uint8_t *data;
};

/* A write that returns only when its data is stored. Ready when zeroed. */
struct write_waiter {
    unsigned pending; /* its entries in the lists of buffers */
    int error;        /* of the first of those buffers that was not stored */
};

struct settable {
    uint32_t uid, gid;
    uint64_t atime, mtime;
};

/* Changes of a new file's owners and times that are stored with its data (pending_attrs.c). */
struct pending_attrs {
    bool any;
    bool sets_mtime;        /* and no write has followed */
    struct settable base;   /* as stored when the changes were made */
    uint64_t base_ctime;
    struct settable wanted;
};

struct buffer {
    GArray *extents; /* struct extent; NULL: empty */
    uint64_t bytes;  /* memory held: what the limits count */
    bool tail;       /* appended: offsets count from the file's end, wherever that will be */
    bool plain;      /* somebody unprivileged wrote some of it: suid and sgid go */
    bool acknowledged; /* a program was told that some of it is written */
    bool only_awaited_pages; /* it holds only pages of mappings, whose WRITEs are still unanswered */
    bool touch;      /* the file's change time is to be set */
    bool indivisible; /* it holds a write that several transactions could tear */
    struct pending_attrs attrs; /* a buffer that has any is never merged with another */
    GPtrArray *waiters; /* struct write_waiter, borrowed; they move with the data. NULL: none */
};

static inline unsigned buffer_count(const struct buffer *b)
{
    return b->extents ? b->extents->len : 0;
}
static inline bool buffer_empty(const struct buffer *b) /* nothing to carry to the cluster */
{
    return buffer_count(b) == 0 && !b->touch;
}
static inline const struct extent *buffer_at(const struct buffer *b, unsigned i)
{
    return &g_array_index(b->extents, struct extent, i);
}

void buffer_write(struct buffer *b, const void *p, size_t n, uint64_t off);
/* Lays what b has of [off, off + n) over p. */
void buffer_overlay(const struct buffer *b, void *p, size_t n, uint64_t off);
bool buffer_covers(const struct buffer *b, uint64_t off, uint64_t n);
/* The first part of [off, end) that b does not have; false if it has all. */
bool buffer_gap(const struct buffer *b, uint64_t off, uint64_t end, uint64_t *ret_off,
                uint64_t *ret_end);
uint64_t buffer_end(const struct buffer *b); /* behind the last byte; 0 without any */
/* Lays `over` on b and empties it. */
void buffer_merge(struct buffer *b, struct buffer *over);
/* Whether `next` begins where b ends, and has no gap. */
bool buffer_continues(const struct buffer *b, const struct buffer *next);
/* Moves the extents of such a buffer to b without copying them. The two that meet stay apart, even in one block. */
void buffer_extend(struct buffer *b, struct buffer *next);
uint64_t buffer_drop_first(struct buffer *b, unsigned count); /* extents; returns their memory */
void buffer_add_waiter(struct buffer *b, struct write_waiter *w);
void buffer_remove_waiter(struct buffer *b, struct write_waiter *w); /* it stays pending */
/* Gives all waiters their result, as is due before buffer_finish. False: there were none. */
bool buffer_end_waiters(struct buffer *b, int error);
void buffer_finish(struct buffer *b); /* empty again, memory freed */
static inline UNUSED void buffer_finish_p(struct buffer *b)
{
    buffer_finish(b);
}
