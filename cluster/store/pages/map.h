/* SPDX-License-Identifier: Apache-2.0 */
/*
 * map.h - the map of a value: where its pages are. Pure.
 *
 *   le32 size
 *   for each page       le64 checksum of its PAGE_BYTES, which are zeros beyond the value's end
 *   for each run        le64 file, le32 first page in it, u8 pages less one; until all are covered
 *   if any page is bad  u8 n and the n bytes of `base`; then for each bad page, in order:
 *                       u8 its number, u8 1 if a struct page_writes follows, else 0
 */
#pragma once

#include "cluster/store/pages/damage.h"

struct page_place {
    uint64_t file; /* 0: none. The page is bad then, and its old contents are those of `base` */
    uint32_t page;
};

static inline bool page_place_equal(struct page_place a, struct page_place b)
{
    return a.file == b.file && a.page == b.page;
}

/* What was written to a page since it went bad. */
struct page_writes {
    uint8_t known[PAGE_BYTES / 8]; /* a bit for each byte */
    uint8_t bytes[PAGE_BYTES];
};

struct page {
    /* Of a bad page, these two are as they were before `writes`. */
    struct page_place place;
    uint64_t checksum;
    bool is_bad;
    const struct page_writes *writes; /* NULL: none */

    /* Not stored. New contents, which get a place and a checksum when the batch is written. */
    const uint8_t *contents;
    bool owns_contents; /* they are in the batch's arena, and may be changed */
};

struct page_map {
    uint32_t size; /* of the value: 1 to VALUE_MAX */
    struct page *pages;
    struct bytes
        base; /* the key of a plain value that was unreadable when this one was made of it */
};

static inline unsigned pages_for(size_t size)
{
    return (unsigned)((size + PAGE_BYTES - 1) / PAGE_BYTES);
}

/* 64 bits, and no CRC32C: it also identifies the contents for a repair, and all pages that end with
 * a CRC32C of their own, as those of databases and file systems do, have the same one. */
uint64_t page_checksum(const uint8_t *contents);

/* *ret borrows from `row`, and has its pages in the arena. -ERR_CORRUPT. */
NODISCARD int page_map_decode(struct bytes row, struct arena *a, struct page_map *ret);
/* No page may have `contents`. `base` is left out if no page needs it. */
struct bytes page_map_encode(const struct page_map *m, struct arena *a);

/* How many pages from `first` on, and before `end`, lie one behind the other in one file. */
unsigned page_map_run(const struct page_map *m, unsigned first, unsigned end);
unsigned page_map_count_runs(const struct page_map *m);
bool page_map_needs_base(const struct page_map *m);
struct page_set page_map_bad(const struct page_map *m);

void page_writes_add(struct page_writes *w, unsigned off, struct bytes data);
bool page_writes_cover_all(const struct page_writes *w);
void page_writes_apply(const struct page_writes *w, uint8_t *contents);
