/* SPDX-License-Identifier: Apache-2.0 */
/*
 * activity_service.h - connects a collector (cluster/activity/README.md) to the node: to its requests, its jobs,
 * and the setting removed-keep. On the loop's thread.
 */
#pragma once

#include "cluster/raftfsd/daemon_conf.h"
#include "cluster/raftfsd/host_uv.h"

struct activity_service;

/* The arguments are borrowed. */
NODISCARD int activity_service_create(const struct daemon_conf *conf, struct host *host,
                                      struct node *node, struct activity_service **ret,
                                      struct errmsg *msg);
/* After guests, jobs and the loop have ended. Accepts NULL. */
void activity_service_destroy(struct activity_service *s);

struct collector *activity_service_collector(const struct activity_service *s); /* for guests */
struct activity *activity_service_jobs(const struct activity_service *s);

/* node_env.on_other; false: the message is not for this service. */
bool activity_service_serve(struct activity_service *s, struct net_conn *c,
                            const struct net_peer *from, unsigned type, uint64_t id,
                            struct bytes body);
