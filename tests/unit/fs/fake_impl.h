/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_impl.h - what the files of the fake cluster share.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/proto/snapshot.h"
#include "cluster/kv/kv.h"
#include "tests/unit/fs/fake_promise.h"

/* --- fake_promise.c --- */
/* What the cluster has promised a client. Its groups are gid 1 and 2. With the cluster's lock held. */
struct holder {
    const struct client_listener *listener; /* NULL: it is promised nothing */
    bool writes;                            /* answers to writes promise, too */
    GHashTable *units;                      /* GBytes */
    _Atomic enum fake_lease lease;
    _Atomic unsigned late; /* recalls that are not finished */
};

void holder_init(struct holder *h);
void holder_finish(struct holder *h);
/* All that was promised is forgotten; there is a lease for ever in this term. */
void holder_begin(struct holder *h, uint64_t term);
/* Sets the promise of an answer: what was read, and the rows that were put, if one group has all. */
void holder_promise(struct holder *h, struct client *c, struct txn *t, uint64_t term);
/* Tells all but the writer, right before these writes are applied. False: it has let the lock go while a recall was
 * late, so the write must begin again. */
bool fake_recall_others(struct client *writer, const struct msg_txn *m);

/* --- fake_delegation.c: with the cluster's lock held --- */
/* Recalls the delegations that t meets, and waits until they are returned. */
int fake_await_holders(struct client *c, const struct txn *t, unsigned deadline_ms,
                       struct client_cancel *cancel);
void fake_before_take(struct client *c, struct msg_txn *m);
void fake_revoke_all(struct client *c); /* its session has ended, and its leases */
void fake_recall_delegations(struct fake_cluster *k);

/* Without it: see fake_on_observe. */
void fake_prepare(struct client *c, bool direct);
void fake_prepare_all(struct fake_cluster *k, bool direct);

/* --- fake_snapshot.c: with the cluster's lock held --- */
int fake_read_at(struct fake_cluster *k, struct txn *t);

/* --- fake_turn.c --- */
void fake_note_turn(struct client *c, const struct txn *t, unsigned deadline_ms,
                    int rc); /* after t has run */

/* --- fake_client.c, fake_faults.c --- */
struct buf *fake_apply(struct fake_cluster *k, enum kv_command cmd, struct bytes body);
bool fake_fired(struct client_cancel *x);

struct fake_cluster {
    pthread_mutex_t lock;
    pthread_cond_t changed; /* after each entry */
    struct store *store;
    struct kv *kv;
    uint64_t index, time;
    bool shuffle, silent, full, refuses_blocks, blocks_lost;
    struct bytes lost_inline; /* a key; empty: none */
    uint64_t left;            /* of room, while the disk is full */
    uint64_t disk_total, disk_free, disk_room;
    unsigned nodes;
    _Atomic unsigned level;
    GPtrArray *clients; /* lock */
    uint64_t term;
    struct snapshot_catalog catalog; /* lock */
    /* Of the entry being applied. */
    struct buf *reply;
};

struct hook {
    void (*run)(void *arg);
    void *arg;
    bool picky; /* only writer's writes count */
    pthread_t writer;
    bool after; /* the write, not before it */
};

void fake_run_hook(struct hook *h);
int fake_write(struct client *c, struct txn *t); /* with the cluster's lock held */
/* fake_sessions.c. True: fake_cut_off has struck this write. */
bool fake_cuts_off(struct client *c, struct txn *t);

struct client {
    struct fake_cluster *k;
    /* Changed with k->lock. client_session takes none, because a recall takes vnode.lock under it. */
    _Atomic uint64_t session;
    _Atomic bool lost;
    uint64_t seq;        /* k->lock */
    uint64_t unanswered; /* k->lock: the write that fake_cut_off has struck */
    struct fake_outage outage;
    _Atomic unsigned ends_asked;
    _Atomic unsigned turns_asked, turns_used, turns_given_up;
    unsigned local_shards;
    pthread_t maker; /* only what it asks is counted: the volume's own threads ask too */
    unsigned reads, writes, rounds;
    unsigned kept_leases;
    unsigned written_behind; /* by all other threads */
    unsigned read_behind[256];
    unsigned hook_in;
    struct hook hook, after_read, before_sessions;
    unsigned fail_in;
    int fail_err;
    bool fail_late;     /* executed all the same */
    struct buf *failed; /* the last one that was not executed */
    _Atomic bool fail_sessions, refused;
    bool fail_scan;
    void (*prepare)(void *arg, bool direct); /* k->lock */
    void *prepare_arg;
    bool holds_batches;                          /* k->lock */
    struct fake_held_up held_up[GROUPS_MAX + 1]; /* k->lock; by client_group */
    uint32_t beside;
    struct bytes silent;  /* k->lock */
    struct holder holder; /* k->lock */
};

struct client_call { /* executed when it was started, if its groups answered then */
    int rc;
    bool waits;
    unsigned round; /* 0: it is not counted */
};
