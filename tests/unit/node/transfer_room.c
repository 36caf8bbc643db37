/* SPDX-License-Identifier: Apache-2.0 */
/* A follower beyond the log keeps the pages that it has, and may remove its store if room still lacks. */
#include "cluster/node/replica/transfer_room.h"
#include "cluster/node/replica/readiness.h"
#include "cluster/node/replica/snapshot_recv.h"
#include "cluster/store/pages/pages.h"
#include "tests/unit/node/refill_scene.h"

#define VALUE  KIB(32)
#define VALUES 200
#define STATE  (VALUES * VALUE)
#define LITTLE (STATE / 8) /* more than the node's reserve */

static struct scene *scene;
static uint64_t free_without_store;

static void write_values(struct scene *s, unsigned count, unsigned stride)
{
    static uint32_t value[VALUE / sizeof(uint32_t)], serial;
    struct test_client *k = client_at_leader(s->c, ROLE_CLIENT);
    const uint64_t session = client_open_session(k);
    for (unsigned i = 0; i < count; i++) {
        for (size_t at = 0; at < ARRAY_LEN(value); at++)
            value[at] = ++serial;
        const uint64_t id =
            client_ask_put(k, session, i + 1, arena_printf(&s->c->arena, "v%u", i * stride),
                           bytes_of(value, VALUE));
        assert_int_equal(frame_status(s->c, client_wait(k, id), NULL), 0);
    }
    client_hang_up(k);
}

/* Node `a` was built from the log, so it shares no file with the others. It is down. */
static struct scene *filled(unsigned nodes)
{
    struct cluster_options o = options(nodes);
    o.segment_bytes = KIB(128);
    struct scene *s = scene = scene_of(o);
    s->c->has_damage = false;
    write_values(s, VALUES, 1);
    cluster_run(s->c, 2 * HOUSE_TICKS);
    cluster_kill(s->c, s->a);
    cluster_run(s->c, 2 * HOUSE_TICKS);
    return s;
}

static const struct node_counters *counters(const struct scene *s, unsigned id)
{
    return &s->c->nodes[id - 1].node->counters;
}

/* --- pages ------------------------------------------------------------------------------------ */

static uint64_t bytes_to_return(struct scene *s)
{
    cluster_start(s->c, s->a);
    assert_whole(s, s->a);
    assert_true(counters(s, s->a)->snapshots_installed > 0);
    const uint64_t bytes = counters(s, s->a)->snapshot_bytes_received;
    assert_all_whole(s);
    return bytes;
}

/* The leader's collector joins its small page files, so old and new pages lie in one. */
static void replace_a_tenth_and_collect(struct scene *s)
{
    pages_set_file_pages(replica(s, s->leader)->store->pages, STATE / PAGE_BYTES);
    write_values(s, VALUES / 10, 10);
    EVENTUALLY(s->c, counters(s, s->leader)->garbage_copied >= STATE / 2);
}

TEST(with_a_tenth_of_the_values_replaced_at_most_a_fifth_is_sent)
{
    struct scene *s = filled(3);
    replace_a_tenth_and_collect(s);
    assert_in_range(bytes_to_return(s), STATE / 10, STATE / 5);
}

/* The leader's page files have garbage, but too little to be collected. */
static struct scene *filled_with_garbage(void)
{
    struct scene *s = filled(3);
    write_values(s, VALUES / 8, 8);
    kill_and_lose_store(s, s->a);
    return s;
}

TEST(a_node_without_pages_takes_whole_files_which_a_later_transfer_can_reuse)
{
    assert_true(bytes_to_return(filled_with_garbage()) >= STATE + STATE / 8);
}

static int just_the_state(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = STATE + STATE / 16;
    return 0;
}

TEST(it_leaves_out_the_garbage_if_the_whole_files_do_not_fit)
{
    struct scene *s = filled_with_garbage();
    s->c->nodes[s->a - 1].disk_ops.free_bytes = just_the_state;
    assert_in_range(bytes_to_return(s), STATE, STATE + STATE / 16);
}

static GQueue held_reads;
static void (*real_submit_read)(struct store_maker *m, struct store_job *j, bool urgent);

static void hold_read(struct store_maker *m, struct store_job *j, bool urgent)
{
    g_queue_push_tail(&held_reads, j);
}

static void hold_reads(struct store_maker *stores)
{
    real_submit_read = stores->submit_read;
    stores->submit_read = hold_read;
}

static void release_reads(struct store_maker *stores)
{
    stores->submit_read = real_submit_read;
    while (held_reads.length > 0)
        stores->submit_read(stores, g_queue_pop_head(&held_reads), false);
}

TEST(the_sender_waits_for_an_adoption_that_takes_long)
{
    struct scene *s = filled(3);
    struct store_maker *stores = s->c->nodes[s->a - 1].stores;
    write_values(s, VALUES / 10, 10);
    cluster_start(s->c, s->a);
    EVENTUALLY(s->c, replica(s, s->a)->recv);
    hold_reads(stores);
    cluster_run(s->c, TICKS(2 * SNAP_IDLE_MS));
    assert_false(cluster_logged(s->c, s->a, "pages-kept"));
    release_reads(stores);
    assert_whole(s, s->a);
    assert_false(cluster_logged(s->c, s->leader, "snapshot-failed"));
    assert_all_whole(s);
}

/* --- room ------------------------------------------------------------------------------------- */

static int little_beside_store(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = has_state(scene, scene->a, "groups/0") ? LITTLE : free_without_store;
    return 0;
}

static void start_cramped(struct scene *s)
{
    free_without_store = GIB(1);
    s->c->nodes[s->a - 1].disk_ops.free_bytes = little_beside_store;
    cluster_start(s->c, s->a);
}

static bool has_removed(const struct scene *s)
{
    return cluster_logged(s->c, s->a, "store-removed gid=0");
}

static void assert_waits(struct scene *s, enum replica_state why)
{
    cluster_run(s->c, 2 * A_WHILE);
    assert_int_equal(readiness_own(replica(s, s->a)), why);
    assert_false(has_removed(s));
    assert_true(transfer_room_needed(s->c->nodes[s->a - 1].node) > LITTLE);
}

TEST(only_what_is_fetched_needs_room)
{
    struct scene *s = filled(3);
    write_values(s, VALUES / 20, 20);
    start_cramped(s);
    assert_whole(s, s->a);
    assert_false(cluster_logged(s->c, s->a, "snapshot-refused"));
    assert_all_whole(s);
}

static struct scene *half_is_replaced(void)
{
    struct scene *s = filled(3);
    write_values(s, VALUES / 2, 2);
    return s;
}

TEST(a_follower_without_room_removes_its_store_and_keeps_its_log_and_vote)
{
    struct scene *s = half_is_replaced();
    start_cramped(s);
    const struct raft_status before = cluster_status(s->c, s->a);
    s->lost_type = MSG_refill_offer;
    EVENTUALLY(s->c, !has_state(s, s->a, "groups/0") && !replica(s, s->a)->rebuild);
    assert_true(refill_is_verified(replica(s, s->leader)));
    assert_int_equal(readiness_own(replica(s, s->a)), REPLICA_STORE_REMOVED);
    assert_int_equal(cluster_status(s->c, s->a).last, before.last);
    assert_int_equal(cluster_status(s->c, s->a).vote, before.vote);
    s->lost_type = 0;
    assert_all_whole(s);
}

TEST(another_member_refills_it_if_the_leader_dies_then)
{
    struct scene *s = half_is_replaced();
    start_cramped(s);
    EVENTUALLY(s->c, has_removed(s));
    cluster_kill(s->c, s->leader);
    assert_whole(s, s->a);
    cluster_destroy(s->c);
}

TEST(it_keeps_its_store_while_no_majority_serves_without_it)
{
    struct scene *s = half_is_replaced();
    cluster_kill(s->c, s->b);
    start_cramped(s);
    assert_waits(s, REPLICA_ROOM_NO_MAJORITY);
    cluster_start(s->c, s->b);
    assert_all_whole(s);
}

TEST(a_damaged_member_is_no_part_of_that_majority)
{
    struct scene *s = half_is_replaced();
    s->lost_type = MSG_refill_offer;
    spoil_and_notice(s, s->b, "k1");
    start_cramped(s);
    assert_waits(s, REPLICA_ROOM_NO_MAJORITY);
    cluster_destroy(s->c);
}

TEST(it_keeps_its_store_until_the_leader_has_verified_its_own)
{
    struct scene *s = half_is_replaced();
    struct store_maker *stores = s->c->nodes[s->leader - 1].stores;
    hold_reads(stores);
    start_cramped(s);
    assert_waits(s, REPLICA_ROOM_UNVERIFIED);
    release_reads(stores);
    assert_all_whole(s);
}

TEST(a_state_that_is_too_large_for_the_disk_costs_no_store_and_no_further_checkpoint)
{
    struct scene *s = filled(3);
    struct test_node *tn = &s->c->nodes[s->a - 1];
    write_values(s, 2 * VALUES, 1);
    start_cramped(s);
    assert_waits(s, REPLICA_NO_ROOM);
    assert_int_equal(readiness_of(replica(s, s->leader), s->a), REPLICA_NO_ROOM);
    assert_int_equal(counters(s, s->leader)->checkpoints, 1);
    tn->disk_ops.free_bytes = tn->real_disk.free_bytes;
    cluster_run(s->c, A_WHILE);
    assert_true(counters(s, s->a)->snapshots_installed > 0);
    assert_false(has_removed(s));
    assert_all_whole(s);
}

static int hardly_anything(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = STATE / 32;
    return 0;
}

TEST(it_keeps_its_store_if_the_live_data_would_fit_but_not_the_garbage_that_comes_with_it)
{
    struct scene *s = half_is_replaced();
    s->c->nodes[s->a - 1].disk_ops.free_bytes = hardly_anything;
    cluster_start(s->c, s->a);
    cluster_run(s->c, 2 * A_WHILE);
    assert_false(has_removed(s));
    assert_int_equal(readiness_own(replica(s, s->a)), REPLICA_NO_ROOM);
    cluster_destroy(s->c);
}

static int constant_room(struct disk *d, const char *path, uint64_t *ret)
{
    *ret = GIB(1);
    return 0;
}

/* As if another program had filled the disk for a moment. */
static void fail_a_write(struct scene *s)
{
    EVENTUALLY(s->c, replica(s, s->a)->recv);
    snapshot_recv_lacks_room(replica(s, s->a), 0);
}

static struct scene *a_write_has_failed(void)
{
    struct scene *s = half_is_replaced();
    s->c->nodes[s->a - 1].disk_ops.free_bytes = constant_room;
    cluster_start(s->c, s->a);
    fail_a_write(s);
    cluster_run(s->c, TICKS(55000)); /* the next attempt comes after a minute */
    return s;
}

TEST(one_write_that_fails_although_there_is_room_costs_no_store)
{
    struct scene *s = a_write_has_failed();
    assert_whole(s, s->a);
    assert_false(has_removed(s));
    assert_all_whole(s);
}

TEST(a_second_such_write_does)
{
    struct scene *s = a_write_has_failed();
    fail_a_write(s);
    EVENTUALLY(s->c, has_removed(s));
    assert_all_whole(s);
}

TEST(a_refill_that_does_not_fit_waits_for_room_too)
{
    struct scene *s = half_is_replaced();
    start_cramped(s);
    free_without_store = LITTLE;
    EVENTUALLY(s->c, has_removed(s));
    EVENTUALLY(s->c, readiness_own(replica(s, s->a)) == REPLICA_NO_ROOM);
    const uint64_t checkpoints = counters(s, s->leader)->checkpoints;
    cluster_run(s->c, 3 * A_WHILE);
    assert_int_equal(counters(s, s->leader)->checkpoints, checkpoints);
    free_without_store = GIB(1);
    assert_all_whole(s);
}

/* --- several groups --------------------------------------------------------------------------- */

static void write_group_1(struct scene *s, uint8_t fill)
{
    static uint8_t value[VALUE];
    const uint64_t session = multi_session(s->c);
    for (unsigned i = 0; i < VALUES / 4; i++)
        assert_int_equal(multi_put(s->c, session, i + 1, multi_shard_of(s->c, 1),
                                   arena_printf(&s->c->arena, "v%u", i),
                                   bytes_of(memset(value, fill, VALUE), VALUE)),
                         0);
    cluster_run(s->c, 2 * HOUSE_TICKS);
}

/* Node `a` is down, and has missed all values of group 1 and so many of group 0. */
static struct scene *two_groups_are_replaced(unsigned values)
{
    struct scene *s = filled(3);
    cluster_start(s->c, s->a);
    multi_make(s->c, 1, "123");
    multi_change(s->c, CONFIG_JOIN, 0, "01");
    EVENTUALLY(s->c, multi_settled(s->c));
    write_group_1(s, 1);
    cluster_kill(s->c, s->a);
    write_values(s, values, 1);
    write_group_1(s, 2);
    return s;
}

TEST(only_one_group_of_a_node_has_its_leader_verify)
{
    struct scene *s = two_groups_are_replaced(VALUES / 2);
    start_cramped(s);
    EVENTUALLY(s->c, has_removed(s));
    assert_true(transfer_room_waits(node_group(s->c->nodes[s->a - 1].node, 1)));
    assert_false(refill_is_verifying(multi_group(s->c, 1)));
    assert_false(refill_is_verified(multi_group(s->c, 1)));
    cluster_destroy(s->c);
}

TEST(a_group_whose_offer_is_refused_leaves_the_time_slot_to_the_next)
{
    struct scene *s = two_groups_are_replaced(2 * VALUES);
    start_cramped(s);
    EVENTUALLY(s->c, cluster_logged(s->c, s->a, "store-removed gid=1"));
    assert_false(has_removed(s));
    cluster_destroy(s->c);
}

T_MAIN()
