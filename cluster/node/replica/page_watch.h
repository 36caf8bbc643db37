/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_watch.h - has a replica's page files checked (store/pages/file_check.h), so that the repair of
 * a lost file waits for no reader and no scrub. A reader thread does the work.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* Starts as {0}. */
struct page_watch {
    struct store_job job;
    struct group *group; /* NULL: no job is under way */
    struct pages *store;
    uint64_t listed_at, retry_at; /* ticks */
    bool lists;
    int err;
    struct errmsg note;
};

/* Begins the next job if one is due. The replica's store is open. */
void page_watch_tick(struct page_watch *w, struct group *g);
/* Before the store is closed: waits for the job. */
void page_watch_finish(struct page_watch *w);
