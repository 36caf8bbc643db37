/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_meter.h - shows on a terminal how far a backup or its restoring is. Standard error, for the
 * backup itself may go to standard output; without a terminal nothing, so that cron has nothing to send.
 */
#pragma once

#include "cluster/base/defs.h"

struct backup_meter {
    bool shown;
    uint64_t began_ns, told_ns;
    /* When the first bytes were seen. A restore that resumes passes the shards before faster. */
    uint64_t first_ns;
    unsigned first_shard;
};

void backup_meter_begin(struct backup_meter *m);
void backup_meter_show(struct backup_meter *m, unsigned shard, unsigned shards, uint64_t bytes,
                       const char *note); /* note: instead of how far it is; or NULL */
void backup_meter_end(const struct backup_meter *m);
/* "1.2 GB in 8.1 s, 148 MB/s" */
void backup_speed(const struct backup_meter *m, uint64_t bytes, GString *out);

/* --rate: bytes a second as 500K, 50M or 1G; NULL: 0. False: it was told what is wrong. */
bool backup_rate(const char *text, uint64_t *ret);
