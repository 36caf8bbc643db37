/* SPDX-License-Identifier: Apache-2.0 */
/* The damaged replica's side of refill.h. */
#include "cluster/node/replica/refill.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/move_verify.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/replica/verify.h"
#include "cluster/raft/quorum.h"
#include "cluster/store/pages/damage.h"

#define RETRY_MS    30000 /* before something is tried again that has failed */
#define VERIFIED_MS 60000
#define VERIFY_PART 10 /* of its time, at most, a damaged replica verifies its store */
/* After a read error in an opening: how long a refill waits, and the pause between attempts meanwhile. */
#define AWAIT_DISK_MS  30000
#define QUICK_RETRY_MS 5000

/* All times are ticks. */
struct refill {
    uint64_t ask_at;
    uint64_t calm_until; /* a replica that works does not halt before */
    uint64_t replay_at;  /* the log does not fill an empty store again before */
    uint64_t reopen_at;  /* one that has halted by itself tries its store again; 0: not set yet */

    uint64_t await_disk_until; /* 0: no read error has kept the store from opening */

    raft_id sender;
    bool has_rejected;
    bool sender_verified; /* its store, when it was chosen */
    uint64_t offered_at;

    struct verify *verify;            /* of the own store; NULL: none is under way */
    uint64_t verify_at, verify_began; /* verify_at 0: not set yet */
    uint64_t verified_until;
};

/* --- the own store ---------------------------------------------------------------------------- */

static void on_verified(void *arg, int err)
{
    struct group *g = arg;
    struct refill *r = g->refill;
    const uint64_t now = g->node->now;
    verify_destroy(TAKE(r->verify));
    r->verify_at = now + MAX(TICKS(RETRY_MS), VERIFY_PART * (now - r->verify_began));
    if (damage_shows(err))
        damage_found(g, err, "a verification");
    if (err < 0 || group_is_halted(g))
        return;
    r->verified_until = now + TICKS(VERIFIED_MS);
    r->verify_at = 0;
    move_verify_done(g);
    if (!group_is_damaged(g))
        return;
    damage_forget(g);
    node_log(g->node, LOG_INFO, "intact gid=%u: all of the state store can be read again", g->gid);
}

void refill_verify_own(struct group *g)
{
    struct refill *r = g->refill;
    if (r->verify || group_is_paused(g))
        return;
    r->verify_began = g->node->now;
    r->verified_until = 0;
    r->verify = verify_create(g->node, g->store, on_verified, g);
}

bool refill_is_verifying(const struct group *g)
{
    return g->refill->verify != NULL;
}

bool refill_is_verified(const struct group *g)
{
    return g->node->now < g->refill->verified_until && g->store &&
           pages_count_damage(g->store->pages).damaged == 0;
}

static void verify_if_due(struct group *g)
{
    struct refill *r = g->refill;
    if (r->verify_at == 0)
        r->verify_at = g->node->now + TICKS(RETRY_MS);
    if (g->node->now >= r->verify_at)
        refill_verify_own(g);
}

void refill_await_disk(struct group *g)
{
    g->refill->await_disk_until = g->node->now + TICKS(AWAIT_DISK_MS);
}

static bool awaits_disk(const struct group *g)
{
    return g->node->now < g->refill->await_disk_until;
}

/* --- leading ---------------------------------------------------------------------------------- */

static bool has_sound_transferee(const struct group *g)
{
    const raft_id transferee = fitness_better_successor(g);
    return transferee != RAFT_NONE && !refill_is_asking(g, transferee);
}

/* Whether another voter could take over. A voter that needs a state transfer does not count,
 * because it would wait for that in vain. */
bool refill_expects_transferee(const struct group *g)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    for (unsigned i = 0; i < count; i++) {
        const struct raft_progress_view *v = &view[i];
        if (v->voter && v->state != 's' && !refill_is_asking(g, v->id) &&
            peer_silent_ms(g->node, v) <= (uint64_t)g->node->config.election_ticks * TICK_MS)
            return true;
    }
    return false;
}

/* --- the sender ------------------------------------------------------------------------------- */

raft_id refill_sender(const struct group *g)
{
    return g->refill->sender;
}

/* Another member that leads; RAFT_NONE: none is heard. */
static raft_id heard_leader(const struct group *g)
{
    const raft_id leader = group_hint(g);
    return leader == g->node->config.id ? RAFT_NONE : leader;
}

/* The only member whose state it would take; RAFT_NONE: any. */
static raft_id wanted_sender(const struct group *g)
{
    const raft_id leader = heard_leader(g);
    if (g->refill->sender != RAFT_NONE)
        return g->refill->sender;
    return refill_is_asking(g, leader) ? RAFT_NONE : leader;
}

static bool may_choose(const struct group *g)
{
    if (!group_is_damaged(g) || g->starting || g->rebuild || g->refill->sender != RAFT_NONE ||
        !space_for_flush(g->node) || transfer_room_waits(g) || awaits_disk(g))
        return false;
    return group_is_halted(g) || (!group_is_paused(g) && g->node->now >= g->refill->calm_until &&
                                  !has_sound_transferee(g));
}

static void choose(struct group *g, raft_id sender, bool verified)
{
    struct refill *r = g->refill;
    const uint64_t now = g->node->now;
    if (!group_is_halted(g))
        r->reopen_at = now; /* it worked, so it goes on at once if this comes to nothing */
    rebuild_halt(g);
    verify_destroy(TAKE(r->verify));
    r->sender = sender;
    r->sender_verified = verified;
    r->offered_at = r->ask_at = now;
    node_log(g->node, LOG_INFO, "refill gid=%u from=%u", g->gid, sender);
}

/* `calm`: the next attempt would fare no better. Chance keeps two replicas from halting together again. */
static void lose_sender(struct group *g, bool calm)
{
    g->refill->sender = RAFT_NONE;
    if (calm)
        g->refill->calm_until =
            g->node->now + TICKS(RETRY_MS) + rng_below(g->node->env.rng, TICKS(RETRY_MS));
    snapshot_recv_drop(g);
}

int serve_refill_offer(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_refill_offer m;
    if (dec_refill_offer(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    const raft_id from = c->peer->id;
    if (g && from == g->refill->sender)
        g->refill->offered_at = c->node->now;
    else if (g && may_choose(g) && (wanted_sender(g) == RAFT_NONE || wanted_sender(g) == from))
        choose(g, from, m.verified != 0);
    return 0;
}

bool refill_has_rejected(const struct group *g)
{
    return g->refill->has_rejected;
}

void refill_rejected(struct group *g)
{
    g->refill->has_rejected = true;
    lose_sender(g, g->refill->sender_verified);
}

/* The damaged store may hold the only good copy of what the sender cannot read. So it goes only for a
 * sender that has verified its own, which each does after a refusal for lack of room. */
bool refill_lacks_room(struct group *g, uint64_t missing)
{
    const bool verified = g->refill->sender_verified;
    struct store *s = g->store;
    const uint64_t own = s ? MAX(s->usage.bytes, s->ops->approximate_bytes(s)) : 0;
    lose_sender(g, verified);
    if (missing == 0)
        return false;
    if (!verified || damage_is_alone(g))
        return true;
    if (g->store_unopened || (g->applied > 0 && own >= missing))
        rebuild_begin(g, REBUILD_EMPTY, 0);
    else
        damage_clean_later(g);
    return g->rebuild != NULL;
}

/* --- asking ----------------------------------------------------------------------------------- */

/* Members and guests: without a state, the membership is unknown. NULL: i is past the last. */
static const struct peer *nth_node(const struct node *n, unsigned i)
{
    if (i < n->n_peers)
        return n->peers[i];
    return i - n->n_peers < n->n_guests ? n->guests[i - n->n_peers] : NULL;
}

static enum refill_request request_of(const struct group *g)
{
    if (g->refill->sender != RAFT_NONE && !g->rebuild)
        return REFILL_SEND;
    if (!may_choose(g))
        return REFILL_NOT_NOW;
    return group_is_halted(g) ? REFILL_HALTED : REFILL_WORKING;
}

static void ask_all(struct group *g)
{
    struct node *n = g->node;
    struct raft_status s;
    raft_get_status(g->raft, &s);
    const struct msg_refill_ask m = {
        .gid = g->gid,
        .term = s.term,
        .index = s.first - 1,
        .index_term = raft_term_at(g->raft, s.first - 1),
        .request = (uint8_t)request_of(g),
        .sender = wanted_sender(g),
    };
    const struct peer *p;
    for (unsigned i = 0; (p = nth_node(n, i)) != NULL; i++)
        if (p->link)
            CONN_ANSWER(n, p->link->token, refill_ask, 0, &m);
    g->refill->ask_at = n->now + TICKS(REFILL_ASK_MS);
}

static bool log_can_fill(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (g->store_unopened && s.last == 0)
        return false; /* the log may be lost, and the store all that is left */
    return s.first == 1 && !s.suspect && g->node->now >= g->refill->replay_at &&
           !damage_is_alone(g);
}

/* Reopens the replica after a delay. The other members may need its vote and its log to elect a
 * leader, and so to get a sound member. */
static void reopen_if_due(struct group *g)
{
    struct refill *r = g->refill;
    if (r->reopen_at == 0 && damage_is_alone(g)) {
        r->reopen_at = MAX(g->node->now, r->calm_until); /* there is no offer to wait for */
        r->calm_until = r->reopen_at + TICKS(RETRY_MS);
    }
    if (r->reopen_at == 0)
        r->reopen_at = g->node->now + (awaits_disk(g) ? TICKS(QUICK_RETRY_MS) : TICKS(RETRY_MS));
    if (g->node->now >= r->reopen_at)
        rebuild_begin(g, REBUILD_OWN, 0);
}

void refill_tick(struct group *g)
{
    struct node *n = g->node;
    struct refill *r = g->refill;
    if (!group_is_damaged(g) && !group_is_paused(g) && !g->starting &&
        g->store->tables->skips_compactions)
        rebuild_begin(g, REBUILD_OWN, 0); /* it has passed a verification */
    if (!group_is_damaged(g))
        return;
    if (r->sender != RAFT_NONE && !g->rebuild && !snapshot_has_arrived(g) &&
        n->now - r->offered_at > TICKS(REFILL_FORGET_MS))
        lose_sender(g, false);
    if (may_choose(g) && log_can_fill(g)) {
        r->replay_at = n->now + TICKS(RETRY_MS);
        rebuild_begin(g, REBUILD_EMPTY, 0);
    }
    const bool has_own = g->store_unopened || !group_is_stateless(g);
    if (group_is_halted(g) && has_own && !g->rebuild && r->sender == RAFT_NONE)
        reopen_if_due(g);
    if (!group_is_paused(g) && !g->starting)
        verify_if_due(g);
    if (n->now >= r->ask_at)
        ask_all(g);
}

/* --- the part --------------------------------------------------------------------------------- */

void refill_inherit(struct group *g, const struct group *old)
{
    g->refill->calm_until = old->refill->calm_until;
    g->refill->replay_at = old->refill->replay_at;
    g->refill->has_rejected = group_is_damaged(g) && old->refill->has_rejected;
    if (g->store_unopened && old->refill->await_disk_until > 0)
        g->refill->await_disk_until = old->refill->await_disk_until;
}

static void refill_create(struct group *g)
{
    g->refill = g_new0(struct refill, 1);
}

static void refill_store_closing(struct group *g)
{
    if (g->refill)
        verify_destroy(TAKE(g->refill->verify));
}

static void refill_destroy(struct group *g)
{
    refill_store_closing(g);
    g_free(TAKE(g->refill));
}

const struct replica_part refill_part = {
    .create = refill_create,
    .destroy = refill_destroy,
    .store_closing = refill_store_closing,
};
