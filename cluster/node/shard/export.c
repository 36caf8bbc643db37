/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/shard/export.h"
#include "cluster/kv/shard/export.h"
#include "cluster/node/link/ask.h"
#include "cluster/node/link/request.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/damaged_inputs.h"
#include "cluster/node/replica/page_repair.h"
#include "cluster/node/shard/write_throttle.h"

/* Pieces of a frozen shard are larger: nobody serves it, and its own clients wait for them. */
#define LAST_BYTES KIB(256)
#define KEEP_MS    200
/* The new owner does not keep a shard closed for so long (import.c), unless it is dead. */
#define CLOSED_MS 2000
#define COLD_MS   1000 /* after which a pull that waits for the disk holds up no others */

/* Where SHARD_STREAM goes on in a shard, in the middle of a pass. The new owner checks the cursor of
 * each piece, so this may be lost or out of date. */
struct stream {
    uint64_t num;
    struct enc next;
    /* The pull that waits for the disk. Others would only fetch the same rows, so they are held. */
    uint64_t cold_id;
    uint64_t cold_until; /* tick; 0: none waits */
};

struct held_pull {
    struct request *request;
    struct raft_read read;
};

struct exports {
    GHashTable *streams; /* shard -> struct stream */
    GQueue held;         /* struct held_pull, oldest first */
    raft_index seen;     /* what was applied at the last look for closed shards, */
    uint64_t seen_at;    /* and when that was (tick) */
};

/* --- pieces ----------------------------------------------------------------------------------- */

static size_t most_bytes(const struct group *g, unsigned shard, size_t asked)
{
    bool frozen = shard < g->node->config.shards && kv_shard(g->kv, shard)->state == SHARD_FROZEN;
    return CLAMP(asked, frozen ? LAST_BYTES : SHARD_PIECE_LEAST, SHARD_PIECE_BYTES);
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

/* After an error the request is taken over: it is answered, or served again later. STORE_MISS: it
 * waits for the disk. */
static int read_piece(struct group *g, struct request *r, const struct raft_read *read,
                      const struct msg_shard_stream *m, struct msg_shard_piece *ret)
{
    struct node *n = g->node;
    struct msg_shard_piece piece = {0};
    int err = kv_try_export(g->kv, cold_read_prefetch(g), m->shard, m->num, m->cursor,
                            most_bytes(g, m->shard, m->bytes), &n->scratch, &piece);
    if (err == STORE_MISS) {
        cold_read_park(g, r, read);
        return err;
    }
    if (err == 0 && has_lost_pages(&piece) && !page_repair_is_exhausted(g))
        err = -ERR_BUSY;
    if (err == STORE_LOST && abandon_lost_values(g, m->shard))
        err = -ERR_BUSY;
    err = damage_read_failed(g, err);
    if (!group_read_holds(g, read, r))
        return -ERR_BUSY;
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        return err;
    }
    throttle_piece(g->stages->throttle, m->shard, piece_bytes(&piece), piece.ends_pass);
    *ret = piece;
    return 0;
}

/* --- streams ---------------------------------------------------------------------------------- */

int serve_shard_stream(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_shard_stream m;
    if (dec_shard_stream(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = group_asked(c, id, m.gid);
    return g ? group_read_for(g, c, id, MSG_shard_stream, body) : 0;
}

static void stream_destroy(void *stream)
{
    enc_finish(&((struct stream *)stream)->next);
    g_free(stream);
}

static void stream_advance(struct exports *x, const struct msg_shard_stream *m,
                           const struct msg_shard_piece *sent)
{
    g_hash_table_remove(x->streams, GUINT_TO_POINTER(m->shard));
    if (sent->ends_pass)
        return;
    struct stream *s = g_new0(struct stream, 1);
    s->num = m->num;
    enc_raw(&s->next, sent->next.p, sent->next.n);
    g_hash_table_insert(x->streams, GUINT_TO_POINTER(m->shard), s);
}

static int stream_piece(struct group *g, struct request *r, const struct raft_read *read,
                        const struct msg_shard_stream *m)
{
    struct enc *out = &g->node->out;
    struct msg_shard_piece piece;
    int err = read_piece(g, r, read, m, &piece);
    if (err != 0)
        return err;
    enc_reset(out);
    size_t at = frame_begin(out);
    enc_bytes(out, m->cursor);
    enc_shard_piece(out, &piece);
    frame_end(out, at, MSG_shard_stream_reply, r->id);
    conn_answer(g->node, r->token, enc_view(out));
    stream_advance(g->exports, m, &piece);
    request_destroy(r);
    return 0;
}

void read_shard_stream(struct group *g, struct request *r, const struct raft_read *read)
{
    struct node *n = g->node;
    struct msg_shard_stream m;
    int err = dec_shard_stream(buf_bytes(r->body), &n->scratch, &m);
    ASSERT(err == 0); /* serve_shard_stream has decoded it */
    struct stream *s = g_hash_table_lookup(g->exports->streams, GUINT_TO_POINTER(m.shard));
    if (!m.follows) {
        (void)stream_piece(g, r, read, &m);
    } else if (!s || s->num != m.num) {
        request_fail(r, -ERR_STALE, 0, NULL);
    } else if (n->now < s->cold_until && r->id != s->cold_id) {
        const struct held_pull h = {r, *read};
        g_queue_push_tail(&g->exports->held, g_memdup2(&h, sizeof(h)));
    } else {
        m.cursor = enc_view(&s->next);
        s->cold_id = r->id;
        s->cold_until = 0;
        if (stream_piece(g, r, read, &m) == STORE_MISS)
            s->cold_until = n->now + TICKS(COLD_MS);
    }
}

static void serve_held(struct group *g)
{
    for (guint i = g->exports->held.length; i > 0 && g->exports->held.length > 0; i--) {
        g_autofree struct held_pull *h = g_queue_pop_head(&g->exports->held);
        g->node->on_read(g, h->request, &h->read);
    }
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
    if (n->now - g->exports->seen_at < TICKS(CLOSED_MS))
        return;
    for (unsigned shard = 0; shard < n->config.shards; shard++) {
        const struct kv_shard *s = kv_shard(g->kv, shard);
        if (s->state == SHARD_CLOSING && s->index <= g->exports->seen)
            export_open_again(g, shard);
    }
    g->exports->seen = g->applied;
    g->exports->seen_at = n->now;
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

static void exports_create(struct group *g)
{
    g->exports = g_new0(struct exports, 1);
    g->exports->streams = g_hash_table_new_full(NULL, NULL, NULL, stream_destroy);
}

static void exports_fail(struct group *g, int err)
{
    for (struct held_pull *h; (h = g_queue_pop_head(&g->exports->held)) != NULL; g_free(h))
        request_fail(h->request, err, group_hint(g), NULL);
}

static void exports_destroy(struct group *g)
{
    for (struct held_pull *h; (h = g_queue_pop_head(&g->exports->held)) != NULL; g_free(h))
        request_destroy(h->request);
    g_hash_table_destroy(g->exports->streams);
    g_free(g->exports);
}

const struct replica_part export_part = {
    .create = exports_create,
    .destroy = exports_destroy,
    .fail = exports_fail,
    .applied = serve_held,
    .tick = exports_tick,
};
