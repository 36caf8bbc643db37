/* SPDX-License-Identifier: Apache-2.0 */
/* What a leader does about write delegations (cluster/node/recall.c), for the fake cluster. */
#include "cluster/base/clock.h"
#include "cluster/kv/delegations.h"
#include "cluster/kv/kv.h"
#include "tests/unit/fs/fake_impl.h"

static void set_listener(struct client *c, bool gone)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_listener m = {.client = c->session, .gone = gone};
    enc_listener(&e, &m);
    buf_unref(fake_apply(c->k, KV_CMD_LISTENER, enc_view(&e)));
}

void fake_before_take(struct client *c, struct msg_txn *m)
{
    if (c->holder.listener && !kv_listens(c->k->kv, c->session))
        set_listener(c, false);
    if (c->k->full)
        m->writes[0].arg = DELEGATION_TAKE_REFUSED;
}

void fake_revoke_all(struct client *c)
{
    if (!kv_listens(c->k->kv, c->session))
        return;
    for (uint32_t gid = 1; gid <= 2; gid++)
        c->holder.listener->forget(c->holder.listener->ctx, gid);
    set_listener(c, true);
}

static void recall(void *cluster, const struct kv_delegation *d, uint64_t id)
{
    const struct fake_cluster *k = cluster;
    uint8_t space[DELEGATION_KEY];
    for (guint i = 0; i < k->clients->len; i++) {
        const struct client *c = k->clients->pdata[i];
        if (c->session == d->client)
            c->holder.listener->recall(c->holder.listener->ctx,
                                       delegation_recall_key(space, d->shard, id));
    }
}

void fake_recall_delegations(struct fake_cluster *k)
{
    const struct kv_delegations *all = kv_delegations(k->kv);
    for (unsigned i = 0; i < kv_delegations_count(all); i++)
        recall(k, kv_delegation_at(all, i), DELEGATION_NO_ID);
}

static bool meets(struct client *c, const struct txn *t, kv_delegation_met *each)
{
    struct msg_txn m = t->m;
    m.client = c->session;
    return !delegation_write(&m) && kv_delegations_meet(kv_delegations(c->k->kv), &m, each, c->k);
}

int fake_await_holders(struct client *c, const struct txn *t, unsigned deadline_ms,
                       struct client_cancel *cancel)
{
    uint64_t until_ns = clock_mono_ns() + deadline_ms * UINT64_C(1000000);
    if (t->speculative)
        return meets(c, t, NULL) ? -ERR_BUSY : 0;
    while (meets(c, t, recall) || (c->holds_batches && t->m.n_writes && !delegation_write(&t->m) &&
                                   delegation_is_used(&t->m))) {
        const struct timespec soon = clock_timespec(clock_mono_ns() + 5000000);
        if (fake_fired(cancel))
            return -ERR_CANCELED;
        if (deadline_ms && clock_mono_ns() >= until_ns)
            return -ERR_TIMEOUT;
        (void)pthread_cond_clockwait(&c->k->changed, &c->k->lock, CLOCK_MONOTONIC, &soon);
    }
    return 0;
}

void fake_on_observe(struct client *c, void (*prepare)(void *arg, bool direct), void *arg)
{
    pthread_mutex_lock(&c->k->lock);
    c->prepare = prepare;
    c->prepare_arg = arg;
    pthread_mutex_unlock(&c->k->lock);
}

void fake_prepare(struct client *c, bool direct)
{
    pthread_mutex_lock(&c->k->lock);
    void (*prepare)(void *, bool) = c->prepare;
    void *arg = c->prepare_arg;
    pthread_mutex_unlock(&c->k->lock);
    if (prepare)
        prepare(arg, direct);
}

void fake_prepare_all(struct fake_cluster *k, bool direct)
{
    pthread_mutex_lock(&k->lock);
    for (guint i = 0; i < k->clients->len; i++) {
        struct client *c = k->clients->pdata[i];
        pthread_mutex_unlock(&k->lock);
        fake_prepare(c, direct);
        pthread_mutex_lock(&k->lock);
    }
    pthread_mutex_unlock(&k->lock);
}

void fake_hold_batches(struct client *c, bool on)
{
    pthread_mutex_lock(&c->k->lock);
    c->holds_batches = on;
    pthread_cond_broadcast(&c->k->changed);
    pthread_mutex_unlock(&c->k->lock);
}

unsigned fake_delegations(struct fake_cluster *k, bool dirty)
{
    unsigned n = 0;
    pthread_mutex_lock(&k->lock);
    const struct kv_delegations *all = kv_delegations(k->kv);
    for (unsigned i = 0; i < kv_delegations_count(all); i++)
        n += !dirty || kv_delegation_at(all, i)->dirty;
    pthread_mutex_unlock(&k->lock);
    return n;
}

void client_keep_lease(struct client *c, uint16_t shard)
{
    if (pthread_equal(pthread_self(), c->maker))
        c->kept_leases |= 1U << shard;
}

unsigned fake_take_kept_leases(struct client *c)
{
    unsigned shards = c->kept_leases;
    c->kept_leases = 0;
    return shards;
}

int client_report_held_up(struct client *c, const struct msg_held_up *m, unsigned deadline_ms,
                          struct client_cancel *cancel)
{
    uint64_t until_ns = clock_mono_ns() + deadline_ms * UINT64_C(1000000);
    unsigned group = client_group(c, m->shard);
    pthread_mutex_lock(&c->k->lock);
    while (c->k->silent && m->shard >= FAKE_SHARDS / 2 && !fake_fired(cancel) &&
           clock_mono_ns() < until_ns) {
        const struct timespec soon = clock_timespec(clock_mono_ns() + 5000000);
        (void)pthread_cond_clockwait(&c->k->changed, &c->k->lock, CLOCK_MONOTONIC, &soon);
    }
    struct fake_held_up *heard = &c->held_up[group];
    *heard = (struct fake_held_up){.reports = heard->reports + 1};
    for (uint32_t i = 0; i < m->n_awaited; i++)
        heard->awaited |= 1u << m->awaited[i].shard;
    pthread_mutex_unlock(&c->k->lock);
    return 0;
}

struct fake_held_up fake_held_up(struct client *c, unsigned shard)
{
    unsigned group = client_group(c, (uint16_t)shard);
    pthread_mutex_lock(&c->k->lock);
    const struct fake_held_up heard = c->held_up[group];
    pthread_mutex_unlock(&c->k->lock);
    return heard;
}

void client_note_time(struct client *c, uint64_t time)
{
    pthread_mutex_lock(&c->k->lock);
    c->k->time = MAX(c->k->time, time);
    pthread_mutex_unlock(&c->k->lock);
}
