/* SPDX-License-Identifier: Apache-2.0 */
/*
 * conn.h - one connection: hello, identity, and answers to it.
 *
 * Life: a connection is made when this node dials a peer or accepts a connection. It is greeted
 * once the other side's hello is accepted (the dialer says hello first), closing after conn_close,
 * and freed in the net's on_close. Before it is greeted only a hello, or the refusal of ours, is
 * read; while it is closing, nothing is. Other files keep its token, which is never reused, and
 * find it with conn_find.
 *
 * Rights: the certificate's role decides (net_peer). A hello with node != 0 makes the connection a
 * member's link, if the certificate confirms that node. Raft messages and snapshots are taken from
 * such links only. A guest may ask for files, which others serve, and for the nodes' addresses. A Unix
 * socket has no certificate (ROLE_NONE): its owner is trusted, as a member if the hello names one, else as an
 * administrator.
 */
#pragma once

#include "cluster/node/impl.h"

struct conn {
    struct node *node;
    struct net_conn *net; /* NULL until dial has returned */
    uint64_t token;
    enum role role;
    uint32_t cert_node; /* ROLE_NODE: the node its certificate names */
    bool read_only;
    uint64_t key;              /* of its certificate, or 0 */
    struct guest_rights guest; /* ROLE_GUEST; the directory is the conn's */
    unsigned level;            /* the newest feature level (base/level.h) that both ends speak */
    char text[120];            /* for messages */
    bool dialed, said_hello, greeted, closing;
    bool is_too_old;     /* its hello was refused for that (member/level.h) */
    bool self;           /* no net: frames go to asks_to_self */
    uint8_t purpose;     /* enum hello_purpose */
    bool read_anywhere;  /* a client that asks any node for its reads */
    bool monitors;       /* a client whose requests are no load: a status page */
    struct peer *peer;   /* the member at the other end (dialed: as expected); NULL: a client */
    uint64_t opened_at;  /* tick */
    uint64_t serial;     /* of a member's hello, higher in each that its process sends; 0: not told */
    uint64_t replaces;   /* token of the link that stays until peer_confirm; else 0 */
    unsigned n_requests; /* waiting here for an answer */
    GList *link;         /* in node.conn_list */
    uint64_t machine;    /* net_peer */
    bool is_remote;      /* net_peer */
    uint64_t sent;       /* bytes of all frames */
    uint64_t told_life, told_count; /* of a member's link: the last LIFE (member/lives.h) */
    uint64_t sent_seen, unsent_seen; /* of a client, when link/meter.c last looked */

    /* Detours (reroute.h, forward.h). A probe and a forwarded connection are never greeted. */
    uint32_t via;       /* the third node that it goes through; 0: none, or not told */
    char *via_name;     /* of a client that has told so; owned */
    uint64_t pinged_at; /* tick at which it did so last */
    bool probe;
    uint32_t forwarded_to; /* this node is the third one */
};

void conns_init(struct node *n);   /* also fills node.handler */
void conns_finish(struct node *n); /* frees all; the net is not told */
void conns_tick(struct node *n);   /* ends connections without a hello */

/* NULL: the net could not even try. A dial that fails later ends in on_close. It takes the same path
 * as the peer's link. */
struct conn *conn_dial(struct node *n, struct peer *p, enum hello_purpose purpose);
/* The same for a new link through `via` (0: directly). started: see DETOUR_OPEN. */
struct conn *conn_dial_via(struct node *n, struct peer *p, uint32_t via, uint64_t started);
struct conn *conn_dial_probe(struct node *n, struct peer *p, const char *address);
bool conn_is_stalled(const struct conn *c);             /* see net.h */
struct net_backlog conn_backlog(const struct conn *c);  /* see net.h */
struct conn *conn_find(struct node *n, uint64_t token); /* NULL: gone, closing or not greeted */

/* The node's connection with itself, which looks like a member's link (ask.h). */
struct conn *conn_to_self(struct node *n);

/* -ERR_BUSY: the queue is full, the frame is not sent. -ERR_CLOSED. */
int conn_send(struct conn *c, struct bytes frame);
/* The same, but it may take the memory of `frame`, which is empty then. */
int conn_hand_over(struct conn *c, struct enc *frame);
/* An answer that does not fit a client's queue ends the connection, or the client would wait for it
 * for ever. A member asks again. Nothing happens if the connection is gone. */
void conn_answer(struct node *n, uint64_t token, struct bytes frame);
void conn_answer_status(struct node *n, uint64_t token, uint64_t id, int err, uint32_t leader,
                        const char *detail);
/* The same; leader leads group gid, as far as is known here. */
void conn_answer_leader(struct node *n, uint64_t token, uint64_t id, int err, uint32_t gid,
                        uint32_t leader, const char *detail);
void conn_close(struct conn *c, enum log_level level, const char *why);

#define CONN_ANSWER(n, token, name, id, m)                                                         \
    do {                                                                                           \
        enc_reset(&(n)->out);                                                                      \
        FRAME(&(n)->out, name, (id), (m));                                                         \
        conn_answer((n), (token), enc_view(&(n)->out));                                            \
    } while (0)
