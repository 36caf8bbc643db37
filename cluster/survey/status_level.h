/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_level.h - the cluster's feature level (base/level.h); while an upgrade is half done, also
 * the nodes and mounts that keep it from rising. Pure.
 */
#pragma once

#include "cluster/survey/status_groups.h"

struct status_level {
    /* next: the newest that a node speaks; level: nothing is to come; both 0: no node answers */
    unsigned level, next;
    uint32_t older[NODES_MAX], away[NODES_MAX]; /* nodes that speak less; that do not answer */
    unsigned n_older, n_away;
    unsigned sessions; /* of older programs, or not heard yet */
    unsigned mounts;   /* those of them that are known to belong to mounts */
    unsigned clients;  /* connections of older programs */
    bool held;         /* by LEVEL_HOLD_RECORD; the caller of status_level_make sets it */
};

/* Nodes that do not answer and are no members any more have to be left out by the caller. */
void status_level_make(struct status_level *l, const struct status_node *nodes, unsigned n);
void status_level_text(const struct status_level *l, GString *out); /* one line */
void status_level_json(const struct status_level *l, struct json *j);
