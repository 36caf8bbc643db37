/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/link/outbox.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/wire.h"
#include "cluster/node/replica/group.h"

#define WAITING_MAX  (2 * (GROUPS_MAX + 1))
#define MESSAGES_MAX (RAFT_MESSAGES_MAX - WAITING_MAX) /* leaves room for those that wait */
/* A frame with more bytes of entries leaves at once, so that the other end can begin with it. Small
 * messages lose nothing by sharing a frame below that. */
#define FULL_BYTES KIB(256)

_Static_assert(FULL_BYTES + APPEND_BYTES_MAX + TXN_BYTES_MAX + KIB(128) < FRAME_BODY_MAX,
               "the append that fills a frame still fits");

/* --- what waits for a beat -------------------------------------------------------------------- */

bool beat_is_due(const struct node *n)
{
    return n->now % n->config.heartbeat_ticks == 0;
}

static bool may_wait(const struct raft_msg *m)
{
    return m->type == RAFT_HEARTBEAT || m->type == RAFT_HEARTBEAT_RESP;
}

static void wait_for_beat(struct outbox *o, const struct raft_wire *new, bool urgent)
{
    unsigned i = 0;
    while (i < o->n_waiting && (o->waiting[i].gid != new->gid || o->waiting[i].type != new->type))
        i++;
    ASSERT(i < WAITING_MAX); /* two for each replica */
    /* Messages may overtake each other, so a newer answer may name an older read round. A round
     * that was confirmed within the term stays confirmed. */
    uint64_t round = 0;
    if (i < o->n_waiting && o->waiting[i].term == new->term)
        round = o->waiting[i].read_round;
    o->n_waiting = MAX(o->n_waiting, i + 1);
    o->waiting[i] = *new;
    o->waiting[i].read_round = MAX(new->read_round, round);
    o->urgent |= urgent;
}

/* False: the term of the message is over, and the replica may have promised something in a later
 * one. */
static bool still_said(struct node *n, const struct raft_wire *w)
{
    const struct group *g = node_group(n, w->gid);
    return g && g->term == w->term;
}

static void wait_no_longer(struct node *n, struct outbox *o)
{
    for (unsigned i = 0; i < o->n_waiting; i++)
        if (still_said(n, &o->waiting[i]))
            o->messages[o->n_messages++] = o->waiting[i];
    o->n_waiting = 0;
    o->urgent = false;
}

/* --- frames ----------------------------------------------------------------------------------- */

/* A refusal that came twice could make the leader send its entries twice. */
static void send_control_copy(struct node *n, const struct peer *p)
{
    const struct outbox *o = &p->outbox;
    const struct conn *control = congestion_bypass(n, p);
    if (!control)
        return;
    struct msg_raft_batch m = {0, arena_array(&n->round, o->n_messages, sizeof(*o->messages))};
    for (unsigned i = 0; i < o->n_messages; i++)
        if (o->messages[i].type != RAFT_APPEND && !(o->messages[i].flags & WIRE_REJECT))
            m.messages[m.n_messages++] = o->messages[i];
    if (m.n_messages == 0)
        return;
    n->counters.control_frames_sent++;
    CONN_ANSWER(n, control->token, raft_batch, 0, &m);
}

static void send_frame(struct node *n, struct peer *p)
{
    struct outbox *o = &p->outbox;
    const struct msg_raft_batch m = {o->n_messages, o->messages};
    send_control_copy(n, p);
    enc_reset(&n->out);
    enc_reserve(&n->out, o->bytes + o->bytes / 64);
    FRAME(&n->out, raft_batch, 0, &m);
    if (p->link && conn_hand_over(p->link, &n->out) == 0) {
        n->counters.raft_frames_sent++;
        n->counters.append_bytes_sent += o->bytes;
        for (unsigned i = 0; i < o->n_messages; i++)
            n->counters.sent[o->messages[i].type]++;
    } else {
        n->counters.raft_dropped += o->n_messages;
    }
    o->n_messages = 0;
    o->bytes = 0;
}

static size_t entry_bytes(const struct raft_wire *w)
{
    size_t n = 0;
    for (uint32_t i = 0; i < w->n_entries; i++)
        n += sizeof(w->entries[i]) + w->entries[i].data.n;
    return n;
}

void outbox_put(struct node *n, struct peer *p, uint32_t gid, const struct raft_msg *m)
{
    struct outbox *o = &p->outbox;
    struct net_conn *nc = p->link->net;
    struct raft_wire w;
    if (!o->messages) {
        o->messages = arena_array(&n->memory, RAFT_MESSAGES_MAX, sizeof(*o->messages));
        o->waiting = arena_array(&n->memory, WAITING_MAX, sizeof(*o->waiting));
    }
    /* Entries stop at half of the queue's bound, so that heartbeats and votes still find room. */
    if (m->n_entries > 0 && nc->net->ops->queued(nc) > CONN_OUT_BYTES_MAX / 2) {
        n->counters.raft_dropped++;
        return;
    }
    wire_put_raft(&w, &n->round, gid, m);
    if (m->via)
        wire_put_relay(&w, m, n->config.id);
    if (may_wait(m)) {
        wait_for_beat(o, &w, m->urgent);
        return;
    }
    o->messages[o->n_messages++] = w;
    o->bytes += entry_bytes(&w);
    if (o->n_messages == MESSAGES_MAX || o->bytes > FULL_BYTES || m->via == n->config.id)
        send_frame(n, p);
}

void outbox_drop(struct peer *p)
{
    struct outbox *o = &p->outbox;
    o->n_messages = o->n_waiting = 0;
    o->bytes = 0;
    o->urgent = false;
}

static void send_to(struct node *n, struct peer *p)
{
    struct outbox *o = &p->outbox;
    if (o->n_messages > 0 || o->urgent || n->beat_due)
        wait_no_longer(n, o);
    if (o->n_messages > 0)
        send_frame(n, p);
}

void outboxes_send(struct node *n)
{
    for (unsigned i = 0; i < n->n_peers; i++)
        send_to(n, n->peers[i]);
    for (unsigned i = 0; i < n->n_guests; i++)
        send_to(n, n->guests[i]);
    n->beat_due = false;
}
