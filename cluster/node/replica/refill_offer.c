/* SPDX-License-Identifier: Apache-2.0 */
/* The sound member's side of refill.h. */
#include "cluster/node/replica/refill.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_policy.h"

struct asker {
    raft_id id;
    uint64_t until; /* tick */
};

struct refill_offers {
    GArray *askers;       /* struct asker; one for each node at most */
    struct asker offered; /* the one that has the offer */
};

/* --- who is damaged --------------------------------------------------------------------------- */

static struct asker *find_asker(const struct group *g, raft_id id)
{
    GArray *all = g->refill_offers->askers;
    for (guint i = 0; i < all->len; i++)
        if (g_array_index(all, struct asker, i).id == id)
            return &g_array_index(all, struct asker, i);
    return NULL;
}

static void note_asker(struct group *g, struct asker now)
{
    struct asker *known = find_asker(g, now.id);
    if (known)
        *known = now;
    else
        g_array_append_val(g->refill_offers->askers, now);
}

bool refill_is_asking(const struct group *g, raft_id id)
{
    const struct asker *a = find_asker(g, id);
    return a && g->node->now < a->until;
}

/* --- offering --------------------------------------------------------------------------------- */

/* A state that differed in a scrub replaces none that still works. It fills a halted replica only from
 * the leader, which an administrator chooses for that, or from the other one of two voters. */
static bool is_trusted(const struct group *g, enum refill_request request)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    const bool leads = s.role == RAFT_LEADER;
    if (!leads && s.leader != RAFT_NONE && !refill_is_asking(g, s.leader))
        return false;
    if (!PARTS_ANY(g, distrusts))
        return true;
    return request != REFILL_WORKING && (leads || raft_get_conf(g->raft)->n_voters <= 2);
}

static bool is_free_for(const struct group *g, raft_id to)
{
    const struct asker *offered = &g->refill_offers->offered;
    return (offered->id == to || g->node->now >= offered->until) && !snapshots_refill_any(g);
}

static bool may_offer(const struct group *g, raft_id to, const struct msg_refill_ask *m)
{
    struct node *n = g->node;
    const struct raft_conf *conf = raft_get_conf(g->raft);
    if (group_is_damaged(g) || refill_is_verifying(g) || group_is_full(g) || !space_for_flush(n) ||
        g->recv)
        return false;
    if (g->applied < MAX(m->index, 1) || !conf_has(conf, n->config.id) || !conf_has(conf, to) ||
        !peer_find(n, to))
        return false;
    if (m->request == REFILL_WORKING && group_is_leader(g) && !transfer_can_spare(g, to))
        return false;
    return is_trusted(g, (enum refill_request)m->request) && is_free_for(g, to);
}

int serve_refill_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_refill_ask m;
    if (dec_refill_ask(body, &n->scratch, &m) < 0 || m.request > REFILL_SEND)
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    if (!g || n->starting)
        return 0;
    const struct asker asker = {c->peer->id, n->now + TICKS(REFILL_FORGET_MS)};
    note_asker(g, asker);
    if (group_is_paused(g) || g->starting)
        return 0;
    raft_learn_commit(g->raft, m.term, m.index, m.index_term);
    group_touch(g);
    const bool wanted = m.request != REFILL_NOT_NOW && (m.sender == 0 || m.sender == n->config.id);
    if (!wanted || m.request != REFILL_SEND)
        snapshot_refill_stop(g, asker.id);
    if (!wanted || (!snapshot_refills(g, asker.id) && !may_offer(g, asker.id, &m)))
        return 0;
    g->refill_offers->offered = asker;
    if (m.request == REFILL_SEND)
        snapshot_refill(g, asker.id, m.index);
    const struct msg_refill_offer offer = {.gid = g->gid, .verified = refill_is_verified(g)};
    CONN_ANSWER(n, c->token, refill_offer, 0, &offer);
    return 0;
}

/* --- the part --------------------------------------------------------------------------------- */

static void offers_create(struct group *g)
{
    g->refill_offers = g_new0(struct refill_offers, 1);
    g->refill_offers->askers = g_array_new(FALSE, FALSE, sizeof(struct asker));
}

static void offers_destroy(struct group *g)
{
    g_array_unref(g->refill_offers->askers);
    g_free(g->refill_offers);
}

const struct replica_part refill_offer_part = {
    .create = offers_create,
    .destroy = offers_destroy,
};
