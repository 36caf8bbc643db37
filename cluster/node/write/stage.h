/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stage.h - parks, resumes, cancels and counts the requests that wait at the stages of the write path (README.md).
 *
 * This file knows no stage by name: it follows the table in path.c. A stage decides only whether a request must wait,
 * and when it may go on.
 *
 * A parked request belongs to its stage, and leaves by exactly one of stage_resume, stage_cancel and stage_unpark.
 * Each of them frees the struct parked. A stage cancels all its requests when the leadership or the replica ends.
 *
 * All of this runs on the node's thread. Errors are -ERR_* codes.
 */
#pragma once

#include "cluster/base/proto/write_stage.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/group.h"

enum write_kind {
    WRITE_NONE = 0,         /* a read or other request that shares a stage; it is not counted */
    WRITE_TXN = 1 << 0,     /* a client's transaction */
    WRITE_PREPARE = 1 << 1, /* this group's part of a transaction that another group coordinates */
    WRITE_FREEZE = 1 << 2,  /* the command by which this group stops serving a moving shard */
};

/* A request on its way through the stages. It only borrows its bytes, so one that never waits is not copied. */
struct write_request {
    enum write_kind kind;
    struct conn *conn; /* these three are used only while `request` is NULL */
    uint64_t id;
    unsigned type;
    struct request *request; /* from STAGE_TURN on */
    struct bytes body;
    struct msg_txn txn;               /* of a TXN or a PREPARE */
    struct msg_group_command command; /* of a PREPARE or a FREEZE */
};

/* Returns 0 if the request goes on, one of these, or an error with which it is to be refused. */
typedef int stage_fn(struct group *g, struct write_request *w);
enum {
    STAGE_TAKEN = 1, /* it is parked, answered or proposed */
    STAGE_FULL,      /* it should wait, but there is no room */
};

/* A row of the table. */
struct stage {
    unsigned kinds;   /* the bits of enum write_kind that pass through it */
    stage_fn *before; /* work that lies between the previous stage and this one; or NULL */
    stage_fn *admit;
    enum {
        RESUME_AT_START, /* as if it had just arrived; dropped if its connection has closed */
        RESUME_AT_NEXT,
        RESUME_BY_STAGE, /* the stage calls stage_unpark, and never stage_resume */
    } resume;
    bool waits_once;     /* stage_has_released stays true after a wait at another stage */
    bool is_optional;    /* at a limit the request goes on; otherwise it is refused with ERR_BUSY */
    bool ends_with_conn; /* its requests are cancelled when their connection closes */
    /* Limits. 0: the stage has none, or applies its own. */
    unsigned parked_max;  /* in one group */
    unsigned patience_ms; /* applied by stage_resume_ready */
    size_t bytes_max;     /* its bodies count in node.queued_write_bytes, not in request_bytes */
};

struct parked {
    /* NULL for an attempt of a coordinator, which keeps its request and must use stage_unpark. */
    struct request *request;
    uint64_t session, seq; /* of write_request.txn */
    /* For the stage to set. on_cancel, unless NULL, frees the stage's own record of the request. */
    uint64_t value;
    void (*on_cancel)(void *record);
    void *record;

    struct group *group;
    enum write_stage stage;
    bool is_write;
    uint64_t since_tick;
    GList link;
};

/* The state of one replica's stages. */
struct stages {
    GQueue parked[WRITE_STAGES]; /* struct parked, the oldest first unless the stage sorts them */
    struct fence *fence;
    struct cold_read *cold_read; /* of the request that is being served, or the next; or NULL */
    struct write_queue *write_queue;
    struct throttle *throttle;
    struct turns *turns;
    struct lock_queue *lock_queue;
};

extern const struct replica_part stages_part;

/* Sets w's kind, txn and command from the body of a TXN or GROUP_COMMAND.
 * The txn of a PREPARE that does not decode stays empty, and
 * the last stage refuses it. False: the body is malformed. */
NODISCARD bool write_request_decode(struct write_request *w, struct arena *a);

/* Passes w through the stages from `first` on, and takes it over. An error, which the caller must answer, is returned
 * only if w has no request yet. */
int stages_run(struct group *g, struct write_request *w, enum write_stage first);
/* The same for a request that has its body, and has passed the stages before `first`. */
void stages_continue(struct group *g, struct request *r, enum write_stage first);
/* Passes w through this stage alone. Returns 0, STAGE_TAKEN or an error. */
NODISCARD int stage_pass(struct group *g, struct write_request *w, enum write_stage stage);

/* Keeps w's body (buf_share), and takes over its request, or creates one if it has a connection.
 * NULL: a limit is reached, and nothing was done. */
NODISCARD struct parked *stage_park(struct group *g, const struct write_request *w,
                                    enum write_stage stage);

/* Sends the request on, as the column `resume` says. */
void stage_resume(struct parked *p);
/* Resumes, in their order, those that are ready, and ends the wait of those whose time is up.
 * Serving one of them must not remove another from this stage. */
void stage_resume_ready(struct group *g, enum write_stage stage,
                        bool (*is_ready)(const struct parked *p));
/* Whether this stage has resumed the request that is being served again. */
bool stage_has_released(const struct group *g, enum write_stage stage);
/* Returns the request to a stage that goes on with it by itself. */
struct request *stage_unpark(struct parked *p);

/* Answers with err, or not at all if that is 0. */
void stage_cancel(struct parked *p, int err);
void stage_cancel_all(struct group *g, enum write_stage stage, int err);

/* Adds to a status the counters of each stage at which a write has waited since the node started. */
void stages_counters(struct node *n, struct counter_list *list);
