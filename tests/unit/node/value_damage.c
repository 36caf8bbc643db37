/* SPDX-License-Identifier: Apache-2.0 */
/* Large values that are damaged before anybody knows: entries that need them, transfers and moves. The
 * stores are RocksDB's, and the bits flip in their files. */
#include <fcntl.h>
#include <unistd.h>
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/node/hold.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/replica/table.h"
#include "cluster/store/pages/damage.h"
#include "tests/lib/old_values.h"
#include "tests/unit/node/multi.h"

#define SHARD   1
#define SIZE    KIB(64)
#define A_WHILE 300 /* ticks */

/* How the value is stored. Only early releases write the first two. */
enum stored { INLINE, BLOB, PAGED };

/* Group 1 has all shards, and in SHARD the key "large". */
struct scene {
    struct cluster *c;
    uint64_t client, seq;
    struct bytes key;
    uint8_t *value;
};

static struct group *replica(const struct scene *s, unsigned id)
{
    struct node *n = s->c->nodes[id - 1].node;
    return n ? node_group(n, 1) : NULL;
}

static unsigned leader(const struct scene *s)
{
    EVENTUALLY(s->c, multi_leader(s->c, 1) != 0);
    return multi_leader(s->c, 1);
}

static unsigned run(struct scene *s, struct msg_txn t)
{
    t.client = s->client;
    t.seq = t.acked_below = ++s->seq;
    return multi_txn(s->c, &t, NULL);
}

static void put(struct scene *s, unsigned shard, const char *name, struct bytes value)
{
    assert_int_equal(multi_put(s->c, s->client, ++s->seq, shard, name, value), 0);
}

static void flush(struct scene *s)
{
    cluster_run(s->c, HOUSE_TICKS);
    for (unsigned id = 1; id <= s->c->n; id++)
        if (replica(s, id))
            group_want_flush(replica(s, id));
    cluster_run(s->c, 2 * HOUSE_TICKS);
}

static struct scene setup(unsigned n, const char *members, enum stored how)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = n, .log_keep_bytes = 4000});
    struct rng rng;
    c->has_damage = true;
    for (unsigned i = 0; i < n; i++)
        old_values_keep(c->nodes[i].node, how != PAGED);
    multi_make(c, 1, members);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c) && multi_leader(c, 1) != 0);
    struct group *g = node_group(c->nodes[multi_leader(c, 1) - 1].node, 1);
    if (how == BLOB)
        T_OK(group_propose(g, KV_CMD_BODIES, BYTES_NONE, NULL));
    EVENTUALLY(c, kv_stores_bodies(g->kv, SHARD) == (how != INLINE));
    assert_int_equal(kv_has_pages(g->kv), how == PAGED);
    struct scene s = {c, multi_session(c), 0, multi_key(c, SHARD, "large"),
                      arena_alloc(&c->arena, SIZE)};
    rng_seed(&rng, 1);
    for (size_t i = 0; i < SIZE; i += 8)
        put_le64(s.value + i, rng_next(&rng));
    put(&s, SHARD, "large", bytes_of(s.value, SIZE));
    flush(&s);
    cluster_restart(c);
    EVENTUALLY(c, multi_kv(c, 1) && kv_has_pages(multi_kv(c, 1)) &&
                      kv_stores_bodies(multi_kv(c, 1), SHARD));
    flush(&s);
    s.client = multi_session(c);
    return s;
}

/* Flips a bit behind the first bytes of the value, wherever the store's files have them. */
static void flip(const struct scene *s, unsigned id)
{
    const size_t known = 32;
    const char *store = t_path(s->c->nodes[id - 1].dir, "groups/1"), *name;
    g_autoptr(GDir) dir = g_dir_open(store, 0, NULL);
    unsigned n = 0;
    while ((name = g_dir_read_name(dir)) != NULL) {
        g_autofree char *all = NULL;
        gsize size;
        const bool is_read = g_file_get_contents(t_path(store, name), &all, &size, NULL);
        char *at = is_read ? memmem(all, size, s->value, known) : NULL;
        if (!at)
            continue;
        int fd = (int)T_COUNT(open(t_path(store, name), O_WRONLY | O_CLOEXEC));
        at[known] ^= 1;
        assert_int_equal(pwrite(fd, at + known, 1, at + known - all), 1);
        close(fd);
        n++;
    }
    assert_true(n > 0);
}

static void flip_all_but(const struct scene *s, unsigned spared)
{
    for (unsigned id = 1; id <= s->c->n; id++)
        if (id != spared && replica(s, id))
            flip(s, id);
}

/* To a new group, which also gets the upper half of the shards. */
static void move_shard(struct scene *s, unsigned shard)
{
    multi_make(s->c, 2, "123");
    multi_change(s->c, CONFIG_JOIN, 0, "2");
    multi_change(s->c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(s->c, multi_settled(s->c));
}

/* Of the second page. */
static struct kv_write patch(struct scene *s)
{
    const uint8_t *page = memset(s->value + PAGE_BYTES, 'x', PAGE_BYTES);
    return (struct kv_write){KV_WRITE, s->key, .arg = PAGE_BYTES, .value = {page, PAGE_BYTES}};
}

static void write_patch(struct scene *s)
{
    struct kv_write w = patch(s);
    assert_int_equal(run(s, (struct msg_txn){.n_writes = 1, .writes = &w}), 0);
}

/* As a job's coordinator replaces its record. */
static unsigned compare_and_put(struct scene *s)
{
    struct kv_compare same = {KV_BYTES, s->key,
                              .value = arena_copy(&s->c->arena, bytes_of(s->value, 8))};
    struct kv_write w = {KV_PUT, s->key, .value = {s->value, SIZE}};
    s->value[100]++;
    return run(s,
               (struct msg_txn){.n_compares = 1, .compares = &same, .n_writes = 1, .writes = &w});
}

/* 0 only with the right bytes. */
static unsigned read_page(struct scene *s, size_t page)
{
    struct kv_read r = {KV_GET, s->key, .off = page * PAGE_BYTES, .len = PAGE_BYTES};
    struct msg_txn_reply reply;
    const unsigned status = multi_txn(s->c, &(struct msg_txn){.n_reads = 1, .reads = &r}, &reply);
    if (status == 0)
        assert_memory_equal(reply.reads[0].value.p, s->value + r.off, PAGE_BYTES);
    return status;
}

static bool has_value(struct scene *s, unsigned id)
{
    struct arena CLEANUP(arena_finish) a = {0};
    const struct msg_txn t = {.n_reads = 1, .reads = &(struct kv_read){KV_GET, s->key}};
    struct msg_txn_reply reply;
    return kv_read(replica(s, id)->kv, &t, &a, &reply) == 0 &&
           bytes_eq(reply.reads[0].value, bytes_of(s->value, SIZE));
}

/* These nodes come to have the value, and none has taken its whole store for damaged. */
static void teardown(struct scene *s, const char *holders)
{
    for (; *holders; holders++)
        EVENTUALLY(s->c, has_value(s, (unsigned)(*holders - '0')));
    for (unsigned id = 1; id <= s->c->n; id++)
        assert_false(cluster_logged(s->c, id, "damaged gid="));
    cluster_destroy(s->c);
}

/* --- entries ---------------------------------------------------------------------------------- */

TEST(followers_fetch_an_inline_value_that_the_leader_has_patched_since)
{
    struct scene s = setup(3, "123", INLINE);
    flip_all_but(&s, leader(&s));
    write_patch(&s);
    teardown(&s, "123");
}

TEST(followers_fetch_a_page_that_the_leader_has_compared_and_replaced_since)
{
    struct scene s = setup(3, "123", PAGED);
    flip_all_but(&s, leader(&s));
    assert_int_equal(compare_and_put(&s), 0);
    teardown(&s, "123");
}

TEST(followers_fetch_a_page_of_which_an_entry_reads_a_part)
{
    struct scene s = setup(3, "123", PAGED);
    struct kv_read r = {KV_GET, s.key, .len = 1};
    struct kv_write w = patch(&s);
    flip_all_but(&s, leader(&s));
    assert_int_equal(
        run(&s, (struct msg_txn){.n_reads = 1, .reads = &r, .n_writes = 1, .writes = &w}), 0);
    teardown(&s, "123");
}

TEST(both_sides_of_a_transaction_across_groups_wait_for_a_repair)
{
    for (unsigned other = SHARD - 1; other <= SHARD + 1; other += 2) {
        struct scene s = setup(3, "123", INLINE);
        struct kv_write w[] = {patch(&s), {KV_PUT, multi_key(s.c, other, "small")}};
        move_shard(&s, other);
        flip_all_but(&s, leader(&s));
        assert_int_equal(run(&s, (struct msg_txn){.n_writes = 2, .writes = w}), 0);
        teardown(&s, "123");
    }
}

TEST(a_transaction_that_no_replica_could_apply_is_refused)
{
    for (unsigned n = 1; n <= 3; n += 2) {
        struct scene s = setup(n, n == 1 ? "1" : "123", PAGED);
        flip_all_but(&s, 0);
        assert_int_equal(compare_and_put(&s), ERR_CORRUPT);
        put(&s, SHARD, "large", bytes_of(s.value, SIZE));
        teardown(&s, "1");
    }
}

/* --- lost inline values ----------------------------------------------------------------------- */

TEST(a_lost_inline_value_can_be_patched)
{
    for (unsigned n = 1; n <= 3; n += 2) {
        struct scene s = setup(n, n == 1 ? "1" : "123", INLINE);
        flip_all_but(&s, 0);
        write_patch(&s);
        assert_int_equal(read_page(&s, 0), ERR_CORRUPT);
        assert_int_equal(read_page(&s, 1), 0);
        teardown(&s, "");
    }
}

TEST(a_write_does_not_give_up_a_value_whose_error_passes_soon)
{
    struct scene s = setup(1, "1", INLINE);
    flip(&s, 1);
    assert_int_equal(read_page(&s, 0), ERR_CORRUPT);
    cluster_run(s.c, HOUSE_TICKS);
    flip(&s, 1);
    write_patch(&s);
    teardown(&s, "1");
}

TEST(a_write_does_not_give_up_a_value_that_an_absent_member_may_have)
{
    struct scene s = setup(3, "123", INLINE);
    struct kv_write cut = {KV_TRUNCATE, s.key, .arg = 1};
    flip_all_but(&s, 3);
    cluster_kill(s.c, 3);
    assert_int_equal(run(&s, (struct msg_txn){.n_writes = 1, .writes = &cut}), ERR_CORRUPT);
    cluster_start(s.c, 3);
    teardown(&s, "123");
}

TEST(a_write_whose_compare_fails_gives_up_a_lost_inline_value_too)
{
    struct scene s = setup(1, "1", INLINE);
    struct kv_compare absent = {KV_VERSION, s.key};
    struct kv_write w = {KV_DELETE, s.key};
    struct kv_read size = {KV_GET, s.key, .off = SIZE, .len = 1};
    flip(&s, 1);
    assert_int_equal(
        run(&s,
            (struct msg_txn){.n_compares = 1, .compares = &absent, .n_writes = 1, .writes = &w}),
        ERR_FAILED);
    assert_int_equal(multi_txn(s.c, &(struct msg_txn){.n_reads = 1, .reads = &size}, NULL), 0);
    teardown(&s, "");
}

static void take_snapshot(struct scene *s)
{
    struct test_client *k = client_at_leader(s->c, ROLE_ADMIN);
    const struct msg_snapshot_take m = {1, SNAPSHOT_MANUAL, bytes_str("first")};
    assert_int_equal(client_wait(k, CLIENT_ASK(k, snapshot_take, &m)).type, MSG_snapshot_taken);
}

/* Alone in its group, and on each side of a transaction across groups. */
TEST(a_write_that_the_first_snapshot_overtakes_is_checked_again)
{
    for (unsigned other = SHARD - 1; other <= SHARD + 1; other++) {
        struct scene s = setup(3, "123", INLINE);
        struct kv_write w[] = {{KV_DELETE, s.key}, {KV_PUT, multi_key(s.c, other, "small")}};
        const struct msg_txn t = {.client = s.client, .seq = ++s.seq, .n_writes = 2, .writes = w};
        if (other != SHARD)
            move_shard(&s, other);
        flip_all_but(&s, 0);
        struct test_client *k =
            client_connect(s.c, multi_leader(s.c, other < SHARD ? 2 : 1), ROLE_CLIENT, false);
        T_OK(hold_begin(replica(&s, leader(&s)), (struct hold_owner){HOLD_FOR_SNAPSHOT}));
        (void)CLIENT_ASK(k, txn, &t);
        cluster_run(s.c, 5);
        take_snapshot(&s);
        assert_int_equal(multi_txn(s.c, &t, NULL), 0);
        assert_null(multi_get(s.c, SHARD, "large"));
        teardown(&s, "");
    }
}

TEST(a_shard_moves_with_a_lost_inline_value)
{
    struct scene s = setup(3, "123", INLINE);
    flip_all_but(&s, 0);
    move_shard(&s, SHARD);
    assert_int_equal(read_page(&s, 0), ERR_CORRUPT);
    teardown(&s, "");
}

/* --- the last copy ---------------------------------------------------------------------------- */

static void move_to(struct scene *s, const char *nodes)
{
    struct group_member members[VOTERS_MAX];
    struct msg_group_home m = {.gid = 1, .members = members};
    for (; *nodes; nodes++)
        members[m.n_members++].node = (uint32_t)(*nodes - '0');
    struct test_client *k = client_at_leader(s->c, ROLE_ADMIN);
    assert_int_equal(frame_status(s->c, client_wait(k, CLIENT_ASK(k, group_home, &m)), NULL), 0);
}

static bool is_member(const struct scene *s, unsigned id)
{
    return conf_has(raft_get_conf(replica(s, leader(s))->raft), id);
}

static bool loses_copies(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    return f->type != MSG_page_copy;
}

static const char *const others[] = {NULL, "23", "13", "12"};

TEST(a_member_stays_until_its_successor_has_fetched_the_last_copy)
{
    for (enum stored how = BLOB; how <= PAGED; how++) {
        struct scene s = setup(4, "123", how);
        const unsigned leaving = leader(&s) % 3 + 1;
        flip_all_but(&s, leaving);
        s.c->watch = loses_copies;
        move_to(&s, arena_printf(&s.c->arena, "%s4", others[leaving]));
        cluster_run(s.c, A_WHILE / 2);
        s.c->watch = NULL;
        EVENTUALLY(s.c, !is_member(&s, leaving));
        assert_false(cluster_logged(s.c, leader(&s), "verify gid="));
        teardown(&s, "4");
    }
}

TEST(a_member_stays_while_it_is_connected_and_does_not_answer)
{
    struct scene s = setup(4, "123", PAGED);
    const unsigned leaving = leader(&s) % 3 + 1;
    flip_all_but(&s, leaving);
    s.c->watch = loses_copies;
    move_to(&s, arena_printf(&s.c->arena, "%s4", others[leaving]));
    EVENTUALLY(s.c, cluster_logged(s.c, 4, "page-lost"));
    cluster_run(s.c, 6 * A_WHILE);
    assert_true(is_member(&s, leaving));
    s.c->watch = NULL;
    EVENTUALLY(s.c, !is_member(&s, leaving));
    teardown(&s, "4");
}

static bool fills_store_of_3(void *scene, unsigned from, unsigned to, const struct frame *f)
{
    if (to == 3 && f->type == MSG_page_ask && !group_is_full(replica(scene, 3)))
        replica_enter(replica(scene, 3), PHASE_STORE_FULL);
    return true;
}

TEST(a_member_with_a_full_store_gives_its_copy)
{
    struct scene s = setup(3, "123", PAGED);
    flip_all_but(&s, 3);
    s.c->watch = fills_store_of_3;
    s.c->watch_ctx = &s;
    teardown(&s, "12");
}

TEST(a_group_that_shrinks_keeps_the_last_copy)
{
    struct scene s = setup(3, "123", PAGED);
    const unsigned leaving = leader(&s) % 3 + 1;
    flip_all_but(&s, leaving);
    move_to(&s, others[leaving]);
    EVENTUALLY(s.c, !is_member(&s, leaving));
    teardown(&s, others[leaving]);
}

TEST(a_lost_page_does_not_hold_up_a_move)
{
    struct scene s = setup(4, "123", PAGED);
    flip_all_but(&s, 0);
    move_to(&s, "124");
    EVENTUALLY(s.c, !is_member(&s, 3));
    teardown(&s, "");
}

/* So that a node that is down needs a transfer. */
static void cut_log(struct scene *s)
{
    static const uint8_t filler[KIB(8)];
    for (unsigned i = 0; i < 3; i++)
        put(s, SHARD, "filler", bytes_of(filler, sizeof(filler)));
    flush(s);
}

TEST(a_transfer_keeps_the_last_copy_from_the_store_that_it_replaces)
{
    for (enum stored how = INLINE; how <= PAGED; how++) {
        struct scene s = setup(3, "123", how);
        cluster_kill(s.c, 3);
        cut_log(&s);
        flip_all_but(&s, 3);
        cluster_start(s.c, 3);
        EVENTUALLY(s.c, cluster_logged(s.c, 3, "snapshot-installed gid=1"));
        teardown(&s, "123");
    }
}

static void remove_page_files(const struct scene *s, unsigned id)
{
    const char *store = t_path(s->c->nodes[id - 1].dir, "groups/1"), *name;
    g_autoptr(GDir) dir = g_dir_open(store, 0, NULL);
    while ((name = g_dir_read_name(dir)) != NULL)
        if (g_str_has_suffix(name, PAGE_FILE_SUFFIX))
            T_OK(unlink(t_path(store, name)));
}

TEST(a_transfer_keeps_the_last_copy_if_its_sender_has_no_page_file_left)
{
    struct scene s = setup(3, "123", PAGED);
    cluster_kill(s.c, 3);
    for (unsigned id = 1; id <= 2; id++) {
        cluster_kill(s.c, id);
        remove_page_files(&s, id);
        cluster_start(s.c, id);
    }
    cut_log(&s);
    s.c->watch = loses_copies;
    cluster_start(s.c, 3);
    EVENTUALLY(s.c, cluster_logged(s.c, 3, "snapshot-installed gid=1"));
    s.c->watch = NULL;
    teardown(&s, "123");
}

/* Only n3 has the first page, and it is down. A write has covered the others' flipped bit, and n3 has lost
 * the page as it was before. So no checksum can confirm its copy. */
static struct scene with_written_bad_page(void)
{
    static const uint8_t zeros[100];
    struct scene s = setup(3, "123", PAGED);
    struct kv_write w = {KV_WRITE, s.key, .value = {zeros, sizeof(zeros)}};
    flip_all_but(&s, 3);
    s.c->watch = loses_copies;
    assert_int_equal(run(&s, (struct msg_txn){.n_writes = 1, .writes = &w}), 0);
    flush(&s);
    flip(&s, 3);
    memset(s.value, 0, w.value.n);
    cluster_kill(s.c, 3);
    return s;
}

TEST(a_transfer_keeps_the_last_copy_of_a_page_that_was_written_to_since_it_went_bad)
{
    struct scene s = with_written_bad_page();
    cut_log(&s);
    cluster_start(s.c, 3);
    EVENTUALLY(s.c, cluster_logged(s.c, 3, "snapshot-installed gid=1"));
    s.c->watch = NULL;
    teardown(&s, "123");
}

TEST(a_transfer_saves_a_copy_that_nothing_confirms_but_does_not_serve_it)
{
    struct scene s = with_written_bad_page();
    struct kv_write w = {KV_WRITE, s.key, .value = {memset(s.value, 'x', 10), 10}};
    g_autofree char *saved = NULL;
    gsize size;
    assert_int_equal(run(&s, (struct msg_txn){.n_writes = 1, .writes = &w}), 0);
    cut_log(&s);
    cluster_start(s.c, 3);
    EVENTUALLY(s.c, cluster_logged(s.c, 3, "snapshot-installed gid=1"));
    assert_true(cluster_logged(s.c, 3, "pages-unconfirmed gid=1 pages=1"));
    const char *path = t_path(s.c->nodes[2].dir, "unconfirmed");
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    assert_true(g_file_get_contents(t_path(path, g_dir_read_name(dir)), &saved, &size, NULL));
    assert_true(bytes_eq(bytes_of(saved, size), bytes_of(s.value, PAGE_BYTES)));
    assert_false(has_value(&s, 3));
    teardown(&s, "");
}

/* --- checks ----------------------------------------------------------------------------------- */

static struct msg_check_ask start_check(struct scene *s)
{
    struct test_client *k = client_connect(s->c, leader(s), ROLE_ADMIN, false);
    struct msg_check_started reply;
    const struct frame f = client_wait(k, CLIENT_ASK(k, check, &(struct msg_check){1}));
    T_OK(dec_check_started(f.body, &s->c->arena, &reply));
    return (struct msg_check_ask){.gid = 1, .index = reply.index};
}

static unsigned check_status(struct scene *s, unsigned id, const struct msg_check_ask *m)
{
    struct test_client *k = client_connect(s->c, id, ROLE_ADMIN, false);
    struct msg_check_pieces reply;
    cluster_run(s->c, A_WHILE);
    T_OK(dec_check_pieces(client_wait(k, CLIENT_ASK(k, check_ask, m)).body, &s->c->arena, &reply));
    return reply.status;
}

TEST(a_check_goes_on_with_a_repaired_blob)
{
    struct scene s = setup(3, "123", BLOB);
    flip(&s, 1);
    const struct msg_check_ask m = start_check(&s);
    assert_int_equal(check_status(&s, 1, &m), 0);
    teardown(&s, "123");
}

TEST(a_check_is_stale_if_damage_is_overwritten_before_its_repair)
{
    struct scene s = setup(3, "123", PAGED);
    flip(&s, 1);
    s.c->watch = loses_copies;
    const struct msg_check_ask m = start_check(&s);
    put(&s, SHARD, "large", bytes_str("small"));
    assert_int_equal(check_status(&s, 1, &m), ERR_STALE);
    teardown(&s, "");
}

/* --- the tables of the only replica ----------------------------------------------------------- */

/* The key "small" lies in a block of a table that only a compaction reads otherwise. */
static struct scene with_damaged_table(void)
{
    struct scene s = setup(1, "1", PAGED);
    s.value[0]++;
    put(&s, 8, "a", bytes_of(s.value + KIB(10), KIB(10)));
    put(&s, 8, "small", bytes_of(s.value, KIB(10)));
    put(&s, 8, "z", bytes_of(s.value + KIB(20), KIB(10)));
    flush(&s);
    cluster_kill(s.c, 1);
    flip(&s, 1);
    cluster_start(s.c, 1);
    s.key = multi_key(s.c, 8, "small");
    return s;
}

/* The compaction runs in real time, so a session could expire meanwhile. */
static void write_until_a_compaction_fails(struct scene *s)
{
    for (unsigned i = 0; !cluster_logged(s->c, 1, "halted gid=1"); i++) {
        assert_true(i < 1000);
        put(s, SHARD, "other", bytes_str("before"));
        flush(s);
        s->client = multi_session(s->c);
    }
}

TEST(the_only_replica_refuses_a_write_that_needs_a_damaged_table)
{
    struct scene s = with_damaged_table();
    assert_int_equal(compare_and_put(&s), ERR_CORRUPT);
    put(&s, SHARD, "other", bytes_str("after"));
    cluster_destroy(s.c);
}

TEST(the_only_replica_sweeps_all_shards_but_one_with_damaged_history)
{
    struct scene s = setup(1, "1", PAGED);
    const size_t size = 200, keys = 200;
    for (unsigned pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < keys; i++)
            put(&s, 8, arena_printf(&s.c->arena, "%03zu", i),
                bytes_of(s.value + i * size, pass ? 1 : size));
        put(&s, 9, "other", bytes_str("before"));
        if (pass == 0)
            take_snapshot(&s);
    }
    flush(&s);
    cluster_kill(s.c, 1);
    s.value += keys / 2 * size;
    flip(&s, 1);
    cluster_start(s.c, 1);
    CLEANUP(enc_finish) struct enc e = {0};
    struct group *g = replica(&s, leader(&s));
    struct mark_id mark = {kv_marks(g->kv, 8, &(unsigned){0})->snapshot};
    enc_mark_drop(&e, &(struct msg_mark_drop){.n_marks = 1, .marks = &mark});
    T_OK(group_propose(g, KV_CMD_MARK_DROP, enc_view(&e), NULL));
    cluster_run(s.c, A_WHILE);
    assert_false(cluster_logged(s.c, 1, "applying entries failed"));
    assert_true(kv_sweep_due(multi_kv(s.c, 1), 8));
    assert_int_equal(kv_history_bytes(multi_kv(s.c, 1), 9), 0);
    put(&s, SHARD, "other", bytes_str("after"));
    cluster_destroy(s.c);
}

TEST(the_only_replica_serves_without_compactions_while_they_meet_damage)
{
    struct scene s = with_damaged_table();
    write_until_a_compaction_fails(&s);
    assert_string_equal(multi_get(s.c, SHARD, "other"), "before");
    const uint64_t term = replica(&s, 1)->term;
    for (unsigned i = 0; i < 8; i++) {
        put(&s, SHARD, "other", bytes_str("after"));
        flush(&s);
    }
    assert_true(group_is_damaged(replica(&s, 1)) && replica(&s, 1)->term == term);

    flip(&s, 1);
    EVENTUALLY(s.c, !group_is_paused(replica(&s, 1)) &&
                        !replica(&s, 1)->store->tables->skips_compactions);
    assert_false(group_is_damaged(replica(&s, 1)));
    assert_int_equal(read_page(&s, 0), 0);
    cluster_destroy(s.c);
}

T_MAIN()
