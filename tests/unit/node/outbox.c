/* SPDX-License-Identifier: Apache-2.0 */
/* What many groups say to one node shares frames (outbox.h): an outbox alone, then nodes. */
#include "cluster/node/link/peer.h"
#include "cluster/node/member/leader_spread.h"
#include "tests/unit/node/multi.h"

#define GROUPS 8

/* --- one outbox ------------------------------------------------------------------------------- */

/* A node with nothing but a link to node 2, which keeps the frames that are sent. */
struct sender {
    struct node node;
    struct peer peer;
    struct conn link;
    struct net net;
    struct net_conn conn;
    struct arena arena;
    GPtrArray *frames;  /* struct msg_raft_batch *, in the arena */
    GPtrArray *entries; /* struct buf * */
    size_t queued;
};

static int keep_frame(struct net_conn *c, struct bytes frame)
{
    struct sender *s = container_of(c, struct sender, conn);
    struct msg_raft_batch *m = arena_zalloc(&s->arena, sizeof(*m));
    struct frame f;
    size_t used;
    T_OK(frame_parse(arena_copy(&s->arena, frame), &f, &used));
    assert_int_equal(f.type, MSG_raft_batch);
    T_OK(dec_raft_batch(f.body, &s->arena, m));
    g_ptr_array_add(s->frames, m);
    return 0;
}

static size_t queued(const struct net_conn *c)
{
    return container_of(c, struct sender, conn)->queued;
}

static struct sender *sender_create(void)
{
    static const struct net_ops ops = {.send = keep_frame, .queued = queued};
    struct sender *s = g_new0(struct sender, 1);
    s->frames = g_ptr_array_new();
    s->entries = g_ptr_array_new_with_free_func((GDestroyNotify)buf_unref);
    s->net.ops = &ops;
    s->conn.net = &s->net;
    s->link.net = &s->conn;
    s->peer.link = &s->link;
    s->peer.id = 2;
    s->node.config.id = 1;
    s->node.peers[0] = &s->peer;
    s->node.n_peers = 1;
    return s;
}

static void sender_destroy(struct sender *s)
{
    g_ptr_array_free(s->frames, TRUE);
    g_ptr_array_free(s->entries, TRUE);
    enc_finish(&s->node.out);
    arena_finish(&s->node.memory);
    arena_finish(&s->node.round);
    arena_finish(&s->arena);
    g_free(s);
}

static const struct msg_raft_batch *frame(const struct sender *s, unsigned i)
{
    assert_in_range(i, 0, s->frames->len - 1);
    return g_ptr_array_index(s->frames, i);
}

/* An append, with one entry of so many bytes if there are any. */
static void say(struct sender *s, uint32_t gid, size_t bytes)
{
    struct raft_entry *e = arena_zalloc(&s->arena, sizeof(*e));
    *e = (struct raft_entry){.term = 1, .index = 1, .type = RAFT_ENTRY_DATA};
    const struct raft_msg m = {
        .type = RAFT_APPEND, .to = 2, .term = 1, .entries = e, .n_entries = bytes > 0};
    if (bytes > 0) {
        e->data = buf_alloc(bytes);
        memset(e->data->data, 'x', bytes);
        g_ptr_array_add(s->entries, e->data);
    }
    peer_send_raft(&s->node, gid, &m);
}

TEST(what_all_groups_say_in_a_round_leaves_in_one_frame_and_in_order)
{
    struct sender *s = sender_create();
    for (uint32_t gid = 0; gid <= GROUPS; gid++)
        say(s, gid, gid * 100);
    assert_int_equal(s->frames->len, 0);
    outboxes_send(&s->node);
    assert_int_equal(s->frames->len, 1);
    assert_int_equal(frame(s, 0)->n_messages, GROUPS + 1);
    for (uint32_t gid = 0; gid <= GROUPS; gid++) {
        const struct raft_wire *w = &frame(s, 0)->messages[gid];
        assert_int_equal(w->gid, gid);
        assert_int_equal(w->n_entries, gid > 0);
        assert_int_equal(gid > 0 ? w->entries[0].data.n : 0, gid * 100);
    }
    assert_int_equal(s->node.counters.raft_frames_sent, 1);
    assert_int_equal(s->node.counters.sent[RAFT_APPEND], GROUPS + 1);
    outboxes_send(&s->node);
    assert_int_equal(s->frames->len, 1); /* nothing to say, nothing said twice */
    sender_destroy(s);
}

TEST(the_largest_appends_take_frames_of_their_own)
{
    struct sender *s = sender_create();
    for (uint32_t gid = 1; gid <= 3; gid++)
        say(s, gid, RAFT_ENTRY_BYTES_MAX);
    assert_int_equal(s->frames->len, 3);
    say(s, 4, 1);
    outboxes_send(&s->node);
    assert_int_equal(s->frames->len, 4);
    for (unsigned i = 0; i < 4; i++)
        assert_int_equal(frame(s, i)->messages[0].gid, i + 1);
    sender_destroy(s);
}

TEST(more_messages_than_a_frame_holds_take_another_one)
{
    struct sender *s = sender_create();
    unsigned said = 0, seen = 0;
    for (; said < 3 * RAFT_MESSAGES_MAX; said++)
        say(s, said, 0);
    outboxes_send(&s->node);
    for (unsigned i = 0; i < s->frames->len; i++)
        for (uint32_t k = 0; k < frame(s, i)->n_messages; k++)
            assert_int_equal(frame(s, i)->messages[k].gid, seen++);
    assert_int_equal(seen, said);
    sender_destroy(s);
}

TEST(a_long_queue_takes_no_more_entries_but_all_else)
{
    struct sender *s = sender_create();
    s->queued = CONN_OUT_BYTES_MAX / 2 + 1;
    say(s, 1, 100);
    say(s, 2, 0);
    outboxes_send(&s->node);
    assert_int_equal(frame(s, 0)->n_messages, 1);
    assert_int_equal(frame(s, 0)->messages[0].gid, 2);
    assert_int_equal(s->node.counters.raft_dropped, 1);
    sender_destroy(s);
}

TEST(what_was_not_sent_when_the_link_went_is_forgotten)
{
    struct sender *s = sender_create();
    say(s, 1, 0);
    outbox_drop(&s->peer);
    outboxes_send(&s->node);
    assert_int_equal(s->frames->len, 0);
    sender_destroy(s);
}

/* --- heartbeats ------------------------------------------------------------------------------- */

static void all_led(struct cluster *c)
{
    for (unsigned gid = 0; gid <= GROUPS; gid++)
        EVENTUALLY(c, multi_leader(c, gid) != 0);
}

/* Three nodes; eight groups and group 0 on each, all led, nothing to do. */
static struct cluster *idle(void)
{
    struct cluster *c = multi_serving(3, GROUPS);
    cluster_run(c, 200);
    return c;
}

/* All messages of raft that the node has sent, heartbeats apart. */
static uint64_t others(struct cluster *c, unsigned id)
{
    return cluster_counter(c, id, "sent_append") + cluster_counter(c, id, "sent_append_resp") +
           cluster_counter(c, id, "sent_prevote") + cluster_counter(c, id, "sent_prevote_resp") +
           cluster_counter(c, id, "sent_vote") + cluster_counter(c, id, "sent_vote_resp");
}

TEST(an_idle_node_sends_one_frame_to_each_other_one_an_interval_for_all_groups)
{
    struct cluster *c = idle();
    uint64_t frames[4], rest[4];
    for (unsigned id = 1; id <= 3; id++) {
        frames[id] = cluster_counter(c, id, "raft_frames_sent");
        rest[id] = others(c, id);
    }
    cluster_run(c, 100 * HEARTBEAT_TICKS);
    for (unsigned id = 1; id <= 3; id++) {
        assert_in_range(cluster_counter(c, id, "raft_frames_sent") - frames[id], 198, 210);
        assert_int_equal(others(c, id), rest[id]);
    }
    all_led(c);
    cluster_destroy(c);
}

TEST(two_nodes_of_three_go_on_with_one_frame_an_interval)
{
    struct cluster *c = idle();
    cluster_kill(c, 2);
    all_led(c);
    cluster_run(c, 200);
    uint64_t frames = cluster_counter(c, 1, "raft_frames_sent"), rest = others(c, 1);
    cluster_run(c, 100 * HEARTBEAT_TICKS);
    assert_in_range(cluster_counter(c, 1, "raft_frames_sent") - frames, 98, 108);
    assert_int_equal(others(c, 1), rest);
    cluster_destroy(c);
}

/* Each answer comes a heartbeat late, and the leader must not take its followers for lost. */
TEST(nobody_is_elected_while_all_are_well)
{
    struct cluster *c = idle();
    struct raft_status before[GROUPS + 1], after;
    cluster_run(c, 2 * SPREAD_CALM * ELECTION_TICKS); /* until the planned hand-overs are done */
    for (unsigned gid = 0; gid <= GROUPS; gid++)
        assert_true(node_group_status(c->nodes[0].node, gid, &before[gid]));
    cluster_run(c, 2000);
    for (unsigned gid = 0; gid <= GROUPS; gid++) {
        assert_true(node_group_status(c->nodes[0].node, gid, &after));
        assert_int_equal(after.term, before[gid].term);
    }
    cluster_destroy(c);
}

TEST(a_read_does_not_wait_for_the_next_heartbeat)
{
    struct cluster *c = idle();
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    for (unsigned i = 0; i < 2 * HEARTBEAT_TICKS; i++) {
        struct kv_read read = {.op = KV_GET, .key = test_key(c, "k")};
        struct msg_txn m = {.n_reads = 1, .reads = &read};
        uint64_t id = CLIENT_ASK(k, txn, &m);
        cluster_run(c, 1);
        assert_true(client_has(k, id));
    }
    client_hang_up(k);
    cluster_destroy(c);
}

TEST(every_group_gets_a_leader_when_a_node_dies)
{
    struct cluster *c = idle();
    cluster_kill(c, cluster_leader(c));
    all_led(c);
    cluster_destroy(c);
}

T_MAIN(T(what_all_groups_say_in_a_round_leaves_in_one_frame_and_in_order),
       T(the_largest_appends_take_frames_of_their_own),
       T(more_messages_than_a_frame_holds_take_another_one),
       T(a_long_queue_takes_no_more_entries_but_all_else),
       T(what_was_not_sent_when_the_link_went_is_forgotten),
       T(an_idle_node_sends_one_frame_to_each_other_one_an_interval_for_all_groups),
       T(two_nodes_of_three_go_on_with_one_frame_an_interval),
       T(nobody_is_elected_while_all_are_well), T(a_read_does_not_wait_for_the_next_heartbeat),
       T(every_group_gets_a_leader_when_a_node_dies))
