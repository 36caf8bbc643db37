/* SPDX-License-Identifier: Apache-2.0 */
/* web_service.h - what a raftfsd serves for browsers and for monitoring, where its configuration says so. */
#pragma once

#include "cluster/raftfsd/daemon_conf.h"
#include "cluster/raftfsd/job_service.h"
#include "cluster/raftfsd/metrics.h"

struct web_service;

/* conf_path: absolute; the status page needs it as a client of the cluster. The others are borrowed. */
NODISCARD int web_service_start(const struct daemon_conf *conf, const char *conf_path,
                                const struct node *node, struct job_service *jobs,
                                struct metrics *metrics, struct web_service **ret,
                                struct errmsg *msg);
/* Before the job service stops. It may wait for some seconds. NULL is fine. */
void web_service_stop(struct web_service *p);
