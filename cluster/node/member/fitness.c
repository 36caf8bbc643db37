/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/fitness.h"
#include "cluster/base/search.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/drain.h"
#include "cluster/node/replica/read_hang.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"
#include "cluster/raft/quorum.h"

/* An attempt stops all writes for up to an election time-out. The next one comes two time-outs after it, then four,
 * and so on. */
#define DOUBLINGS_MAX 4U
#define CATCH_UP_MS   5000
/* A leader that has not handed over for so long will not do so. */
#define KEPT_LEAD_MS 5000

/* --- ranks ------------------------------------------------------------------------------------ */

static unsigned own_reasons(const struct node *n)
{
    return (n->slow_parts || n->shares_bad_link ? UNFIT_SLOW : 0) |
           (clocks_off_ms(n) != 0 ? UNFIT_CLOCK : 0) | (n->low_space ? UNFIT_FULL : 0) |
           (read_hang_ms(n) > 0 ? UNFIT_HUNG : 0) | (n->left ? UNFIT_STOPPING : 0);
}

/* The cores deal with an overdue log by themselves, but the others must not hand over to it. */
unsigned fitness_to_report(const struct node *n)
{
    return own_reasons(n) | (node_log_overdue(n) ? UNFIT_HUNG : 0);
}

static unsigned peer_reasons(const struct node *n, const struct peer *p)
{
    return report_latest(p)->m.unfit | (clocks_may_be_off(n, p) ? UNFIT_CLOCK : 0);
}

unsigned fitness_rank(const struct group *g, raft_id id)
{
    struct node *n = g->node;
    const unsigned recorded =
        (drain_has(n, id) ? UNFIT_DRAINED : 0) |
        (ids_have(g->scrub_damaged, g->n_scrub_damaged, id) ? UNFIT_SCRUB : 0);
    if (id == n->config.id)
        return recorded | own_reasons(n) | (group_is_damaged(g) ? UNFIT_DAMAGED : 0);
    const struct peer *p = peer_find(n, id);
    return recorded | (p ? peer_reasons(n, p) : 0) | (refill_is_asking(g, id) ? UNFIT_DAMAGED : 0);
}

/* Followers send each other nothing, so only a leader's silence shows that it is gone. */
static bool is_there(const struct group *g, raft_id id)
{
    struct node *n = g->node;
    const struct peer *p = peer_find(n, id);
    const bool is_silent =
        id == g->heard_from && p && n->now - p->heard_at > n->config.election_ticks / 2;
    return id == n->config.id || (p && p->link && !is_silent);
}

bool fitness_has_better(const struct group *g, raft_id id)
{
    const struct raft_conf *conf = raft_get_conf(g->raft);
    const unsigned rank = fitness_rank(g, id);
    for (unsigned i = 0; rank > 0 && i < conf->n_voters; i++)
        if (fitness_rank(g, conf->voters[i]) < rank && is_there(g, conf->voters[i]))
            return true;
    return false;
}

/* --- the successor ---------------------------------------------------------------------------- */

struct candidate {
    raft_id id;
    bool is_current;
    unsigned rank, n_led;
    raft_index match;
};

/* The other groups with a replica here that `id` leads, or is about to. Group 0 has little load beside them. */
static unsigned count_led(const struct group *besides, raft_id id)
{
    const struct node *n = besides->node;
    unsigned count = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = n->groups->pdata[i];
        count += g != besides && g->gid != 0 && g->heir == id;
    }
    return count;
}

static bool precedes(const struct candidate *a, const struct candidate *b)
{
    if (a->is_current != b->is_current)
        return a->is_current;
    if (a->rank != b->rank)
        return a->rank < b->rank;
    if (a->is_current && a->n_led != b->n_led)
        return a->n_led < b->n_led;
    return a->match > b->match;
}

/* The reasons that a successor may have without saying so. If our reads hang, its disk may be on the same
 * storage, and just idle. */
static unsigned doubts(const struct group *g, const struct peer *p)
{
    const bool may_hang = read_hang_ms(g->node) > 0 && (!p || g->node->now >= p->reads_work_until);
    return may_hang ? UNFIT_HUNG : 0;
}

static struct candidate best_candidate(const struct group *g)
{
    struct node *n = g->node;
    struct raft_progress_view views[RAFT_MEMBERS_MAX];
    struct raft_status s;
    struct candidate best = {.rank = UINT_MAX};
    const unsigned count = raft_get_progress(g->raft, views, ARRAY_LEN(views));
    raft_get_status(g->raft, &s);
    for (const struct raft_progress_view *v = views; v < views + count; v++) {
        if (!quorum_is_incoming(raft_get_conf(g->raft), v->id) || v->suspect ||
            v->ticks_since_heard >= n->config.election_ticks)
            continue;
        const struct peer *p = peer_find(n, v->id);
        /* Behind a leader's slow link, no follower is ever `caught_up`. */
        const bool is_current =
            p && p->link && v->match > 0 && (v->caught_up || v->match >= s.commit);
        struct candidate c = {v->id, is_current, fitness_rank(g, v->id) | doubts(g, p),
                              count_led(g, v->id), v->match};
        if (precedes(&c, &best))
            best = c;
    }
    return best;
}

raft_id fitness_successor(const struct group *g)
{
    return best_candidate(g).id;
}

raft_id fitness_better_successor(const struct group *g)
{
    const struct candidate c = best_candidate(g);
    return c.is_current && c.rank < fitness_rank(g, g->node->config.id) && !group_is_paused(g)
               ? c.id
               : RAFT_NONE;
}

/* --- handing over ----------------------------------------------------------------------------- */

int fitness_hand_over(struct group *g, raft_id to, const char *why)
{
    const bool is_new = !group_hands_over(g);
    const int err = raft_transfer(g->raft, to);
    group_touch(g);
    if (err == 0)
        g->heir = to;
    if (err == 0 && is_new)
        node_log(g->node, LOG_INFO, "hand-over gid=%u to=%u why=\"%s\"", g->gid, to, why);
    return err;
}

static const char *worst_reason(unsigned rank)
{
    static const char *const texts[] = {
        "this node is slow",          "the clock is off",
        "this node is drained",       "disk nearly full",
        "reads of the disk hang",     "the scrub found this replica damaged",
        "the state store is damaged", "this node stops",
    };
    return texts[g_bit_storage(rank) - 1];
}

bool fitness_holds_writes(const struct group *g)
{
    return g->node->now < g->succession.hold_until || group_hands_over(g);
}

/* Over a slow link, the entries under way may take longer than an attempt lasts. Small writes go on meanwhile. */
static bool has_caught_up(struct group *g, const struct candidate *c)
{
    struct succession *s = &g->succession;
    if (s->hold_until == 0) {
        s->hold_until = g->node->now + TICKS(CATCH_UP_MS);
        s->goal = group_last_index(g);
    }
    return c->match >= s->goal || g->node->now >= s->hold_until;
}

static void note_heir(struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (s.leader != RAFT_NONE)
        g->heir = s.transfer_to != RAFT_NONE ? s.transfer_to : s.leader;
}

static void give_way(struct group *g)
{
    const struct node *n = g->node;
    struct succession *s = &g->succession;
    const unsigned rank = fitness_rank(g, n->config.id);
    if (rank == 0 || rank > s->rank ||
        (!group_is_leader(g) && n->now - g->leader_at >= TICKS(KEPT_LEAD_MS)))
        *s = (struct succession){0};
    s->rank = rank;
    if (rank == 0 || g->starting || n->now < s->again_at || group_hands_over(g) ||
        fitness_better_successor(g) == RAFT_NONE) {
        s->hold_until = 0;
        return;
    }
    const struct candidate c = best_candidate(g);
    const bool can_wait = rank < UNFIT_FULL && ((rank & UNFIT_SLOW) || s->attempts > 0);
    if ((can_wait && !has_caught_up(g, &c)) ||
        fitness_hand_over(g, c.id, worst_reason(rank & ~c.rank)) < 0)
        return;
    s->again_at =
        n->now + (UINT64_C(2) * n->config.election_ticks << MIN(s->attempts, DOUBLINGS_MAX));
    s->attempts++;
}

void fitness_tick(struct node *n)
{
    n->shares_bad_link = false;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        if (peer_has_bad_link(p))
            n->shares_bad_link |= !p->link->is_remote && !p->link->via;
    }
    if (n->starting)
        return;
    table_each(n, note_heir);
    table_each(n, give_way);
}
