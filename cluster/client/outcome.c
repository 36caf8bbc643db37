/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The owner of the lowest shard written decides a write, also one across groups. It answers only once it
 * refuses the session, so its answer is final. Group 0 is asked afterwards, because it is the first to
 * know that results may have been dropped, or that a rescue has cut the history.
 */
#include "cluster/client/outcome.h"

#include "cluster/client/impl.h"

#define FENCE_POLL_MS 200

static int check_retained(struct client *c, uint64_t session, struct client_cancel *cancel)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_status);
    const struct msg_session_retained m = {session};

    call_is_small(call);
    FRAME(&call->frame, session_retained, call->ticket.id, &m);
    const int r = call_run(c, call, 0, cancel);
    return r < 0 ? r : call_status(call) ? -ERR_NO_SESSION : 0;
}

/* A blank that has used up the write's number (blank.c) is a stored failure like any other. */
static int take_result(struct client *c, struct txn *t, struct client_call *call)
{
    if (call_status(call) != 0)
        return -ERR_NOT_FOUND;
    if (!t)
        return 0;
    buf_unref(t->reply_buf);
    t->reply_buf = buf_ref(call->reply);
    t->promise = (struct promise){0};
    if (dec_txn_reply(buf_bytes(t->reply_buf), &t->arena, &t->reply) < 0 ||
        t->reply.n_reads != t->m.n_reads)
        return -ERR_INVALID;
    cluster_time_learn(c, call, t->reply.time);
    return 0;
}

/* 1: the owner has not heard of the time-out yet. */
static int ask_once(struct client *c, struct msg_result_get m, struct txn *t,
                    struct client_cancel *cancel)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);

    call_is_small(call);
    call->answer_max += RESULT_BYTES_MAX;
    call->shard = m.shard;
    call->of_leader = true;
    call_aim(c, call);
    FRAME(&call->frame, result_get, call->ticket.id, &m);
    int r = call_run(c, call, 0, cancel);
    if (r == 0)
        r = check_retained(c, m.client, cancel);
    if (r < 0)
        return r;
    if (call->reply_type == MSG_txn_reply)
        return take_result(c, t, call);
    if (call_status(call) == ERR_NO_SESSION)
        return 1;
    return call_status(call) == ERR_NOT_FOUND ? -ERR_NOT_FOUND : -ERR_NO_SESSION;
}

/* t gets the reply, or is NULL. */
static int ask(struct client *c, struct msg_result_get m, struct txn *t,
               struct client_cancel *cancel)
{
    int r;

    do
        r = ask_once(c, m, t, cancel);
    while (r > 0 && (r = cancel_sleep(cancel, FENCE_POLL_MS, 0)) == 0);
    return r == 0 || r == -ERR_NOT_FOUND || r == -ERR_CANCELED ? r : -ERR_NO_SESSION;
}

int txn_ask_outcome(struct client *c, struct txn *t, struct client_cancel *cancel)
{
    return ask(c, (struct msg_result_get){t->m.client, t->m.seq, shard_of_txn(&t->m)}, t, cancel);
}

int receipt_ask_outcome(struct client *c, const struct receipt *r)
{
    return ask(c, (struct msg_result_get){r->session, r->seq, r->shard}, NULL, NULL);
}
