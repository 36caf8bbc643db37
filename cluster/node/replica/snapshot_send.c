/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's side of a snapshot transfer (snapshot.h). */
#include "cluster/node/link/conn.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/wire.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/checkpoint.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/replica/refill.h"
#include "cluster/node/replica/repair_throttle.h"
#include "cluster/node/replica/snapshot.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/node/replica/snapshot_send.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/replica/transfer_cleanup.h"
#include "cluster/node/replica/transfer_policy.h"

#define REDIAL_TICKS TICKS(500)
/* The pause after a failure that does not pass by itself (a full disk), for the next attempt costs
 * a checkpoint. */
#define RETRY_TICKS TICKS(10000)
#define IDLE_FILE_MS    2 /* added to SNAP_IDLE_MS for each file */
#define VERIFIED_BYTES_PER_MS KIB(10) /* by a slow receiver, before it installs */
#define COMPARED_BYTES_PER_MS KIB(256) /* of reused files, whose maps it compares with its own */
#define READ_AHEAD_PART 4 /* of the window */
/* While a state is sent, the log in memory holds 1 / HOLD_PART of its size: at 50 MB/s that is
 * enough for 6 MB/s of writes. It is at least log_hold_bytes, and at most HOLD_TIMES_MAX times
 * that. */
#define HOLD_PART      8
#define HOLD_TIMES_MAX 4

/* A chunk that is read ahead by a job. */
struct snap_piece {
    struct store_job job;
    struct snap_send *send; /* NULL: the transfer has ended */
    struct checkpoint *checkpoint;
    uint64_t offset;
    struct delta_chunk chunk;
    uint32_t crc;
    bool read; /* the job has ended */
    int err;
    uint8_t data[];
};

/* --- life of a transfer ----------------------------------------------------------------------- */

static void drop_pieces(struct snap_send *s)
{
    struct snap_piece *p;
    while ((p = g_queue_pop_head(&s->pieces)) != NULL) {
        if (p->read)
            g_free(p);
        else
            p->send = NULL;
    }
}

/* Lets go of all that a transfer holds. */
static void send_release(struct snap_send *s)
{
    struct node *n = s->group->node;
    struct conn *c = s->link && !n->ending ? g_hash_table_lookup(n->conns, &s->link) : NULL;
    s->link = 0;
    if (c)
        conn_close(c, LOG_DEBUG, "the snapshot transfer has ended");
    drop_pieces(s);
    delta_selection_destroy(TAKE(s->selection));
    if (!s->checkpoint)
        return;
    n->n_sends--;
    checkpoint_drop(TAKE(s->checkpoint));
}

static void send_drop(struct snap_send *s)
{
    g_ptr_array_remove(s->group->sends, s);
    send_release(s);
    g_free(s);
}

static void send_failed(struct snap_send *s, const char *why, bool retry_soon)
{
    struct group *g = s->group;
    node_log(g->node, LOG_WARN,
             "snapshot-failed gid=%u to=%u index=%" G_GUINT64_FORMAT " bytes=%" G_GUINT64_FORMAT
             " why=\"%s\"",
             g->gid, s->to, s->checkpoint->index, s->taken, why);
    s->give_up_index = s->checkpoint->index;
    send_release(s);
    s->give_up_at = g->node->now + (retry_soon ? 0 : RETRY_TICKS);
}

/* Counts the transfer once if, with `rest` more bytes, it sends less than the whole checkpoint. */
static void count_reuse(struct snap_send *s, uint64_t rest)
{
    if (s->has_reuse || s->bytes_sent + rest >= s->checkpoint->size)
        return;
    s->has_reuse = true;
    s->group->node->counters.snapshots_resumed++;
}

static void send_succeeded(struct snap_send *s)
{
    struct group *g = s->group;
    raft_id to = s->to;
    raft_index index = s->checkpoint->index;
    node_log(g->node, LOG_INFO,
             "snapshot-sent gid=%u to=%u index=%" G_GUINT64_FORMAT " bytes=%" G_GUINT64_FORMAT,
             g->gid, to, index, s->bytes_sent);
    count_reuse(s, 0);
    g->node->counters.snapshots_sent++;
    send_drop(s);
    raft_snapshot_sent(g->raft, to, index, true);
}

static struct snap_send *send_to(const struct group *g, raft_id to)
{
    for (guint i = 0; i < g->sends->len; i++) {
        struct snap_send *s = g_ptr_array_index(g->sends, i);
        if (s->to == to)
            return s;
    }
    return NULL;
}

/* Drops the transfers of earlier terms, and those that only a leader would begin or repeat. */
static void drop_obsolete_sends(struct group *g)
{
    for (guint i = g->sends->len; i-- > 0;) {
        struct snap_send *s = g_ptr_array_index(g->sends, i);
        if (s->refill)
            s->term = g->term; /* it depends on no leadership */
        if (group_is_paused(g) || s->term != g->term ||
            (g->role != RAFT_LEADER && !s->checkpoint && !s->refill))
            send_drop(s);
    }
}

static struct snap_send *send_create(struct group *g, raft_id to)
{
    struct snap_send *s = g_new0(struct snap_send, 1);
    s->group = g;
    s->to = to;
    s->term = g->term;
    g_ptr_array_add(g->sends, s);
    return s;
}

void snapshot_send(struct group *g, raft_id to)
{
    /* Called in the middle of a ready: the work begins with the next tick. */
    drop_obsolete_sends(g);
    if (!send_to(g, to))
        send_create(g, to);
}

bool snapshot_refills(const struct group *g, raft_id to)
{
    const struct snap_send *s = send_to(g, to);
    return s && s->refill && s->give_up_at == 0;
}

bool snapshots_refill_any(const struct group *g)
{
    for (guint i = 0; i < g->sends->len; i++)
        if (((const struct snap_send *)g_ptr_array_index(g->sends, i))->refill)
            return true;
    return false;
}

/* It takes the place of a transfer that the core has asked for, and its end is told to the core. */
void snapshot_refill(struct group *g, raft_id to, raft_index least)
{
    struct snap_send *s = send_to(g, to);
    if (s && s->refill) {
        if (s->last_sent)
            s->progress_at = g->node->now; /* the receiver verifies */
        return;
    }
    if (s)
        send_drop(s);
    s = send_create(g, to);
    s->refill = true;
    s->least = least;
}

/* After its last chunk the answer may still be on its way. */
void snapshot_refill_stop(struct group *g, raft_id to)
{
    struct snap_send *s = send_to(g, to);
    if (!snapshot_refills(g, to) || (s->last_sent && s->link))
        return;
    send_release(s);
    s->give_up_at = g->node->now + TICKS(REFILL_ASK_MS);
}

void snapshot_postpone(struct group *g, raft_id to, uint64_t ticks)
{
    struct snap_send *s = send_to(g, to);
    if (!s || s->checkpoint || s->refill)
        return;
    s->give_up_at = g->node->now + ticks;
    s->lacks_room = true;
}

void snapshots_stop(struct group *g)
{
    drop_obsolete_sends(g);
}

void snapshots_free(struct group *g)
{
    while (g->sends->len > 0)
        send_drop(g_ptr_array_index(g->sends, 0));
    g_ptr_array_free(g->sends, TRUE);
}

bool snapshot_progress(const struct group *g, raft_id to, struct snapshot_progress *ret)
{
    const struct snap_send *s = send_to(g, to);
    if (!s)
        return false;
    *ret = (struct snapshot_progress){.waiting = !s->checkpoint, .lacks_room = s->lacks_room};
    if (s->checkpoint && s->announced) {
        ret->sent = s->taken;
        ret->total = s->size;
    }
    return true;
}

static bool snapshots_keep_leader(const struct group *g)
{
    for (guint i = 0; i < g->sends->len; i++)
        if (((const struct snap_send *)g_ptr_array_index(g->sends, i))->give_up_at == 0)
            return true;
    return false;
}

const struct replica_part snapshot_part = {
    .store_closing = transfer_install_store_closing,
    .house = transfer_partial_house,
    .keeps_leader = snapshots_keep_leader,
};

/* A large state, which takes longer to send, holds more of the log. Otherwise a busy group would
 * cut the log again and again before the follower has the rest. The log is in memory, so there is a
 * bound. */
raft_index snapshots_hold(const struct group *g, uint64_t *ret_bytes)
{
    const uint64_t least = g->node->config.log_hold_bytes;
    raft_index hold = 0;
    uint64_t size = 0;
    for (guint i = 0; i < g->sends->len; i++) {
        const struct snap_send *s = g_ptr_array_index(g->sends, i);
        if (!s->checkpoint)
            continue;
        size = MAX(size, s->announced ? s->checkpoint->size : 0);
        if (hold == 0 || s->checkpoint->index < hold)
            hold = s->checkpoint->index;
    }
    *ret_bytes = CLAMP(size / HOLD_PART, least, least * HOLD_TIMES_MAX);
    return hold;
}

/* False: not its turn yet. */
static bool send_begin(struct snap_send *s)
{
    struct node *n = s->group->node;
    if (n->n_sends >= SNAP_SENDS_MAX && !s->urgent)
        return false;
    n->n_sends++;
    s->checkpoint = checkpoint_take(s->group, s->least);
    s->id = rng_next(n->env.rng) | 1;
    s->progress_at = n->now;
    return true;
}

/* The checkpoint was made, or has failed (false). */
static bool send_announce(struct snap_send *s)
{
    struct group *g = s->group;
    struct checkpoint *c = s->checkpoint;
    if (c->err < 0) {
        send_failed(s, c->err == -ERR_NO_SPACE ? "no space for a checkpoint" : err_text(c->err),
                    c->err == -ERR_STALE);
        return false;
    }
    s->announced = true;
    s->size = c->size;
    s->progress_at = g->node->now;
    node_log(g->node, LOG_INFO,
             "snapshot-start gid=%u to=%u index=%" G_GUINT64_FORMAT " bytes=%" G_GUINT64_FORMAT,
             g->gid, s->to, c->index, c->size);
    return true;
}

/* --- chunks ----------------------------------------------------------------------------------- */

static void pump(struct snap_send *s);

static int send_chunk(struct snap_send *s, struct conn *c, struct bytes data, uint32_t crc,
                      bool last)
{
    struct node *n = s->group->node;
    struct enc conf = {0};
    const struct checkpoint *cp = s->checkpoint;
    wire_put_conf(&conf, &cp->conf);
    const struct msg_snap_delta m = {
        .gid = s->group->gid,
        .term = s->term,
        .index = cp->index,
        .index_term = cp->index_term,
        .index_time = cp->index_time,
        .id = s->id,
        .offset = s->offset,
        .last = last,
        .conf = enc_view(&conf),
        .data = data,
        .crc = crc,
    };
    enc_reset(&n->out);
    FRAME(&n->out, snap_delta, s->id, &m);
    enc_finish(&conf);
    return conn_send(c, enc_view(&n->out));
}

static void read_work(struct store_job *j)
{
    struct snap_piece *p = container_of(j, struct snap_piece, job);
    p->err = delta_read(p->checkpoint->offer, &p->chunk, p->data, &p->crc);
}

static void read_done(struct store_job *j)
{
    struct snap_piece *p = container_of(j, struct snap_piece, job);
    p->read = true;
    if (p->send)
        pump(p->send);
    else
        g_free(p);
}

static void read_piece(struct snap_send *s, uint64_t offset)
{
    struct checkpoint *c = s->checkpoint;
    const size_t max = s->group->node->config.snapshot_chunk;
    const struct delta_chunk chunk = delta_locate(c->offer, s->selection, offset, max);
    struct snap_piece *p = g_malloc(sizeof(*p) + chunk.n);
    *p = (struct snap_piece){
        .job = {.work = read_work, .done = read_done},
        .send = s,
        .checkpoint = c,
        .offset = offset,
        .chunk = chunk,
    };
    g_queue_push_tail(&s->pieces, p);
    c->stores->submit(c->stores, &p->job);
}

static bool has_budget(const struct snap_send *s)
{
    struct node *n = s->group->node;
    unsigned share = pace_share(n, &s->to, 1);
    if (share != SHARE_NONE && repair_throttle_is_for(s->group, s->to))
        share = SHARE_ALL; /* a pause would only slow the writers further */
    return s->urgent || pace_allows(n, PACE_STATE, share);
}

/* Only the list may go before the follower has said what it needs. */
static bool awaits_selection(const struct snap_send *s)
{
    return !s->selection;
}

static uint64_t list_size(const struct snap_send *s)
{
    return delta_offer_list_size(s->checkpoint->offer);
}

static uint64_t stream_end(const struct snap_send *s)
{
    return awaits_selection(s) ? list_size(s) : s->size;
}

static bool has_more(const struct snap_send *s)
{
    return s->synced && !s->last_sent && (!awaits_selection(s) || s->offset < stream_end(s));
}

/* Many urgent transfers share the memory of SNAP_SENDS_MAX windows. */
static uint64_t window_of(const struct snap_send *s)
{
    const struct node *n = s->group->node;
    const unsigned share = SNAP_DELTA_WINDOW * SNAP_SENDS_MAX / MAX(n->n_sends, SNAP_SENDS_MAX);
    return (uint64_t)MAX(share, SNAP_WINDOW) * n->config.snapshot_chunk;
}

/* Pieces are read while others are on their way, several at a time: else each one would wait for
 * two threads to wake up. */
static void read_ahead(struct snap_send *s)
{
    const struct snap_piece *first = g_queue_peek_head(&s->pieces);
    const uint64_t limit = MIN(stream_end(s), s->offset + window_of(s) / READ_AHEAD_PART);
    if (first && first->offset != s->offset)
        drop_pieces(s);
    if (s->pieces.length == 0)
        read_piece(s, s->offset); /* empty, if only the mark of the end is left to send */
    while (s->pieces.length < SNAP_DELTA_WINDOW) {
        const struct snap_piece *last = g_queue_peek_tail(&s->pieces);
        if (last->offset + last->chunk.n >= limit)
            return;
        read_piece(s, last->offset + last->chunk.n);
    }
}

/* Sends what window and budget allow. */
static void pump(struct snap_send *s)
{
    struct node *n = s->group->node;
    struct conn *c = conn_find(n, s->link);
    while (c && has_more(s) && s->offset - s->taken < window_of(s) && has_budget(s)) {
        read_ahead(s);
        const struct snap_piece *p = g_queue_peek_head(&s->pieces);
        if (!p->read)
            return;
        if (p->err < 0) {
            if (damage_shows(p->err))
                damage_found(s->group, p->err, "a read for a transfer");
            send_failed(s, "cannot read the checkpoint", false);
            return;
        }
        const struct bytes data = bytes_of(p->data, p->chunk.n);
        bool last = !awaits_selection(s) && p->offset + data.n == s->size;
        if (send_chunk(s, c, data, p->crc, last) < 0)
            return; /* its queue is full: again next tick */
        s->offset += data.n;
        s->bytes_sent += data.n;
        s->last_sent = last;
        if (!s->urgent)
            pace_charge(n, PACE_STATE, data.n);
        n->counters.snapshot_bytes_sent += data.n;
        g_free(g_queue_pop_head(&s->pieces));
    }
    if (c && has_more(s))
        read_ahead(s);
}

/* The transfer that an answer on this link is for; NULL: it has ended. */
static struct snap_send *send_answered(const struct group *g, const struct conn *c, uint64_t id)
{
    for (guint i = 0; i < g->sends->len; i++) {
        struct snap_send *s = g_ptr_array_index(g->sends, i);
        if (s->announced && s->id == id && s->link == c->token)
            return s;
    }
    return NULL;
}

static void snapshot_ack(struct group *g, struct conn *c, const struct msg_snap_ack *m)
{
    struct snap_send *s = send_answered(g, c, m->id);
    if (!s)
        return;
    uint64_t size = stream_end(s);
    if (m->status == ERR_CORRUPT ||
        (m->status == ERR_NO_SPACE && s->refill && !refill_is_verified(g)))
        refill_verify_own(g);
    s->lacks_room = m->status == ERR_NO_SPACE;
    if (m->status != 0 || m->offset > size) {
        send_failed(s, m->status ? err_text(m->status) : "an offset beyond the end",
                    m->status == ERR_STALE);
        return;
    }
    if (m->offset > s->taken)
        s->progress_at = g->node->now;
    if (s->last_sent && m->offset == size) {
        s->taken = m->offset;
        send_succeeded(s);
        return;
    }
    if (!s->synced && m->offset > list_size(s))
        g->node->counters.snapshots_resumed++;
    /* The first answer on a link, or the follower lost what it had: go on from where it is. */
    if (!s->synced || m->offset < s->taken) {
        s->offset = m->offset;
        s->last_sent = false;
    }
    s->synced = true;
    s->taken = m->offset;
    pump(s);
}

int serve_snap_ack(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snap_ack m;
    if (dec_snap_ack(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = node_group(c->node, m.gid);
    if (!g)
        return 0;
    snapshot_ack(g, c, &m);
    group_touch(g);
    return 0;
}

static int take_need(struct conn *c, const struct msg_snap_need_parts *m)
{
    struct group *g = node_group(c->node, m->gid);
    struct snap_send *s = g ? send_answered(g, c, m->id) : NULL;
    if (!s || !awaits_selection(s))
        return 0;
    if (delta_select(s->checkpoint->offer, m->files, m->gaps, &s->selection) < 0)
        return MALFORMED;
    s->size = delta_selection_size(s->selection);
    if (s->bytes_sent > list_size(s)) /* the first selection defers all page files */
        count_reuse(s, s->size - list_size(s));
    s->other = m->other;
    s->other_bytes = m->other_bytes;
    return 0; /* a SNAP_ACK follows */
}

int serve_snap_need(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snap_need m;
    if (dec_snap_need(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return take_need(c, &(struct msg_snap_need_parts){m.gid, m.id, m.other, m.other_bytes, m.files});
}

int serve_snap_need_parts(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snap_need_parts m;
    return dec_snap_need_parts(body, &c->node->scratch, &m) < 0 ? MALFORMED : take_need(c, &m);
}

/* --- links and time --------------------------------------------------------------------------- */

static struct snap_send *send_by_link(struct conn *c, struct group **ret)
{
    struct node *n = c->node;
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        for (guint k = 0; k < g->sends->len; k++) {
            struct snap_send *s = g_ptr_array_index(g->sends, k);
            if (s->link == c->token) {
                *ret = g;
                return s;
            }
        }
    }
    return NULL;
}

void snapshot_link_up(struct conn *c)
{
    struct group *g;
    struct snap_send *s = c->dialed ? send_by_link(c, &g) : NULL;
    if (!s)
        return;
    ASSERT(s->announced);
    /* An empty chunk asks where to go on. */
    s->synced = false;
    s->offset = s->taken = 0;
    s->last_sent = false;
    /* A follower that has restarted needs other files now. */
    drop_pieces(s);
    delta_selection_destroy(TAKE(s->selection));
    if (send_chunk(s, c, BYTES_NONE, 0, false) < 0)
        conn_close(c, LOG_WARN, "cannot send");
}

void snapshot_link_down(struct conn *c)
{
    struct group *g;
    struct snap_send *s = send_by_link(c, &g);
    if (!s)
        return;
    s->link = 0;
    s->synced = false;
    s->redial_at = g->node->now + REDIAL_TICKS;
}

static void redial(struct snap_send *s)
{
    struct node *n = s->group->node;
    struct peer *p = peer_find(n, s->to);
    if (!p) {
        send_failed(s, "it is no longer a member", true);
        return;
    }
    struct conn *c = conn_dial(n, p, HELLO_BULK);
    s->link = c ? c->token : 0;
    s->redial_at = n->now + REDIAL_TICKS;
}

/* The follower takes nothing while it links, lists and opens the files. */
static uint64_t idle_ticks(const struct snap_send *s)
{
    const struct delta_offer *offer = s->checkpoint->offer;
    const uint64_t reused = s->checkpoint->size - MIN(s->checkpoint->size, s->size);
    const uint64_t verifying =
        s->last_sent ? s->size / VERIFIED_BYTES_PER_MS + reused / COMPARED_BYTES_PER_MS : 0;
    return TICKS(SNAP_IDLE_MS + verifying + (uint64_t)delta_offer_files(offer) * IDLE_FILE_MS);
}

static void consider_other_sender(const struct snap_send *s)
{
    if (!s->selection || !s->synced || s->refill)
        return;
    const uint64_t whole = s->checkpoint->size;
    const uint64_t has_ours = whole - s->size + s->taken, has_other = MIN(s->other_bytes, whole);
    if (has_other > has_ours)
        transfer_return_leadership(s->group, s->to, s->other, has_other - has_ours);
}

static void send_tick(struct snap_send *s)
{
    struct node *n = s->group->node;
    /* The receiver's state may be sound. */
    if (group_is_damaged(s->group) && !damage_is_alone(s->group)) {
        send_release(s);
        s->give_up_at = n->now + RETRY_TICKS;
        return;
    }
    s->urgent = transfer_is_urgent(s->group, s->to);
    if (!s->checkpoint && !send_begin(s))
        return;
    if (!s->checkpoint->made || (!s->announced && !send_announce(s)))
        return;
    if (!has_budget(s) && s->synced && s->offset == s->taken)
        s->progress_at = n->now; /* other transfers took the budget: the follower is not idle */
    consider_other_sender(s);
    if (n->now - s->progress_at > idle_ticks(s))
        send_failed(s, "the follower accepted nothing for too long", true);
    else if (s->link == 0 && n->now >= s->redial_at)
        redial(s);
    else
        pump(s);
}

/* The transfer failed a while ago. Raft is told, and asks again when the follower answers next. */
static void snapshot_give_up(struct snap_send *s)
{
    struct group *g = s->group;
    raft_id to = s->to;
    raft_index index = s->give_up_index;
    send_drop(s);
    raft_snapshot_sent(g->raft, to, index, false);
}

void snapshots_tick(struct group *g)
{
    snapshot_recv_tick(g);
    drop_obsolete_sends(g);
    for (guint i = 0; i < g->sends->len;) {
        struct snap_send *s = g_ptr_array_index(g->sends, i);
        if (s->give_up_at > 0 && g->node->now >= s->give_up_at) {
            snapshot_give_up(s);
            continue;
        }
        if (s->give_up_at == 0)
            send_tick(s);
        i++;
    }
}
