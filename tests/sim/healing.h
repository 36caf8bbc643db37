/* SPDX-License-Identifier: Apache-2.0 */
/*
 * healing.h - runs in which nodes heal (cluster/node/member/heal.h), after a second or a few.
 *
 * Beside all other faults nodes stay down for longer than that. All the time:
 *   - only a node that group 0's leader does not hear is replaced, or demoted for being down;
 *   - a node becomes a voter only with a replica that has acknowledged entries;
 *   - a node deletes its replica only when a configuration without its vote is committed;
 *   - unless an administrator moves them, groups keep their three voters;
 *   - group 0 keeps every node, and three voters (check_conf.c).
 * When the faults are over, one node is killed. It is not healed early, and it is healed in bounded
 * time. All is read without it. Then it returns, and votes again. At each of these stages, none of
 * three zones keeps half of the votes of group 0.
 *
 * The functions do nothing in other runs.
 */
#pragma once

#include "tests/sim/sim.h"

void healing_draw(struct sim *s); /* the profile, after all else */
void healing_init(struct sim *s);
void healing_finish(struct sim *s);
const char *healing_zone(const struct sim *s, unsigned node); /* NULL: none */

void healing_log(struct sim_node *sn, const char *text); /* a line of the node's log */
void healing_check(struct sim_node *sn);                 /* after each call of node code */

void healing_lose_node(struct sim *s); /* returns when it is healed */
void healing_return_node(struct sim *s);
bool healing_settled(struct sim *s); /* there is nothing to heal, or to undo */
