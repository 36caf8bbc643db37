/* SPDX-License-Identifier: Apache-2.0 */
/* The follower's side of a snapshot transfer (snapshot.h). */
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/base/lack.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/wire.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/transfer_cleanup.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_room.h"

#define KEEP_SENDER_MS (SNAP_IDLE_MS / 4)

struct piece {
    struct store_job job;
    struct incoming *in;
    bool last;
    uint64_t size; /* of the whole snapshot, as known once this piece is written; 0: not yet */
    const struct delta_plan *plan; /* likewise */
    int err;                       /* likewise */
    uint32_t crc;
    size_t n;
    uint8_t data[];
};

char *snapshot_recv_dir(const char *group_dir)
{
    return g_strdup_printf("%s.recv", group_dir);
}

void snapshot_recv_clean(struct store_maker *stores, const char *group_dir)
{
    char *dir = snapshot_recv_dir(group_dir);
    stores->destroy(stores, dir);
    g_free(dir);
}

static void incoming_unref(struct incoming *in)
{
    if (--in->users > 0)
        return;
    delta_writer_destroy(in->delta);
    g_free(in->dir);
    g_free(in);
}

/* --- giving up -------------------------------------------------------------------------------- */

struct removal {
    struct store_job job;
    struct incoming *in;
};

static void incoming_remove_work(struct store_job *j)
{
    struct incoming *in = container_of(j, struct removal, job)->in;
    delta_writer_destroy(TAKE(in->delta));
    in->stores->destroy(in->stores, in->dir);
}

static void incoming_remove_done(struct store_job *j)
{
    struct removal *r = container_of(j, struct removal, job);
    incoming_unref(r->in);
    g_free(r);
}

/* What the directory holds by now is rubbish, or the state that was replaced. */
static void incoming_remove(struct incoming *in)
{
    struct removal *r = g_new(struct removal, 1);
    *r = (struct removal){.job = {.work = incoming_remove_work, .done = incoming_remove_done},
                          .in = in};
    in->users++;
    in->stores->submit(in->stores, &r->job);
}

static void recv_end(struct group *g, bool keep)
{
    struct snap_recv *r = TAKE(g->recv);
    r->in->recv = NULL;
    transfer_install_stop(r);
    if (!keep)
        incoming_remove(r->in);
    if (r->replaces_store)
        g->has_partial = false; /* it went with the old store */
    else
        transfer_partial_left(g);
    incoming_unref(r->in);
    g_free(r);
}

void snapshot_recv_drop(struct group *g)
{
    if (g->recv)
        recv_end(g, g->node->ending);
}

bool snapshot_has_arrived(const struct group *g)
{
    return g->recv && g->recv->last_received;
}

bool snapshot_incoming(const struct group *g, uint64_t *ret_bytes)
{
    if (!g->recv)
        return false;
    *ret_bytes = snapshot_recv_bytes(g->recv);
    return true;
}

uint64_t snapshot_recv_bytes(const struct snap_recv *r)
{
    return r->earlier_bytes + r->offset;
}

uint64_t snapshot_recv_reused(const struct snap_recv *r)
{
    return r->adopted + (r->plan ? r->plan->reused : 0);
}

/* --- answers ---------------------------------------------------------------------------------- */

static void ack(struct group *g, uint64_t link, uint64_t id, uint64_t offset, int err)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    struct msg_snap_ack m = {
        .gid = g->gid,
        .term = s.term,
        .id = id,
        .offset = offset,
        .status = (uint16_t)-err,
    };
    CONN_ANSWER(g->node, link, snap_ack, id, &m);
}

static void send_plan(struct snap_recv *r)
{
    struct msg_snap_need m = {
        .gid = r->group->gid,
        .id = r->id,
        .other = r->plan->other,
        .other_bytes = r->plan->other_bytes,
        .files = r->plan->needed,
    };
    const struct msg_snap_need_parts parts = {m.gid,         m.id,    m.other,
                                              m.other_bytes, m.files, r->plan->gaps};
    if (parts.gaps.n > 0)
        CONN_ANSWER(r->group->node, r->link, snap_need_parts, r->id, &parts);
    else
        CONN_ANSWER(r->group->node, r->link, snap_need, r->id, &m);
    r->plan_sent = true;
}

static void answer_offset(struct group *g)
{
    if (g->recv->plan && !g->recv->plan_sent)
        send_plan(g->recv);
    g->recv->asked = false;
    ack(g, g->recv->link, g->recv->id, g->recv->offset, 0);
}

void snapshot_recv_refuse(struct group *g, int err)
{
    struct snap_recv *r = g->recv;
    node_log(g->node, LOG_WARN,
             "snapshot-refused gid=%u from=%u index=%" G_GUINT64_FORMAT " why=\"%s%s\"", g->gid,
             r->from, r->index, err_text(err), lack_remedy(err));
    ack(g, r->link, r->id, r->offset, err_is_lack(err) ? -ERR_BUSY : err);
    snapshot_recv_drop(g);
}

void snapshot_recv_accept(struct group *g, bool keep)
{
    answer_offset(g);
    g->recv->replaces_store = true;
    recv_end(g, keep);
}

/* Files that only another sender could use go first: the next attempt may fit without them. */
void snapshot_recv_lacks_room(struct group *g, uint64_t rest)
{
    const struct snap_recv *r = g->recv;
    const struct room_lack lack = {snapshot_recv_bytes(r), rest, g->node->now - r->began_at};
    const raft_id keep = r->plan && r->plan->keeps_other ? r->from : RAFT_NONE;
    snapshot_recv_refuse(g, -ERR_NO_SPACE);
    if (g->has_partial)
        transfer_partial_discard(g, keep);
    transfer_room_lacks(g, lack);
}

static void recv_failed(struct group *g, int err)
{
    /* After a full disk, or a stream that was damaged on its way, the sender may repeat the
     * transfer. */
    if (err != -ERR_NO_SPACE && err != -ERR_CORRUPT && err != -ERR_FORMAT && !err_is_lack(err))
        node_fatal(g->node, err, "group %u: write the snapshot in %s", g->gid, g->recv->in->dir);
    if (err == -ERR_NO_SPACE)
        snapshot_recv_lacks_room(g, g->recv->promised);
    else
        snapshot_recv_refuse(g, err);
}

/* The adoption of pages may take longer than the sender waits. It takes a higher offset
 * for progress, so the last piece is acknowledged byte by byte meanwhile. */
static void keep_sender(struct snap_recv *r)
{
    struct group *g = r->group;
    if (!r->complete || !r->plan || !r->plan->has_deferred || r->acknowledged + 1 >= r->offset ||
        (g->node->now - r->began_at) % TICKS(KEEP_SENDER_MS) != 0)
        return;
    if (!r->plan_sent)
        send_plan(r);
    ack(g, r->link, r->id, ++r->acknowledged, 0);
}

void snapshot_recv_tick(struct group *g)
{
    struct snap_recv *r = g->recv;
    if (!r)
        return;
    keep_sender(r);
    transfer_install_if_possible(g);
    if (g->recv && r->offset < r->received)
        r->heard_at = g->node->now; /* the sender waits for us */
    if (g->recv && !r->last_received && g->node->now - r->heard_at > TICKS(2 * SNAP_IDLE_MS)) {
        node_log(g->node, LOG_WARN, "snapshot-abandoned gid=%u from=%u bytes=%" G_GUINT64_FORMAT,
                 g->gid, r->from, r->offset);
        snapshot_recv_drop(g);
    }
}

/* --- pieces ----------------------------------------------------------------------------------- */

static void piece_work(struct store_job *j)
{
    struct piece *p = container_of(j, struct piece, job);
    struct incoming *in = p->in;
    if (in->err == 0)
        in->err = delta_write(in->delta, bytes_of(p->data, p->n), p->crc);
    if (in->err == 0 && p->last)
        in->err = delta_finish(in->delta);
    p->plan = delta_writer_plan(in->delta);
    p->size = p->plan ? p->plan->size : 0;
    p->err = in->err;
}

/* The new state lies beside the old one until all is there. One that did not fit would fill the disk for
 * every replica of this node. `size`: of the stream; 0: unknown. False: the transfer has ended. */
static bool claim_room(struct group *g, uint64_t size)
{
    struct snap_recv *r = g->recv;
    r->promised = size - MIN(size, r->offset);
    if (r->promised == 0 || transfer_room_fits(g, r->promised))
        return true;
    snapshot_recv_lacks_room(g, r->promised);
    return false;
}

static void take_plan(struct snap_recv *r, const struct delta_plan *plan)
{
    struct group *g = r->group;
    g->node->counters.snapshot_bytes_reused += r->plan ? 0 : plan->reused;
    r->plan = plan;
    node_log(g->node, LOG_INFO,
             "snapshot-plan gid=%u from=%u needed=%" G_GUINT64_FORMAT " reused=%" G_GUINT64_FORMAT,
             g->gid, r->from, plan->size, snapshot_recv_reused(r));
}

/* On a new link any sender asks again which files are needed, and where to go on. */
void snapshot_recv_continue(struct group *g, const struct delta_plan *plan)
{
    struct snap_recv *r = g->recv;
    struct conn *c = conn_find(g->node, r->link);
    take_plan(r, plan);
    r->earlier_bytes = r->offset - plan->list_size;
    r->offset = r->received = plan->list_size;
    r->plan_sent = r->asked = r->last_received = r->complete = r->installing = false;
    r->heard_at = g->node->now;
    if (claim_room(g, plan->size) && c)
        conn_close(c, LOG_DEBUG, "the transfer needs further files");
}

static void piece_taken(struct group *g, const struct piece *p)
{
    struct snap_recv *r = g->recv;
    if (p->err < 0) {
        recv_failed(g, p->err);
        return;
    }
    if (p->plan && !r->plan)
        take_plan(r, p->plan);
    r->acknowledged = r->offset;
    r->offset += p->n;
    space_taken(g->node, p->n, false);
    g->node->counters.snapshot_bytes_received += p->n;
    r->complete = p->last;
    if (!claim_room(g, p->size))
        return;
    if (r->complete)
        transfer_install_if_possible(g);
    else if (!r->asked || r->offset == r->received)
        answer_offset(g);
}

static void piece_done(struct store_job *j)
{
    struct piece *p = container_of(j, struct piece, job);
    struct snap_recv *r = p->in->recv;
    if (r && !r->group->node->ending)
        piece_taken(r->group, p);
    incoming_unref(p->in);
    g_free(p);
}

static void take_piece(struct snap_recv *r, struct bytes data, uint32_t crc, bool last)
{
    struct piece *p = g_malloc(sizeof(*p) + data.n);
    *p = (struct piece){
        .job = {.work = piece_work, .done = piece_done},
        .in = r->in,
        .last = last,
        .crc = crc,
        .n = data.n,
    };
    memcpy(p->data, data.p, data.n);
    r->in->users++;
    r->received += data.n;
    r->last_received = last;
    r->in->stores->submit(r->in->stores, &p->job);
}

/* --- chunks ----------------------------------------------------------------------------------- */

/* Makes a transfer with what `from` says about it. */
static struct snap_recv *recv_create(struct group *g, const struct snap_recv *from)
{
    struct incoming *in = g_new0(struct incoming, 1);
    struct snap_recv *r = g_new0(struct snap_recv, 1);
    *r = *from;
    r->group = g;
    r->in = in;
    r->began_at = r->heard_at = g->node->now;
    in->users = 1;
    in->recv = r;
    in->stores = g->node->env.stores;
    in->dir = snapshot_recv_dir(g->dir);
    in->delta = delta_writer_create(in->stores->files, g->dir, in->dir, r->from);
    if (group_is_damaged(g))
        delta_writer_distrust_store(in->delta);
    delta_writer_defer_pages(in->delta);
    wal_end_side_file(g->node->wal, g->gid); /* or the new store would link it under two names */
    return r;
}

/* 0, or the reason why the snapshot is not taken. */
static int recv_begin(struct group *g, struct conn *c, const struct msg_snap_delta *m)
{
    struct node *n = g->node;
    struct raft_conf conf;
    if (g->recv && !group_is_halted(g) && m->term < g->recv->term)
        return -ERR_STALE;
    if (wire_get_conf(m->conf, &conf) < 0)
        return -ERR_INVALID;
    snapshot_recv_drop(g);
    const struct snap_recv known = {
        .from = c->peer->id,
        .id = m->id,
        .term = m->term,
        .index = m->index,
        .index_term = m->index_term,
        .index_time = m->index_time,
        .conf = conf,
    };
    g->recv = recv_create(g, &known);
    node_log(n, LOG_INFO, "snapshot-receive gid=%u from=%u index=%" G_GUINT64_FORMAT, g->gid,
             known.from, known.index);
    return 0;
}

/* May this transfer go on at all? */
static int recv_admit(struct group *g, struct conn *c, const struct msg_snap_delta *m)
{
    struct raft_status s;
    raft_get_status(g->raft, &s);
    if (m->term < m->index_term || m->index == 0)
        return -ERR_INVALID;
    if (g->phase == PHASE_DROPPING)
        return -ERR_BUSY;
    if (g->recv && g->recv->installing)
        return g->recv->id == m->id ? 0 : -ERR_BUSY;
    if (!transfer_room_admits(g))
        return -ERR_NO_SPACE;
    if (group_is_damaged(g) || group_is_halted(g)) {
        if (g->rebuild || c->peer->id != refill_sender(g))
            return -ERR_BUSY;
        if (m->index + 1 < s.first) /* the log must have all that follows the state */
            return -ERR_STALE;
    } else if (m->term < s.term) {
        return -ERR_STALE;
    } else if (!raft_wants_snapshot(g->raft, m->index, m->index_term)) {
        if (g->recv && g->recv->id == m->id)
            snapshot_recv_drop(g);
        return -ERR_STALE;
    }
    if (!g->recv || g->recv->id != m->id)
        return recv_begin(g, c, m);
    return 0;
}

static void snapshot_chunk(struct group *g, struct conn *c, const struct msg_snap_delta *m)
{
    int err = recv_admit(g, c, m);
    if (err < 0) {
        ack(g, c->token, m->id, 0, err);
        return;
    }
    struct snap_recv *r = g->recv;
    r->plan_sent &= r->link == c->token;
    r->link = c->token;
    r->heard_at = g->node->now;
    if (r->last_received)
        return; /* acknowledged once it is installed */
    if (m->data.n == 0 && !m->last) {
        r->asked = true;
        if (r->offset == r->received)
            answer_offset(g);
    } else if (m->offset == r->received) {
        if (r->received - r->offset > SNAP_DELTA_WINDOW * SNAPSHOT_CHUNK)
            snapshot_recv_refuse(g, -ERR_INVALID); /* the sender does not wait for our answers */
        else
            take_piece(r, m->data, m->crc, m->last != 0);
    }
}

int serve_snap_delta(struct conn *c, uint64_t id UNUSED, struct bytes body)
{
    struct msg_snap_delta m;
    if (dec_snap_delta(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    if (!g || g->starting || c->node->starting) {
        /* The sender would wait for an answer. Without this link it dials again, and asks again
         * where to go on. */
        conn_close(c, LOG_INFO, "the replica is not ready yet");
        return 0;
    }
    snapshot_chunk(g, c, &m);
    group_touch(g);
    return 0;
}
