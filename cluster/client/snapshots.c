/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/snapshots.h"

#include "cluster/base/text/refusal.h"
#include "cluster/base/rng.h"
#include "cluster/base/progress.h"
#include "cluster/client/impl.h"

/* The client waits this much longer than the leader, so that it gets the leader's report of a
 * timeout. */
#define TAKE_GRACE_MS 5000

static struct client_call *leader_call(struct client *c, unsigned expect)
{
    struct client_call *call = call_create(c, expect);
    call->of_leader = true;
    call_is_small(call);
    return call;
}

/* 0: call->reply is a success of the expected type. */
static int run(struct client *c, struct client_call *call, unsigned deadline_ms,
               struct client_cancel *cancel, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_status status = {0};
    int err = call_run(c, call, deadline_in(deadline_ms), cancel);
    if (err == -ERR_CANCELED)
        return errmsg_set(msg, err, "%s", err_text(err));
    if (err < 0)
        return refusal_set(msg, err, 0, BYTES_NONE);
    if (call_status(call) == 0 && call->reply_type == call->expect)
        return 0;
    if (dec_status(buf_bytes(call->reply), &a, &status) < 0 || status.status == 0)
        return refusal_set(msg, -ERR_INVALID, 0, BYTES_NONE);
    return refusal_set(msg, status.status, 0, status.detail);
}

int snapshots_take(struct client *c, const char *name, enum snapshot_kind kind,
                   struct client_cancel *cancel, struct snapshot_info *ret, struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_snapshot_taken);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_snapshot_take m = {.kind = (uint8_t)kind, .name = bytes_str(name)};
    struct msg_snapshot_taken reply;
    struct rng rng;

    int err = snapshot_name_check(m.name, kind, msg);
    if (err < 0)
        return err;
    rng_seed_os(&rng);
    m.nonce = rng_next(&rng);
    progress_begin_change();
    call->kind = CALL_WAIT;
    call->timeout_is_answer = true;
    call->attempt_ms = SNAPSHOT_TAKE_MS + TAKE_GRACE_MS;
    FRAME(&call->frame, snapshot_take, call->ticket.id, &m);
    err = run(c, call, call->attempt_ms, cancel, msg);
    if (err < 0)
        return err;
    if (dec_snapshot_taken(buf_bytes(call->reply), &a, &reply) < 0 ||
        snapshot_info_decode(reply.record, ret) < 0)
        return refusal_set(msg, -ERR_INVALID, 0, BYTES_NONE);
    return 0;
}

int snapshots_list(struct client *c, unsigned deadline_ms, struct client_cancel *cancel,
                   struct snapshot_catalog *ret, struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_record_list_reply);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_record_list_reply reply = {0};

    FRAME(&call->frame, snapshot_list, call->ticket.id, &(struct msg_snapshot_list){0});
    int err = run(c, call, deadline_ms, cancel, msg);
    if (err < 0)
        return err;
    if (dec_record_list_reply(buf_bytes(call->reply), &a, &reply) < 0)
        return refusal_set(msg, -ERR_INVALID, 0, BYTES_NONE);
    snapshot_catalog_read(reply.records, reply.n_records, ret);
    return 0;
}

int snapshots_remove(struct client *c, uint64_t number, struct client_cancel *cancel,
                     struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_status);

    progress_begin_change();
    FRAME(&call->frame, snapshot_remove, call->ticket.id, &(struct msg_snapshot_remove){number});
    return run(c, call, SNAPSHOT_TAKE_MS, cancel, msg);
}

int snapshots_renew(struct client *c, uint64_t number, struct client_cancel *cancel,
                    struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_status);

    FRAME(&call->frame, snapshot_renew, call->ticket.id, &(struct msg_snapshot_renew){number});
    return run(c, call, UNASKED_MS, cancel, msg);
}

/* Adds one piece of a shard to *sum, and makes m the request for the next piece. */
static int add_usage(struct client *c, struct msg_snapshot_usage *m, struct arena *a,
                     struct client_cancel *cancel, uint64_t *sum, struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_snapshot_usage_reply);
    struct msg_snapshot_usage_reply reply;

    call->shard = m->shard;
    call_aim(c, call);
    FRAME(&call->frame, snapshot_usage, call->ticket.id, m);
    int err = run(c, call, UNASKED_MS, cancel, msg);
    if (err < 0)
        return err;
    if (dec_snapshot_usage_reply(buf_bytes(call->reply), a, &reply) < 0)
        return refusal_set(msg, -ERR_INVALID, 0, BYTES_NONE);
    *sum += reply.bytes;
    m->cursor = arena_copy(a, reply.next);
    if (m->cursor.n == 0)
        m->shard++;
    return 0;
}

int snapshots_usage(struct client *c, const uint64_t *numbers, unsigned n,
                    struct client_cancel *cancel, uint64_t *ret_bytes, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    uint64_t sum = 0;

    for (unsigned i = 0; i < n; i++)
        enc_u64(&e, numbers[i]);
    int err = client_shards(c) ? 0 : client_probe(c, UNASKED_MS, msg);
    struct msg_snapshot_usage m = {.numbers = enc_view(&e)};
    while (err == 0 && m.shard < client_shards(c))
        err = add_usage(c, &m, &a, cancel, &sum, msg);
    if (err == 0)
        *ret_bytes = sum;
    return err;
}

int snapshots_history(struct client *c, const struct msg_history_list *request, struct arena *a,
                      struct msg_history_sums *ret, struct errmsg *msg)
{
    struct client_call *call CLEANUP(call_destroy) = leader_call(c, MSG_history_sums);

    call->shard = request->shard;
    call_aim(c, call);
    FRAME(&call->frame, history_list, call->ticket.id, request);
    int err = run(c, call, UNASKED_MS, NULL, msg);
    if (err == 0 && dec_history_sums(arena_copy(a, buf_bytes(call->reply)), a, ret) < 0)
        return refusal_set(msg, -ERR_INVALID, 0, BYTES_NONE);
    return err;
}
