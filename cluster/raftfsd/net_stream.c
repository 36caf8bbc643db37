/* SPDX-License-Identifier: Apache-2.0 */
/* One connection's bytes: TLS or plain socket below, frames above. */
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include "cluster/base/limits.h"
#include "cluster/base/msg.h"
#include "cluster/base/net/tcp_stall.h"
#include "cluster/base/proto/client_cert.h"
#include "cluster/raftfsd/link_thread.h"

#define QUEUE_BYTES_MIN KIB(4)
/* An empty buffer larger than this is given back. */
#define QUEUE_BYTES_KEEP KIB(64)
/* So many reads throw away input at a goodbye: closing with unread input would reset the
 * connection, and the peer might lose our last words. */
#define GOODBYE_READS 16

/* --- buffers ---------------------------------------------------------------------------------- */

/* Room for n more bytes behind the others. */
uint8_t *queue_room(struct queue *q, size_t n)
{
    if (q->head + q->n + n > q->cap) {
        if (q->head > 0)
            memmove(q->p, q->p + q->head, q->n);
        q->head = 0;
        /* A queue that stays nearly full would else be moved again for each frame. */
        if (q->n + n > q->cap || q->n > q->cap / 2) {
            q->cap = MAX(MAX(q->cap * 2, q->n + n), QUEUE_BYTES_MIN);
            q->p = g_realloc(q->p, q->cap);
        }
    }
    return q->p + q->head + q->n;
}

void queue_push(struct queue *q, const void *p, size_t n)
{
    memcpy(queue_room(q, n), p, n);
    q->n += n;
}

void queue_finish(struct queue *q)
{
    g_free(q->p);
    *q = (struct queue){0};
}

struct buf *queue_detach(struct queue *q)
{
    struct buf *memory = buf_take(q->p, q->cap);
    *q = (struct queue){0};
    return memory;
}

void queue_pop(struct queue *q, size_t n)
{
    q->head += n;
    q->n -= n;
    if (q->n > 0)
        return;
    q->head = 0;
    if (q->cap > QUEUE_BYTES_KEEP)
        queue_finish(q);
}

/* --- below: TLS or the plain socket, with the same answers ------------------------------------ */

static int64_t plain_result(ssize_t n)
{
    if (n >= 0)
        return n;
    return errno == EAGAIN || errno == EINTR ? -ERR_BUSY : -ERR_CLOSED;
}

/* Bytes; 0: the peer has closed; -ERR_BUSY: nothing is there; or why it broke. */
static int64_t low_read(struct uv_conn *c, void *p, size_t n)
{
    return c->tls ? tls_read(c->tls, p, n) : plain_result(recv(c->fd, p, n, 0));
}

static int64_t low_write(struct uv_conn *c, const void *p, size_t n)
{
    return c->tls ? tls_write(c->tls, p, n) : plain_result(send(c->fd, p, n, MSG_NOSIGNAL));
}

static void note_want(struct uv_conn *c)
{
    c->want_write |= c->tls && tls_want(c->tls) == POLLOUT;
}

void stream_refused(struct uv_conn *c, int err)
{
    if (err == -ERR_TLS) {
        const char *why = tls_reason(c->tls);
        const char *way = c->dialed ? "to" : "from";
        /* Two limits: a port scan must not hide a certificate that somebody has to renew. */
        if (strstr(why, "certificate"))
            log_limited(LOG_WARN, "certificate", "drop %s=\"%s\" why=\"%s\"", way, c->text, why);
        else
            log_limited(LOG_WARN, "handshake", "drop %s=\"%s\" why=\"%s\"", way, c->text, why);
    } else if (err == -ERR_INVALID) {
        log_limited(LOG_WARN, "bad frame", "drop %s=\"%s\" why=\"malformed frame\"",
                    c->dialed ? "to" : "from", c->text);
    }
    conn_die(c, err);
}

/* --- handshake -------------------------------------------------------------------------------- */

bool stream_is_abandoned(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) > 0;
}

/* An IPv4 address gives the same number when a listener for both families maps it into IPv6. */
static uint64_t machine_of(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } a = {.v6 = {0}};
    socklen_t n = sizeof(a);
    uint64_t halves[2];
    if (getpeername(fd, &a.any, &n) < 0)
        return 0;
    if (a.any.sa_family == AF_INET)
        return a.v4.sin_addr.s_addr;
    memcpy(halves, &a.v6.sin6_addr, sizeof(halves));
    return IN6_IS_ADDR_V4MAPPED(&a.v6.sin6_addr) ? a.v6.sin6_addr.s6_addr32[3]
                                                 : halves[0] * 31 + halves[1];
}

void stream_handshake(struct uv_conn *c)
{
    struct tls_peer who;
    c->want_write = false;
    int err = tls_handshake(c->tls);
    if (err == -ERR_BUSY) {
        note_want(c);
        return;
    }
    if (err == 0)
        err = tls_peer(c->tls, &who);
    if (err == 0 && !c->dialed && who.role == ROLE_NODE && stream_is_abandoned(c->fd))
        err = -ERR_CLOSED; /* its hello must not replace a link */
    if (err < 0) {
        stream_refused(c, err);
        return;
    }
    size_t at = strlen(c->text);
    g_snprintf(c->text + at, sizeof(c->text) - at, " (%s)", who.name);
    CLEANUP(arena_finish) struct arena a = {0};
    const struct client_cert cert = client_cert_of(&a, &who, tls_peer_ends(c->tls));
    const struct net_peer peer = {
        .role = who.role,
        .node = who.node,
        .read_only = who.read_only,
        .key = who.key,
        .guest = tls_guest_rights(&who),
        .text = c->text,
        .cert = &cert,
        .machine = machine_of(c->fd),
        .is_remote = socket_is_remote(c->fd),
    };
    conn_opened(c, &peer);
}

/* --- in --------------------------------------------------------------------------------------- */

void stream_deliver(struct uv_conn *c, const struct frame *frame, struct buf *memory)
{
    struct net_uv *n = c->net;
    c->carries_raft |= frame->type == MSG_raft_batch;
    net_loan_count_frame(c, FRAME_HEAD + frame->body.n);
    n->active = true;
    c->conn.frame = memory;
    if (n->handler)
        n->handler->on_frame(n->handler->ctx, &c->conn, frame->type, frame->id, frame->body);
    c->conn.frame = NULL;
}

/* Hands over the whole frames at the start of `in` and returns their length. The rest is the
 * beginning of a frame, or belongs to a connection that is not open any more. `memory` holds `in`, or is NULL. */
static size_t take_frames(struct uv_conn *c, struct bytes in, struct buf *memory)
{
    size_t used = 0;
    while (c->stage == STAGE_OPEN) {
        struct frame frame;
        size_t wanted;
        int err = frame_parse(bytes_of(in.p + used, in.n - used), &frame, &wanted);
        if (err == -ERR_BUSY) {
            c->in_wanted = wanted;
            break;
        }
        if (err < 0) {
            stream_refused(c, err);
            break;
        }
        used += wanted;
        if (c->watched)
            conn_unwatch(c);
        stream_deliver(c, &frame, memory);
    }
    return used;
}

static void take_queued(struct uv_conn *c)
{
    const struct bytes in = bytes_of(c->in.p + c->in.head, c->in.n);
    if (in.n < c->in_wanted)
        return;
    if (c->in_wanted < LARGE) {
        queue_pop(&c->in, take_frames(c, in, NULL));
        return;
    }
    CLEANUP(buf_unref) struct buf *memory = queue_detach(&c->in);
    const size_t used = take_frames(c, in, memory);
    if (used < in.n && c->stage == STAGE_OPEN)
        queue_push(&c->in, in.p + used, in.n - used);
}

/* In the usual case whole frames are used where they were read and nothing is kept. */
static void take_input(struct uv_conn *c, const uint8_t *p, size_t n)
{
    if (c->in.n == 0) {
        size_t used = take_frames(c, bytes_of(p, n), NULL);
        if (used < n && c->stage == STAGE_OPEN)
            queue_push(&c->in, p + used, n - used);
        return;
    }
    queue_push(&c->in, p, n);
    take_queued(c);
}

/* What is missing of a large frame that has begun. It is read to where it will stay. */
static size_t large_rest(const struct uv_conn *c)
{
    size_t rest = c->in.n > 0 && c->in_wanted > c->in.n ? c->in_wanted - c->in.n : 0;
    return c->in_wanted >= LARGE ? rest : 0;
}

void stream_read(struct uv_conn *c)
{
    size_t budget = READ_BUDGET;
    while (c->stage == STAGE_OPEN && budget > 0) {
        size_t rest = large_rest(c), want = MIN(budget, rest ? rest : SCRATCH_BYTES);
        int64_t got = low_read(c, rest ? queue_room(&c->in, rest) : c->net->scratch, want);
        if (got == -ERR_BUSY) {
            note_want(c);
            return;
        }
        if (got <= 0) {
            stream_refused(c, got == 0 ? -ERR_CLOSED : (int)got);
            return;
        }
        budget -= (size_t)got;
        if (rest) {
            c->in.n += (size_t)got;
            take_queued(c);
        } else {
            take_input(c, c->net->scratch, (size_t)got);
        }
        /* If there is more, the socket has it, and the poll tells. */
        if (c->tls ? !tls_pending(c->tls) : (size_t)got < want)
            return;
    }
    stream_read_later(c);
}

void stream_read_later(struct uv_conn *c)
{
    if (c->stage == STAGE_OPEN && c->tls && !c->is_more) {
        c->is_more = true;
        g_queue_push_tail_link(&c->net->more, &c->more_link);
    }
}

/* --- out -------------------------------------------------------------------------------------- */

/* As much as the socket takes now; returns the rest. */
static struct bytes write_through(struct uv_conn *c, struct bytes b)
{
    int64_t put = 0;
    while (b.n > 0 && (put = low_write(c, b.p, b.n)) >= 0)
        b = bytes_of(b.p + put, b.n - (size_t)put);
    if (put < 0 && put != -ERR_BUSY)
        stream_refused(c, (int)put);
    return b;
}

size_t stream_queued(const struct net_conn *conn)
{
    const struct uv_conn *c = (const struct uv_conn *)conn;
    return c->loan ? c->loan->unsent : c->out.n;
}

struct net_traffic stream_traffic(struct net_conn *conn)
{
    struct uv_conn *c = (struct uv_conn *)conn;
    if (c->stage == STAGE_OPEN && !c->has_interface) {
        c->interface = interface_of(c->fd);
        c->has_interface = true;
    }
    return interface_traffic(&c->interface);
}

struct net_backlog stream_backlog(const struct net_conn *conn)
{
    const struct uv_conn *c = (const struct uv_conn *)conn;
    return c->stage == STAGE_OPEN ? tcp_backlog(c->fd, stream_queued(conn))
                                  : (struct net_backlog){0};
}

int stream_send(struct net_conn *conn, struct bytes frame)
{
    struct uv_conn *c = uv_conn_of(conn);
    if (c->stage != STAGE_OPEN)
        return -ERR_CLOSED;
    if (stream_queued(conn) + frame.n > CONN_OUT_BYTES_MAX)
        return -ERR_BUSY;
    net_loan_count_frame(c, frame.n);
    if (!c->loan && frame.n >= LARGE && c->out.n == 0)
        frame = write_through(c, frame);
    if (c->stage != STAGE_OPEN)
        return -ERR_CLOSED;
    if (frame.n == 0)
        return 0;
    if (c->loan)
        net_loan_send(c->loan, frame);
    else
        queue_push(&c->out, frame.p, frame.n);
    if (!c->is_dirty && !c->want_write) {
        c->is_dirty = true;
        g_queue_push_tail_link(&c->net->dirty, &c->dirty_link);
    }
    return 0;
}

int stream_hand_over(struct net_conn *conn, struct enc *frame)
{
    struct uv_conn *c = uv_conn_of(conn);
    if (c->stage != STAGE_OPEN || !c->loan || frame->n < MAX(LARGE, frame->cap / 2) ||
        stream_queued(conn) + frame->n > CONN_OUT_BYTES_MAX)
        return stream_send(conn, enc_view(frame));
    net_loan_count_frame(c, frame->n);
    net_loan_hand_over(c->loan, frame);
    return 0;
}

void stream_flush(struct uv_conn *c)
{
    if (c->loan) {
        net_loan_flush(c->loan);
        return;
    }
    c->want_write = false;
    while (c->out.n > 0) {
        int64_t put = low_write(c, c->out.p + c->out.head, c->out.n);
        if (put == -ERR_BUSY) {
            /* TLS 1.3 writes never wait for input. */
            c->want_write = true;
            return;
        }
        if (put < 0) {
            stream_refused(c, (int)put);
            return;
        }
        queue_pop(&c->out, (size_t)put);
    }
}

void stream_goodbye(struct uv_conn *c)
{
    if (c->loan) {
        c->loan->owes_goodbye = true;
        return;
    }
    stream_flush(c);
    if (c->fd < 0)
        return;
    if (c->tls)
        tls_shutdown(c->tls);
    (void)shutdown(c->fd, SHUT_WR);
    /* Not into scratch: the handler may be looking at a frame there. */
    uint8_t waste[KIB(8)];
    for (int i = 0; i < GOODBYE_READS; i++)
        if (recv(c->fd, waste, sizeof(waste), MSG_DONTWAIT) <= 0)
            break;
}

void stream_finish(struct uv_conn *c)
{
    tls_conn_destroy(c->tls);
    queue_finish(&c->in);
    queue_finish(&c->out);
}
