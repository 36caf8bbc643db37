/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/rewound.h"
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/search.h"
#include "cluster/base/text/key_text.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/wire.h"
#include "cluster/node/member/lives.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/replicas.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/table.h"

/* More terms than a node that does not answer can be ahead, even after a hundred elections that skipped
 * some (raft_skip_terms). Should it return, its log neither passes for the new one nor wins against it. */
#define ABSENT_TERMS_MAX (UINT64_C(1) << 20)

/* What a node has of a group. All zero if it has no replica. */
struct log_end {
    uint32_t node;
    uint64_t link; /* token; the answer holds as long as that link does */
    raft_term term, last_term;
    raft_index last;
    bool is_electable;
    struct raft_conf conf; /* without voters: not known */
};

struct id_list {
    unsigned n;
    uint32_t ids[2 * NODES_MAX];
};

/* Of a rewound replica without a leader. */
struct log_poll {
    GArray *answers; /* struct log_end, one for each node */
    struct id_list awaited;
    uint64_t ask_at; /* tick */
};

static struct raft_status status_of(const struct group *g)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    return s;
}

static void id_list_add(struct id_list *l, uint32_t id)
{
    if (l->n < ARRAY_LEN(l->ids) && !ids_have(l->ids, l->n, id))
        l->ids[l->n++] = id;
}

/* --- answers ---------------------------------------------------------------------------------- */

static struct log_end own_end(const struct group *g)
{
    const struct raft_status s = status_of(g);
    struct log_end e = {
        .node = s.id,
        .term = s.term,
        .last = s.last,
        .last_term = raft_term_at(g->raft, s.last),
        .is_electable = raft_is_electable(g->raft),
    };
    if (group_is_stateless(g)) /* it will know the members after its refill */
        e.is_electable = !s.damaged;
    else
        e.conf = *raft_get_conf(g->raft);
    return e;
}

int serve_log_end_ask(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_log_end_ask m;
    if (dec_log_end_ask(body, &n->scratch, &m) < 0)
        return MALFORMED;
    const struct group *g = node_group(n, m.gid);
    if (n->starting || (!g && replicas_has_log(n, m.gid)))
        return 0; /* it asks again */
    const struct log_end e = g ? own_end(g) : (struct log_end){0};
    CLEANUP(enc_finish) struct enc conf = {0};
    if (e.conf.n_voters > 0)
        wire_put_conf(&conf, &e.conf);
    const struct msg_log_end answer = {m.gid,  e.term,         e.last_term,
                                       e.last, e.is_electable, enc_view(&conf)};
    CONN_ANSWER(n, c->token, log_end, 0, &answer);
    return 0;
}

static struct log_end *answer_of(const struct log_poll *poll, uint32_t node)
{
    for (guint i = 0; i < poll->answers->len; i++)
        if (g_array_index(poll->answers, struct log_end, i).node == node)
            return &g_array_index(poll->answers, struct log_end, i);
    return NULL;
}

int serve_log_end(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_log_end m;
    if (dec_log_end(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct log_end e = {c->peer->id, c->token, m.term, m.last_term, m.last, m.electable};
    if (m.last_term > m.term || (m.conf.n > 0 && wire_get_conf(m.conf, &e.conf) < 0))
        return MALFORMED;
    const struct group *g = node_group(c->node, m.gid);
    if (!g || !g->log_poll)
        return 0;
    struct log_end *before = answer_of(g->log_poll, e.node);
    if (before)
        *before = e;
    else
        g_array_append_val(g->log_poll->answers, e);
    return 0;
}

/* --- the poll --------------------------------------------------------------------------------- */

static void poll_end(struct group *g)
{
    if (!g->log_poll)
        return;
    g_array_unref(g->log_poll->answers);
    g_free(TAKE(g->log_poll));
}

static bool is_ahead(const struct log_end *a, const struct log_end *b)
{
    return a->last_term > b->last_term || (a->last_term == b->last_term && a->last > b->last);
}

static void drop_stale_answers(struct group *g)
{
    GArray *all = g->log_poll->answers;
    for (guint i = all->len; i-- > 0;)
        if (!conn_find(g->node, g_array_index(all, struct log_end, i).link))
            g_array_remove_index_fast(all, i);
}

static void await(struct group *g, const uint32_t *ids, unsigned count)
{
    const struct node *n = g->node;
    for (unsigned i = 0; i < count; i++)
        if (ids[i] != n->config.id && !answer_of(g->log_poll, ids[i]) &&
            !membership_was_removed(n, ids[i]))
            id_list_add(&g->log_poll->awaited, ids[i]);
}

static void ask(struct group *g, struct peer *const *peers, unsigned count)
{
    const struct msg_log_end_ask m = {g->gid};
    for (unsigned i = 0; i < count; i++) {
        const struct conn *link = peers[i]->link;
        if (!link || link->level < LEVEL_11)
            continue;
        await(g, &peers[i]->id, 1);
        if (g->node->now >= g->log_poll->ask_at)
            CONN_ANSWER(g->node, link->token, log_end_ask, 0, &m);
    }
}

/* Returns the floor that the answers give, and adds the voters that have not answered to `awaited`. */
static struct raft_floor weigh_answers(struct group *g)
{
    const GArray *all = g->log_poll->answers;
    const struct log_end own = own_end(g), none = {0};
    const struct log_end *newest = &own, *best = own.is_electable ? &own : &none;
    raft_term term = own.term;
    for (guint i = 0; i < all->len; i++) {
        const struct log_end *e = &g_array_index(all, struct log_end, i);
        term = MAX(term, e->term);
        if (e->is_electable && is_ahead(e, best))
            best = e;
        if (e->conf.n_voters > 0 && is_ahead(e, newest))
            newest = e;
    }
    await(g, newest->conf.voters, newest->conf.n_voters);
    await(g, newest->conf.outgoing, newest->conf.n_outgoing);
    if (g->log_poll->awaited.n > 0)
        term += ABSENT_TERMS_MAX;
    return (struct raft_floor){term, best->last, best->last_term};
}

static bool may_do_without(const struct node_config *c, const struct id_list *awaited)
{
    for (unsigned i = 0; i < awaited->n; i++)
        if (!ids_have(c->vote_without, c->n_vote_without, awaited->ids[i]))
            return false;
    return true;
}

static void tell_vouched(const struct group *g)
{
    const struct id_list *absent = &g->log_poll->awaited;
    g_autofree char *names = nodes_text(absent->ids, absent->n, ", ");
    if (absent->n > 0)
        node_log(g->node, LOG_ERROR,
                 "vote-without gid=%u: it votes although %s did not answer; synced writes may be "
                 "lost",
                 g->gid, names);
    else
        node_log(g->node, LOG_INFO,
                 "all-answered gid=%u: it votes, but only for the most complete log", g->gid);
}

static void poll_tick(struct group *g)
{
    struct node *n = g->node;
    const struct raft_status s = status_of(g);
    if (!s.rewound || s.damaged || s.leader != RAFT_NONE) {
        poll_end(g);
        return;
    }
    if (!g->log_poll) {
        g->log_poll = g_new0(struct log_poll, 1);
        g->log_poll->answers = g_array_new(FALSE, FALSE, sizeof(struct log_end));
    }
    struct log_poll *poll = g->log_poll;
    const struct kv_group *row = g->gid > 0 ? kv_group(node_group(n, 0)->kv, g->gid) : NULL;
    drop_stale_answers(g);
    poll->awaited.n = 0;
    ask(g, n->peers, n->n_peers);
    ask(g, n->guests, n->n_guests);
    if (n->now >= poll->ask_at)
        poll->ask_at = n->now + n->config.heartbeat_ticks;
    if (row)
        await(g, row->held, row->n_held);
    const struct raft_floor floor = weigh_answers(g);
    const bool is_early =
        lives_await_peers(n) && poll->awaited.n > 0; /* they may be about to link */
    const bool knows_holders = g->gid == 0 || (row && !lives_marks(n)->all);
    if (is_early || !knows_holders || !may_do_without(&n->config, &poll->awaited))
        return;
    if (s.suspect)
        tell_vouched(g);
    raft_vouch(g->raft, &floor);
}

const struct replica_part rewound_part = {.destroy = poll_end, .tick = poll_tick};

/* --- marks ------------------------------------------------------------------------------------ */

bool rewound_opens(struct node *n, uint32_t gid)
{
    struct rewound_marks *marks = lives_marks(n);
    if (ids_have(marks->gids, marks->n, gid))
        return true;
    if (marks->all && marks->n < ARRAY_LEN(marks->gids)) {
        marks->gids[marks->n++] = gid;
        lives_marks_changed(n);
    }
    return marks->all;
}

void rewound_begin(struct node *n)
{
    lives_marks(n)->all = true;
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        (void)rewound_opens(n, g->gid);
        poll_end(g);
        if (group_is_halted(g)) /* its core never runs again, and the next one finds the mark */
            continue;
        group_clock(g);
        raft_rewind(g->raft);
        group_touch(g);
    }
}

/* A replica that was dropped has left a suspect's mark in the log. */
static bool needs_mark(struct node *n, uint32_t gid)
{
    const struct group *g = node_group(n, gid);
    return g ? group_is_halted(g) || status_of(g).rewound
             : replicas_has_log(n, gid) || !replicas_is_done(n);
}

void rewound_tick(struct node *n)
{
    struct rewound_marks *marks = lives_marks(n);
    if (marks->all) {
        if (needs_mark(n, 0) || !damage_covers_absent_groups(n))
            return;
        marks->all = false;
        lives_marks_changed(n);
    }
    for (unsigned i = marks->n; i-- > 0;) {
        if (needs_mark(n, marks->gids[i]))
            continue;
        node_log(n, LOG_INFO, "caught-up gid=%u: it counts as any other replica", marks->gids[i]);
        marks->gids[i] = marks->gids[--marks->n];
        lives_marks_changed(n);
    }
}

/* --- status ----------------------------------------------------------------------------------- */

void rewound_counters(struct node *n, struct counter_list *list)
{
    struct id_list awaited = {0};
    uint64_t suspects = 0;
    for (guint i = 0; i < n->groups->len; i++) {
        const struct group *g = g_ptr_array_index(n->groups, i);
        const struct raft_status s = status_of(g);
        suspects += s.rewound && s.suspect;
        for (unsigned k = 0; g->log_poll && k < g->log_poll->awaited.n; k++)
            id_list_add(&awaited, g->log_poll->awaited.ids[k]);
    }
    if (suspects + awaited.n > 0)
        counter_add(list, COUNTER_went_back, MAX(suspects, 1));
    if (lives_noticed_late(n))
        counter_add(list, COUNTER_served_old, 1);
    for (unsigned i = 0; i < awaited.n; i++)
        counter_add_flag(list, PEER_AWAITS, awaited.ids[i]);
    for (unsigned i = 0; i < n->config.n_vote_without; i++)
        counter_add_flag(list, PEER_VOTES_WITHOUT, n->config.vote_without[i]);
}
