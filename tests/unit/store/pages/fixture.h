/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fixture.h - a page store, in memory or on RocksDB, beside the bytes that its values should have.
 *
 * Values have numbers, and writes draw their bytes. All calls fail the test on an error, unless they
 * return one.
 */
#pragma once

#include "cluster/store/pages/impl.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/store_mem.h"
#include "tests/lib/t.h"

#define FILE_PAGES  64u /* as in store_mem */
#define FILE_BYTES  (FILE_PAGES * PAGE_BYTES)
#define BLOCK_PAGES 16u
#define BLOCK       (BLOCK_PAGES * PAGE_BYTES)
#define FILE_BLOCKS (FILE_PAGES / BLOCK_PAGES)
#define VALUES      512u

struct fixture {
    struct store *store;
    const char *dir;
    struct store_mem_disk *disk; /* NULL: it is on RocksDB */
    struct store_files *fs;      /* a test may replace its functions */
    struct store_files posix;
    bool has_threads;
    struct rng rng;
    struct arena arena;
    struct bytes expected[VALUES]; /* p NULL: absent. Owned; see keep() */
};

struct fixture *fixture_create(void);
struct fixture *fixture_create_rocks(const char *dir, bool has_threads);
void fixture_destroy(struct fixture *f); /* audits the store first, if it is open */
DEFINE_CLEANUP(struct fixture *, fixture_destroy)
/* NOLINTNEXTLINE(bugprone-macro-parentheses): it declares f */
#define FIXTURE(f) CLEANUP(fixture_destroy) struct fixture *f = fixture_create()

struct bytes key_of(unsigned value); /* editable; lives for ever */
struct bytes draw_bytes(struct fixture *f, struct arena *a, size_t n);
struct bytes keep(struct fixture *f, unsigned value); /* what it should be now, in the arena */
void expect(struct fixture *f, unsigned value, struct bytes bytes);
/* What these patches make of `old`. */
struct bytes patched(struct bytes old, const struct store_patch *patches, struct arena *a);

/* --- writing ---------------------------------------------------------------------------------- */

#define NOTHING UINT_MAX /* as `from` */
int try_edit(struct fixture *f, unsigned value, unsigned from, struct store_patch *patches);
void write_at(struct fixture *f, unsigned value, uint32_t off, uint32_t n);
void write_blocks(struct fixture *f, unsigned first, unsigned n);
void copy_value(struct fixture *f, unsigned value, unsigned from);
void put_value(struct fixture *f, unsigned value, size_t n);
void delete_value(struct fixture *f, unsigned value);
int try_flush(struct fixture *f);
void collect(struct fixture *f);     /* as often as it takes for all its timers to end */
void close_store(struct fixture *f); /* in memory, that is a power loss */
int try_open(struct fixture *f, struct errmsg *msg);
void reopen(struct fixture *f);

/* --- looking ---------------------------------------------------------------------------------- */

int read_error(struct fixture *f, struct store_view *view, unsigned value);
int page_error(struct fixture *f, unsigned value, unsigned page); /* 0: it has the right bytes */
void assert_bytes(struct bytes got, struct bytes want);
void assert_shows(struct store *s, struct store_view *view, unsigned value, struct bytes want);
void assert_values(struct fixture *f, struct store *s); /* all, by key and by iterator */
void assert_audit(struct store *s);
GArray *page_files(struct fixture *f, const char *dir); /* struct listed_file */
unsigned count_files(struct fixture *f);
uint64_t files_bytes(struct fixture *f);

struct location {
    const char *path; /* NULL: the page has no place */
    uint64_t offset;
};
struct location locate(struct fixture *f, unsigned value, unsigned page);
bool file_exists(struct fixture *f, const char *path);

/* --- damage, in memory, of pages that are flushed --------------------------------------------- */

void flip(struct fixture *f, unsigned value, unsigned page);
void set_readable(struct fixture *f, struct location at, bool readable);
uint64_t serial_of(struct fixture *f, unsigned value); /* 0: it is not on the list */
/* A copy of all pages of `bytes`. */
struct value_copy copy_of(struct bytes key, struct bytes bytes, uint64_t serial, struct arena *a);
void repair(struct fixture *f, unsigned value, struct bytes bytes, uint64_t serial);
