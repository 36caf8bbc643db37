/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Commands of the log, into the state machine of group 0 or 1: what an entry holds is what some
 * client or node has sent. An input is a row of them, each behind its length (u16).
 */
#include "cluster/base/net.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/base/buf.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/kv/value.h"
#include "cluster/store/pages/pages.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/pages_audit.h"
#include "tests/lib/store_mem.h"

#define SHARDS 16

static struct store *open_store(struct store_mem_disk *disk)
{
    struct store *s;

    ASSERT(store_mem_open(disk, "state", &s) == 0);
    return s;
}

static struct kv *open_kv(struct store *store, uint32_t gid)
{
    struct errmsg msg;
    struct kv *kv;

    ASSERT(kv_open(store, gid, SHARDS, &kv, &msg) == 0);
    return kv;
}

/* Each transaction is also read at each mark. */
static void read_at_marks(struct kv *kv, struct bytes data)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_txn_reply reply;
    struct msg_txn t;
    unsigned n;
    const struct kv_mark *marks = kv_marks(kv, 1, &n);

    if (data.n == 0 || dec_txn(bytes_of(data.p + 1, data.n - 1), &a, &t) < 0)
        return;
    for (unsigned i = 0; i < n; i++)
        ASSERT(kv_read_at(kv, NULL, marks[i].snapshot, &t, &a, &reply) != -ERR_CORRUPT);
}

void fuzz_one(struct bytes in)
{
    struct store_mem_disk *disk = store_mem_disk_create();
    struct store *store = open_store(disk);
    struct dec d = dec_of(in);
    uint32_t gid = dec_u8(&d) & 1;
    struct kv *kv = open_kv(store, gid);
    struct kv_entry e = {.term = 1};

    while (d.n && dec_ok(&d)) {
        e.index++;
        e.time_ns += 1000;
        size_t length = dec_u16(&d);
        e.data = dec_raw(&d, MIN(length, d.n));
        ASSERT(kv_apply(kv, &e, 1, NULL) == 0);
        read_at_marks(kv, e.data);
    }
    for (unsigned i = 0; i < SHARDS; i++) {
        if (kv_stores_bodies(kv, i) && kv_shard(kv, i)->num == 0) /* not of staged rows */
            ASSERT(kv_audit(kv, i, NULL) == 0);
    }
    /* What it has written it can read. */
    ASSERT(kv_settle(kv) == 0);
    ASSERT(pages_audit(store->pages, NULL) == 0);
    kv_close(kv);
    kv_close(open_kv(store, gid));
    store->ops->close(store);
    store_mem_disk_destroy(disk);
}

/* --- seeds --- */

static void add(struct enc *e, enum kv_command cmd, struct enc *body)
{
    struct buf *b = kv_command(cmd, enc_view(body));

    enc_u16(e, (uint16_t)buf_bytes(b).n);
    enc_raw(e, buf_bytes(b).p, buf_bytes(b).n);
    buf_unref(b);
    enc_reset(body);
}

#define ADD(cmd, name, ...)                                                                        \
    do {                                                                                           \
        enc_##name(&body, &(struct msg_##name){__VA_ARGS__});                                      \
        add(&e, (cmd), &body);                                                                     \
    } while (0)
#define LIST(type, name, ...)                                                                      \
    .n_##name = ARRAY_LEN(((struct type[]){__VA_ARGS__})), .name = (struct type[])                 \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }
#define KEY(text) bytes_of("\0" text, sizeof("\0" text) - 1)

/* Large values are kept by marks, cloned, read and swept. */
static void seed_snapshots(bool has_pages)
{
    struct enc e CLEANUP(enc_finish) = {0}, body CLEANUP(enc_finish) = {0};

    enc_u8(&e, 0);
    ADD(KV_CMD_SESSION_OPEN, session_open, .nonce = 7, .name = bytes_str("m")); /* client 1 */
    for (uint64_t i = 1; i <= 2; i++) {
        ADD(KV_CMD_TXN, txn, .client = 1, .seq = i,
            LIST(kv_write, writes, {KV_WRITE, KEY("\1a1"), .arg = KIB(20)},
                 {KV_WRITE, KEY("\1a2"), .arg = 300}, {KV_PUT, KEY("\1b3")},
                 {KV_WRITE, KEY("\1a4"), .arg = KIB(20)}));
        add(&e, KV_CMD_BODIES, &body);
        if (has_pages)
            add(&e, KV_CMD_PAGES, &body);
        ADD(KV_CMD_MARK, mark_set, .snapshot = i, .until = 9);
        ADD(KV_CMD_ABANDON, abandon, .key = KEY("\1a4"));
    }
    for (uint64_t i = 0; i <= 1; i++)
        ADD(KV_CMD_TXN, txn, .client = 1, .seq = 3 + i,
            LIST(kv_write, writes, {KV_CLONE, KEY("\1b"), KEY("\1bz"), i, KEY("\1a")}));
    ADD(KV_CMD_TXN, txn, LIST(kv_compare, compares, {KV_EMPTY_RANGE, KEY("\1c"), KEY("\2")}),
        LIST(kv_read, reads, {KV_GET, KEY("\1a1")}, {KV_SCAN_CHANGED, KEY("\1"), KEY("\2"), 1},
             {KV_SCAN_SINCE, KEY("\1"), KEY("\2"), 1, 2}, {KV_SCAN_BODIES, KEY("\1"), KEY("\2")}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 5,
        LIST(kv_read, reads, {KV_GET, KEY("\1a1"), .off = 4000, .len = 200}),
        LIST(kv_write, writes, {KV_WRITE, KEY("\1a1"), .arg = 4095, .value = bytes_str("xy")},
             {KV_TRUNCATE, KEY("\1b1"), .arg = 5000}, {KV_TIME64, KEY("\1b1"), .arg = 9}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 6,
        LIST(kv_write, writes, {KV_DELETE_RANGE, KEY("\1"), KEY("\2"), .arg = 3}));
    ADD(KV_CMD_MARK_DROP, mark_drop, LIST(mark_id, marks, {1}));
    ADD(KV_CMD_SWEEP, sweep, .shard = 1);
    fuzz_seed(enc_view(&e));
}

/* A body arrives in pieces, with a lost page, and is sent again. */
static void seed_staged_bodies(void)
{
    struct enc e CLEANUP(enc_finish) = {0}, body CLEANUP(enc_finish) = {0};
    const uint8_t name[1 + BODY_NAME] = {TABLE_BODY}, rest[sizeof(struct page_set) + 9] = {1};
    const struct shard_row rows[] = {
        {ROW_THERE, 0, bytes_of(name, sizeof(name)), bytes_str("start")},
        {ROW_DAMAGED, 5, bytes_of(name, sizeof(name)), bytes_of(rest, sizeof(rest))},
        {ROW_GONE, 0, bytes_of(name, sizeof(name))},
    };

    enc_u8(&e, 1);
    add(&e, KV_CMD_PAGES, &body);
    for (uint32_t i = 0; i < ARRAY_LEN(rows); i++)
        ADD(KV_CMD_MOVE_STAGE, shard_stage, .shard = 1, .num = 1, .seq = i, .next = bytes_str("n"),
            LIST(shard_row, rows, rows[i]));
    fuzz_seed(enc_view(&e));
}

void fuzz_seeds(void)
{
    struct enc e CLEANUP(enc_finish) = {0}, body CLEANUP(enc_finish) = {0};
    uint64_t one = GUINT64_TO_LE(1);
    struct bytes number = bytes_of(&one, sizeof(one));

    seed_snapshots(false);
    seed_snapshots(true);
    seed_staged_bodies();
    enc_u8(&e, 0);
    ADD(KV_CMD_SESSION_OPEN, session_open, .nonce = 7, .name = bytes_str("m")); /* client 1 */
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 1, .acked_below = 1,
        LIST(kv_write, writes, {KV_PUT, KEY("\1a"), .value = number},
             {KV_ADD64, KEY("\1a"), .value = number}, {KV_TIME64, KEY("\1a")},
             {KV_WRITE, KEY("\1b"), .arg = 3, .value = number}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 2, .acked_below = 2,
        LIST(kv_compare, compares, {KV_EXISTS, KEY("\1a")},
             {KV_EMPTY_RANGE, KEY("\2"), .hi = KEY("\3")}),
        LIST(kv_read, reads, {KV_GET, KEY("\1a")}, {KV_SCAN, KEY("\1"), KEY("\2"), .len = 9}),
        LIST(kv_write, writes, {KV_TRUNCATE, KEY("\1b"), .arg = 2},
             {KV_DELETE_RANGE, KEY("\1"), KEY("\2"), .arg = 5}));
    ADD(KV_CMD_SESSION_RELEASE, session_release, .client = 1);
    ADD(KV_CMD_LISTENER, listener, .client = 1);
    ADD(KV_CMD_SESSION_CLOSE, session_close, .client = 1);
    fuzz_seed(enc_view(&e));

    /* A session takes a delegation, sends a batch under it, and loses it. */
    struct arena a CLEANUP(arena_finish) = {0};
    const struct delegation_claim claim = {bytes_str("IE"), (uint64_t[]){5, 7}, 2, 100, 200};
    enc_reset(&e);
    enc_u8(&e, 0);
    ADD(KV_CMD_SESSION_OPEN, session_open, .nonce = 7, .name = bytes_str("m")); /* client 1 */
    ADD(KV_CMD_LISTENER, listener, .client = 1);
    for (uint64_t seq = 1; seq <= 2; seq++)
        ADD(KV_CMD_TXN, txn, .client = 1, .seq = seq,
            LIST(kv_compare, compares, {KV_DELEGATED, KEY("\1"), .arg = seq - 1}),
            LIST(kv_write, writes,
                 {KV_TAKE, KEY("\1"), .value = delegation_claim_encode(&claim, &a)}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 3,
        LIST(kv_compare, compares, {KV_DELEGATED, KEY("\1"), .arg = 1}),
        LIST(kv_write, writes, {KV_PUT, KEY("\1I\0\0\0\0\0\0\0\5"), .value = number}));
    ADD(KV_CMD_TXN, txn, LIST(kv_read, reads, {KV_SCAN, KEY("\1E"), KEY("\1J")}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 4,
        LIST(kv_write, writes, {KV_CLEAN, KEY("\1"), .arg = 2}));
    ADD(KV_CMD_TXN, txn, .client = 1, .seq = 5,
        LIST(kv_write, writes, {KV_RETURN, KEY("\1"), .arg = 2}));
    ADD(KV_CMD_LOSS_REPORT, loss_report, .client = 1);
    ADD(KV_CMD_SESSION_TIME_OUT, session_close, .client = 1);
    ADD(KV_CMD_EVICTION, eviction, .op = EVICTION_RECORD, .client = 1);
    ADD(KV_CMD_EVICTION, eviction, .op = EVICTION_INHERIT, .client = 2, .previous = 1);
    ADD(KV_CMD_EVICTION, eviction, .op = EVICTION_LIFT, .client = 2);
    ADD(KV_CMD_SESSION_CLOSE, session_close, .client = 1);
    ADD(KV_CMD_DELEGATION_REVOKE, delegation_revoke, 1, 1, 1, REVOKE_SESSION_ENDED, bytes_str("m"));
    fuzz_seed(enc_view(&e));

    /* A snapshot is added to the catalog and removed; there is a schedule, which fails. */
    struct enc record CLEANUP(enc_finish) = {0};
    enc_snapshot_record(&record, &(struct msg_snapshot_record){1, 7, 5, 1, bytes_str("monday")});
    enc_reset(&e);
    enc_u8(&e, 0);
    ADD(KV_CMD_CERTS, cert_register,
        LIST(client_cert, certs, {.key = 7, .role = ROLE_CLIENT, .name = bytes_str("web1")}));
    ADD(KV_CMD_RECORD, record_set, bytes_str("snapshot/schedule"), RECORD_ANY, number);
    ADD(KV_CMD_RECORD, record_set, bytes_str("snapshot/failure"), RECORD_ANY, enc_view(&record));
    ADD(KV_CMD_SNAPSHOT, snapshot_change, SNAPSHOT_OP_BEGIN, 1);
    ADD(KV_CMD_SNAPSHOT, snapshot_change, SNAPSHOT_OP_COMPLETE, 1, enc_view(&record));
    ADD(KV_CMD_SNAPSHOT, snapshot_change, SNAPSHOT_OP_SKIP, 9);
    ADD(KV_CMD_SNAPSHOT, snapshot_change, SNAPSHOT_OP_REMOVE, 1);
    fuzz_seed(enc_view(&e));

    /* Groups are made, one joins, and is given a shard. */
    struct group_member members[] = {{1}, {2}, {3}};
    enc_reset(&e);
    enc_u8(&e, 0);
    ADD(KV_CMD_NODE, node_record, .node = 4, .state = 1, .address = bytes_str("10.0.0.4:7001"));
    ADD(KV_CMD_MEMBER, node_record, .node = 4, .state = 3, .address = bytes_str("10.0.0.4:7001"));
    ADD(KV_CMD_MET, node_met, .node = 4, .incarnation = 99);
    ADD(KV_CMD_GROUP, group_create, .gid = 1, .n_members = 3, .members = members);
    ADD(KV_CMD_HOME, group_home, .gid = 1, .n_members = 2, .members = members);
    ADD(KV_CMD_HELD, group_home, .gid = 1, .n_members = 3, .members = members);
    ADD(KV_CMD_CONFIG, config_change, .op = 1, LIST(group_id, gids, {1}));
    ADD(KV_CMD_MOVE_BEGIN, shard_move, .shard = 1, .num = 1, .peer = 1);
    ADD(KV_CMD_MOVE_CLOSE, shard_move, .shard = 1, .num = 1, .peer = 1);
    ADD(KV_CMD_MOVE_FREEZE, shard_move, .shard = 1, .num = 1, .peer = 1);
    ADD(KV_CMD_MOVE_DELETE, shard_move, .shard = 1, .num = 1, .peer = 1);
    ADD(KV_CMD_MOVED, config_moved, .num = 1, LIST(shard_id, shards, {1}));
    fuzz_seed(enc_view(&e));

    /* A group takes a shard, and has a part in a transaction. */
    enc_reset(&e);
    enc_u8(&e, 1);
    ADD(KV_CMD_SESSION_SET, session_set, .as_of = 5, LIST(client_id, live, {1}));
    ADD(KV_CMD_SESSION_SETS, session_sets, .as_of = 6, LIST(client_id, live, {1}),
        LIST(client_id, retained, {2}));
    ADD(KV_CMD_MOVE_STAGE, shard_stage, .shard = 1, .num = 1, .seq = 1,
        LIST(shard_row, rows, {.key = bytes_str("ka"), .value = bytes_str("\0\1")}));
    ADD(KV_CMD_MOVE_INSTALL, shard_install, .shard = 1, .num = 1, .time = 9, .as_of = 5);
    struct enc part CLEANUP(enc_finish) = {0};
    enc_txn(&part,
            &(struct msg_txn){.client = 1,
                              .seq = 1,
                              .acked_below = 1,
                              LIST(kv_write, writes, {KV_PUT, KEY("\1a"), .value = number})});
    ADD(KV_CMD_PREPARE, prepare, .term = 1, .n = 1, .part = enc_view(&part));
    ADD(KV_CMD_OUTCOME, outcome, .term = 1, .n = 1, .commit = 1, .time = 77);
    ADD(KV_CMD_DECIDE, decide, .term = 1, .n = 2, .txn = enc_view(&part));
    ADD(KV_CMD_FORGET, forget, .gid = 1, .below_term = 1, .below_n = 3);
    fuzz_seed(enc_view(&e));
}
