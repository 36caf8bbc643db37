/* SPDX-License-Identifier: Apache-2.0 */
/* apply_delegation.c - TAKE, CLEAN, RETURN and REVOKE of write delegations (base/proto/delegation.h). */
#include "cluster/kv/apply.h"
#include "cluster/kv/stored_levels.h"

const struct kv_delegations *kv_delegations(const struct kv *kv)
{
    return &kv->delegations;
}

/* --- TAKE ------------------------------------------------------------------------------------- */

static bool claims_overlap(const struct delegation_claim *a, const struct delegation_claim *b)
{
    uint64_t id;

    for (size_t i = 0; i < a->n_ids; i++) {
        if (delegation_claim_find(b, a->ids[i], a->ids[i], &id))
            return true;
    }
    return a->first < a->end && delegation_claim_find(b, a->first, a->end - 1, &id);
}

static bool is_free(const struct kv *kv, const struct kv_delegation *wanted)
{
    const struct kv_delegations *s = &kv->delegations;
    unsigned end;

    for (unsigned i = kv_delegations_of_shard(s, wanted->shard, &end); i < end; i++) {
        const struct kv_delegation *d = kv_delegation_at(s, i);

        if (d->client != wanted->client && claims_overlap(&wanted->claim, &d->claim))
            return false;
    }
    return !locks_on_claim(&kv->locks, wanted->shard, &wanted->claim);
}

/* Adds `old` to *claim. False: the two do not fit into one claim. */
static bool merge(struct delegation_claim *claim, const struct delegation_claim *old,
                  struct arena *a)
{
    struct delegation_claim sum = *old;

    if (claim->tags.n > 0 && !bytes_eq(claim->tags, old->tags))
        return false;
    if (old->first == old->end) {
        sum.first = claim->first;
        sum.end = claim->end;
    } else if (claim->first < claim->end) {
        if (claim->first > old->end || old->first > claim->end)
            return false;
        sum.first = MIN(old->first, claim->first);
        sum.end = MAX(old->end, claim->end);
    }
    sum.n_ids += claim->n_ids;
    uint64_t *ids = arena_array(a, sum.n_ids, sizeof(*ids));
    for (size_t i = 0; i < sum.n_ids; i++)
        ids[i] = i < old->n_ids ? old->ids[i] : claim->ids[i - old->n_ids];
    sum.ids = ids;
    return delegation_claim_decode(delegation_claim_encode(&sum, a), a, claim) == 0;
}

/* The delegation as the TAKE leaves it; a new one has no epoch yet. False: it is refused. */
static bool judge_take(struct kv *kv, const struct msg_txn *t, struct kv_delegation *ret)
{
    const struct kv_delegations *s = &kv->delegations;
    const struct kv_write *w = &t->writes[0];
    uint16_t shard = get_be16(w->key.p);
    const struct kv_delegation *old = kv_delegation_find(s, shard, t->client);
    struct kv_delegation d = {shard, t->client, old ? old->epoch : 0, .dirty = true};

    if (w->arg == DELEGATION_TAKE_REFUSED || kv_shard(kv, shard)->state != SHARD_OWNED ||
        !kv_listens(kv, t->client) || delegation_claim_decode(w->value, &kv->arena, &d.claim) < 0 ||
        !is_free(kv, &d))
        return false;
    if (old ? !merge(&d.claim, &old->claim, &kv->arena)
            : w->value.n == 0 || kv_delegations_count(s) >= DELEGATIONS_MAX)
        return false;
    if (s->n_ids - (old ? old->claim.n_ids : 0) + d.claim.n_ids > DELEGATIONS_IDS_MAX)
        return false;
    *ret = d;
    return true;
}

/* --- TAKE, CLEAN and RETURN as transactions --------------------------------------------------- */

int apply_delegation_run(struct kv *kv, struct txn_run *run, struct msg_txn_reply *ret,
                         struct kv_delegation *ret_taken)
{
    const struct msg_txn *t = run->txn;
    struct txn_run without_write = *run;
    struct msg_txn reads = *t;
    bool readable = !kv_blocks(kv, t);

    reads.n_writes = 0;
    reads.n_reads = readable ? t->n_reads : 0;
    without_write.txn = &reads;
    without_write.part = true;
    int err = kv_txn_run(&without_write, ret);
    if (err || ret->status != 0)
        return err;
    if (!readable || (delegation_is_take(t) && !judge_take(kv, t, ret_taken))) {
        ret->status = ERR_FAILED;
        ret->failed = t->n_compares;
    }
    return 0;
}

void apply_delegation_write(struct kv *kv, const struct msg_txn *t, uint64_t version,
                            const struct kv_delegation *taken)
{
    const struct kv_write *w = &t->writes[0];
    const struct kv_delegation *old =
        kv_delegation_find(&kv->delegations, layout_shard(w->key), t->client);

    if (w->op == KV_TAKE) {
        struct kv_delegation d = *taken;

        d.epoch = old ? old->epoch : version;
        kv_delegation_put(&kv->delegations, &d, &kv->round, &kv->arena);
    } else if (old && old->epoch == w->arg && w->op == KV_CLEAN) {
        struct kv_delegation d = *old;

        d.dirty = false;
        kv_delegation_put(&kv->delegations, &d, &kv->round, &kv->arena);
    } else if (old && old->epoch == w->arg) {
        kv_delegation_delete(&kv->delegations, old, &kv->round, &kv->arena);
    }
}

/* --- revocation ------------------------------------------------------------------------------- */

/* A session's delegations are revoked one by one, and the first stands for all. But group 0, the only one that knows
 * the level, may have the session's report of an earlier loss, which an administrator may have dismissed. */
static void note_loss(struct kv *kv, struct session_event loss)
{
    const struct session_event *old = session_events_find(&kv->delegations.losses, loss.client);

    if (old && kv->level < STORED_LEVEL_LOSS_RENEWED)
        return;
    if (old)
        loss.name = arena_copy(&kv->arena, old->name);
    session_events_put(&kv->delegations.losses, &loss, &kv->round, &kv->arena);
}

static void revoke_delegation(struct kv *kv, const struct kv_entry *e,
                              const struct kv_delegation *d, struct bytes name)
{
    const struct session_event loss = {d->client, name, e->time_ns};

    if (d->dirty)
        note_loss(kv, loss);
    kv_delegation_delete(&kv->delegations, d, &kv->round, &kv->arena);
}

/* The reason is checked again here, because a TAKE may have been logged before this entry. */
int apply_delegation_revoke(struct kv *kv, const struct kv_entry *e, struct bytes in,
                            const struct kv_sink *sink)
{
    struct msg_delegation_revoke m;

    if (dec_delegation_revoke(in, &kv->arena, &m) < 0 || m.name.n > SESSION_NAME_MAX ||
        (m.reason != REVOKE_CLEAN && m.reason != REVOKE_SESSION_ENDED))
        return apply_status(kv, e, sink, -ERR_INVALID);
    const struct kv_delegation *d = kv_delegation_find(&kv->delegations, m.shard, m.client);
    if (!d || d->epoch != m.epoch)
        return apply_status(kv, e, sink, 0);
    if (m.reason == REVOKE_CLEAN ? d->dirty : kv_has_session(kv, m.client))
        return apply_status(kv, e, sink, -ERR_FAILED);
    revoke_delegation(kv, e, d, m.name);
    return apply_status(kv, e, sink, 0);
}

void apply_delegations_end(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    for (unsigned i = kv_delegations_count(&kv->delegations); i > 0; i--) {
        const struct kv_delegation *d = kv_delegation_at(&kv->delegations, i - 1);

        if (d->client == client)
            revoke_delegation(kv, e, d, BYTES_NONE);
    }
}

int apply_loss_report(struct kv *kv, const struct kv_entry *e, struct bytes in,
                      const struct kv_sink *sink)
{
    struct msg_loss_report m;

    if (kv->gid != 0 || dec_loss_report(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    const struct session *s = sessions_find(&kv->sessions, m.client);
    if (!s)
        return apply_status(kv, e, sink, -ERR_NO_SESSION);
    const struct session_event loss = {m.client, bytes_of(s->name, s->name_len), e->time_ns};
    session_events_put(&kv->delegations.losses, &loss, &kv->round, &kv->arena);
    return apply_status(kv, e, sink, 0);
}
