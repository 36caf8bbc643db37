/* SPDX-License-Identifier: Apache-2.0 */
/* Reads under a mount's lease (cluster/node/leased_read.h). A leader that is cut off gets no read
 * point, so what it answers then took one round trip. */
#include "cluster/node/replica/group.h"
#include "tests/unit/node/bank.h"
#include "tests/unit/node/mount.h"

#define ROW   "I00000001"
#define OTHER "I00000002"

struct rig {
    struct cluster *c;
    unsigned leader;
    struct test_mount mount;
    uint64_t writer; /* another session */
};

static struct rig begin(void)
{
    struct rig r = {.c = cluster_create(&(struct cluster_options){.n = 3})};
    struct test_client *k = client_at_leader(r.c, ROLE_CLIENT);
    r.leader = cluster_leader(r.c);
    r.writer = client_open_session(k);
    assert_int_equal(client_put(k, r.writer, 1, ROW, "old"), 0);
    r.mount = mount_join(k, 0, client_open_session(k));
    return r;
}

static uint64_t ask_row(struct rig *r)
{
    return mount_asks_leased(&r->mount, test_key(r->c, ROW));
}

static void check_value(struct test_mount *m, uint64_t id, const char *want)
{
    struct msg_txn_reply reply;
    (void)mount_takes(m, id, &reply);
    assert_true(bytes_eq(reply.reads[0].value, bytes_str(want)));
}

static bool is_answered_cut_off(struct rig *r)
{
    cluster_cut_off(r->c, r->leader, true);
    uint64_t id = ask_row(r);
    cluster_run(r->c, 2);
    return client_has(r->mount.k, id);
}

/* The write reaches the followers, whose next leader would commit it. This leader does not know. */
static void write_uncommitted(struct rig *r, uint64_t client, const char *key)
{
    for (unsigned id = 1; id <= 3; id++)
        cluster_hold_syncs(r->c, id, id != r->leader);
    (void)client_ask_put(r->mount.k, client, 2, key, bytes_str("new"));
    cluster_run(r->c, 2);
}

TEST(a_read_under_a_lease_needs_no_other_node)
{
    struct rig r = begin();
    cluster_cut_off(r.c, r.leader, true);
    check_value(&r.mount, ask_row(&r), "old");
    assert_int_equal(client_counter(r.mount.k, "leased_reads"), 1);
    cluster_destroy(r.c);
}

TEST(its_answer_is_promised)
{
    struct rig r = begin();
    struct msg_txn_reply reply;
    assert_true(mount_takes(&r.mount, ask_row(&r), &reply));
    mount_listen(&r.mount, LISTEN_LEASE);
    (void)client_ask_put(r.mount.k, r.writer, 2, ROW, bytes_str("new"));
    assert_int_equal(mount_hear(&r.mount).n_keys, 1);
    cluster_destroy(r.c);
}

TEST(the_lease_of_another_leadership_does_not_count)
{
    struct rig r = begin();
    r.mount.term++;
    assert_false(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(the_lease_of_another_group_does_not_count)
{
    struct rig r = begin();
    r.mount.gid++;
    assert_false(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(a_write_that_may_be_committed_elsewhere_is_not_missed)
{
    struct rig r = begin();
    write_uncommitted(&r, r.writer, ROW);
    assert_false(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(nor_is_one_of_the_mount_itself)
{
    struct rig r = begin();
    write_uncommitted(&r, r.mount.client, ROW);
    assert_false(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(nor_is_one_from_before_the_leadership_began)
{
    struct rig r = begin();
    struct test_node *leader = &r.c->nodes[r.leader - 1];
    write_uncommitted(&r, r.writer, ROW);
    store_mem_disk_set_room(leader->mem, STORE_MEM_NO_FLUSH);
    group_want_flush(node_group(leader->node, 0));
    EVENTUALLY(r.c, cluster_logged(r.c, r.leader, "store-full"));
    store_mem_disk_set_room(leader->mem, STORE_MEM_ROOM);
    EVENTUALLY(r.c, cluster_logged(r.c, r.leader, "store-has-room-again"));
    mount_listen(&r.mount, LISTEN_LEASE);
    assert_true(mount_hear(&r.mount).all);
    assert_false(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(writes_of_other_keys_do_not_delay_it)
{
    struct rig r = begin();
    write_uncommitted(&r, r.writer, OTHER);
    assert_true(is_answered_cut_off(&r));
    cluster_destroy(r.c);
}

TEST(without_a_fitting_lease_it_is_an_ordinary_read)
{
    struct rig r = begin();
    write_uncommitted(&r, r.mount.client, ROW);
    check_value(&r.mount, ask_row(&r), "old");
    assert_int_equal(client_counter(r.mount.k, "leased_reads"), 0);
    cluster_destroy(r.c);
}

TEST(it_may_not_write)
{
    struct rig r = begin();
    struct kv_write put = {.op = KV_PUT, .key = test_key(r.c, ROW)};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_txn(&e, &(struct msg_txn){.client = r.writer, .seq = 2, .n_writes = 1, .writes = &put});
    const struct msg_leased_read m = {.term = r.mount.term, .txn = enc_view(&e)};
    struct frame answer = client_wait(r.mount.k, CLIENT_ASK(r.mount.k, leased_read, &m));
    assert_int_equal(frame_status(r.c, answer, NULL), ERR_INVALID);
    cluster_destroy(r.c);
}

/* The writer is answered before the participant has logged the outcome. */
TEST(a_transaction_over_groups_is_seen_as_soon_as_it_is_answered)
{
    struct bank b = bank_open();
    unsigned gid = multi_owner(b.c, b.shards[1]);
    struct test_client *k = client_connect(b.c, multi_leader(b.c, gid), ROLE_CLIENT, false);
    struct test_mount m = mount_join(k, gid, multi_session(b.c));
    struct kv_write puts[2];
    for (unsigned i = 0; i < 2; i++)
        puts[i] = (struct kv_write){
            .op = KV_PUT, .key = multi_key(b.c, b.shards[i], ROW), .value = bytes_str("new")};
    b.seq++;
    const struct msg_txn t = {
        .client = b.client, .seq = b.seq, .acked_below = b.seq, .n_writes = 2, .writes = puts};
    struct test_client *writer = client_connect(b.c, multi_leader(b.c, 1), ROLE_CLIENT, false);
    uint64_t id = CLIENT_ASK(writer, txn, &t);
    for (unsigned rounds = 0; !client_has(writer, id); rounds++) {
        assert_true(rounds < PATIENCE);
        if (!cluster_rounds(b.c, 1))
            cluster_tick(b.c);
    }
    assert_int_equal(multi_prepared(b.c, gid), 1);
    check_value(&m, mount_asks_leased(&m, puts[1].key), "new");
    bank_close(&b);
}

static uint64_t ask_row_at(struct rig *r, uint64_t snapshot)
{
    struct kv_read get = {.op = KV_GET, .key = test_key(r->c, ROW)};
    CLEANUP(enc_finish) struct enc e = {0};
    enc_txn(&e, &(struct msg_txn){.n_reads = 1, .reads = &get});
    const struct msg_snapshot_read m = {snapshot, enc_view(&e)};
    return CLIENT_ASK(r->mount.k, snapshot_read, &m);
}

TEST(a_read_of_a_snapshot_needs_neither_a_lease_nor_another_node_unless_the_mark_is_missing)
{
    struct rig r = begin();
    CLEANUP(enc_finish) struct enc e = {0};
    enc_mark_set(&e, &(struct msg_mark_set){.snapshot = 77, .until = UINT64_MAX});
    T_OK(group_propose(node_group(r.c->nodes[r.leader - 1].node, 0), KV_CMD_MARK, enc_view(&e),
                       NULL));
    assert_int_equal(client_put(r.mount.k, r.writer, 2, ROW, "new"), 0);
    cluster_cut_off(r.c, r.leader, true);
    uint64_t missing = ask_row_at(&r, 78);
    check_value(&r.mount, ask_row_at(&r, 77), "old");
    assert_false(client_has(r.mount.k, missing));
    cluster_destroy(r.c);
}

T_MAIN()
