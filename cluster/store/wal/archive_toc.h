/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archive_toc.h - the archive's table of contents (TOC), in the file `wal/catalog`: what the archived
 * segments hold, so that a start reads none of them. Pure.
 *
 * It is a row of items, one for each segment. All numbers are little-endian.
 *
 *   item:  u32 bytes of the body, u32 CRC32C of the body, body
 *   body:  u32 version, u64 seq, size, first_number, next_seq, next_number, sides, spans to the end
 *   sides: nothing in version 1. Version 2 is for a segment that has some: u32 count, and for each
 *          u64 file, u32 gid, u64 first, last, bytes
 *   span:  u32 gid, u64 first, last, term, prev_term, offset, bytes
 *
 * The TOC ends before the first item that is not valid. Nothing depends on it but the speed with
 * which another member catches up.
 */
#pragma once

#include "cluster/store/wal/log_index.h"
#include "cluster/store/wal/segment.h"

#define TOC_NAME "catalog"

struct toc_item {
    uint64_t seq, size, first_number; /* of the segment, and of its first batch */
    uint64_t next_seq, next_number;   /* the same of the segment that followed it in the log */
    struct bytes sides, spans;        /* of one that was read: in the file's bytes */
};

/* Appends an item, with the spans that the index has in its segment. `sides` are the segment's, or
 * NULL. */
void toc_put(struct enc *e, const struct toc_item *item, const GArray *sides,
             const struct log_index *x);
/* Takes the first item off *rest. False: the TOC ends here. */
bool toc_next(struct bytes *rest, struct toc_item *ret);
/* Adds the spans of an item that toc_next gave. Items must come in the order of their seq. */
void toc_add_spans(const struct toc_item *item, struct log_index *x);
void toc_add_sides(const struct toc_item *item, struct segment *s);
