/* SPDX-License-Identifier: Apache-2.0 */
/*
 * heal_state.h - what healing knows and does (cluster/node/member/heal.h), as the record
 * "heal/state" holds it. Group 0's leader writes the record, the next leader continues from it, and
 * `health` shows it. There is no record while there is nothing to heal. Pure.
 */
#pragma once

#include "cluster/base/msg.h"

#define HEAL_RECORD          "heal/state"
#define HEAL_AFTER_DEFAULT_S 1800 /* what raftfsctl init writes */
#define HEAL_AFTER_MAX_S     (UINT64_C(30) * 86400)

/* The numbers of these three are stored. */
enum heal_pause {
    HEAL_NOT_PAUSED = 0,
    HEAL_PAUSED_NODES = 1, /* several nodes are down */
    HEAL_PAUSED_ZONE = 2,  /* all nodes of a zone are */
};

/* heal_node.phase */
enum heal_phase {
    HEAL_UP = 0,      /* it was demoted, and votes again when it has caught up */
    HEAL_WAITING = 1, /* down for less than heal-after */
    HEAL_DUE = 2,     /* down for heal-after, and some group still counts on it */
    HEAL_DONE = 3,    /* down, and no group counts on it */
    HEAL_DRAINED = 4, /* down, and left alone */
};

/* heal_group.status */
enum heal_status {
    HEAL_REBUILDING = 0,   /* the replica of `from` is being rebuilt on `to` */
    HEAL_NO_NODE = 1,      /* every usable node is a member already, or in the wrong zone */
    HEAL_NO_SPACE = 2,     /* those that are not lack the space */
    HEAL_NO_MAJORITY = 3,  /* the group has no leader, or too few voters that are up to date */
    HEAL_OTHER_CHANGE = 4, /* another replica of the group is catching up first */
};

struct heal_state {
    enum heal_pause pause;
    unsigned n_nodes, n_groups;
    struct heal_node nodes[NODES_MAX];        /* that are down, or were demoted */
    struct heal_group groups[GROUPS_MAX + 1]; /* that are being healed, or cannot be */
};

/* An empty value, or one that does not decode, gives the empty state. */
void heal_state_decode(struct bytes value, struct heal_state *ret);
/* Appends the record's value; nothing for the empty state. */
void heal_state_encode(const struct heal_state *s, struct enc *e);

const struct heal_node *heal_state_node(const struct heal_state *s, uint32_t node);  /* or NULL */
const struct heal_group *heal_state_group(const struct heal_state *s, uint32_t gid); /* or NULL */
/* How many groups have a replica that is being rebuilt; and how many cannot be healed now. */
unsigned heal_state_rebuilding(const struct heal_state *s);
unsigned heal_state_blocked(const struct heal_state *s);
