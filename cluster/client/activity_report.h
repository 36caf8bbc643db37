/* SPDX-License-Identifier: Apache-2.0 */
/* activity_report.h - delivers a mount's report (cluster/activity/README.md) to group 0's leader. Any thread. */
#pragma once

#include "cluster/client/client.h"

/* It may arrive more than once. deadline_ns: by clock_mono_ns. cancel may be NULL.
 * -ERR_TIMEOUT, -ERR_CANCELED. A report that the leader refuses for good counts as delivered. */
NODISCARD int client_report_activity(struct client *c, const struct msg_activity_report *m,
                                     uint64_t deadline_ns, struct client_cancel *cancel);
