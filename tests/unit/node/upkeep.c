/* SPDX-License-Identifier: Apache-2.0 */
/* What a node does for a store that is large, collects garbage, or is behind. */
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/group.h"
#include "cluster/store/pages/impl.h"
#include "tests/unit/node/cluster.h"

#define FLUSH_BYTES 200000

static struct cluster *start(unsigned n, struct test_client **ret, uint64_t *ret_me)
{
    struct cluster *c = cluster_create(&(struct cluster_options){
        .n = n, .flush_log_bytes = FLUSH_BYTES, .segment_bytes = MIB(1), .rows_held = 1});
    *ret = client_at_leader(c, ROLE_CLIENT);
    *ret_me = client_open_session(*ret);
    return c;
}

static struct store *store_of(struct cluster *c, unsigned id)
{
    return node_group_store(c->nodes[id - 1].node, 0);
}

/* --- back-pressure ---------------------------------------------------------------------------- */

static const struct store_ops *usual_ops;

static bool always(struct store *s UNUSED)
{
    return true;
}

static void fall_behind(struct store *s)
{
    static struct store_ops ops;
    usual_ops = s->ops;
    ops = *s->ops;
    ops.is_behind = always;
    s->ops = &ops;
}

TEST(a_leader_whose_store_is_behind_answers_busy_to_writes_and_serves_reads)
{
    struct test_client *k;
    uint64_t me, version;
    const char *value;
    struct cluster *c = start(1, &k, &me);
    assert_int_equal(client_put(k, me, 1, "a", "x"), 0);
    fall_behind(store_of(c, 1));
    assert_int_equal(client_put(k, me, 2, "a", "y"), ERR_BUSY);
    assert_int_equal(client_get(k, "a", &value, &version), 0);
    assert_string_equal(value, "x");
    store_of(c, 1)->ops = usual_ops;
    assert_int_equal(client_put(k, me, 2, "a", "y"), 0);
    cluster_destroy(c);
}

TEST(a_write_that_is_put_off_counts_for_its_first_reason_only)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    struct pages *p = store_of(c, 1)->pages;
    g_autofree char *page = g_strnfill(PAGE_BYTES, 'x');
    fall_behind(store_of(c, 1));
    p->all_pages = UINT32_MAX;
    p->pace = (struct pace){.debt = 1, .works_until = UINT64_MAX};
    assert_int_equal(client_put(k, me, 1, "a", page), ERR_BUSY);
    assert_int_equal(client_put(k, me, 1, "a", "x"), ERR_BUSY);
    assert_int_equal(client_put(k, me, 1, "a", "x"), ERR_BUSY);
    assert_int_equal(client_counter(k, "writes_busy_gc"), 1);
    assert_int_equal(client_counter(k, "writes_busy_store"), 2);
    assert_int_equal(client_counter(k, "writes_busy_repair"), 0);
    p->all_pages = 0;
    store_of(c, 1)->ops = usual_ops;
    cluster_destroy(c);
}

TEST(a_follower_whose_store_is_behind_takes_no_entries_calls_no_election_and_catches_up)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(3, &k, &me);
    const unsigned leader = cluster_leader(c), slow = leader % 3 + 1;
    const struct raft_status before = cluster_status(c, leader);
    fall_behind(store_of(c, slow));
    client_put_many(k, me, 1, 10);
    cluster_run(c, 4 * ELECTION_TICKS);
    assert_true(cluster_status(c, slow).last <= before.last);
    assert_int_equal(cluster_status(c, slow).leader, leader);
    assert_int_equal(cluster_status(c, slow).term, before.term);
    store_of(c, slow)->ops = usual_ops;
    EVENTUALLY(c, cluster_status(c, slow).applied == cluster_status(c, leader).applied);
    cluster_destroy(c);
}

TEST(a_leader_whose_collector_lags_puts_off_only_writes_of_pages)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    struct pages *p = store_of(c, 1)->pages;
    g_autofree char *page = g_strnfill(PAGE_BYTES, 'x');
    p->all_pages = UINT32_MAX;
    p->pace = (struct pace){.debt = 1, .works_until = UINT64_MAX};
    assert_int_equal(client_put(k, me, 1, "a", "x"), 0);
    assert_int_equal(client_put(k, me, 2, "a", page), ERR_BUSY);
    p->all_pages = 0;
    assert_int_equal(client_put(k, me, 2, "a", page), 0);
    cluster_destroy(c);
}

/* --- space ------------------------------------------------------------------------------------ */

static uint64_t disk_free;

static int free_bytes(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = disk_free;
    return 0;
}

static int total_bytes(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = GIB(10000);
    return 0;
}

static void set_free(struct cluster *c, uint64_t bytes)
{
    disk_free = bytes;
    c->nodes[0].disk_ops.free_bytes = free_bytes;
    c->nodes[0].disk_ops.total_bytes = total_bytes;
    cluster_run(c, 2 * HOUSE_TICKS);
}

TEST(the_last_percent_of_a_large_disk_is_reserved_only_for_large_stores)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    set_free(c, GIB(99));
    assert_false(space_refuses(c->nodes[0].node));
    store_of(c, 1)->usage.bytes = GIB(9900);
    set_free(c, GIB(99));
    assert_true(space_refuses(c->nodes[0].node));
    set_free(c, GIB(101));
    assert_false(space_refuses(c->nodes[0].node));
    cluster_destroy(c);
}

static uint64_t flushes_for_a_megabyte(struct test_client *k, uint64_t me, unsigned from)
{
    const uint64_t before = client_counter(k, "flushes");
    client_put_many(k, me, from, from + 500);
    return client_counter(k, "flushes") - before;
}

TEST(a_large_store_is_flushed_less_often_unless_space_is_short)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    set_free(c, GIB(1000));
    store_of(c, 1)->tables->usage.flush_bytes = 4 * FLUSH_BYTES;
    assert_in_range(flushes_for_a_megabyte(k, me, 1), 1, 2);
    store_of(c, 1)->usage.bytes = GIB(9000);
    set_free(c, GIB(150));
    assert_true(flushes_for_a_megabyte(k, me, 1000) >= 4);
    cluster_destroy(c);
}

TEST(on_a_full_disk_a_write_waits_for_the_room_that_collection_needs)
{
    static const char value[60000];
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    const struct bytes same = bytes_of(value, sizeof(value));
    assert_int_equal(frame_status(c, client_wait(k, client_ask_put(k, me, 1, "a", same)), NULL), 0);
    set_free(c, FLUSH_BYTES + 300000);
    store_of(c, 1)->usage.claimed = 280000;
    assert_int_equal(frame_status(c, client_wait(k, client_ask_put(k, me, 2, "a", same)), NULL),
                     ERR_BUSY);
    store_of(c, 1)->usage.claimed = 0;
    assert_int_equal(frame_status(c, client_wait(k, client_ask_put(k, me, 2, "a", same)), NULL), 0);
    cluster_destroy(c);
}

/* --- an idle group ---------------------------------------------------------------------------- */

TEST(an_idle_group_is_flushed_once_and_then_writes_nothing)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(3, &k, &me);
    struct node *n = c->nodes[0].node;
    const struct group *g = node_group(n, 0);
    assert_int_equal(client_put(k, me, 1, "a", "x"), 0);
    cluster_run(c, TICKS(12000) + TICKS(SESSION_TIMEOUT_MS)); /* the session ends with an entry */
    EVENTUALLY(c, g->flushed == g->applied);
    cluster_run(c, 10);
    const struct node_counters before = n->counters;
    cluster_run(c, TICKS(40000));
    assert_int_equal(n->counters.flushes, before.flushes);
    assert_int_equal(n->counters.log_syncs, before.log_syncs);
    cluster_destroy(c);
}

TEST(a_group_that_is_written_every_few_seconds_is_not_idle)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    cluster_run(c, TICKS(2000));
    const uint64_t flushes = c->nodes[0].node->counters.flushes;
    for (unsigned seq = 1; seq <= 150; seq++) {
        assert_int_equal(client_put(k, me, seq, "a", "x"), 0);
        cluster_run(c, TICKS(3000));
    }
    assert_int_equal(c->nodes[0].node->counters.flushes, flushes);
    cluster_destroy(c);
}

TEST(small_writes_do_not_put_off_the_flush_of_a_large_one)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(1, &k, &me);
    const struct group *g = node_group(c->nodes[0].node, 0);
    cluster_run(c, TICKS(2000));
    client_put_many(k, me, 1, 20);
    const raft_index written = g->applied;
    for (unsigned seq = 21; seq <= 25; seq++) {
        assert_int_equal(client_put(k, me, seq, "a", "x"), 0);
        cluster_run(c, TICKS(3000));
    }
    assert_true(g->flushed >= written);
    cluster_destroy(c);
}

T_MAIN()
