/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lives.h - notices that this node's data directory has gone back in time.
 *
 * A *life* lasts from one start of the node to the next, and has a number that no other has. The
 * *count* is the number of the log's last durable write (wal_count). From level 11 on, a node tells
 * its peers its life and count each second, and they store these. Each hello between members returns
 * what was last heard of the other side, so it is judged before any Raft message.
 *
 * The node remembers its own last lives, and the count at which each one ended. It has gone back if a
 * peer has heard of a life that it does not remember, or of a higher count in one that it does.
 * Neither can be made good by writing more. replica/rewound.h says what follows.
 *
 * No crash causes a false alarm, because a life and a count are told only once they are durable.
 * For the same reason a peer keeps its evidence until the node has stored the verdict. The verdict
 * also begins a life far beyond all lost ones. So a peer that comes late causes no second alarm.
 *
 * Nodes that went back may have served before they met one that knows. That node must not let their
 * leader overwrite its log, but stop as diverged (quarantine.h). So with its evidence it stores how far
 * each of its logs is committed, which a start could otherwise tell only from the stores' last flushes.
 *
 * File <data_dir>/lives, written beside and renamed, on other threads than the node's and the log's:
 *   magic "RFSLIVE", version '1';
 *   u32 n, n times (u64 life, u64 count)                              its own, oldest first
 *   u32 n, n times (u32 node, u64 incarnation, u64 life, u64 count)   what it has heard
 *   u8 all, u32 n, n times u32 gid                                    struct rewound_marks
 *   u32 n, n times (u32 gid, u64 term, u64 index, u64 its term)       what is committed
 *   u32 crc32c of all before it. Little-endian.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* The replicas that are rewound. */
struct rewound_marks {
    bool all; /* also each that is opened, for it is not known yet which groups this node had */
    unsigned n;
    uint32_t gids[GROUPS_MAX + 1];
};

/* After the log is opened, and before any group is. is_log_lost: the count has fallen for that reason,
 * which makes all replicas suspect anyway. -ERR_FORMAT: the file is newer; -ERR_IO; with text. */
NODISCARD int lives_load(struct node *n, bool is_log_lost, struct errmsg *msg);
void lives_finish(struct node *n);
void lives_house(struct node *n);
/* Begins to store what is not stored. False: that is done, or has failed. */
bool lives_flush(struct node *n);

/* The node was started again, and a member that may know more of it has not linked since. */
bool lives_miss_peer(const struct node *n);
/* The same, just after the start. Nodes that were restored together would else elect a leader in the
 * moment before that link. */
bool lives_await_peers(const struct node *n);
/* Tells the replica's core what was known to be committed in earlier lives. */
void lives_recall_commit(struct group *g);
/* Has the node had a leader in this life before it learned that it had gone back? */
bool lives_noticed_late(const struct node *n);

struct rewound_marks *lives_marks(const struct node *n);
void lives_marks_changed(struct node *n);

/* Appends a word to the field `software` of a hello to this peer, if anything was heard of it. */
void lives_say(const struct node *n, uint32_t peer, GString *software);
/* A member's hello was accepted. */
void lives_hear(struct conn *c, struct bytes software);
int serve_life(struct conn *c, uint64_t id, struct bytes body);
