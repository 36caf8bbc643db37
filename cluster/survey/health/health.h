/* SPDX-License-Identifier: Apache-2.0 */
/* health.h - what is wrong with a cluster, how bad that is, and what to do about it. Pure. */
#pragma once

#include "cluster/base/member.h"
#include "cluster/survey/status_level.h"

enum health { HEALTH_WELL, HEALTH_DEGRADED, HEALTH_DOWN };
const char *health_name(enum health how);

struct finding {
    enum health how;
    const char *kind;   /* for programs: "node-down" */
    uint32_t node;      /* 0: it is about no single one */
    char *text;         /* for people, with what to do */
    const char *result; /* for programs, of a scrub or backup that ended age_s ago; or NULL */
    uint64_t age_s;
    bool awaited; /* `health --wait` does not return before it is gone */
};

struct balance_status;
struct delegation_list;
struct detours;
struct older_mounts;
struct refused_programs;

struct health_view {
    const struct status_node *nodes; /* members only */
    const char *const *errors;       /* for each node, why it does not answer; or NULL */
    unsigned n;
    const struct status_groups *groups;
    const struct status_level *level;
    uint64_t now_s;                              /* since 1970 */
    const struct msg_members_reply *members;     /* as the leader says; or empty */
    const struct msg_record_list_reply *records; /* see record_list_find; may be NULL */
    bool restoring;                              /* from a backup (base/proto/restoring.h) */
    /* The certificates of the client that asks. cert_name NULL: it has none, or a node's. */
    const char *cert_name;
    uint64_t cert_ends, authority_ends;              /* since 1970; 0: there is none */
    const struct delegation_list *delegations;       /* may be NULL */
    const struct detours *detours;                   /* may be NULL */
    const struct msg_evicted_list_reply *evicted;    /* may be NULL */
    const struct older_mounts *older_mounts;         /* may be NULL */
    const struct refused_programs *refused_programs; /* may be NULL */
    const struct balance_status *balance;            /* may be NULL */
};

/* Adds findings to `ret`. First come slow parts, then the nodes and replicas that do not count, then what
 * follows for the groups, then all others, the worst first. If none is worse than HEALTH_WELL, any one node may
 * fail now, unless it is the only one; and any one zone, if there are three or more. */
void health_judge(const struct health_view *v, GArray *ret);
GArray *findings_new(void); /* of struct finding; g_array_unref frees their texts */
enum health findings_worst(const GArray *findings);
/* Redundancy is not back yet, or the cluster does not serve. */
bool findings_awaited(const GArray *findings);
/* Waiting cannot change them. */
bool findings_hopeless(const GArray *findings);

void findings_text(const GArray *findings, GString *out);
void findings_json(const GArray *findings, struct json *j);
