/* SPDX-License-Identifier: Apache-2.0 */
/*
 * progress.h - what a leader knows of one member, as a state machine. ALL its transitions are here.
 *
 *   PROBE      where the member's log agrees is being looked for: one append at a time, `next` does
 *              not move until it is answered
 *   REPLICATE  it agrees up to next - 1 if nothing was lost: appends are pipelined, `next` runs
 *              ahead, the inflight ring bounds messages and bytes
 *   SNAPSHOT   it needs entries that cannot be had here: no appends until the snapshot has been sent or
 *              the member turns out to have got far enough
 *
 *     any --progress_reset--> PROBE
 *     PROBE --acked--> REPLICATE --rejected--> PROBE
 *     PROBE, REPLICATE --entries are gone--> SNAPSHOT --sent, failed, or resumed--> PROBE
 *
 * Only a refusal makes the leader send entries again: by time alone it cannot tell a lost append from
 * one that waits on a full link.
 *
 * Invariants: match < next; in REPLICATE the inflight ring covers (match, next); match only grows
 * within a term. A leader keeps one progress for itself too: its match is what its own disk has.
 * Pure: ticks come from outside, nothing is allocated.
 */
#pragma once

#include "cluster/raft/quorum.h"

enum progress_state { PROGRESS_PROBE, PROGRESS_REPLICATE, PROGRESS_SNAPSHOT };

/* INFLIGHT_MSGS_MAX and INFLIGHT_BYTES_MAX bound the appends on the link. More may wait for the member's disk. */
#define RING_MSGS_MAX  (2 * INFLIGHT_MSGS_MAX)
#define RING_BYTES_MAX (3 * INFLIGHT_BYTES_MAX)

struct inflight {
    raft_index last; /* the last index of an append that was sent */
    uint64_t bytes;
    unsigned sent_at; /* progress.ticks */
};

struct progress {
    raft_id id;
    enum progress_state state;
    raft_index match, next;
    enum ballot ballot;   /* of a candidate's election */
    uint64_t read_acked;  /* newest read round it confirmed */
    uint64_t lease_acked; /* newest one with a promise (lease.c) */
    unsigned since_heard; /* ticks since an answer of this term */
    unsigned quiet;       /* ticks since the last append, or change of state */
    bool wait_heard;      /* after a snapshot: what came of it? */
    bool had_snapshot;    /* and has not reached the log in memory since */
    /* The ticks that it took, UINT_MAX if it failed; `ticks` at its end. */
    unsigned snapshot_took, snapshot_ended;
    raft_term hint_term;  /* PROBE: it has no greater term before `next`; 0: not known */
    /* Catching up in rounds (dissertation 4.2.1): this one is for all up to round_goal. */
    raft_index round_goal;
    unsigned round_ticks; /* since it began */
    bool round_fast;      /* the last one took less than an election time-out */
    struct inflight ring[RING_MSGS_MAX];
    unsigned ring_head, ring_n;
    uint64_t ring_bytes;
    unsigned n_arrived;     /* the oldest appends in the ring, which wait only for the member's disk */
    uint64_t arrived_bytes; /* of these */
    raft_term sent_term;    /* of the newest entry in the ring, which may be compacted by now */
    uint64_t window;        /* bound of the bytes on the link; it follows the member's link */
    uint64_t disk_window;   /* bound of ring_bytes; it follows the member's disk */
    unsigned ticks;         /* wraps */
    unsigned base_ticks;    /* the least that an append has taken */
    bool asked;             /* an empty append was sent behind the newest one */
    raft_id via;            /* who relays the appends in transit (relay.c); or RAFT_NONE */
    uint64_t spare_bytes;   /* so much more may be withheld from it (thrift.c); 0: nothing is */
    bool suspect;           /* says so of itself: match and rounds steer, but do not count */
    uint64_t repair_number; /* of its newest REPAIR; 0: none in this term */
    raft_index repair_goal; /* the entry that was made for it */
};

/* A new leader knows nothing of anybody: PROBE at next, match 0. */
void progress_reset(struct progress *p, raft_index next);

/* It turned out to be suspect, or not to be so any more: as a new leader knows it. */
void progress_doubt(struct progress *p, raft_index next, bool suspect);

/* May one more append be sent now? (Whether there is anything to send is the caller's question.) */
bool progress_may_send(const struct progress *p);
/* Do its windows allow one, too? They bind only a member that lacks committed entries: commits may wait for
 * the others, and the host bounds what is uncommitted. */
bool progress_has_room(const struct progress *p, raft_index commit);
/* An append was sent that ends with the entry `last` (>= next) of `term`. */
void progress_sent(struct progress *p, raft_index last, raft_term term, uint64_t bytes);
raft_index progress_last_sent(const struct progress *p); /* 0: no append is under way */
bool progress_in_transit(const struct progress *p);      /* an append is not known to have arrived */
raft_index progress_received(const struct progress *p);  /* as `match`, but durably or not */
/* Further appends go through `via`, or directly if that is RAFT_NONE. */
void progress_route(struct progress *p, raft_id via);

/* The member has received everything up to `index`, durably or not; call it before progress_acked, too. The
 * window shrinks for each append that took `slow_ticks` longer than the base, and grows for the others, the more
 * the faster they were. So a member with a slow link falls behind in the leader's log, and not in queues that it
 * shares with other groups. */
#define WINDOW_BYTES_MIN   KIB(128)
#define WINDOW_BYTES_FIRST KIB(512)
void progress_adapt(struct progress *p, raft_index index, unsigned slow_ticks);
/* Before progress_acked: the same for disk_window, by the whole time until an append is durable. Slow syncs need a
 * large window to keep up, and a disk that lacks bandwidth a small one, or each of its writes would take long. */
#define DISK_WINDOW_BYTES_MIN MIB(2)
void progress_adapt_to_disk(struct progress *p, raft_index index, unsigned slow_ticks);

/* The member has everything up to `index` durably. True if match grew. */
bool progress_acked(struct progress *p, raft_index index);
/* It refused an append after `rejected`; it may agree at `hint`. False: the answer is out of date.
 */
bool progress_rejected(struct progress *p, raft_index rejected, raft_index hint);
/* After progress_rejected: the term that came with the hint. */
void progress_hinted(struct progress *p, raft_term term);
/* The entries from `lower` to before `next` have terms that the member cannot have. Nothing happens
 * unless it is still to be probed at `next`. */
void progress_back_up(struct progress *p, raft_index next, raft_index lower);
/* Per tick while the leader reads entries for it: that time is not the member's silence. */
void progress_waits(struct progress *p);
/* It has acknowledged an entry that the leader still has in memory. */
void progress_in_memory(struct progress *p);
/* It answered a heartbeat, and has received everything up to `received` (durably or not). True: what
 * was sent beyond that was sent `patience` ticks ago or more, so the caller asks with an empty append.
 * Without an append under way (a snapshot was sent, and nothing came of it yet) it is probed again after
 * `patience_idle`. */
bool progress_heard(struct progress *p, raft_index received, unsigned patience,
                    unsigned patience_idle);

/* thrift.c. Only a member that was sent all of the log, up to `last`, begins to be spared. That ends
 * when SPARE_BYTES_MAX were withheld from it, and with each change of state. */
#define SPARE_BYTES_MAX KIB(64)
void progress_spare(struct progress *p, raft_index last);
void progress_withhold(struct progress *p, uint64_t bytes);
void progress_hurry(struct progress *p);
bool progress_is_spared(const struct progress *p);

void progress_need_snapshot(struct progress *p);
/* In SNAPSHOT, and the log can serve the member from match + 1 after all. */
void progress_resume(struct progress *p);
void progress_snapshot_sent(struct progress *p, raft_index index, bool ok);
/* May the host send a snapshot in place of a long log? The first one, always. But the member of a busy group would then
 * get one after the other. So it must go on with the log, unless a round takes it longer than the snapshot did. */
bool progress_snapshot_will_do(const struct progress *p);
/* last: of the leader's log. */
void progress_tick(struct progress *p, raft_index last, unsigned election_ticks);

/* May a learner be promoted? Its last round was fast, this one is not slow, it lacks no more than
 * `lag` entries, was heard within an election time-out, and is not suspect. */
bool progress_caught_up(const struct progress *p, raft_index last, raft_index lag,
                        unsigned election_ticks);

char progress_letter(const struct progress *p); /* p r s */
