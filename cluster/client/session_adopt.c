/* SPDX-License-Identifier: Apache-2.0 */
/* session_adopt.c - keeps the journal, and settles what an earlier process has left in it. */
#include "cluster/client/session_adopt.h"

#include "cluster/base/proto/delegation.h"
#include "cluster/client/impl.h"
#include "cluster/client/outcome.h"

/* --- the journal: it is volatile, so a kill leaves the stores in this order --- */

void journal_opened(struct client *c)
{
    volatile struct client_journal *j = c->journal;

    if (!j)
        return;
    /* The previous session stays until the last store: it has ended, but may have an eviction to pass on. */
    for (unsigned i = 0; i < SHARDS_MAX; i++)
        j->shards[i].unanswered = j->shards[i].epoch = j->shards[i].take_seq = 0;
    j->next_seq = c->next_seq;
    j->session = c->session;
}

static volatile struct journal_shard *shard_of(struct client *c, uint16_t shard)
{
    return c->journal && shard < SHARDS_MAX ? &c->journal->shards[shard] : NULL;
}

/* NULL: nobody wants one, or the call was abandoned. */
static volatile struct receipt *receipt_of(struct client *c, const struct client_call *call)
{
    return !call->txn ? NULL : call->txn->batch ? &c->batches->last : call->txn->receipt;
}

static void begin_receipt(struct client *c, const struct client_call *call)
{
    volatile struct receipt *r = receipt_of(c, call);

    if (!r)
        return;
    r->state = RECEIPT_NONE;
    if (call->txn->batch)
        c->batches->sent = call->txn->batch;
    r->session = call->client;
    r->seq = call->seq;
    r->acked_below = call->acked_below;
    r->shard = call->shard;
    r->state = RECEIPT_SENT;
}

/* After any other status, an earlier copy of the request may have been executed. */
static void end_receipt(volatile struct receipt *r, const struct client_call *call)
{
    if (r && call->reply_type == MSG_txn_reply && call_status(call) == 0)
        r->state = RECEIPT_DONE;
    else if (r && call_status(call) == ERR_FAILED)
        r->state = RECEIPT_NONE;
}

static void count_batch(volatile struct batch_receipts *b)
{
    if (b->last.state == RECEIPT_DONE)
        b->done = b->sent;
}

void journal_numbered(struct client *c, const struct client_call *call)
{
    volatile struct journal_shard *s = shard_of(c, call->shard);

    if (!s)
        return;
    const struct msg_txn *m = &call->txn->m;
    c->journal->next_seq = c->next_seq;
    s->unanswered++;
    begin_receipt(c, call);
    if (delegation_is_take(m) && (m->n_compares == 0 || m->compares[0].arg == 0)) {
        s->take_acked_below = call->acked_below;
        s->take_seq = call->seq;
    }
}

void journal_answered(struct client *c, const struct client_call *call)
{
    volatile struct journal_shard *s = shard_of(c, call->shard);
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_txn_reply reply;

    if (!s)
        return;
    end_receipt(receipt_of(c, call), call);
    count_batch(c->batches);
    if (call->reply_type != MSG_txn_reply || call_status(call) != 0)
        return;
    const struct kv_write *w = call->txn ? delegation_write(&call->txn->m) : NULL;
    if (w && w->op == KV_RETURN && w->arg == s->epoch)
        s->epoch = 0;
    if (call->seq == s->take_seq && dec_txn_reply(buf_bytes(call->reply), &a, &reply) == 0 &&
        reply.n_versions == 1)
        s->epoch = reply.versions[0].version;
}

void journal_released(struct client *c, const struct client_write *w)
{
    volatile struct journal_shard *s = shard_of(c, w->shard);

    if (!s)
        return;
    if (s->take_seq == w->seq)
        s->take_seq = 0;
    s->unanswered--;
}

/* --- adoption --- */

/* A blank under the number of a write gets its result, or else keeps it from being applied. NULL: try again. */
static struct client_call *blank_out(struct client *c, const struct receipt *write)
{
    struct client_call *call CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);

    call->answer_max += RESULT_BYTES_MAX;
    call->shard = write->shard;
    call->client = write->session;
    call->seq = write->seq;
    call->acked_below = write->acked_below;
    return blank_send(c, call, 0, NULL) == 0 && call->reply ? TAKE(call) : NULL;
}

static void settle_receipt(struct client *c, struct receipt *r)
{
    while (r->state == RECEIPT_SENT && r->session == client_session(c)) {
        struct client_call *call CLEANUP(call_destroy) = blank_out(c, r);
        if (call) {
            end_receipt(r, call);
            return;
        }
        (void)!cancel_sleep(NULL, BACKOFF_MAX_MS, 0);
    }
    const int outcome = r->state == RECEIPT_SENT ? receipt_ask_outcome(c, r) : -ERR_NO_SESSION;
    if (outcome == 0 || outcome == -ERR_NOT_FOUND)
        r->state = outcome == 0 ? RECEIPT_DONE : RECEIPT_NONE;
}

/* The batches of this process are numbered from 1 again. */
static void settle_receipts(struct client *c, struct batch_receipts *batches,
                            struct receipt *const *receipts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct receipt *r = receipts[i];
        if (r->state == RECEIPT_BATCHED) {
            settle_receipt(c, &batches->last);
            count_batch(batches);
            r->state = r->seq <= batches->done ? RECEIPT_DONE : RECEIPT_NONE;
        } else {
            settle_receipt(c, r);
        }
    }
    c->batches->last.state = RECEIPT_NONE;
    c->batches->done = 0;
}

/* The result of a TAKE has the epoch. */
static bool settle_take(struct client *c, uint16_t shard)
{
    volatile struct journal_shard *s = shard_of(c, shard);

    if (!s->take_seq)
        return true;
    const struct receipt sent = {c->journal->session, s->take_seq, s->take_acked_below, shard};
    struct client_call *take CLEANUP(call_destroy) = blank_out(c, &sent);
    if (!take)
        return false;
    journal_answered(c, take);
    s->take_seq = 0;
    return true;
}

/* Any write acknowledges the lower numbers in its shard, which refuses them from then on. This one changes nothing. */
static bool fence_writes(struct client *c, uint16_t shard)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t key[3] = {0};

    if (!shard_of(c, shard)->unanswered)
        return true;
    put_be16(key, shard);
    txn_version(&t, bytes_of(key, sizeof(key)), UINT64_MAX);
    txn_delete(&t, bytes_of(key, sizeof(key)));
    if (txn_run(c, &t, 0, NULL) != -ERR_FAILED)
        return false;
    shard_of(c, shard)->unanswered = 0;
    return true;
}

static bool return_delegation(struct client *c, uint16_t shard)
{
    struct txn t CLEANUP(txn_finish) = {0};

    if (!shard_of(c, shard)->epoch)
        return true;
    txn_return(&t, shard, shard_of(c, shard)->epoch);
    return txn_run(c, &t, 0, NULL) == 0;
}

/* Other mounts wait for the lease of the earlier process until this one listens. */
static void listen_everywhere(struct client *c)
{
    leader_learn_shards(c, NULL);
    for (uint16_t shard = 0; shard < client_shards(c); shard++)
        client_keep_lease(c, shard);
}

/* If the session ends first, the next one inherits its eviction. */
static void learn_eviction(struct client *c, uint64_t session)
{
    bool evicted = false;

    while (client_session(c) && eviction_inherit(c, session, session, NULL, &evicted) < 0)
        (void)!cancel_sleep(NULL, BACKOFF_MAX_MS, 0);
    c->evicted = evicted;
}

int client_adopt(struct client *c, struct client_journal *journal, struct batch_receipts *batches,
                 struct receipt *const *receipts, size_t n)
{
    /* In this order: a fence discards the results of a TAKE and for receipts. */
    static bool (*const steps[])(struct client *, uint16_t) = {settle_take, fence_writes,
                                                               return_delegation};

    c->journal = journal;
    c->batches = batches;
    c->announced_as = journal->announced_as;
    client_note_time(c, journal->time);
    int r = journal->session ? session_adopt(c, journal->session, journal->next_seq) : 0;
    if (r < 0)
        return r;
    if (journal->session)
        listen_everywhere(c);
    settle_receipts(c, batches, receipts, n);
    if (!journal->session)
        return 0;
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        for (uint16_t shard = 0; shard < SHARDS_MAX; shard++)
            while (client_session(c) && !steps[i](c, shard))
                (void)!cancel_sleep(NULL, BACKOFF_MAX_MS, 0);
    learn_eviction(c, journal->session);
    return 0;
}
