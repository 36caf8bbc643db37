/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_text.h - configurations, as the leader of group 0 tells them, for people and for programs:
 * which group owns which shards, and what is on its way. Pure.
 */
#pragma once

#include "cluster/base/limits.h"
#include "cluster/base/msg.h"
#include "cluster/base/text/json.h"

/* The number of shards that have another owner in b. */
unsigned config_moving(const struct msg_config_reply *a, const struct msg_config_reply *b);

void config_text(const struct msg_config_reply *c, GString *out);
/* A line for each pair of groups between which shards move from a to b. */
void config_moves_text(const struct msg_config_reply *a, const struct msg_config_reply *b,
                       GString *out);

/* The same of a RECALL: what stays where it is. */
void config_kept_text(const struct msg_config_reply *a, const struct msg_config_reply *b,
                      GString *out);

void config_json(const struct msg_config_reply *c, struct json *j);
/* The array `moves` of shard, from and to. */
void config_moves_json(const struct msg_config_reply *a, const struct msg_config_reply *b,
                       struct json *j);

/* "s" or "", as in 2 shards and 1 shard. */
const char *plural(uint64_t n);

/* A set of shards, as "12 shards: 0-3,7". */
struct shard_set {
    unsigned n;
    bool in[SHARDS_MAX + 1]; /* the last one is never in: it ends the last range */
};
void shard_set_add(struct shard_set *s, uint32_t shard); /* an impossible number is left out */
void shard_set_text(const struct shard_set *s, GString *out);
