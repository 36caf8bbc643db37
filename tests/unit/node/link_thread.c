/* SPDX-License-Identifier: Apache-2.0 */
/* Connections on link threads. The loop is stalled whenever a test does not call turn(). */
#include "cluster/raftfsd/link_thread.h"

#include <netinet/tcp.h>
#include "cluster/base/limits.h"
#include "tests/unit/node/net_ends.h"

static struct net_loan *loan_of(const struct end *e)
{
    return uv_conn_of(e->conn)->loan;
}

static void move(struct end *e)
{
    if (loan_of(e))
        net_loan_recall(loan_of(e));
    else
        net_loan_count_frame(uv_conn_of(e->conn), MIB(1));
}

static void up_and_lend(void)
{
    up_tls();
    connect_both();
    T_OK(send_frame(&server, 1, MIB(1)));
    RUN_UNTIL(loan_of(&client) && loan_of(&server));
}

struct inbox {
    size_t frames, bytes;
};

static struct inbox server_inbox(void)
{
    struct net_loan *l = loan_of(&server);
    pthread_mutex_lock(&l->lock);
    const struct inbox inbox = {l->inbox.length, l->inbox_bytes};
    pthread_mutex_unlock(&l->lock);
    return inbox;
}

static void let_frames_wait(unsigned count)
{
    for (uint64_t id = 1; id <= count; id++)
        T_OK(send_frame(&client, id, 100));
    net_uv_flush(client.net);
    T_EVENTUALLY(server_inbox().frames == count);
}

static bool tick(void)
{
    net_uv_tick(server.net);
    return true;
}

TEST(a_quiet_connection_returns_to_the_loop)
{
    up_and_lend();
    RUN_UNTIL(tick() && !loan_of(&server));
    T_OK(send_frame(&client, 1, 0));
    RUN_UNTIL(server.frames == 1);
    down();
}

static bool is_recalled_after(uint64_t pause_ms)
{
    net_loans_recall_quiet(server.net, uv_conn_of(server.conn)->large.last_ms + pause_ms);
    return loan_of(&server)->recalled;
}

TEST(a_short_pause_ends_a_loan_only_if_it_has_many_small_frames)
{
    up_and_lend();
    RUN_UNTIL(stream_queued(server.conn) == 0);
    assert_false(is_recalled_after(500));
    let_frames_wait(100);
    RUN_UNTIL(server.frames == 100);
    assert_true(is_recalled_after(500));
    down();
}

TEST(a_connection_that_brings_raft_messages_shares_no_thread_with_others)
{
    up_and_lend();
    assert_ptr_equal(loan_of(&server)->thread, server.net->client_threads[0]);
    assert_ptr_equal(loan_of(&client)->thread, client.net->node_threads[0]);
    down();
}

TEST(frames_keep_their_order_with_a_move_after_each)
{
    struct rng rng = t_rng();
    up_and_lend();
    T_OK(send_frame(&client, 1, 0));
    client.after_frame = server.after_frame = move;
    for (uint64_t id = 2; id <= 300; id++) {
        T_OK(send_frame(&client, id, rng_below(&rng, id % 7 ? 200 : KIB(700))));
        T_OK(send_frame(&server, id, rng_below(&rng, id % 9 ? 200 : KIB(700))));
        if (rng_below(&rng, 2))
            RUN_UNTIL(server.frames + 8 >= id && client.frames + 8 >= id);
    }
    RUN_UNTIL(server.frames == 300 && client.frames == 300);
    assert_true(server.ordered && client.ordered);
    down();
}

static void send_and_close(struct end *from, struct end *to)
{
    up_and_lend();
    for (uint64_t id = to->frames + 1; id <= 50; id++)
        T_OK(send_frame(from, id, 100));
    close_conn(from);
    RUN_UNTIL(from->closed && to->closed);
    assert_int_equal(to->frames, 50);
    assert_int_equal(to->error, -ERR_CLOSED);
    assert_int_equal(from->error, -ERR_CANCELED);
    down();
}

TEST(frames_arrive_before_the_close_of_either_side)
{
    send_and_close(&client, &server);
    send_and_close(&server, &client);
}

/* A node closes the connections of a certificate that is revoked. */
TEST(decrypted_frames_are_not_delivered_after_a_close)
{
    up_and_lend();
    let_frames_wait(5);
    server.after_frame = close_conn;
    RUN_UNTIL(server.closed && client.closed);
    assert_int_equal(server.frames, 1);
    down();
}

/* A net reads its certificates again when it accepts a connection. No frame is delivered here. */
static void renew_server_certificate(bool new_authority)
{
    struct errmsg msg = {""};
    const char *ca = t_path(tls_dir, "ca.crt"), *ca_key = t_path(tls_dir, "ca.key");
    const char *cert = t_path(tls_dir, "n1.crt"), *key = t_path(tls_dir, "n1.key");
    if (new_authority) {
        assert_true(unlink(ca) == 0 && unlink(ca_key) == 0);
        T_OK_MSG(tls_make_ca(77, ca, ca_key, &msg), &msg);
    }
    assert_true(unlink(cert) == 0 && unlink(key) == 0);
    T_OK_MSG(tls_make_cert(ca, ca_key, tls_ctx_self(server_tls), cert, key, &msg), &msg);
    assert_non_null(dial_start(net_uv_net(client.net), address, NULL));
    T_EVENTUALLY(uv_run(&loop, UV_RUN_NOWAIT) && server.net->n_accepted == 2);
}

TEST(decrypted_frames_of_a_former_authority_are_not_delivered)
{
    up_and_lend();
    let_frames_wait(5);
    renew_server_certificate(true);
    RUN_UNTIL(server.closed);
    assert_int_equal(server.error, -ERR_TLS);
    assert_int_equal(server.frames, 0);
    down();
}

TEST(a_renewal_under_the_same_authority_loses_no_frame)
{
    up_and_lend();
    let_frames_wait(5);
    renew_server_certificate(false);
    RUN_UNTIL(server.frames == 5);
    assert_int_equal(server.closed, 0);
    down();
}

TEST(a_malformed_frame_ends_the_connection_after_the_frames_before_it)
{
    up_and_lend();
    let_frames_wait(5);
    T_OK(stream_send(client.conn, bytes_str("not a frame")));
    RUN_UNTIL(server.closed);
    assert_int_equal(server.error, -ERR_INVALID);
    assert_int_equal(server.frames, 5);
    down();
}

TEST(a_stalled_loop_holds_bounded_memory_and_loses_nothing)
{
    unsigned sent = 0;
    up_and_lend();
    /* On a slow machine the stall lasts so long that the kernel would give up the connection. */
    T_OK(setsockopt(uv_conn_of(client.conn)->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &(int){0},
                    sizeof(int)));
    while (send_frame(&client, sent + 1, KIB(256)) == 0)
        assert_true(++sent < 1000);
    T_EVENTUALLY(server_inbox().bytes >= INBOX_BYTES_MAX);
    assert_true(server_inbox().bytes < INBOX_BYTES_MAX + KIB(257));
    assert_true(stream_queued(client.conn) <= CONN_OUT_BYTES_MAX);
    assert_int_equal(server.frames, 0);
    move(&client); /* with a TLS write that waits for the socket */
    for (unsigned id = 1; id <= sent; id++)
        RUN_UNTIL(server.frames >= id);
    assert_true(server.ordered);
    down();
}

TEST(a_net_can_be_destroyed_while_frames_wait)
{
    up_and_lend();
    let_frames_wait(5);
    T_OK(send_frame(&server, 2, MIB(2)));
    down();
    assert_int_equal(server.frames, 0);
}

T_MAIN()
