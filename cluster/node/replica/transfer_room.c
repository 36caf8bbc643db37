/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_policy.h"
#include "cluster/store/pages/arrival.h"

#define FORGET_MS       3000 /* an ask or a reply holds for so long */
#define SETTLE_MS       5000 /* the free space has not grown for so long */
#define GROWTH_BYTES    KIB(256)
#define RETRY_MS        60000
#define RETRY_PART      10 /* of its time, at most, a replica spends on transfers that do not fit */
#define VERIFY_AGAIN_MS 10000
#define MARGIN_PART     64 /* of a state, for what is written while it is sent */
/* The replicas of a node offer their stores one at a time, each in a time slot. A leader with damage
 * never ends its verification, so a slot lasts at most this long, plus the time to read the store at
 * this rate. */
#define TIME_SLOT_MS          600000
#define TIME_SLOT_BYTES_PER_S MIB(10)

/* All times are ticks. */
struct transfer_room {
    uint64_t bytes;  /* that the last transfer would have written; 0: no wait */
    raft_index last; /* of the log, when the wait began */
    uint64_t retry_at;
    uint64_t most_free, settled_at;
    enum room_verdict verdict;
    uint64_t verdict_until;
    bool has_removed;
    unsigned failed_writes; /* attempts in a row that met ENOSPC although they seemed to fit */
    /* The replicas with higher gids do not offer their stores before slot_until. It is 0 until this
     * replica's time slot begins. */
    uint64_t slot_began, slot_until;

    /* The leader's. */
    uint64_t verify_at, asked_until;
};

static struct group *replica_at(const struct node *n, guint i)
{
    return g_ptr_array_index(n->groups, i);
}

/* --- the disk --------------------------------------------------------------------------------- */

static uint64_t claimed_by_others(const struct group *g)
{
    uint64_t sum = 0;
    for (guint i = 0; i < g->node->groups->len; i++) {
        const struct group *other = replica_at(g->node, i);
        sum += other != g && other->recv ? other->recv->promised : 0;
    }
    return sum;
}

bool transfer_room_fits(const struct group *g, uint64_t bytes)
{
    return space_for(g->node, bytes + claimed_by_others(g));
}

/* Their transfers end with garbage, which may be all the room that this replica needs. */
static bool others_receive(const struct group *g)
{
    for (guint i = 0; i < g->node->groups->len; i++) {
        const struct group *other = replica_at(g->node, i);
        if (other != g && (other->recv || other->rebuild ||
                           (transfer_room_has_removed(other) && !transfer_room_waits(other))))
            return true;
    }
    return false;
}

uint64_t transfer_room_needed(const struct node *n)
{
    uint64_t sum = 0;
    for (guint i = 0; i < n->groups->len; i++)
        sum += replica_at(n, i)->transfer_room->bytes;
    return sum > 0 ? sum + n->config.flush_log_bytes : 0;
}

/* --- waiting ---------------------------------------------------------------------------------- */

static void begin_settling(struct group *g)
{
    struct transfer_room *r = g->transfer_room;
    const struct node *n = g->node;
    r->most_free = n->free_bytes;
    r->settled_at = n->now + TICKS(SETTLE_MS);
    r->slot_until = 0;
}

static void begin_wait(struct group *g, uint64_t bytes, uint64_t ticks)
{
    struct transfer_room *r = g->transfer_room;
    const struct node *n = g->node;
    r->bytes = MAX(bytes, 1);
    r->last = group_last_index(g);
    r->retry_at = n->now + MAX(TICKS(RETRY_MS), RETRY_PART * ticks);
    r->failed_writes = 0;
    begin_settling(g);
}

bool transfer_room_admits(struct group *g)
{
    if (!transfer_room_waits(g) && (group_is_full(g) || !space_for_flush(g->node))) {
        begin_wait(g, 0, 0);
        snapshot_recv_drop(g);
    }
    return !transfer_room_waits(g);
}

void transfer_room_lacks(struct group *g, struct room_lack lack)
{
    struct transfer_room *r = g->transfer_room;
    const struct node *n = g->node;
    const uint64_t wanted = lack.rest + n->config.flush_log_bytes;
    uint64_t missing = wanted - MIN(wanted, n->free_bytes);
    unsigned failed_writes = 0;
    if (transfer_room_fits(g, lack.rest)) { /* a write has failed all the same */
        failed_writes = 1 + (group_last_index(g) == r->last ? r->failed_writes : 0);
        missing = n->config.flush_log_bytes;
        lack.rest = n->free_bytes;
        lack.ticks = 0;
    }
    if (!group_is_halted(g))
        damage_clean_later(g);
    else if (refill_lacks_room(g, missing))
        return;
    begin_wait(g, lack.written + lack.rest, lack.ticks);
    r->failed_writes = failed_writes;
}

bool transfer_room_waits(const struct group *g)
{
    return g->transfer_room->bytes > 0;
}

bool transfer_room_has_removed(const struct group *g)
{
    return g->transfer_room->has_removed;
}

static enum room_verdict verdict_of(const struct group *g)
{
    const struct transfer_room *r = g->transfer_room;
    return g->node->now < r->verdict_until ? r->verdict : ROOM_TOO_SMALL;
}

/* A log that begins at the first entry would fill the store again. */
static bool can_remove_store(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return g->phase == PHASE_RUNNING && !g->starting && !group_is_damaged(g) && s.first > 1 &&
           !space_paused(g->node);
}

/* One failed write may be due to another program, which has filled the disk for a moment. */
static bool has_store_to_offer(const struct group *g)
{
    return transfer_room_waits(g) && can_remove_store(g) && g->transfer_room->failed_writes != 1;
}

static bool holds_time_slot(const struct group *g)
{
    const struct transfer_room *r = g->transfer_room;
    return has_store_to_offer(g) && (r->slot_until == 0 || g->node->now < r->slot_until);
}

static bool has_to_yield(const struct group *g)
{
    for (guint i = 0; i < g->node->groups->len; i++) {
        const struct group *other = replica_at(g->node, i);
        if (other->gid < g->gid && holds_time_slot(other))
            return true;
    }
    return false;
}

static bool another_awaits_verification(const struct group *g)
{
    for (guint i = 0; i < g->node->groups->len; i++) {
        const struct group *other = replica_at(g->node, i);
        if (other != g && verdict_of(other) == ROOM_UNVERIFIED && holds_time_slot(other))
            return true;
    }
    return false;
}

/* The leader's verification holds only for a minute, so no attempt may be under way when it ends. */
static bool may_try_again(const struct group *g)
{
    const struct transfer_room *r = g->transfer_room;
    if (group_last_index(g) > r->last)
        return true; /* a leader's log reaches the replica */
    if (group_is_full(g) || !space_for_flush(g->node))
        return false;
    return transfer_room_fits(g, r->bytes) ||
           (g->node->now >= r->retry_at && verdict_of(g) != ROOM_UNVERIFIED &&
            !another_awaits_verification(g));
}

enum replica_state transfer_room_state(const struct group *g)
{
    if (!transfer_room_waits(g))
        return transfer_room_has_removed(g) ? REPLICA_STORE_REMOVED : REPLICA_READY;
    if ((others_receive(g) || (has_to_yield(g) && another_awaits_verification(g))) &&
        !group_is_damaged(g))
        return REPLICA_QUEUED;
    if (verdict_of(g) == ROOM_UNVERIFIED)
        return REPLICA_ROOM_UNVERIFIED;
    const bool has_no_leader = can_remove_store(g) && group_hint(g) == RAFT_NONE;
    return verdict_of(g) == ROOM_NO_MAJORITY || has_no_leader ? REPLICA_ROOM_NO_MAJORITY
                                                              : REPLICA_NO_ROOM;
}

/* --- the follower ----------------------------------------------------------------------------- */

static bool offers_store(const struct group *g)
{
    return has_store_to_offer(g) && !others_receive(g) && !has_to_yield(g) &&
           g->node->now >= g->transfer_room->settled_at;
}

static uint64_t room_without_store(const struct group *g)
{
    const struct node *n = g->node;
    struct store *s = g->store;
    const uint64_t own = MAX(s->usage.bytes + s->tables->usage.bytes, s->ops->approximate_bytes(s));
    const uint64_t all = own + MIN(n->free_bytes, UINT64_MAX - own);
    return all - MIN(all, n->config.flush_log_bytes);
}

static void ask_leader(struct group *g)
{
    struct node *n = g->node;
    const struct peer *p = peer_find(n, group_hint(g));
    const struct msg_room_ask m = {
        .gid = g->gid,
        .ticket = n->now,
        .waits = transfer_room_waits(g),
        .room = offers_store(g) ? room_without_store(g) : 0,
    };
    if (p && p->link)
        CONN_ANSWER(n, p->link->token, room_ask, 0, &m);
}

static void room_house(struct group *g)
{
    struct transfer_room *r = g->transfer_room;
    const struct node *n = g->node;
    if (!transfer_room_waits(g))
        return;
    if (others_receive(g) || n->free_bytes - MIN(n->free_bytes, r->most_free) >= GROWTH_BYTES)
        begin_settling(g);
    if (may_try_again(g))
        r->bytes = 0;
    if (r->slot_until == 0 && offers_store(g)) {
        r->slot_began = n->now;
        r->slot_until = n->now + TICKS(FORGET_MS);
    }
    ask_leader(g);
}

static void remove_store(struct group *g, raft_id leader)
{
    struct transfer_room *r = g->transfer_room;
    node_log(g->node, LOG_WARN,
             "store-removed gid=%u needed=%" G_GUINT64_FORMAT " free=%" G_GUINT64_FORMAT
             ": a snapshot does not fit beside the old state store; a majority serves without it, "
             "and n%u has verified its own",
             g->gid, r->bytes, g->node->free_bytes, leader);
    r->bytes = 0;
    r->has_removed = true;
    rebuild_begin(g, REBUILD_EMPTY, 0);
}

/* A time slot is extended only while the leader verifies its store. */
static void take_verdict(struct group *g, enum room_verdict verdict)
{
    struct transfer_room *r = g->transfer_room;
    const uint64_t now = g->node->now;
    const uint64_t seconds = g->store->ops->approximate_bytes(g->store) / TIME_SLOT_BYTES_PER_S;
    r->verdict = verdict;
    r->verdict_until = now + TICKS(FORGET_MS);
    if (verdict == ROOM_UNVERIFIED)
        r->slot_until =
            MIN(r->verdict_until, r->slot_began + TICKS(TIME_SLOT_MS) + seconds * TICKS(1000));
    else
        r->slot_began = r->slot_until = now;
}

int serve_room_reply(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_room_reply m;
    if (dec_room_reply(body, &n->scratch, &m) < 0 || m.verdict > ROOM_REMOVE)
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    if (!g || !offers_store(g) || c->peer->id != group_hint(g) ||
        n->now - m.ticket > TICKS(FORGET_MS))
        return 0;
    take_verdict(g, (enum room_verdict)m.verdict);
    if (m.verdict == ROOM_REMOVE && !may_try_again(g))
        remove_store(g, c->peer->id);
    return 0;
}

/* --- the leader ------------------------------------------------------------------------------- */

/* While values are damaged, a verification would only find them again. */
static bool verify_own_store(struct group *g)
{
    struct transfer_room *r = g->transfer_room;
    const uint64_t now = g->node->now;
    if (group_is_damaged(g) || PARTS_ANY(g, distrusts))
        return false;
    if (refill_is_verified(g))
        return true;
    if (now >= r->verify_at && pages_count_damage(g->store->pages).damaged == 0)
        refill_verify_own(g);
    if (refill_is_verifying(g))
        r->verify_at = now + TICKS(VERIFY_AGAIN_MS);
    r->asked_until = now + TICKS(FORGET_MS);
    return false;
}

/* Tables and blobs are sent whole, and page files with some of their garbage. */
static uint64_t refill_bytes(struct store *s)
{
    const uint64_t all = s->ops->approximate_bytes(s);
    const uint64_t tables = s->tables->ops->approximate_bytes(s->tables);
    const uint64_t pages = all - MIN(all, tables);
    const uint64_t sent = MAX(tables, s->tables->usage.bytes) + pages + pages / (GAPS_PART - 1);
    return sent + sent / MARGIN_PART;
}

static enum room_verdict judge(struct group *g, raft_id follower, uint64_t room)
{
    if (refill_bytes(g->store) > room)
        return ROOM_TOO_SMALL;
    if (!transfer_serves_without(g, follower))
        return ROOM_NO_MAJORITY;
    return verify_own_store(g) ? ROOM_REMOVE : ROOM_UNVERIFIED;
}

int serve_room_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_room_ask m;
    struct snapshot_progress sent;
    if (dec_room_ask(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(n, m.gid);
    if (!g || !group_is_leader(g) || !snapshot_progress(g, c->peer->id, &sent))
        return 0;
    snapshot_postpone(g, c->peer->id, m.waits ? TICKS(FORGET_MS) : 1);
    if (m.room == 0)
        return 0;
    const struct msg_room_reply reply = {g->gid, m.ticket, (uint8_t)judge(g, c->peer->id, m.room)};
    CONN_ANSWER(n, c->token, room_reply, 0, &reply);
    return 0;
}

/* The next leader would have to verify its store from the start. */
static bool room_keeps_leader(const struct group *g)
{
    return g->node->now < g->transfer_room->asked_until && refill_is_verifying(g);
}

/* --- the part --------------------------------------------------------------------------------- */

void transfer_room_inherit(struct group *g, const struct group *old)
{
    g->transfer_room->has_removed = group_is_stateless(g) && old->transfer_room->has_removed;
}

static void room_create(struct group *g)
{
    g->transfer_room = g_new0(struct transfer_room, 1);
}

static void room_destroy(struct group *g)
{
    g_free(TAKE(g->transfer_room));
}

const struct replica_part transfer_room_part = {
    .create = room_create,
    .destroy = room_destroy,
    .house = room_house,
    .keeps_leader = room_keeps_leader,
};
