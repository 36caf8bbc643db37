/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_page.h - the status page of a cluster: `/`, and what its script asks for.
 *
 *   /status.json /health.json   as `raftfsctl status --json` and `health --json` print them
 *   /sessions.json /jobs.json   who is connected; the jobs, with their progress and errors
 *   /quotas.json                the directories with a quota, and their usage
 *   /known.json                 which of these three are current, rather than old or empty for
 *                               want of an answer
 *   /history.json               the last hour (load_samples.h)
 *
 * One thread asks the cluster, each 2 s while somebody looks, else each 10 s for the history. So any
 * number of people looking costs the cluster no more than one, and none of them waits for it.
 */
#pragma once

#include "cluster/base/text/json.h"
#include "cluster/http/http.h"

struct page;

struct page_options {
    const char *conf;     /* of a client of the cluster */
    const char *data_dir; /* the last hour is saved there, in the file `history` */
    /* Writes an object with the jobs in a second or so, on the page's thread. False: they are
     * unknown. */
    bool (*jobs)(void *ctx, struct json *j);
    void *ctx;
    /* The same with the quotas. It is also called while nobody looks, for the metrics. */
    void (*quotas)(void *ctx, bool watched, struct json *j);
    void *quotas_ctx;
};

/* Adds the pages to `h`, which must end first, and begins to ask. */
NODISCARD int page_create(const struct page_options *o, struct http *h, struct page **ret,
                          struct errmsg *msg);
/* Waits for a question under way, two seconds at most. */
void page_destroy(struct page *p);
