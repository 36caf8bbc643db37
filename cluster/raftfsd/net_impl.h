/* SPDX-License-Identifier: Apache-2.0 */
/*
 * net_impl.h - shared by net_uv.c (the life of a connection), net_dial.c (going out), net_listen.c
 * (coming in), net_stream.c (bytes and frames), net_detour.c (through a third node) and net_loan.c
 * (on a link thread).
 *
 * Stages of a connection, in order:
 *
 *     RESOLVE    dialed by name: `lookup` asks the resolver, fd is its descriptor
 *     CONNECT    dialed: connect(2) is under way
 *     HANDSHAKE  TLS
 *     DETOUR     dialed through a third node: waits for its go-ahead; then HANDSHAKE again
 *     OPEN       on_open was called
 *     FORWARD    its bytes are copied to and from `partner`, below TLS
 *     DEAD       socket closed; on_close is still to be delivered: by net_uv_deliver, never from
 *                inside a call of the handler's
 *
 * A connection before OPEN is young and has a deadline. Its life_link is in the queue of its stage:
 * young, open or dead. It is freed when it has been delivered as dead, nowhere else, so a pointer
 * to it stays good through any number of callbacks.
 *
 * An open connection may be lent to a link thread (link_thread.h). If it dies meanwhile, it keeps its
 * socket and waits in the queue `dying` until it is back.
 *
 * libuv's handles are allocated on their own, so nothing here has to wait for their closing.
 */
#pragma once

#include "cluster/base/net/addr.h"
#include "cluster/base/buf.h"
#include "cluster/base/log.h"
#include "cluster/base/msg.h"
#include "cluster/base/net/interface.h"
#include "cluster/base/net/name_watch.h"
#include "cluster/base/net/resolve.h"
#include "cluster/base/net/tls.h"
#include "cluster/raftfsd/net_uv.h"

/* At most so many bytes are read from one connection per turn; a test makes it tiny. */
#ifndef READ_BUDGET
#define READ_BUDGET KIB(256)
#endif
/* The one buffer that all connections are read into. */
#define SCRATCH_BYTES KIB(64)
/* From here on a copy costs more than a system call. */
#define LARGE KIB(64)
/* There are up to so many link threads for nodes, and as many for clients. */
#define LINK_THREADS_MAX 4
/* Addresses of one name that are tried in turn. */
#define DIAL_ADDRESSES_MAX 4
#define LISTENERS_MAX      4

enum stage {
    STAGE_RESOLVE,
    STAGE_CONNECT,
    STAGE_HANDSHAKE,
    STAGE_DETOUR,
    STAGE_OPEN,
    STAGE_FORWARD,
    STAGE_DEAD
};

/* Bytes [head, head + n) of p are input not yet used or output not yet sent. */
struct queue {
    uint8_t *p;
    size_t head, n, cap;
};

struct uv_conn {
    struct net_conn conn; /* first */
    struct net_uv *net;
    enum stage stage;
    bool dialed, opened;
    bool want_write;      /* the socket is full, or TLS has to write before it can go on */
    bool is_dirty;        /* in net.dirty: has output that nobody tried to send yet */
    bool is_more;         /* in net.more: its READ_BUDGET ended before its input */
    int fd;               /* -1: none */
    struct tls_conn *tls; /* NULL: a Unix socket */
    uv_poll_t *poll;
    int events; /* polled for */
    int error;  /* DEAD: for on_close */
    bool watched; /* dialed, and no frame has come yet: see conn_ready */
    uint64_t born_ms; /* by net.running_ms */
    struct queue in, out;
    size_t in_wanted;      /* length at which `in` may hold a whole frame */
    struct resolve_request *lookup; /* RESOLVE */
    struct addr_sock socks[DIAL_ADDRESSES_MAX];
    int n_socks, next_sock;
    uint64_t connect_ms;     /* CONNECT: when it began */
    struct buf *request;     /* for the third node, until it is sent */
    struct uv_conn *partner; /* the other half of a forwarded connection; they die together */
    bool onward;             /* the half that this node has dialed; the handler does not know it */
    bool carries_raft;       /* and so heartbeats; the handler closes a client that sends such a frame */
    bool wants_loan;         /* the next net_uv_deliver is to lend it */
    struct net_loan *loan;       /* NULL: the loop does its I/O */
    struct {
        uint64_t since_ms, last_ms;
        size_t bytes;
        uint64_t n_small_since; /* frames after the last large one */
    } large; /* its recent large frames, in both directions */
    bool has_interface; /* it was looked up */
    struct interface interface;
    GList life_link, dirty_link, more_link;
    char text[ADDR_TEXT_MAX + 40]; /* address, and name once known */
};

struct listen_socket {
    struct listener *listener;
    struct addr_sock bound;
    int fd;
    uv_poll_t *poll;
    bool paused;
};

/* One address of net_uv_bind. A name gets a further socket when its first address changes. */
struct listener {
    struct net_uv *net;
    struct listen_socket sockets[NAME_ADDRESSES_MAX];
    unsigned n_sockets;
    struct name_watch *name; /* from net_uv_listen on; may be NULL */
    bool local;
    char *path; /* of a Unix socket; else NULL */
    char address[ADDR_TEXT_MAX];
};

struct net_uv {
    struct net net; /* first */
    uv_loop_t *loop;
    struct tls_ctx *tls;
    const struct net_handler *handler;
    struct listener listeners[LISTENERS_MAX];
    unsigned n_listeners;
    GQueue young, open, dead, dirty, more; /* of struct uv_conn */
    unsigned n_accepted;                   /* accepted connections that are alive */
    uint64_t running_ms, ticked_ms;        /* a clock that omits stalls; real time of its last step */
    bool active;
    uint8_t *scratch;

    struct link_thread *node_threads[LINK_THREADS_MAX], *client_threads[LINK_THREADS_MAX];
    uv_async_t *notify;   /* lets them end the loop's poll */
    GQueue loans;         /* of struct net_loan */
    GQueue dying;         /* of struct uv_conn */
    bool loans_have_more; /* a READ_BUDGET ended before an inbox was empty */
};

static inline struct uv_conn *uv_conn_of(struct net_conn *c)
{
    return container_of(c, struct uv_conn, conn);
}

/* net_uv.c */
struct uv_conn *conn_create(struct net_uv *n, bool dialed, enum stage stage);
void conn_attach(struct uv_conn *c, int fd);    /* fd is the connection's now; not polled yet */
void conn_detach(struct uv_conn *c);            /* closes it again */
void conn_ready(struct uv_conn *c, bool local); /* the socket is connected: TLS, or open */
void conn_opened(struct uv_conn *c, const struct net_peer *peer);
void conn_unwatch(struct uv_conn *c);
void conn_set_stage(struct uv_conn *c, enum stage stage);
void conn_die(struct uv_conn *c, int err);
void conn_poll(struct uv_conn *c); /* tells libuv what is waited for now */

/* net_dial.c */
struct net_conn *dial_start(struct net *net, const char *address, void *user);
void dial_resolved(struct uv_conn *c);  /* RESOLVE: there is an answer */
void dial_connected(struct uv_conn *c); /* CONNECT: the socket has become writable */
void dial_tick(struct uv_conn *c);      /* gives a silent address up, if there is another one */

/* net_detour.c */
bool detour_stalled(const struct net_conn *conn);
struct net_conn *detour_dial(struct net *net, const char *address, struct bytes request,
                             void *user);
void detour_send_request(struct uv_conn *c); /* HANDSHAKE with the third node is done */
void detour_read_answer(struct uv_conn *c);  /* DETOUR: the socket has become readable */
void forward_start(struct net_conn *conn, const char *address);
void forward_connected(struct uv_conn *onward);
void forward_copy(struct uv_conn *c, int status, int events); /* FORWARD: as the poll says */
bool forward_may_read(const struct uv_conn *c);

/* net_listen.c */
void listener_tick(struct listener *l);
void listener_close(struct listener *l);

/* net_loan.c */
void net_loan_count_frame(struct uv_conn *c, size_t bytes); /* OPEN: one is sent or delivered */
bool net_loan_begin(struct uv_conn *c);                     /* false: no thread can be started */
void net_loan_send(struct net_loan *l, struct bytes frame);
void net_loan_hand_over(struct net_loan *l, struct enc *frame);
void net_loan_flush(struct net_loan *l);
void net_loan_recall(struct net_loan *l); /* does not wait: a later net_loans_deliver ends the loan */
void net_loans_recall_quiet(struct net_uv *n, uint64_t now_ms);
void net_loans_deliver(struct net_uv *n);
void net_loans_finish(struct net_uv *n); /* once all connections are dead; waits for the threads */

/* net_stream.c */
uint8_t *queue_room(struct queue *q, size_t n);
void queue_push(struct queue *q, const void *p, size_t n);
void queue_pop(struct queue *q, size_t n);
/* Empties q, and returns the memory that held its bytes. */
struct buf *queue_detach(struct queue *q);
void queue_finish(struct queue *q);
void stream_refused(struct uv_conn *c, int err); /* conn_die, with a log line if the peer is at fault */
/* `memory`: as net_conn.frame. */
void stream_deliver(struct uv_conn *c, const struct frame *frame, struct buf *memory);
int stream_hand_over(struct net_conn *conn, struct enc *frame);
void stream_read_later(struct uv_conn *c); /* in net_uv_deliver, whatever the poll says */
size_t stream_queued(const struct net_conn *conn);
struct net_traffic stream_traffic(struct net_conn *conn);
struct net_backlog stream_backlog(const struct net_conn *conn);
bool stream_is_abandoned(int fd); /* the peer has closed it, whatever is still to be read */
void stream_handshake(struct uv_conn *c);
void stream_read(struct uv_conn *c);
int stream_send(struct net_conn *conn, struct bytes frame);
void stream_flush(struct uv_conn *c);
void stream_goodbye(struct uv_conn *c); /* a last flush and close_notify */
void stream_finish(struct uv_conn *c);
