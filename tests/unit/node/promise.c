/* SPDX-License-Identifier: Apache-2.0 */
/* What a leader promised to a mount does not change before the mount knows (cluster/node/write/invalidate.h). */
#include "cluster/node/callback/callbacks.h"
#include "cluster/node/replica/group.h"
#include "tests/unit/node/bank.h"
#include "tests/unit/node/mount.h"

#define ROW   "I00000001"
#define LEASE CALLBACK_LEASE_TICKS

/* One mount that keeps what was promised, and a writer that changes it. */
struct two {
    struct cluster *c;
    struct test_mount mount;
    struct test_client *writer;
    uint64_t client, seq;
};

static struct two begin(unsigned n)
{
    struct two t = {.c = cluster_create(&(struct cluster_options){.n = n})};
    t.writer = client_at_leader(t.c, ROLE_CLIENT);
    t.client = client_open_session(t.writer);
    struct test_client *k = client_at_leader(t.c, ROLE_CLIENT);
    t.mount = mount_join(k, 0, client_open_session(k));
    return t;
}

static uint64_t writes(struct two *t, const char *key, const char *value)
{
    return client_ask_put(t->writer, t->client, ++t->seq, key, bytes_str(value));
}

static unsigned status(struct two *t, uint64_t id)
{
    return frame_status(t->c, client_wait(t->writer, id), NULL);
}

static bool reads(struct two *t, const char *key, const char **ret)
{
    return mount_reads(&t->mount, test_key(t->c, key), ret);
}

TEST(a_change_waits_until_the_mount_has_heard_of_it)
{
    struct two t = begin(3);
    const char *value;
    assert_true(reads(&t, ROW, NULL));
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 1);
    uint64_t id = writes(&t, ROW, "new");
    struct msg_recalls m = mount_hear(&t.mount);
    assert_int_equal(m.n_keys, 1);
    assert_true(bytes_eq(m.keys[0].key, test_key(t.c, ROW)));
    cluster_run(t.c, 5);
    assert_false(client_has(t.writer, id));
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_int_equal(status(&t, id), 0);
    assert_true(reads(&t, ROW, &value));
    assert_string_equal(value, "new");
    cluster_destroy(t.c);
}

TEST(a_clone_recalls_its_whole_target)
{
    struct two t = begin(1);
    struct kv_write clone = {KV_CLONE, test_key(t.c, ROW "a"), test_key(t.c, ROW "z"),
                             .value = test_key(t.c, "I00000002")};
    const struct msg_txn txn = {.client = t.client, .seq = 1, .n_writes = 1, .writes = &clone};
    assert_true(reads(&t, ROW "b", NULL));
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 1);
    uint64_t id = CLIENT_ASK(t.writer, txn, &txn);
    struct msg_recalls m = mount_hear(&t.mount);
    assert_true(m.n_keys == 1 && bytes_eq(m.keys[0].key, test_key(t.c, ROW)));
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_int_equal(status(&t, id), 0);
    cluster_destroy(t.c);
}

TEST(a_mount_hears_of_a_change_before_the_next_tick)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 1);
    writes(&t, ROW, "new");
    cluster_run(t.c, 0);
    assert_true(mount_is_told(&t.mount));
    cluster_destroy(t.c);
}

TEST(what_is_about_to_change_is_read_but_not_promised)
{
    struct two t = begin(3);
    const char *value;
    assert_int_equal(status(&t, writes(&t, ROW, "old")), 0);
    assert_true(reads(&t, ROW, NULL));
    uint64_t id = writes(&t, ROW, "new");
    assert_false(reads(&t, ROW, &value));
    assert_string_equal(value, "old");
    assert_false(client_has(t.writer, id));
    cluster_destroy(t.c);
}

static void assert_waits_for_a_lease(struct two *t)
{
    uint64_t id = writes(t, ROW, "new");
    cluster_run(t->c, LEASE / 2);
    assert_false(client_has(t->writer, id));
    cluster_run(t->c, LEASE / 2 + 10);
    assert_true(client_has(t->writer, id));
    assert_int_equal(status(t, id), 0);
}

TEST(a_change_waits_for_a_silent_mount_as_long_as_its_lease)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    assert_waits_for_a_lease(&t);
    cluster_destroy(t.c);
}

TEST(a_lease_ends_whether_the_leader_runs_or_sleeps)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    uint64_t id = writes(&t, ROW, "new");
    cluster_run(t.c, 5);
    assert_false(client_has(t.writer, id));
    t.c->nodes[0].slept += LEASE;
    cluster_run(t.c, 5);
    assert_true(client_has(t.writer, id));
    cluster_destroy(t.c);
}

static const char *note(struct two *t)
{
    struct msg_node_status_reply reply;
    const struct msg_node_status m = {0};
    struct frame f = client_wait(t->writer, CLIENT_ASK(t->writer, node_status, &m));
    T_OK(dec_node_status_reply(f.body, &t->c->arena, &reply));
    return arena_printf(&t->c->arena, "%.*s", (int)reply.note.n, (const char *)reply.note.p);
}

/* All of the mounts keep the row, and acknowledge late that it changes. */
static void change_slowly(struct two *t, struct test_mount *mounts, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        assert_true(mount_reads(&mounts[i], test_key(t->c, ROW), NULL));
    uint64_t id = writes(t, ROW, "new");
    cluster_run(t->c, LEASE / 4);
    for (unsigned i = 0; i < 2 * n; i++) {
        mount_listen(&mounts[i / 2], LISTEN_LEASE);
        mount_hear(&mounts[i / 2]);
    }
    assert_int_equal(status(t, id), 0);
}

TEST(status_counts_recalls_and_names_a_mount_that_is_slow_again_and_again)
{
    struct two t = begin(1);
    for (unsigned i = 0; i < 3; i++) {
        assert_string_equal(note(&t), "");
        change_slowly(&t, &t.mount, 1);
    }
    assert_string_equal(note(&t), "changes wait long for slow mounts: test");
    assert_int_equal(client_counter(t.writer, "mounts_told"), 1);
    assert_int_equal(client_counter(t.writer, "recalls"), 3);
    assert_int_equal(client_counter(t.writer, "waits_for_mounts"), 3);
    assert_int_equal(client_counter(t.writer, "waits_for_silent_mounts"), 0);
    assert_int_equal(client_counter(t.writer, "slow_mounts"), 1);
    cluster_destroy(t.c);
}

TEST(status_names_a_slow_mount_though_its_name_is_part_of_anothers)
{
    struct two t = begin(1);
    struct test_client *k = client_at_leader(t.c, ROLE_CLIENT);
    struct msg_session_reply reply;
    const struct msg_session_open open = {.nonce = 77, .name = bytes_str("tes")};
    struct frame f = client_wait(k, CLIENT_ASK(k, session_open, &open));
    T_OK(dec_session_reply(f.body, &t.c->arena, &reply));
    struct test_mount both[] = {t.mount, mount_join(k, 0, reply.client)};
    for (unsigned i = 0; i < 3; i++)
        change_slowly(&t, both, 2);
    assert_string_equal(note(&t), "changes wait long for slow mounts: test, tes");
    cluster_destroy(t.c);
}

TEST(other_keys_change_at_once)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    uint64_t id = writes(&t, "I00000002", "new");
    cluster_run(t.c, 2);
    assert_true(client_has(t.writer, id));
    cluster_destroy(t.c);
}

TEST(a_mount_does_not_wait_for_itself)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    mount_listen(&t.mount, LISTEN_IDLE);
    uint64_t id = client_ask_put(t.mount.k, t.mount.client, 1, ROW, bytes_str("mine"));
    cluster_run(t.c, 2);
    assert_true(client_has(t.mount.k, id));
    assert_false(mount_is_told(&t.mount));
    cluster_destroy(t.c);
}

static uint64_t mount_puts(struct two *t, uint64_t seq, const char *key)
{
    return client_ask_put(t->mount.k, t->mount.client, seq, key, bytes_str("mine"));
}

static bool is_promised(struct two *t, uint64_t id)
{
    struct msg_txn_reply reply;
    return mount_takes(&t->mount, id, &reply);
}

TEST(what_a_mount_writes_is_promised_to_it)
{
    struct two t = begin(3);
    assert_true(is_promised(&t, mount_puts(&t, 1, ROW)));
    assert_true(is_promised(&t, mount_puts(&t, 2, "E00000001name")));
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 1);
    uint64_t row = writes(&t, ROW, "new"), other = writes(&t, "E00000001other", "new");
    assert_int_equal(mount_hear(&t.mount).n_keys, 2);
    assert_false(client_has(t.writer, row) || client_has(t.writer, other));
    cluster_destroy(t.c);
}

/* Between its two entries somebody else may have changed the key. */
TEST(a_result_that_was_there_before_is_no_promise)
{
    struct two t = begin(3);
    uint64_t first = mount_puts(&t, 1, ROW), again = mount_puts(&t, 1, ROW);
    assert_true(is_promised(&t, first));
    assert_false(is_promised(&t, again));
    cluster_destroy(t.c);
}

TEST(what_a_mount_writes_is_not_promised_if_somebody_else_changes_it_next)
{
    struct two t = begin(3);
    uint64_t mine = mount_puts(&t, 1, ROW), next = writes(&t, ROW, "new");
    assert_false(is_promised(&t, mine));
    assert_int_equal(status(&t, next), 0);
    assert_true(reads(&t, ROW, NULL));
    cluster_destroy(t.c);
}

/* It knows of its own writes that are under way, and keeps nothing that these change. */
TEST(two_names_that_a_mount_makes_at_once_are_both_promised)
{
    struct two t = begin(3);
    uint64_t one = mount_puts(&t, 1, "E00000001one"), two = mount_puts(&t, 2, "E00000001two");
    assert_true(is_promised(&t, one));
    assert_true(is_promised(&t, two));
    cluster_destroy(t.c);
}

TEST(only_who_listens_and_asks_is_promised_something)
{
    struct two t = begin(1);
    struct test_mount stranger = {.k = t.writer, .client = t.client};
    assert_false(mount_reads(&stranger, test_key(t.c, ROW), NULL));
    struct frame f = client_wait(t.mount.k, client_ask_get(t.mount.k, ROW));
    assert_int_equal(f.type, MSG_txn_reply);
    assert_false(reads(&t, "V", NULL)); /* no unit */
    cluster_destroy(t.c);
}

TEST(a_writer_that_hangs_up_leaves_a_key_that_can_be_promised_again)
{
    struct two t = begin(3);
    const char *value;
    assert_true(reads(&t, ROW, NULL));
    writes(&t, ROW, "new");
    cluster_run(t.c, 2);
    client_hang_up(t.writer);
    cluster_run(t.c, LEASE + 10);
    mount_listen(&t.mount, LISTEN_LEASE);
    mount_hear(&t.mount);
    assert_true(reads(&t, ROW, &value));
    assert_string_equal(value, "new");
    cluster_destroy(t.c);
}

TEST(a_write_that_is_refused_leaves_a_key_that_can_be_promised_again)
{
    struct two t = begin(1);
    uint64_t nobody = 123456;
    uint64_t id = client_ask_put(t.writer, nobody, 1, ROW, bytes_str("x"));
    assert_int_equal(status(&t, id), ERR_NO_SESSION);
    assert_true(reads(&t, ROW, NULL));
    cluster_destroy(t.c);
}

/* --- a new leader ----------------------------------------------------------------------------- */

/* The leader dies; the writer is at the next one. */
static void lose_leader(struct two *t)
{
    cluster_kill(t->c, cluster_leader(t->c));
    EVENTUALLY(t->c, cluster_leader(t->c) != 0);
    t->writer = client_at_leader(t->c, ROLE_CLIENT);
}

TEST(a_new_leader_waits_for_a_mount_that_may_rely_on_the_old_one)
{
    struct two t = begin(3);
    assert_true(reads(&t, ROW, NULL));
    lose_leader(&t);
    assert_waits_for_a_lease(&t);
    cluster_destroy(t.c);
}

TEST(a_new_leader_goes_on_at_once_when_the_mounts_have_dropped_what_they_had)
{
    struct two t = begin(3);
    assert_true(reads(&t, ROW, NULL));
    lose_leader(&t);
    uint64_t id = writes(&t, ROW, "new");
    t.mount.k = client_at_leader(t.c, ROLE_CLIENT);
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_true(mount_hear(&t.mount).all);
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 5);
    assert_true(client_has(t.writer, id));
    cluster_destroy(t.c);
}

/* Its state may lack the newest rows until its first entry is applied. */
static void begin_to_lead_again(struct two *t)
{
    cluster_kill(t->c, 1);
    cluster_start(t->c, 1);
    t->writer = client_connect(t->c, 1, ROLE_CLIENT, false);
    t->mount.k = client_connect(t->c, 1, ROLE_CLIENT, false);
    while (cluster_status(t->c, 1).role != RAFT_LEADER)
        if (!cluster_rounds(t->c, 1))
            cluster_tick(t->c);
    assert_int_equal(cluster_leader(t->c), 0);
}

TEST(a_write_that_comes_before_a_new_leader_knows_who_listens_waits_too)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    begin_to_lead_again(&t);
    uint64_t id = writes(&t, ROW, "new");
    cluster_run(t.c, LEASE / 2);
    assert_int_equal(cluster_leader(t.c), 1);
    assert_false(client_has(t.writer, id));
    assert_int_equal(status(&t, id), 0);
    cluster_destroy(t.c);
}

TEST(a_mount_that_comes_before_a_new_leader_knows_who_listens_is_not_sent_away)
{
    struct two t = begin(1);
    assert_true(reads(&t, ROW, NULL));
    begin_to_lead_again(&t);
    uint64_t id = writes(&t, ROW, "new");
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_true(mount_hear(&t.mount).all);
    mount_listen(&t.mount, LISTEN_LEASE);
    cluster_run(t.c, 5);
    assert_true(client_has(t.writer, id));
    cluster_destroy(t.c);
}

/* After an outage of its store a node may lead on in the same term, with promises forgotten and
 * changes in its log. */
TEST(nothing_is_promised_while_changes_from_before_an_outage_are_in_the_log)
{
    struct two t = begin(3);
    const char *value;
    unsigned leader = cluster_leader(t.c);
    struct group *g = node_group(t.c->nodes[leader - 1].node, 0);
    struct store_mem_disk *store = t.c->nodes[leader - 1].mem;
    uint64_t term = cluster_status(t.c, leader).term;
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(t.c, id, id != leader);
    writes(&t, ROW, "new");
    cluster_run(t.c, 2);
    store_mem_disk_set_room(store, STORE_MEM_NO_FLUSH);
    group_want_flush(g);
    EVENTUALLY(t.c, cluster_logged(t.c, leader, "store-full"));
    store_mem_disk_set_room(store, STORE_MEM_ROOM);
    EVENTUALLY(t.c, cluster_logged(t.c, leader, "store-has-room-again"));
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_true(mount_hear(&t.mount).all);
    mount_listen(&t.mount, LISTEN_LEASE);
    assert_false(reads(&t, ROW, &value));
    assert_string_equal(value, "");
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(t.c, id, false);
    EVENTUALLY(t.c, reads(&t, ROW, &value));
    assert_string_equal(value, "new");
    assert_int_equal(cluster_status(t.c, leader).term, term);
    cluster_destroy(t.c);
}

/* --- several groups --------------------------------------------------------------------------- */

/* A mount that listens to the group of the bank's i-th shard, and the key that it keeps of it. */
static struct test_mount mount_of(struct bank *b, unsigned i, struct bytes *ret_key)
{
    unsigned gid = multi_owner(b->c, b->shards[i]);
    struct test_client *k = client_connect(b->c, multi_leader(b->c, gid), ROLE_CLIENT, false);
    struct test_mount m = mount_join(k, gid, multi_session(b->c));
    *ret_key = multi_key(b->c, b->shards[i], ROW);
    assert_true(mount_reads(&m, *ret_key, NULL));
    return m;
}

/* Listens on until it is told of keys. */
static struct msg_recalls hear_keys(struct test_mount *m)
{
    for (unsigned i = 0; i < 100; i++) {
        struct msg_recalls told = mount_hear(m);
        if (told.n_keys > 0)
            return told;
        mount_listen(m, LISTEN_LEASE);
    }
    fail_msg("nobody told it anything");
    return (struct msg_recalls){0};
}

/* The same value into a key of the first two groups. */
static struct msg_txn to_two_groups(struct bank *b)
{
    struct kv_write *w = arena_array(&b->c->arena, 2, sizeof(*w));
    for (unsigned i = 0; i < 2; i++)
        w[i] = (struct kv_write){
            .op = KV_PUT, .key = multi_key(b->c, b->shards[i], ROW), .value = bytes_str("new")};
    b->seq++;
    return (struct msg_txn){
        .client = b->client, .seq = b->seq, .acked_below = b->seq, .n_writes = 2, .writes = w};
}

TEST(a_transaction_over_groups_waits_for_the_mounts_of_each)
{
    struct bank b = bank_open();
    for (unsigned i = 0; i < 2; i++) {
        struct bytes key;
        const char *value;
        struct test_mount m = mount_of(&b, i, &key);
        struct msg_txn t = to_two_groups(&b);
        struct test_client *k = client_connect(b.c, multi_leader(b.c, 1), ROLE_CLIENT, false);
        mount_listen(&m, LISTEN_LEASE);
        uint64_t id = CLIENT_ASK(k, txn, &t);
        struct msg_recalls told = hear_keys(&m);
        assert_int_equal(told.n_keys, 1);
        assert_true(bytes_eq(told.keys[0].key, key));
        cluster_run(b.c, 5);
        assert_false(client_has(k, id));
        mount_listen(&m, LISTEN_LEASE);
        assert_int_equal(frame_status(b.c, client_wait(k, id), NULL), 0);
        EVENTUALLY(b.c, bank_drained(b.c));
        assert_true(mount_reads(&m, key, &value));
        assert_string_equal(value, "new");
    }
    bank_close(&b);
}

TEST(a_transaction_that_is_given_up_leaves_keys_that_can_be_promised_again)
{
    struct bank b = bank_on(({
        struct cluster *c = multi_serving(5, 1);
        multi_make(c, 2, "4");
        multi_make(c, 3, "5");
        c;
    }));
    struct bytes key;
    struct test_mount m = mount_of(&b, 0, &key);
    struct test_client *k = client_connect(b.c, multi_leader(b.c, 1), ROLE_CLIENT, false);
    struct msg_txn t = to_two_groups(&b);
    cluster_kill(b.c, 4);
    uint64_t id = CLIENT_ASK(k, txn, &t);
    cluster_run(b.c, LEASE + 10);
    assert_false(mount_reads(&m, key, NULL));
    assert_int_equal(frame_status(b.c, client_wait(k, id), NULL), ERR_BUSY);
    mount_listen(&m, LISTEN_LEASE);
    mount_hear(&m);
    assert_true(mount_reads(&m, key, NULL));
    cluster_start(b.c, 4);
    bank_close(&b);
}

TEST(a_mount_hears_of_a_shard_before_it_goes_to_another_group)
{
    struct bank b = bank_open();
    struct bytes key;
    struct test_mount m = mount_of(&b, 0, &key);
    mount_listen(&m, LISTEN_LEASE);
    multi_change(b.c, CONFIG_MOVE, b.shards[0], "2");
    struct msg_recalls told = hear_keys(&m);
    assert_int_equal(told.keys[0].key.n, CALLBACK_SHARD);
    assert_int_equal(get_be16(told.keys[0].key.p), b.shards[0]);
    cluster_run(b.c, 5);
    assert_int_equal(multi_state(b.c, 1, b.shards[0]), SHARD_CLOSING); /* it is served still */
    mount_listen(&m, LISTEN_LEASE);
    EVENTUALLY(b.c, multi_settled(b.c));
    assert_int_equal(multi_owner(b.c, b.shards[0]), 2);
    bank_close(&b);
}

T_MAIN()
