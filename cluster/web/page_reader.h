/* SPDX-License-Identifier: Apache-2.0 */
/* page_reader.h - a source of the status page. The page calls each on a thread of its own. */
#pragma once

#include "cluster/base/text/json.h"
#include "cluster/client/client.h"

struct page_visit {
    struct client_cancel *cancel; /* fires when the page ends */
    bool watched;                 /* somebody has lately asked for this part */
    bool serving;                 /* each group in use had a quorum at the last survey */
};

/* Is a part that only viewers need to be read now? Without a quorum the reader would only wait. */
static inline bool page_visit_is_wanted(const struct page_visit *v)
{
    return v->watched && v->serving;
}

struct page_reader {
    /* Writes one object, which is not empty. False: it has not read anything now, and `j` is ignored. */
    bool (*read)(void *ctx, const struct page_visit *v, struct json *j);
    void *ctx;
};
