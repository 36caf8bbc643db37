/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/snapshot_source.h"

#include "cluster/client/scanner.h"
#include "cluster/client/snapshots.h"

#define LIST_MS 30000

int snapshot_source_find(struct client *c, const char *name, struct snapshot_info *ret,
                         struct errmsg *msg)
{
    g_autofree struct snapshot_catalog *catalog = g_new0(struct snapshot_catalog, 1);
    int err = client_shards(c) ? 0 : client_probe(c, LIST_MS, msg);
    if (err == 0)
        err = snapshots_list(c, LIST_MS, NULL, catalog, msg);
    if (err < 0)
        return err;
    const struct snapshot_info *found = snapshot_by_name(catalog, name);
    if (!found)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "there is no snapshot \"%s\": see raftfsctl snapshot list", name);
    *ret = *found;
    return 0;
}

static int run(struct client *c, const struct snapshot_info *snapshot, struct txn *t,
               struct errmsg *msg)
{
    t->snapshot = snapshot->number;
    int err = txn_run(c, t, SNAPSHOT_SOURCE_WAIT_S * 1000, NULL);
    if (err == -ERR_NOT_FOUND)
        return errmsg_set(msg, err, "snapshot \"%s\" was removed during the backup",
                          snapshot->name);
    if (err < 0)
        return errmsg_set(msg, err, "read snapshot \"%s\": %s; see raftfsctl health",
                          snapshot->name, err_text(err));
    return 0;
}

static struct bytes shard_start(uint8_t space[2], unsigned shard)
{
    put_be16(space, (uint16_t)shard);
    return bytes_of(space, 2);
}

/* Every scan reports the counter. These cover only the shard's lowest key. */
int snapshot_source_counters(struct client *c, const struct snapshot_info *snapshot,
                             uint64_t *counters, struct errmsg *msg)
{
    for (unsigned first = 0; first < client_shards(c); first += TXN_READS_MAX) {
        struct txn t CLEANUP(txn_finish) = {0};
        unsigned n = MIN(client_shards(c) - first, TXN_READS_MAX);
        for (unsigned i = 0; i < n; i++) {
            uint8_t key[3] = {0};
            txn_scan(&t, shard_start(key, first + i), bytes_of(key, sizeof(key)), 1, true);
        }
        int err = run(c, snapshot, &t, msg);
        if (err < 0)
            return err;
        for (unsigned i = 0; i < n; i++)
            counters[first + i] = t.reply.reads[i].version;
    }
    return 0;
}

/* One call of snapshot_source_read. */
struct reading {
    struct client *client;
    const struct snapshot_info *snapshot;
    uint64_t since;
    struct arena *arena;
    struct errmsg *msg;
    struct moment_row *rows;
    size_t n;
    bool more; /* in the range that was read last */
};

static int read_range(struct reading *r, struct bytes lo, struct bytes hi, uint64_t limit)
{
    struct txn t CLEANUP(txn_finish) = {0};
    const struct kv_result *page = &(const struct kv_result){0};
    if (bytes_cmp(lo, hi) < 0) {
        if (r->since == BODY_NAMES)
            txn_scan_bodies(&t, lo, hi, limit);
        else
            txn_scan_since(&t, lo, hi, r->since, limit);
        int err = run(r->client, r->snapshot, &t, r->msg);
        if (err < 0)
            return err;
        page = &t.reply.reads[0];
    }
    r->rows = arena_array(r->arena, page->n_pairs, sizeof(*r->rows));
    for (uint32_t i = 0; i < page->n_pairs; i++) {
        const struct kv_pair *p = &page->pairs[i];
        r->rows[i] = (struct moment_row){arena_copy(r->arena, p->key), p->version, BYTES_NONE};
        r->rows[i].is_lost = p->version == 0 && r->since != BODY_NAMES; /* kv/lost/lost_inline.h */
        if (p->version > r->since || r->since == BODY_NAMES)
            r->rows[i].value = p->value.n > 0 ? arena_copy(r->arena, p->value) : bytes_of("", 0);
    }
    r->n = page->n_pairs;
    r->more = page->more;
    return 0;
}

/* The first row of a range that cannot be read, without its value. A large value from before bodies
 * is lost with its version, and stops every scan of the snapshot. But it is still the present one, or it would
 * have become a body, and present keys can be listed without their values. */
static int find_first(struct reading *r, struct bytes lo, struct bytes hi, struct moment_row *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_scan_since(&t, lo, hi, UINT64_MAX, 1);
    int err = run(r->client, r->snapshot, &t, r->msg);
    if (err == -ERR_CORRUPT) {
        txn_reset(&t);
        txn_keys(&t, lo, hi, 1);
        err = txn_run(r->client, &t, SNAPSHOT_SOURCE_WAIT_S * 1000, NULL);
    }
    if (err < 0 || t.reply.reads[0].n_pairs == 0)
        return err < 0 ? err : -ERR_CORRUPT; /* the text is that of a read before */
    const struct kv_pair *first = &t.reply.reads[0].pairs[0];
    *ret = (struct moment_row){arena_copy(r->arena, first->key), first->version};
    return 0;
}

/* A scan that meets a lost value fails as a whole. So this reads fewer rows, and in the end one key. It
 * may find no row; the range then goes on at *lo. */
static int read_around_loss(struct reading *r, struct bytes *lo, struct bytes hi)
{
    struct moment_row first;
    int err = -ERR_CORRUPT;
    for (uint64_t limit = SCAN_ENTRIES_MAX / 4; limit > 0 && err == -ERR_CORRUPT; limit /= 4)
        err = read_range(r, *lo, hi, limit);
    if (err != -ERR_CORRUPT)
        return err;
    err = find_first(r, *lo, hi, &first);
    if (err == 0)
        err = read_range(r, *lo, first.key, 1);
    if (err == 0 && r->n == 0) {
        *lo = scanner_key_after(first.key, r->arena);
        err = read_range(r, first.key, *lo, 1);
        first.is_lost = err == -ERR_CORRUPT;
        if (first.is_lost) {
            r->rows = arena_array(r->arena, 1, sizeof(first));
            r->rows[0] = first;
            r->n = 1;
            err = 0;
        }
    }
    r->more = true;
    return err;
}

int snapshot_source_read(struct client *c, const struct snapshot_info *snapshot, unsigned shard,
                         uint64_t since, struct bytes after, struct arena *a,
                         struct moment_row **ret, size_t *ret_n, bool *ret_end, struct errmsg *msg)
{
    struct reading r = {c, snapshot, since, a, msg};
    uint8_t first[2], next[2];
    struct bytes lo = after.n > 0 ? scanner_key_after(after, a) : shard_start(first, shard);
    const struct bytes hi = shard_start(next, shard + 1);
    int err;
    do {
        err = read_range(&r, lo, hi, 0);
        if (err != -ERR_CORRUPT)
            break;
        err = read_around_loss(&r, &lo, hi);
    } while (err == 0 && r.n == 0 && r.more);
    if (err < 0)
        return err;
    *ret = r.rows;
    *ret_n = r.n;
    *ret_end = !r.more;
    return 0;
}
