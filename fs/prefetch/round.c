/* SPDX-License-Identifier: Apache-2.0 */
/* Packs the items of a round into requests, sends those to all groups at once, and caches the replies. */
#include "fs/prefetch/prefetch_impl.h"

#include "cluster/base/clock.h"
#include "cluster/client/lease.h"

#define REQUEST_BYTES KIB(512)
/* A request can also time out because one of its rows is locked, or because a shard has moved, which the client
 * learns only from a request for that shard alone. */
#define OWN_GROUP_NS    UINT64_C(1000000000)
#define OTHER_GROUPS_NS UINT64_C(100000000)
#define FIRST_REST_NS   UINT64_C(100000000)
#define REST_GROWTH     4

static bool may_ask(const struct fetch_round *r, unsigned group, uint16_t shard)
{
    struct volume *v = r->v;
    const struct group_rest *rest = &v->prefetcher->groups[group];
    if (r->now_ns < rest->silent_until_ns || (r->n_items > 0 && r->now_ns < rest->slow_until_ns))
        return false;
    if (v->snapshot)
        return true;
    /* The client assumes that a shard it has not located is in the first group. If shard 0, with the superblock,
     * is elsewhere, that group has no shards. */
    if (group == 0 && client_group(v->client, 0) != 0)
        return false;
    client_keep_lease(v->client, shard);
    return client_has_lease(v->client, shard);
}

/* NULL: the round has too many. At a snapshot the client would split a request by shard. */
static struct round_request *request_for(struct fetch_round *r, unsigned group,
                                         const struct item *item)
{
    const unsigned shard = ino_shard(item->ino);
    for (unsigned i = 0; i < r->n_requests; i++) {
        struct round_request *q = r->requests[i];
        if (q->group == group && (!r->v->snapshot || q->shard == shard) &&
            q->reads + item->reads <= TXN_READS_MAX && q->bytes + item->bytes <= REQUEST_BYTES)
            return q;
    }
    if (r->n_requests == ROUND_REQUESTS)
        return NULL;
    struct round_request *q = g_new0(struct round_request, 1);
    q->group = group;
    q->shard = shard;
    r->requests[r->n_requests++] = q;
    return q;
}

bool fetch_round_add(struct fetch_round *r, const struct item *item)
{
    const uint16_t shard = (uint16_t)ino_shard(item->ino);
    if (shard >= r->v->shards)
        return false;
    const unsigned group = client_group(r->v->client, shard);
    if (!group_set_has(&r->checked, group) && may_ask(r, group, shard))
        group_set_add(&r->usable, group);
    group_set_add(&r->checked, group);
    if (!group_set_has(&r->usable, group))
        return false;
    const bool fits = r->n_items < ROUND_ITEMS && r->bytes + item->bytes <= ROUND_BYTES;
    struct round_request *q = fits ? request_for(r, group, item) : NULL;
    if (!q) {
        r->full = true;
        return false;
    }
    q->items[q->n++] = *item;
    q->reads += item->reads;
    q->bytes += item->bytes;
    r->n_items++;
    r->bytes += item->bytes;
    return true;
}

static struct txn *build(const struct fetch_round *r, struct round_request *q)
{
    struct txn *t = &q->t;
    for (unsigned i = 0; i < q->n; i++)
        item_ops[r->kind].add_reads(r->v, &q->items[i], t);
    ASSERT(t->m.n_reads == q->reads);
    t->keep = item_ops[r->kind].needs_promise;
    t->leased = true;
    t->speculative = true;
    return t;
}

static bool is_for_own_group(const struct fetch_round *r, const struct round_request *q)
{
    return q->group == r->requests[0]->group;
}

static void take_reply(struct fetch_round *r, const struct round_request *q, int rc)
{
    struct group_rest *rest = &r->v->prefetcher->groups[q->group];
    if (rc == -ETIMEDOUT && is_for_own_group(r, q))
        r->own_group_late = true;
    else if (rc == -ETIMEDOUT)
        rest->slow_until_ns = clock_boot_ns() + REST_NS;
    else if (rc == 0 && q == r->requests[0])
        rest->slow_until_ns = 0;
    if (rc || q->t.reply.n_reads != q->reads)
        return;
    const struct kv_result *results = q->t.reply.reads;
    for (unsigned i = 0; i < q->n; i++) {
        item_ops[r->kind].store(r->v, &q->items[i], results, q->t.promise);
        results += q->items[i].reads;
    }
}

static void set_deadline(uint64_t until_ns)
{
    const uint64_t now_ns = clock_boot_ns(), left_ns = until_ns - MIN(until_ns, now_ns);
    (void)volume_thread_patience((unsigned)(left_ns / 1000000) + 1);
}

static void await_replies(struct fetch_round *r, bool own_group, uint64_t until_ns,
                          uint64_t session)
{
    for (unsigned i = 1; i < r->n_requests; i++) {
        struct round_request *q = r->requests[i];
        if (!q->started || is_for_own_group(r, q) != own_group)
            continue;
        set_deadline(until_ns);
        take_reply(r, q, volume_wait(r->v, &q->t, session));
    }
}

/* A start blocks while the client connects, so a node that has just died costs that time only once. */
static void start_others(const struct fetch_round *r, uint64_t session)
{
    const uint64_t until_ns = clock_boot_ns() + OTHER_GROUPS_NS;
    for (unsigned i = 1; i < r->n_requests && clock_boot_ns() < until_ns; i++) {
        struct round_request *q = r->requests[i];
        q->t.start_ms = OTHER_GROUPS_NS / 1000000;
        q->started = volume_start(r->v, build(r, q), session) == 0;
    }
}

/* Each miss during a rest costs a round trip, so a group that has stalled only once rests briefly. */
static void update_own_rest(const struct fetch_round *r)
{
    struct group_rest *rest = &r->v->prefetcher->groups[r->requests[0]->group];
    if (!r->own_group_late) {
        rest->silent_ns = 0;
    } else if (r->now_ns >=
               rest->silent_until_ns) { /* else another thread has counted this stall */
        const uint64_t longer_ns = REST_GROWTH * rest->silent_ns;
        rest->silent_ns = CLAMP(longer_ns, FIRST_REST_NS, REST_NS);
        rest->silent_until_ns = clock_boot_ns() + rest->silent_ns;
    }
}

void fetch_round_run(struct fetch_round *r)
{
    const uint64_t session = volume_session(r->v);
    const struct patience before = patience_begin(OTHER_GROUPS_NS / 1000000);
    start_others(r, session);
    const uint64_t until_ns = clock_boot_ns() + OWN_GROUP_NS;
    set_deadline(until_ns);
    r->requests[0]->started = true;
    take_reply(r, r->requests[0], volume_run(r->v, build(r, r->requests[0])));
    await_replies(r, true, until_ns, session);
    await_replies(r, false, clock_boot_ns() + OTHER_GROUPS_NS, session);
    patience_end(before);
    update_own_rest(r);
}

void fetch_round_finish(struct fetch_round *r)
{
    for (unsigned i = 0; i < r->n_requests; i++) {
        txn_finish(&r->requests[i]->t);
        g_free(r->requests[i]);
    }
}
