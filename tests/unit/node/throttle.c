/* SPDX-License-Identifier: Apache-2.0 */
/* A shard that is written faster than it can be copied (write_throttle.h). */
#include "cluster/node/shard/write_throttle.h"
#include "tests/unit/node/multi.h"

#define SHARD   3
#define WRITERS 8
#define KEYS    64
#define ROW     60000

struct writers {
    struct cluster *c;
    struct test_client *k;
    uint64_t client, seq;
    uint64_t ids[WRITERS], seqs[WRITERS]; /* under way */
    unsigned written, refused;
    size_t piece; /* bytes written at a time, of a row */
};

static void write_one(struct writers *w, unsigned i)
{
    static uint8_t value[ROW];
    bool whole = w->piece == ROW || w->seq < KEYS;
    uint64_t oldest = ++w->seq;
    struct kv_write put = {
        .op = whole ? KV_PUT : KV_WRITE,
        .key = multi_key(w->c, SHARD, arena_printf(&w->c->arena, "k%u", (unsigned)(w->seq % KEYS))),
        .value = bytes_of(value, whole ? ROW : w->piece)};
    w->seqs[i] = w->seq;
    for (unsigned j = 0; j < WRITERS; j++)
        oldest = w->seqs[j] ? MIN(oldest, w->seqs[j]) : oldest;
    const struct msg_txn t = {
        .client = w->client, .seq = w->seq, .acked_below = oldest, .n_writes = 1, .writes = &put};
    w->ids[i] = CLIENT_ASK(w->k, txn, &t);
}

/* Each writes as soon as it is answered. */
static void write_on(struct writers *w)
{
    for (unsigned i = 0; i < WRITERS; i++) {
        if (w->ids[i] && !client_has(w->k, w->ids[i]))
            continue;
        if (w->ids[i]) {
            unsigned status = frame_status(w->c, client_wait(w->k, w->ids[i]), NULL);
            w->written += status == 0;
            w->refused += status != 0;
        }
        write_one(w, i);
    }
}

static void move_while_written(size_t piece)
{
    struct cluster *c = multi_serving(3, 1);
    struct writers w = {.c = c, .client = multi_session(c), .piece = piece};
    uint64_t frozen_at = 0, pieces = 0;
    w.k = client_connect(c, multi_leader(c, 0), ROLE_CLIENT, false);
    multi_change(c, CONFIG_JOIN, 0, "1");
    for (unsigned round = 0; !multi_settled(c) && round < 50000; round++) {
        if (multi_state(c, 0, SHARD) != SHARD_FROZEN && frozen_at == 0)
            write_on(&w);
        else if (frozen_at == 0)
            frozen_at = multi_staged(c, 1, SHARD);
        pieces = MAX(pieces, multi_staged(c, 1, SHARD));
        if (!cluster_rounds(c, 1) || round % 10 == 0)
            cluster_tick(c);
    }
    assert_true(multi_settled(c));
    assert_in_range(w.written, 100, 100000);
    assert_int_equal(w.refused, 0);
    assert_in_range(pieces, frozen_at, frozen_at + 4);
    client_hang_up(w.k);
    cluster_destroy(c);
}

TEST(a_shard_that_is_written_faster_than_it_is_copied_is_frozen_with_little_left_to_copy)
{
    move_while_written(ROW);
}

/* Each write has a whole row copied again. */
TEST(a_shard_whose_rows_are_changed_in_small_parts_is_frozen_with_little_left_to_copy)
{
    move_while_written(100);
}

TEST(a_deletion_on_a_full_disk_does_not_wait_for_a_move)
{
    struct cluster *c = multi_serving(3, 1);
    struct group *g = multi_group(c, 0);
    struct kv_write remove = {.op = KV_DELETE, .key = multi_key(c, SHARD, "k")};
    const struct msg_txn t = {.n_writes = 1, .writes = &remove};
    for (unsigned pass = 0; pass < 20; pass++)
        throttle_piece(g->stages->throttle, SHARD, 0, true);
    g->node->low_space = true;
    assert_int_equal(throttle_admit(g, &(struct write_request){.txn = t}), 0);
    cluster_destroy(c);
}

T_MAIN(T(a_deletion_on_a_full_disk_does_not_wait_for_a_move),
       T(a_shard_that_is_written_faster_than_it_is_copied_is_frozen_with_little_left_to_copy),
       T(a_shard_whose_rows_are_changed_in_small_parts_is_frozen_with_little_left_to_copy))
