/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rebuild.h - a replica discards its state store while the node runs, and is filled again by its
 * leader. The scrub orders that (cluster/node/scrub) when the group can do without it.
 *
 * The replica falls silent until no job and no log write uses it. Then it does what a start does
 * with a store that cannot be read (damage.h): the store is put aside, and a new replica begins
 * empty, as a suspect with the old term and vote. A crash leaves the old store, or none, which the
 * next start takes for damaged.
 *
 * The node's other replicas go on. If it is group 0's that is rebuilt, they see its state go back to
 * the beginning for a while, as they may after a restart; but they may then lack their own row in it.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* Does nothing for a replica that leads, or whose disk is full. Not between collect and apply. */
void rebuild_begin(struct group *g);
void rebuild_tick(struct node *n);
