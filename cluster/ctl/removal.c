/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/removal.h"

#include "cluster/base/search.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/placement/homes.h"

/* Removing a node that is down can only help the majority. Learners go before voters, or they would be
 * given the votes that become free; and the leader goes last, so that it hands over to a node that stays. */
enum rank { RANK_DOWN, RANK_LEARNER, RANK_VOTER, RANK_LEADER, RANKS };

static bool is_down(const struct member *m, const struct answers *answers)
{
    for (const struct answer *a = answers->all; a < answers->all + answers->n; a++)
        if (a->node == m->node && a->error < 0)
            return true;
    return m->heard_ms >= AWAY_MS;
}

static enum rank rank_of(const struct msg_members_reply *r, const struct answers *answers,
                         uint32_t node)
{
    const struct member *m = member_find(r, node);
    if (!m || is_down(m, answers))
        return RANK_DOWN;
    if (node == r->leader)
        return RANK_LEADER;
    return m->roles & MEMBER_VOTER ? RANK_VOTER : RANK_LEARNER;
}

static void sort_by_rank(const struct msg_members_reply *r, const struct answers *answers,
                         struct leavers *nodes)
{
    struct leavers sorted = {0};
    for (enum rank rank = 0; rank < RANKS; rank++)
        for (unsigned i = 0; i < nodes->n; i++)
            if (rank_of(r, answers, nodes->ids[i]) == rank)
                sorted.ids[sorted.n++] = nodes->ids[i];
    *nodes = sorted;
}

static int check_remaining_voters(const struct msg_members_reply *r, const struct answers *answers,
                                  const struct leavers *nodes, struct errmsg *msg)
{
    uint32_t down[NODES_MAX];
    unsigned n_voters = 0, n_down = 0;
    for (const struct member *m = r->members; m < r->members + r->n_members; m++) {
        if (!(m->roles & MEMBER_VOTER) || ids_have(nodes->ids, nodes->n, m->node))
            continue;
        n_voters++;
        if (is_down(m, answers))
            down[n_down++] = m->node;
    }
    if (n_voters == 0)
        return errmsg_set(msg, -ERR_INVALID,
                          "no voter would remain: add or promote another node first");
    if (2 * n_down < n_voters)
        return 0;
    g_autofree char *names = nodes_text(down, n_down, ", ");
    return errmsg_set(msg, -ERR_UNREACHABLE,
                      "the cluster would stop: of %u voters %s would not answer; start %s first",
                      n_voters, names, n_down == 1 ? "it" : "them");
}

int removal_prepare(struct client *c, struct leavers *nodes, uint64_t deadline_ns,
                    struct errmsg *msg)
{
    struct members members CLEANUP(members_finish) = {0};
    struct answers answers CLEANUP(answers_finish) = {0};
    int err = members_ask(c, deadline_ns, &members, msg);
    /* Only the leader can tell a node that was removed from a mistyped id. */
    for (unsigned i = 0; i < nodes->n && err == 0; i++)
        if (!member_find(&members.reply, nodes->ids[i]))
            err = members_change(c, MEMBER_REMOVE, nodes->ids[i], "", deadline_ns, msg);
    if (err < 0)
        return err;
    answers_ask(c, AWAY_MS, &answers);
    sort_by_rank(&members.reply, &answers, nodes);
    return check_remaining_voters(&members.reply, &answers, nodes, msg);
}
