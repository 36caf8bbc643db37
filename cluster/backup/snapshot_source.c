/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/snapshot_source.h"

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

/* The lowest valid key above this one; after a shard's highest, the next shard's start. */
static struct bytes key_after(struct bytes key, struct arena *a)
{
    uint8_t *p = arena_zalloc(a, key.n + 1);
    size_t n = key.n;
    memcpy(p, key.p, n);
    if (n < KEY_MAX)
        return bytes_of(p, n + 1);
    while (++p[n - 1] == 0 && n > 2)
        n--;
    if (p[n - 1] == 0) /* the carry into the shard's high byte */
        p[0]++;
    return bytes_of(p, n);
}

int snapshot_source_read(struct client *c, const struct snapshot_info *snapshot, unsigned shard,
                         uint64_t since, struct bytes after, struct arena *a,
                         struct moment_row **ret, size_t *ret_n, bool *ret_end, struct errmsg *msg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    uint8_t first[2], next[2];
    const struct bytes lo = after.n > 0 ? key_after(after, a) : shard_start(first, shard);
    const struct bytes hi = shard_start(next, shard + 1);
    const struct kv_result *page = &(const struct kv_result){0};
    if (bytes_cmp(lo, hi) < 0) {
        if (since == BODY_NAMES)
            txn_scan_bodies(&t, lo, hi, 0);
        else
            txn_scan_since(&t, lo, hi, since, 0);
        int err = run(c, snapshot, &t, msg);
        if (err < 0)
            return err;
        page = &t.reply.reads[0];
    }
    struct moment_row *rows = arena_array(a, page->n_pairs, sizeof(*rows));
    for (uint32_t i = 0; i < page->n_pairs; i++) {
        const struct kv_pair *p = &page->pairs[i];
        rows[i] = (struct moment_row){arena_copy(a, p->key), p->version, BYTES_NONE};
        if (p->version > since || since == BODY_NAMES)
            rows[i].value = p->value.n > 0 ? arena_copy(a, p->value) : bytes_of("", 0);
    }
    *ret = rows;
    *ret_n = page->n_pairs;
    *ret_end = !page->more;
    return 0;
}
