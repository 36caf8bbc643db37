/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_service.h - runs mr/'s service beside the node in a raftfsd.
 *
 * All but job_service_stop is called on the loop's thread. The service has threads of its own; they
 * come back to the loop with host_post and answer requests there with node_answer.
 */
#pragma once

#include "cluster/raftfsd/daemon_conf.h"
#include "cluster/raftfsd/host_uv.h"

struct activity;
struct job_service;
struct exposition;

/* What a start demands of the configuration and the installation. It changes nothing. */
NODISCARD int job_service_check(const struct daemon_conf *conf, struct errmsg *msg);
/* The node must exist, and must not run yet. conf_path must be absolute; the service needs it as a
 * client of the cluster. On failure msg gets one line. */
NODISCARD int job_service_start(const struct daemon_conf *conf, const char *conf_path,
                                struct host *host, struct node *node, struct activity *activity,
                                struct job_service **ret, struct errmsg *msg);
/* node_env.on_lead */
void job_service_lead(struct job_service *s, uint32_t gid, bool leading);
/* node_env.on_other; false: the message is not for this service. */
bool job_service_serve(struct job_service *s, struct net_conn *c, unsigned type, uint64_t id,
                       struct bytes body);
/* node_env.more_counters: the results of incremental jobs, for cluster/survey/health/health_jobs.h. */
void job_service_counters(const struct job_service *s, struct counter_list *list);
bool job_service_leads(struct job_service *s); /* this node leads group 0; any thread */
/* Jobs and tasks for Prometheus (cluster/http/exposition.h). Any thread. */
void job_service_expose(const struct job_service *s, struct exposition *e);
/* The last call. It comes on another thread while the loop goes on, because the service may have to
 * reach the cluster through this very node. When it returns, no thread of the service is left, but
 * functions that it has posted may run later, as long as the node exists. NULL is fine. */
void job_service_stop(struct job_service *s);
