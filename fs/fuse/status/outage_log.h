/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outage_log.h - a thread that probes the cluster, and logs when it is unreachable, why, and when it is back.
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/base/err.h"

struct outage_log;

/* Returns within `ms`. 0: the cluster is reachable; otherwise msg says why not. */
typedef int outage_probe_fn(void *ctx, unsigned ms, struct errmsg *msg);
/* every_ms: the interval between probes while the cluster is reachable. */
NODISCARD int outage_log_create(outage_probe_fn *probe, void *ctx, unsigned every_ms,
                                struct outage_log **ret);
void outage_log_destroy(struct outage_log *r); /* takes up to a second; accepts NULL */
/* How long the current outage has lasted; 0: there is none. Any thread. */
uint64_t outage_log_duration_ns(const struct outage_log *r);
