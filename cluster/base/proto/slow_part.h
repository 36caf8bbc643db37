/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_part.h - the parts of a node that can be much slower than those of the others, for logs, NODE_STATUS and
 * health. cluster/node/slow/ decides that one is. Pure.
 */
#pragma once

#include "cluster/base/msg.h"

/* A part is slow if that of most other nodes is so many times better. */
#define SLOW_FACTOR UINT64_C(4)

/* The numbers are sent. Each comment gives the unit of the part's figures. */
enum slow_part {
    SLOW_DISK,  /* microseconds for a write of the log */
    SLOW_READS, /* microseconds for a read */
    SLOW_LINK,  /* bytes a second */
    LOSSY_LINK, /* lost packets of a thousand */
    SLOW_PARTS
};
#define SLOW_DISK_PARTS (1U << SLOW_DISK | 1U << SLOW_READS)
#define SLOW_LINK_PARTS (1U << SLOW_LINK | 1U << LOSSY_LINK)

const char *slow_part_name(enum slow_part part); /* "slow_disk" */
/* Both figures, and what to check. v->part is below SLOW_PARTS. The caller frees the text. */
char *slow_verdict_text(const struct slow_verdict *v);
