/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/delegations.h"

#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"
#include "cluster/kv/snapshot/clone.h"

#define ROW_HEAD 9 /* epoch and dirty, before the claim */

static struct bytes own(struct bytes b)
{
    return bytes_of(g_memdup2(b.p, b.n), b.n);
}

static void clear_delegation(void *p)
{
    const struct kv_delegation *d = p;

    g_free((void *)d->claim.tags.p);
    g_free((void *)d->claim.ids);
}

void kv_delegations_init(struct kv_delegations *s)
{
    *s = (struct kv_delegations){
        .all = g_array_new(false, false, sizeof(struct kv_delegation)),
    };
    g_array_set_clear_func(s->all, clear_delegation);
    session_events_init(&s->losses, TABLE_LOSS, DELEGATION_LOSSES_MAX);
}

void kv_delegations_finish(struct kv_delegations *s)
{
    g_array_unref(s->all);
    session_events_finish(&s->losses);
}

/* --- queries ---------------------------------------------------------------------------------- */

static bool is_before(const struct kv_delegation *d, unsigned shard, uint64_t client)
{
    return d->shard != shard ? d->shard < shard : d->client < client;
}

static unsigned place_of(const struct kv_delegations *s, unsigned shard, uint64_t client)
{
    return LOWER_BOUND(i, s->all->len, is_before(kv_delegation_at(s, i), shard, client));
}

const struct kv_delegation *kv_delegation_find(const struct kv_delegations *s, unsigned shard,
                                               uint64_t client)
{
    unsigned at = place_of(s, shard, client);
    const struct kv_delegation *d = at < s->all->len ? kv_delegation_at(s, at) : NULL;

    return d && d->shard == shard && d->client == client ? d : NULL;
}

unsigned kv_delegations_of_shard(const struct kv_delegations *s, unsigned shard, unsigned *ret_end)
{
    unsigned first = place_of(s, shard, 0), end = first;

    while (end < s->all->len && kv_delegation_at(s, end)->shard == shard)
        end++;
    *ret_end = end;
    return first;
}

struct meeting {
    const struct kv_delegations *table;
    uint64_t client;
    kv_delegation_met *each;
    void *arg;
    bool met;
};

static void meet(struct meeting *m, struct bytes key, struct bytes hi)
{
    unsigned end;
    uint64_t id;

    for (unsigned i = kv_delegations_of_shard(m->table, layout_shard(key), &end); i < end; i++) {
        const struct kv_delegation *d = kv_delegation_at(m->table, i);

        if (d->client == m->client || !delegation_claim_covers(&d->claim, key, hi, &id))
            continue;
        m->met = true;
        if (m->each)
            m->each(m->arg, d, id);
    }
}

bool kv_delegations_meet(const struct kv_delegations *s, const struct msg_txn *t,
                         kv_delegation_met *each, void *arg)
{
    if (s->all->len == 0)
        return false;
    struct meeting m = {s, t->client, each, arg, false};

    for (uint32_t i = 0; i < t->n_compares; i++) {
        const struct kv_compare *c = &t->compares[i];

        meet(&m, c->key, c->op == KV_EMPTY_RANGE ? c->hi : BYTES_NONE);
    }
    for (uint32_t i = 0; i < t->n_reads; i++)
        meet(&m, t->reads[i].key, t->reads[i].op == KV_SCAN ? t->reads[i].hi : BYTES_NONE);
    for (uint32_t i = 0; i < t->n_writes; i++) {
        const struct kv_write *w = &t->writes[i];

        meet(&m, w->key, write_is_range(w) ? w->hi : BYTES_NONE);
    }
    if (clone_write(t) && clone_write(t)->arg == 0) {
        struct clone_source source;

        clone_source(clone_write(t), &source);
        meet(&m, source.lo, source.hi);
    }
    return m.met;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* d may be the one that it replaces, or share its claim. */
static void remember(struct kv_delegations *s, const struct kv_delegation *d)
{
    struct kv_delegation copy = *d;
    const struct kv_delegation *old = kv_delegation_find(s, d->shard, d->client);
    unsigned at = place_of(s, d->shard, d->client);

    copy.claim.tags = own(d->claim.tags);
    copy.claim.ids = g_memdup2(d->claim.ids, d->claim.n_ids * sizeof(uint64_t));
    s->n_ids += copy.claim.n_ids;
    if (old) {
        s->n_ids -= old->claim.n_ids;
        g_array_remove_index(s->all, at);
    } else {
        s->changes++;
    }
    g_array_insert_val(s->all, at, copy);
}

void kv_delegation_put(struct kv_delegations *s, const struct kv_delegation *d, struct round *round,
                       struct arena *a)
{
    struct bytes claim = delegation_claim_encode(&d->claim, a);
    uint8_t *p = arena_alloc(a, ROW_HEAD + claim.n);

    ASSERT(claim.n > 0);
    put_le64(p, d->epoch);
    p[8] = d->dirty;
    memcpy(p + ROW_HEAD, claim.p, claim.n);
    round_put(round, layout_delegation_key(a, d->shard, d->client),
              bytes_of(p, ROW_HEAD + claim.n));
    remember(s, d);
}

void kv_delegation_delete(struct kv_delegations *s, const struct kv_delegation *d,
                          struct round *round, struct arena *a)
{
    round_delete(round, layout_delegation_key(a, d->shard, d->client));
    s->n_ids -= d->claim.n_ids;
    s->changes++;
    g_array_remove_index(s->all, place_of(s, d->shard, d->client));
}

/* --- rows ------------------------------------------------------------------------------------- */

int kv_delegation_decode(struct bytes key, struct bytes value, struct arena *a,
                         struct kv_delegation *ret)
{
    struct kv_delegation d;

    if (layout_delegation_id(key, &d.shard, &d.client) < 0 || value.n <= ROW_HEAD ||
        get_le64(value.p) == 0 || value.p[8] > 1 ||
        delegation_claim_decode(bytes_of(value.p + ROW_HEAD, value.n - ROW_HEAD), a, &d.claim) < 0)
        return -ERR_CORRUPT;
    d.epoch = get_le64(value.p);
    d.dirty = value.p[8];
    *ret = d;
    return 0;
}

struct loading {
    struct kv_delegations *s;
    unsigned shards;
};

static int load_delegation(void *arg, struct bytes key, struct bytes value)
{
    const struct loading *l = arg;
    struct arena CLEANUP(arena_finish) a = {0};
    struct kv_delegation d;

    if (kv_delegation_decode(key, value, &a, &d) < 0 || d.shard >= l->shards)
        return -ERR_CORRUPT;
    remember(l->s, &d);
    return 0;
}

int kv_delegations_load(struct kv_delegations *s, unsigned shards, struct store *store,
                        struct arena *a)
{
    struct loading l = {s, shards};
    int err = load_table(store, a, TABLE_DELEGATION, load_delegation, &l);

    return err ? err : session_events_load(&s->losses, store, a);
}
