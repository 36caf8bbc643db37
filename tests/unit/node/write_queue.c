/* SPDX-License-Identifier: Apache-2.0 */
/* Large writes at a leader whose disk does not keep up (write/write_queue.h). */
#include "cluster/node/write/write_queue.h"
#include "cluster/node/hold.h"
#include "tests/unit/kv/claim.h"
#include "tests/unit/node/cluster.h"

#define WRITES 16
#define BYTES  KIB(512)

struct writer {
    struct test_client *k;
    uint64_t session;
};

struct busy {
    struct cluster *c;
    struct writer first, second;
    uint64_t last_id; /* of the first writer's last write */
};

static uint64_t put(const struct writer *w, uint64_t seq, const char *key, size_t bytes)
{
    static const uint8_t value[BYTES];
    const uint64_t id = client_ask_put(w->k, w->session, seq, key, bytes_of(value, bytes));
    (void)cluster_rounds(client_cluster(w->k), 4);
    return id;
}

static unsigned status_of(const struct writer *w, uint64_t id)
{
    return frame_status(client_cluster(w->k), client_wait(w->k, id), NULL);
}

static struct writer writer_at(struct cluster *c)
{
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    return (struct writer){k, client_open_session(k)};
}

static size_t waiting(const struct busy *b)
{
    return b->c->nodes[0].node->queued_write_bytes;
}

/* The first writer has sent WRITES, most of which wait. */
static struct busy busy_leader(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1, .segment_bytes = MIB(8)});
    struct busy b = {c, writer_at(c), writer_at(c)};
    cluster_hold_syncs(c, 1, true);
    for (unsigned seq = 1; seq <= WRITES; seq++)
        b.last_id = put(&b.first, seq, "first", BYTES);
    assert_true(waiting(&b) >= WRITES / 2 * BYTES);
    return b;
}

TEST(a_small_write_passes_the_large_ones)
{
    struct busy b = busy_leader();
    const raft_index last = cluster_status(b.c, 1).last;
    (void)put(&b.second, 1, "second", 100);
    assert_int_equal(cluster_status(b.c, 1).last, last + 1);
    cluster_hold_syncs(b.c, 1, false);
    cluster_destroy(b.c);
}

TEST(a_session_does_not_wait_for_all_writes_of_another)
{
    struct busy b = busy_leader();
    const char *value;
    uint64_t first, second;
    const uint64_t id = put(&b.second, 1, "second", BYTES);
    cluster_hold_syncs(b.c, 1, false);
    assert_int_equal(status_of(&b.second, id), 0);
    assert_int_equal(status_of(&b.first, b.last_id), 0);
    assert_int_equal(client_get(b.first.k, "first", &value, &first), 0);
    assert_int_equal(client_get(b.first.k, "second", &value, &second), 0);
    assert_true(second < first);
    cluster_destroy(b.c);
}

TEST(a_write_that_is_sent_again_replaces_its_waiting_copy)
{
    struct busy b = busy_leader();
    const size_t before = waiting(&b);
    const uint64_t id = put(&b.first, WRITES, "first", BYTES);
    assert_int_equal(waiting(&b), before);
    cluster_hold_syncs(b.c, 1, false);
    assert_int_equal(status_of(&b.first, id), 0);
    cluster_destroy(b.c);
}

/* The client would take a refusal of the first copy for one of the second. */
TEST(a_write_that_is_sent_again_under_its_id_gets_one_answer)
{
    static const uint8_t value[BYTES];
    struct busy b = busy_leader();
    struct kv_write write = {
        .op = KV_PUT, .key = test_key(b.c, "first"), .value = bytes_of(value, BYTES)};
    const struct msg_txn t = {.client = b.first.session,
                              .seq = WRITES,
                              .acked_below = 1,
                              .n_writes = 1,
                              .writes = &write};
    struct enc again = {0};
    FRAME(&again, txn, b.last_id, &t);
    client_send(b.first.k, &again);
    (void)cluster_rounds(b.c, 4);
    cluster_hold_syncs(b.c, 1, false);
    assert_int_equal(status_of(&b.first, b.last_id), 0);
    cluster_destroy(b.c);
}

/* Batches never wait, and could else keep the window full for ever. */
TEST(a_write_back_batch_takes_a_waiting_write_along)
{
    static const uint8_t value[BYTES];
    struct busy b = busy_leader();
    const size_t before = waiting(&b);
    struct kv_compare held = delegated(&b.c->arena, 1, 1);
    struct kv_write write = {
        .op = KV_PUT, .key = test_key(b.c, "second"), .value = bytes_of(value, BYTES)};
    const struct msg_txn batch = {.client = b.second.session,
                                  .seq = 1,
                                  .acked_below = 1,
                                  .n_compares = 1,
                                  .compares = &held,
                                  .n_writes = 1,
                                  .writes = &write};
    (void)CLIENT_ASK(b.second.k, txn, &batch);
    (void)cluster_rounds(b.c, 4);
    assert_true(waiting(&b) < before);
    cluster_hold_syncs(b.c, 1, false);
    cluster_destroy(b.c);
}

TEST(a_hold_leaves_the_writes_in_their_queue)
{
    struct busy b = busy_leader();
    struct group *g = node_group(b.c->nodes[0].node, 0);
    const struct hold_owner owner = {HOLD_FOR_SNAPSHOT, 1};
    const size_t before = waiting(&b);
    assert_int_equal(hold_begin(g, owner), 0);
    cluster_hold_syncs(b.c, 1, false);
    EVENTUALLY(b.c, cluster_status(b.c, 1).commit == cluster_status(b.c, 1).last);
    (void)cluster_rounds(b.c, 4);
    assert_int_equal(waiting(&b), before);
    hold_release(g, owner);
    assert_int_equal(status_of(&b.first, b.last_id), 0);
    cluster_destroy(b.c);
}

TEST(the_writes_of_a_closed_connection_are_dropped)
{
    struct busy b = busy_leader();
    client_hang_up(b.first.k);
    EVENTUALLY(b.c, waiting(&b) == 0);
    cluster_hold_syncs(b.c, 1, false);
    cluster_destroy(b.c);
}

TEST(the_status_counts_the_writes_that_wait_at_a_stage)
{
    struct busy b = busy_leader();
    assert_int_equal(cluster_counter(b.c, 1, "stage_window_waiting"), waiting(&b) / BYTES);
    cluster_hold_syncs(b.c, 1, false);
    cluster_destroy(b.c);
}

TEST(a_wait_that_has_ended_stays_in_the_totals_of_its_stage)
{
    struct busy b = busy_leader();
    const size_t parked = waiting(&b) / BYTES;
    EVENTUALLY(b.c, cluster_counter(b.c, 1, "stage_window_longest_ms") >= 100);
    cluster_hold_syncs(b.c, 1, false);
    assert_int_equal(status_of(&b.first, b.last_id), 0);
    assert_int_equal(cluster_counter(b.c, 1, "stage_window_waiting"), 0);
    assert_int_equal(cluster_counter(b.c, 1, "stage_window_waits"), parked);
    assert_true(cluster_counter(b.c, 1, "stage_window_waited_ms") >= 100);
    cluster_destroy(b.c);
}

TEST(a_write_beyond_the_budget_is_busy)
{
    struct busy b = busy_leader();
    uint64_t id = 0;
    for (unsigned seq = 1; seq <= WRITE_QUEUE_BYTES_MAX / BYTES; seq++)
        id = put(&b.second, seq, "second", BYTES);
    assert_int_equal(status_of(&b.second, id), ERR_BUSY);
    assert_in_range(waiting(&b), WRITE_QUEUE_BYTES_MAX - 2 * BYTES, WRITE_QUEUE_BYTES_MAX);
    cluster_hold_syncs(b.c, 1, false);
    cluster_destroy(b.c);
}

T_MAIN()
