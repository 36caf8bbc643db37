/* SPDX-License-Identifier: Apache-2.0 */
/*
 * progress.h - what it takes to move the shards of a change, or replicas, and how far that is.
 * Pure.
 *
 * How large a shard is turns out while it is copied. Before, each counts as its group's average;
 * and with a bit more, for an empty one takes its entries in the log, too. A replica counts as
 * large as its group.
 */
#pragma once

#include "cluster/survey/status_groups.h"

struct progress {
    const char *what;             /* "shard" or "replica" */
    bool average;                 /* their sizes are averages at first */
    uint64_t num;                 /* the configuration to which they move */
    uint64_t planned[SHARDS_MAX]; /* the cost in bytes; 0: it stays where it is */
    uint64_t cost[SHARDS_MAX];    /* as known by now: more if the shard is large */
    uint64_t total, done;         /* of the cost */
    uint64_t bytes;               /* that are expected to move */
    unsigned moving, arrived;     /* shards or replicas */
    uint64_t pulse;               /* changes whenever anything gets on: slow is not stuck */
};

void progress_begin(struct progress *p, const struct msg_config_reply *now,
                    const struct msg_config_reply *next, const struct status_groups *g);
/* The latest configuration, and how far the leaders are with their moves. */
void progress_see(struct progress *p, const struct msg_config_reply *latest,
                  const struct status_groups *g);

uint64_t progress_pulse(const struct status_groups *g); /* of all shards that move */

/* For replicas: begin with none, then add each with the size of its group. */
void progress_begin_replicas(struct progress *p);
void progress_add(struct progress *p, uint64_t bytes);
/* `arrived` replicas are there, with `bytes` in all. The nodes have received `received` bytes of
 * snapshots since the beginning, also of replicas that are still on their way. */
void progress_see_replicas(struct progress *p, unsigned arrived, uint64_t bytes, uint64_t received);

/* What is to come: "51 shards, 17 MB if of average size: some 2 s". */
void progress_plan_text(const struct progress *p, GString *out);
/* How far it is after this time: "12 of 51 shards have moved, 24 %, about 3 s left". */
void progress_text(const struct progress *p, uint64_t elapsed_ns, GString *out);
/* "[######..................]" */
void progress_bar(const struct progress *p, GString *out);
