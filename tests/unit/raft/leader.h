/* SPDX-License-Identifier: Apache-2.0 */
/* leader.h - a thrifty leader with id 2. The test plays its followers, 1 and 3. */
#pragma once

#include "tests/unit/raft/lone.h"

#define TO(id) (1U << (id))
#define BOTH   (TO(1) | TO(3))

/* By member: the end and the route of its last append. */
extern raft_index sent[4];
extern raft_id sent_via[4];

/* Member 1 was the first to acknowledge the last entry. */
struct raft *busy_leader(void);
/* The members that get an append now. The leader's own disk has all afterwards. */
unsigned appends(struct raft *r);
unsigned propose(struct raft *r, size_t bytes); /* returns appends() */
void hear(struct raft *r, struct raft_msg m);
void acknowledge(struct raft *r, raft_id from); /* all that it was sent */
