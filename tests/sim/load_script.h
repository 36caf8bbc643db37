/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load_script.h - what the scripts about load share: a cluster with default settings on links with a byte rate.
 *
 * A small writer for each group measures how long a write is held. All times are virtual.
 */
#pragma once

#include "tests/sim/bandwidth.h"
#include "tests/sim/bulk.h"
#include "tests/sim/disk.h"

#define RATE        MIB(4) /* of each link, at first */
#define FAST        (100 * RATE)
#define SMALL_BYTES 100

static inline void pass(struct sim *s, uint64_t time)
{
    sim_step(s, s->now + time);
}

#define AWAIT(s, limit, condition)                                                                 \
    for (const uint64_t end = (s)->now + (limit); !(condition); pass(s, MS(1)))                    \
    CHECK(s, (s)->now < end, "never became true: %s", #condition)

uint64_t script_seed(void); /* RAFTFS_SEED, or a fresh one */
/* The profile says what nodes and groups there are. No node has started yet. */
struct sim *script_create(const char *program, const char *name, uint64_t seed,
                          struct profile profile);
void script_set_up(
    struct sim *s); /* until each group has its own leader, and the small writers begin */
void script_wind_down(struct sim *s); /* the faults end; every write must reach all replicas */
void script_destroy(struct sim *s);

struct raft_status status_of(struct sim *s, unsigned id, uint32_t gid); /* zeroes if it is down */
uint64_t sum_of_terms(struct sim *s);
unsigned a_follower(struct sim *s); /* of group 0 */

/* It begins paused. The n-th writer of a size gets the n-th group. */
struct bulk_writer *add_writer(struct sim *s, unsigned n, unsigned machine, uint32_t bytes);
struct bulk_writer *writer(struct sim *s, unsigned i); /* the small ones come first */
void await_sessions(struct sim *s);
void reset_writers(struct sim *s);    /* their figures */
uint64_t longest_hold(struct sim *s); /* of a small write, since then */
