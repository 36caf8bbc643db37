/* SPDX-License-Identifier: Apache-2.0 */
/* Blocks of data to and from the cluster, several requests under way at once. */
#include "cluster/base/clock.h"
#include "fs/data/data_impl.h"
#include "fs/data/write_window.h"

/* A request for blocks of one shard. */
struct piece {
    struct txn t;
    uint64_t off;
    size_t n;
    uint64_t sent_ns, in_flight; /* of a write (write_window.h) */
};

/* A full write buffer goes out at once, so that a flush waits for the network only once. It may begin
 * inside a request and cross a stripe. */
#define PIPELINE_MAX (EXTENTS_MAX / BLOCKS_PER_TXN + 2)

/* Requests in the order they were started. */
struct pipeline {
    struct volume *v;
    uint64_t session;
    unsigned depth; /* so many at a time, at most PIPELINE_MAX */
    struct piece pieces[PIPELINE_MAX];
    unsigned head, count;
    int (*done)(void *arg, struct piece *p); /* of a request that was answered well */
    void *arg;
};

static struct pipeline pipeline_of(struct volume *v, unsigned depth,
                                   int (*done)(void *arg, struct piece *p), void *arg)
{
    return (struct pipeline){
        .v = v, .session = volume_session(v), .depth = depth, .done = done, .arg = arg};
}

static int pipeline_wait(struct pipeline *q, bool cancelable)
{
    struct piece *p = &q->pieces[q->head];
    q->head = (q->head + 1) % q->depth;
    q->count--;
    int rc = cancelable ? volume_wait(q->v, &p->t, q->session)
                        : volume_wait_to_end(q->v, &p->t, q->session);
    if (rc == 0 && q->done)
        rc = q->done(q->arg, p);
    return rc > 0 ? -EIO : rc;
}

/* The next piece to fill; waits for the oldest when all are under way. */
static int pipeline_next(struct pipeline *q, bool cancelable, struct piece **ret)
{
    int rc = 0;
    if (q->count == q->depth)
        rc = pipeline_wait(q, cancelable);
    if (rc)
        return rc;
    *ret = &q->pieces[(q->head + q->count) % q->depth];
    txn_reset(&(*ret)->t);
    return 0;
}

static int pipeline_start(struct pipeline *q, struct piece *p)
{
    int rc = volume_start(q->v, &p->t, q->session);
    if (rc == 0)
        q->count++;
    return rc > 0 ? -EIO : rc;
}

/* Waits for all, whatever happened; the first error counts. */
static int pipeline_end(struct pipeline *q, bool cancelable, int rc)
{
    while (q->count) {
        int got = pipeline_wait(q, cancelable);
        rc = rc ? rc : got;
    }
    for (unsigned i = 0; i < q->depth; i++)
        txn_finish(&q->pieces[i].t);
    return rc;
}

/* --- reading ---------------------------------------------------------------------------------- */

/* A smaller read gains less from a local follower than it loses by waiting for a read index. */
#define BULK_READ_MIN KIB(256)

struct reading {
    uint8_t *p;
    uint64_t off; /* of p[0] */
    uint64_t near;
    bool holes;
};

static int take_blocks(void *arg, struct piece *piece)
{
    struct reading *r = arg;
    uint64_t at = piece->off, end = piece->off + piece->n;
    for (uint32_t i = 0; at < end; i++) {
        if (i >= piece->t.reply.n_reads)
            return -EIO;
        uint64_t next = MIN(end, (at / FS_BLOCK + 1) * FS_BLOCK);
        struct bytes value = piece->t.reply.reads[i].value;
        size_t n = MIN(value.n, next - at);
        uint8_t *to = r->p + (at - r->off);
        if (n)
            memcpy(to, value.p, n);
        memset(to + n, 0, next - at - n);
        r->holes |= n < next - at;
        at = next;
    }
    if (piece->t.near)
        r->near += piece->n;
    return 0;
}

/* Where the request that begins at off ends: same shard, at most so many blocks. */
static uint64_t piece_end(uint64_t off, uint64_t end, unsigned blocks)
{
    uint64_t block = off / FS_BLOCK;
    uint64_t border = MIN(schema_stripe_end(block), block + blocks);
    return MIN(end, border * FS_BLOCK);
}

/* Appends a GET per block of the piece. */
static void get_blocks(struct volume *v, struct content c, struct piece *piece)
{
    uint64_t end = piece->off + piece->n;
    piece->t.leased = true;
    for (uint64_t at = piece->off; at < end;) {
        uint64_t next = MIN(end, (at / FS_BLOCK + 1) * FS_BLOCK);
        struct key key = schema_block_key(c, at / FS_BLOCK, v->shards);
        txn_get_part(&piece->t, key_view(&key), at % FS_BLOCK, next - at);
        at = next;
    }
}

static int read_small(struct volume *v, fs_ino ino, fs_ino content_id, struct piece *piece,
                      struct reading *reading, struct inode *ret)
{
    get_blocks(v, content_default(content_id), piece); /* the place plays no part in these */
    unsigned at = txn_get_part(&piece->t, KEY(key_inode(ino)), 0, INODE_SIZE);
    int rc = volume_run(v, &piece->t);
    if (rc == 0 && piece->t.reply.n_reads != at + 1)
        rc = -EIO;
    if (rc == 0)
        rc = take_blocks(reading, piece);
    if (rc == 0 && piece->t.reply.reads[at].version == 0)
        rc = -ESTALE;
    if (rc == 0)
        rc = inode_decode(ino, piece->t.reply.reads[at].value, ret);
    return rc > 0 ? -EIO : rc;
}

int data_read_small(struct volume *v, fs_ino ino, fs_ino content_id, void *p, size_t n,
                    uint64_t off, struct inode *ret, uint64_t *near)
{
    struct reading reading;
    struct inode now = {.ino = ino, .content_id = content_id};
    int rc;
    ASSERT(off + n <= FS_INODE_STRIPE);
    do { /* the content id may have changed */
        struct piece piece = {.off = off, .n = n};
        reading = (struct reading){.p = p, .off = off};
        content_id = inode_content_id(&now);
        rc = read_small(v, ino, content_id, &piece, &reading, &now);
        now.tail = BYTES_NONE;
        txn_finish(&piece.t);
    } while (rc == 0 && inode_content_id(&now) != content_id);
    if (rc)
        return rc;
    *near += reading.near;
    *ret = now;
    return 0;
}

int data_read(struct volume *v, struct content c, void *p, size_t n, uint64_t off, uint64_t *near)
{
    struct reading reading = {.p = p, .off = off};
    struct pipeline q = pipeline_of(v, TXNS_IN_FLIGHT, take_blocks, &reading);
    uint64_t end = off + n;
    int rc = 0;
    while (off < end && rc == 0) {
        struct piece *piece;
        rc = pipeline_next(&q, true, &piece);
        if (rc)
            break;
        piece->off = off;
        piece->n = piece_end(off, end, BLOCKS_PER_TXN) - off;
        off += piece->n;
        get_blocks(v, c, piece);
        piece->t.bulk = n >= BULK_READ_MIN;
        rc = pipeline_start(&q, piece);
    }
    rc = pipeline_end(&q, true, rc);
    *near += reading.near;
    return rc ? rc : reading.holes;
}

unsigned txn_block_size(struct txn *t, struct bytes key)
{
    return txn_get_part(t, key, FS_BLOCK, 1); /* a length of 0 would mean all */
}

/* --- writing ---------------------------------------------------------------------------------- */

static bool all_zero(const uint8_t *p, size_t n)
{
    return n == 0 || (p[0] == 0 && memcmp(p, p + 1, n - 1) == 0);
}

bool data_put_extent(struct volume *v, struct txn *t, struct content c, const struct extent *e)
{
    struct key key = schema_block_key(c, e->off / FS_BLOCK, v->shards);
    affinity_note_write(v, schema_block_shard(c, e->off / FS_BLOCK, v->shards), e->len);
    if (e->off == 0)
        affinity_note_fill(v);
    if (e->len < FS_BLOCK) {
        txn_write(t, key_view(&key), e->off % FS_BLOCK, bytes_of(e->data, e->len));
        return true;
    }
    uint32_t len = e->len;
    while (len > 0 && all_zero(e->data + len - KIB(4), KIB(4)))
        len -= (uint32_t)KIB(4);
    if (len == 0)
        txn_delete(t, key_view(&key)); /* a hole */
    else
        txn_put(t, key_view(&key), bytes_of(e->data, len));
    return len > 0;
}

/* Takes the extents from i on that fit one request, and returns the index behind them. Scattered
 * small ones share a request, as far as it can count their blocks. It ends between two blocks: if
 * the next request overtook it, a shared block would not be counted as new. */
static unsigned fill_piece(struct content c, const struct buffer *b, unsigned i, uint64_t most,
                           struct piece *piece, struct block_count *y)
{
    const uint64_t end = schema_stripe_end(buffer_at(b, i)->off / FS_BLOCK);
    uint64_t last = UINT64_MAX, bytes = 0;
    unsigned blocks = 0;
    for (; i < buffer_count(b) && piece->t.m.n_writes < TXN_WRITES_MAX / 2; i++) {
        const struct extent *e = buffer_at(b, i);
        const uint64_t block = e->off / FS_BLOCK;
        bool full = blocks == TXN_READS_MAX || bytes + FS_BLOCK > most * FS_BLOCK;
        if (block >= end || (full && block != last))
            break;
        blocks += block != last;
        last = block;
        bytes += e->len;
        block_count_put(y, &piece->t, c, e);
    }
    piece->n = bytes;
    return i;
}

struct block_writer {
    struct pipeline q;
    struct content content;
    struct block_count *count;
    GArray *written;
    struct write_window *window;
    uint64_t in_flight; /* bytes; meaningless after an error */
};

/* t has written blocks of one shard. If write-back has only logged it, they get a version that no key has. */
static int note_written(const struct txn *t, GArray *written)
{
    for (uint32_t i = 0; i < t->m.n_writes; i++) {
        struct found f = {.version = UINT64_MAX};
        if (t->reply.n_versions == 1)
            f.version = t->m.writes[i].op == KV_DELETE ? 0 : t->reply.versions[0].version;
        const int rc = key_parse_block(t->m.writes[i].key, &f.block);
        if (rc)
            return rc;
        g_array_append_val(written, f);
    }
    return 0;
}

static int take_stored(void *arg, struct piece *piece)
{
    struct block_writer *w = arg;
    w->count->delta += block_count_holes(&piece->t, 0);
    w->in_flight -= piece->n;
    write_window_stored(w->window, piece->n, piece->in_flight, piece->sent_ns);
    return w->written ? note_written(&piece->t, w->written) : 0;
}

struct block_writer *block_writer_create(struct volume *v, struct content c, struct block_count *y,
                                         GArray *written)
{
    struct block_writer *w = g_new(struct block_writer, 1);
    *w = (struct block_writer){pipeline_of(v, PIPELINE_MAX, take_stored, w), c, y, written,
                               v->data->write_window};
    write_window_enter(w->window);
    return w;
}

int block_writer_send(struct block_writer *w, const struct buffer *b, unsigned first,
                      struct block_count *y)
{
    int rc = 0;
    unsigned i = first, sent = 0;
    while (i < buffer_count(b) && buffer_at(b, i)->off < FS_INODE_STRIPE)
        i++;
    for (; i < buffer_count(b) && rc == 0; sent++) {
        struct piece *piece;
        while (rc == 0 && w->q.count > 0 && !write_window_is_open(w->window, w->in_flight))
            rc = block_writer_wait(w);
        if (rc == 0)
            rc = pipeline_next(&w->q, false, &piece);
        if (rc)
            break;
        i = fill_piece(w->content, b, i, write_window_blocks(w->window), piece, y);
        piece->in_flight = w->in_flight += piece->n;
        piece->sent_ns = clock_mono_ns();
        rc = pipeline_start(&w->q, piece);
    }
    while (rc == 0 && w->q.count > sent)
        rc = block_writer_wait(w);
    return rc;
}

bool block_writer_is_busy(const struct block_writer *w)
{
    return w->q.count > 0;
}

int block_writer_wait(struct block_writer *w)
{
    return pipeline_wait(&w->q, false);
}

void block_writer_destroy(struct block_writer *w)
{
    /* Never given up: a request left behind could land on top of a later write. */
    (void)pipeline_end(&w->q, false, 0);
    write_window_leave(w->window);
    g_free(w);
}

bool blocks_are_unchanged(struct volume *v, struct content c, const GArray *written)
{
    const struct found *f = (const void *)written->data;
    for (unsigned i = 0; i < written->len;) { /* a read cannot span groups */
        struct txn t CLEANUP(txn_finish) = {0};
        const uint64_t end = schema_stripe_end(f[i].block);
        for (; i < written->len && f[i].block < end; i++)
            txn_version(&t, KEY(schema_block_key(c, f[i].block, v->shards)), f[i].version);
        if (volume_run(v, &t))
            return false;
    }
    return true;
}

int scan_blocks(struct volume *v, fs_ino content_id, const struct block_range *r, uint64_t *from,
                unsigned most, bool versions, GArray *ret)
{
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    struct key lo, hi;
    range_blocks(r->shard, content_id, *from, r->to, &lo, &hi);
    if (versions)
        txn_scan(&s.request, key_view(&lo), key_view(&hi), most, true);
    else
        txn_keys(&s.request, key_view(&lo), key_view(&hi), most);
    const struct kv_result *res = scanner_next_page(&s);
    if (!res)
        return s.err;
    for (uint32_t i = 0; i < res->n_pairs; i++) {
        struct found f = {.version = res->pairs[i].version};
        int rc = key_parse_block(res->pairs[i].key, &f.block);
        if (rc)
            return rc;
        g_array_append_val(ret, f);
        *from = (uint64_t)f.block + 1;
    }
    if (s.done)
        *from = r->to;
    return 0;
}

struct survey {
    const GArray *ranges;
    GArray *answers;
};

static int take_survey(void *arg, struct piece *piece)
{
    struct survey *s = arg;
    if (piece->t.reply.n_reads != 1)
        return -EIO;
    const struct kv_result *res = &piece->t.reply.reads[0];
    struct surveyed answer = {g_array_index(s->ranges, struct block_range, s->answers->len),
                              res->n_pairs};
    uint32_t last = 0;
    int rc = res->n_pairs ? key_parse_block(res->pairs[res->n_pairs - 1].key, &last) : 0;
    if (rc)
        return rc;
    if (!res->more)
        answer.rest.from = answer.rest.to;
    else if (res->n_pairs)
        answer.rest.from = (uint64_t)last + 1;
    g_array_append_val(s->answers, answer);
    return 0;
}

int survey_ranges(struct volume *v, fs_ino content_id, const GArray *ranges, unsigned most,
                  GArray *ret)
{
    struct survey s = {ranges, ret};
    struct pipeline q = pipeline_of(v, PIPELINE_MAX, take_survey, &s);
    int rc = 0;
    for (unsigned i = 0; i < ranges->len && rc == 0; i++) {
        const struct block_range *r = &g_array_index(ranges, struct block_range, i);
        struct piece *piece;
        struct key lo, hi;
        rc = pipeline_next(&q, true, &piece);
        if (rc)
            break;
        range_blocks(r->shard, content_id, r->from, r->to, &lo, &hi);
        txn_keys(&piece->t, key_view(&lo), key_view(&hi), most);
        rc = pipeline_start(&q, piece);
    }
    while (rc == 0 && q.count)
        rc = pipeline_wait(&q, true);
    /* After an error the others are of no use, and must not add their timeouts to it. */
    q.done = NULL;
    struct patience before = patience_begin(1);
    rc = pipeline_end(&q, true, rc);
    patience_end(before);
    return rc;
}

int delete_range(struct volume *v, struct bytes lo, struct bytes hi, uint64_t *count)
{
    for (;;) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_delete_range(&t, lo, hi, DELETE_STEP);
        int rc = volume_run(v, &t);
        if (rc)
            return rc < 0 ? rc : -EIO;
        if (t.reply.n_deleted != 1)
            return -EIO;
        if (count)
            *count += t.reply.deleted[0].value;
        if (t.reply.deleted[0].value < DELETE_STEP)
            return 0;
    }
}

/* --- cloning ---------------------------------------------------------------------------------- */

struct cloning {
    GArray *ranges; /* piece.off is an index */
    uint64_t blocks;
};

static int take_cloned(void *arg, struct piece *piece)
{
    struct cloning *c = arg;
    struct block_range *r = &g_array_index(c->ranges, struct block_range, piece->off);
    struct txn_cloned done;
    uint32_t next = 0;
    if (txn_cloned(&piece->t, &done) < 0 ||
        (done.next.n && (key_parse_block(done.next, &next) || next <= r->from)))
        return -EIO;
    r->from = done.next.n ? next : r->to;
    c->blocks += done.keys;
    return 0;
}

int data_clone(struct volume *v, fs_ino content_id, fs_ino source, uint64_t snapshot,
               GArray *ranges, uint64_t *blocks)
{
    struct cloning c = {.ranges = ranges};
    int rc = 0;
    for (bool more = true; more && rc == 0;) { /* a request may do only a part of its range */
        struct pipeline q = pipeline_of(v, PIPELINE_MAX, take_cloned, &c);
        more = false;
        for (unsigned i = 0; i < ranges->len && rc == 0; i++) {
            const struct block_range *r = &g_array_index(ranges, struct block_range, i);
            struct key lo, hi, from = key_block(r->shard, source, 0);
            struct piece *piece;
            if (r->from >= r->to)
                continue;
            rc = pipeline_next(&q, false, &piece);
            if (rc)
                break;
            more = true;
            piece->off = i;
            range_blocks(r->shard, content_id, r->from, r->to, &lo, &hi);
            txn_clone(&piece->t, key_view(&lo), key_view(&hi),
                      arena_copy(&piece->t.arena, bytes_of(from.p, KEY_BLOCK_NUMBER)), snapshot);
            rc = pipeline_start(&q, piece);
        }
        rc = pipeline_end(&q, false, rc);
    }
    *blocks += c.blocks;
    return rc;
}

/* --- ranges ----------------------------------------------------------------------------------- */

GArray *data_ranges(struct volume *v, struct content c, uint64_t from, uint64_t to)
{
    GArray *ranges = g_array_new(FALSE, FALSE, sizeof(struct block_range));
    if (from >= to)
        return ranges;
    uint64_t first = from / BLOCKS_PER_STRIPE, last = (to - 1) / BLOCKS_PER_STRIPE;
    if (from < BLOCKS_WITH_INODE) {
        struct block_range r = {ino_shard(c.id), from, MIN(to, BLOCKS_WITH_INODE)};
        g_array_append_val(ranges, r);
        from = BLOCKS_WITH_INODE;
    }
    if (from >= to)
        return ranges;
    if (last - first >= v->shards) { /* every shard may have some: one range each */
        for (unsigned shard = 0; shard < v->shards; shard++) {
            struct block_range r = {shard, from, to};
            g_array_append_val(ranges, r);
        }
        return ranges;
    }
    for (uint64_t s = first; s <= last; s++) {
        struct block_range r = {
            schema_block_shard(c, MAX(s * BLOCKS_PER_STRIPE, BLOCKS_WITH_INODE), v->shards),
            MAX(from, s * BLOCKS_PER_STRIPE), MIN(to, (s + 1) * BLOCKS_PER_STRIPE)};
        g_array_append_val(ranges, r);
    }
    return ranges;
}
