/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_page.h - the status page of a cluster: `/`, and its documents.
 *
 *   /status.json /health.json   as `raftfsctl status --json` and `health --json` print them
 *   /history.json               the last hour (load_samples.h)
 *   /mounts.json /jobs.json     mount_overview.h, mr/jobs/overview.h
 *   /page.json                  all these and the fullest quotas, for the script
 *
 * A document is null while it is unknown. Else it has `age_ms`, the time since its reading began.
 *
 * Each part is read by its own thread, so one that waits holds up no other: every few seconds while somebody
 * watches it, else every 10 s or not at all. Any number of viewers cost the cluster no more than one, and none of
 * them waits for it.
 */
#pragma once

#include "cluster/http/http.h"
#include "cluster/web/page_reader.h"

struct page;

enum page_part { PAGE_SURVEY, PAGE_MOUNTS, PAGE_JOBS, PAGE_QUOTAS, PAGE_PARTS };

struct page_options {
    struct client *client; /* borrowed */
    uint32_t node;         /* this one */
    const char *data_dir;  /* the last hour is saved there, in the file `history` */
    struct page_reader jobs, quotas;
};

/* Adds the pages to `h`, which must end first, and begins to ask. */
NODISCARD int page_create(const struct page_options *o, struct http *h, struct page **ret,
                          struct errmsg *msg);
/* Waits for the questions under way, some seconds at most. */
void page_destroy(struct page *p);
/* Somebody has asked for this part by another way than the documents. Any thread. */
void page_watch(struct page *p, enum page_part part);
