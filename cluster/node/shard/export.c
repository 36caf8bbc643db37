/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/export.h"
#include "cluster/base/level.h"
#include "cluster/kv/shard/export.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/damaged_inputs.h"
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/shard/write_throttle.h"

/* Clients' puts wait behind a piece on the links and in the log, so a piece is no larger than a
 * client's write: a file block with its key. One piece is under way at a time, so the shard moves
 * as fast as the nodes have time for it. */
#define PIECE_BYTES (KIB(64) + KIB(4))
/* Pieces of a frozen shard are larger: nobody serves it, and its own clients wait for them. */
#define LAST_BYTES KIB(256)
#define KEEP_MS    200
/* The new owner does not keep a shard closed for so long (import.c), unless it is dead. */
#define CLOSED_MS 2000

/* --- pieces ----------------------------------------------------------------------------------- */

int serve_shard_pull(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_shard_pull m;
    if (dec_shard_pull(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = group_asked(c, id, m.gid);
    return g ? group_read_for(g, c, id, MSG_shard_pull, body) : 0;
}

static size_t most_bytes(const struct group *g, unsigned shard)
{
    bool frozen = shard < g->node->config.shards && kv_shard(g->kv, shard)->state == SHARD_FROZEN;
    return frozen ? LAST_BYTES : PIECE_BYTES;
}

size_t piece_bytes(const struct msg_shard_piece *p)
{
    size_t n = 0;
    for (uint32_t i = 0; i < p->n_rows; i++)
        n += p->rows[i].key.n + p->rows[i].value.n;
    return n;
}

static bool has_lost_pages(const struct msg_shard_piece *p)
{
    for (uint32_t i = 0; i < p->n_rows; i++)
        if (p->rows[i].gone == ROW_DAMAGED)
            return true;
    return false;
}

static bool abandon_lost_values(struct group *g, unsigned shard)
{
    uint8_t lo[2], hi[2];
    put_be16(lo, (uint16_t)shard);
    put_be16(hi, (uint16_t)(shard + 1));
    return inputs_abandon(g, bytes_of(lo, sizeof(lo)), bytes_of(hi, sizeof(hi)));
}

void read_shard_pull(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_shard_pull m;
    struct msg_shard_piece piece = {0};
    int err = dec_shard_pull(buf_bytes(r->body), &n->scratch, &m);
    if (err == 0)
        err = kv_try_export(g->kv, cold_read_prefetch(g), m.shard, m.num, m.cursor,
                            most_bytes(g, m.shard), &n->scratch, &piece);
    if (err == STORE_MISS) {
        cold_read_park(g, r, read);
        return;
    }
    if (err == 0 && has_lost_pages(&piece) &&
        (!page_repair_is_exhausted(g) || node_level(n) < LEVEL_7))
        err = -ERR_BUSY;
    if (err == STORE_LOST && abandon_lost_values(g, m.shard))
        err = -ERR_BUSY;
    err = damage_read_failed(g, err);
    if (!group_read_holds(g, read, r))
        return;
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        return;
    }
    throttle_piece(g->throttle, m.shard, piece_bytes(&piece), piece.ends_pass);
    CONN_ANSWER(n, r->token, shard_piece, r->id, &piece);
    request_destroy(r);
}

/* --- what stays after all --------------------------------------------------------------------- */

static void log_keep(struct group *g, const struct msg_shard_move *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_shard_move(&e, m);
    (void)!group_propose(g, KV_CMD_MOVE_KEEP, enc_view(&e), NULL);
}

/* The shard is recalled from the move to configuration `num`. Has this group logged that it keeps
 * the shard? If not, and if it still serves the shard, it logs that now. */
static bool keeps(struct group *g, unsigned shard, uint64_t num, uint32_t to)
{
    const struct kv_shard *s = kv_shard(g->kv, shard);
    const struct msg_shard_move m = {(uint16_t)shard, num, to};
    if (s->state == SHARD_OWNED && s->num == num)
        return true;
    if (shard_served(s))
        log_keep(g, &m);
    return false;
}

static void on_kept_told(void *ctx, int err, unsigned type, struct bytes body)
{
    (void)ctx, (void)err, (void)type, (void)body; /* keep_recalled tells it until it is applied */
}

static void keep_recalled(struct group *g)
{
    struct node *n = g->node;
    const struct kv *kv = node_group(n, 0)->kv;
    if (!kv || kv_config_recalled(kv) == 0 || n->now % TICKS(KEEP_MS) != 0)
        return;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct config *c = kv_config(kv);
    struct shard_id kept[SHARDS_MAX];
    struct msg_config_moved m = {.num = c->num, .shards = kept};
    uint32_t from;
    for (unsigned shard = 0; shard < c->n_shards; shard++)
        if (kv_config_way(kv, shard) == WAY_RECALLED && kv_config_is_pending(kv, shard, &from) &&
            from == g->gid && keeps(g, shard, c->num, c->owner[shard]))
            kept[m.n_shards++].shard = (uint16_t)shard;
    if (m.n_shards == 0)
        return;
    enc_config_moved(&e, &m);
    (void)ask_command(n, 0, KV_CMD_KEPT, enc_view(&e), KEEP_MS, on_kept_told, NULL);
}

/* --- what was closed and left ----------------------------------------------------------------- */

/* Logs BEGIN, as the new owner would to open the shard again. If the new owner comes back, it goes
 * on from there. */
static void export_open_again(struct group *g, unsigned shard)
{
    const struct kv_shard *s = kv_shard(g->kv, shard);
    const struct msg_shard_move m = {(uint16_t)shard, s->num, s->peer};
    CLEANUP(enc_finish) struct enc e = {0};
    enc_shard_move(&e, &m);
    (void)!group_propose(g, KV_CMD_MOVE_BEGIN, enc_view(&e), NULL);
}

static void open_closed(struct group *g)
{
    struct node *n = g->node;
    if (n->now - g->export_at < TICKS(CLOSED_MS))
        return;
    for (unsigned shard = 0; shard < n->config.shards; shard++) {
        const struct kv_shard *s = kv_shard(g->kv, shard);
        if (s->state == SHARD_CLOSING && s->index <= g->export_seen)
            export_open_again(g, shard);
    }
    g->export_seen = g->applied;
    g->export_at = n->now;
}

static void exports_tick(struct group *g)
{
    if (!g->leading || group_is_paused(g) || group_is_full(g))
        return;
    keep_recalled(g);
    open_closed(g);
}

bool exports_last_words(const struct group *g)
{
    unsigned untold;
    (void)kv_decisions(g->kv, &untold);
    for (unsigned shard = 0; untold > 0 && shard < g->node->config.shards; shard++)
        if (shard_served(kv_shard(g->kv, shard)))
            return false;
    return untold > 0;
}

const struct replica_part export_part = {
    .tick = exports_tick,
};
