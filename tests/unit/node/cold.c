/* SPDX-License-Identifier: Apache-2.0 */
/* Requests and entries whose reads miss the caches (replica/cold_read.h, cold_apply.h). */
#include "cluster/base/level.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/table.h"
#include "tests/unit/node/mount.h"

#define LONG (5 * ELECTION_TICKS)

/* A node's disk. While it is stuck everything misses; a read sees the store at once, and ends when
 * the disk is released. */
static struct stuck_disk {
    struct store_maker *stores, real;
    GQueue reads;
} disks[3];

static struct stuck_disk *disk_of(struct store_maker *m)
{
    unsigned i = 0;
    while (disks[i].stores != m)
        i++;
    return &disks[i];
}

static void hold_read(struct store_maker *m, struct store_job *j, bool urgent)
{
    j->work(j);
    g_queue_push_tail(&disk_of(m)->reads, j);
}

static void forget_read(struct store_maker *m, struct store_job *j)
{
    assert_true(g_queue_remove(&disk_of(m)->reads, j));
}

static bool always(void *arg)
{
    return true;
}

static void stick(struct cluster *c, unsigned id)
{
    struct test_node *tn = &c->nodes[id - 1];
    disks[id - 1] = (struct stuck_disk){.stores = tn->stores, .real = *tn->stores};
    tn->stores->submit_read = hold_read;
    tn->stores->forget_read = forget_read;
    store_mem_disk_set_misses(tn->mem, always, NULL);
}

static unsigned waiting(unsigned id)
{
    return disks[id - 1].reads.length;
}

/* Everything still misses, but reads end at once. */
static void release(unsigned id)
{
    struct stuck_disk *d = &disks[id - 1];
    struct store_job *j;
    *d->stores = d->real;
    while ((j = g_queue_pop_head(&d->reads)) != NULL)
        j->done(j);
}

struct rig {
    struct cluster *c;
    struct test_client *k;
    uint64_t me, seq;
    unsigned leader, follower;
};

/* A unit of its own, as mounts need it. */
static const char *name_of(struct rig *r, unsigned i)
{
    return arena_printf(&r->c->arena, "I%08u", i);
}

static void put(struct rig *r, unsigned i, const char *value)
{
    r->seq++;
    assert_int_equal(client_put(r->k, r->me, r->seq, name_of(r, i), value), 0);
}

/* A put looks at the old value, which this one finds in the cache. */
static void put_past_the_stuck_disk(struct rig *r, unsigned i, const char *value)
{
    struct store_mem_disk *mem = r->c->nodes[r->leader - 1].mem;
    store_mem_disk_set_misses(mem, NULL, NULL);
    put(r, i, value);
    store_mem_disk_set_misses(mem, always, NULL);
}

/* The keys 0 to 15 have their names as values. Each entry's rows go to the store at once. */
static struct rig rig_open(struct cluster_options o)
{
    o.n = 3;
    o.rows_held = 1;
    memset(disks, 0, sizeof(disks));
    struct rig r = {.c = cluster_create(&o)};
    r.k = client_at_leader(r.c, ROLE_CLIENT);
    r.leader = cluster_leader(r.c);
    r.follower = r.leader % 3 + 1;
    r.me = client_open_session(r.k);
    for (unsigned i = 0; i < 16; i++)
        put(&r, i, name_of(&r, i));
    cluster_run(r.c, 2 * HEARTBEAT_TICKS);
    return r;
}

static unsigned status_of(struct rig *r, uint64_t id)
{
    return frame_status(r->c, client_wait(r->k, id), NULL);
}

static void check_reply(const struct msg_txn_reply *reply, const char *want)
{
    assert_int_equal(reply->n_reads, 1);
    assert_true(bytes_eq(reply->reads[0].value, bytes_str(want)));
}

static void check_answer(struct rig *r, uint64_t id, const char *want)
{
    struct msg_txn_reply reply;
    assert_int_equal(frame_status(r->c, client_wait(r->k, id), &reply), 0);
    check_reply(&reply, want);
}

/* Overwrites the first byte, for which each replica reads the value. */
static uint64_t ask_patch(struct rig *r, unsigned i, const char *byte)
{
    struct kv_write w = {KV_WRITE, .key = test_key(r->c, name_of(r, i)), .value = bytes_str(byte)};
    const struct msg_txn t = {.client = r->me, .seq = ++r->seq, .n_writes = 1, .writes = &w};
    return CLIENT_ASK(r->k, txn, &t);
}

/* --- reads ------------------------------------------------------------------------------------ */

TEST(reads_wait_for_the_disk_together_while_heartbeats_go_on)
{
    struct rig r = rig_open((struct cluster_options){0});
    raft_term term = cluster_status(r.c, r.leader).term;
    uint64_t ids[16];
    stick(r.c, r.leader);
    for (unsigned i = 0; i < 16; i++)
        ids[i] = client_ask_get(r.k, name_of(&r, i));
    cluster_run(r.c, LONG);
    assert_int_equal(waiting(r.leader), 16);
    assert_int_equal(cluster_status(r.c, r.follower).term, term);
    release(r.leader);
    for (unsigned i = 0; i < 16; i++)
        check_answer(&r, ids[i], name_of(&r, i));
    cluster_destroy(r.c);
}

static uint64_t ask_at(struct rig *r, struct test_client *k, uint64_t snapshot, unsigned i)
{
    struct kv_read get = {.op = KV_GET, .key = test_key(r->c, name_of(r, i))};
    CLEANUP(enc_finish) struct enc e = {0};
    enc_txn(&e, &(struct msg_txn){.n_reads = 1, .reads = &get});
    const struct msg_snapshot_read m = {snapshot, enc_view(&e)};
    return CLIENT_ASK(k, snapshot_read, &m);
}

TEST(a_follower_reads_at_a_mark_off_its_event_loop)
{
    struct rig r = rig_open((struct cluster_options){0});
    struct test_client *near = client_connect_anywhere(r.c, r.follower);
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_txn_reply reply;
    enc_mark_set(&e, &(struct msg_mark_set){.snapshot = 77, .until = UINT64_MAX});
    T_OK(group_propose(node_group(r.c->nodes[r.leader - 1].node, 0), KV_CMD_MARK, enc_view(&e),
                       NULL));
    put(&r, 0, "new");
    cluster_run(r.c, 2 * HEARTBEAT_TICKS);
    assert_int_equal(status_of(&r, ask_at(&r, r.k, 78, 0)), ERR_NOT_FOUND);
    stick(r.c, r.follower);
    uint64_t id = ask_at(&r, near, 77, 0);
    EVENTUALLY(r.c, waiting(r.follower) > 0);
    release(r.follower);
    assert_int_equal(frame_status(r.c, client_wait(near, id), &reply), 0);
    check_reply(&reply, name_of(&r, 0));
    cluster_destroy(r.c);
}

TEST(all_keys_and_ranges_of_a_transaction_are_fetched_at_once)
{
    struct rig r = rig_open((struct cluster_options){0});
    struct bytes a = test_key(r.c, name_of(&r, 0)), b = test_key(r.c, name_of(&r, 5));
    struct kv_compare compare = {.op = KV_EXISTS, .key = a};
    struct kv_read reads[] = {{.op = KV_GET, .key = b}, {.op = KV_SCAN, .key = a, .hi = b}};
    const struct msg_txn t = {.n_compares = 1, .compares = &compare, .n_reads = 2, .reads = reads};
    struct msg_txn_reply reply;
    stick(r.c, r.leader);
    uint64_t id = CLIENT_ASK(r.k, txn, &t);
    EVENTUALLY(r.c, waiting(r.leader) > 0);
    assert_int_equal(waiting(r.leader), 3);
    release(r.leader);
    assert_int_equal(frame_status(r.c, client_wait(r.k, id), &reply), 0);
    assert_int_equal(reply.reads[1].n_pairs, 5);
    cluster_destroy(r.c);
}

TEST(a_mount_is_promised_the_value_that_was_written_while_its_read_waited)
{
    struct rig r = rig_open((struct cluster_options){0});
    struct test_client *k = client_at_leader(r.c, ROLE_CLIENT);
    struct test_mount m = mount_join(k, 0, client_open_session(k));
    struct kv_read get = {.op = KV_GET, .key = test_key(r.c, name_of(&r, 0))};
    const struct msg_txn t = {.client = m.client, .seq = LISTENER_SEQ, .n_reads = 1, .reads = &get};
    struct msg_txn_reply reply;
    stick(r.c, r.leader);
    uint64_t id = CLIENT_ASK(k, txn, &t);
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    put_past_the_stuck_disk(&r, 0, "new");
    release(r.leader);
    assert_true(mount_takes(&m, id, &reply));
    check_reply(&reply, "new");
    cluster_destroy(r.c);
}

TEST(a_mounts_lease_does_not_cover_a_write_that_came_while_its_read_waited)
{
    struct rig r = rig_open((struct cluster_options){0});
    struct test_mount m = mount_join(r.k, 0, client_open_session(r.k));
    stick(r.c, r.leader);
    cluster_cut_off(r.c, r.leader, true);
    uint64_t id = mount_asks_leased(&m, test_key(r.c, name_of(&r, 0)));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    store_mem_disk_set_misses(r.c->nodes[r.leader - 1].mem, NULL, NULL);
    (void)client_ask_put(r.k, r.me, ++r.seq, name_of(&r, 0), bytes_str("new"));
    cluster_run(r.c, 1);
    release(r.leader);
    assert_int_equal(frame_status(r.c, client_wait(r.k, id), NULL), ERR_NOT_LEADER);
    cluster_destroy(r.c);
}

TEST(a_read_is_not_answered_by_a_lease_that_ended_while_it_waited)
{
    struct rig r = rig_open((struct cluster_options){.lease = true});
    stick(r.c, r.leader);
    uint64_t id = client_ask_get(r.k, name_of(&r, 0));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    cluster_cut_off(r.c, r.leader, true);
    r.c->nodes[r.leader - 1].slept += LONG;
    release(r.leader);
    assert_int_equal(status_of(&r, id), ERR_NOT_LEADER);
    cluster_destroy(r.c);
}

TEST(a_large_read_goes_to_a_reader_thread_once_though_it_needs_a_new_read_point)
{
    struct rig r = rig_open((struct cluster_options){.lease = true});
    g_autofree char *large = g_strnfill(KIB(64), 'x');
    EVENTUALLY(r.c, node_level(r.c->nodes[r.leader - 1].node) == LEVEL_NEWEST);
    cluster_run(r.c, LONG);
    put(&r, 0, large);
    struct kv_read gets[4];
    for (unsigned i = 0; i < ARRAY_LEN(gets); i++)
        gets[i] = (struct kv_read){KV_GET, .key = test_key(r.c, name_of(&r, i)), .len = KIB(64)};
    const struct msg_txn t = {.n_reads = ARRAY_LEN(gets), .reads = gets};
    stick(r.c, r.leader);
    store_mem_disk_set_misses(r.c->nodes[r.leader - 1].mem, NULL, NULL);
    uint64_t id = CLIENT_ASK(r.k, txn, &t);
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    r.c->nodes[r.leader - 1].slept += LONG;
    release(r.leader);
    struct msg_txn_reply reply;
    assert_int_equal(frame_status(r.c, client_wait(r.k, id), &reply), 0);
    assert_true(bytes_eq(reply.reads[0].value, bytes_str(large)));
    assert_int_equal(cluster_counter(r.c, r.leader, "bulk_reads"), 1);
    cluster_destroy(r.c);
}

TEST(a_leader_that_steps_down_refuses_the_reads_that_wait)
{
    struct rig r = rig_open((struct cluster_options){0});
    stick(r.c, r.leader);
    uint64_t id = client_ask_get(r.k, name_of(&r, 0));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    cluster_cut_off(r.c, r.leader, true);
    assert_int_equal(status_of(&r, id), ERR_NOT_LEADER);
    cluster_destroy(r.c);
    assert_int_equal(waiting(r.leader), 0);
}

TEST(a_read_is_busy_when_too_many_wait_for_the_disk)
{
    struct rig r = rig_open((struct cluster_options){0});
    stick(r.c, r.leader);
    for (unsigned i = 0; i < COLD_READS_MAX; i += SESSION_WINDOW) {
        struct test_client *k = client_at_leader(r.c, ROLE_CLIENT);
        for (unsigned n = 0; n < SESSION_WINDOW; n++)
            client_ask_get(k, name_of(&r, 0));
    }
    EVENTUALLY(r.c, waiting(r.leader) == COLD_READS_MAX);
    assert_int_equal(status_of(&r, client_ask_get(r.k, name_of(&r, 0))), ERR_BUSY);
    release(r.leader);
    check_answer(&r, client_ask_get(r.k, name_of(&r, 0)), name_of(&r, 0));
    cluster_destroy(r.c);
}

TEST(a_read_that_waits_is_not_counted_as_a_write)
{
    struct rig r = rig_open((struct cluster_options){0});
    const uint64_t *waits = &r.c->nodes[r.leader - 1].node->counters.stages[STAGE_DISK_READ].waits;
    const uint64_t before = *waits;
    stick(r.c, r.leader);
    client_ask_get(r.k, name_of(&r, 0));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    assert_int_equal(*waits, before);
    release(r.leader);
    cluster_destroy(r.c);
}

TEST(a_read_that_waits_goes_with_its_connection)
{
    struct rig r = rig_open((struct cluster_options){0});
    stick(r.c, r.leader);
    client_ask_get(r.k, name_of(&r, 0));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    client_hang_up(r.k);
    EVENTUALLY(r.c, cluster_counter(r.c, r.leader, "request_bytes") == 0);
    release(r.leader);
    assert_int_equal(cluster_counter(r.c, r.leader, "cold_reads_pending"), 0);
    cluster_destroy(r.c);
}

TEST(the_first_look_of_a_wait_is_left_to_a_reader_thread)
{
    struct rig r = rig_open((struct cluster_options){0});
    const struct msg_wait wait = {test_key(r.c, name_of(&r, 0)), 0, 60000};
    stick(r.c, r.leader);
    uint64_t id = CLIENT_ASK(r.k, wait, &wait);
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    release(r.leader);
    check_answer(&r, id, name_of(&r, 0));
    cluster_destroy(r.c);
}

TEST(a_repeated_write_gets_its_cold_result_without_another_entry)
{
    struct rig r = rig_open((struct cluster_options){.flush_log_bytes = 1});
    cluster_restart(r.c);
    r.k = client_at_leader(r.c, ROLE_CLIENT);
    r.leader = cluster_leader(r.c);
    cluster_run(r.c, LONG);
    raft_index last = cluster_status(r.c, r.leader).last;
    stick(r.c, r.leader);
    uint64_t id = client_ask_put(r.k, r.me, r.seq, name_of(&r, 15), bytes_str(name_of(&r, 15)));
    EVENTUALLY(r.c, waiting(r.leader) == 1);
    release(r.leader);
    assert_int_equal(status_of(&r, id), 0);
    assert_int_equal(cluster_status(r.c, r.leader).last, last);
    cluster_destroy(r.c);
}

/* --- entries ---------------------------------------------------------------------------------- */

TEST(entries_wait_for_the_disk_together_and_are_applied_in_order)
{
    struct rig r = rig_open((struct cluster_options){0});
    raft_term term = cluster_status(r.c, r.leader).term;
    stick(r.c, r.leader);
    for (unsigned i = 0; i < 8; i++)
        ask_patch(&r, i, "a");
    uint64_t last = ask_patch(&r, 0, "b");
    cluster_run(r.c, LONG);
    assert_int_equal(waiting(r.leader), 8);
    assert_false(client_has(r.k, last));
    assert_int_equal(cluster_status(r.c, r.follower).term, term);
    release(r.leader);
    assert_int_equal(status_of(&r, last), 0);
    check_answer(&r, client_ask_get(r.k, name_of(&r, 0)), "b00000000");
    check_answer(&r, client_ask_get(r.k, name_of(&r, 7)), "a00000007");
    cluster_destroy(r.c);
}

/* Each makes a value of 1 MiB, and the follower gets them all at once. */
TEST(small_entries_that_write_much_are_applied_over_several_rounds)
{
    struct rig r = rig_open((struct cluster_options){0});
    cluster_cut_off(r.c, r.follower, true);
    for (unsigned i = 0; i < 24; i++) {
        struct kv_write w = {KV_TRUNCATE, .key = test_key(r.c, name_of(&r, 0)), .arg = VALUE_MAX};
        const struct msg_txn t = {.client = r.me, .seq = ++r.seq, .n_writes = 1, .writes = &w};
        assert_int_equal(status_of(&r, CLIENT_ASK(r.k, txn, &t)), 0);
    }
    raft_index last = cluster_status(r.c, r.leader).last;
    cluster_cut_off(r.c, r.follower, false);
    for (unsigned rounds = 0; cluster_status(r.c, r.follower).applied < last; rounds++) {
        raft_index before = cluster_status(r.c, r.follower).applied;
        assert_true(rounds < PATIENCE);
        if (!cluster_rounds(r.c, 1))
            cluster_tick(r.c);
        assert_true(cluster_status(r.c, r.follower).applied - before < 24);
    }
    cluster_destroy(r.c);
}

/* The follower's disk hangs in a partial write, and ten flush intervals are written behind it. */
static struct rig rig_with_backlog(void)
{
    struct rig r = rig_open((struct cluster_options){.flush_log_bytes = KIB(20)});
    stick(r.c, r.follower);
    assert_int_equal(status_of(&r, ask_patch(&r, 0, "a")), 0);
    for (unsigned i = 0; i < 100; i++, r.seq++) {
        client_put_many(r.k, r.me, (unsigned)r.seq + 1, (unsigned)r.seq + 1);
        cluster_run(r.c, 1);
    }
    return r;
}

TEST(a_follower_that_cannot_apply_stops_acknowledging_until_it_can)
{
    struct rig r = rig_with_backlog();
    raft_index last = cluster_status(r.c, r.leader).last;
    assert_true(cluster_status(r.c, r.follower).persisted < last - 50);
    release(r.follower);
    EVENTUALLY(r.c, cluster_status(r.c, r.follower).applied >= last);
    EVENTUALLY(r.c, cluster_status(r.c, r.follower).persisted >= last);
    cluster_destroy(r.c);
}

TEST(a_follower_that_cannot_apply_still_votes)
{
    struct rig r = rig_with_backlog();
    raft_term term = cluster_status(r.c, r.leader).term;
    unsigned third = r.follower % 3 + 1;
    cluster_kill(r.c, r.leader);
    EVENTUALLY(r.c, cluster_status(r.c, third).term > term &&
                        cluster_status(r.c, third).leader != RAFT_NONE);
    cluster_destroy(r.c);
}

T_MAIN()
