/* SPDX-License-Identifier: Apache-2.0 */
/* cache_model.h - the world of cache_model.c, for its two halves: mounts, and leaders. */
#pragma once

#include "cluster/node/callback/callbacks.h"
#include "fs/cache/cache.h"
#include "tests/lib/t.h"

#define MOUNTS  3
#define KEYS    3
#define MS      UINT64_C(1000)
#define RUN_US  (8000 * MS)
#define OURS_US (960 * MS) /* of a lease, as its mount counts */
#define SHARD   5
#define INO     ino_make(SHARD, 1, 1)
#define DIR     ino_make(SHARD, 1, 2)

struct mount {
    unsigned i;
    struct cache *cache;
    struct leader *l;
    uint64_t client; /* its session, as it knows */
    uint64_t term, done, listens;
    bool idle;
    uint64_t off; /* cut off until then */
};

/* The leader of the group that has the shard, or had it. */
struct leader {
    struct callbacks *callbacks;
    uint32_t gid;
    uint64_t term, value[KEYS], index, applied, committing;
    uint64_t deposed;       /* 0: leads */
    bool yielded;           /* it knows that */
    bool frozen, moved;     /* the shard goes, is gone */
    struct write *freezing; /* or NULL */
    GPtrArray *log;         /* struct write: proposed, not applied */
};

/* From its beginning to its answer; m NULL: the freeze of the shard. */
struct write {
    struct mount *m;
    struct leader *l;
    unsigned key;
    uint64_t client, name, index;
    struct cache_write w;
    bool given_up;
};

struct look {
    struct mount *m;
    struct leader *l;
    unsigned key;
    struct cache_ask ask;
    uint64_t floor, value;
    struct promise promise;
    bool ended;
};

struct listen {
    struct mount *m;
    struct leader *l;
    struct callbacks_listen request;
    uint64_t done, sent;
    /* The answer. */
    int err;
    uint64_t term, last;
    bool all;
    GPtrArray *keys; /* GBytes */
};

extern struct world {
    struct rng r;
    uint64_t now, n, seen[KEYS];
    GSequence *events;
    GPtrArray *leaders, *rubbish;
    GArray *rows; /* clients that listen in the group that has the shard, as stored */
    struct mount mounts[MOUNTS];
    uint64_t live[MOUNTS]; /* clients; 0: the session is over */
    uint64_t sessions;
} w;

/* How often something happened that must. */
extern struct seen {
    unsigned from_cache, recalls, waited, waited_out, elections, moves, kept, ended, rows_gone,
        own_kept, own_promised, idle, refused, forgot_all, again;
} seen;

uint64_t any(uint64_t lo_us, uint64_t hi_us);
#define ONE_OF(...)                                                                                \
    ((const uint64_t[]){__VA_ARGS__}[rng_below(&w.r, sizeof((uint64_t[]){__VA_ARGS__}) / 8)])
#define PERCENT(n) rng_chance(&w.r, (n) * 10000)

void after(uint64_t us, void (*run)(void *what), void *what);
/* The same when a majority has confirmed that l leads, and l has heard of that; else never. */
void confirm(struct leader *l, void (*run)(void *what), void *what);
uint64_t net(struct mount *m); /* so long is the way to the leader or from it */
void *keep(size_t size);       /* until the run ends */
#define NEW(type) ((type *)keep(sizeof(type)))

struct key key_of(unsigned key);

/* The leaders' half. */
struct leader *newest(void);
struct leader *add_leader(uint32_t gid, uint64_t term, const struct leader *before);
void leader_free(void *l);
void elects(void *none);
void moves(void *none);
void write_comes(void *write);
void listen_comes(void *listen);

/* The mounts' half. */
void mounts_hear(void); /* that another leader has the shard, sooner or later */
void written(struct write *x, uint64_t value, struct promise p);
void answered(void *listen);
