/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keys name a file by number, and only its inode has the owner. But a change to a file also replaces its inode, so the
 * old inode is among the old values, too. It may lie in another shard than the blocks, so both are sorted together.
 */
#include "cluster/ctl/snapshot_owners.h"

#include "cluster/base/parallel.h"
#include "cluster/store/sorter.h"
#include "fs/schema/schema.h"

#define FILE_PREFIX 11 /* of a key: shard, tag and number */
#define READ_MS     60000
#define THREADS     16

/* A file's content id can be the inode number of another. */
enum numbering : uint8_t { BY_INODE, BY_CONTENT, BY_NOTHING };
enum fact_kind : uint8_t { FACT_OWNER, FACT_BYTES };

/* Sorted as bytes. An inode shows in the snapshots up to the newest that has it. So the owner that precedes some
 * bytes most closely is the one of their snapshot. */
struct fact {
    struct {
        enum numbering numbering;
        uint8_t number[8];
    } file;
    uint8_t newest_first[8]; /* be64: the complement of the snapshot's number */
    enum fact_kind kind;
    uint8_t value[8]; /* le64: the uid, or the bytes */
};

struct count {
    struct client *client;
    const struct snapshot_catalog *catalog;
    GMutex lock; /* for the following */
    struct sorter *facts;
    int err; /* the first */
    struct errmsg *msg;
};

/* --- collecting ------------------------------------------------------------------------------- */

static void add_fact(GArray *facts, enum numbering numbering, uint64_t number, uint64_t snapshot,
                     enum fact_kind kind, uint64_t value)
{
    struct fact f = {.file.numbering = numbering, .kind = kind};
    put_be64(f.file.number, number);
    put_be64(f.newest_first, ~snapshot);
    put_le64(f.value, value);
    g_array_append_val(facts, f);
}

static void add_bytes(GArray *facts, const struct history_sum *s)
{
    const int tag = s->prefix.n == FILE_PREFIX ? s->prefix.p[2] : 0;
    if (tag == 'C' || tag == 'I' || tag == 'E' || tag == 'X')
        add_fact(facts, tag == 'C' ? BY_CONTENT : BY_INODE, get_be64(s->prefix.p + 3), s->snapshot,
                 FACT_BYTES, s->bytes);
    else
        add_fact(facts, BY_NOTHING, 0, s->snapshot, FACT_BYTES, s->bytes);
}

/* Runs the reads of inodes in t, and empties it. */
static int add_owners(struct client *c, struct txn *t, GArray *facts, struct errmsg *msg)
{
    if (t->m.n_reads == 0)
        return 0;
    int err = txn_run(c, t, READ_MS, NULL);
    if (err < 0)
        return errmsg_set(msg, err, "read the owners of files: %s; see raftfsctl health",
                          err_text(err));
    for (uint32_t i = 0; i < t->m.n_reads; i++) {
        struct inode n;
        if (inode_decode(get_be64(t->m.reads[i].key.p + 3), t->reply.reads[i].value, &n) < 0)
            continue; /* raftfsctl put can store anything */
        add_fact(facts, BY_INODE, n.ino, t->snapshot, FACT_OWNER, n.uid);
        add_fact(facts, BY_CONTENT, inode_content_id(&n), t->snapshot, FACT_OWNER, n.uid);
    }
    txn_reset(t);
    return 0;
}

static int by_snapshot(const void *a, const void *b)
{
    const struct history_sum *x = a, *y = b;
    return (x->snapshot > y->snapshot) - (x->snapshot < y->snapshot);
}

static int add_piece(struct client *c, struct msg_history_sums *piece, GArray *facts,
                     struct errmsg *msg)
{
    struct txn t CLEANUP(txn_finish) = {0};
    int err = 0;
    if (piece->n_sums > 0)
        qsort(piece->sums, piece->n_sums, sizeof(*piece->sums), by_snapshot);
    for (uint32_t i = 0; i < piece->n_sums && err == 0; i++) {
        const struct history_sum *s = &piece->sums[i];
        fs_ino ino;
        add_bytes(facts, s);
        if (key_parse_ino(s->prefix, 'I', &ino) < 0)
            continue;
        if (t.snapshot != s->snapshot || t.m.n_reads == TXN_READS_MAX)
            err = add_owners(c, &t, facts, msg);
        t.snapshot = s->snapshot;
        txn_get(&t, s->prefix);
    }
    return err < 0 ? err : add_owners(c, &t, facts, msg);
}

/* Takes the outcome of one piece. Returns the first error of any thread. */
static int hand_in(struct count *k, int err, const struct errmsg *why, const GArray *facts)
{
    g_autoptr(GMutexLocker) locked = g_mutex_locker_new(&k->lock);
    if (err < 0 && k->err == 0)
        k->err = errmsg_set(k->msg, err, "%s", why->text);
    for (guint i = 0; i < facts->len && k->err == 0; i++)
        k->err = sorter_add(
            k->facts, bytes_of(&g_array_index(facts, struct fact, i), sizeof(struct fact)), k->msg);
    return k->err;
}

static int collect_shard(void *ctx, size_t shard)
{
    struct count *k = ctx;
    struct enc numbers CLEANUP(enc_finish) = {0};
    g_autoptr(GByteArray) cursor = g_byte_array_new();
    int err;
    for (unsigned i = 0; i < k->catalog->n; i++)
        enc_u64(&numbers, k->catalog->all[i].number);
    do {
        struct arena a CLEANUP(arena_finish) = {0};
        g_autoptr(GArray) facts = g_array_new(FALSE, FALSE, sizeof(struct fact));
        const struct msg_history_list request = {(uint16_t)shard, enc_view(&numbers),
                                                 bytes_of(cursor->data, cursor->len), FILE_PREFIX};
        struct msg_history_sums piece = {0};
        struct errmsg why;
        err = snapshots_history(k->client, &request, &a, &piece, &why);
        if (err == 0)
            err = add_piece(k->client, &piece, facts, &why);
        err = hand_in(k, err, &why, facts);
        g_byte_array_append(g_byte_array_set_size(cursor, 0), piece.next.p, (guint)piece.next.n);
    } while (err == 0 && cursor->len > 0);
    return err;
}

/* --- adding up -------------------------------------------------------------------------------- */

/* `sums` maps a uid to its bytes in each snapshot of the catalog. */
static void charge(const struct count *k, GHashTable *sums, uint32_t uid, const struct fact *f)
{
    const struct snapshot_info *s = snapshot_by_number(k->catalog, ~get_be64(f->newest_first));
    uint64_t *bytes = g_hash_table_lookup(sums, GUINT_TO_POINTER(uid));
    if (!s)
        return;
    if (!bytes) {
        bytes = g_new0(uint64_t, k->catalog->n);
        g_hash_table_insert(sums, GUINT_TO_POINTER(uid), bytes);
    }
    bytes[s - k->catalog->all] += get_le64(f->value);
}

static int add_up(const struct count *k, GHashTable *sums)
{
    struct fact owner = {0}, f;
    bool has_owner = false;
    struct bytes record;
    int rc;
    while ((rc = sorter_next(k->facts, &record, k->msg)) == 0) {
        ASSERT(record.n == sizeof(f));
        memcpy(&f, record.p, sizeof(f));
        has_owner = has_owner && memcmp(&f.file, &owner.file, sizeof(f.file)) == 0;
        if (f.kind == FACT_OWNER) {
            owner = f;
            has_owner = true;
        } else {
            charge(k, sums, has_owner ? (uint32_t)get_le64(owner.value) : OWNER_UNKNOWN, &f);
        }
    }
    return MIN(rc, 0);
}

static int largest_first(const void *a, const void *b)
{
    const struct snapshot_owner *x = a, *y = b;
    if (x->bytes != y->bytes)
        return x->bytes > y->bytes ? -1 : 1;
    return (x->uid > y->uid) - (x->uid < y->uid);
}

static void list_owners(const struct snapshot_catalog *catalog, GHashTable *sums, GArray *ret)
{
    GHashTableIter it;
    void *uid, *value;
    for (g_hash_table_iter_init(&it, sums); g_hash_table_iter_next(&it, &uid, &value);) {
        const uint64_t *bytes = value;
        struct snapshot_owner o = {.uid = GPOINTER_TO_UINT(uid)};
        unsigned most = 0;
        for (unsigned i = 0; i < catalog->n; i++) {
            o.bytes += bytes[i];
            most = bytes[i] > bytes[most] ? i : most;
        }
        o.snapshot = catalog->all[most].number;
        g_array_append_val(ret, o);
    }
    g_array_sort(ret, largest_first);
}

static int count(struct client *c, const struct snapshot_catalog *catalog, GHashTable *sums,
                 struct errmsg *msg)
{
    struct sorter *CLEANUP(sorter_destroy) facts = sorter_create(SORTER_MEMORY);
    struct count k = {.client = c, .catalog = catalog, .facts = facts, .msg = msg};
    g_mutex_init(&k.lock);
    int err = parallel_run(client_shards(c), THREADS, collect_shard, &k);
    g_mutex_clear(&k.lock);
    return err < 0 ? err : add_up(&k, sums);
}

/* Returns how many snapshots of the catalog were gone, or an error. */
static int forget_removed(struct client *c, struct snapshot_catalog *catalog, struct errmsg *msg)
{
    g_autofree struct snapshot_catalog *now = g_new0(struct snapshot_catalog, 1);
    const unsigned before = catalog->n;
    int err = snapshots_list(c, READ_MS, NULL, now, msg);
    if (err < 0)
        return err;
    catalog->n = 0;
    for (unsigned i = 0; i < before; i++)
        if (snapshot_by_number(now, catalog->all[i].number))
            catalog->all[catalog->n++] = catalog->all[i];
    return (int)(before - catalog->n);
}

/* After a removal, some shards have counted with that snapshot and some without. So the count is repeated. That ends,
 * because new snapshots are not added. */
int snapshot_owners(struct client *c, struct snapshot_catalog *catalog, GArray *ret,
                    struct errmsg *msg)
{
    while (catalog->n > 0) {
        g_autoptr(GHashTable) sums = g_hash_table_new_full(NULL, NULL, NULL, g_free);
        const int err = count(c, catalog, sums, msg);
        if (err < 0 && err != -ERR_NOT_FOUND)
            return err;
        const int removed = forget_removed(c, catalog, msg);
        if (removed > 0)
            continue;
        if (removed < 0 || err < 0)
            return removed < 0 ? removed : err;
        list_owners(catalog, sums, ret);
        break;
    }
    return 0;
}
