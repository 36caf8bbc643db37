/* SPDX-License-Identifier: Apache-2.0 */
/*
 * survey.h - how a cluster is, put together from what each of its nodes says. It asks every node itself,
 * so it also knows which one is cut off, and why.
 */
#pragma once

#include "cluster/survey/answers.h"
#include "cluster/survey/balance_status.h"
#include "cluster/survey/delegation_list.h"
#include "cluster/survey/detours.h"
#include "cluster/survey/health/health.h"
#include "cluster/survey/members.h"
#include "cluster/survey/older_mounts.h"
#include "cluster/survey/owners.h"
#include "cluster/survey/refused_programs.h"
#include "cluster/survey/status_level.h"

/* A node, and what is known of it as a member of group 0. */
struct surveyed {
    const struct answer *answer;
    const struct group_status *group;    /* NULL: no answer, or no replica */
    const struct member_status *follows; /* what the leader knows of this member, or NULL */
};

struct survey {
    struct client *client;
    struct answers answers;
    struct surveyed seen[NODES_MAX];
    unsigned n;
    uint32_t conf[NODES_MAX]; /* those that the configuration of this command names */
    unsigned n_conf;
    const struct surveyed *leader; /* the one of the highest term, or NULL */
    unsigned n_up;                 /* voters that count and the leader hears, itself included */
    unsigned n_suspect;            /* nodes that say that they are damaged, and not repaired yet */
    bool quorum;
    struct members members;       /* as the leader says; empty if nobody does */
    struct members members_guess; /* without a leader: as the most advanced node says */
    struct owners owners;         /* the same; no owners if nobody does */
    struct msg_groups_reply places;
    struct msg_record_list_reply records;  /* empty if nobody lists them */
    struct msg_evicted_list_reply evicted; /* the same */
    bool has_records;                      /* somebody has listed them */
    struct arena places_arena;             /* of places, records and evicted */
    struct status_node nodes[NODES_MAX];
    struct status_groups groups;
    struct delegation_list delegations;
    struct detours detours;
    struct older_mounts older_mounts;
    struct refused_programs refused_programs;
    struct balance_status *balance; /* NULL: unknown */
};

/* Asks every node, and waits for each so long at most. If it meets a change of leader, it asks again
 * for half a second. The client is borrowed until the end. */
void survey_take(struct client *c, unsigned timeout_ms, struct survey *ret);
void survey_finish(struct survey *s);

/* Each group has a leader that hears a majority. */
bool survey_well(const struct survey *s);
/* The same, but a group without shards may be dead. */
bool survey_serves(const struct survey *s);
/* The number of entries that the leader of group 0 has and this node lacks; -1: nobody can tell. */
int64_t survey_lag(const struct survey *s, const struct surveyed *a);
/* In group 0, of a node that has a replica of it. */
const char *survey_role(const struct survey *s, const struct surveyed *a);
/* Where the node has answered; if it has not, where the cluster expects it. Valid as long as `s`. */
const char *survey_address(const struct survey *s, const struct surveyed *a);
/* The members, as the leader or else the most advanced node knows them; empty if no node says. */
const struct msg_members_reply *survey_members(const struct survey *s);
/* This node is none of those. */
bool survey_has_left(const struct survey *s, uint32_t node);
struct status_level survey_level(const struct survey *s);
/* Adds what is wrong, and what to do. Also asks the cluster whether it is being restored. */
void survey_judge(const struct survey *s, GArray *ret_findings);

/* As `raftfsctl status` shows it. */
void survey_text(const struct survey *s, GString *out);
void survey_json(const struct survey *s, struct json *j);
/* The same without the nodes that have left: a client that runs for long still knows them. */
void survey_members_json(const struct survey *s, struct json *j);
