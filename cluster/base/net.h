/* SPDX-License-Identifier: Apache-2.0 */
/*
 * net.h - framed connections behind an interface: TLS over TCP or a Unix socket in the daemon, a
 * faulty network in the simulator.
 *
 * The implementation does sockets, TLS, framing and hellos' transport identity; the node sees whole
 * frames (msg.h) from a peer whose certificate was verified. A frame that was sent may be lost
 * together with the connection; on one connection frames keep their order. send copies or takes what
 * it needs before it returns and never blocks: over the queue's bound it returns -ERR_BUSY and the
 * frame is not sent. Callbacks run on the node's thread, never from inside a call to send.
 *
 * Ownership: a conn belongs to the net; the handler may use it from on_open until on_close returns.
 */
#pragma once

#include "cluster/base/buf.h"
#include "cluster/base/codec.h"
#include "cluster/base/id_ranges.h"

/* A guest is a client of files, not of keys: a node carries out what its mount asks for. */
enum role { ROLE_NONE, ROLE_NODE, ROLE_CLIENT, ROLE_ADMIN, ROLE_GUEST };

/* What a guest may use. */
struct guest_rights {
    const char *directory; /* absolute path; "/": all files */
    bool one_user;         /* all is done as uid and gid, and checked as such */
    uint32_t uid, gid;
    bool read_only;
    bool privileged; /* may make setuid programs, devices and the like (fs/guest/privilege.c) */
    /* Of a workstation, else empty: these callers act as themselves, and all others as uid and gid. */
    struct id_ranges uids, gids;
};

/* Who is at the other end: from its certificate, or (Unix socket, mode 0600) its owner's trust:
 * there role is the one its hello claims. */
struct net_peer {
    enum role role;
    uint32_t node; /* for ROLE_NODE */
    bool read_only;
    uint64_t key;              /* of the certificate (tls.h); 0: there is none */
    struct guest_rights guest; /* for ROLE_GUEST; borrowed for the call of on_open */
    const char *text;          /* address and name, for messages */
    const struct client_cert *cert; /* msg.h; borrowed for the call of on_open; may be NULL */
    uint64_t machine;               /* a hash of its IP address; 0: unknown */
    bool is_remote;                 /* on another machine, as far as the addresses tell */
};

/* How far the bytes of a connection have come. TLS's own bytes may be counted, too. */
struct net_backlog {
    size_t unsent;            /* wait in this machine */
    size_t unacked;           /* these, and those that the other machine has not acknowledged yet */
    uint64_t acked, received; /* since it was opened, with parts of frames */
    uint32_t round_trip_us; /* the least of the last minutes */
    /* Segments with data that were sent since it was opened, and the retransmissions among them. Both wrap. A
     * retransmission that turns out to have been needless is subtracted again. */
    uint32_t segments, retransmitted;
};

/* The bytes that a network interface has carried, for all programs of the machine. */
struct net_traffic {
    uint64_t sent, received;
};

struct net_conn;

struct net_handler {
    void (*on_open)(void *ctx, struct net_conn *c, const struct net_peer *peer, bool dialed);
    /* body is borrowed for the call, but see net_conn.frame; frames are valid (magic, checksums, bounds). */
    void (*on_frame)(void *ctx, struct net_conn *c, unsigned type, uint64_t id, struct bytes body);
    void (*on_close)(void *ctx, struct net_conn *c, int err);
    void *ctx;
};

struct net;
struct net_ops {
    /* Connects to a node; on_open comes later, or on_close if it fails. user is net_conn's. */
    struct net_conn *(*dial)(struct net *n, const char *address, void *user);
    /* One encoded frame (header and body). */
    int (*send)(struct net_conn *c, struct bytes frame);
    /* The same, but it may take the memory of `frame`, which is empty then. A net may leave it NULL. */
    int (*hand_over)(struct net_conn *c, struct enc *frame);
    size_t (*queued)(const struct net_conn *c);
    /* Costs system calls. All is 0 unless it is an open TCP connection. A net may leave it NULL. */
    struct net_backlog (*backlog)(const struct net_conn *c);
    /* Of the interface that c uses; 0 if that is not known. Costs system calls. May be NULL. */
    struct net_traffic (*traffic)(struct net_conn *c);
    /* Sends at most so many bytes a second from now on; 0: no limit. Costs a system call. May be NULL. */
    void (*limit_rate)(struct net_conn *c, uint32_t rate);
    void (*close)(struct net_conn *c); /* on_close follows later with -ERR_CANCELED */

    /* For detours (detour.h). A net without them leaves all three NULL. */
    /* The other machine acknowledges nothing, or does not answer the dial. A process that is slow or
     * stopped does not cause that. */
    bool (*stalled)(const struct net_conn *c);
    /* As dial, but first sends the frame `request` to the node at `address`, which is to forward the
     * connection. on_open tells of the node behind it. */
    struct net_conn *(*dial_via)(struct net *n, const char *address, struct bytes request,
                                 void *user);
    /* From the on_frame of such a request: joins c to a new TCP connection to `address`. No more frames
     * come or can be sent. on_close follows when either side ends, or if the dial fails. */
    void (*forward)(struct net_conn *c, const char *address);
};
struct net {
    const struct net_ops *ops;
    uint64_t forwarded_bytes;
};
struct net_conn {
    struct net *net;
    void *user; /* the handler's */
    /* During on_frame: NULL, or memory that holds the frame. The handler may overwrite the frame's header, and keep
     * a reference. */
    struct buf *frame;
};
