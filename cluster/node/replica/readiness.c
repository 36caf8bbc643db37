/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/readiness.h"

#include "cluster/base/search.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/compact.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/transfer_room.h"

#define SAMPLES      7 /* of the commit index; the oldest is an election time-out old */
#define RATE_SECONDS 8 /* the rate is an average over about so many */

/* What a leader remembers of a member that is not ready. */
struct lagging {
    raft_id id;
    raft_index floor; /* committed when it was last out of contact */
    uint8_t state;    /* at the last housekeeping, */
    uint64_t left;    /* the bytes that it lacked then, */
    uint64_t done;    /* and those that it had of a snapshot */
    int64_t rate;     /* bytes a second; below 0: it falls further behind */
    unsigned seconds; /* in the average, up to RATE_SECONDS */
};

struct readiness {
    raft_index commits[SAMPLES];
    unsigned oldest;
    GArray *lagging; /* struct lagging */
};

/* What a replica that keeps up has by now. */
static raft_index due_index(const struct group *g)
{
    return g->readiness->commits[g->readiness->oldest];
}

static struct lagging *find_lagging(const struct group *g, raft_id id)
{
    GArray *all = g->readiness->lagging;
    for (guint i = 0; i < all->len; i++)
        if (g_array_index(all, struct lagging, i).id == id)
            return &g_array_index(all, struct lagging, i);
    return NULL;
}

/* --- states ----------------------------------------------------------------------------------- */

/* Without regard to damage that does not keep it from working. */
static enum replica_state own_state(const struct group *g)
{
    const struct node *n = g->node;
    struct raft_status s;
    uint64_t bytes;
    raft_get_status(g->raft, &s);
    if (space_paused(n) || group_is_full(g))
        return REPLICA_DISK_FULL;
    if (node_log_overdue(n))
        return REPLICA_DISK_HUNG;
    if (transfer_room_state(g) != REPLICA_READY)
        return transfer_room_state(g);
    if (group_is_halted(g) && group_is_damaged(g))
        return refill_sender(g) != RAFT_NONE ? REPLICA_REFILLING : REPLICA_HALTED;
    if (s.suspect)
        return REPLICA_SUSPECT;
    if (snapshot_incoming(g, &bytes))
        return REPLICA_SNAPSHOT;
    if (n->starting || g->starting || group_is_paused(g) || s.leader == RAFT_NONE ||
        (s.role == RAFT_LEADER && !g->leading))
        return REPLICA_CONNECTING;
    return g->applied < due_index(g) ? REPLICA_APPLYING : REPLICA_READY;
}

enum replica_state readiness_own(const struct group *g)
{
    const enum replica_state state = own_state(g);
    const bool works =
        state == REPLICA_READY || state == REPLICA_APPLYING || state == REPLICA_CONNECTING;
    return works && group_is_damaged(g) ? REPLICA_DAMAGED : state;
}

static enum replica_state member_state(const struct group *g, const struct raft_progress_view *v)
{
    struct node *n = g->node;
    const struct peer *p = peer_find(n, v->id);
    const struct lagging *l = find_lagging(g, v->id);
    struct snapshot_progress sent;
    if (snapshot_refills(g, v->id))
        return REPLICA_REFILLING;
    if ((p && !p->link) || peer_silent_ms(n, v) > (uint64_t)n->config.election_ticks * TICK_MS)
        return REPLICA_DOWN;
    if (v->state == 's' && snapshot_progress(g, v->id, &sent) && sent.lacks_room)
        return REPLICA_NO_ROOM;
    if (v->state == 's')
        return snapshot_progress(g, v->id, &sent) && sent.waiting ? REPLICA_QUEUED
                                                                  : REPLICA_SNAPSHOT;
    if (v->suspect)
        return REPLICA_SUSPECT;
    if (v->match == 0 || (!g->leading && v->match >= due_index(g)))
        return REPLICA_CONNECTING;
    return v->match < MAX(due_index(g), l ? l->floor : 0) ? REPLICA_BEHIND : REPLICA_READY;
}

static uint8_t roles_in(const struct raft_conf *conf, raft_id id)
{
    return (uint8_t)((ids_have(conf->voters, conf->n_voters, id) ? MEMBER_VOTER : 0) |
                     (ids_have(conf->outgoing, conf->n_outgoing, id) ? MEMBER_LEAVING : 0) |
                     (ids_have(conf->learners, conf->n_learners, id) ? MEMBER_LEARNER : 0));
}

static void measure_lag(const struct group *g, const struct raft_progress_view *v,
                        struct member_readiness *m)
{
    struct snapshot_progress sent;
    if (snapshot_progress(g, v->id, &sent) && sent.total > 0) {
        m->bytes_done = MIN(sent.sent, sent.total);
        m->bytes_left = sent.total - m->bytes_done;
    } else if (v->state == 's' && g->store) {
        m->bytes_left = g->store->ops->approximate_bytes(g->store);
    } else if (v->match > 0) {
        m->bytes_left = compact_bytes_after(g, v->match);
    }
}

static struct member_readiness describe_member(const struct group *g,
                                               const struct raft_progress_view *v)
{
    const struct lagging *l = find_lagging(g, v->id);
    struct member_readiness m = {
        .node = v->id,
        .roles = roles_in(raft_get_conf(g->raft), v->id),
        .state = (uint8_t)member_state(g, v),
        .silent_ms = peer_silent_ms(g->node, v),
    };
    if (m.state != REPLICA_READY)
        measure_lag(g, v, &m);
    if (l && l->state == m.state && l->rate > 0)
        m.rate = (uint64_t)l->rate;
    return m;
}

unsigned readiness_members(const struct group *g, struct member_readiness ret[NODES_MAX])
{
    struct raft_progress_view view[NODES_MAX - 1];
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (s.role != RAFT_LEADER || group_is_halted(g))
        return 0;
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    ret[0] = (struct member_readiness){.node = s.id,
                                       .roles = roles_in(raft_get_conf(g->raft), s.id),
                                       .state = (uint8_t)own_state(g)};
    for (unsigned i = 0; i < count; i++)
        ret[i + 1] = describe_member(g, &view[i]);
    return count + 1;
}

enum replica_state readiness_of(const struct group *g, raft_id id)
{
    struct member_readiness all[NODES_MAX];
    unsigned count = readiness_members(g, all);
    for (unsigned i = 0; i < count; i++)
        if (all[i].node == id)
            return (enum replica_state)all[i].state;
    return REPLICA_DOWN;
}

/* --- watching --------------------------------------------------------------------------------- */

/* Keeps a record for each member that is not ready, and for no other node. */
static void watch_members(struct group *g, raft_index commit)
{
    struct raft_progress_view view[NODES_MAX - 1];
    struct lagging now[NODES_MAX - 1];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view)), n = 0;
    for (unsigned i = 0; i < count; i++) {
        enum replica_state state = member_state(g, &view[i]);
        const struct lagging *before = find_lagging(g, view[i].id);
        if (state == REPLICA_READY)
            continue;
        now[n] = before ? *before : (struct lagging){.id = view[i].id};
        if (state != REPLICA_BEHIND)
            now[n].floor = commit;
        n++;
    }
    g_array_set_size(g->readiness->lagging, 0);
    g_array_append_vals(g->readiness->lagging, now, n);
}

static void readiness_tick(struct group *g)
{
    struct readiness *r = g->readiness;
    unsigned period = (g->node->config.election_ticks + SAMPLES - 2) / (SAMPLES - 1);
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (g->node->now % period == 0) {
        r->commits[r->oldest] = s.commit;
        r->oldest = (r->oldest + 1) % SAMPLES;
    }
    watch_members(g, s.commit);
}

/* In the log, the rate is net of what clients write meanwhile. */
static void measure_rate(struct lagging *l, const struct member_readiness *m)
{
    /* The size of a snapshot is a guess at first, so count what is sent of it. */
    bool by_sent = m->state == REPLICA_SNAPSHOT || m->state == REPLICA_REFILLING;
    if (l->state == m->state && l->left > 0 && m->bytes_done >= l->done) {
        int64_t gain = by_sent ? (int64_t)(m->bytes_done - l->done)
                               : (int64_t)l->left - (int64_t)m->bytes_left;
        l->seconds = MIN(l->seconds + 1, RATE_SECONDS);
        l->rate += (gain - l->rate) / l->seconds;
    } else {
        l->rate = 0;
        l->seconds = 0;
    }
    l->state = m->state;
    l->left = m->bytes_left;
    l->done = m->bytes_done;
}

static void readiness_house(struct group *g)
{
    struct member_readiness all[NODES_MAX];
    unsigned count = g->readiness->lagging->len > 0 ? readiness_members(g, all) : 0;
    for (unsigned i = 0; i < count; i++) {
        struct lagging *l = find_lagging(g, all[i].node);
        if (l)
            measure_rate(l, &all[i]);
    }
}

/* The samples of a new leader may be from a time when it was cut off itself. */
static void readiness_lead(struct group *g)
{
    for (unsigned i = 0; g->leading && i < SAMPLES; i++)
        g->readiness->commits[i] = g->applied;
}

static void readiness_create(struct group *g)
{
    g->readiness = g_new0(struct readiness, 1);
    g->readiness->lagging = g_array_new(FALSE, FALSE, sizeof(struct lagging));
}

static void readiness_destroy(struct group *g)
{
    g_array_unref(g->readiness->lagging);
    g_free(g->readiness);
}

const struct replica_part readiness_part = {
    .create = readiness_create,
    .destroy = readiness_destroy,
    .tick = readiness_tick,
    .house = readiness_house,
    .lead = readiness_lead,
};
