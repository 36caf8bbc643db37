/* SPDX-License-Identifier: Apache-2.0 */
/* id_list.h - ranges of user or group IDs as text: "100,1000-1999". Pure. */
#pragma once

#include "cluster/base/err.h"
#include "cluster/base/id_ranges.h"

struct id_list {
    char text[ID_RANGES_MAX * sizeof("4294967294-4294967294")];
};

/* Adds the IDs of `text` to *r, whose ranges stay sorted and apart, so that equal sets have equal texts.
 * -ERR_CONFIG: it is no such list, names root or only nobody, or needs too many ranges. */
NODISCARD int id_list_add(struct id_ranges *r, const char *text, struct errmsg *msg);
struct id_list id_list_of(const struct id_ranges *r);
