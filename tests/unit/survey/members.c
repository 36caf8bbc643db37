/* SPDX-License-Identifier: Apache-2.0 */
/* A request for the leader whose deadline has passed, as after the last pause of await_again. */
#include "cluster/survey/members.h"

#include "tests/lib/t.h"

#define NODES 3

static uint32_t leader; /* it is busy; 0: there is none */
static unsigned asked;

typeof(client_nodes) __wrap_client_nodes;
typeof(client_ask_node_msg) __wrap_client_ask_node_msg;

unsigned __wrap_client_nodes(struct client *c UNUSED, uint32_t *ret, unsigned max UNUSED)
{
    for (unsigned i = 0; i < NODES; i++)
        ret[i] = i + 1;
    return NODES;
}

int __wrap_client_ask_node_msg(struct client *c UNUSED, uint32_t node, unsigned type UNUSED,
                               struct bytes body UNUSED, unsigned timeout_ms UNUSED,
                               unsigned *ret_type, struct buf **ret, struct errmsg *msg UNUSED)
{
    const struct msg_status busy = {.status = ERR_BUSY, .detail = bytes_str("n4 is catching up")};
    const struct msg_status follows = {.status = ERR_NOT_LEADER, .leader = leader};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_status(&e, node == leader ? &busy : &follows);
    asked++;
    *ret_type = MSG_status;
    *ret = buf_copy(enc_view(&e));
    return 0;
}

static int ask_late(uint32_t leads, struct errmsg *msg)
{
    leader = leads;
    asked = 0;
    return members_change(NULL, MEMBER_PROMOTE, 4, "", 1, msg);
}

TEST(a_busy_leader_gives_its_reason)
{
    struct errmsg msg;
    T_ERR(ERR_BUSY, ask_late(NODES, &msg));
    T_CONTAINS(msg.text, "n4 is catching up");
}

TEST(without_a_leader_each_node_is_asked_once)
{
    struct errmsg msg;
    T_ERR(ERR_UNREACHABLE, ask_late(0, &msg));
    assert_int_equal(asked, NODES);
}

T_MAIN()
