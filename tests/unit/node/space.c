/* SPDX-License-Identifier: Apache-2.0 */
/* A full disk, from which something is removed. */
#include "cluster/node/replica/space.h"
#include "cluster/kv/kv.h"
#include "cluster/node/command.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"
#include "cluster/node/replica/store_full.h"
#include "cluster/node/replica/table.h"
#include "tests/unit/node/cluster.h"

static struct cluster *start(struct test_client **ret, uint64_t *ret_me)
{
    struct cluster *c = cluster_create(&(struct cluster_options){
        .n = 1, .flush_log_bytes = 200000, .segment_bytes = 262144, .rows_held = 1});
    *ret = client_at_leader(c, ROLE_CLIENT);
    *ret_me = client_open_session(*ret);
    return c;
}

static int room_for_a_flush_and_little_more(struct disk *d UNUSED, const char *path UNUSED,
                                            uint64_t *ret)
{
    *ret = 200000 + 300000;
    return 0;
}

static unsigned commit(struct cluster *c, struct test_client *k, uint64_t me, uint64_t seq,
                       struct kv_write *writes, uint32_t n)
{
    struct msg_txn t = {
        .client = me, .seq = seq, .acked_below = 1, .writes = writes, .n_writes = n};
    return frame_status(c, client_wait(k, CLIENT_ASK(k, txn, &t)), NULL);
}

#define VALUE_BYTES 60000
static const uint8_t text[VALUE_BYTES + 1];

static unsigned put(struct cluster *c, struct test_client *k, uint64_t me, uint64_t seq,
                    const char *key)
{
    struct kv_write w = {
        .op = KV_PUT, .key = test_key(c, key), .value = bytes_of(text, VALUE_BYTES)};
    return commit(c, k, me, seq, &w, 1);
}

static unsigned delete(struct cluster *c, struct test_client *k, uint64_t me, uint64_t seq,
                       const char *key)
{
    return commit(c, k, me, seq, &(struct kv_write){.op = KV_DELETE, .key = test_key(c, key)}, 1);
}

/* A cluster with the values "a" and "other", and then no room. */
static struct cluster *start_full(struct test_client **ret, uint64_t *ret_me)
{
    struct cluster *c = start(ret, ret_me);
    assert_int_equal(put(c, *ret, *ret_me, 1, "a"), 0);
    assert_int_equal(put(c, *ret, *ret_me, 2, "other"), 0);
    c->nodes[0].disk_ops.free_bytes = room_for_a_flush_and_little_more;
    cluster_run(c, 2 * HOUSE_TICKS);
    return c;
}

TEST(what_is_removed_from_a_full_disk_can_be_written_again_at_once)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start_full(&k, &me);
    assert_int_equal(put(c, k, me, 3, "b"), ERR_NO_SPACE);
    assert_int_equal(delete (c, k, me, 3, "a"), 0);
    assert_int_equal(put(c, k, me, 4, "b"), 0);
    assert_int_equal(put(c, k, me, 5, "c"), ERR_NO_SPACE);
    cluster_destroy(c);
}

TEST(on_a_full_disk_a_value_takes_the_place_of_one_of_its_size)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start_full(&k, &me);
    assert_int_equal(put(c, k, me, 3, "a"), 0);
    assert_int_equal(put(c, k, me, 4, "b"), ERR_NO_SPACE);
    cluster_destroy(c);
}

/* The reserve lends half of a flush at a time. */
TEST(what_is_written_again_on_a_full_disk_waits_for_a_flush_now_and_then)
{
    struct test_client *k;
    uint64_t me;
    const unsigned want[] = {0, 0, ERR_BUSY};
    struct cluster *c = start_full(&k, &me);
    EVENTUALLY(c, c->nodes[0].node->now % HOUSE_TICKS == 1);
    for (unsigned i = 0; i < ARRAY_LEN(want); i++)
        assert_int_equal(put(c, k, me, i + 3, "a"), want[i]);
    cluster_run(c, 2 * HOUSE_TICKS);
    assert_int_equal(put(c, k, me, 5, "a"), 0);
    cluster_destroy(c);
}

TEST(a_part_that_no_node_would_send_is_refused_on_a_full_disk_too)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start_full(&k, &me);
    struct enc part CLEANUP(enc_finish) = {0}, e CLEANUP(enc_finish) = {0};
    struct kv_write w = {.op = KV_DELETE, .key = bytes_of("k", 1)}; /* too short */
    enc_txn(&part, &(struct msg_txn){.client = me, .seq = 3, .writes = &w, .n_writes = 1});
    enc_prepare(&e, &(struct msg_prepare){.term = 1, .n = 1, .part = enc_view(&part)});
    struct msg_group_command m = {.cmd = KV_CMD_PREPARE, .body = enc_view(&e)};
    enc_reset(&part);
    enc_group_command(&part, &m);
    struct conn from = {.node = c->nodes[0].node};
    assert_int_equal(serve_group_command(&from, 1, enc_view(&part)), -ERR_INVALID);
    cluster_destroy(c);
}

static struct {
    int (*open)(struct store_maker *m, const char *dir, struct store **ret, struct errmsg *msg);
    void (*submit)(struct store_maker *m, struct store_job *j);
    struct store_job *job;
} held;

static void hold_job(struct store_maker *m, struct store_job *j)
{
    m->submit = held.submit;
    held.job = j;
}

static int fail_open_once(struct store_maker *m, const char *dir, struct store **ret,
                          struct errmsg *msg)
{
    m->open = held.open;
    return -ERR_NO_SPACE;
}

TEST(a_full_store_is_reopened_by_a_job_and_again_if_that_finds_no_room)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(&k, &me);
    struct group *g = node_group(c->nodes[0].node, 0);
    struct store_maker *m = g->node->env.stores;
    assert_int_equal(put(c, k, me, 1, "a"), 0);
    const raft_index applied = g->applied;
    held = (typeof(held)){m->open, m->submit};
    m->open = fail_open_once;
    m->submit = hold_job;
    store_full_flush_failed(g);
    store_full_house(g);
    cluster_run(c, 3 * HOUSE_TICKS);
    assert_null(g->store);
    m->submit(m, held.job);
    EVENTUALLY(c, !group_is_full(g));
    assert_true(m->open == held.open && g->applied >= applied);
    assert_int_equal(put(c, k, me, 2, "b"), 0);
    cluster_destroy(c);
}

static int no_room(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = 0;
    return 0;
}

TEST(slices_of_ballast_go_only_when_needed_and_slowly_while_their_space_vanishes)
{
    struct test_client *k;
    uint64_t me;
    struct cluster *c = start(&k, &me);
    struct node *n = c->nodes[0].node;
    const unsigned all = n->ballast.n_slices;
    c->nodes[0].disk_ops.free_bytes = no_room;
    cluster_run(c, 3 * HOUSE_TICKS);
    assert_int_equal(n->ballast.n_slices, all);
    store_full_flush_failed(node_group(n, 0));
    cluster_run(c, 20 * HOUSE_TICKS);
    assert_int_equal(n->ballast.n_slices, all - 4); /* after 1, 3, 7 and 15 */
    cluster_destroy(c);
}

T_MAIN()
