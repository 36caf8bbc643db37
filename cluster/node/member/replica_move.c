/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/replica_move.h"
#include "cluster/base/search.h"
#include "cluster/node/balance/balancer.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/move_verify.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/table.h"

#define LOOK_TICKS 5
#define TELL_MS    5000

struct replica_move {
    struct group *group;
    uint64_t told; /* ask: HELD is on its way; 0: it is not */
};

static void replica_move_create(struct group *g)
{
    struct replica_move *s = g_new0(struct replica_move, 1);
    s->group = g;
    g->replica_move = s;
}

static void replica_move_yield(struct group *g)
{
    struct replica_move *s = g->replica_move;
    ask_drop(g->node, s->told);
    s->told = 0;
}

static void replica_move_destroy(struct group *g)
{
    struct replica_move *s = g->replica_move;
    if (!s)
        return;
    replica_move_yield(s->group);
    g_free(s);
}

/* --- telling ---------------------------------------------------------------------------------- */

static void on_held_told(void *ctx, int err, unsigned type, struct bytes body)
{
    struct replica_move *s = ctx;
    s->told = 0; /* the next look tells whether it was heard */
}

static bool is_held(const struct kv_group *row, const struct raft_conf *conf)
{
    if (row->n_held != conf->n_voters + conf->n_learners)
        return false;
    for (unsigned i = 0; i < row->n_held; i++)
        if (!conf_has(conf, row->held[i]))
            return false;
    return true;
}

static void tell_held(struct replica_move *s, const struct raft_conf *conf)
{
    struct group *g = s->group;
    CLEANUP(enc_finish) struct enc e = {0};
    struct group_member members[VOTERS_MAX];
    struct msg_group_home m = {.gid = g->gid, .members = members};
    for (unsigned i = 0; i < conf->n_voters && m.n_members < VOTERS_MAX; i++)
        members[m.n_members++].node = conf->voters[i];
    for (unsigned i = 0; i < conf->n_learners && m.n_members < VOTERS_MAX; i++)
        members[m.n_members++].node = conf->learners[i];
    enc_group_home(&e, &m);
    s->told = ask_command(g->node, 0, KV_CMD_HELD, enc_view(&e), TELL_MS, on_held_told, s);
}

/* --- steps ------------------------------------------------------------------------------------ */

static void change_conf(struct group *g, const struct raft_conf *to, const char *what,
                        uint32_t node)
{
    struct node *n = g->node;
    raft_index index;
    raft_term term;
    int err = raft_change_conf(g->raft, to, clocks_entry_time(g), &index, &term);
    group_touch(g);
    if (err < 0 && err != -ERR_BUSY)
        node_log(n, LOG_WARN, "reshape gid=%u: %s", g->gid, err_text(err));
    if (err == 0)
        node_log(n, LOG_INFO, "reshape gid=%u op=%s node=%u voters=%u", g->gid, what, node,
                 to->n_voters);
}

/* True: a learner that the home does not name any more is being removed. It would go on receiving
 * the replica, and take the place of another learner. */
static bool remove_unwanted(struct group *g, const struct kv_group *row,
                            const struct raft_conf *now)
{
    struct raft_conf to = *now;
    for (unsigned i = 0; i < now->n_learners; i++) {
        if (ids_have(row->home, row->n_home, now->learners[i]))
            continue;
        to.learners[i] = to.learners[--to.n_learners];
        change_conf(g, &to, "remove", now->learners[i]);
        return true;
    }
    return false;
}

/* True: a learner is being added, or there is no room for one now. */
static bool add_missing(struct group *g, const struct kv_group *row, const struct raft_conf *now)
{
    struct raft_conf to = *now;
    for (unsigned i = 0; i < row->n_home; i++) {
        if (conf_has(now, row->home[i]))
            continue;
        if (to.n_learners == VOTERS_MAX)
            return true;
        to.learners[to.n_learners++] = row->home[i];
        change_conf(g, &to, "add", row->home[i]);
        return true;
    }
    return false;
}

/* Counts two kinds of nodes in home. `behind` are about to become voters and have not caught up.
 * `unable` could not help to commit now: they are silent, lag or are being repaired. */
static void look_at(const struct group *g, const struct kv_group *row, unsigned *ret_behind,
                    unsigned *ret_unable)
{
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    *ret_behind = *ret_unable = 0;
    for (unsigned i = 0; i < count; i++) {
        if (!ids_have(row->home, row->n_home, view[i].id) || view[i].id == g->node->config.id)
            continue;
        *ret_behind += !view[i].voter && !view[i].caught_up;
        *ret_unable += !view[i].caught_up;
    }
}

static bool same_voters(const struct raft_conf *a, const struct raft_conf *b)
{
    if (a->n_voters != b->n_voters || a->n_learners != b->n_learners)
        return false;
    for (unsigned i = 0; i < a->n_voters; i++)
        if (!ids_have(b->voters, b->n_voters, a->voters[i]))
            return false;
    return true;
}

/* All other voters are in home by now. A damaged one would hand back, and never be refilled. */
static void hand_over_home(struct group *g)
{
    const raft_id to = fitness_successor(g);
    if (to != RAFT_NONE && !refill_is_asking(g, to))
        (void)!fitness_hand_over(g, to, "its replica moves to another node");
}

/* Makes the nodes of home the voters. This leader stays one for now if it is not in home. */
static void change_voters(struct group *g, const struct kv_group *row, const struct raft_conf *now)
{
    struct raft_conf to = {.n_voters = row->n_home};
    unsigned behind, unable;
    bool at_home = ids_have(row->home, row->n_home, g->node->config.id);
    memcpy(to.voters, row->home, row->n_home * sizeof(to.voters[0]));
    if (!at_home)
        to.voters[to.n_voters++] = g->node->config.id;
    if (same_voters(now, &to)) {
        if (!at_home)
            hand_over_home(g);
        return;
    }
    look_at(g, row, &behind, &unable);
    if (behind > 0 || unable * 2 >= to.n_voters || !move_verify_is_safe(g, &to))
        return;
    change_conf(g, &to, "voters", 0);
}

static bool is_applied(const struct group *g, const struct raft_conf *now)
{
    const struct raft_conf *applied = raft_conf_at(g->raft, g->applied);
    return now->n_outgoing == 0 && applied && memcmp(applied, now, sizeof(*now)) == 0;
}

static void replica_move_tick(struct group *g)
{
    struct replica_move *s = g->replica_move;
    struct group *g0 = node_group(g->node, 0);
    if (g->gid == 0 || g->node->now % LOOK_TICKS != 0 || !g->leading || group_is_paused(g) ||
        group_is_full(g) || !g0->kv)
        return;
    const struct kv_group *row = kv_group(g0->kv, g->gid);
    const struct raft_conf *now = raft_get_conf(g->raft);
    if (!row || row->home_index == 0 || !is_applied(g, now) || group_hands_over(g))
        return;
    if (!is_held(row, now)) {
        if (!s->told)
            tell_held(s, now);
        return;
    }
    if (!remove_unwanted(g, row, now) && !add_missing(g, row, now))
        change_voters(g, row, now);
}

/* --- requests --------------------------------------------------------------------------------- */

/* How many members the group has while it moves: the new ones and those that hold it now. */
static unsigned together(const struct kv_group *row, const struct msg_group_home *m)
{
    unsigned n = m->n_members;
    for (unsigned i = 0; i < row->n_held; i++) {
        bool stays = false;
        for (uint32_t k = 0; k < m->n_members; k++)
            stays |= m->members[k].node == row->held[i];
        n += !stays;
    }
    return n;
}

static int home_check(struct group *g0, const struct msg_group_home *m, struct errmsg *msg)
{
    const struct raft_conf *conf = raft_get_conf(g0->raft);
    int err = kv_home_check(g0->kv, m);
    if (err == -ERR_NOT_FOUND)
        return errmsg_set(msg, err, "there is no group %u", m->gid);
    if (err == -ERR_REMOVED)
        return errmsg_set(msg, err, "one of the nodes was removed from this cluster");
    if (err < 0 || m->n_members > HOME_MAX)
        return errmsg_set(msg, -ERR_INVALID, "a group needs 1 to %d different nodes", HOME_MAX);
    for (uint32_t i = 0; i < m->n_members; i++)
        if (!conf_has(conf, m->members[i].node))
            return errmsg_set(msg, -ERR_NOT_FOUND, "n%u is not a node of this cluster",
                              m->members[i].node);
    if (err > 0 && together(kv_group(g0->kv, m->gid), m) >= VOTERS_MAX)
        return errmsg_set(msg, -ERR_TOO_BIG, "too many nodes at once: move some first");
    if (g0->change || conf->n_outgoing > 0)
        return errmsg_set(msg, -ERR_BUSY, "a change of the membership is under way");
    return err;
}

int replica_move_propose(struct group *g0, uint32_t gid, const struct node_set *home)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct group_member members[VOTERS_MAX];
    const struct msg_group_home m = {.gid = gid, .n_members = home->n, .members = members};
    for (unsigned i = 0; i < home->n; i++)
        members[i].node = home->ids[i];
    int err = kv_home_check(g0->kv, &m);
    if (err < 0)
        return err;
    enc_group_home(&e, &m);
    err = group_propose(g0, KV_CMD_HOME, enc_view(&e), NULL);
    g0->group_asked = group_last_index(g0); /* no node is removed until this is applied */
    return err;
}

int serve_group_home(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_group_home m;
    if (dec_group_home(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(node_group(c->node, 0), c, id, MSG_group_home, body);
}

/* At a confirmed read point: a deposed leader does not know where the group lives by now. */
void read_group_home(struct group *g0, struct request *r, const struct raft_read *read)
{
    struct node *n = g0->node;
    struct msg_group_home m;
    struct errmsg msg = {""};
    struct raft_status s;
    int err = dec_group_home(buf_bytes(r->body), &n->scratch, &m);
    ASSERT(err == 0); /* it was decoded when it came */
    if (!group_read_holds(g0, read, r))
        return;
    err = home_check(g0, &m, &msg);
    if (err <= 0) {
        request_fail(r, err, 0, msg.text);
        return;
    }
    node_log(n, LOG_INFO, "home gid=%u nodes=%u", m.gid, m.n_members);
    balancer_disturb(g0);
    group_propose(g0, KV_CMD_HOME, buf_bytes(r->body), r);
    raft_get_status(g0->raft, &s);
    g0->group_asked = s.last;
}

const struct replica_part replica_move_part = {
    .create = replica_move_create,
    .destroy = replica_move_destroy,
    .tick = replica_move_tick,
    .yield = replica_move_yield,
};
