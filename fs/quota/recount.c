/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A salvage or rescue may have lost inodes, usage rows or records, and leaves key_recount. Each mount that
 * finds it counts all inodes before it serves. Each of its writes compares that key, so it stops when another
 * mount has finished. The walker then checks the trees.
 */
#include "fs/quota/quota_impl.h"

#include <inttypes.h>
#include "cluster/base/log.h"

/* All functions here return 0; 1: another mount has finished; or an errno. */

struct recount {
    struct volume *v;
    GHashTable *usage;   /* of the current shard: usage_id -> struct quota_usage */
    GHashTable *records; /* quota number -> struct quota_record */
};

static struct quota_usage *usage_of(struct recount *c, usage_id id)
{
    struct quota_usage *u = g_hash_table_lookup(c->usage, &id);
    if (!u) {
        u = g_new0(struct quota_usage, 1);
        g_hash_table_insert(c->usage, g_memdup2(&id, sizeof(id)), u);
    }
    return u;
}

static void add_inode(struct quota_usage *u, const struct inode *n)
{
    u->bytes += inode_usage(n).bytes;
    u->files++;
}

static void note_root(struct recount *c, const struct inode *dir)
{
    struct quota_record *r = g_hash_table_lookup(c->records, GUINT_TO_POINTER(dir->quota));
    if (r && r->phase != QUOTA_REMOVED)
        return;
    log_event(LOG_WARN,
              "the limits of the quota of the directory with inode number %" PRIu64
              " are lost: set them again",
              dir->ino);
    const struct quota_record found = {dir->quota, dir->ino, .which = 1 << LIMIT_BYTES};
    g_hash_table_replace(c->records, GUINT_TO_POINTER(dir->quota),
                         g_memdup2(&found, sizeof(found)));
}

static int count_inode(void *ctx, struct bytes key, struct bytes value)
{
    struct inode n;
    fs_ino ino;
    if (key_parse_ino(key, 'I', &ino) || inode_decode(ino, value, &n) || n.quota == 0)
        return 0;
    const usage_id owner = usage_of_user(n.quota, n.uid);
    add_inode(usage_of(ctx, n.quota), &n);
    if (usage_is_of_user(owner))
        add_inode(usage_of(ctx, owner), &n);
    if (n.flags & INODE_QUOTA_ROOT)
        note_root(ctx, &n);
    return 0;
}

static int note_row(void *ctx, struct bytes key, struct bytes value UNUSED)
{
    if (key_is_usage(key))
        (void)usage_of(ctx, key_usage_id(key));
    return 0;
}

static int run_guarded(struct volume *v, struct txn *t)
{
    txn_exists(t, KEY(key_recount()));
    int rc = volume_run(v, t);
    txn_reset(t);
    return rc;
}

static int write_usage(struct recount *c, unsigned shard)
{
    struct txn t CLEANUP(txn_finish) = {0};
    GHashTableIter it;
    void *id, *value;
    int rc = 0;
    g_hash_table_iter_init(&it, c->usage);
    while (rc == 0 && g_hash_table_iter_next(&it, &id, &value)) {
        const struct quota_usage *u = value;
        const struct key key = key_usage(shard, *(const usage_id *)id);
        uint8_t *row = arena_alloc(&t.arena, USAGE_SIZE);
        usage_encode(*u, row);
        if (u->files)
            txn_renew(&t, key_view(&key), bytes_of(row, USAGE_SIZE));
        else
            txn_delete(&t, key_view(&key));
        if (t.m.n_writes + 2 > TXN_WRITES_MAX)
            rc = run_guarded(c->v, &t);
    }
    return rc == 0 && t.m.n_writes ? run_guarded(c->v, &t) : rc;
}

static int count_shard(struct recount *c, unsigned shard)
{
    struct key lo, hi;
    g_hash_table_remove_all(c->usage);
    range_inodes(shard, &lo, &hi);
    int rc = each_row(c->v, lo, hi, false, count_inode, c);
    range_usage(shard, &lo, &hi);
    if (rc == 0)
        rc = each_row(c->v, lo, hi, false, note_row, c);
    return rc ? rc : write_usage(c, shard);
}

static int write_records(struct recount *c)
{
    struct txn t CLEANUP(txn_finish) = {0};
    GHashTableIter it;
    void *value;
    int rc = 0;
    g_hash_table_iter_init(&it, c->records);
    while (rc == 0 && g_hash_table_iter_next(&it, NULL, &value)) {
        struct quota_record *r = value;
        r->phase = r->phase == QUOTA_REMOVED ? QUOTA_REMOVED : QUOTA_REPAIRING;
        txn_put_record(&t, r);
        rc = run_guarded(c->v, &t);
    }
    if (rc)
        return rc;
    txn_delete(&t, KEY(key_recount()));
    return run_guarded(c->v, &t);
}

static int recount(struct volume *v)
{
    g_autoptr(GHashTable) usage =
        g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, g_free);
    g_autoptr(GHashTable) records = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    g_autoptr(GArray) stored = g_array_new(FALSE, FALSE, sizeof(struct quota_record));
    struct recount c = {v, usage, records};
    int rc = quota_records_read(v, stored);
    for (guint i = 0; i < stored->len; i++) {
        const struct quota_record *r = &g_array_index(stored, struct quota_record, i);
        g_hash_table_insert(records, GUINT_TO_POINTER(r->number), g_memdup2(r, sizeof(*r)));
    }
    for (unsigned shard = 0; shard < v->shards && rc == 0; shard++)
        rc = count_shard(&c, shard);
    return rc ? rc : write_records(&c);
}

int quota_recount(struct volume *v, struct errmsg *msg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_recount()));
    int rc = volume_run(v, &t);
    if (rc == 0 && t.reply.n_reads == 1 && t.reply.reads[0].version && !volume_check_loss(v))
        rc = recount(v);
    return rc < 0 ? errmsg_set(msg, rc, "count the usage of quotas: %s", g_strerror(-rc)) : 0;
}
