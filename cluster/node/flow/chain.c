/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/flow/chain.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/zone.h"
#include "cluster/node/part.h"

#define WRITERS_MAX 2
#define WRITER_MS   1000 /* a session counts as a writer for so long after a large write */
#define CROWD_MS    3000
/* So many ticks of full links give a rate: few, to begin a chain soon, and more to judge it. */
#define DIRECT_TICKS  3
#define CHAINED_TICKS TICKS(300)
#define CLEAR_BYTES   KIB(128) /* on each link: too many packets for chance, so one tick will do */
#define RATE_HOLDS_MS 60000
#define PAUSE_MS      1000
#define DOUBLINGS_MAX 6U
/* A link on which one takes an election timeout could not be told from a hung middle follower. */
#define LARGE_ENTRY_BYTES KIB(512)
#define FARTHER_US        5000 /* in round trips */
/* Of the direct rate: other load can slow the middle follower to the first, a fault to the second. */
#define BUSY_PERCENT   75
#define FAULTY_PERCENT 30

/* What a link has delivered in the ticks in which it was the limit. */
struct meter {
    uint64_t bytes, ticks;
};

/* A follower, and for how long it has lacked an entry. Its syncs do not count: it relays before them. */
struct follower {
    struct raft_progress_view view;
    const struct peer *peer; /* or NULL */
    raft_index goal;
    uint64_t goal_at; /* tick */
};

/* All times are ticks. */
struct chain {
    raft_id middle;   /* also while a chain ends; RAFT_NONE: all appends go directly */
    bool is_relaying; /* the core is to use the chain for further appends */
    struct follower followers[2];
    raft_index commit;
    uint64_t commit_at; /* when it last advanced, or nothing was to be committed */

    struct {
        uint64_t session, until;
    } writers[WRITERS_MAX];
    uint64_t machine; /* of the latest writer */
    uint64_t crowded_until;

    struct meter meter;
    uint64_t direct_rate, direct_rate_until; /* bytes a tick on each link, without the chain */
    uint64_t paused_until;
    unsigned pauses; /* in a row */
};

/* --- observations ----------------------------------------------------------------------------- */

static bool has_writers(const struct chain *c, uint64_t now)
{
    return now < MAX(c->writers[0].until, c->writers[1].until);
}

/* False: the group does not have just two followers. */
static bool observe(struct group *g)
{
    struct chain *c = g->chain;
    struct node *n = g->node;
    struct raft_progress_view views[3];
    struct raft_status s;
    if (raft_get_progress(g->raft, views, ARRAY_LEN(views)) != 2)
        return false;
    raft_get_status(g->raft, &s);
    if (s.commit != c->commit || s.commit == s.last)
        c->commit_at = n->now;
    c->commit = s.commit;
    for (unsigned i = 0; i < 2; i++) {
        struct follower *f = &c->followers[i];
        f->view = views[i];
        f->peer = peer_find(n, views[i].id);
        if (f->view.received >= f->goal) {
            f->goal = s.commit;
            f->goal_at = n->now;
        }
    }
    return true;
}

static bool is_slow(const struct follower *f)
{
    return report_latest(f->peer)->m.unfit & UNFIT_SLOW;
}

/* A factor for time limits. A slow follower comes last, where no commit waits for it. Without the chain it would
 * take half of the leader's link. */
static uint64_t patience(const struct follower *f)
{
    return is_slow(f) ? 3 : 1;
}

static const char *follower_fault(const struct node *n, const struct follower *f)
{
    const struct raft_progress_view *v = &f->view;
    if (!f->peer || !reroute_is_direct(f->peer))
        return "a follower has no direct link";
    if (v->ticks_since_heard >= patience(f) * 4 * n->config.heartbeat_ticks)
        return "a follower is silent";
    if (v->state != 'r' || v->suspect)
        return "a follower has lost entries";
    return n->now - f->goal_at > 4 * (uint64_t)n->config.election_ticks ? "a follower is stuck"
                                                                        : NULL;
}

static bool lags(const struct node *n, const struct follower *f)
{
    return n->now - f->goal_at > patience(f) * n->config.election_ticks;
}

static bool one_lags(const struct group *g)
{
    return lags(g->node, &g->chain->followers[0]) || lags(g->node, &g->chain->followers[1]);
}

/* Why there must be no chain now; NULL: all is well. */
static const char *find_fault(struct group *g)
{
    const struct chain *c = g->chain;
    const struct node *n = g->node;
    const struct raft_conf *conf = raft_get_conf(g->raft);
    if (!observe(g) || conf->n_voters != 3 || conf->n_outgoing > 0 || group_hands_over(g))
        return "its members or its leader change";
    if (n->now - c->commit_at > n->config.election_ticks)
        return "nothing commits";
    const struct follower *middle = &c->followers[c->followers[1].view.id == c->middle];
    if (is_slow(middle) && (c->middle != RAFT_NONE || is_slow(&c->followers[1])))
        return "the middle follower has a slow disk or link";
    const char *fault = follower_fault(n, &c->followers[0]);
    return fault ? fault : follower_fault(n, &c->followers[1]);
}

/* With just two voters in one zone, a chain could cross between the zones twice instead of once. */
static bool zones_allow(struct group *g)
{
    struct zones zones;
    if (!node_group(g->node, 0)->kv)
        return false;
    zone_list(g->node, &zones);
    return zones_count(&zones, raft_get_conf(g->raft)->voters, 3) != 2;
}

/* True: `ticks` of them are measured, *ret_rate is their mean, and the meter begins again. */
static bool meter_add(struct meter *m, uint64_t bytes, uint64_t ticks, uint64_t *ret_rate)
{
    m->bytes += bytes;
    if (++m->ticks < ticks)
        return false;
    *ret_rate = m->bytes / m->ticks;
    *m = (struct meter){0};
    return true;
}

static void measure_direct(struct group *g)
{
    struct chain *c = g->chain;
    const struct congestion *a = &c->followers[0].peer->congestion;
    const struct congestion *b = &c->followers[1].peer->congestion;
    if (!a->is_busy || !b->is_busy) {
        c->meter = (struct meter){0};
        return;
    }
    const uint64_t ticks =
        !a->was_late && MIN(a->delivered, b->delivered) >= CLEAR_BYTES ? 1 : DIRECT_TICKS;
    if (meter_add(&c->meter, (a->delivered + b->delivered) / 2, ticks, &c->direct_rate))
        c->direct_rate_until = zones_allow(g) ? g->node->now + TICKS(RATE_HOLDS_MS) : 0;
}

/* What the middle follower takes, in percent of the direct rate; 100 until that is measured.
 * Only ticks count in which entries wait for its link or its disk. */
static uint64_t middle_percent(struct group *g)
{
    struct chain *c = g->chain;
    const struct follower *middle = &c->followers[c->followers[1].view.id == c->middle];
    const struct congestion *link = &middle->peer->congestion;
    uint64_t rate;
    if (is_slow(&c->followers[0]) || is_slow(&c->followers[1]))
        return 100; /* commits would wait for the middle follower without the chain, too */
    if ((!link->is_full && middle->view.next > group_last_index(g)) ||
        !meter_add(&c->meter, link->delivered, CHAINED_TICKS, &rate))
        return 100;
    return 100 * rate / MAX(c->direct_rate, 1);
}

/* --- decisions -------------------------------------------------------------------------------- */

static bool is_farther(const struct follower *a, const struct follower *b)
{
    return a->peer->congestion.backlog.round_trip_us >
           (uint64_t)b->peer->congestion.backlog.round_trip_us + FARTHER_US;
}

/* A slow or distant follower comes last, because each commit waits for the middle one. Else the writer's machine
 * does, because it sends all bytes once already. Otherwise all leaders go round the ids in one
 * direction, so that each machine sends on one link. */
static unsigned choose_middle(const struct chain *c, raft_id self)
{
    const struct follower *f = c->followers;
    if (is_slow(&f[0]) || is_slow(&f[1]))
        return is_slow(&f[0]);
    if (is_farther(&f[0], &f[1]) || is_farther(&f[1], &f[0]))
        return is_farther(&f[0], &f[1]);
    const bool first_writes = f[0].peer->link->machine == c->machine;
    const bool second_writes = f[1].peer->link->machine == c->machine;
    if (first_writes != second_writes)
        return first_writes;
    return f[1].view.id - self < f[0].view.id - self;
}

/* The next chain has a slow follower at its end, where it cannot hold up a commit. */
static bool is_known_cause(const struct group *g, const struct follower *f)
{
    return is_slow(f) &&
           (f->view.id == g->chain->middle || lags(g->node, f) || follower_fault(g->node, f));
}

/* choose_route then ends the chain in order, so that nothing is sent twice. */
static void chain_pause(struct group *g, const char *why)
{
    struct chain *c = g->chain;
    struct node *n = g->node;
    node_log(n, LOG_INFO, "unchain gid=%u middle=%u why=\"%s\"", g->gid, c->middle, why);
    if (n->now > c->paused_until + TICKS(RATE_HOLDS_MS) || is_known_cause(g, &c->followers[0]) ||
        is_known_cause(g, &c->followers[1]))
        c->pauses = 0;
    c->paused_until = n->now + (TICKS(PAUSE_MS) << MIN(c->pauses, DOUBLINGS_MAX));
    c->pauses++;
    c->direct_rate_until = 0;
}

static void chain_abort(struct group *g, const char *why)
{
    struct chain *c = g->chain;
    chain_pause(g, why);
    raft_relay_abort(g->raft);
    g->node->counters.chains_aborted++;
    c->middle = RAFT_NONE;
    c->is_relaying = false;
    c->meter = (struct meter){0};
}

/* After find_fault has found none. */
static void choose_route(struct group *g)
{
    struct chain *c = g->chain;
    const struct node *n = g->node;
    const bool pays = has_writers(c, n->now) && !one_lags(g) && n->now < c->direct_rate_until &&
                      c->direct_rate * n->config.election_ticks >= LARGE_ENTRY_BYTES &&
                      n->now >= MAX(c->crowded_until, c->paused_until);
    if (c->middle == RAFT_NONE && pays) {
        const unsigned middle = choose_middle(c, n->config.id);
        c->middle = c->followers[middle].view.id;
        c->is_relaying = true;
        c->meter = (struct meter){0};
        raft_relay(g->raft, c->middle, c->followers[!middle].view.id);
    } else if (c->is_relaying && !pays) {
        c->is_relaying = false;
        raft_relay(g->raft, RAFT_NONE, RAFT_NONE);
    } else if (c->middle && !c->is_relaying && !c->followers[0].view.via &&
               !c->followers[1].view.via) {
        c->middle = RAFT_NONE;
        c->meter = (struct meter){0};
    }
}

void chain_note_writer(struct group *g, uint64_t session, uint64_t machine)
{
    struct chain *c = g->chain;
    const uint64_t now = g->node->now;
    unsigned at = c->writers[1].until < c->writers[0].until;
    if (c->writers[!at].session == session)
        at = !at;
    if (c->writers[at].session != session && now < c->writers[at].until)
        c->crowded_until = now + TICKS(CROWD_MS);
    c->writers[at].session = session;
    c->writers[at].until = now + TICKS(WRITER_MS);
    c->machine = machine;
    if (c->middle == RAFT_NONE && !find_fault(g))
        choose_route(g); /* A file's next stripe takes the chain from its first byte. */
}

static void chain_tick(struct group *g)
{
    struct chain *c = g->chain;
    if (c->middle == RAFT_NONE && !has_writers(c, g->node->now))
        return;
    const char *fault = find_fault(g);
    const uint64_t percent = !fault && c->middle ? middle_percent(g) : 100;
    if (percent < FAULTY_PERCENT)
        fault = "the middle follower is slow";
    if (fault && c->middle)
        chain_abort(g, fault);
    if (fault)
        return;
    if (c->middle == RAFT_NONE)
        measure_direct(g);
    else if (c->is_relaying && (percent < BUSY_PERCENT || one_lags(g)))
        chain_pause(g, "a follower is busy");
    choose_route(g);
}

static void chain_create(struct group *g)
{
    g->chain = g_new0(struct chain, 1);
}

static void chain_destroy(struct group *g)
{
    g_free(TAKE(g->chain));
}

/* The core may lead on, after a pause for a full disk. */
static void chain_yield(struct group *g)
{
    if (g->chain->middle)
        raft_relay_abort(g->raft);
    *g->chain = (struct chain){0};
}

const struct replica_part chain_part = {
    .create = chain_create,
    .destroy = chain_destroy,
    .tick = chain_tick,
    .yield = chain_yield,
};
