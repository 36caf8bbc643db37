/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_network.h - the network namespaces of the jobs on this node. Thread-safe.
 *
 * Each has only a loopback. A job's tasks share one, because it takes long to create and to destroy.
 */
#pragma once

#include "mr/schema.h"
#include "mr/service/worker/fork_server.h"

struct job_network;
struct job_networks;

struct job_networks *job_networks_create(void);
void job_networks_destroy(struct job_networks *all);
/* A reference to the network of this stage of a run, which is created if need be. Errors as of ask.h. */
NODISCARD int job_networks_get(struct job_networks *all, struct fork_server *server,
                               const char *job, const struct job_record *run,
                               struct job_network **ret, struct errmsg *msg);
/* Forgets those of the jobs that the inbox does not list. */
void job_networks_sweep(struct job_networks *all, const struct inbox_record *inbox);

/* One that belongs to no job. */
NODISCARD int job_network_create(struct fork_server *server, struct job_network **ret,
                                 struct errmsg *msg);
void job_network_unref(struct job_network *n);
int job_network_fd(const struct job_network *n);
/* Has a process tried to reach another machine, or a service that only the node's loopback could have? */
bool job_network_was_missed(const struct job_network *n);
