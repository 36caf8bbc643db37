/* SPDX-License-Identifier: Apache-2.0 */
/* metrics.h - the mount's figures for Prometheus, at the address of -o http=.
 * Errors are the codes of err.h. */
#pragma once

#include "fs/fuse/daemon.h"
#include "fs/fuse/status/outage_log.h"

struct metrics;

/* conf: the client's; an address that others reach needs its certificates. The daemon's client and
 * volume are there, and outage_log. */
NODISCARD int metrics_start(const char *address, const char *conf, struct daemon *d,
                            struct outage_log *outage_log, struct metrics **ret,
                            struct errmsg *msg);
void metrics_stop(struct metrics *m); /* NULL is fine */
