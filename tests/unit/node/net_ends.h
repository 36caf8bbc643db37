/* SPDX-License-Identifier: Apache-2.0 */
/* net_ends.h - a server's net and a client's net on one loop, for the tests of net_uv.h. */
#pragma once

#include <netinet/in.h>
#include <unistd.h>
#include "cluster/base/msg.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/net/tlsgen.h"
#include "cluster/raftfsd/net_uv.h"
#include "tests/lib/t.h"

/* One end: its net, the last connection it heard of, and what came. */
struct end {
    struct net_uv *net;
    struct net_handler handler;
    struct net_conn *conn;
    struct net_peer peer;
    char text[200];
    unsigned opened, closed, frames;
    uint64_t last_id;
    size_t bytes;
    int error;
    bool busy; /* inside a call of ours: no callback may come */
    bool ordered;
    void (*after_frame)(struct end *e); /* may be NULL */
};

static uv_loop_t loop;
static struct end server, client;
static struct tls_ctx *server_tls, *client_tls;
static char address[200];
static const char *forward_to, *tls_dir;

static void on_open(void *ctx, struct net_conn *c, const struct net_peer *peer, bool dialed)
{
    struct end *e = ctx;
    assert_false(e->busy);
    e->opened++;
    e->conn = c;
    e->peer = *peer;
    g_strlcpy(e->text, peer->text, sizeof(e->text));
}

static void on_frame(void *ctx, struct net_conn *c, unsigned type, uint64_t id, struct bytes body)
{
    struct end *e = ctx;
    assert_false(e->busy);
    if (type == MSG_detour_open) {
        c->net->ops->forward(c, forward_to);
        return;
    }
    e->frames++;
    e->ordered = e->ordered && id == e->last_id + 1;
    e->last_id = id;
    e->bytes += body.n;
    for (size_t i = 0; i < body.n; i += 997)
        e->ordered = e->ordered && body.p[i] == (uint8_t)(id + i);
    if (e->after_frame)
        e->after_frame(e);
}

static void on_close(void *ctx, struct net_conn *c, int err)
{
    struct end *e = ctx;
    assert_false(e->busy);
    e->closed++;
    e->error = err;
    e->conn = NULL;
}

static void end_init(struct end *e, struct tls_ctx *tls)
{
    *e = (struct end){.ordered = true};
    e->net = net_uv_create(&loop, tls);
    e->handler = (struct net_handler){on_open, on_frame, on_close, e};
    net_uv_set_handler(e->net, &e->handler);
}

static void wake(uv_timer_t *t)
{
}

/* One turn of both; the poll ends after a few milliseconds at the latest. */
static bool turn(void)
{
    static uv_timer_t timer;
    uv_update_time(&loop);
    uv_timer_init(&loop, &timer);
    /* It repeats, because after a delay it fires before the poll, which would then wait for ever. */
    uv_timer_start(&timer, wake, 2, 2);
    uv_run(&loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&timer, NULL);
    uv_run(&loop, UV_RUN_NOWAIT);
    net_uv_deliver(server.net);
    net_uv_deliver(client.net);
    net_uv_flush(server.net);
    net_uv_flush(client.net);
    return true;
}
#define RUN_UNTIL(cond) T_EVENTUALLY(turn() && (cond))

static unsigned free_port(void)
{
    struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t n = sizeof(sa);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&sa, n), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &n), 0);
    close(fd);
    return ntohs(sa.sin_port);
}

static void make_ctx(const char *dir, const char *ca, const struct tls_peer *who,
                     struct tls_ctx **ret)
{
    struct errmsg msg = {""};
    g_autofree char *cert = g_strdup_printf("%s/%s.crt", dir, who->name);
    g_autofree char *key = g_strdup_printf("%s/%s.key", dir, who->name);
    g_autofree char *ca_cert = g_strdup_printf("%s/%s.crt", dir, ca);
    g_autofree char *ca_key = g_strdup_printf("%s/%s.key", dir, ca);
    T_OK_MSG(tls_make_cert(ca_cert, ca_key, who, cert, key, &msg), &msg);
    T_OK_MSG(tls_ctx_create(cert, key, ca_cert, &msg, ret), &msg);
}

static void up(const char *where, struct tls_ctx *st, struct tls_ctx *ct)
{
    struct errmsg msg = {""};
    g_strlcpy(address, where, sizeof(address));
    uv_loop_init(&loop);
    end_init(&server, st);
    end_init(&client, ct);
    T_OK_MSG(net_uv_bind(server.net, address, &msg), &msg);
    T_OK_MSG(net_uv_listen(server.net, &msg), &msg);
}

static void up_tls(void)
{
    struct errmsg msg = {""};
    const char *dir = tls_dir = t_tmpdir();
    const struct tls_peer node = {.role = ROLE_NODE, .node = 1, .name = "n1"};
    const struct tls_peer user = {.role = ROLE_CLIENT, .read_only = true, .name = "u"};
    T_OK_MSG(tls_make_ca(77, t_path(dir, "ca.crt"), t_path(dir, "ca.key"), &msg), &msg);
    make_ctx(dir, "ca", &node, &server_tls);
    make_ctx(dir, "ca", &user, &client_tls);
    g_autofree char *where = g_strdup_printf("127.0.0.1:%u", free_port());
    up(where, server_tls, client_tls);
}

static void connect_both(void)
{
    struct net *n = net_uv_net(client.net);
    client.busy = server.busy = true;
    struct net_conn *c = n->ops->dial(n, address, &client);
    client.busy = server.busy = false;
    assert_non_null(c);
    RUN_UNTIL(client.opened && server.opened);
    assert_ptr_equal(client.conn, c);
    assert_ptr_equal(c->user, &client);
}

static void down(void)
{
    net_uv_destroy(client.net);
    net_uv_destroy(server.net);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    tls_ctx_destroy(TAKE(server_tls));
    tls_ctx_destroy(TAKE(client_tls));
}

/* A frame whose body the receiver can check. */
static int send_frame(struct end *from, uint64_t id, size_t n)
{
    struct enc CLEANUP(enc_finish) e = {0};
    uint8_t *body = g_malloc(n + 1);
    for (size_t i = 0; i < n; i++)
        body[i] = (uint8_t)(id + i);
    size_t at = frame_begin(&e);
    enc_raw(&e, body, n);
    frame_end(&e, at, from == &server ? MSG_raft_batch : MSG_status, id);
    g_free(body);
    from->busy = true;
    int err = from->conn->net->ops->send(from->conn, enc_view(&e));
    from->busy = false;
    return err;
}

static void close_conn(struct end *e)
{
    e->busy = true;
    e->conn->net->ops->close(e->conn);
    e->busy = false;
}
