/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guest_service.h - the files of guests (fs/guest/guest.h), beside the node in a raftfsd.
 *
 * The first guest brings a client of the cluster with a volume, which all guests here share; the last
 * one takes them along. A request waits in a line of its certificate (fair_pool.h). One that was not
 * carried out is answered by BUSY, or STOPPED once this node ends: then another node may be asked.
 * A node that is drained or ends tells its guests to move their open files to another one.
 */
#pragma once

#include "cluster/raftfsd/daemon_conf.h"
#include "cluster/raftfsd/host_uv.h"

struct collector;
struct guest_service;

/* conf_path: absolute; the service is a client with it. The others are borrowed. */
struct guest_service *guest_service_create(const struct daemon_conf *conf, const char *conf_path,
                                           struct host *host, struct node *node,
                                           struct collector *collector);
/* node_env.on_other, on the loop's thread; false: the message is not for this service. */
bool guest_service_serve(struct guest_service *s, struct net_conn *c, const struct net_peer *from,
                         unsigned type, uint64_t id, struct bytes body);
/* Adds guests_locking to a status, unless it is 0. That is the number of mounts that have kept a file locked for a
 * second or more; a restart would end those locks, because they cannot move. s may be NULL. */
void guest_service_counters(const struct guest_service *s, struct counter_list *list);
/* On another thread while the loop goes on, because what was written may go to the cluster through this
 * very node. When it returns no thread of the service is left; requests are still refused. While guests are
 * moving their locks it postpones the limit of host_stop_within, by at most 20 s. */
void guest_service_stop(struct guest_service *s);
/* Stopped, and the loop has ended. NULL is fine. */
void guest_service_destroy(struct guest_service *s);
