/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/invalidate.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/kv/snapshot/clone.h"
#include "cluster/node/callback/callbacks.h"
#include "cluster/node/listen.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"

/* So many wait in one group at once; beyond that they are BUSY. */
#define CHANGES_WAITING_MAX 4096

static_assert(DELEGATION_KEY == CALLBACK_UNIT, "a delegation covers whole units");

struct bytes invalidate_unit(struct bytes lo, struct bytes hi)
{
    uint8_t end[CALLBACK_UNIT]; /* the first key behind lo's unit */
    int i = CALLBACK_UNIT - 1;
    if (lo.n < CALLBACK_UNIT)
        return bytes_of(lo.p, CALLBACK_SHARD);
    memcpy(end, lo.p, CALLBACK_UNIT);
    while (i > 0 && end[i] == UINT8_MAX)
        end[i--] = 0;
    end[i]++;
    bool within = bytes_cmp(hi, bytes_of(end, CALLBACK_UNIT)) <= 0;
    return bytes_of(lo.p, within ? CALLBACK_UNIT : CALLBACK_SHARD);
}

/* Keys shorter than a unit are promised to nobody. */
static size_t keys_of(const struct msg_txn *t, struct bytes keys[TXN_WRITES_MAX])
{
    size_t n = 0;
    for (uint32_t i = 0; i < t->n_writes; i++) {
        const struct kv_write *w = &t->writes[i];
        if (write_is_range(w))
            keys[n++] = invalidate_unit(w->key, w->hi);
        else if (w->key.n >= CALLBACK_UNIT)
            keys[n++] = w->key;
    }
    return n;
}

static int ask(struct group *g, struct write_request *w, const struct bytes *keys, size_t n)
{
    struct callbacks *c = listen_callbacks(g);
    struct request *r = w->request;
    bool go = false;
    ASSERT(g->leading && r->change == 0);
    bool crowded = callbacks_waiting(c) >= CHANGES_WAITING_MAX;
    if (!crowded)
        r->change = callbacks_change(c, w->txn.client, keys, n, r, &go);
    if (go)
        return 0;
    group_touch(g); /* the mounts are told in this round */
    return !crowded && stage_park(g, w, STAGE_INVALIDATION) ? STAGE_TAKEN : STAGE_FULL;
}

/* The holder will change the listed ids without asking, so others must drop all their units now. */
static int ask_for_take(struct group *g, struct write_request *w)
{
    const struct kv_write *take = &w->txn.writes[0];
    struct arena a CLEANUP(arena_finish) = {0};
    struct delegation_claim claim;
    int err = delegation_claim_decode(take->value, &a, &claim);
    ASSERT(err == 0); /* kv_check has accepted it */
    if (callbacks_crowded(listen_callbacks(g)))
        return STAGE_FULL;
    size_t n = claim.n_ids * claim.tags.n;
    struct bytes *units = arena_array(&a, n, sizeof(*units));
    for (size_t i = 0; i < n; i++)
        units[i] = delegation_key(arena_alloc(&a, DELEGATION_KEY), get_be16(take->key.p),
                                  claim.tags.p[i % claim.tags.n], claim.ids[i / claim.tags.n]);
    return ask(g, w, units, n);
}

/* The shard will change in another group, which does not know who has cached its keys. */
static int ask_for_freeze(struct group *g, struct write_request *w)
{
    struct msg_shard_move move;
    uint8_t shard[CALLBACK_SHARD] = {0};
    const struct bytes key = bytes_of(shard, sizeof(shard));
    if (dec_shard_move(w->command.body, &g->node->scratch, &move) < 0 ||
        move.shard >= g->node->config.shards)
        return -ERR_INVALID;
    put_be16(shard, move.shard);
    return ask(g, w, &key, 1);
}

int invalidate_admit(struct group *g, struct write_request *w)
{
    if (w->kind == WRITE_FREEZE)
        return ask_for_freeze(g, w);
    if (delegation_is_take(&w->txn))
        return ask_for_take(g, w);
    struct bytes keys[TXN_WRITES_MAX];
    return ask(g, w, keys, callbacks_listeners(listen_callbacks(g)) ? keys_of(&w->txn, keys) : 0);
}

void invalidate_cancel(struct request *r)
{
    const struct group *g = node_group(r->node, r->gid);
    if (g)
        callbacks_done(listen_callbacks(g), r->change);
}

static void change_proposed(struct group *g, struct request *r, raft_index index)
{
    callbacks_proposed(listen_callbacks(g), r->change, index);
    r->change = 0;
}

const struct replica_part invalidate_part = {.proposed = change_proposed};
