/* SPDX-License-Identifier: Apache-2.0 */
/* Connections through a third node (base/net/detour.h): the dialer's end, and the copying in the middle. */
#include <errno.h>
#include "cluster/base/clock.h"
#include "cluster/base/net/detour.h"
#include "cluster/base/net/tcp_stall.h"
#include "cluster/raftfsd/net_impl.h"

static bool would_block(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR);
}

/* A Unix socket has no TLS, and trusts whoever connects: it must never be a part of a detour. */
static struct uv_conn *dial_tcp(struct net *net, const char *address, void *user)
{
    struct addr addr;
    struct errmsg msg;
    if (addr_parse(address, &msg, &addr) < 0 || addr.local)
        return NULL;
    return uv_conn_of(dial_start(net, address, user));
}

/* --- the dialer ------------------------------------------------------------------------------- */

bool detour_stalled(const struct net_conn *conn)
{
    const struct uv_conn *c = (const struct uv_conn *)conn;
    if (c->stage == STAGE_CONNECT &&
        (c->next_sock < c->n_socks || clock_mono_ms() - c->connect_ms < TCP_CONNECT_MS))
        return false;
    return c->fd >= 0 && (tcp_is_stalled(c->fd) || (c->watched && tcp_has_lost_probe(c->fd)));
}

struct net_conn *detour_dial(struct net *net, const char *address, struct bytes request, void *user)
{
    struct uv_conn *c = dial_tcp(net, address, user);
    if (!c)
        return NULL;
    c->request = buf_copy(request);
    return &c->conn;
}

void detour_send_request(struct uv_conn *c)
{
    struct bytes request = buf_bytes(c->request);
    /* A new socket has room for it. */
    bool sent = tls_write(c->tls, request.p, request.n) == (int64_t)request.n;
    buf_unref(TAKE(c->request));
    tls_conn_destroy(TAKE(c->tls));
    if (sent)
        conn_set_stage(c, STAGE_DETOUR);
    else
        conn_die(c, -ERR_CLOSED);
}

void detour_read_answer(struct uv_conn *c)
{
    uint8_t answer = 0;
    if (would_block(recv(c->fd, &answer, 1, 0)))
        return;
    if (answer == DETOUR_GO_AHEAD)
        conn_ready(c, false);
    else
        conn_die(c, -ERR_CLOSED);
}

/* --- the third node --------------------------------------------------------------------------- */

/* c keeps its TLS state, but only for the certificate, whose authority may be withdrawn. */
void forward_start(struct net_conn *conn, const char *address)
{
    struct uv_conn *c = uv_conn_of(conn);
    if (c->loan) { /* the request was not its first frame */
        conn_die(c, -ERR_INVALID);
        return;
    }
    ASSERT(c->stage == STAGE_OPEN && c->out.n == 0);
    struct uv_conn *onward = dial_tcp(conn->net, address, NULL);
    if (onward)
        onward->onward = true;
    if (!onward || onward->stage == STAGE_DEAD) {
        conn_die(c, -ERR_UNREACHABLE);
        return;
    }
    c->partner = onward;
    onward->partner = c;
    conn_set_stage(c, STAGE_FORWARD);
    conn_poll(c);
}

void forward_connected(struct uv_conn *onward)
{
    const uint8_t answer = DETOUR_GO_AHEAD;
    conn_set_stage(onward, STAGE_FORWARD);
    if (send(onward->partner->fd, &answer, 1, MSG_NOSIGNAL) == 1)
        conn_poll(onward->partner);
    else
        conn_die(onward, -ERR_CLOSED);
}

bool forward_may_read(const struct uv_conn *c)
{
    return c->partner->stage == STAGE_FORWARD && !c->partner->want_write;
}

/* Bytes leave the one socket only once the other has taken them. So nothing is buffered here, and TCP
 * slows the sender down to the receiver's pace. False: the connection has ended. */
static bool copy(struct uv_conn *from)
{
    struct net_uv *n = from->net;
    for (size_t done = 0; done < READ_BUDGET && forward_may_read(from); done += SCRATCH_BYTES) {
        ssize_t got = recv(from->fd, n->scratch, SCRATCH_BYTES, MSG_PEEK);
        if (got <= 0)
            return would_block(got);
        ssize_t put = send(from->partner->fd, n->scratch, (size_t)got, MSG_NOSIGNAL);
        from->partner->want_write = put < got;
        if (put < 0)
            return would_block(put);
        n->net.forwarded_bytes += (uint64_t)put;
        if (recv(from->fd, n->scratch, (size_t)put, MSG_TRUNC) != put)
            return false;
    }
    return true;
}

void forward_copy(struct uv_conn *c, int status, int events)
{
    if (events & UV_WRITABLE)
        c->want_write = false;
    if (copy(c) && status >= 0)
        conn_poll(c->partner);
    else
        conn_die(c, -ERR_CLOSED);
}
