/* SPDX-License-Identifier: Apache-2.0 */
/* What LEADER_QUERY makes of the leader's answer. */
#include "cluster/survey/leader_query.h"

#include "tests/lib/t.h"

#define UNTOUCHED 99

static struct bytes answer;

typeof(members_get) __wrap_members_get;

int __wrap_members_get(struct client *c UNUSED, unsigned type UNUSED, struct bytes body UNUSED,
                       unsigned answer_type UNUSED, uint64_t deadline_ns UNUSED, struct buf **ret,
                       struct errmsg *msg UNUSED)
{
    *ret = buf_copy(answer);
    return 0;
}

struct outcome {
    int err;
    uint64_t client;
    struct errmsg msg;
};

/* The leader answers with `sent`, of which the last `cut` bytes are missing. */
static struct outcome query(struct msg_session_reply sent, size_t cut)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_session_reply got = {.client = UNTOUCHED};
    struct outcome o = {0};
    enc_session_reply(&e, &sent);
    answer = enc_view(&e);
    answer.n -= cut;
    o.err = LEADER_QUERY(NULL, 0, session_list, &(struct msg_session_list){0}, session_reply, &a,
                         &got, &o.msg);
    o.client = got.client;
    return o;
}

TEST(an_answer_is_decoded)
{
    const struct outcome o = query((struct msg_session_reply){.client = 7}, 0);
    assert_int_equal(o.err, 0);
    assert_int_equal(o.client, 7);
}

TEST(a_status_in_the_answer_is_a_refusal)
{
    const struct outcome o = query((struct msg_session_reply){.status = ERR_DENIED}, 0);
    assert_int_equal(o.err, -ERR_DENIED);
    T_CONTAINS(o.msg.text, "admin.conf");
}

TEST(a_malformed_answer_leaves_the_result_alone)
{
    const struct outcome o = query((struct msg_session_reply){.client = 7}, 1);
    assert_int_equal(o.err, -ERR_INVALID);
    assert_int_equal(o.client, UNTOUCHED);
}

T_MAIN()
