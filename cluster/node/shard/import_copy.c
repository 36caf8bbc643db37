/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/import_copy.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/route.h"
#include "cluster/node/replica/repair_throttle.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/upkeep.h"

#define PULL_MS   5000
#define PULLS_MAX 8
/* The smallest piece is a file block with its key. Tests get smaller ones with their snapshot_chunk. */
#define PIECE_LEAST_BYTES(chunk) MAX((chunk) / 8 + (chunk) / 128, KIB(1))
#define PIECE_MOST               16   /* times the smallest */
#define WINDOW_PIECES_LEAST      4    /* before pieces grow */
#define WINDOW_PIECES_MOST       15   /* half of UNCOMMITTED_BYTES_MAX: the rest is for clients */
#define FOLLOWER_MS              1000 /* for which a piece waits for a slow follower */
#define PROBE_MS                 5000

struct piece {
    struct import_copy *copy;
    struct pace_step step;
    uint64_t ask;       /* the pull, then the STAGE; 0: it is applied */
    raft_index index;   /* of the STAGE */
    uint64_t logged_at; /* tick */
    bool is_probe; /* there is no room, so it is staged only if the shard turns out to be frozen */
};

static const struct kv_shard *shard_here(const struct import_copy *c)
{
    return kv_shard(c->group->kv, c->move.shard);
}

bool import_copy_has_all(const struct import_copy *c)
{
    const struct kv_shard *s = shard_here(c);
    return s->num == c->move.num && (s->state != SHARD_STAGING || s->cursor.n == 0);
}

unsigned import_copy_share(const struct import_copy *c)
{
    struct node *n = c->group->node;
    const struct raft_conf *conf = raft_get_conf(c->group->raft);
    const raft_id source = route_leader(n, c->move.peer);
    return MIN(pace_share(n, conf->voters, conf->n_voters), pace_share(n, &source, 1));
}

static void drop_first(struct import_copy *c, GQueue *pieces)
{
    g_autofree struct piece *p = g_queue_pop_head(pieces);
    ask_drop(c->group->node, p->ask);
    c->in_flight -= p->step.amount;
}

static void drop_pulls(struct import_copy *c)
{
    while (c->pulls.length > 0)
        drop_first(c, &c->pulls);
    c->is_streaming = false;
}

static void drop_all(struct import_copy *c)
{
    drop_pulls(c);
    while (c->staged.length > 0)
        drop_first(c, &c->staged);
}

static void reset_window(struct import_copy *c)
{
    const uint64_t least = PIECE_LEAST_BYTES(c->group->node->config.snapshot_chunk);
    pace_window_init(&c->window, least, least * PIECE_MOST * WINDOW_PIECES_MOST);
}

static void end_run(struct import_copy *c, int err)
{
    drop_all(c);
    if (err < 0)
        reset_window(c);
    c->state = COPY_IDLE;
    c->on_end(c, err);
}

static void set_cursor(struct import_copy *c, struct bytes cursor)
{
    enc_reset(&c->cursor);
    if (cursor.n > 0)
        enc_raw(&c->cursor, cursor.p, cursor.n);
}

/* --- staging ---------------------------------------------------------------------------------- */

static void on_staged(void *ctx, int err, unsigned type, struct bytes body)
{
    struct piece *p = ctx;
    struct import_copy *c = p->copy;
    p->ask = 0;
    if (err < 0 || (c->state == COPY_DRAINS && p->index == c->barrier))
        end_run(c, err);
    else
        import_copy_poll(c);
}

static int stage(struct piece *p, const struct msg_shard_piece *got)
{
    struct import_copy *c = p->copy;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_shard_stage m = {
        .shard = c->move.shard,
        .num = c->move.num,
        .peer = c->move.peer,
        .seq = c->seq,
        .next = got->next,
        .n_rows = got->n_rows,
        .rows = got->rows,
    };
    struct request *r = ask_self(c->group->node, on_staged, p);
    if (!r)
        return -ERR_BUSY;
    p->ask = r->id;
    enc_shard_stage(&e, &m);
    if (group_propose(c->group, KV_CMD_MOVE_STAGE, enc_view(&e), r) < 0)
        return -ERR_BUSY;
    p->index = c->barrier = group_last_index(c->group);
    p->logged_at = c->group->node->now;
    g_queue_remove(&c->pulls, p);
    g_queue_push_tail(&c->staged, p);
    c->seq++;
    set_cursor(c, got->next);
    return 0;
}

/* A voter that has fallen behind would stay so at the majority's speed. But a shard that is about to be
 * handed over must outrun its writers. */
static bool waits_for(const struct import_copy *c, const struct raft_progress_view *member)
{
    return member->caught_up || (member->voter && !c->catches_up && !c->is_frozen &&
                                 peer_silent_ms(c->group->node, member) < FOLLOWER_MS);
}

static bool is_replicated(const struct piece *p)
{
    const struct group *g = p->copy->group;
    struct raft_progress_view view[RAFT_MEMBERS_MAX];
    if (p->ask != 0)
        return false;
    const unsigned count = raft_get_progress(g->raft, view, ARRAY_LEN(view));
    for (unsigned i = 0; i < count; i++)
        if (view[i].match < p->index && waits_for(p->copy, &view[i]))
            return g->node->now >= p->logged_at + TICKS(FOLLOWER_MS);
    return true;
}

/* --- pulling ---------------------------------------------------------------------------------- */

/* -ERR_STALE: it is not the next piece, because a frame was lost or repeated, or the leader changed. */
static int decode_piece(const struct import_copy *c, unsigned type, struct bytes body,
                        struct arena *a, struct msg_shard_piece *ret)
{
    struct dec d = dec_of(body);
    if (type != MSG_shard_stream_reply)
        return -ERR_INVALID;
    if (!bytes_eq(dec_bytes(&d), enc_view(&c->cursor)))
        return -ERR_STALE;
    if (!dec_ok(&d) || dec_shard_piece(bytes_of(d.p, d.n), a, ret) < 0 || ret->status != 0)
        return -ERR_INVALID;
    return 0;
}

/* 1: the run goes on; 0: nothing is left to stage; or an error. */
static int take_piece(struct piece *p, unsigned type, struct bytes body)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct import_copy *c = p->copy;
    struct msg_shard_piece got;
    int err = decode_piece(c, type, body, &a, &got);
    if (err < 0)
        return err;
    c->time = got.time;
    c->as_of = got.as_of;
    if (import_copy_has_all(c)) /* so the shard was frozen before this piece was read */
        return 0;
    if (p->is_probe && !got.frozen) {
        drop_pulls(c);
        return 1;
    }
    err = stage(p, &got);
    if (err < 0)
        return err;
    c->on_piece(c, &got);
    c->is_amid = !got.ends_pass;
    c->is_streaming = true;
    if (got.ends_pass) {
        drop_pulls(c);
        c->state = COPY_DRAINS;
    }
    return 1;
}

static void on_pulled(void *ctx, int err, unsigned type, struct bytes body)
{
    struct piece *p = ctx;
    struct import_copy *c = p->copy;
    if (err == 0)
        err = take_piece(p, type, body);
    if (err == -ERR_STALE && c->is_streaming) {
        drop_pulls(c);
        reset_window(c);
    } else if (err <= 0) {
        end_run(c, err);
        return;
    }
    import_copy_poll(c);
}

static void pull(struct import_copy *c, uint64_t bytes)
{
    struct node *n = c->group->node;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_shard_stream m = {
        .gid = c->move.peer,
        .shard = c->move.shard,
        .num = c->move.num,
        .cursor = c->is_streaming ? BYTES_NONE : enc_view(&c->cursor),
        .bytes = (uint32_t)bytes,
        .follows = c->is_streaming,
    };
    enc_shard_stream(&e, &m);
    struct piece *p = g_new(struct piece, 1);
    *p = (struct piece){.copy = c, .step = pace_step_begin(n, &c->window, bytes)};
    p->is_probe = !c->is_frozen && space_refuses(n);
    if (p->is_probe)
        c->probe_at = n->now + TICKS(PROBE_MS);
    p->ask = ask_pull(n, m.gid, MSG_shard_stream, enc_view(&e), PULL_MS, on_pulled, p);
    g_queue_push_tail(&c->pulls, p);
    c->in_flight += bytes;
}

static uint64_t next_bytes(const struct import_copy *c)
{
    const struct delay_window *w = &c->window;
    return CLAMP(w->size / WINDOW_PIECES_LEAST, w->least, w->least * PIECE_MOST);
}

/* May a piece of so many bytes be pulled now? If so, they are counted. The first piece of a pass waits
 * only for space, so small shards need no turn. */
static bool admit(struct import_copy *c, uint64_t bytes)
{
    struct node *n = c->group->node;
    if (c->pulls.length >= (c->is_streaming ? PULLS_MAX : 1) ||
        c->in_flight + bytes > c->window.size)
        return false;
    if (c->is_frozen)
        return true;
    if (space_refuses(n)) /* only a piece tells whether an earlier leader has frozen the shard */
        return !c->is_streaming && n->now >= c->probe_at;
    if (!c->is_amid)
        return true;
    if (!c->catches_up && repair_throttle_sees_progress(c->group)) { /* the repair comes first */
        import_copy_end_turn(c);
        return false;
    }
    if (n->importing && n->importing != c)
        return false;
    n->importing = c;
    if (space_is_short(n) && c->in_flight > 0) /* what is in flight must not use up the reserve */
        return false;
    if (c->catches_up)
        return !upkeep_must_wait(c->group);
    if (!pace_allows(n, PACE_SHARD, import_copy_share(c)) ||
        upkeep_backpressure(c->group, bytes) != BACKPRESSURE_NONE)
        return false;
    pace_charge(n, PACE_SHARD, bytes);
    return true;
}

void import_copy_poll(struct import_copy *c)
{
    const struct piece *p;
    if (c->state == COPY_STARTS && c->group->applied >= c->barrier) {
        const struct kv_shard *s = shard_here(c);
        set_cursor(c, s->num == c->move.num ? s->cursor : BYTES_NONE);
        c->seq = s->num == c->move.num ? s->staged : 0;
        c->state = COPY_PULLS;
    }
    while ((p = g_queue_peek_head(&c->staged)) != NULL && is_replicated(p)) {
        pace_step_end(c->group->node, &c->window, &p->step, import_copy_share(c));
        drop_first(c, &c->staged);
    }
    while (c->state == COPY_PULLS && admit(c, next_bytes(c)))
        pull(c, next_bytes(c));
}

/* --- life cycle ------------------------------------------------------------------------------- */

void import_copy_init(struct import_copy *c)
{
    c->barrier = group_last_index(c->group);
    reset_window(c);
}

void import_copy_start(struct import_copy *c)
{
    ASSERT(c->state == COPY_IDLE);
    c->state = COPY_STARTS;
    import_copy_poll(c);
}

void import_copy_end_turn(struct import_copy *c)
{
    if (c->group->node->importing == c)
        c->group->node->importing = NULL;
}

void import_copy_finish(struct import_copy *c)
{
    drop_all(c);
    import_copy_end_turn(c);
    enc_finish(&c->cursor);
}
