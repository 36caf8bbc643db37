/* SPDX-License-Identifier: Apache-2.0 */
/*
 * configs.h - group 0's record of the configurations: the latest, its history by number, and which
 * shards are still on their way to the owner that the latest names.
 *
 * One change at a time: a configuration can be made only when all moves of the one before are done,
 * so a shard that is on its way comes from its owner in the configuration before. Every other group
 * has an empty one of these.
 *
 * A group that is to get shards may die for good. RECALL names it: its moves are to be taken back.
 * That is for each shard's old owner to decide, in its own log (move.c), for it alone knows whether
 * the shard was handed over already. Those that it keeps (KEPT) are its own again in the next
 * configuration, which is made when nothing else is on its way any more. What was handed over goes
 * on to the new owner, however long that takes.
 */
#pragma once

#include "cluster/kv/meta/config.h"
#include "cluster/kv/round.h"

/* Older ones are forgotten: at 1,024 shards 2 MiB. */
#define CONFIGS_KEPT 512

enum shard_way {
    WAY_NONE,     /* it is where the latest configuration wants it */
    WAY_GOES,     /* it is on its way */
    WAY_RECALLED, /* so it is, but shall stay if it still can */
    WAY_KEPT,     /* it stays; the next configuration will say so */
};

struct configs {
    struct config latest;
    uint8_t way[SHARDS_MAX];   /* enum shard_way */
    uint32_t from[SHARDS_MAX]; /* unless WAY_NONE */
    unsigned n_pending;        /* not WAY_NONE */
    unsigned n_recalled;
};

void configs_init(struct configs *s, unsigned n_shards);
/* -ERR_IO, -ERR_CORRUPT, -ERR_FORMAT. */
NODISCARD int configs_load(struct configs *s, struct store *store, struct arena *a);

/* What a change would do, without doing it: 0 and the next configuration; -ERR_CONFIG_NUM: it was
 * made for another than the latest; -ERR_MOVING: moves are under way; else as config_change. Of a
 * RECALL: what comes of it if no shard was handed over yet; -ERR_NOT_FOUND: nothing is on its way
 * to one of them; -ERR_TOO_BIG: the old owner would be one member too many. */
NODISCARD int configs_judge(const struct configs *s, const struct msg_config_change *m,
                            unsigned groups_max, struct config *ret);
/* Makes `next` the latest. */
void configs_put(struct configs *s, const struct config *next, struct round *r, struct arena *a);
/* The same whatever is on its way (rescue.h). */
void configs_settle(struct configs *s, const struct config *next, struct round *r, struct arena *a);
/* Does what a RECALL that was judged good says. */
void configs_recall(struct configs *s, const struct msg_config_change *m, struct round *r,
                    struct arena *a);
/* These shards have arrived; or `kept`: their old owners keep them. -ERR_CONFIG_NUM: of another
 * configuration; -ERR_INVALID: no such shard. What is known already is skipped. */
NODISCARD int configs_moved(struct configs *s, const struct msg_config_moved *m, bool kept,
                            struct round *r, struct arena *a);
/* By number. -ERR_NOT_FOUND: never made, or forgotten. */
NODISCARD int configs_at(const struct configs *s, uint64_t num, struct round *r, struct arena *a,
                         struct config *ret);
