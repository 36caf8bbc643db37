/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/fake_impl.h"

#include "cluster/base/clock.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/base/thread.h"
#include "cluster/client/lease.h"

#define UNIT 11 /* bytes of a key */

/* For a write that this thread is about to apply: the holder that is being told, and how often it has delayed that. */
static _Thread_local struct {
    struct holder *holder;
    unsigned delays;
} telling;

void holder_init(struct holder *h)
{
    h->units =
        g_hash_table_new_full(g_bytes_hash, g_bytes_equal, (GDestroyNotify)g_bytes_unref, NULL);
}

void holder_finish(struct holder *h)
{
    g_hash_table_destroy(h->units);
}

void holder_begin(struct holder *h, uint64_t term)
{
    if (!h->listener)
        return;
    g_hash_table_remove_all(h->units);
    for (uint32_t gid = 1; gid <= 2; gid++) {
        h->listener->forget(h->listener->ctx, gid);
        h->listener->lease(h->listener->ctx, (struct promise){gid, term}, UINT64_MAX);
    }
}

static uint32_t gid_of(struct client *c, struct bytes key)
{
    return client_group(c, get_be16(key.p)) + 1;
}

/* 0: there is more than one. */
static uint32_t only_gid(struct client *c, const struct msg_txn *m)
{
    uint32_t gid = gid_of(c, m->n_reads ? m->reads[0].key : m->writes[0].key);
    bool one = true;
    for (uint32_t i = 0; i < m->n_reads; i++)
        one &= gid_of(c, m->reads[i].key) == gid;
    for (uint32_t i = 0; i < m->n_writes; i++)
        one &= gid_of(c, m->writes[i].key) == gid;
    return one ? gid : 0;
}

static void add(struct holder *h, struct bytes key)
{
    if (key.n >= UNIT)
        g_hash_table_add(h->units, g_bytes_new(key.p, UNIT));
}

void holder_promise(struct holder *h, struct client *c, struct txn *t, uint64_t term)
{
    const struct msg_txn *m = &t->m;
    bool wanted = h->listener && (m->n_writes ? h->writes : t->keep) &&
                  (!delegation_is_used(m) || delegation_is_take(m));
    uint32_t gid = wanted && m->n_reads + m->n_writes ? only_gid(c, m) : 0;
    t->promise = (struct promise){gid, gid ? term : 0};
    if (!gid)
        return;
    for (uint32_t i = 0; i < m->n_reads; i++)
        add(h, m->reads[i].key);
    for (uint32_t i = 0; i < m->n_writes; i++)
        if (m->writes[i].op == KV_PUT && m->writes[i].key.n == UNIT)
            add(h, m->writes[i].key);
}

static void recall_key(struct holder *h, struct bytes key)
{
    if (key.n < UNIT)
        return;
    GBytes *unit = g_bytes_new_static(key.p, UNIT);
    if (g_hash_table_contains(h->units, unit))
        h->listener->recall(h->listener->ctx, key);
    g_bytes_unref(unit);
}

static void recall_claim(struct holder *h, const struct kv_write *take)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct delegation_claim claim;
    uint8_t space[DELEGATION_KEY];
    T_OK(delegation_claim_decode(take->value, &a, &claim));
    for (size_t i = 0; i < claim.n_ids; i++)
        for (size_t tag = 0; tag < claim.tags.n; tag++)
            recall_key(
                h, delegation_key(space, get_be16(take->key.p), claim.tags.p[tag], claim.ids[i]));
}

static void recall(struct holder *h, const struct msg_txn *m)
{
    if (h->listener && delegation_is_take(m))
        recall_claim(h, &m->writes[0]);
    for (uint32_t i = 0; i < m->n_writes && h->listener; i++)
        recall_key(h, m->writes[i].key);
}

void fake_promise(struct client *c, const struct client_listener *l, bool writes)
{
    pthread_mutex_lock(&c->k->lock);
    c->holder.listener = l;
    c->holder.writes = writes;
    holder_begin(&c->holder, c->k->term);
    pthread_mutex_unlock(&c->k->lock);
}

bool client_has_lease(struct client *c, uint16_t shard UNUSED)
{
    return c->holder.listener && c->holder.lease == FAKE_LEASE_HELD;
}

bool client_await_contact(struct client *c, uint16_t shard, uint64_t until_ns)
{
    if (until_ns && c->holder.lease == FAKE_LEASE_IDLE)
        c->holder.lease = FAKE_LEASE_HELD;
    return client_has_lease(c, shard);
}

void fake_set_lease(struct client *c, enum fake_lease lease)
{
    c->holder.lease = lease;
}

struct late_recall client_delay_recall(struct client *c)
{
    if (telling.holder != &c->holder)
        return (struct late_recall){0};
    telling.delays++;
    c->holder.late++;
    return (struct late_recall){.serial = 1};
}

void client_finish_recall(struct client *c, struct late_recall recall)
{
    c->holder.late -= recall.serial != 0;
}

void fake_elect(struct fake_cluster *k)
{
    pthread_mutex_lock(&k->lock);
    k->term++;
    for (guint i = 0; i < k->clients->len; i++)
        holder_begin(&((struct client *)k->clients->pdata[i])->holder, k->term);
    pthread_mutex_unlock(&k->lock);
}

static bool is_awaited(struct client *c)
{
    return client_has_lease(c, 0) && kv_has_session(c->k->kv, c->session);
}

/* True: one has delayed that. */
static bool tell_others(struct client *writer, const struct msg_txn *m)
{
    bool is_delayed = false;
    for (guint i = 0; i < writer->k->clients->len; i++) {
        struct client *c = writer->k->clients->pdata[i];
        telling.holder = &c->holder;
        telling.delays = 0;
        if (c != writer && c->holder.lease != FAKE_LEASE_CUT_OFF)
            recall(&c->holder, m);
        is_delayed |= telling.delays > 0 && is_awaited(c);
    }
    telling.holder = NULL;
    return is_delayed;
}

static bool is_any_late(const struct client *writer)
{
    bool is_late = false;
    for (guint i = 0; i < writer->k->clients->len; i++) {
        struct client *c = writer->k->clients->pdata[i];
        is_late |= c != writer && c->holder.late > 0 && is_awaited(c);
    }
    return is_late;
}

bool fake_recall_others(struct client *writer, const struct msg_txn *m)
{
    if (!tell_others(writer, m))
        return true;
    while (is_any_late(writer))
        (void)cond_wait_until(&writer->k->changed, &writer->k->lock, clock_deadline(1));
    return false;
}
