/* SPDX-License-Identifier: Apache-2.0 */
/*
 * counters.h - writes and reads the counters in a node's status (NODE_STATUS). Pure.
 *
 * Counters travel by name, so that programs of different releases understand each other. A reader takes a name that
 * it does not find for a counter that the node lacks, and would do so with a misspelt one. So only this module spells
 * names. A fixed name has an identifier (counters.def.h). Each family of composed names has a function that adds them
 * and one that reads them.
 */
#pragma once

#include "cluster/base/msg.h"
#include "cluster/base/proto/counters.def.h"
#include "cluster/base/proto/slow_part.h"
#include "cluster/base/proto/write_stage.h"
#include "cluster/base/settings.h"

enum counter_id : uint8_t {
#define COUNTER_ID(name, ...) COUNTER_##name,
    STATUS_COUNTERS(COUNTER_ID, COUNTER_ID)
#undef COUNTER_ID
};

/* What a node reports about another one, as a counter of value 1: "refuses_n3". */
enum peer_flag : uint8_t {
    PEER_REFUSES,       /* this node refuses the other's data directory */
    PEER_REFUSED_BY,    /* the other refuses this node's */
    PEER_AWAITS,        /* this node has gone back in time, and waits for the other's answer */
    PEER_VOTES_WITHOUT, /* it was told not to wait for the other */
};

/* Of one stage of writes: "stage_lock_waiting". Times are whole ticks, so short waits show only in the sum of many. */
struct stage_counters {
    uint64_t waiting;    /* the writes that wait there now */
    uint64_t longest_ms; /* for how long the oldest of them has waited */
    uint64_t waits;      /* the waits that have begun */
    uint64_t waited_ms;  /* the total time of the waits that have ended */
};

/* --- writing ---------------------------------------------------------------------------------- */

/* `all` has room for `max` counters. What does not fit is left out, and the counters of one call stay together. */
struct counter_list {
    struct arena *arena; /* holds the composed names */
    struct counter *all;
    uint32_t n, max;
};

void counter_add(struct counter_list *l, enum counter_id id, uint64_t value);
void counter_add_flag(struct counter_list *l, enum peer_flag flag, uint32_t peer);
void counter_add_stage(struct counter_list *l, enum write_stage stage, struct stage_counters c);
/* "slow_disk", "slow_disk_others" and "slow_disk_age_s". `peer` is 0 for the node's own verdict. The names of one
 * that it repeats for node 3 begin with "n3_". */
void counter_add_verdict(struct counter_list *l, uint32_t peer, struct slow_verdict v);
/* The value that the node's file gives to a key: "file_heal_after". A default is left out. */
void counter_add_setting(struct counter_list *l, enum setting key, uint64_t value);
/* The Raft messages of one type, which is named in any case, that the node has sent: "sent_append". */
void counter_add_sent(struct counter_list *l, const char *type, uint64_t value);

/* --- reading ---------------------------------------------------------------------------------- */

/* In all of these, r is null for a node that did not answer. Such a node has no counters. */

/* Returns `otherwise` if the node lacks the counter. */
uint64_t counter_value(const struct msg_node_status_reply *r, enum counter_id id,
                       uint64_t otherwise);
bool counter_flag(const struct msg_node_status_reply *r, enum peer_flag flag, uint32_t peer);
/* Lists the peers that have this flag, and returns their number. */
unsigned counter_flagged_peers(const struct msg_node_status_reply *r, enum peer_flag flag,
                               uint32_t ret[static NODES_MAX]);
/* All zero if no write has waited there. */
struct stage_counters counter_stage(const struct msg_node_status_reply *r, enum write_stage stage);
/* Its field `own` is 0 if there is no verdict. */
struct slow_verdict counter_verdict(const struct msg_node_status_reply *r, uint32_t peer,
                                    enum slow_part part);
/* The key's default if the node reports no value. */
uint64_t counter_setting(const struct msg_node_status_reply *r, enum setting key);
/* The type of the messages that c counts, in lower case; null if it is another kind of counter. The caller frees it. */
char *counter_sent_type(const struct counter *c);
