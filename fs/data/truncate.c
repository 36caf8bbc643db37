/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What lies beyond the end of a file, and holes made in it.
 *
 * Blocks are written before the size that shows them, and a truncate sets the size before it frees
 * blocks. So between size and `hi` there may be bytes that a crash or an unfinished truncate left:
 * garbage, which nobody reads. What raises the size over it without overwriting it must first make it
 * zeros (clean_tail), and must not destroy what another mount writes there at the same time:
 *
 * - what a scan finds beyond the size is garbage or belongs to a flush under way whose last
 *   transaction compares the data version;
 * - the claim bumps the data version, if it is still the one read before the scan: from here such a
 *   flush fails its compare and writes everything again;
 * - then each block found is removed only if its version is still the one the scan saw.
 *
 * Where nothing is buffered, whole blocks go by ranges, and each of these transactions bumps the
 * data version. So a flush whose blocks are among them fails its compare, too, and what it writes
 * again comes later. That costs by the number of blocks; their versions cost as much as reading
 * them.
 *
 * Both kinds of step stamp the inode (inode_may_be_cleaned). So a flush that has lost its compare can
 * tell them from writes to other bytes, after which its blocks are still there.
 *
 * A sequential writer covers all bytes from the old size to the new one and never comes here.
 */
#include "fs/data/data_impl.h"

/* Whether the block that the size cuts has bytes behind it. */
static int tail_used(struct volume *v, const struct inode *n, unsigned shard, bool *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct key key = key_block(shard, inode_content_id(n), (uint32_t)(n->size / FS_BLOCK));
    txn_block_size(&t, key_view(&key));
    int rc = volume_run_reads(v, &t);
    if (rc)
        return rc;
    *ret = t.reply.reads[0].version != 0 && t.reply.reads[0].size > n->size % FS_BLOCK;
    return 0;
}

/* Drops from `found` what needs no cleaning: covered by what will be written, or short enough. */
static int keep_garbage(struct volume *v, const struct inode *n, uint64_t end, unsigned shard,
                        const struct buffer *except, GArray *found)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < found->len; i++) {
        struct found f = g_array_index(found, struct found, i);
        uint64_t start = (uint64_t)f.block * FS_BLOCK, lo, hi;
        bool dirty = !except ||
                     buffer_gap(except, MAX(start, n->size), MIN(start + FS_BLOCK, end), &lo, &hi);
        if (dirty && start < n->size) {
            int rc = tail_used(v, n, shard, &dirty);
            if (rc)
                return rc;
        }
        if (dirty)
            g_array_index(found, struct found, kept++) = f;
    }
    g_array_set_size(found, kept);
    return 0;
}

/* Returns inode.shrunk after t. */
static uint32_t txn_stamp(struct txn *t, const struct inode *n)
{
    const uint32_t stamps = (uint32_t)(n->data_version + 1) << 16 | (uint16_t)n->shrunk;
    uint8_t *p = arena_alloc(&t->arena, 4);
    put_le32(p, stamps);
    txn_write(t, KEY(key_inode(n->ino)), INODE_CLEANED, bytes_of(p + 2, 2));
    return stamps;
}

/* Runs t, and increments the data version with it. A volume that recovers sessions waits for the answer whatever the
 * thread's timeout, or it could later take this step for another mount's change. */
static int run_step(struct volume *v, struct txn *t, struct inode *n)
{
    const unsigned patience = volume_thread_patience(v->recovers ? 0 : volume_timeout_ms());
    const uint32_t stamps = txn_stamp(t, n);
    txn_add64(t, KEY(key_inode(n->ino)), INODE_DATA_VERSION, 1);
    int rc = volume_run(v, t);
    (void)volume_thread_patience(patience);
    if (rc)
        return rc;
    n->data_version++;
    n->shrunk = stamps;
    return 0;
}

static int claim_tail(struct volume *v, struct inode *n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_same_data(&t, n);
    return run_step(v, &t, n);
}

static int remove_found(struct volume *v, const struct inode *n, unsigned shard, GArray *found)
{
    for (unsigned i = 0; i < found->len;) {
        struct txn t CLEANUP(txn_finish) = {0};
        for (unsigned k = 0; k < TXN_COMPARES_MAX && i < found->len; k++, i++) {
            struct found f = g_array_index(found, struct found, i);
            struct key key = key_block(shard, inode_content_id(n), f.block);
            txn_version(&t, key_view(&key), f.version);
            if ((uint64_t)f.block * FS_BLOCK < n->size)
                txn_truncate(&t, key_view(&key), n->size % FS_BLOCK);
            else
                txn_delete(&t, key_view(&key));
        }
        int rc = volume_run(v, &t);
        if (rc)
            return rc;
    }
    return 0;
}

/* A lost inline block has no version until a write makes the cluster give it up
 * (cluster/kv/lost/lost_inline.h). These writes change nothing else: they delete only absent blocks. */
static int give_up_lost(struct volume *v, const struct inode *n, const struct block_range *r,
                        uint64_t from)
{
    g_autoptr(GArray) found = g_array_new(FALSE, FALSE, sizeof(struct found));
    int rc = 0;
    while (from < r->to && rc >= 0) {
        struct txn t CLEANUP(txn_finish) = {0};
        g_array_set_size(found, 0);
        rc = scan_blocks(v, inode_content_id(n), r, &from, TXN_COMPARES_MAX, false, found);
        for (unsigned i = 0; i < found->len; i++) {
            struct key key = key_block(r->shard, inode_content_id(n),
                                       g_array_index(found, struct found, i).block);
            txn_version(&t, key_view(&key), 0);
            txn_delete(&t, key_view(&key));
        }
        if (rc == 0 && found->len)
            rc = volume_run(v, &t);
    }
    return MIN(rc, 0);
}

static int clean_range(struct volume *v, struct inode *n, uint64_t end, const struct buffer *except,
                       const struct block_range *r)
{
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct found));
    int rc = 0;
    for (uint64_t from = r->from; from < r->to && rc == 0;) {
        g_array_set_size(found, 0);
        rc = scan_blocks(v, inode_content_id(n), r, &from, SCAN_ENTRIES_MAX, true, found);
        if (rc == -EIO && give_up_lost(v, n, r, from) == 0)
            rc = scan_blocks(v, inode_content_id(n), r, &from, SCAN_ENTRIES_MAX, true, found);
        if (rc == 0)
            rc = keep_garbage(v, n, end, r->shard, except, found);
        if (rc == 0 && found->len)
            rc = claim_tail(v, n);
        if (rc == 0 && found->len)
            rc = remove_found(v, n, r->shard, found);
    }
    g_array_free(found, TRUE);
    return rc;
}

/* All blocks of the range; they lie behind the end. */
static int remove_range(struct volume *v, struct inode *n, const struct block_range *r)
{
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct found));
    struct key lo, hi;
    uint64_t from = r->from, count = DELETE_STEP;
    range_blocks(r->shard, inode_content_id(n), r->from, r->to, &lo, &hi);
    int rc = scan_blocks(v, inode_content_id(n), r, &from, 1, false, found);
    while (rc == 0 && found->len && count == DELETE_STEP) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_same_data(&t, n);
        txn_delete_range(&t, key_view(&lo), key_view(&hi), DELETE_STEP);
        rc = run_step(v, &t, n);
        if (rc == 0 && t.reply.n_deleted != 1)
            rc = -EIO;
        if (rc == 0)
            count = t.reply.deleted[0].value;
    }
    g_array_free(found, TRUE);
    return rc;
}

/* A sparse file has no blocks in most ranges, so all are asked at once, and those are dropped. After an
 * error, so are all from the one that failed. */
static int drop_empty(struct volume *v, const struct inode *n, GArray *ranges)
{
    if (ranges->len < 2)
        return 0;
    GArray *survey = g_array_new(FALSE, FALSE, sizeof(struct surveyed));
    int rc = survey_ranges(v, inode_content_id(n), ranges, 1, survey);
    unsigned kept = 0;
    for (unsigned i = 0; i < survey->len; i++) {
        const struct surveyed *s = &g_array_index(survey, struct surveyed, i);
        if (s->blocks > 0 || s->rest.from < s->rest.to)
            g_array_index(ranges, struct block_range, kept++) =
                g_array_index(ranges, struct block_range, i);
    }
    g_array_set_size(ranges, kept);
    g_array_free(survey, TRUE);
    return rc;
}

int clean_tail(struct volume *v, struct inode *n, uint64_t end, const struct buffer *except)
{
    end = MIN(end, n->hi);
    uint64_t lo, hi;
    if (n->size >= end || (except && !buffer_gap(except, n->size, end, &lo, &hi)))
        return 0;
    GArray *ranges =
        data_ranges(v, inode_content(n), n->size / FS_BLOCK, (end + FS_BLOCK - 1) / FS_BLOCK);
    int unseen = drop_empty(v, n, ranges), rc = 0;
    /* Whole blocks first: the one that is cut may have to wait for a repair. */
    for (unsigned i = 0; i < ranges->len && rc == 0 && !except; i++) {
        struct block_range *r = &g_array_index(ranges, struct block_range, i), whole = *r;
        whole.from = MAX(r->from, (n->size + FS_BLOCK - 1) / FS_BLOCK);
        r->to = MIN(r->to, whole.from);
        rc = whole.from < whole.to ? remove_range(v, n, &whole) : 0;
    }
    for (unsigned i = 0; i < ranges->len && rc == 0; i++)
        rc = clean_range(v, n, end, except, &g_array_index(ranges, struct block_range, i));
    g_array_free(ranges, TRUE);
    return rc ? rc : unseen;
}

/* Blocks below the size go only if the file shrinks. Beyond it they go by a cleaning, or an append or clone lands on
 * them, which changes the size. And a mount that has raised `hi` may have left garbage in a gap. */
bool is_undisturbed(const struct inode *then, const struct inode *now, uint64_t end)
{
    const struct content a = inode_content(then), b = inode_content(now);
    if (!then->ino || a.id != b.id || a.place != b.place || inode_may_have_shrunk(now, then->data_version))
        return false;
    if (end <= MIN(then->size, now->size))
        return true;
    return now->size == then->size && now->hi == then->hi &&
           !inode_may_be_cleaned(now, then->data_version);
}

int clean_tail_once(struct volume *v, struct inode *n, uint64_t end, const struct buffer *except,
                    struct inode *cleaned)
{
    if (is_undisturbed(cleaned, n, end))
        return 0;
    const int rc = clean_tail(v, n, end, except);
    *cleaned = rc == 0 ? *n : (struct inode){0};
    return rc;
}

/* A mount that grows the file before that (or after a crash here) cleans it first, so a failure is
 * not an error. Nor is the file kept from others for long by a group that is out of reach: what is
 * left behind takes no block that was written since. Only one that fails during run_step is waited for. */
int drop_tail(struct vnode *vn, struct inode *n)
{
    struct patience before = patience_begin(OUTAGE_NS / 1000000);
    int rc = clean_tail(vn->v, n, n->hi, NULL);
    patience_end(before);
    vnode_learn(vn, n);
    return rc;
}

int free_tail(struct vnode *vn, struct inode *n)
{
    int rc = drop_tail(vn, n);
    volume_freed(vn->v);
    return rc;
}

/* --- holes ------------------------------------------------------------------------------------ */

/* The read tells the vnode that the new data version is this mount's own (CHANGE_COMMITTED). */
static void txn_step(struct txn *t, fs_ino ino)
{
    txn_get(t, KEY(key_inode(ino)));
    txn_add64(t, KEY(key_inode(ino)), INODE_DATA_VERSION, 1);
}

/* Whoever keeps the first blocks knows by the data version that they are as they were. So it steps
 * with them. */
static void step_near(struct txn *t, fs_ino ino, uint64_t block)
{
    if (block < BLOCKS_WITH_INODE)
        txn_step(t, ino);
}

/* Zeros over a part of one block, if there is one. */
static int zero_part(struct volume *v, const struct inode *n, uint64_t off, uint64_t len)
{
    if (len == 0)
        return 0;
    static const uint8_t zeros[FS_BLOCK];
    uint64_t block = off / FS_BLOCK;
    struct key key = schema_block_key(inode_content(n), block, v->shards);
    struct txn t CLEANUP(txn_finish) = {0};
    txn_exists(&t, key_view(&key));
    txn_write(&t, key_view(&key), off % FS_BLOCK, bytes_of(zeros, len));
    step_near(&t, n->ino, block);
    int rc = volume_run(v, &t);
    return rc > 0 ? 0 : rc; /* a hole already */
}

/* Those with the inode, all at once. */
static int delete_near(struct volume *v, fs_ino ino, struct bytes lo, struct bytes hi,
                       uint64_t *count)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_delete_range(&t, lo, hi, DELETE_STEP);
    step_near(&t, ino, 0);
    int rc = volume_run(v, &t);
    if (rc == 0 && t.reply.n_deleted == 1)
        *count += t.reply.deleted[0].value;
    return rc > 0 ? -EIO : rc;
}

static int delete_blocks(struct volume *v, const struct inode *n, uint64_t from, uint64_t to,
                         uint64_t *count)
{
    GArray *ranges = data_ranges(v, inode_content(n), from, to);
    int rc = 0;
    for (unsigned i = 0; i < ranges->len && rc == 0; i++) {
        const struct block_range *r = &g_array_index(ranges, struct block_range, i);
        struct key lo, hi;
        range_blocks(r->shard, inode_content_id(n), r->from, r->to, &lo, &hi);
        rc = r->from < BLOCKS_WITH_INODE
                 ? delete_near(v, n->ino, key_view(&lo), key_view(&hi), count)
                 : delete_range(v, key_view(&lo), key_view(&hi), count);
    }
    g_array_free(ranges, TRUE);
    return rc;
}

/* *ret_count: the blocks that went. */
static int zero_range(struct volume *v, const struct inode *n, uint64_t off, uint64_t end,
                      uint64_t *ret_count)
{
    *ret_count = 0;
    end = MIN(end, MIN(n->size, n->hi));
    if (off >= end)
        return 0;
    uint64_t first = (off + FS_BLOCK - 1) / FS_BLOCK, last = end / FS_BLOCK;
    if (first > last) /* within one block */
        return zero_part(v, n, off, end - off);
    int rc = zero_part(v, n, off, first * FS_BLOCK - off);
    if (rc == 0)
        rc = delete_blocks(v, n, first, last, ret_count);
    if (rc == 0)
        rc = zero_part(v, n, last * FS_BLOCK, end - last * FS_BLOCK);
    return rc;
}

/* Data changed without a change of size; so many blocks went. *ret is the file after that. */
static int touch_data(struct vnode *vn, uint64_t went, struct inode *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct bytes key = KEY(key_inode(vn->ino));
    txn_step(&t, vn->ino);
    if (went)
        txn_add64(&t, key, INODE_COUNTED, -(int64_t)went);
    txn_touch(&t, key);
    int rc = volume_run(vn->v, &t);
    if (rc == 0)
        rc = vnode_refresh(vn, ret);
    return rc > 0 ? -ESTALE : rc;
}

static int punch_claimed(struct vnode *vn, uint64_t off, uint64_t end)
{
    struct inode n, after;
    uint64_t went;
    int rc = vnode_refresh(vn, &after);
    do { /* the file may have got another content id meanwhile */
        n = after;
        if (rc == 0)
            rc = zero_range(vn->v, &n, off, end, &went);
        if (rc == 0)
            rc = touch_data(vn, n.counted ? went : 0, &after);
    } while (rc == 0 && inode_content_id(&after) != inode_content_id(&n));
    return rc;
}

int vnode_punch(struct vnode *vn, uint64_t off, uint64_t end)
{
    uint64_t session = volume_live_session(vn->v); /* as for an append (file.c) */
    int rc = vnode_claim(vn);
    if (rc)
        return rc;
    /* Begun, it ends, as a flush does: what it left behind could land on later writes. */
    struct client_cancel *x = volume_cancel();
    volume_thread_cancel(NULL);
    rc = vnode_flush(vn, FLUSH_MODIFY);
    if (rc == 0) {
        volume_thread_session(session);
        do
            rc = punch_claimed(vn, off, end);
        while (vnode_may_repeat(vn, rc, &session));
        volume_thread_session(0);
    }
    volume_thread_cancel(x);
    vnode_release(vn);
    return rc;
}
