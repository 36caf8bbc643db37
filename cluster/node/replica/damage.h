/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damage.h - replicas that find their log or their state store damaged, or one of them gone, and
 * repair themselves from their peers (why it is safe: cluster/raft/repair.c).
 *
 *   the log is damaged, or gone though the replica is known to have lived
 *       -> the replica is suspect. It keeps what it has applied, for that is committed, drops its
 *          log, and starts with a mark in the log that outlives crashes (wal_suspect)
 *   the store cannot be opened
 *       -> it stays in its place, for the error may pass. The replica halts without a state, and
 *          tries the store again until it is replaced (refill.h). If the log does not know it, it is
 *          suspect, too, unless a data group's store was only being created: if most members of a
 *          new group were suspects, it could never elect a leader
 *   the store does not reach the start of the log
 *       -> the replica has forgotten no promise, so it keeps log and vote, and a suspect's mark if
 *          it has one. But it does not know the members, so it halts until it is refilled (refill.h)
 *   neither peers nor another voter are known, so nobody could repair the replica
 *       -> the start is refused, and nothing is touched
 *
 * Damage to the last batch of the log looks like a write that a crash has torn, and so does an old
 * copy of the files that no peer can tell from the real ones (rewound.h): the replica starts as ever. If it lacks entries that it has acknowledged to
 * the present leader, the core finds out (raft_persist.doubted). The replica is suspect from then
 * on, and keeps its log up to what is committed.
 *
 * A damaged log makes those groups suspect that the damaged records name. If the groups cannot be
 * named, or the log is gone, all are suspect, also groups that the log does not know. A file
 * `groups/lost` says so until group 0 is whole again and has named all groups of this node. The
 * other groups may have had a replica here (replica_drop.h), so the log then gets a mark for each
 * of them. From then on, a group that the log does not know is a new one.
 *
 * A store may be flushed ahead of a slow log, and the core acknowledges those entries, too. They were
 * applied, and so committed without that, and their loss with the store breaks no promise that counted.
 *
 * The store is read in parts as they are needed, so its damage may show while the node runs. The
 * replica is `damaged` then. It keeps its store, works as far as that allows, and asks to be refilled.
 * A note (`<dir>.unreadable`) tells the next start. One that cannot apply or flush halts, and
 * opens its store again if nobody refills it.
 *
 * If a crash interrupts these steps, the next start comes to the same result: a store that is gone
 * counts as damaged, and the marks are durable before a replica acts.
 */
#pragma once

#include "cluster/node/replica/group.h"

/* At the start, before any group is opened: marks the damaged groups, and drops their entries from
 * rec. */
void damage_mark(struct node *n, struct wal_recovery *rec);
/* Is the log gone, or damaged in a way that names no group? */
bool damage_hits_all(const struct node *n, const struct wal_recovery *rec);
/* Once group 0 has caught up, marks each group without a replica here as suspect in the log. True: those
 * marks are durable, so a group that the log does not know is a new one. */
bool damage_covers_absent_groups(struct node *n);

/* Is this error of a store one of reading or of a checksum? */
bool damage_shows(int err);
/* The store is damaged, as `what` ("a read") has shown. Every finding ends here. It touches neither
 * core nor store, so it may be called anywhere on the node's thread. */
void damage_found(struct group *g, int err, const char *what);
/* A request's read gave `err`, which may be any result. Returns what to answer: for damage -ERR_BUSY,
 * if another replica is going to serve the request. */
NODISCARD int damage_read_failed(struct group *g, int err);
/* The replica cannot go on with this store, and halts. The process ends if the error is of another
 * kind, or if the only replica cannot write. */
void damage_halt(struct group *g, int err, const char *what);
/* The store is sound again, or is another one. */
void damage_forget(struct group *g);
/* The store was just opened: is it known or noted as damaged? */
void damage_recall(struct group *g, bool known);

/* The store did not open: gives the replica a blank state machine and no store. `why` may lie in msg.
 * -ERR_CORRUPT with text: refused. */
NODISCARD int damage_unopened(struct group *g, const char *why, struct errmsg *msg);
/* (job) Renames the closed store to `<dir>.damaged`, durably. No node opens it again. */
NODISCARD int damage_put_aside(const struct group *g);
char *damage_aside_dir(const struct group *g); /* that name; the caller frees it */
/* Is there no other node that could repair the replica, as far as is known? */
bool damage_is_alone(const struct group *g);

/* The store is open: does the log cover all that may have been promised? If not, *w becomes *anew, a
 * suspect without entries, unless damage_mark has made it one. *ret_marked: its mark was queued now.
 * May mark the store as absent. -ERR_CORRUPT: refused. */
NODISCARD int damage_judge(struct group *g, const struct wal_group **w, struct wal_group *anew,
                           bool *ret_marked, struct errmsg *msg);

/* The core has found out that it forgot something. Adds the mark to the ticket that is being
 * queued. */
void damage_found_out(struct group *g, const struct raft_persist *p);
/* The core is whole again. Adds a record of that to the ticket that is being queued. */
void damage_repaired(struct group *g);
/* (job) Removes the store that was put aside: the replica has started well or is repaired, or the
 * snapshot that repairs it finds no room. */
void damage_clean(const struct group *g);
/* The same in a job: a large store has so many files that the node would miss its heartbeats. */
void damage_clean_later(struct group *g);
void damage_house(struct node *n);
