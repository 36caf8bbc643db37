/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply.h - what the commands' files have in common: apply.c (transactions, the table of commands),
 * apply_session.c, prepare.c and decide.c (two-phase commit), move.c, level.c, timestamps.c,
 * listeners.c, apply_delegation.c, marks.c and sweep.c. Private.
 *
 * A command decides, puts its rows into the round, and ends with exactly one of the functions below
 * that say "ends". None of them fails; whatever a command returns is an error of the store.
 */
#pragma once

#include "cluster/kv/snapshot/clone.h"
#include "cluster/kv/state.h"

/* One entry deletes so many rows of a shard at most; and of no more bytes than these, as the first
 * release does: replicas of both must delete the same. */
#define DELETE_ROWS  2048
#define DELETE_BYTES MIB(1)

/* One command: its body is what follows the command byte; e->time_ns is a date (timestamps.c). */
typedef int apply_fn(struct kv *kv, const struct kv_entry *e, struct bytes body,
                     const struct kv_sink *sink);

apply_fn apply_session_open, apply_session_close, apply_session_set, apply_sessions_fenced;
apply_fn apply_eviction;
apply_fn apply_session_release, apply_session_silent, apply_clock;
apply_fn apply_level, apply_listener, apply_delegation_revoke, apply_loss_report;
apply_fn apply_snapshot;
apply_fn apply_prepare, apply_outcome, apply_decide, apply_forget;
apply_fn apply_move_begin, apply_move_close, apply_move_freeze, apply_move_delete;
apply_fn apply_move_keep, apply_move_stage, apply_move_install, apply_move_drop;
apply_fn apply_bodies, apply_pages, apply_mark, apply_mark_drop, apply_sweep, apply_abandon;

/* Sets a record of group 0, whose limits the caller has checked. An empty value removes it. */
void apply_put_record(struct kv *kv, const struct kv_entry *e, struct bytes name,
                      struct bytes value);

/* --- apply_answer.c --------------------------------------------------------------------------- */

/* The entry ends: it is applied, and answered with this. */
int apply_answer(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink, unsigned type,
                 struct bytes body);
/* The same with the result that an earlier entry had. */
int apply_answer_kept(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink,
                      struct bytes txn_reply);
/* Ends with a status; a verdict above 0 counts as 0. */
int apply_status(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink, int verdict);
/* Ends with a txn_reply that is no result: nothing is kept, the same request may come again. */
int apply_refuse(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink, int status);

/* The entry ends without an answer: what it changed and that it was applied go into one batch. */
void apply_done(struct kv *kv, const struct kv_entry *e);

/* The store has rows of this format from here on (layout.h). */
void apply_format(struct kv *kv, unsigned format);

/* What the sink must hear: apply_tell_all tells it. In this order: an answer; the version of a
 * watched key, 0: the key is gone; the locks of a prepared transaction are gone; a shard is served
 * from now on, or no longer, or is gone from here. */
void apply_tell_reply(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink,
                      unsigned type, struct bytes body);
void apply_tell_changed(struct kv *kv, struct bytes key, uint64_t version);
void apply_tell_released(struct kv *kv, const struct kv_sink *sink, const struct txid *id);
void apply_tell_shard(struct kv *kv, const struct kv_sink *sink, unsigned shard);
void apply_tell_all(struct kv *kv, const struct kv_sink *sink);

/* --- timestamps.c ----------------------------------------------------------------------------- */

/* What apply_time will return; this changes nothing. */
uint64_t apply_time_peek(const struct kv *kv, const struct kv_entry *e);
/* The time that the entry's changes carry. It is the entry's own unless a shard that came here, or
 * a decision made elsewhere, has later times: then it is just after those. */
uint64_t apply_time(struct kv *kv, const struct kv_entry *e);
/* Later changes shall be after `time`. */
void apply_time_passed(struct kv *kv, const struct kv_entry *e, uint64_t time);

/* --- apply_session.c -------------------------------------------------------------------------- */

/* May the session write here? 0; -ERR_NO_SESSION: it has ended, or never was; -ERR_BUSY: this group
 * has not been told yet whether it is. */
NODISCARD int apply_session_judge(const struct kv *kv, uint64_t client);

/* --- apply_delegation.c ----------------------------------------------------------------------- */

/* As kv_txn_run, for a TAKE, CLEAN or RETURN. If the status is 0, apply_delegation_write carries it
 * out, with the shard's new version and what this left in *ret_taken. */
NODISCARD int apply_delegation_run(struct kv *kv, struct txn_run *run, struct msg_txn_reply *ret,
                                   struct kv_delegation *ret_taken);
void apply_delegation_write(struct kv *kv, const struct msg_txn *t, uint64_t version,
                            const struct kv_delegation *taken);
/* Revokes all delegations of the client. */
void apply_delegations_end(struct kv *kv, const struct kv_entry *e, uint64_t client);

/* --- apply_rows.c ----------------------------------------------------------------------------- */

NODISCARD int apply_counter(struct kv *kv, unsigned shard, uint64_t *ret); /* as it is now */
/* One step of the counter of each of these shards, into reply->versions; not stored yet. */
NODISCARD int apply_step_counters(struct kv *kv, const uint16_t *shards, unsigned n,
                                  struct msg_txn_reply *reply);
void apply_put_counters(struct kv *kv, const struct msg_txn_reply *reply);
/* Adds to kv->cow what writing the dirty slots of kv->overlay, with the versions in `reply`, does to
 * bodies and history. Reads, and changes no state. */
NODISCARD int apply_edit_overlay(struct kv *kv, const struct msg_txn_reply *reply);
/* After that: the slots and kv->cow. */
void apply_put_overlay(struct kv *kv, const struct msg_txn_reply *reply,
                       const struct kv_sink *sink);
/* The rows and totals of kv->cow alone. */
void apply_put_cow(struct kv *kv);
/* The shard's row 'b' from kv->marks, after a change there. The shard stores bodies from now on. */
void apply_put_marks_row(struct kv *kv, unsigned shard);
/* kv->reply is the result of t in `shard`, where the client's row was `row`. */
void apply_put_result(struct kv *kv, const struct msg_txn *t, unsigned shard, struct bytes row);
/* A row of a shard other than its counter is changed by this entry: for a move that is under way. */
void apply_touched(struct kv *kv, struct bytes key);
