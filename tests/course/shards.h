/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shards.h - the words of the course's shard labs: groups that are made, join, leave and lose their
 * nodes, administrators who want it so, and keys over all shards with the clerks that use them.
 *
 * Group 0 is the course's controller: it has every node, and owns the shards until a group joins.
 * The others have three nodes each, g the g-th three of all, round and round: of nine nodes groups
 * 1, 2 and 3 have their own, and one of them can lose all of its nodes, or two a majority each,
 * while group 0 goes on.
 *
 * A change is done when the newest configuration says so and every shard has arrived.
 */
#pragma once

#include "cluster/kv/meta/config.h"
#include "tests/course/course.h"

#define HOME 3 /* nodes of a group */
/* Two in each object of the model, each in a shard of its own: 1 to 254. */
#define KEYS           254
#define KEY_SHARD(key) ((key) + 1)
/* Within that time all shards have moved; every living key is answered. */
#define MOVED_WITHIN SEC(60)
#define ALIVE_WITHIN SEC(2)

/* What a script remembers: course.user between shards_begin and shards_end. */
struct shard_lab {
    GPtrArray *admins; /* struct admin */
    uint64_t value[KEYS];
    unsigned maybe[KEYS]; /* additions that were never answered */
    unsigned clerks;      /* at work */
    uint64_t answered;    /* to clerks */
};

/* The groups are made and have leaders; group 1 has joined, all keys have a value. */
void shards_begin(struct course *c, unsigned nodes, unsigned groups);
/* In peace; nothing moves, every key is right, every command is held by one group. */
void shards_end(struct course *c);

/* --- configurations --- */

void join_group(struct course *c, uint32_t gid);
void leave_group(struct course *c, uint32_t gid);
void move_shard(struct course *c, unsigned shard, uint32_t gid);
void change(struct course *c, enum config_op op, const uint32_t *gids, unsigned n);
/* By number, as group 0's leader answers; CONFIG_LATEST. */
void query(struct course *c, uint64_t num, struct config *ret);
/* As whoever has applied the most; borrowed until time passes. */
const struct config *newest(const struct course *c);
unsigned moving(const struct course *c); /* shards on their way */
/* Until no more than so many do. */
void wait_moving(struct course *c, unsigned left, uint64_t within);
void wait_moved(struct course *c, uint64_t within);

/* An administrator goes on asking for what he wants, until it is so or he wants something else. */
struct admin;
struct admin *admin_new(struct course *c);
void admin_wants(struct admin *a, enum config_op op, uint32_t gid, unsigned shard);
void admin_wants_all(struct admin *a, enum config_op op, const uint32_t *gids, unsigned n);
bool admin_has(const struct admin *a); /* what he wants, but for shards that still move */
void admin_wait(struct course *c, struct admin *a, const char *what); /* until he has */

/* --- groups --- */

unsigned group_node(const struct course *c, uint32_t gid, unsigned i); /* i below HOME */
unsigned group_leads(const struct course *c, uint32_t gid);            /* 0: nobody */
void shut_group(struct course *c, uint32_t gid, unsigned n);           /* n nodes lose power */
void start_group(struct course *c, uint32_t gid);
uint64_t group_bytes(struct course *c, uint32_t gid); /* of a replica's state */

/* --- keys --- */

void put_keys(struct course *c);
void check_keys(struct course *c); /* all are answered, with what was put or added */
/* Reads the keys of shards that are the group's; how many were answered within that time. */
unsigned read_keys(struct course *c, uint32_t gid, uint64_t within);
bool read_key(struct course *c, unsigned key, uint64_t within);
/* The group's leader answers for the key, who alone is asked, for so long (0: once). */
bool serves(struct course *c, uint32_t gid, unsigned key, uint64_t within);
unsigned keys_of(const struct course *c, uint32_t gid);
/* With the group down none of its keys is answered, and all others are. */
void check_shut(struct course *c, uint32_t gid);

/* So many clients read and add, to one key or to two in different shards at once. */
void clerks_begin(struct course *c, unsigned n);
void clerks_end(struct course *c); /* each is answered; they have done something */
