/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rehome.h - a group that `rebalance` moves to other nodes: what to ask for, and when it has
 * arrived. Pure.
 *
 * Each group is asked once to move to its new home. A later request for another home wins, also one
 * of `node remove`: then `rebalance` gives the group up and never asks it again.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/ctl/placement/balance.h"

enum rehome_state {
    REHOME_PLANNED,
    REHOME_MOVES,
    REHOME_MOVED,
    REHOME_GIVEN_UP, /* somebody else sent it elsewhere */
};

struct rehome {
    struct capacity_group was, to;
    enum rehome_state state;
    unsigned strange; /* looks in a row that showed neither `was` nor `to` */
};

/* Takes what group 0 says of the group now, and how many voters its leader counts (0: nobody
 * leads). A new replica gets its data as a learner, so it has arrived only once it votes. True: the
 * caller must ask for `to` now, and set REHOME_MOVES when group 0 has accepted that. */
bool rehome_see(struct rehome *r, const struct group_place *now, unsigned n_voters);
const char *rehome_text(enum rehome_state state); /* for programs */
