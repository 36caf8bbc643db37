/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/peer.h"
#include "cluster/base/level.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/link/forward.h"
#include "cluster/node/link/incarnations.h"
#include "cluster/node/member/admission.h"
#include "cluster/node/member/level.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/met.h"
#include "cluster/node/replica/snapshot.h"

/* The pause before the next dial is 20 ms at first, so that nodes that are started together meet at
 * once. It doubles up to 80 ms, and up to as much again is added by chance. That is far less than
 * an election time-out: when nodes are restarted one after the other, a leader meets the one that
 * is back before it misses a majority. A node that is down costs each other node some eight dials a
 * second. */
#define DIAL_PAUSE_TICKS 1u
#define DIAL_DOUBLINGS   2u
/* Longer than the longest pause of the node that should dial. */
#define MISSED_MS 3000
/* A node that could found a cluster must reach all members before it votes (admission.h). It leaves
 * the other side only the time for one dial, so that two dials do not cross at a normal start. */
#define FOUNDER_MISSED_MS 500

/* The index of the peer in n->peers, or the one where it belongs. */
static unsigned place_of(const struct node *n, uint32_t id)
{
    unsigned i = 0;
    while (i < n->n_peers && n->peers[i]->id < id)
        i++;
    return i;
}

struct peer *peer_find(struct node *n, uint32_t id)
{
    unsigned i = place_of(n, id);
    return i < n->n_peers && n->peers[i]->id == id ? n->peers[i] : NULL;
}

static bool is_guest(const struct peer *p)
{
    return p->address[0] == 0;
}

static struct peer *guest_find(const struct node *n, uint32_t id)
{
    for (unsigned i = 0; i < n->n_guests; i++)
        if (n->guests[i]->id == id)
            return n->guests[i];
    return NULL;
}

static struct peer *guest_add(struct node *n, uint32_t id)
{
    struct peer *p = guest_find(n, id);
    if (p || n->n_guests == NODES_MAX)
        return p;
    p = arena_zalloc(&n->memory, sizeof(*p));
    p->id = id;
    p->address = "";
    n->guests[n->n_guests++] = p;
    return p;
}

static void guest_drop(struct node *n, const struct peer *p)
{
    for (unsigned i = 0; i < n->n_guests; i++)
        if (n->guests[i] == p)
            n->guests[i--] = n->guests[--n->n_guests];
}

static void end_links(struct node *n, const struct peer *p, int err, const char *text)
{
    for (GList *l = n->conn_list.head; l; l = l->next) {
        struct conn *c = l->data;
        if (c->peer != p || !c->net)
            continue;
        conn_answer_status(n, c->token, 0, err, 0, text);
        conn_close(c, LOG_INFO, text);
    }
}

/* Ends the client connections that were opened with the node's certificate: by its job service, or
 * by anybody who has its files. */
static void end_as_client(struct node *n, uint32_t id, const char *text)
{
    for (GList *l = n->conn_list.head; l; l = l->next) {
        struct conn *c = l->data;
        if (!c->greeted || c->closing || c->peer || c->role != ROLE_NODE || c->cert_node != id)
            continue;
        conn_answer_status(n, c->token, 0, -ERR_REMOVED, 0, text);
        conn_close(c, LOG_INFO, text);
    }
}

/* The incarnation under which the node was first met; 0: not yet. */
static uint64_t first_met(const struct node *n, uint32_t id)
{
    uint64_t logged = met_logged(n, id);
    return logged ? logged : incarnation_of(n, id);
}

/* A guest that becomes a member keeps its link, unless another incarnation was first met under its
 * id. */
static struct peer *peer_new(struct node *n, uint32_t id)
{
    struct peer *p = guest_find(n, id);
    uint64_t met = first_met(n, id);
    if (!p)
        p = arena_zalloc(&n->memory, sizeof(*p));
    else if (met && p->incarnation != met)
        end_links(n, p, -ERR_WRONG_CLUSTER, "it has another data directory than before");
    else if (p->link)
        met = p->incarnation;
    guest_drop(n, p);
    p->id = id;
    p->incarnation = met;
    p->missed_at = n->now;
    return p;
}

int peer_add(struct node *n, uint32_t id, const char *address)
{
    struct peer *p = peer_find(n, id);
    if (p && strcmp(p->address, address) == 0)
        return 0;
    if (!p) {
        if (n->n_peers + 1 == NODES_MAX)
            return -ERR_CONFIG;
        unsigned at = place_of(n, id);
        memmove(&n->peers[at + 1], &n->peers[at], (n->n_peers - at) * sizeof(n->peers[0]));
        p = n->peers[at] = peer_new(n, id);
        n->n_peers++;
        if (p->link)
            incarnations_save(n);
    }
    p->address = arena_strdup(&n->memory, address);
    p->by_file = false;
    return 0;
}

void peer_met(struct node *n, uint32_t id, uint64_t incarnation)
{
    struct peer *p = peer_find(n, id);
    if (!p)
        p = guest_find(n, id);
    if (!p || p->incarnation == incarnation)
        return;
    if (p->incarnation) {
        node_log(n, LOG_WARN, "node %u first joined with another data directory", id);
        p->admission.refused = p->link != NULL;
        end_links(n, p, -ERR_WRONG_CLUSTER, "it has another data directory than before");
    }
    p->incarnation = incarnation;
    if (!is_guest(p))
        incarnations_save(n);
}

void peer_remove(struct node *n, uint32_t id)
{
    struct peer *p = peer_find(n, id), *guest = guest_find(n, id);
    const char *text = membership_removed_text(&n->scratch, id);
    if (guest) {
        end_links(n, guest, -ERR_REMOVED, text);
        guest_drop(n, guest);
    }
    end_as_client(n, id, text);
    forward_end_node(n, id, text);
    if (!p)
        return;
    unsigned at = place_of(n, id);
    n->n_peers--;
    memmove(&n->peers[at], &n->peers[at + 1], (n->n_peers - at) * sizeof(n->peers[0]));
    end_links(n, p, -ERR_REMOVED, text);
}

static const char *own_address(const struct node *n)
{
    const struct group *g = node_group((struct node *)n, 0);
    const struct kv_node *record = g && g->kv ? kv_node(g->kv, n->config.id) : NULL;
    if (record && record->address[0])
        return record->address;
    for (unsigned i = 0; i < n->config.n_peers; i++)
        if (n->config.peers[i].id == n->config.id)
            return n->config.peers[i].address;
    return ""; /* does not happen: peers_init has checked it */
}

uint32_t peer_nth(const struct node *n, unsigned i, const char **ret_address)
{
    unsigned self = place_of(n, n->config.id);
    ASSERT(i <= n->n_peers);
    if (i == self) {
        *ret_address = own_address(n);
        return n->config.id;
    }
    const struct peer *p = n->peers[i - (i > self)];
    *ret_address = p->address;
    return p->id;
}

int peers_init(struct node *n, struct errmsg *msg)
{
    const struct node_config *cf = &n->config;
    bool self = false;
    for (unsigned i = 0; i < cf->n_peers; i++) {
        const struct node_peer_config *p = &cf->peers[i];
        if (p->id == 0)
            return errmsg_set(msg, -ERR_CONFIG, "a member has node id 0; ids begin at 1");
        if (p->id == cf->id) {
            self = true;
            continue;
        }
        if (peer_find(n, p->id))
            return errmsg_set(msg, -ERR_CONFIG, "node id %u is given to two members", p->id);
        if (peer_add(n, p->id, p->address) < 0)
            return errmsg_set(msg, -ERR_CONFIG, "more than %d members", NODES_MAX);
    }
    if (!self)
        return errmsg_set(msg, -ERR_CONFIG, "this node (id %u) is not among the members", cf->id);
    return 0;
}

const char *peer_address(const struct node *n, const struct peer *p, bool by_file)
{
    for (unsigned i = 0; by_file && i < n->config.n_peers; i++)
        if (n->config.peers[i].id == p->id)
            return n->config.peers[i].address;
    return p->address;
}

const char *peer_where(const struct node *n, const struct peer *p)
{
    return peer_address(n, p, p->by_file);
}

static void dial_later(struct node *n, struct peer *p)
{
    unsigned pause = DIAL_PAUSE_TICKS << MIN(p->failures, DIAL_DOUBLINGS);
    p->retry_at = n->now + pause + rng_below(n->env.rng, pause);
    p->failures++;
}

void peers_tick(struct node *n)
{
    unsigned missed_ms = !n->config.join && admission_is_pending(n) ? FOUNDER_MISSED_MS : MISSED_MS;
    for (unsigned i = 0; i < n->n_peers; i++) {
        struct peer *p = n->peers[i];
        reroute_tick(n, p);
        congestion_tick(n, p);
        bool ours = p->id > n->config.id || n->now - p->missed_at > TICKS(missed_ms);
        if (p->link || p->dialing || n->now < p->retry_at || !ours || reroute_is_connecting(p))
            continue;
        p->dialing = conn_dial(n, p, HELLO_MAIN);
        if (!p->dialing)
            dial_later(n, p);
    }
}

/* --- hello ------------------------------------------------------------------------------------ */

/* Does a process that started earlier run under this id? The link of an ended process may still be
 * open, but nothing is heard on it. Of two that run, the one that started first stays, and all
 * members decide so: if it was silent and lost its link to the other one, it gets the link back. */
static bool runs_already(const struct peer *p, const struct node *n, const struct msg_hello *h)
{
    return p->link && p->started < h->started && n->now - p->heard_at <= n->config.election_ticks;
}

int peer_mistaken(const struct conn *c, uint32_t found, struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_WRONG_CLUSTER, "expected node %u at %s, found node %u", c->peer->id,
                      c->peer->address, found);
}

static int check_member(struct conn *c, const struct msg_hello *h, struct peer **ret,
                        struct errmsg *msg)
{
    struct node *n = c->node;
    if (c->role != ROLE_NODE && c->role != ROLE_NONE)
        return errmsg_set(msg, -ERR_DENIED, "says it is node %u, but has no node's certificate",
                          h->node);
    if (c->role == ROLE_NODE && c->cert_node != h->node)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER, "says it is node %u, its certificate names %u",
                          h->node, c->cert_node);
    if (h->node == n->config.id)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "node id %u is in use twice: is a copy of the data directory running?",
                          h->node);
    if (membership_was_removed(n, h->node))
        return errmsg_set(msg, -ERR_REMOVED, "%s", membership_removed_text(&n->scratch, h->node));
    struct peer *p = peer_find(n, h->node);
    uint64_t logged = met_logged(n, h->node), met = first_met(n, h->node);
    if (!p && c->role == ROLE_NODE && (!met || met == h->incarnation))
        p = guest_add(n, h->node);
    if (!p)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER, "node %u is not a member of this cluster",
                          h->node);
    if (c->peer && c->peer != p)
        return peer_mistaken(c, h->node, msg);
    bool known = p->incarnation && !is_guest(p);
    if ((logged && logged != h->incarnation) || (known && p->incarnation != h->incarnation)) {
        p->admission.refused = true;
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "node %u has another data directory than before; remove the node and add "
                          "it under a new id",
                          h->node);
    }
    /* After a power loss the third node may still have a link to the process before. */
    if (c == p->path.attempt && c->via && h->started != p->path.started)
        return errmsg_set(msg, -ERR_UNREACHABLE, "node %u has restarted, and needs no detour",
                          h->node);
    if (runs_already(p, n, h))
        return errmsg_set(msg, -ERR_LOCKED,
                          "node n%u runs already, linked as %s: is a copy of its data directory "
                          "running, too?",
                          h->node, p->link->text);
    *ret = p;
    return 0;
}

static void link_up(struct peer *p, struct conn *c)
{
    struct node *n = c->node;
    if (c->purpose == HELLO_BULK) {
        snapshot_link_up(c);
        return;
    }
    if (p->dialing == c)
        p->dialing = NULL;
    /* Of two dials that cross, only the lower id's goes on, and only if its hello is out. */
    if (p->dialing && (c->dialed || p->id < n->config.id || !p->dialing->said_hello))
        conn_close(TAKE(p->dialing), LOG_DEBUG, "there is a link by now");
    struct conn *old = p->link;
    p->link = c;
    p->failures = 0;
    p->reported = false;
    p->clients_speak = p->told_clients_speak = 0;
    if (old && old != c) {
        conn_close(old, LOG_INFO, "replaced by a newer link");
        asks_link_down(n, p->id);
    }
    node_log(n, LOG_INFO, "link node=%u peer=\"%s\"", p->id, c->text);
    reroute_link_up(c);
}

/* Below level 11 a dialer says hello to whichever member answers, and only then refuses the wrong one. On a
 * link that it wants, it asks for the time at its next tick (member/clocks.h). */
static bool may_be_astray(const struct conn *c, const struct peer *p, const struct msg_hello *h)
{
    return !c->dialed && c->purpose == HELLO_MAIN && c->level < LEVEL_11 && p->link &&
           p->started == h->started;
}

bool peer_confirm(struct conn *c)
{
    const struct conn *link = c->peer->link;
    if (link && link->token != c->replaces) {
        conn_close(c, LOG_DEBUG, "there is another link by now");
        return false;
    }
    c->replaces = 0;
    link_up(c->peer, c);
    return true;
}

static int greet_client(struct conn *c, const struct msg_hello *h, struct errmsg *msg)
{
    if (c->peer)
        return errmsg_set(msg, -ERR_WRONG_CLUSTER, "is not a node");
    if (c->role == ROLE_NONE)
        c->role = ROLE_ADMIN; /* the owner of the Unix socket */
    c->read_anywhere = h->purpose == HELLO_READ_ANYWHERE;
    c->monitors = h->purpose == HELLO_MONITOR;
    c->greeted = true;
    return 0;
}

int peer_greet(struct conn *c, const struct msg_hello *h, struct errmsg *msg)
{
    struct node *n = c->node;
    if (h->protocol != HELLO_PROTOCOL)
        return errmsg_set(msg, -ERR_FORMAT, "speaks protocol %u, this node %d", h->protocol,
                          HELLO_PROTOCOL);
    if (h->cluster != n->config.cluster && (h->node != 0 || h->cluster != 0))
        return errmsg_set(msg, -ERR_WRONG_CLUSTER,
                          "belongs to cluster %016" G_GINT64_MODIFIER
                          "x, this node to %016" G_GINT64_MODIFIER "x",
                          h->cluster, n->config.cluster);
    /* The certificate of a removed node opens nothing any more, whatever the hello says. */
    if (c->role == ROLE_NODE && membership_was_removed(n, c->cert_node))
        return errmsg_set(msg, -ERR_REMOVED, "%s",
                          membership_removed_text(&n->scratch, c->cert_node));
    int err = level_greet(c, h, msg);
    if (err < 0)
        return err;
    if (h->node == 0)
        return greet_client(c, h, msg);
    struct peer *p = NULL;
    err = check_member(c, h, &p, msg);
    if (err < 0)
        return err;
    if (!c->dialed)
        c->purpose = h->purpose;
    if (p->incarnation != h->incarnation) {
        p->incarnation = h->incarnation;
        if (!is_guest(p))
            incarnations_save(n);
    }
    if (may_be_astray(c, p, h))
        c->replaces = p->link->token;
    p->started = h->started;
    p->heard_at = n->now;
    c->role = ROLE_NODE;
    c->peer = p;
    c->greeted = true;
    if (!c->replaces)
        link_up(p, c);
    return 0;
}

/* Another member says that this node runs already. Ends this process if members have said so for
 * longer than the link of an earlier process can last. */
static void told_of_twin(struct node *n, const struct msg_status *m)
{
    uint64_t pause = 2 * TICKS(MISSED_MS), limit = pause + 2 * n->config.election_ticks;
    if (n->twin_told == 0 || n->now - n->twin_told > pause)
        n->twin_since = n->now;
    n->twin_told = n->now;
    if (n->now - n->twin_since > limit)
        membership_end_as(n, arena_printf(&n->memory,
                                          "%.*s This one exits. To make this machine a separate "
                                          "node, use \"raftfsctl node add\"",
                                          (int)MIN(m->detail.n, 400u), (const char *)m->detail.p));
}

void peer_told(struct conn *c, struct bytes status)
{
    struct node *n = c->node;
    struct msg_status m;
    if (dec_status(status, &n->scratch, &m) < 0)
        return; /* malformed: it tells this node nothing */
    if (m.status == ERR_REMOVED)
        membership_end(n);
    if (m.status == ERR_LOCKED)
        told_of_twin(n, &m);
    admission_told(n, c->peer, &m);
}

void peer_closed(struct conn *c)
{
    struct peer *p = c->peer;
    struct node *n = c->node;
    bool needless = p->link && c->purpose == HELLO_MAIN;
    if (c->dialed && !c->greeted && !c->via && !needless)
        p->by_file = !p->by_file;
    if (p->link == c) {
        p->link = NULL;
        p->missed_at = n->now;
        outbox_drop(p);
        asks_link_down(n, p->id);
    }
    if (p->dialing == c) {
        p->dialing = NULL;
        if (!p->reported && !needless)
            node_log(n, LOG_WARN, "unreachable node=%u address=%s", p->id, p->address);
        p->reported = !needless;
    }
    if (c->dialed && c->purpose == HELLO_MAIN)
        dial_later(n, p);
}

/* --- messages --------------------------------------------------------------------------------- */

void peer_send_raft(struct node *n, uint32_t gid, const struct raft_msg *m)
{
    struct peer *p = peer_find(n, m->via ? m->via : m->to);
    if (!p && !m->via)
        p = guest_find(n, m->to);
    if (p && p->link)
        outbox_put(n, p, gid, m);
    else
        n->counters.raft_dropped++;
}

static bool reach_majority(const struct node *n, const raft_id *ids, unsigned count)
{
    unsigned linked = 0;
    for (unsigned i = 0; i < count; i++) {
        const struct peer *p = peer_find((struct node *)n, ids[i]);
        linked += ids[i] == n->config.id || (p && p->link);
    }
    return linked > count / 2;
}

bool peers_reach_majority(const struct node *n, const struct raft_conf *conf)
{
    return reach_majority(n, conf->voters, conf->n_voters) &&
           (conf->n_outgoing == 0 || reach_majority(n, conf->outgoing, conf->n_outgoing));
}

unsigned peers_silent(const struct node *n, const struct raft_conf *conf)
{
    unsigned silent = 0;
    for (unsigned i = 0; i < conf->n_voters; i++) {
        const struct peer *p = peer_find((struct node *)n, conf->voters[i]);
        if (conf->voters[i] != n->config.id &&
            (!p || p->heard_at == 0 || n->now - p->heard_at > n->config.election_ticks))
            silent++;
    }
    return silent;
}

bool peer_is_away(const struct node *n, uint32_t id)
{
    const struct peer *p = peer_find((struct node *)n, id);
    return p && !p->link && n->now - p->missed_at > n->config.election_ticks;
}

uint64_t peer_silent_ms(const struct node *n, const struct raft_progress_view *v)
{
    const struct peer *p = peer_find((struct node *)n, v->id);
    return MAX(v->ticks_since_heard, p ? n->now - p->heard_at : 0) * TICK_MS;
}
