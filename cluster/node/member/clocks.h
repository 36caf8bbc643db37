/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clocks.h - what time it is, as most members say: for entries, and so for files.
 *
 * Members ask each other what time it is there (CLOCK), when they are linked and
 * then every 5 s. An answer is kept as the distance of that clock from our monotonic one, so a
 * clock that is set, here, is noticed with the next entry. The cluster's time is the median of all
 * clocks that are known; of an even number the earlier one in the middle, so of two that differ the
 * earlier is believed. A node that knows no other clock goes by its own.
 *
 * A node whose clock is off by more than CLOCK_OFF_MS goes by the cluster's time; its log and
 * status say so. It lets others lead (fitness.h).
 *
 * Dates of a group that are far beyond the cluster's time, because of a clock that nobody compared,
 * go back to it: its leader logs by how much (KV_CMD_CLOCK, kv/timestamps.c), if more than half of all
 * members agree about the time.
 *
 * Clocks that are right differ all the same. What one group dates must be later than what its
 * client saw of another one: so a node's dates are also later than those of all that it has
 * applied, and than what clients say that they have seen (CLOCK_SEEN), within CLOCK_SEEN_MS.
 */
#pragma once

#include "cluster/node/replica/group.h"

#define CLOCK_OFF_MS 5000

struct conn;

/* The cluster's time, for what is not logged. */
uint64_t clocks_now(const struct node *n);
/* For an entry that is proposed now. */
uint64_t clocks_entry_time(const struct group *g);
/* This date was applied or seen. */
void clocks_saw(struct node *n, uint64_t date);

/* By how much our clock is ahead of the cluster's time, if that is too much; else 0. */
int64_t clocks_off_ms(const struct node *n);
/* The same holds of that member's clock. One that is not known counts as no better than ours. */
bool clocks_may_be_off(const struct node *n, const struct peer *p);

void clocks_tick(struct node *n);  /* asks */
void clocks_house(struct node *n); /* each HOUSE_TICKS: compares, sets dates right */

/* For the table of serve.c. CLOCK: a member asks or answers; CLOCK_SEEN: a date that a client saw.
 */
int serve_clock(struct conn *c, uint64_t id, struct bytes body);
int serve_clock_seen(struct conn *c, uint64_t id, struct bytes body);
