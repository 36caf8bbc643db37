/* SPDX-License-Identifier: Apache-2.0 */
/* loss_report.h - tells the cluster that a mount has lost changes, for `raftfsctl health`. Any thread. */
#pragma once

#include "cluster/base/err.h"

struct client;

/* Records the loss under the present session, and waits for group 0 without a limit. A repetition only renews the
 * record's time. -ERR_NO_SESSION, -ERR_NO_SPACE. */
NODISCARD int client_report_loss(struct client *c);
