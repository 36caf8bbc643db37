/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/salvage/salvage_rows.h"

#include "cluster/client/scanner.h"

static bool run(struct rows *r, struct txn *t)
{
    if (r->err == 0)
        r->err = txn_run(r->o->client, t, r->o->timeout_ms, NULL);
    if (r->err == 0 && t->reply.n_reads != t->m.n_reads)
        r->err = -ERR_INVALID;
    return r->err == 0;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void flush(struct rows *r)
{
    r->writes.session = r->o->session;
    if (r->writes.m.n_writes > 0)
        (void)run(r, &r->writes);
    txn_reset(&r->writes);
}

/* A transaction that takes one more write of this key. */
static struct txn *batch_for(struct rows *r, struct bytes key)
{
    if (r->writes.m.n_writes == TXN_WRITES_MAX || get_be16(key.p) != r->shard)
        flush(r);
    r->shard = get_be16(key.p);
    return &r->writes;
}

void rows_put(struct rows *r, struct bytes key, struct bytes value)
{
    struct txn *t = batch_for(r, key);
    txn_put(t, key, arena_copy(&t->arena, value));
}

void rows_put64(struct rows *r, struct bytes key, uint64_t value)
{
    uint8_t p[8];
    put_le64(p, value);
    rows_put(r, key, bytes_of(p, sizeof(p)));
}

void rows_put_inode(struct rows *r, const struct inode *n)
{
    uint8_t row[INODE_SIZE];
    inode_encode(n, row);
    const struct key key = key_inode(n->ino);
    struct txn *t = batch_for(r, key_view(&key));
    txn_write(t, key_view(&key), 0, arena_copy(&t->arena, bytes_of(row, sizeof(row))));
}

void rows_set_field(struct rows *r, fs_ino ino, enum inode_offset field, uint64_t value)
{
    const struct key key = key_inode(ino);
    struct txn *t = batch_for(r, key_view(&key));
    uint8_t *p = arena_alloc(&t->arena, 8);
    put_le64(p, value);
    const bool narrow = field == INODE_NLINK || field == INODE_XATTRS;
    txn_write(t, key_view(&key), field, bytes_of(p, narrow ? 4 : 8));
}

void rows_delete(struct rows *r, struct bytes key)
{
    txn_delete(batch_for(r, key), key);
}

int rows_finish(struct rows *r)
{
    flush(r);
    txn_finish(&r->writes);
    return r->err;
}

/* --- reading ---------------------------------------------------------------------------------- */

struct bytes rows_get(struct rows *r, struct bytes key, struct arena *a)
{
    struct txn t CLEANUP(txn_finish) = {0};
    flush(r);
    txn_get(&t, key);
    if (!run(r, &t) || t.reply.reads[0].version == 0)
        return BYTES_NONE;
    return t.reply.reads[0].value.n ? arena_copy(a, t.reply.reads[0].value) : bytes_str("");
}

static int run_page(void *rows, struct txn *t)
{
    struct rows *r = rows;
    flush(r);
    return run(r, t) ? 0 : r->err;
}

static void scan_shard(struct rows *r, unsigned shard, uint8_t tag, bool with_values, rows_fn *fn,
                       void *ctx)
{
    const uint8_t lo[] = {(uint8_t)(shard >> 8), (uint8_t)shard, tag};
    const uint8_t hi[] = {lo[0], lo[1], (uint8_t)(tag + 1)};
    const struct bytes from = bytes_of(lo, sizeof(lo)), to = bytes_of(hi, sizeof(hi));
    struct scanner s CLEANUP(scanner_finish) = {run_page, r, -ERR_INVALID};
    if (with_values)
        txn_scan(&s.request, from, to, SCAN_ENTRIES_MAX, false);
    else
        txn_keys(&s.request, from, to, SCAN_ENTRIES_MAX);
    for (const struct kv_pair *p; (p = scanner_next(&s));)
        fn(ctx, p->key, p->value);
    r->err = r->err ? r->err : s.err;
}

void rows_scan(struct rows *r, uint8_t tag, bool with_values, rows_fn *fn, void *ctx)
{
    for (unsigned shard = 0; shard < r->shards; shard++)
        scan_shard(r, shard, tag, with_values, fn, ctx);
}

/* --- gaps ------------------------------------------------------------------------------------- */

bool rows_in_gap(const struct rows *r, struct bytes lo, struct bytes hi)
{
    size_t first = 0; /* of the gaps that end after lo */
    for (size_t end = r->o->n_gaps; first < end;) {
        size_t middle = first + (end - first) / 2;
        if (bytes_cmp(r->o->gaps[middle].before, lo) <= 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first < r->o->n_gaps && bytes_cmp(r->o->gaps[first].after, hi) < 0;
}
