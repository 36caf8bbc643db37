/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl leader move: asks the leader to hand over. */
#include <stdio.h>
#include "cluster/base/text/refusal.h"
#include "cluster/client/await.h"
#include "cluster/client/query.h"
#include "cluster/ctl/commands.h"

#define RETRY_US 100000

struct asked {
    uint32_t status, leader;
    struct errmsg why;
};

/* -ERR_x: it gave no answer. */
static int leader_ask_node(struct ctl *ctl, struct client *c, uint32_t node,
                           const struct msg_leader_move *m, struct asked *ret)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_status s = {0};
    int err = CLIENT_QUERY(c, node, ctl->timeout_s * 1000, leader_move, m, status, &a, &s, NULL);
    if (err < 0)
        return err;
    *ret = (struct asked){.status = s.status, .leader = s.leader};
    if (s.status != 0)
        (void)refusal_set(&ret->why, s.status, node, s.detail);
    return 0;
}

static bool leads_not(const struct asked *a)
{
    return a->status == ERR_NOT_LEADER || a->status == ERR_WRONG_GROUP; /* no replica there */
}

/* Asks node by node, and the leader that each names, until one says something else than that it
 * does not lead. -ERR_WRONG_GROUP: every node says that it has no replica. */
static int leader_ask(struct ctl *ctl, struct client *c, const struct msg_leader_move *m,
                      struct asked *ret)
{
    uint32_t ids[NODES_MAX];
    unsigned n = client_nodes(c, ids, NODES_MAX), without = 0;
    for (unsigned i = 0; i < n; i++) {
        int err = leader_ask_node(ctl, c, ids[i], m, ret);
        without += err == 0 && ret->status == ERR_WRONG_GROUP;
        /* It goes only one step, for two nodes may name each other. */
        if (err == 0 && ret->status == ERR_NOT_LEADER && ret->leader && ret->leader != ids[i])
            err = leader_ask_node(ctl, c, ret->leader, m, ret);
        if (err == 0 && !leads_not(ret))
            return 0;
    }
    return without == n ? -ERR_WRONG_GROUP : -ERR_NOT_LEADER;
}

/* The same until the time is over, for the group may be in an election. */
static int leader_await(struct ctl *ctl, struct client *c, const struct msg_leader_move *m,
                        struct asked *ret)
{
    const uint64_t until = ctl_deadline(ctl);
    int err;
    do
        err = leader_ask(ctl, c, m, ret);
    while (err == -ERR_NOT_LEADER && await_again(until, RETRY_US));
    return err;
}

static bool parse_node(const char *text, uint32_t *ret)
{
    guint64 v;
    if (text[0] == 'n')
        text++;
    if (!g_ascii_string_to_unsigned(text, 10, 1, UINT32_MAX, &v, NULL))
        return false;
    *ret = (uint32_t)v;
    return true;
}

static int group_given;

static int run_move(struct ctl *ctl, char **args)
{
    const int gid = group_given;
    struct msg_leader_move m = {0};
    struct asked got = {0};
    if (!parse_node(args[0], &m.node))
        return ctl_usage("leader move: \"%s\" is not a node; expected nID, e.g. n2", args[0]);
    if (gid < 0)
        return ctl_usage("leader move: --group %d: groups are numbered from 0", gid);
    m.gid = (uint32_t)gid;
    if (!ctl_open(ctl))
        return CTL_FAILED;
    int err = leader_await(ctl, ctl->client, &m, &got);
    if (err == -ERR_WRONG_GROUP)
        return ctl_error("leader move: no node has a replica of group %d: raftfsctl status lists "
                         "the groups",
                         gid);
    if (err < 0)
        return ctl_error("leader move: group %d has had no leader for %u s (raftfsctl status shows "
                         "more)",
                         gid, ctl->timeout_s);
    if (got.status != 0)
        return ctl_error("leader move: %s", got.why.text);
    printf("n%u leads group %d\n", m.node, gid);
    return CTL_OK;
}

const struct ctl_command cmd_leader = {
    "leader", "transfer leadership to another node",
    "NODE is nID, e.g. n2. Returns when that node leads. Clients see no error.",
    CTL_OPTIONS(CTL_NUMBER("group", 'g', &group_given, "G", "The group (default: 0)")),
    CTL_VERBS({"move", "NODE", 1, 1, run_move}),
};
