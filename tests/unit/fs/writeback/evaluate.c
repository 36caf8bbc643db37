/* SPDX-License-Identifier: Apache-2.0 */
/* Evaluation in the mount and batches, against the cluster's own state machine. */
#include "fs/writeback/evaluate.h"
#include "cluster/base/codec.h"
#include "fs/writeback/batch.h"
#include "tests/unit/fs/fake_client.h"

#define KEYS       12
#define KEY_SHARDS 3
#define ROUNDS     3000

static struct bytes key_of(unsigned shard, unsigned i, struct arena *a)
{
    uint8_t *p = arena_alloc(a, 4);
    put_be16(p, (uint16_t)shard);
    put_be16(p + 2, (uint16_t)i);
    return bytes_of(p, 4);
}

/* Like a file's blocks, the last keys of each shard are never known to the mount. */
static bool is_hidden(struct bytes key)
{
    return get_be16(key.p + 2) >= KEYS - 3;
}

static struct known_value stored(struct client *c, struct bytes key, struct arena *a)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, key);
    T_OK(txn_run(c, &t, 0, NULL));
    if (t.reply.reads[0].version == 0)
        return (struct known_value){VALUE_ABSENT, BYTES_NONE};
    return (struct known_value){VALUE_PRESENT, arena_copy(a, t.reply.reads[0].value)};
}

static struct known_value source_get(void *client, struct bytes key, struct arena *a)
{
    return is_hidden(key) ? (struct known_value){0} : stored(client, key, a);
}

static enum value_state source_range(void *client, struct bytes lo, struct bytes hi)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_scan(&t, lo, hi, 1, true);
    T_OK(txn_run(client, &t, 0, NULL));
    return t.reply.reads[0].n_pairs ? VALUE_PRESENT : VALUE_ABSENT;
}

static struct bytes random_key(struct rng *r, struct arena *a)
{
    unsigned shard = (unsigned)rng_below(r, KEY_SHARDS);
    return key_of(shard, (unsigned)rng_below(r, KEYS), a);
}

/* Few different bytes, so that compares hold now and then. */
static struct bytes random_value(struct rng *r, size_t most, struct arena *a)
{
    size_t n = rng_below(r, most + 1);
    uint8_t *p = arena_alloc(a, n + 1);
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)rng_below(r, 2);
    return bytes_of(p, n);
}

static struct bytes next_key(struct bytes key, struct arena *a)
{
    return key_of(get_be16(key.p), get_be16(key.p + 2) + 1u, a);
}

static void add_random_compare(struct rng *r, struct txn *t)
{
    struct bytes key = random_key(r, &t->arena);
    uint64_t off = rng_below(r, 12);
    switch (rng_below(r, 4)) {
    case 0:
        txn_absent(t, key);
        break;
    case 1:
        txn_exists(t, key);
        break;
    case 2:
        txn_bytes_at(t, key, off, random_value(r, 1, &t->arena));
        break;
    default:
        txn_empty_range(t, key, next_key(key, &t->arena));
    }
}

static void add_random_read(struct rng *r, struct txn *t)
{
    struct bytes key = random_key(r, &t->arena);
    uint64_t off = rng_below(r, 20), len = rng_below(r, 20);
    if (rng_below(r, 6))
        txn_get_part(t, key, off, len);
    else
        txn_scan(t, key, next_key(key, &t->arena), 1, false);
}

static void add_random_write(struct rng *r, struct txn *t, struct bytes key)
{
    uint64_t off = rng_below(r, 12);
    switch (rng_below(r, 9)) {
    case 0:
    case 1:
        txn_put(t, key, random_value(r, 40, &t->arena));
        break;
    case 2:
        txn_delete(t, key);
        break;
    case 3:
    case 4:
        txn_write(t, key, off, random_value(r, 16, &t->arena));
        break;
    case 5:
        txn_truncate(t, key, 3 * off);
        break;
    case 6:
        txn_add64(t, key, off, (int64_t)rng_next(r));
        break;
    case 7:
        txn_max64(t, key, off, rng_next(r));
        break;
    default:
        txn_time64(t, key, off);
    }
}

static void random_txn(struct rng *r, struct txn *t)
{
    for (uint64_t n = rng_below(r, 4) / 2 + rng_below(r, 8) / 7; n > 0; n--)
        add_random_compare(r, t);
    for (uint64_t n = rng_below(r, 3); n > 0; n--)
        add_random_read(r, t);
    struct bytes key = random_key(r, &t->arena);
    for (uint64_t n = 1 + rng_below(r, 4); n > 0; n--) {
        add_random_write(r, t, key);
        if (rng_below(r, 2))
            key = random_key(r, &t->arena);
    }
}

static void assert_same_reply(const struct msg_txn_reply *got, const struct msg_txn_reply *want)
{
    assert_int_equal(got->status, want->status);
    assert_int_equal(got->failed, want->failed);
    assert_int_equal(got->n_reads, want->n_reads);
    for (uint32_t i = 0; i < want->n_reads; i++) {
        assert_int_equal(got->reads[i].version != 0, want->reads[i].version != 0);
        assert_int_equal(got->reads[i].size, want->reads[i].size);
        assert_int_equal(got->reads[i].n_pairs, want->reads[i].n_pairs);
        assert_true(bytes_eq(got->reads[i].value, want->reads[i].value));
    }
}

static void assert_same_rows(struct client *a, struct client *b)
{
    struct arena arena CLEANUP(arena_finish) = {0};
    for (unsigned i = 0; i < KEY_SHARDS * KEYS; i++) {
        struct bytes key = key_of(i / KEYS, i % KEYS, &arena);
        struct known_value x = stored(a, key, &arena), y = stored(b, key, &arena);
        assert_int_equal(x.state, y.state);
        assert_true(bytes_eq(x.data, y.data));
    }
}

static void run_writes(struct client *c, struct kv_write *writes, uint32_t n)
{
    struct txn t CLEANUP(txn_finish) = {.m = {.writes = writes, .n_writes = n}};
    if (n)
        T_OK(txn_run(c, &t, 0, NULL));
}

/* Runs the batch, and replaces it by an empty one. */
static void send_batch(struct client *c, struct batch **b)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_txn m = batch_message(*b, &a);
    run_writes(c, m.writes, m.n_writes);
    batch_destroy(*b);
    *b = batch_create();
}

/* A cluster and its only client. */
struct store_copy {
    struct fake_cluster *k;
    struct client *c;
};

static struct store_copy copy_create(void)
{
    struct fake_cluster *k = fake_cluster_create();
    return (struct store_copy){k, fake_client_create(k)};
}

static void copy_finish_p(struct store_copy *s)
{
    client_destroy(s->c);
    fake_cluster_destroy(s->k);
}

TEST(transactions_give_the_same_answers_and_rows_one_by_one_and_in_batches)
{
    struct store_copy direct CLEANUP(copy_finish) = copy_create();
    struct store_copy view CLEANUP(copy_finish) = copy_create(); /* stands for the mount's cache */
    struct store_copy batched CLEANUP(copy_finish) = copy_create();
    const struct evaluate_source source = {source_get, source_range, view.c};
    struct batch *b = batch_create();
    struct rng r = t_rng();
    unsigned outcomes[2] = {0};
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct txn t CLEANUP(txn_finish) = {0};
        struct evaluation e;
        random_txn(&r, &t);
        if (!evaluate(&t.m, &source, 0, &t.arena, &e))
            continue;
        int rc = txn_run(direct.c, &t, 0, NULL);
        assert_true(rc == 0 || rc == -ERR_FAILED);
        assert_true(evaluate(&t.m, &source, t.reply.time, &t.arena, &e));
        assert_same_reply(&e.reply, &t.reply);
        outcomes[rc == 0]++;
        run_writes(view.c, e.writes, e.n_writes);
        const struct batch_entry entry = {.writes = e.writes, .n_writes = e.n_writes};
        if (!batch_fits(b, &entry))
            send_batch(batched.c, &b);
        batch_add(b, &entry);
        if (rng_below(&r, 30) == 0) {
            send_batch(batched.c, &b);
            assert_same_rows(direct.c, batched.c);
        }
    }
    batch_destroy(b);
    assert_true(outcomes[0] > ROUNDS / 20 && outcomes[1] > ROUNDS / 20);
}

TEST(versions_and_range_deletions_are_left_to_the_cluster)
{
    struct txn version CLEANUP(txn_finish) = {0}, range CLEANUP(txn_finish) = {0};
    struct bytes key = key_of(0, 0, &version.arena);
    txn_version(&version, key, EVALUATED_VERSION);
    txn_delete_range(&range, key, next_key(key, &range.arena), 1);
    assert_false(evaluate_supports(&version.m));
    assert_false(evaluate_supports(&range.m));
}

/* Fills a batch with writes like w to different keys, and runs it on values of the largest size. */
static void run_full_batch(struct kv_write w, unsigned shards, unsigned repeats)
{
    static const uint8_t zeros[BATCH_PATCHED_MAX];
    struct store_copy s CLEANUP(copy_finish) = copy_create();
    struct arena a CLEANUP(arena_finish) = {0};
    struct batch *b = batch_create();
    const struct batch_entry entry = {.writes = &w, .n_writes = 1};
    for (unsigned i = 0;; i++) {
        w.key = key_of(i / repeats % shards, i / repeats, &a);
        if (w.op == KV_WRITE) /* each grows the value */
            w.arg = BATCH_PATCHED_MAX - repeats + i % repeats;
        if (!batch_fits(b, &entry))
            break;
        struct kv_write old = {KV_PUT, w.key, .value = bytes_of(zeros, sizeof(zeros) - repeats)};
        run_writes(s.c, &old, w.op == KV_WRITE);
        batch_add(b, &entry);
    }
    send_batch(s.c, &b);
    batch_destroy(b);
}

TEST(the_cluster_accepts_a_batch_that_is_full_in_any_way)
{
    static const uint8_t block[KIB(64)];
    run_full_batch((struct kv_write){.op = KV_DELETE}, 1, 1);
    run_full_batch((struct kv_write){.op = KV_PUT, .value = bytes_of(block, sizeof(block))}, 1, 1);
    run_full_batch((struct kv_write){.op = KV_WRITE, .value = bytes_of(block, 1)}, FAKE_SHARDS, 1);
    run_full_batch((struct kv_write){.op = KV_WRITE, .value = bytes_of(block, 1)}, 1, 2);
}

TEST(a_batch_fences_each_shard_once_with_one_epoch_and_has_16_shards_at_most)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct batch *b = batch_create();
    struct batch_fence fence = {.epoch = 7};
    const struct batch_entry entry = {.fences = &fence, .n_fences = 1};
    for (; batch_fits(b, &entry); fence.shard++) {
        batch_add(b, &entry);
        batch_add(b, &entry);
    }
    struct msg_txn m = batch_message(b, &a);
    assert_int_equal(m.n_compares, BATCH_SHARDS_MAX);
    assert_int_equal(m.compares[3].op, KV_DELEGATED);
    assert_int_equal(get_be16(m.compares[3].key.p), 3);
    assert_int_equal(m.compares[3].arg, 7);
    fence = (struct batch_fence){.shard = 3, .epoch = 8};
    assert_false(batch_fits(b, &entry));
    batch_destroy(b);
}

TEST(a_key_that_is_put_again_and_again_takes_one_write_and_bounded_memory)
{
    static const uint8_t row[128];
    struct arena a CLEANUP(arena_finish) = {0};
    struct batch *b = batch_create();
    const struct kv_write w = {KV_PUT, key_of(0, 0, &a), .value = bytes_of(row, sizeof(row))};
    const struct batch_entry entry = {.writes = &w, .n_writes = 1};
    size_t added = 0;
    for (; batch_fits(b, &entry) && added < MIB(2) / sizeof(row); added++)
        batch_add(b, &entry);
    assert_true(added > TXN_WRITES_MAX);
    assert_false(batch_fits(b, &entry));
    assert_int_equal(batch_message(b, &a).n_writes, 1);
    batch_destroy(b);
}

T_MAIN()
