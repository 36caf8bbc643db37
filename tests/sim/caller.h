/* SPDX-License-Identifier: Apache-2.0 */
/*
 * caller.h - what cluster/client is to a real mount: connections, a session, and calls that are
 * repeated at any node until they have a result. A write keeps its (client, seq), and an earlier
 * attempt may still be in flight. The owner polls its calls in `on_run`, which runs after each frame
 * and at least every 100 ms.
 *
 * A caller can be stopped, cut off from some nodes, or killed. Frames that cannot pass meanwhile are
 * delivered late, in order.
 */
#pragma once

#include "tests/sim/sim.h"

#define ALL_NODES UINT64_MAX

enum call_kind {
    CALL_READ,
    CALL_WRITE,
    CALL_WAIT, /* reads the key of txn.reads[0] by a WAIT that does not have to wait */
    CALL_LISTEN,
    CALL_OPEN,
    CALL_KEEPALIVE,
    CALL_CLOSE,
    CALL_EVICT, /* as `session evict --continue` */
    CALL_FENCE, /* as `session evict` */
    CALL_HELD_UP,
    CALL_SNAPSHOT_READ,
    CALL_CATALOG, /* any request about snapshots to group 0's leader */
};

/* The leadership that has promised to recall something. term 0: nobody has. */
struct promise {
    uint32_t gid;
    uint64_t term;
};

struct call {
    /* The owner sets these before caller_start. */
    enum call_kind kind;
    struct arena memory;
    struct msg_txn txn;
    struct msg_listen listen;
    uint16_t shard;       /* of HELD_UP */
    uint64_t session;     /* of EVICT and FENCE; caller_start sets that of the other kinds */
    bool anywhere;        /* a read that is first sent to a random node */
    struct promise lease; /* that a read names, to save its read point */
    uint64_t snapshot;    /* of SNAPSHOT_READ */
    unsigned type;        /* of CATALOG: the message and its body */
    struct bytes body;

    /* The result. status: 0, ERR_FAILED, or ERR_NO_SESSION if the session ended first. Of a
     * SNAPSHOT_READ also ERR_NOT_FOUND; of CATALOG any that a retry would not change. */
    bool done;
    unsigned status;
    struct msg_txn_reply reply;
    struct msg_recalls recalls;
    struct promise promise;
    unsigned answer_type; /* of CATALOG */
    struct bytes answer;

    uint64_t number, began_at;
    uint64_t due_at; /* of the next attempt, or of giving this one up */
    unsigned attempts;
    unsigned node; /* of the present attempt; 0: there is none */
    bool sent;
};

struct caller_link {
    struct net_conn *conn;
    bool greeted;
    GQueue in, out; /* GBytes: frames that are held back */
};

struct caller {
    struct net_user end;
    struct sim *sim;
    struct rng *rng;
    char name[24];
    bool reads_anywhere; /* followers serve its reads */
    bool wants_session;  /* it opens one whenever it has none */
    void (*on_run)(struct caller *c);

    uint64_t session; /* 0: none */
    bool dead;
    uint64_t stopped_until;
    uint64_t cut_until, cut_from; /* cut_from: bit i - 1 is node i */

    struct caller_link links[SIM_NODES + 1];
    unsigned leaders[SIM_GROUPS]; /* 0: unknown */
    GPtrArray *calls;
    struct call *upkeep; /* its own OPEN or KEEPALIVE */
    uint64_t last_number, last_seq, keepalive_at;
    uint64_t timer_at; /* UINT64_MAX: no timer is set */
};

/* The fields from `name` to `on_run` are the owner's to set. */
void caller_init(struct caller *c, struct sim *s, struct rng *rng, enum role role);
void caller_finish(struct caller *c);            /* frees all calls */
void caller_wake(struct caller *c, uint64_t at); /* on_run runs then, or sooner */
/* It never runs again. If its machine is gone, the nodes do not see its connections close. */
void caller_kill(struct caller *c, bool with_machine);
void caller_say_busy(const struct caller *c); /* logs its calls */
/* So many writes are queued behind an unanswered one that the rest of the window must be kept for
 * batches and delegations. */
bool caller_window_is_short(const struct caller *c);

/* A transaction gets room for `parts` compares, reads and writes each. */
struct call *sim_call_create(enum call_kind kind, unsigned parts);
void sim_call_destroy(struct call *call); /* that was never started */
/* From on_run. A write, LISTEN or CLOSE needs a session. */
struct call *caller_start(struct caller *c, struct call *call);
/* Frees *call, which may be NULL or unfinished, and clears the pointer. */
void caller_drop(struct caller *c, struct call **call);

static inline bool call_is_done(const struct call *call)
{
    return call && call->done;
}
