/* SPDX-License-Identifier: Apache-2.0 */
/* What each role may say: hello, roles, malformed frames, bounds. */
#include "cluster/node/link/ask.h"
#include "cluster/node/link/conn.h"
#include "tests/unit/node/cluster.h"

static struct cluster *one(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    EVENTUALLY(c, cluster_leader(c) == 1);
    return c;
}

/* Says hello as `hello` with certificate `peer`; true if it is let in. */
static bool let_in(struct cluster *c, const struct net_peer *peer, const struct msg_hello *hello)
{
    struct test_client *k = client_raw(c, 1, peer);
    struct enc e = {0};
    FRAME(&e, hello, 0, hello);
    client_send(k, &e);
    cluster_run(c, 3);
    return !client_closed(k);
}

static const struct net_peer a_client = {.role = ROLE_CLIENT, .text = "client"};

TEST(a_hello_of_another_cluster_or_protocol_is_refused)
{
    struct cluster *c = one();
    struct msg_hello hello = {
        .protocol = HELLO_PROTOCOL, .cluster = CLUSTER_ID, .software = test_software()};
    assert_true(let_in(c, &a_client, &hello));
    hello.cluster = CLUSTER_ID + 1;
    assert_false(let_in(c, &a_client, &hello));
    hello = (struct msg_hello){.protocol = 99, .cluster = CLUSTER_ID, .software = test_software()};
    assert_false(let_in(c, &a_client, &hello));
    T_CONTAINS(c->nodes[0].log->str, "speaks protocol 99");
    cluster_destroy(c);
}

TEST(a_node_must_be_what_its_certificate_says)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct net_peer node2 = {.role = ROLE_NODE, .node = 2, .text = "node"};
    struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                              .cluster = CLUSTER_ID,
                              .software = test_software(),
                              .node = 2,
                              .incarnation = 200 + 1};
    cluster_kill(c, 2);
    cluster_run(c, 5);
    assert_true(let_in(c, &node2, &hello));
    assert_false(let_in(c, &a_client, &hello));
    hello.node = 3;
    assert_false(let_in(c, &node2, &hello));
    hello.node = 1;
    node2.node = 1;
    assert_false(let_in(c, &node2, &hello));
    cluster_destroy(c);
}

TEST(a_second_process_of_a_node_is_refused_while_the_first_is_heard)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct net_peer node2 = {.role = ROLE_NODE, .node = 2, .text = "node"};
    struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                              .cluster = CLUSTER_ID,
                              .software = test_software(),
                              .node = 2,
                              .incarnation = 200 + 1,
                              .started = UINT64_MAX};
    EVENTUALLY(c, cluster_leader(c) != 0);
    assert_false(let_in(c, &node2, &hello));
    T_CONTAINS(c->nodes[0].log->str, "node n2 runs already");
    cluster_kill(c, 2);
    cluster_run(c, 5);
    assert_true(let_in(c, &node2, &hello));
    cluster_destroy(c);
}

/* A copy of its data directory was started while nothing was heard of it. */
TEST(a_process_that_began_earlier_gets_its_link_back)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct net_peer node2 = {.role = ROLE_NODE, .node = 2, .text = "node"};
    const struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                                    .cluster = CLUSTER_ID,
                                    .software = test_software(),
                                    .node = 2,
                                    .incarnation = 200 + 1,
                                    .started = 1};
    EVENTUALLY(c, cluster_leader(c) != 0);
    assert_true(let_in(c, &node2, &hello));
    cluster_destroy(c);
}

/* Node 1 is played by the test. */
TEST(a_node_that_is_told_for_long_that_it_runs_already_ends)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    const struct net_peer node1 = {.role = ROLE_NODE, .node = 1, .text = "node"};
    const struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                                    .cluster = CLUSTER_ID,
                                    .software = test_software(),
                                    .node = 1,
                                    .incarnation = 100 + 1};
    const struct msg_status refusal = {.status = ERR_LOCKED,
                                       .detail = bytes_str("n3 runs already.")};
    struct enc e = {0};
    cluster_kill(c, 1);
    cluster_run(c, 5);
    struct test_client *k = client_raw(c, 3, &node1);
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    for (unsigned s = 0; s < 12; s += 3) {
        assert_string_equal(c->nodes[2].removed, "");
        FRAME(&e, status, 0, &refusal);
        client_send(k, &e);
        cluster_run(c, 3000 / TICK_MS);
    }
    T_CONTAINS(c->nodes[2].removed, "n3 runs already. This one exits.");
    cluster_destroy(c);
}

static void serve_files(void *ctx, struct net_conn *c, const struct net_peer *from, unsigned type,
                        uint64_t id, struct bytes body)
{
    struct node *n = ((struct conn *)c->user)->node;
    struct enc e = {0};
    const struct msg_files_reply m = {.answer = bytes_str("read")};
    assert_int_equal(type, MSG_files);
    assert_int_equal(from->role, ROLE_GUEST);
    assert_string_equal(from->guest.directory, "/home/ann");
    FRAME(&e, files_reply, id, &m);
    node_answer(n, node_conn_token(n, c), enc_view(&e));
    enc_finish(&e);
}

static void on_other(void *ctx, struct net_conn *c, const struct net_peer *from, unsigned type,
                     uint64_t id, struct bytes body)
{
    fail_msg("a message of type %u goes to the other services", type);
}

/* All that a client of keys may ask, and more. Requests that do not decode would be INVALID. */
TEST(a_guest_may_ask_for_files_and_addresses_only)
{
    struct cluster *c = one();
    const struct net_peer guest = {
        .role = ROLE_GUEST, .guest = {.directory = "/home/ann"}, .text = "guest"};
    const struct msg_hello hello = {
        .protocol = HELLO_PROTOCOL, .cluster = CLUSTER_ID, .software = test_software()};
    struct test_client *k = client_raw(c, 1, &guest);
    struct enc e = {0};
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    cluster_run(c, 3);
    for (unsigned type = 3; type <= MSG_files_from; type++) {
        if (type == MSG_files || type == MSG_files_from || type == MSG_locate)
            continue;
        uint64_t id = client_next_id(k);
        size_t at = frame_begin(&e);
        frame_end(&e, at, type, id);
        client_send(k, &e);
        assert_int_equal(frame_status(c, client_wait(k, id), NULL), ERR_DENIED);
    }
    const struct msg_files files = {.mount = 7};
    c->nodes[0].node->env.on_other = serve_files;
    struct frame f = client_wait(k, CLIENT_ASK(k, files, &files));
    assert_int_equal(f.type, MSG_files_reply);
    const struct msg_locate locate = {.shard = LOCATE_GROUP_0};
    assert_int_equal(client_wait(k, CLIENT_ASK(k, locate, &locate)).type, MSG_locate_reply);
    assert_false(client_closed(k));
    cluster_destroy(c);
}

static uint32_t mounts_listed(struct cluster *c)
{
    struct test_client *k = client_connect(c, 1, ROLE_ADMIN, false);
    const struct msg_mount_list m = {0};
    struct msg_mount_list_reply reply;
    T_OK(dec_mount_list_reply(client_wait(k, CLIENT_ASK(k, mount_list, &m)).body, &c->arena,
                              &reply));
    return reply.n_all;
}

static void announce(struct test_client *k, uint64_t mount, bool gone)
{
    const struct msg_mount_announce m = {.mount = mount, .gone = gone, .name = bytes_str("kiosk")};
    assert_int_equal(client_wait(k, CLIENT_ASK(k, mount_announce, &m)).type, MSG_status);
}

TEST(a_read_only_mount_is_listed_until_it_is_gone_or_silent)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, true);
    announce(k, 1, false);
    announce(k, 1, false);
    announce(k, 2, false);
    assert_int_equal(mounts_listed(c), 2);
    announce(k, 1, true);
    assert_int_equal(mounts_listed(c), 1);
    cluster_run(c, TICKS(SESSION_TIMEOUT_MS) + 1);
    assert_int_equal(mounts_listed(c), 0);
    cluster_destroy(c);
}

TEST(one_certificate_fills_only_a_part_of_that_list)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, true);
    for (uint64_t mount = 0; mount < SESSIONLESS_MAX / 2; mount++)
        announce(k, mount, false);
    assert_int_equal(mounts_listed(c), SESSIONLESS_MAX / 4);
    cluster_destroy(c);
}

/* A node may, to forward a guest's request. */
TEST(a_client_may_not_ask_for_files)
{
    struct cluster *c = one();
    static const enum role others[] = {ROLE_CLIENT, ROLE_ADMIN};
    const struct msg_files files = {.mount = 7};
    c->nodes[0].node->env.on_other = serve_files;
    for (size_t i = 0; i < ARRAY_LEN(others); i++) {
        struct test_client *k = client_connect(c, 1, others[i], false);
        struct frame f = client_wait(k, CLIENT_ASK(k, files, &files));
        assert_int_equal(frame_status(c, f, NULL), ERR_DENIED);
    }
    cluster_destroy(c);
}

/* It asked a group that it leads, and the question was dropped meanwhile. */
TEST(an_answer_of_the_node_to_itself_that_comes_too_late_is_dropped)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    struct node *n = c->nodes[0].node;
    const struct msg_txn_reply late = {0};
    struct enc e = {0};
    EVENTUALLY(c, cluster_leader(c) != 0);
    n->env.on_other = on_other;
    FRAME(&e, txn_reply, 4711, &late);
    asks_to_self(n, enc_view(&e));
    cluster_run(c, 2);
    assert_false(asks_have_work(n));
    enc_finish(&e);
    cluster_destroy(c);
}

/* It may have been added while this one was down. */
TEST(a_node_with_a_certificate_that_is_not_known_as_a_member_is_a_guest)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct net_peer node8 = {.role = ROLE_NODE, .node = 8, .text = "node"};
    struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                              .cluster = CLUSTER_ID,
                              .software = test_software(),
                              .node = 8,
                              .incarnation = 801};
    struct msg_locate locate = {.shard = 1};
    struct msg_locate_reply reply;
    assert_true(let_in(c, &node8, &hello));
    hello.incarnation++; /* nothing is remembered of it */
    assert_true(let_in(c, &node8, &hello));
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct frame f = client_wait(k, CLIENT_ASK(k, locate, &locate));
    T_OK(dec_locate_reply(f.body, &c->arena, &reply));
    assert_int_equal(reply.n_nodes, 3);
    node8.role = ROLE_CLIENT;
    assert_false(let_in(c, &node8, &hello));
    cluster_destroy(c);
}

TEST(a_data_directory_made_anew_under_an_old_id_is_refused)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_kill(c, 2);
    cluster_wipe(c, 2);
    cluster_cut(c, 2, 3, true); /* The first refusal ends it. */
    cluster_start(c, 2);
    cluster_run(c, 200);
    T_CONTAINS(c->nodes[0].log->str, "another data directory");
    g_string_truncate(c->nodes[0].log, 0);
    cluster_kill(c, 1);
    cluster_start(c, 1);
    cluster_start(c, 2);
    cluster_run(c, 200);
    T_CONTAINS(c->nodes[0].log->str, "another data directory");
    assert_null(c->nodes[1].node);
    cluster_destroy(c);
}

TEST(a_peer_that_says_nothing_is_shown_out)
{
    struct cluster *c = one();
    struct test_client *k = client_raw(c, 1, &a_client);
    cluster_run(c, HANDSHAKE_TIMEOUT_MS / TICK_MS + 5);
    assert_true(client_closed(k));
    cluster_destroy(c);
}

TEST(a_garbage_body_is_answered_once_and_ends_the_connection)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct enc e = {0};
    uint64_t id = client_next_id(k);
    size_t at = frame_begin(&e);
    enc_raw(&e, "garbage", 7);
    frame_end(&e, at, MSG_txn, id);
    client_send(k, &e);
    assert_int_equal(frame_status(c, client_wait(k, id), NULL), ERR_INVALID);
    cluster_run(c, 1);
    assert_true(client_closed(k));
    cluster_destroy(c);
}

/* Says one byte as a message of this type. True: it was refused and the connection ended. */
static bool ends_after_a_byte(struct test_client *k, unsigned type)
{
    struct cluster *c = client_cluster(k);
    struct enc e = {0};
    uint64_t id = client_next_id(k);
    size_t at = frame_begin(&e);
    enc_raw(&e, "g", 1);
    frame_end(&e, at, type, id);
    client_send(k, &e);
    assert_int_equal(frame_status(c, client_wait(k, id), NULL), ERR_INVALID);
    cluster_run(c, 1);
    return client_closed(k);
}

TEST(a_garbage_body_ends_the_connection_of_an_administrator_too)
{
    struct cluster *c = one();
    const unsigned types[] = {MSG_config_change, MSG_config_get,   MSG_config_preview,
                              MSG_group_home,    MSG_group_create, MSG_member_change,
                              MSG_leader_move,   MSG_check,        MSG_check_ask};
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (!ends_after_a_byte(client_connect(c, 1, ROLE_ADMIN, false), types[i]))
            fail_msg("not after a %s", msg_name(types[i]));
    cluster_destroy(c);
}

TEST(a_read_only_certificate_reads_and_may_not_write)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    uint64_t me = client_open_session(k);
    const char *got;
    assert_int_equal(client_put(k, me, 1, "a", "x"), 0);
    struct test_client *reader = client_connect(c, 1, ROLE_CLIENT, true);
    assert_int_equal(client_put(reader, me, 2, "a", "y"), ERR_DENIED);
    struct msg_session_close close = {me};
    assert_int_equal(
        frame_status(c, client_wait(reader, CLIENT_ASK(reader, session_close, &close)), NULL),
        ERR_DENIED);
    assert_int_equal(client_get(reader, "a", &got, NULL), 0);
    assert_string_equal(got, "x");
    cluster_destroy(c);
}

TEST(a_client_may_not_send_raft_messages)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct raft_wire heartbeat = {.type = RAFT_HEARTBEAT, .term = 99};
    struct msg_raft_batch m = {1, &heartbeat};
    raft_term term = cluster_status(c, 1).term;
    assert_int_equal(frame_status(c, client_wait(k, CLIENT_ASK(k, raft_batch, &m)), NULL),
                     ERR_DENIED);
    assert_int_equal(cluster_status(c, 1).term, term);
    cluster_destroy(c);
}

TEST(an_unknown_type_is_answered)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct msg_fetch m = {0};
    assert_int_equal(frame_status(c, client_wait(k, CLIENT_ASK(k, fetch, &m)), NULL), ERR_INVALID);
    assert_false(client_closed(k));
    cluster_destroy(c);
}

TEST(a_connection_with_too_many_requests_hears_busy)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    struct msg_wait m = {.key = test_key(c, "a"), .timeout_ms = 1000};
    uint64_t last = 0;
    for (unsigned i = 0; i <= SESSION_WINDOW * 4; i++)
        last = CLIENT_ASK(k, wait, &m);
    assert_int_equal(frame_status(c, client_wait(k, last), NULL), ERR_BUSY);
    assert_int_equal(frame_status(c, client_wait(k, last - 1), NULL), ERR_TIMEOUT);
    assert_int_equal(client_get(k, "a", NULL, NULL), 0);
    cluster_destroy(c);
}

TEST(a_key_of_no_shard_is_invalid)
{
    struct cluster *c = one();
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    const uint8_t key[] = {0, TEST_SHARDS, 'x'};
    struct kv_read r = {.op = KV_GET, .key = bytes_of(key, sizeof(key))};
    struct msg_txn txn = {.n_reads = 1, .reads = &r};
    assert_int_equal(frame_status(c, client_wait(k, CLIENT_ASK(k, txn, &txn)), NULL), ERR_INVALID);
    cluster_destroy(c);
}

TEST(random_bodies_of_every_type_do_no_harm)
{
    struct cluster *c = one();
    struct rng rng = t_rng();
    const unsigned types[] = {MSG_txn,        MSG_wait,         MSG_session_open, MSG_session_close,
                              MSG_keepalive,  MSG_session_list, MSG_locate,       MSG_node_status,
                              MSG_raft_batch, MSG_snap_delta,   MSG_snap_ack,     MSG_hello,
                              MSG_check,      MSG_check_ask,    MSG_session_end,  MSG_loss_report};
    for (unsigned i = 0; i < 500; i++) {
        struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
        uint8_t body[64];
        for (size_t b = 0; b < sizeof(body); b++)
            body[b] = (uint8_t)(rng_below(&rng, 3) ? 0 : rng_next(&rng));
        struct enc e = {0};
        uint64_t id = client_next_id(k);
        size_t at = frame_begin(&e);
        enc_raw(&e, body, rng_below(&rng, sizeof(body)));
        frame_end(&e, at, types[rng_below(&rng, ARRAY_LEN(types))], id);
        client_send(k, &e);
        cluster_run(c, 0);
        client_hang_up(k);
    }
    struct test_client *k = client_connect(c, 1, ROLE_CLIENT, false);
    assert_int_equal(client_put(k, client_open_session(k), 1, "a", "x"), 0);
    cluster_destroy(c);
}

/* Linked to node 1. */
static struct test_client *client_as_node_2(struct cluster *c)
{
    const struct net_peer node2 = {.role = ROLE_NODE, .node = 2, .text = "node"};
    const struct msg_hello hello = {.protocol = HELLO_PROTOCOL,
                                    .cluster = CLUSTER_ID,
                                    .software = test_software(),
                                    .node = 2,
                                    .incarnation = 201};
    struct enc e = {0};
    struct test_client *k = client_raw(c, 1, &node2);
    FRAME(&e, hello, 0, &hello);
    client_send(k, &e);
    return k;
}

TEST(a_garbage_body_ends_the_link_of_a_member_too)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    const unsigned types[] = {MSG_raft_batch, MSG_clock,         MSG_txn_ask,    MSG_level,
                              MSG_shard_stream, MSG_read_probe, MSG_reads_work,
                              MSG_node_report, MSG_link_measure, MSG_link_sample, MSG_padding,
                              MSG_snap_need_parts, MSG_room_ask, MSG_room_reply,
                              MSG_group_command, MSG_snap_ack,
                              MSG_snap_delta, MSG_snap_need,     MSG_refill_ask, MSG_refill_offer};
    cluster_kill(c, 2);
    cluster_run(c, 5);
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (!ends_after_a_byte(client_as_node_2(c), types[i]))
            fail_msg("not after a %s", msg_name(types[i]));
    cluster_destroy(c);
}

static void say(struct test_client *k, enum raft_msg_type type, raft_term term)
{
    struct raft_wire said = {.type = (uint8_t)type, .term = term};
    const struct msg_raft_batch m = {1, &said};
    (void)CLIENT_ASK(k, raft_batch, &m);
}

/* A process that was stopped finds all of it at once. */
TEST(a_node_that_wins_and_loses_an_election_in_one_turn_answers_what_was_asked_in_between)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct test_client *user = client_at_leader(c, ROLE_CLIENT);
    uint64_t client = client_open_session(user);
    client_hang_up(user);
    cluster_kill(c, 2);
    cluster_kill(c, 3);
    struct test_client *other = client_as_node_2(c);
    EVENTUALLY(c, cluster_status(c, 1).role == RAFT_PRE_CANDIDATE);
    user = client_connect(c, 1, ROLE_CLIENT, false);
    raft_term term = cluster_status(c, 1).term + 1;
    say(other, RAFT_PREVOTE_RESP, term);
    (void)cluster_rounds(c, 5);
    assert_int_equal(cluster_status(c, 1).role, RAFT_CANDIDATE);
    say(other, RAFT_VOTE_RESP, term);
    uint64_t id = client_ask_put(user, client, 1, "a", bytes_str("x"));
    say(other, RAFT_HEARTBEAT, term + 1);
    (void)cluster_rounds(c, 5);
    assert_int_equal(cluster_status(c, 1).role, RAFT_FOLLOWER);
    assert_int_equal(cluster_status(c, 1).term, term + 1);
    assert_true(client_has(user, id));
    assert_int_equal(frame_status(c, client_wait(user, id), NULL), ERR_NOT_LEADER);
    client_hang_up(user);
    client_hang_up(other);
    cluster_destroy(c);
}

/* A member whose program has gone mad, as far as its certificate lets it. Terms stay small, or the
 * rest would have to follow them. */
TEST(random_messages_of_a_member_end_no_process)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    struct rng rng = t_rng();
    cluster_kill(c, 2);
    EVENTUALLY(c, cluster_leader(c) == 1 || cluster_leader(c) == 3);
    struct test_client *k = client_as_node_2(c);
    for (unsigned i = 0; i < 3000; i++) {
        struct raft_wire said[3];
        for (unsigned j = 0; j < ARRAY_LEN(said); j++) {
            bool beat = rng_below(&rng, 8) == 0;
            said[j] = (struct raft_wire){
                .gid = (uint32_t)(beat ? rng_below(&rng, 3) : 0),
                .type = (uint8_t)(beat ? rng_between(&rng, RAFT_HEARTBEAT, RAFT_HEARTBEAT_RESP)
                                       : rng_between(&rng, RAFT_PREVOTE, RAFT_VOTE_RESP)),
                .term = rng_below(&rng, 12),
                .index = rng_below(&rng, 8),
                .log_term = rng_below(&rng, 4),
                .commit = beat ? rng_below(&rng, 30) : 0,
                .flags = (uint8_t)(rng_below(&rng, 50) ? rng_below(&rng, 2) : rng_below(&rng, 32)),
                .read_round = rng_below(&rng, 50),
            };
        }
        struct msg_raft_batch m = {(uint32_t)rng_below(&rng, ARRAY_LEN(said) + 1), said};
        struct msg_snap_ack ack = {.id = rng_below(&rng, 3), .offset = rng_next(&rng)};
        struct msg_snap_delta chunk = {.term = rng_below(&rng, 12),
                                       .index = rng_below(&rng, 30),
                                       .index_term = rng_below(&rng, 4),
                                       .id = rng_below(&rng, 3),
                                       .offset = rng_below(&rng, 3),
                                       .data = bytes_str("stuff")};
        unsigned what = (unsigned)rng_below(&rng, 10);
        if (what == 0)
            CLIENT_ASK(k, snap_ack, &ack);
        else if (what == 1)
            CLIENT_ASK(k, snap_delta, &chunk);
        else
            CLIENT_ASK(k, raft_batch, &m);
        cluster_run(c, i % 8 == 0);
    }
    client_hang_up(k);
    cluster_start(c, 2); /* node 1 may have been told that it forgot something: it needs both */
    EVENTUALLY(c, cluster_leader(c) != 0);
    cluster_destroy(c);
}

T_MAIN(T(a_guest_may_ask_for_files_and_addresses_only), T(a_client_may_not_ask_for_files),
       T(a_read_only_mount_is_listed_until_it_is_gone_or_silent),
       T(one_certificate_fills_only_a_part_of_that_list),
       T(a_hello_of_another_cluster_or_protocol_is_refused),
       T(a_node_must_be_what_its_certificate_says),
       T(a_second_process_of_a_node_is_refused_while_the_first_is_heard),
       T(a_process_that_began_earlier_gets_its_link_back),
       T(a_node_that_is_told_for_long_that_it_runs_already_ends),
       T(an_answer_of_the_node_to_itself_that_comes_too_late_is_dropped),
       T(a_node_with_a_certificate_that_is_not_known_as_a_member_is_a_guest),
       T(a_data_directory_made_anew_under_an_old_id_is_refused),
       T(a_peer_that_says_nothing_is_shown_out),
       T(a_garbage_body_is_answered_once_and_ends_the_connection),
       T(a_garbage_body_ends_the_connection_of_an_administrator_too),
       T(a_garbage_body_ends_the_link_of_a_member_too),
       T(a_read_only_certificate_reads_and_may_not_write), T(a_client_may_not_send_raft_messages),
       T(an_unknown_type_is_answered), T(a_connection_with_too_many_requests_hears_busy),
       T(a_key_of_no_shard_is_invalid), T(random_bodies_of_every_type_do_no_harm),
       T(a_node_that_wins_and_loses_an_election_in_one_turn_answers_what_was_asked_in_between),
       T(random_messages_of_a_member_end_no_process))
