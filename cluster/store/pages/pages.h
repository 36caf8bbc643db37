/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pages.h - the page store: a store (state/store.h) that keeps edited values in page files, and all
 * else in the table store below it. README.md has the design.
 *
 * Callers see keys and values only. Where the pages of a value lie, and whether it has any, differs
 * between replicas and changes at any time.
 */
#pragma once

#include "cluster/store/state/files.h"
#include "cluster/store/state/store.h"

#define PAGE_FILE_SUFFIX ".pages"

struct pages_config {
    struct store_files *files;
    const char *dir; /* of the table store; copied */
    bool read_only;
    bool has_threads;     /* false: the calls that cause work also do it */
    uint64_t descriptors; /* how many files the process may have open */
    uint32_t file_pages;  /* for tests: the size of a page file; 0: by the store's size */
};

/* Takes `tables`, and closes it also on failure. Changes no file. A page file that is absent or short
 * costs only its pages (file_check.h). Errors have a text. */
NODISCARD int pages_open(struct store *tables, const struct pages_config *config,
                         struct store **ret, struct errmsg *msg);

/* Pages in memory that are also, durably, in a file that is only appended to. */
struct page_offer {
    const uint8_t *contents;
    uint32_t n;
    const char *path; /* of the file; copied */
    uint64_t file;    /* its id: unique in the cluster, with FOREIGN_FILE_BIT */
    uint32_t page;    /* the first one's number in it */
};
#define FOREIGN_FILE_BIT (UINT64_C(1) << 63)

/* Until the offers are withdrawn, a patch whose data is this very memory may take those pages by a hard
 * link to the file, instead of a copy. No page may be in two patches. The owner's thread. */
void pages_offer(struct pages *p, const struct page_offer *o);
void pages_withdraw_offers(struct pages *p);
uint64_t pages_count_taken(struct pages *p); /* offered pages, since the opening */

/* Overwrites are outrunning garbage collection: take no writes of pages for now. If they go on all
 * the same, the store soon is_behind. Cheap enough for each request. */
bool pages_collector_lags(struct pages *p);
/* The last pass could have freed space, but lacked the little room that it needs to begin. */
bool pages_collector_is_starved(struct pages *p);
/* The store's first error of a write or flush, also of the collector's; or 0. */
int pages_error(struct pages *p);

/* For tests. Changes pages_config.file_pages. */
void pages_set_file_pages(struct pages *p, uint32_t n);
