/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service.h - MapReduce on one node: a worker, and the coordinator while this node leads group 0.
 *
 * Everything runs in threads of its own with blocking calls; nothing here touches the node's loop.
 * The service makes its own client and volume (again, when its session is lost). State lives in the
 * cluster's keys (schema.h), so a service may be stopped, killed or replaced at any moment.
 *
 *   mr_service_create -> start -> (lead true/false, fetch)* -> stop -> destroy
 *
 * An idle service writes nothing: workers send heartbeats only while a coordinator has jobs.
 */
#pragma once

#include <glib.h>
#include "cluster/base/codec.h"
#include "cluster/base/log.h"
#include "cluster/base/msg.h"

struct activity;
struct client;
struct job_policy;
struct mr_service;
struct local_reader;
struct volume;

struct mr_service_options {
    const char *conf; /* client.conf for this node's jobs */
    uint32_t node;
    struct local_reader *near; /* that node's replicas (base/local_read.h), borrowed; or NULL */
    struct activity *activity; /* counts what jobs read and write, borrowed; or NULL */
    const char *data;          /* directory for spills and scratch; made if absent */
    unsigned slots;            /* attempts at once; 0: one per core */
    const char *job_user;      /* runs root's jobs; NULL: "nobody" */
    unsigned min_uid; /* users below, but for root, run no jobs here if we are root; 0: all may */
    const char *task_path; /* the raftfs-task program */
    uint64_t cluster;      /* whose mounts confined commands see; 0: none */
    bool private_store;    /* The jobs of our own user are not confined. */
    /* Files and directories that are hidden from confined commands: without symbolic links, ended by NULL,
     * and borrowed; or NULL. */
    const char *const *secrets;
    void (*log)(void *ctx, enum log_level level,
                const char *text); /* from any thread; may be NULL */
    /* Tests: how a section is fetched from another node. NULL: client_ask_node. 0 and a reply body
     * in *reply, or an error. */
    int (*fetch)(void *ctx, uint32_t node, const struct msg_fetch *m, struct enc *reply);
    /* This node is drained: it shall begin no more tasks. From any thread; NULL: it never is. */
    bool (*drained)(void *ctx, uint32_t node);
    /* Who may run jobs (base/settings.h); false: that is not known yet. From any thread; NULL: all may. */
    bool (*policy)(void *ctx, struct job_policy *ret);
    /* On the leader: the feature level is not about to rise. From any thread; NULL: it never is. */
    bool (*level_stays)(void *ctx);
    void *ctx;
    unsigned tick_ms;  /* heartbeat; 0: 500 */
    unsigned lease_ms; /* a worker silent for so long is lost; 0: 5000 */
};

/* What mr_service_create demands of task_path and job_user. It changes nothing. */
NODISCARD int mr_service_check(const struct mr_service_options *o, struct errmsg *msg);
/* Copies the options. -ERR_CONFIG, -ERR_IO with msg. */
NODISCARD int mr_service_create(const struct mr_service_options *o, struct mr_service **ret,
                                struct errmsg *msg);
/* Starts the worker thread. It waits for the cluster by itself. */
NODISCARD int mr_service_start(struct mr_service *s, struct errmsg *msg);
/* This node gained or lost leadership of group 0: starts or ends the coordinator. Returns when
 * its thread has started or ended. Any thread, also while stop runs. */
void mr_service_lead(struct mr_service *s, bool leading);
/* Answers a shuffle FETCH: the body of a FETCH_REPLY into reply. Any thread; reads a file. */
void mr_service_fetch(struct mr_service *s, const struct msg_fetch *m, struct enc *reply);
/* For monitoring: any thread, at any time, and nobody waits. */
struct mr_figures {
    unsigned slots;   /* attempts at once */
    unsigned running; /* attempts, here */
    uint64_t started; /* the same, since the service was made */
    unsigned jobs;    /* that are not over, in the cluster; 0 if no coordinator runs here */
};
void mr_service_get_figures(const struct mr_service *s, struct mr_figures *ret);
/* Whether this node can confine commands, as its start has found out. */
enum mr_confinement {
    MR_CONFINES,
    MR_IN_CONTAINER,   /* Root in a container that may not make mounts. Commands see all that it sees. */
    MR_CANNOT_CONFINE, /* Commands fail, unless `job-access` is `all`. */
};
/* *ret_cause lives as long as s, and explains the last two. Any thread. */
enum mr_confinement mr_service_confinement(const struct mr_service *s, const char **ret_cause);
/* The result of an incremental job. */
struct mr_result {
    char job[128];
    uint64_t verified_ns; /* when it was last known to match its input */
    bool failed;          /* the last update has */
};
/* Of struct mr_result; g_array_unref. Empty if no coordinator runs here. Any thread. */
GArray *mr_service_results(struct mr_service *s);
/* Ends all attempts and threads. */
void mr_service_stop(struct mr_service *s);
void mr_service_destroy(struct mr_service *s);
