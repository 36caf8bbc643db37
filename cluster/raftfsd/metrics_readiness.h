/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_readiness.h - the metrics of replicas that count for a majority, or do not
 * (cluster/node/replica/readiness.h). Pure. */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/http/exposition.h"

void metrics_write_readiness(const struct msg_readiness_reply *r, struct exposition *e);
