/* SPDX-License-Identifier: Apache-2.0 */
/* A replica whose state store is damaged or gone keeps its log and its vote, and gets the state of a
 * sound member. */
#include "tests/unit/node/refill_scene.h"

/* --- a store that is gone --------------------------------------------------------------------- */

TEST(a_replica_without_its_store_keeps_its_log_and_its_vote)
{
    struct scene *s = three();
    const struct raft_status before = cluster_status(s->c, s->a);
    s->lost_type = MSG_raft_batch;
    s->lost_to = s->a;
    lose_store(s, s->a);
    EVENTUALLY(s->c, is_sound(s, s->a));
    const struct raft_status after = cluster_status(s->c, s->a);
    assert_false(after.suspect);
    assert_int_equal(after.term, before.term);
    assert_int_equal(after.vote, before.vote);
    assert_int_equal(after.last, before.last);
    s->lost_type = 0;
    assert_all_whole(s);
}

TEST(a_replica_without_its_store_neither_votes_nor_campaigns)
{
    struct scene *s = three();
    s->lost_type = MSG_refill_ask;
    cluster_kill(s->c, s->leader);
    lose_store(s, s->a);
    s->raft_frames_of_a = 0;
    cluster_run(s->c, A_WHILE);
    assert_int_equal(s->raft_frames_of_a, 0);
    assert_int_equal(cluster_leader(s->c), 0);
    cluster_destroy(s->c);
}

/* Its configuration file names no other node. */
TEST(a_founder_without_its_store_does_not_elect_itself_and_asks_whoever_dials_it)
{
    struct scene *s = scene_of(options(1));
    for (unsigned i = 0; i < 2; i++) {
        const unsigned id = cluster_join(s->c);
        DONE(add(s->c, id));
        DONE(promote(s->c, id));
    }
    write_keys(s, 3 * KEYS);
    cluster_run(s->c, 2 * HOUSE_TICKS);
    const struct raft_status before = cluster_status(s->c, 1);
    cluster_cut_off(s->c, 1, true);
    lose_store(s, 1);
    assert_int_equal(raft_get_conf(replica(s, 1)->raft)->n_voters, 1);
    cluster_run(s->c, A_WHILE);
    assert_int_equal(cluster_status(s->c, 1).term, before.term);
    assert_int_equal(cluster_status(s->c, 1).last, before.last);
    cluster_cut_off(s->c, 1, false);
    assert_all_whole(s);
}

TEST(a_suspect_stays_one_when_it_loses_its_store_and_is_refilled)
{
    struct scene *s = three();
    s->lost_type = MSG_raft_batch;
    s->lost_to = s->a;
    cluster_kill(s->c, s->a);
    t_shell("rm -r %s", path_of(s, s->a, "wal"));
    cluster_start(s->c, s->a);
    cluster_run(s->c, 10);
    lose_store(s, s->a);
    EVENTUALLY(s->c, is_sound(s, s->a));
    assert_true(cluster_status(s->c, s->a).suspect);
    cluster_run(s->c, 10);
    cluster_kill(s->c, s->a);
    cluster_start(s->c, s->a);
    assert_true(cluster_status(s->c, s->a).suspect);
    s->lost_type = 0;
    EVENTUALLY(s->c, !cluster_status(s->c, s->a).suspect);
    assert_all_whole(s);
}

/* The third one has restarted with a state that is older than the start of the others' logs. */
TEST(two_replicas_without_stores_are_refilled_by_the_third_without_a_leader)
{
    struct scene *s = three();
    cluster_kill(s->c, s->b);
    s->c->options.flush_log_bytes = 0;
    cluster_start(s->c, s->b);
    write_keys(s, 3 * KEYS);
    cluster_run(s->c, 2 * HOUSE_TICKS);
    EVENTUALLY(s->c, has_all(s->c, s->b));
    kill_and_lose_store(s, s->leader);
    kill_and_lose_store(s, s->a);
    cluster_kill(s->c, s->b);
    for (unsigned id = 1; id <= 3; id++)
        cluster_start(s->c, id);
    assert_true(replica(s, s->b)->applied + 1 < cluster_status(s->c, s->a).first);
    assert_true(replica(s, s->b)->applied + 1 < cluster_status(s->c, s->leader).first);
    assert_all_whole(s);
}

TEST(one_of_two_voters_is_refilled_by_the_other)
{
    struct scene *s = scene_of(options(2));
    lose_store(s, s->leader);
    assert_all_whole(s);
}

TEST(a_store_that_was_put_aside_stays_until_the_repair_ends)
{
    struct scene *s = three();
    struct store_maker *stores = s->c->nodes[s->a - 1].stores;
    cluster_kill(s->c, s->a);
    T_OK(stores->replace(stores, path_of(s, s->a, "groups/0"),
                         path_of(s, s->a, "groups/0.damaged")));
    cluster_start(s->c, s->a);
    assert_true(has_state(s, s->a, "groups/0.damaged"));
    assert_whole(s, s->a);
    assert_false(has_state(s, s->a, "groups/0.damaged"));
    cluster_destroy(s->c);
}

/* --- who sends -------------------------------------------------------------------------------- */

TEST(a_follower_that_hears_a_sound_leader_sends_no_state)
{
    struct scene *s = three();
    cluster_cut(s->c, s->a, s->leader, true);
    lose_store(s, s->a);
    cluster_run(s->c, A_WHILE);
    assert_false(cluster_logged(s->c, s->a, "refill gid=0"));
    cluster_cut(s->c, s->a, s->leader, false);
    assert_all_whole(s);
}

TEST(nothing_is_discarded_while_no_sound_member_reaches_the_start_of_the_log)
{
    struct scene *s = three();
    cluster_kill(s->c, s->b);
    write_keys(s, KEYS);
    spoil_and_notice(s, s->a, "k1");
    cluster_kill(s->c, s->leader);
    cluster_start(s->c, s->b);
    cluster_run(s->c, A_WHILE);
    assert_false(cluster_logged(s->c, s->a, "refill gid=0"));
    assert_false(cluster_logged(s->c, s->b, "snapshot-receive"));
    cluster_start(s->c, s->leader);
    assert_all_whole(s);
}

TEST(two_damaged_replicas_take_turns_so_that_the_group_serves)
{
    struct scene *s = three();
    const raft_term term = cluster_status(s->c, s->leader).term;
    spoil_and_notice(s, s->a, "k1");
    spoil_and_notice(s, s->b, "k2");
    for (unsigned i = 0; !is_sound(s, s->a) || !is_sound(s, s->b); i++) {
        assert_true(i < PATIENCE);
        assert_false(group_is_halted(replica(s, s->a)) && group_is_halted(replica(s, s->b)));
        cluster_run(s->c, 1);
    }
    assert_int_equal(cluster_status(s->c, s->leader).term, term);
    assert_all_whole(s);
}

TEST(a_damaged_replica_works_on_while_the_group_needs_it)
{
    struct scene *s = three();
    cluster_kill(s->c, s->b);
    cluster_run(s->c, 2 * ELECTION_TICKS);
    spoil_and_notice(s, s->a, "k1");
    cluster_run(s->c, A_WHILE);
    write_keys(s, 1);
    assert_false(cluster_logged(s->c, s->a, "refill gid=0"));
    cluster_start(s->c, s->b);
    assert_all_whole(s);
}

TEST(a_replica_goes_on_with_its_own_store_when_its_sender_dies)
{
    struct scene *s = three();
    s->lost_type = MSG_snap_delta;
    spoil_and_notice(s, s->a, "k1");
    EVENTUALLY(s->c, group_is_halted(replica(s, s->a)));
    s->lost_type = MSG_refill_ask;
    cluster_kill(s->c, s->leader);
    EVENTUALLY(s->c, has_leader(s));
    write_keys(s, 1);
    assert_true(group_is_damaged(replica(s, s->a)));
    cluster_destroy(s->c);
}

/* --- the exchange ----------------------------------------------------------------------------- */

TEST(a_state_that_cannot_be_read_replaces_no_store_and_its_sender_is_repaired_too)
{
    struct scene *s = three();
    spoil(s, s->leader, "k2");
    spoil_and_notice(s, s->a, "k1");
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "snapshot-damaged gid=0"));
    assert_true(has_state(s, s->a, "groups/0"));
    EVENTUALLY(s->c, group_is_damaged(replica(s, s->leader)));
    assert_all_whole(s);
}

TEST(a_refilled_replica_takes_the_term_of_its_sender_but_no_leader)
{
    struct scene *s = three();
    kill_and_lose_store(s, s->a);
    cluster_kill(s->c, s->leader);
    const struct raft_status b = cluster_status(s->c, s->b);
    const raft_term term = b.term + 5; /* in which it has no entry */
    raft_learn_commit(replica(s, s->b)->raft, term, b.last + 1, term);
    group_touch(replica(s, s->b));
    s->lost_type = MSG_raft_batch;
    cluster_start(s->c, s->a);
    EVENTUALLY(s->c, is_sound(s, s->a));
    assert_int_equal(cluster_status(s->c, s->a).term, term);
    assert_int_equal(cluster_status(s->c, s->a).leader, RAFT_NONE);
    cluster_destroy(s->c);
}

TEST(the_store_is_exchanged_only_when_the_log_is_durable)
{
    struct scene *s = three();
    cluster_hold_syncs(s->c, s->a, true);
    write_keys(s, 1);
    spoil_and_notice(s, s->a, "k1");
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "snapshot-verified"));
    cluster_run(s->c, 20);
    assert_false(cluster_logged(s->c, s->a, "rebuild gid=0"));
    cluster_hold_syncs(s->c, s->a, false);
    assert_all_whole(s);
}

static struct {
    struct store_ops ops;
    const struct store_ops *real;
    store_done_fn *done;
    void *arg;
} held;

static void hold_flush(struct store *store, store_done_fn *done, void *arg)
{
    store->ops = held.real;
    store->ops->flush(store, expect_success, NULL);
    held.done = done;
    held.arg = arg;
}

/* The test tells its result. */
static void hold_next_flush(struct scene *s, unsigned id)
{
    struct store *store = replica(s, id)->store;
    held.real = store->ops;
    held.ops = *store->ops;
    held.ops.flush = hold_flush;
    held.done = NULL;
    store->ops = &held.ops;
}

/* Node b lacks the newest entries, which only a's log has once the leader is dead. */
static struct scene *sender_is_behind(void)
{
    struct cluster_options o = options(3);
    o.log_keep_bytes = 200000;
    struct scene *s = scene_of(o);
    write_keys(s, 2 * KEYS);
    cluster_run(s->c, 10);
    cluster_cut_off(s->c, s->b, true);
    write_keys(s, KEYS / 2);
    assert_true(replica(s, s->a)->flushed > replica(s, s->b)->applied);
    return s;
}

static void halt_a_and_let_b_refill_it(struct scene *s)
{
    cluster_kill(s->c, s->leader);
    damage_halt(replica(s, s->a), -ERR_CORRUPT, "a test");
    s->lost_type = MSG_raft_batch;
    cluster_cut_off(s->c, s->b, false);
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "snapshot-verified"));
}

/* Its log on disk begins behind the old store's last flush. Older entries may be found, but need not. */
static void assert_log_fits_the_new_store(struct scene *s)
{
    struct wal *log;
    struct wal_recovery found;
    EVENTUALLY(s->c, is_sound(s, s->a));
    assert_int_equal(replica(s, s->a)->applied, replica(s, s->b)->applied);
    const raft_index applied = replica(s, s->a)->applied;
    assert_true(cluster_status(s->c, s->a).last > applied);
    cluster_run(s->c, 2 * HOUSE_TICKS);
    cluster_kill(s->c, s->a);
    T_OK(wal_open(s->c->nodes[s->a - 1].disk, path_of(s, s->a, "wal"),
                  &(struct wal_options){KIB(64)}, &log, &found, NULL));
    assert_true(found.groups[0].start_index <= applied);
    wal_recovery_finish(&found);
    wal_close(log);
    cluster_start(s->c, s->a);
    s->lost_type = 0;
    assert_whole(s, s->b);
    cluster_destroy(s->c);
}

TEST(a_state_may_be_older_than_the_store_that_it_replaces)
{
    struct scene *s = sender_is_behind();
    halt_a_and_let_b_refill_it(s);
    assert_log_fits_the_new_store(s);
}

TEST(a_flush_of_the_old_store_that_ends_late_does_not_move_the_start_of_the_log)
{
    struct scene *s = sender_is_behind();
    hold_next_flush(s, s->a);
    write_keys(s, KEYS);
    halt_a_and_let_b_refill_it(s);
    cluster_run(s->c, 10);
    held.done(held.arg, 0);
    assert_log_fits_the_new_store(s);
}

/* Room for a state only while the node has no other. */
static struct scene *cramped;

static int room_for_one_state(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = has_state(cramped, cramped->a, "groups/0") ? 200000 : GIB(1);
    return 0;
}

TEST(a_state_that_lacks_a_blob_does_not_replace_the_store_that_has_it)
{
    static uint8_t large[STORE_LARGE];
    struct scene *s = three();
    const struct bytes key = layout_data_key(&s->c->arena, test_key(s->c, "large"));
    for (unsigned id = 1; id <= 3; id++) {
        struct store *store = node_group_store(s->c->nodes[id - 1].node, 0);
        T_OK(store->ops->write(
            store, &(struct store_write){STORE_PUT, key, bytes_of(large, sizeof(large))}, 1));
        store->ops->flush(store, expect_success, NULL);
    }
    store_mem_disk_set_bad(s->c->nodes[s->a - 1].mem, is_bad_when_received, NULL);
    spoil_and_notice(s, s->a, "k1");
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "it lacks a value that this store can read"));
    assert_true(has_state(s, s->a, "groups/0"));
    store_mem_disk_set_bad(s->c->nodes[s->a - 1].mem, is_bad, NULL);
    assert_all_whole(s);
}

TEST(a_damaged_store_makes_room_only_for_a_state_that_its_sender_has_verified)
{
    struct scene *s = cramped = three();
    s->c->nodes[s->a - 1].disk_ops.free_bytes = room_for_one_state;
    cluster_run(s->c, HOUSE_TICKS);
    spoil(s, s->leader, "k2");
    spoil_and_notice(s, s->a, "k1");
    EVENTUALLY(s->c, group_is_damaged(replica(s, s->leader)));
    cluster_run(s->c, 10);
    assert_false(cluster_logged(s->c, s->a, "the state store was removed"));
    assert_whole(s, s->a);
    assert_true(cluster_logged(s->c, s->a, "the state store was removed"));
    assert_all_whole(s);
}

TEST(a_halted_replica_keeps_no_old_segments_alive)
{
    struct cluster *c = multi_serving(3, 1);
    const unsigned id = multi_leader(c, 1) % 3 + 1;
    struct node *n = c->nodes[id - 1].node;
    struct raft_status before, after;
    EVENTUALLY(c, node_group_status(n, 1, &before) && before.persisted > node_group(n, 1)->flushed);
    rebuild_halt(node_group(n, 1));
    write_past_the_log(c);
    EVENTUALLY(c, wal_bytes(n->wal) <= 5 * n->config.segment_bytes);
    cluster_kill(c, id);
    cluster_start(c, id);
    assert_true(node_group_status(c->nodes[id - 1].node, 1, &after));
    assert_int_equal(after.last, before.last);
    cluster_destroy(c);
}

/* --- who meets the damage --------------------------------------------------------------------- */

TEST(a_leader_that_cannot_read_hands_over)
{
    struct scene *s = three();
    spoil(s, s->leader, "k1");
    assert_int_equal(get_at(s, s->leader, "k1"), ERR_BUSY);
    EVENTUALLY(s->c, cluster_leader(s->c) != 0 && cluster_leader(s->c) != s->leader);
    assert_all_whole(s);
}

TEST(a_leader_without_a_sound_transferee_gives_an_error_for_what_it_cannot_read)
{
    struct scene *s = three();
    cluster_kill(s->c, s->b);
    cluster_run(s->c, 2 * ELECTION_TICKS);
    spoil_and_notice(s, s->a, "k2");
    spoil(s, s->leader, "k1");
    cluster_run(s->c, 1);
    assert_int_equal(get_at(s, s->leader, "k1"), ERR_CORRUPT);
    assert_int_equal(get_at(s, s->leader, "k2"), 0);
    cluster_start(s->c, s->b);
    assert_all_whole(s);
}

TEST(two_replicas_that_cannot_apply_are_refilled_while_their_nodes_run)
{
    struct scene *s = three();
    struct test_client *k = client_at_leader(s->c, ROLE_CLIENT);
    spoil(s, s->leader, "k1");
    spoil(s, s->a, "k1");
    struct kv_read read = {.op = KV_GET, .key = test_key(s->c, "k1")};
    struct kv_write write = {.op = KV_PUT, .key = read.key, .value = bytes_str("new")};
    const struct msg_txn txn = {.client = client_open_session(k),
                                .seq = 1,
                                .acked_below = 1,
                                .n_reads = 1,
                                .reads = &read,
                                .n_writes = 1,
                                .writes = &write};
    (void)CLIENT_ASK(k, txn, &txn);
    EVENTUALLY(s->c, cluster_logged(s->c, s->leader, "halted gid=0"));
    assert_whole(s, s->leader);
    assert_whole(s, s->a);
    holds(s->c, "k1", "new");
    cluster_destroy(s->c);
}

TEST(a_replica_that_cannot_flush_is_refilled)
{
    struct scene *s = three();
    hold_next_flush(s, s->a);
    write_keys(s, 20);
    held.done(held.arg, -ERR_IO);
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "halted gid=0"));
    assert_all_whole(s);
}

TEST(a_restart_remembers_the_damage)
{
    struct scene *s = three();
    spoil_and_notice(s, s->a, "k1");
    cluster_kill(s->c, s->a);
    cluster_start(s->c, s->a);
    assert_true(group_is_damaged(replica(s, s->a)));
    assert_whole(s, s->a);
    assert_false(g_file_test(path_of(s, s->a, "groups/0.unreadable"), G_FILE_TEST_EXISTS));
    cluster_destroy(s->c);
}

TEST(the_only_replica_serves_all_that_it_can_read_also_after_a_restart)
{
    struct scene *s = scene_of(options(1));
    spoil(s, 1, "k1");
    for (unsigned life = 0; life < 2; life++) {
        EVENTUALLY(s->c, has_leader(s));
        assert_int_equal(get_at(s, 1, "k1"), ERR_CORRUPT);
        assert_int_equal(get_at(s, 1, "k2"), 0);
        write_keys(s, 1);
        cluster_restart(s->c);
    }
    cluster_destroy(s->c);
}

TEST(a_store_is_sound_again_when_the_error_has_passed)
{
    struct scene *s = scene_of(options(1));
    damage_found(replica(s, 1), -ERR_IO, "a test");
    assert_all_whole(s);
}

T_MAIN()
