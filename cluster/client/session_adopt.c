/* SPDX-License-Identifier: Apache-2.0 */
/* session_adopt.c - keeps the journal, and settles what an earlier process has left in it. */
#include "cluster/client/session_adopt.h"

#include "cluster/base/proto/delegation.h"
#include "cluster/client/impl.h"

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

void journal_numbered(struct client *c, const struct client_call *call)
{
    volatile struct journal_shard *s = shard_of(c, call->shard);

    if (!s)
        return;
    const struct msg_txn *m = &call->txn->m;
    c->journal->next_seq = c->next_seq;
    s->unanswered++;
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

    if (!s || call->reply_type != MSG_txn_reply || call_status(call) != 0)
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

/* A blank under the number of the TAKE gets its result, and so the epoch, or else keeps it from being applied. */
static bool settle_take(struct client *c, uint16_t shard)
{
    volatile struct journal_shard *s = shard_of(c, shard);

    if (!s->take_seq)
        return true;
    struct client_call *take CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);
    take->shard = shard;
    take->client = c->journal->session;
    take->seq = s->take_seq;
    take->acked_below = s->take_acked_below;
    if (blank_send(c, take, 0, NULL) < 0 || !take->reply)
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

int client_adopt(struct client *c, struct client_journal *journal)
{
    /* In this order: a fence discards the result of a TAKE. */
    static bool (*const steps[])(struct client *, uint16_t) = {settle_take, fence_writes,
                                                               return_delegation};

    c->journal = journal;
    c->announced_as = journal->announced_as;
    client_note_time(c, journal->time);
    if (!journal->session)
        return 0;
    int r = session_adopt(c, journal->session, journal->next_seq);
    if (r < 0)
        return r;
    listen_everywhere(c);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        for (uint16_t shard = 0; shard < SHARDS_MAX; shard++)
            while (client_session(c) && !steps[i](c, shard))
                (void)!cancel_sleep(NULL, BACKOFF_MAX_MS, 0);
    learn_eviction(c, journal->session);
    return 0;
}
