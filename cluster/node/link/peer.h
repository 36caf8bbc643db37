/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer.h - the other members: one link to each, kept up.
 *
 * Dialing: of two members the one with the lower id dials, again and again with a growing pause. So
 * there is one link, without a race of two. A newer link replaces the older one, because the other
 * side may have gone without a word. For a snapshot the leader dials a second one (HELLO_BULK,
 * snapshot.h). If the network between the two is broken, both go through a third node (reroute.h).
 *
 * Members: those that the configuration file names, and those that were added since (records,
 * membership.h). A record's address is the newer one, as a rule. But if all machines get new
 * addresses at once, only the files can tell. So each dial that fails makes the next one try the
 * other address. A member that was down when this node was added does not know of this node yet,
 * and never dials it. So a node also dials a member with a lower id if it has had no link to that
 * member for MISSED_MS. The member takes it as a guest: its certificate says that it belongs to the
 * cluster, so its messages are heard (raft.h, raft_step), and the member learns of it by them. A
 * guest is not dialed, listed, or remembered.
 *
 * Identity: a hello must name this cluster, the node that the certificate names, and the
 * incarnation under which that node was first met. The cluster's log says which one that is
 * (met.h); before it does, this node's own file counts (incarnations.h). A data directory that was
 * made anew under an old id has forgotten its votes, so its node must not be heard.
 *
 * A copy of a data directory must not run beside the first one either: both would vote. While a
 * member is heard, a process under its id that was started later is refused. That process ends once
 * it has been refused for longer than a link of an earlier process can seem alive.
 *
 * Raft messages of all groups share frames (outbox.h). They are dropped if there is no link or its
 * queue is full: the core repeats them.
 */
#pragma once

#include "cluster/base/net/slowness.h"
#include "cluster/node/link/congestion.h"
#include "cluster/node/link/meter.h"
#include "cluster/node/link/outbox.h"
#include "cluster/node/link/report.h"
#include "cluster/node/link/reroute.h"

/* A member's time of day (clocks.h). */
struct peer_clock {
    uint64_t link;     /* token of the connection that it was asked over */
    uint64_t asked_at; /* tick */
    uint64_t told_at;  /* tick; 0: never */
    int64_t distance;  /* from our monotonic clock */
};

/* What a member and this node make of each other's data directory (member/admission.h). */
struct peer_admission {
    bool accepts_us; /* It has sent more than a hello and a status, which a refusal has, too. */
    bool refuses_us; /* Since the last such frame, it has refused our incarnation. */
    bool refused;    /* Since the last such frame, we have refused its incarnation. */
};

struct peer {
    uint32_t id;
    const char *address;  /* "" for a guest */
    bool by_file;         /* dial it where the configuration file says (peer_where) */
    uint64_t incarnation; /* 0: not met yet */
    uint64_t started;     /* start time of its process that is linked, or was last */
    struct conn *link;    /* greeted, HELLO_MAIN */
    struct conn *dialing; /* ours, not greeted yet */
    uint64_t retry_at;    /* tick */
    uint64_t missed_at;   /* tick since which there is no link */
    unsigned failures;    /* dials that failed in a row */
    uint64_t heard_at;    /* tick of the last frame on any link; 0: never */
    bool reported;        /* its absence was logged */
    /* The newest feature level that all clients of this peer speak, as it told us, and that all of
     * ours speak, as we told it; both on this link, 0: not yet (level_raise.c). */
    unsigned clients_speak, told_clients_speak;
    struct slowness slowness; /* of our dials */
    unsigned share;       /* as it told us (replica/pace.h), */
    uint64_t share_until; /* good until this tick */
    struct peer_admission admission;
    struct peer_clock clock;
    struct peer_reroute path;
    struct congestion congestion;
    struct link_meter meter;
    struct report report;
    uint64_t reads_work_until; /* tick; it has answered a probe (replica/read_hang.h) */
    struct outbox outbox; /* the messages that wait for it */
};

/* Makes a peer for each member that the config names, but for this node. -ERR_CONFIG. */
NODISCARD int peers_init(struct node *n, struct errmsg *msg);
/* The id of the i-th of all n_peers + 1 members, this node included, in the order of ids, and its
 * address. */
uint32_t peer_nth(const struct node *n, unsigned i, const char **ret_address);
/* The node has become a member, or has another address. -ERR_CONFIG: there are NODES_MAX
 * members. */
NODISCARD int peer_add(struct node *n, uint32_t id, const char *address);
/* The node was removed from the cluster. Ends its links, and the connections that were opened as a
 * client with its certificate. That certificate opens nothing any more (peer_greet). */
void peer_remove(struct node *n, uint32_t id);
/* The cluster's log says under which incarnation the node was first met: ends links to another one,
 * and saves the incarnation if the node is a member. */
void peer_met(struct node *n, uint32_t id, uint64_t incarnation);
struct peer *peer_find(struct node *n, uint32_t id); /* a member, no guest */
void peers_tick(struct node *n);
const char *peer_where(const struct node *n, const struct peer *p); /* to dial it now */
/* In the configuration file if by_file and it is there, else in its record. */
const char *peer_address(const struct node *n, const struct peer *p, bool by_file);

/* A hello arrived on c: 0 and c is greeted, or an error with text for both sides. */
NODISCARD int peer_greet(struct conn *c, const struct msg_hello *hello, struct errmsg *msg);
/* c was dialed for its peer, and has reached the node `found`: -ERR_WRONG_CLUSTER with text. */
int peer_mistaken(const struct conn *c, uint32_t found, struct errmsg *msg);
/* The dialer uses c, which has c->replaces, so c becomes the link. False: another one has come meanwhile,
 * and c is closed. */
bool peer_confirm(struct conn *c);
void peer_closed(struct conn *c);
/* A member sent a status that answers no request: it refuses this node (ERR_REMOVED, ERR_LOCKED,
 * ERR_WRONG_CLUSTER), or complains, and has logged why. */
void peer_told(struct conn *c, struct bytes status);

void peer_send_raft(struct node *n, uint32_t gid, const struct raft_msg *m);
/* Are this node and the nodes that it is linked to more than half of the voters? In a joint
 * configuration: of both sets? */
bool peers_reach_majority(const struct node *n, const struct raft_conf *conf);
/* The number of voters, without this node, that were not heard for an election time-out. */
unsigned peers_silent(const struct node *n, const struct raft_conf *conf);
/* There has been no link to this member for an election time-out. */
bool peer_is_away(const struct node *n, uint32_t id);
/* For how long this leader has not heard the member. The core counts anew in each term, so by its
 * count alone a node that died before this term would look alive. */
uint64_t peer_silent_ms(const struct node *n, const struct raft_progress_view *v);
