/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/recall.h"
#include "cluster/base/search.h"
#include "cluster/kv/delegations.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/route.h"
#include "cluster/node/listen.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/session.h"

/* A revocation or an eviction that has had no effect for so long is tried again. */
#define AGAIN_MS 1000
/* A holder is listed as held up for so long after its last HELD_UP: one may be lost. */
#define HELD_UP_LISTED_MS (DELEGATION_HELD_UP_MS * 5 / 2)

struct recall {
    uint16_t shard;
    uint64_t client, epoch;
    uint64_t id;        /* that was asked for first */
    bool sent;          /* it is among the holder's recalls */
    uint64_t lease_end; /* by node_clock: of the lease that the holder had then */
    bool awaited;       /* by a request or a move ... */
    uint64_t since;     /* ... since this tick */
    uint64_t revoke_at; /* tick: not before */
};

struct holder {
    uint64_t client;
    char *name;        /* NULL: not known */
    uint64_t evict_at; /* tick: not before */
    /* The fields below come from the holder's last HELD_UP. */
    uint64_t held_up_at; /* tick; 0: none came */
    uint32_t awaited[GROUPS_MAX + 1];
    unsigned n_awaited;
};

struct recalls {
    GArray *all;         /* struct recall, by shard and client; empty unless the replica leads */
    GHashTable *holders; /* struct holder, by client */
    uint64_t changes;    /* of kv_delegations, when `holders` was made */
};

/* --- holders ---------------------------------------------------------------------------------- */

static void holder_free(void *p)
{
    struct holder *h = p;
    g_free(h->name);
    g_free(h);
}

static GHashTable *holders_create(void)
{
    return g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, holder_free);
}

/* Only group 0 has the names of sessions, and only of live ones. So every replica notes the holders'
 * names while it can: whichever leads when a session has ended needs one to record the loss. */
static void update_holders(struct group *g)
{
    const struct kv_delegations *all = kv_delegations(g->kv);
    const struct group *first = node_group(g->node, 0);
    struct arena a CLEANUP(arena_finish) = {0};
    GHashTable *old = g->recalls->holders, *holders = holders_create();
    for (unsigned i = 0; i < kv_delegations_count(all); i++) {
        uint64_t client = kv_delegation_at(all, i)->client;
        if (g_hash_table_contains(holders, &client))
            continue;
        struct holder *h = g_hash_table_lookup(old, &client);
        if (h)
            g_hash_table_steal(old, &client);
        else
            h = g_new0(struct holder, 1);
        h->client = client;
        if (!h->name && first && first->kv && kv_has_session(first->kv, client))
            h->name = g_strdup(session_name(first->sessions, client, &a));
        g_hash_table_insert(holders, &h->client, h);
    }
    g_hash_table_destroy(old);
    g->recalls->holders = holders;
    g->recalls->changes = all->changes;
}

static const char *name_of(const struct group *g, uint64_t client)
{
    const struct holder *h = g_hash_table_lookup(g->recalls->holders, &client);
    return h && h->name ? h->name : "";
}

/* --- recalls ---------------------------------------------------------------------------------- */

static struct recall *recall_at(const struct group *g, unsigned i)
{
    return &g_array_index(g->recalls->all, struct recall, i);
}

static bool is_before(const struct recall *r, const struct kv_delegation *d)
{
    return r->shard != d->shard     ? r->shard < d->shard
           : r->client != d->client ? r->client < d->client
                                    : r->epoch < d->epoch;
}

static unsigned place_of(const struct group *g, const struct kv_delegation *d)
{
    return LOWER_BOUND(i, g->recalls->all->len, is_before(recall_at(g, i), d));
}

/* Returns NULL if the delegation is not being recalled. */
static struct recall *recall_of(const struct group *g, const struct kv_delegation *d)
{
    unsigned at = place_of(g, d);
    struct recall *r = at < g->recalls->all->len ? recall_at(g, at) : NULL;
    return r && r->shard == d->shard && r->client == d->client && r->epoch == d->epoch ? r : NULL;
}

static void send_recall(struct group *g, struct recall *r)
{
    struct callbacks *c = listen_callbacks(g);
    uint8_t key[DELEGATION_KEY];
    if (r->sent)
        return;
    r->sent = callbacks_recall(c, r->client, delegation_recall_key(key, r->shard, r->id));
    r->lease_end = callbacks_lease_end(c, r->client);
    group_touch(g);
}

static struct recall *recall_start(struct group *g, const struct kv_delegation *d, uint64_t id)
{
    struct recall *r = recall_of(g, d);
    if (r)
        return r;
    unsigned at = place_of(g, d);
    const struct recall new = {d->shard, d->client, d->epoch, id};
    g_array_insert_val(g->recalls->all, at, new);
    g->node->counters.delegation_recalls++;
    send_recall(g, recall_at(g, at));
    return recall_at(g, at);
}

static void recall_await(void *group, const struct kv_delegation *d, uint64_t id)
{
    struct group *g = group;
    struct recall *r = recall_start(g, d, id);
    if (!r->awaited)
        r->since = g->node->now;
    r->awaited = true;
}

bool recall_for(struct group *g, const struct msg_txn *t)
{
    return !delegation_write(t) &&
           kv_delegations_meet(kv_delegations(g->kv), t, g->leading ? recall_await : NULL, g);
}

bool recall_refuses_read(struct group *g, struct request *r, const struct msg_txn *t)
{
    bool speculative = t->acked_below == READ_SPECULATIVE;
    if ((g->leading && !speculative) || !kv_delegations_meet(kv_delegations(g->kv), t, NULL, NULL))
        return false;
    request_fail(r, speculative ? -ERR_DELEGATED : -ERR_NOT_LEADER, group_hint(g), NULL);
    return true;
}

/* --- holders that do not return it ------------------------------------------------------------ */

static void propose_revoke(struct group *g, struct recall *r, const struct kv_delegation *d,
                           enum revoke_reason reason)
{
    struct node *n = g->node;
    CLEANUP(enc_finish) struct enc e = {0};
    const char *name = name_of(g, d->client);
    const struct msg_delegation_revoke m = {d->client, d->shard, d->epoch, (uint8_t)reason,
                                            bytes_str(name)};
    if (n->now < r->revoke_at)
        return;
    r->revoke_at = n->now + TICKS(AGAIN_MS);
    enc_delegation_revoke(&e, &m);
    if (group_propose(g, KV_CMD_DELEGATION_REVOKE, enc_view(&e), NULL) < 0)
        return;
    n->counters.delegation_revocations++;
    if (d->dirty)
        node_log(n, LOG_WARN,
                 "delegation-revoked gid=%u shard=%u client=%" G_GUINT64_FORMAT
                 " name=\"%s\": its last changes may be lost",
                 g->gid, d->shard, d->client, name);
}

/* The session's end shows in the state machine, and is asked for until it does. */
static void on_evicted(void *ctx, int err, unsigned type, struct bytes body)
{
}

/* Evicts a holder that ignores a recall. Its 30 s are counted in ticks, so that a pause of this
 * node does not count against it. */
static void evict_if_due(struct group *g, const struct recall *r)
{
    struct node *n = g->node;
    struct holder *h = g_hash_table_lookup(g->recalls->holders, &r->client);
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_session_close m = {r->client};
    if (!h || n->now < h->evict_at ||
        n->now < MAX(r->since, h->held_up_at) + TICKS(DELEGATION_RECALL_MS))
        return;
    if (h->evict_at == 0) {
        n->counters.delegation_evictions++;
        node_log(n, LOG_WARN,
                 "evict client=%" G_GUINT64_FORMAT
                 " name=\"%s\" gid=%u shard=%u why=\"a delegation was not returned in %d s\"",
                 r->client, name_of(g, r->client), g->gid, r->shard, DELEGATION_RECALL_MS / 1000);
    }
    h->evict_at = n->now + TICKS(AGAIN_MS);
    enc_session_close(&e, &m);
    (void)ask_command(n, 0, KV_CMD_SESSION_TIME_OUT, enc_view(&e), AGAIN_MS, on_evicted, NULL);
}

/* Advances one recall. The end of a lease is measured by the clock, not in ticks. */
static void pursue(struct group *g, struct recall *r, const struct kv_delegation *d)
{
    uint64_t clock = node_clock(g->node);
    send_recall(g, r);
    if (!kv_has_session(g->kv, d->client)) {
        if (clock >= callbacks_lease_end(listen_callbacks(g), d->client))
            propose_revoke(g, r, d, REVOKE_SESSION_ENDED);
        return;
    }
    if (!r->awaited)
        return;
    if (!d->dirty && r->sent && clock >= r->lease_end)
        propose_revoke(g, r, d, REVOKE_CLEAN);
    evict_if_due(g, r);
}

/* Recalls for which no request asks. */
static void start_recalls(struct group *g)
{
    const struct kv_delegations *all = kv_delegations(g->kv);
    for (unsigned i = 0; i < kv_delegations_count(all); i++) {
        const struct kv_delegation *d = kv_delegation_at(all, i);
        if (kv_shard(g->kv, d->shard)->state != SHARD_OWNED)
            recall_await(g, d, DELEGATION_NO_ID);
        else if (space_is_short(g->node) || !kv_has_session(g->kv, d->client))
            (void)recall_start(g, d, DELEGATION_NO_ID);
    }
}

static void recalls_tick(struct group *g)
{
    if (!g->leading)
        return;
    start_recalls(g);
    for (unsigned i = g->recalls->all->len; i > 0; i--) {
        struct recall *r = recall_at(g, i - 1);
        const struct kv_delegation *d =
            kv_delegation_find(kv_delegations(g->kv), r->shard, r->client);
        if (d && d->epoch == r->epoch)
            pursue(g, r, d);
        else
            g_array_remove_index(g->recalls->all, i - 1);
    }
}

/* --- holders that wait for the cluster -------------------------------------------------------- */

static void add_awaited(struct holder *h, uint32_t gid)
{
    for (unsigned i = 0; i < h->n_awaited; i++)
        if (h->awaited[i] == gid)
            return;
    if (h->n_awaited < ARRAY_LEN(h->awaited))
        h->awaited[h->n_awaited++] = gid;
}

static void note_held_up(struct node *n, struct holder *h, const struct msg_held_up *m)
{
    h->held_up_at = n->now;
    h->evict_at = 0;
    h->n_awaited = 0;
    for (uint32_t i = 0; i < m->n_awaited; i++) {
        uint32_t gid, next;
        if (!route_shard(n, m->awaited[i].shard, &gid, &next))
            continue;
        add_awaited(h, gid);
        add_awaited(h, next); /* a shard that is handed over waits for its new group */
    }
}

/* A client that may only read is refused: it could name a stuck holder's session, and block all others. */
int serve_held_up(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_held_up m;
    if (dec_held_up(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (c->read_only)
        return -ERR_DENIED;
    struct group *g = route_shard_group(n, m.shard);
    if (!g)
        return route_elsewhere(c, id, m.shard);
    if (!group_is_leader(g) || !g->leading) {
        group_refuse(g, c, id);
        return 0;
    }
    if (!shard_served(kv_shard(g->kv, m.shard)))
        return -ERR_WRONG_GROUP;
    struct holder *h = g_hash_table_lookup(g->recalls->holders, &m.client);
    if (h)
        note_held_up(n, h, &m);
    conn_answer_status(n, c->token, id, 0, 0, NULL);
    return 0;
}

static void list_held_up(const struct group *g, struct msg_held_up_list_reply *m)
{
    GHashTableIter it;
    void *value;
    g_hash_table_iter_init(&it, g->recalls->holders);
    while (g_hash_table_iter_next(&it, NULL, &value)) {
        const struct holder *h = value;
        if (g->node->now >= h->held_up_at + TICKS(HELD_UP_LISTED_MS))
            continue;
        for (unsigned i = 0; i < h->n_awaited && m->n_all < SESSIONS_MAX; i++)
            m->all[m->n_all++] = (struct awaited_group){h->client, h->awaited[i]};
    }
}

int serve_held_up_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_held_up_list m;
    if (dec_held_up_list(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct msg_held_up_list_reply reply = {
        .all = arena_array(&n->scratch, SESSIONS_MAX, sizeof(*reply.all))};
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (g->leading)
            list_held_up(g, &reply);
    }
    CONN_ANSWER(n, c->token, held_up_list_reply, id, &reply);
    return 0;
}

/* --- for `status` ----------------------------------------------------------------------------- */

static void count(const struct group *g, const struct kv_delegation *d, struct delegation_holder *h)
{
    const struct recall *r = recall_of(g, d);
    h->delegations++;
    h->dirty += d->dirty;
    h->recalled += r != NULL;
    if (r && r->awaited)
        h->waited_ms = MAX(h->waited_ms, (uint32_t)(g->node->now - r->since + 1) * TICK_MS);
}

void recall_stats(const struct node *n, struct recall_stats *ret)
{
    struct delegation_holder sum = {0};
    uint64_t losses = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (!g->leading)
            continue;
        const struct kv_delegations *all = kv_delegations(g->kv);
        for (unsigned k = 0; k < kv_delegations_count(all); k++)
            count(g, kv_delegation_at(all, k), &sum);
        losses += all->losses.all->len;
    }
    *ret = (struct recall_stats){sum.delegations, sum.dirty, sum.recalled, sum.waited_ms, losses};
}

static void list_holders(const struct group *g, struct msg_delegation_list_reply *m)
{
    const struct kv_delegations *all = kv_delegations(g->kv);
    for (unsigned i = 0; i < kv_delegations_count(all); i++) {
        const struct kv_delegation *d = kv_delegation_at(all, i);
        uint32_t at = LOWER_BOUND(k, m->n_holders, m->holders[k].client < d->client);
        struct delegation_holder *h = &m->holders[at];
        if (at == m->n_holders || h->client != d->client) {
            if (m->n_holders == SESSIONS_MAX)
                continue;
            memmove(h + 1, h, (m->n_holders++ - at) * sizeof(*h));
            *h = (struct delegation_holder){d->client, bytes_str(name_of(g, d->client))};
        }
        count(g, d, h);
    }
}

int serve_delegation_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_delegation_list m;
    if (dec_delegation_list(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct msg_delegation_list_reply reply = {
        .holders = arena_array(&n->scratch, SESSIONS_MAX + 1, sizeof(*reply.holders)),
        .losses = arena_array(&n->scratch, (size_t)n->groups->len * DELEGATION_LOSSES_MAX,
                              sizeof(*reply.losses)),
    };
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        if (!g->leading)
            continue;
        const GArray *losses = kv_delegations(g->kv)->losses.all;
        list_holders(g, &reply);
        for (guint k = 0; k < losses->len; k++)
            reply.losses[reply.n_losses++] = g_array_index(losses, struct session_event, k);
    }
    CONN_ANSWER(n, c->token, delegation_list_reply, id, &reply);
    return 0;
}

/* --- the life of the part --------------------------------------------------------------------- */

static void recalls_create(struct group *g)
{
    g->recalls = g_new0(struct recalls, 1);
    g->recalls->all = g_array_new(false, false, sizeof(struct recall));
    g->recalls->holders = holders_create();
}

static void recalls_destroy(struct group *g)
{
    if (!g->recalls)
        return;
    g_array_free(g->recalls->all, true);
    g_hash_table_destroy(g->recalls->holders);
    g_free(g->recalls);
}

/* The callbacks forget what they were to send whenever leadership comes or goes. */
static void recalls_lead(struct group *g)
{
    g_array_set_size(g->recalls->all, 0);
}

static void recalls_applied(struct group *g)
{
    if (g->recalls->changes != kv_delegations(g->kv)->changes)
        update_holders(g);
}

/* Group 0's replica may have been behind, or a snapshot may have replaced the state. */
static void recalls_house(struct group *g)
{
    if (!group_is_paused(g) && kv_delegations_count(kv_delegations(g->kv)) > 0)
        update_holders(g);
}

const struct replica_part recall_part = {
    .create = recalls_create,
    .destroy = recalls_destroy,
    .tick = recalls_tick,
    .house = recalls_house,
    .lead = recalls_lead,
    .applied = recalls_applied,
};
