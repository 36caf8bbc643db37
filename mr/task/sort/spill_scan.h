/* SPDX-License-Identifier: Apache-2.0 */
/* spill_scan.h - reads all records of a spill file, one partition after the other. */
#pragma once

#include "mr/base/spill.h"

struct spill_scan {
    int fd;
    struct spill_index index;
    uint32_t partition; /* the next one */
    struct spill_reader reader;
};

NODISCARD int spill_scan_init(struct spill_scan *s, int fd);
void spill_scan_finish(struct spill_scan *s);
/* As spill_next. */
NODISCARD int spill_scan_next(struct spill_scan *s, struct record *ret);
