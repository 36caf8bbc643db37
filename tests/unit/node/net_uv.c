/* SPDX-License-Identifier: Apache-2.0 */
/* Two nets on one loop: a server and a client, over TLS on loopback or a Unix socket. Also built
 * with a tiny READ_BUDGET: what lies read but unused inside OpenSSL when a connection's share of a
 * turn ends must not be forgotten, and no poll tells of it. And with a tiny TLS_KEY_RECORDS: keys
 * are renewed in the midst of everything. */
#include "cluster/raftfsd/net_uv.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/limits.h"
#include "cluster/base/msg.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/net/tlsgen.h"
#include "tests/lib/resolver.h"
#include "tests/unit/node/net_ends.h"

static void up_unix(void)
{
    g_autofree char *where = g_strdup_printf("unix:%s", t_path(t_tmpdir(), "s"));
    up(where, NULL, NULL);
}

/* --- frames ----------------------------------------------------------------------------------- */

static void exchange(void)
{
    struct rng rng = t_rng();
    size_t bytes = 0;
    connect_both();
    for (uint64_t id = 1; id <= 300; id++) {
        size_t n = id % 100 == 0 ? FRAME_BODY_MAX : (size_t)rng_below(&rng, id % 10 ? 200 : 100000);
        bytes += n;
        T_OK(send_frame(&client, id, n));
        T_OK(send_frame(&server, id, n));
    }
    RUN_UNTIL(server.frames == 300 && client.frames == 300);
    assert_true(server.ordered && client.ordered);
    assert_int_equal(server.bytes, bytes);
    assert_int_equal(client.bytes, bytes);
    RUN_UNTIL(client.conn->net->ops->queued(client.conn) == 0);
}

TEST(frames_arrive_whole_and_in_order_over_tls)
{
    up_tls();
    exchange();
    down();
}

TEST(frames_arrive_whole_and_in_order_over_a_unix_socket)
{
    up_unix();
    exchange();
    down();
}

TEST(over_its_bound_a_queue_refuses_frames_and_later_takes_them_again)
{
    uint64_t id = 0;
    up_tls();
    connect_both();
    while (send_frame(&client, id + 1, MIB(1)) == 0)
        id++;
    size_t queued = client.conn->net->ops->queued(client.conn); /* the socket has the others */
    assert_true(queued > MIB(30) && queued <= CONN_OUT_BYTES_MAX);
    assert_int_equal(send_frame(&client, id + 1, MIB(1)), -ERR_BUSY);
    RUN_UNTIL(server.frames == id);
    T_OK(send_frame(&client, id + 1, MIB(1)));
    RUN_UNTIL(server.frames == id + 1);
    assert_true(server.ordered);
    down();
}

TEST(what_was_sent_before_a_close_arrives)
{
    up_tls();
    connect_both();
    T_OK(send_frame(&server, 1, 5));
    T_OK(send_frame(&client, 1, 5)); /* unread at the closing side */
    close_conn(&server);
    RUN_UNTIL(client.closed && server.closed);
    assert_int_equal(client.frames, 1);
    assert_int_equal(client.error, -ERR_CLOSED);
    assert_int_equal(server.error, -ERR_CANCELED);
    down();
}

TEST(after_a_close_nothing_is_sent_or_delivered)
{
    up_tls();
    connect_both();
    T_OK(send_frame(&client, 1, 5));
    struct net_conn *c = server.conn;
    close_conn(&server);
    server.conn = c;
    assert_int_equal(send_frame(&server, 1, 5), -ERR_CLOSED);
    RUN_UNTIL(client.closed && server.closed);
    assert_int_equal(server.frames, 0);
    down();
}

/* A large frame is written at once, and so meets the error inside the call. */
TEST(a_large_frame_to_a_peer_that_is_gone_ends_the_connection)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    up_unix();
    g_strlcpy(sa.sun_path, address + 5, sizeof(sa.sun_path));
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    RUN_UNTIL(server.opened);
    close(fd);
    assert_int_equal(send_frame(&server, 1, MIB(1)), -ERR_CLOSED);
    RUN_UNTIL(server.closed);
    down();
}

/* --- strangers -------------------------------------------------------------------------------- */

static void send_raw(struct end *from, const void *p, size_t n)
{
    T_OK(from->conn->net->ops->send(from->conn, bytes_of(p, n)));
}

TEST(a_flipped_bit_ends_the_connection)
{
    uint8_t head[FRAME_HEAD];
    for (unsigned bit = 0; bit < FRAME_HEAD * 8; bit += 37) {
        struct enc CLEANUP(enc_finish) e = {0};
        frame_end(&e, frame_begin(&e), MSG_status, 1);
        memcpy(head, enc_view(&e).p, sizeof(head));
        head[bit / 8] ^= (uint8_t)(1u << bit % 8);
        up_unix();
        connect_both();
        send_raw(&client, head, sizeof(head));
        RUN_UNTIL(server.closed && client.closed);
        assert_int_equal(server.error, -ERR_INVALID);
        assert_int_equal(server.frames, 0);
        down();
    }
}

TEST(half_a_frame_is_waited_for_and_others_are_served)
{
    up_unix();
    connect_both();
    struct enc CLEANUP(enc_finish) e = {0};
    frame_end(&e, frame_begin(&e), MSG_status, 1);
    send_raw(&client, e.p, 20);
    server.opened = client.opened = 0;
    struct net_conn *half = client.conn;
    connect_both();
    T_OK(send_frame(&client, 1, 100));
    RUN_UNTIL(server.frames == 1);
    server.last_id = 0;
    T_OK(half->net->ops->send(half, bytes_of(e.p + 20, e.n - 20)));
    RUN_UNTIL(server.frames == 2);
    assert_true(server.ordered);
    down();
}

/* Its end leaves data and an error in our socket: libuv tells of both at once, and polls no more.
 */
TEST(a_peer_that_breaks_off_after_a_frame_is_forgotten)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    struct enc CLEANUP(enc_finish) e = {0};
    up_unix();
    g_strlcpy(sa.sun_path, address + 5, sizeof(sa.sun_path));
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    RUN_UNTIL(server.opened);
    T_OK(send_frame(&server, 1, 5));
    turn();
    frame_end(&e, frame_begin(&e), MSG_status, 1);
    assert_int_equal(write(fd, e.p, e.n), (ssize_t)e.n);
    close(fd); /* with unread input: a reset */
    RUN_UNTIL(server.closed);
    assert_int_equal(server.frames, 1);
    down();
}

static int connect_raw(void)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    sa.sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1));
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

TEST(plain_http_is_dropped_without_a_word_to_the_handler)
{
    static const char request[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    char reply[256];
    up_tls();
    int fd = connect_raw();
    assert_int_equal(write(fd, request, sizeof(request) - 1), sizeof(request) - 1);
    RUN_UNTIL(read(fd, reply, sizeof(reply)) == 0);
    assert_int_equal(server.opened + server.closed, 0);
    close(fd);
    down();
}

TEST(a_certificate_of_another_authority_is_refused)
{
    struct errmsg msg = {""};
    const char *dir = t_tmpdir();
    const struct tls_peer user = {.role = ROLE_CLIENT, .name = "u"};
    up_tls();
    T_OK_MSG(tls_make_ca(77, t_path(dir, "ca.crt"), t_path(dir, "ca.key"), &msg), &msg);
    struct tls_ctx *foreign = NULL;
    make_ctx(dir, "ca", &user, &foreign);
    net_uv_destroy(client.net);
    end_init(&client, foreign);
    struct net *n = net_uv_net(client.net);
    assert_non_null(n->ops->dial(n, address, NULL));
    RUN_UNTIL(client.closed);
    assert_int_equal(client.error, -ERR_TLS);
    assert_int_equal(client.opened + server.opened, 0);
    down();
    tls_ctx_destroy(foreign);
}

TEST(the_peer_is_who_its_certificate_says)
{
    up_tls();
    connect_both();
    assert_int_equal(server.peer.role, ROLE_CLIENT);
    assert_true(server.peer.read_only);
    T_CONTAINS(server.text, "(u)");
    assert_int_equal(client.peer.role, ROLE_NODE);
    assert_int_equal(client.peer.node, 1);
    down();
}

/* --- addresses -------------------------------------------------------------------------------- */

/* --- a peer that answers faster than this process asks again --- */

static bool peer_is_quick;                 /* what the server sends is answered when send returns */
static bool began_to_talk, frame_was_sent; /* atomic; by the peer */
static pthread_t server_thread;

/* In the place of libc's: the scheduler does the same on a busy machine. */
ssize_t send(int fd, const void *p, size_t n, int flags)
{
    ssize_t r = sendto(fd, p, n, flags, NULL, 0);
    if (!peer_is_quick)
        return r;
    if (!pthread_equal(pthread_self(), server_thread))
        __atomic_store_n(&began_to_talk, true, __ATOMIC_RELEASE);
    else
        T_EVENTUALLY(__atomic_load_n(&frame_was_sent, __ATOMIC_ACQUIRE));
    return r;
}

/* Shakes hands and sends one frame, on a socket that blocks. */
static void *quick_peer(void *arg)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_status m = {0};
    const int one = 1;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)), 0);
    sa.sin_port = htons((uint16_t)atoi(strrchr(address, ':') + 1));
    assert_int_equal(connect(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    struct tls_conn *tls = tls_conn_create(client_tls, fd, false);
    T_OK(tls_handshake(tls));
    FRAME(&e, status, 1, &m);
    assert_int_equal(tls_write(tls, e.p, e.n), (int64_t)e.n);
    __atomic_store_n(&frame_was_sent, true, __ATOMIC_RELEASE);
    *(struct tls_conn **)arg = tls;
    return (void *)(intptr_t)fd;
}

TEST(a_frame_that_comes_with_the_end_of_the_handshake_is_not_forgotten)
{
    struct tls_conn *tls = NULL;
    pthread_t thread;
    void *fd;
    up_tls();
    server_thread = pthread_self();
    peer_is_quick = true;
    assert_int_equal(pthread_create(&thread, NULL, quick_peer, &tls), 0);
    T_EVENTUALLY(__atomic_load_n(&began_to_talk, __ATOMIC_ACQUIRE));
    RUN_UNTIL(server.frames == 1);
    peer_is_quick = false;
    pthread_join(thread, &fd);
    tls_conn_destroy(tls);
    close((int)(intptr_t)fd);
    down();
}

TEST(a_dial_that_a_node_has_given_up_does_not_reach_the_handler)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    uint8_t byte;
    up_tls();
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sa.sin_port = htons((uint16_t)g_ascii_strtoull(strrchr(address, ':') + 1, NULL, 10));
    T_EVENTUALLY(connect(fd, (struct sockaddr *)&sa, sizeof(sa)) == 0);
    struct tls_conn *tls = tls_conn_create(server_tls, fd, false);
    RUN_UNTIL(tls_handshake(tls) == 0);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    RUN_UNTIL(recv(fd, &byte, 1, 0) == 0);
    assert_int_equal(server.opened, 0);
    tls_conn_destroy(tls);
    close(fd);
    down();
}

TEST(a_unix_socket_is_its_owners_and_has_no_role)
{
    struct stat st;
    up_unix();
    assert_int_equal(stat(address + 5, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    connect_both();
    assert_int_equal(server.peer.role, ROLE_NONE);
    down();
    assert_int_equal(stat(address + 5, &st), 0); /* a successor may own the name by now */
}

TEST(a_socket_file_without_a_listener_is_taken_over)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    g_autofree char *where = g_strdup_printf("unix:%s", t_path(t_tmpdir(), "s"));
    g_strlcpy(sa.sun_path, where + 5, sizeof(sa.sun_path));
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, sizeof(sa)), 0);
    close(fd);
    up(where, NULL, NULL);
    connect_both();
    down();
}

TEST(a_socket_or_port_in_use_is_named)
{
    struct errmsg msg = {""};
    up_unix();
    T_ERR(ERR_LOCKED, net_uv_bind(client.net, address, &msg));
    T_CONTAINS(msg.text, address);
    down();
    up_tls();
    T_ERR(ERR_LOCKED, net_uv_bind(client.net, address, &msg));
    T_CONTAINS(msg.text, address);
    down();
}

TEST(a_file_that_is_no_socket_is_left_alone)
{
    struct errmsg msg = {""};
    struct stat st;
    const char *path = t_path(t_tmpdir(), "file");
    g_autofree char *where = g_strdup_printf("unix:%s", path);
    t_write_file(path, "x", 1);
    up_unix();
    T_ERR(ERR_CONFIG, net_uv_bind(client.net, where, &msg));
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_size, 1);
    down();
}

TEST(tcp_without_certificates_is_refused)
{
    struct errmsg msg = {""};
    up_unix();
    T_ERR(ERR_CONFIG, net_uv_bind(client.net, "127.0.0.1:0", &msg));
    struct net *n = net_uv_net(client.net);
    assert_non_null(n->ops->dial(n, "127.0.0.1:1", NULL));
    RUN_UNTIL(client.closed);
    assert_int_equal(client.error, -ERR_UNREACHABLE);
    down();
}

TEST(a_dial_that_fails_ends_in_on_close)
{
    up_tls();
    struct net *n = net_uv_net(client.net);
    g_autofree char *nobody = g_strdup_printf("127.0.0.1:%u", free_port());
    assert_non_null(n->ops->dial(n, nobody, NULL));
    RUN_UNTIL(client.closed);
    assert_int_equal(client.error, -ERR_UNREACHABLE);
    assert_int_equal(client.opened, 0);
    assert_null(n->ops->dial(n, "nonsense", NULL));
    down();
}

TEST(a_name_is_resolved_beside_the_loop)
{
    up_tls();
    g_autofree char *by_name = g_strdup_printf("localhost%s", strrchr(address, ':'));
    g_strlcpy(address, by_name, sizeof(address));
    connect_both();
    down();
}

TEST(a_net_can_go_while_a_name_is_being_resolved)
{
    up_tls();
    struct net *n = net_uv_net(client.net);
    assert_non_null(n->ops->dial(n, "localhost:1", NULL));
    down();
    assert_int_equal(client.closed, 0);
}

TEST(nobody_waits_for_a_resolver_that_does_not_answer)
{
    up_tls();
    struct net *n = net_uv_net(client.net);
    resolver_hangs = true;
    for (int i = 0; i < 5; i++) /* as many as libuv has threads, and one */
        assert_non_null(n->ops->dial(n, "hangs.test:1", NULL));
    T_EVENTUALLY(n_hanging > 0);
    g_autofree char *by_name = g_strdup_printf("localhost%s", strrchr(address, ':'));
    g_strlcpy(address, by_name, sizeof(address));
    connect_both();
    down();
    assert_true(n_hanging > 0);
    resolver_hangs = false;
    T_EVENTUALLY(n_hanging == 0);
}

/* --- detours ---------------------------------------------------------------------------------- */

/* The server is the third node. */
static void dial_through_server(const char *target)
{
    struct net *n = net_uv_net(client.net);
    struct enc CLEANUP(enc_finish) e = {0};
    const struct msg_detour_open m = {.node = 1};
    FRAME(&e, detour_open, 0, &m);
    forward_to = target;
    assert_non_null(n->ops->dial_via(n, address, enc_view(&e), NULL));
}

TEST(a_detour_carries_more_than_its_sockets_hold_and_shows_the_dialers_certificate)
{
    up_tls();
    dial_through_server(address);
    RUN_UNTIL(client.opened == 1 && server.opened == 2);
    assert_int_equal(server.peer.role, ROLE_CLIENT);
    for (uint64_t id = 1; id <= 4; id++) {
        T_OK(send_frame(&client, id, FRAME_BODY_MAX));
        T_OK(send_frame(&server, id, FRAME_BODY_MAX));
    }
    RUN_UNTIL(client.frames == 4 && server.frames == 4);
    assert_true(client.ordered && server.ordered);
    assert_true(net_uv_net(server.net)->forwarded_bytes > client.bytes + server.bytes);
    down();
}

TEST(the_end_of_a_detour_reaches_the_third_node_and_the_target)
{
    up_tls();
    dial_through_server(address);
    RUN_UNTIL(client.opened == 1 && server.opened == 2);
    close_conn(&client);
    RUN_UNTIL(server.closed == 2);
    down();
}

TEST(nothing_is_forwarded_to_a_unix_socket)
{
    struct errmsg msg = {""};
    g_autofree char *local = g_strdup_printf("unix:%s", t_path(t_tmpdir(), "s"));
    up_tls();
    T_OK_MSG(net_uv_bind(client.net, local, &msg), &msg);
    T_OK_MSG(net_uv_listen(client.net, &msg), &msg);
    dial_through_server(local);
    RUN_UNTIL(client.closed && server.closed);
    assert_int_equal(client.opened, 0);
    down();
}

T_MAIN(T(frames_arrive_whole_and_in_order_over_tls),
       T(frames_arrive_whole_and_in_order_over_a_unix_socket),
       T(over_its_bound_a_queue_refuses_frames_and_later_takes_them_again),
       T(what_was_sent_before_a_close_arrives), T(after_a_close_nothing_is_sent_or_delivered),
       T(a_large_frame_to_a_peer_that_is_gone_ends_the_connection),
       T(a_flipped_bit_ends_the_connection), T(half_a_frame_is_waited_for_and_others_are_served),
       T(a_peer_that_breaks_off_after_a_frame_is_forgotten),
       T(plain_http_is_dropped_without_a_word_to_the_handler),
       T(a_certificate_of_another_authority_is_refused),
       T(a_frame_that_comes_with_the_end_of_the_handshake_is_not_forgotten),
       T(a_dial_that_a_node_has_given_up_does_not_reach_the_handler),
       T(the_peer_is_who_its_certificate_says), T(a_unix_socket_is_its_owners_and_has_no_role),
       T(a_socket_file_without_a_listener_is_taken_over), T(a_socket_or_port_in_use_is_named),
       T(a_file_that_is_no_socket_is_left_alone), T(tcp_without_certificates_is_refused),
       T(a_dial_that_fails_ends_in_on_close), T(a_name_is_resolved_beside_the_loop),
       T(nobody_waits_for_a_resolver_that_does_not_answer),
       T(a_net_can_go_while_a_name_is_being_resolved),
       T(a_detour_carries_more_than_its_sockets_hold_and_shows_the_dialers_certificate),
       T(the_end_of_a_detour_reaches_the_third_node_and_the_target),
       T(nothing_is_forwarded_to_a_unix_socket))
