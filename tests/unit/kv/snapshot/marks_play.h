/* SPDX-License-Identifier: Apache-2.0 */
/*
 * marks_play.h - random writes, clones, two-phase commits, marks, drops, sweeps, moves and restarts in
 * three groups, against a plain map and a copy of it at each mark. Each group gets bodies and pages at
 * some time. No entry needs the bytes of a body after PAGES. The groups' logs can be applied again.
 */
#pragma once

#include "cluster/kv/nowait.h"
#include "cluster/kv/snapshot/history.h"
#include "tests/unit/kv/cluster.h"
#include "tests/unit/kv/marking.h"

#define GROUPS    3
#define SHARDS    2 /* 1 and 2 */
#define FILES     2
#define BLOCKS    4
#define COUNTER   (FILES * BLOCKS) /* the last key; it gets only ADD64 */
#define KEYS      (COUNTER + 1)
#define SNAPSHOTS 4
#define PENDING   3
#define LARGEST   (BODY_MIN + 2 * PAGE_BYTES + 100)

struct cell {
    uint64_t version; /* 0: absent */
    struct bytes data;
};

struct map {
    struct cell at[KEYS];
};

struct shard {
    unsigned number, owner;
    struct map live;
    struct frozen {
        uint64_t snapshot; /* 0: unused */
        struct map map;
    } marks[SNAPSHOTS];
    unsigned to;  /* while it moves */
    uint64_t num; /* 0: it does not move */
};

struct pending {
    struct txid id;
    struct shard *shard; /* NULL: unused */
    unsigned group;
    struct msg_txn *txn;
    uint64_t version;
};

struct world {
    struct kvc *c;
    struct rng rng;
    struct shard shards[SHARDS];
    struct pending pending[PENDING];
    uint64_t client, seq, last_snapshot, last_num, last_txid;
    uint8_t noise[2 * LARGEST];
};

struct world *marks_play(uint64_t seed);
void marks_world_destroy(struct world *w);
/* Ends the shard's prepared parts and its move. Drops its marks, and deletes its keys. */
void marks_empty(struct world *w, struct shard *s);

bool marks_is_served(struct world *w, const struct shard *s);
struct bytes marks_key(struct world *w, const struct shard *s, unsigned k);
/* The entries of the group's log that `kv` has not applied. */
const struct kv_entry *marks_rest_of_log(struct kvc_group *g, struct kv *kv, size_t *ret_n);
/* Another replica has the same rows as the group. */
void marks_check_same(struct kvc_group *g, struct kv *kv, struct store *store);
