/* SPDX-License-Identifier: Apache-2.0 */
/* Shards that move between groups while they are used (import.h). */
#include "cluster/node/impl.h"
#include "cluster/node/replica/pace.h"
#include "cluster/node/shard/import.h"
#include "tests/unit/node/multi.h"

/* A value of so many bytes that tells which it is. */
static struct bytes large(struct cluster *c, unsigned which, size_t n)
{
    uint8_t *p = arena_alloc(&c->arena, n);
    memset(p, (int)('a' + which % 26), n);
    return bytes_of(p, n);
}

static void fill(struct cluster *c, uint64_t client, unsigned shard, unsigned n, size_t bytes)
{
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(multi_put(c, client, i + 1, shard, arena_printf(&c->arena, "k%u", i),
                                   large(c, i, bytes)),
                         0);
}

static void is_filled(struct cluster *c, unsigned shard, unsigned n, size_t bytes)
{
    for (unsigned i = 0; i < n; i++) {
        const char *v = multi_get(c, shard, arena_printf(&c->arena, "k%u", i));
        assert_non_null(v);
        assert_int_equal(strlen(v), bytes);
        assert_int_equal(v[bytes - 1], 'a' + (int)(i % 26));
    }
}

static void all_owned_by(struct cluster *c, unsigned gid)
{
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_int_equal(multi_owner(c, shard), gid);
}

TEST(the_first_group_that_joins_takes_every_shard_from_group_0)
{
    struct cluster *c = multi_serving(3, 1);
    uint64_t client = multi_session(c);
    fill(c, client, 3, 5, 10);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    all_owned_by(c, 1);
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_int_equal(multi_state(c, 0, shard), SHARD_FOREIGN);
    is_filled(c, 3, 5, 10);
    cluster_destroy(c);
}

TEST(a_shard_of_many_pieces_arrives_whole)
{
    struct cluster *c = multi_serving(3, 1);
    fill(c, multi_session(c), 3, 30, 100000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    assert_int_equal(multi_owner(c, 3), 1);
    is_filled(c, 3, 30, 100000);
    cluster_destroy(c);
}

TEST(groups_that_join_and_leave_share_the_shards_evenly)
{
    struct cluster *c = multi_serving(3, 3);
    unsigned owned[4] = {0};
    fill(c, multi_session(c), 7, 5, 1000);
    multi_change(c, CONFIG_JOIN, 0, "12");
    multi_change(c, CONFIG_JOIN, 0, "3");
    EVENTUALLY(c, multi_settled(c));
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        owned[multi_owner(c, shard)]++;
    for (unsigned gid = 1; gid <= 3; gid++)
        assert_in_range(owned[gid], 5, 6);
    multi_change(c, CONFIG_LEAVE, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    all_owned_by(c, 3);
    is_filled(c, 7, 5, 1000);
    cluster_destroy(c);
}

TEST(a_shard_goes_there_and_back_again)
{
    struct cluster *c = multi_serving(3, 2);
    fill(c, multi_session(c), 5, 8, 50000);
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    for (unsigned i = 0; i < 4; i++) {
        unsigned to = multi_owner(c, 5) == 1 ? 2 : 1;
        multi_change(c, CONFIG_MOVE, 5, to == 1 ? "1" : "2");
        EVENTUALLY(c, multi_settled(c));
        assert_int_equal(multi_owner(c, 5), to);
        is_filled(c, 5, 8, 50000);
    }
    cluster_destroy(c);
}

/* As the new owner's leader tells it in its status. */
static struct shard_take taken(struct cluster *c, unsigned shard)
{
    const struct group *g = multi_group(c, 1);
    struct group_status s = {0};
    if (g)
        imports_status(g->imports, &c->arena, &s);
    for (uint32_t i = 0; i < s.n_takes; i++)
        if (s.takes[i].shard == shard)
            return s.takes[i];
    return (struct shard_take){0};
}

static struct shard_take taken_in_part(struct cluster *c, uint64_t bytes)
{
    struct shard_take t = taken(c, 3);
    while (t.expected == 0 || t.bytes < bytes) {
        assert_false(multi_settled(c));
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
        t = taken(c, 3);
    }
    return t;
}

TEST(while_a_shard_comes_it_turns_out_how_large_it_is)
{
    struct cluster *c = multi_serving(3, 1);
    fill(c, multi_session(c), 3, 60, 60000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    struct shard_take t = taken_in_part(c, 600000);
    assert_in_range(t.bytes, 600000, 800000);
    assert_in_range(t.expected, 3200000, 4000000);
    (void)taken_in_part(c, 1800000);
    cluster_kill(c, multi_leader(c, 1));
    t = taken_in_part(c, 0); /* the next leader counts what was there before */
    assert_in_range(t.bytes, 1800000, 2200000);
    assert_in_range(t.expected, 3200000, 4000000);
    EVENTUALLY(c, multi_settled(c));
    cluster_destroy(c);
}

/* --- pieces in flight ------------------------------------------------------------------------- */

#define BLOCKS 256 /* of 64 KiB */

struct pieces {
    unsigned streamed, lost_one;
};

static bool watch_pieces(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    struct pieces *p = ctx;
    return f->type != MSG_shard_stream_reply || f->body.n < KIB(64) || ++p->streamed != p->lost_one;
}

/* Moves a shard between two nodes, and returns how often the receiver synced its log for that. */
static uint64_t move_blocks(struct pieces *p)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    multi_make(c, 1, "1");
    multi_make(c, 2, "2");
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    const unsigned shard = multi_shard_of(c, 1);
    fill(c, multi_session(c), shard, BLOCKS, KIB(64));
    c->watch = watch_pieces;
    c->watch_ctx = p;
    const uint64_t before = c->nodes[1].node->counters.log_syncs;
    multi_change(c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(c, multi_settled(c));
    const uint64_t syncs = c->nodes[1].node->counters.log_syncs - before;
    assert_int_equal(multi_owner(c, shard), 2);
    is_filled(c, shard, BLOCKS, KIB(64));
    cluster_destroy(c);
    return syncs;
}

TEST(a_move_takes_few_pieces_and_syncs)
{
    struct pieces p = {0};
    assert_in_range(move_blocks(&p), 1, BLOCKS / 6);
    assert_in_range(p.streamed, 25, 48);
}

TEST(a_lost_piece_leaves_no_gap)
{
    struct pieces p = {.lost_one = 10};
    move_blocks(&p);
    assert_true(p.streamed > p.lost_one);
}

static bool lose_pieces(void *pulls, unsigned from, unsigned to, const struct frame *f)
{
    *(unsigned *)pulls += f->type == MSG_shard_stream;
    return f->type != MSG_shard_stream_reply;
}

/* How often a piece that does not arrive is asked for in eight seconds. The move must end afterwards. */
static unsigned pulls_of_one_piece(uint64_t received_per_tick)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3});
    unsigned pulls = 0;
    multi_make(c, 1, "1");
    multi_make(c, 2, "2");
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    c->watch = lose_pieces;
    c->watch_ctx = &pulls;
    c->received_per_tick = received_per_tick;
    multi_change(c, CONFIG_MOVE, multi_shard_of(c, 1), "2");
    cluster_run(c, TICKS(8000));
    c->watch = NULL;
    EVENTUALLY(c, multi_settled(c));
    cluster_destroy(c);
    return pulls;
}

TEST(a_pull_is_not_repeated_while_its_piece_may_be_queued)
{
    assert_int_equal(pulls_of_one_piece(KIB(1)), 1);
}

TEST(a_pull_is_repeated_on_a_quiet_link)
{
    assert_true(pulls_of_one_piece(0) > 2);
}

TEST(other_nodes_know_for_how_long_a_node_has_readers)
{
    struct cluster *c = multi_serving(3, 0);
    struct test_client *k = client_at_leader(c, ROLE_CLIENT);
    const raft_id leader = cluster_leader(c);
    struct node *other = c->nodes[leader % 3].node;
    EVENTUALLY(c, client_ask_get(k, "key") && pace_share(other, &leader, 1) < SHARE_ALL);
    assert_int_equal(pace_share(other, NULL, 0), SHARE_ALL);
    EVENTUALLY(c, pace_share(other, &leader, 1) == SHARE_ALL);
    cluster_destroy(c);
}

/* --- beside others ---------------------------------------------------------------------------- */

TEST(large_shards_come_one_after_another)
{
    struct cluster *c = multi_serving(3, 1);
    unsigned most = 0;
    for (unsigned shard = 3; shard < 6; shard++)
        fill(c, multi_session(c), shard, 8, 60000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    while (!multi_settled(c)) {
        unsigned coming = 0;
        for (unsigned shard = 3; shard < 6; shard++)
            coming += multi_staged(c, 1, shard) > 1; /* the first one tells that it is large */
        assert_in_range(coming, 0, 1);
        most = MAX(most, coming);
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    }
    assert_int_equal(most, 1);
    all_owned_by(c, 1);
    cluster_destroy(c);
}

/* Pieces are of any size, for a row that does not fit any more is the next one's. */
TEST(a_shard_is_served_until_next_to_nothing_is_left_to_copy)
{
    struct cluster *c = multi_serving(3, 1);
    uint64_t client = multi_session(c), frozen_at = 0, pieces = 0;
    for (unsigned i = 0; i < 60; i++)
        assert_int_equal(multi_put(c, client, i + 1, 3, arena_printf(&c->arena, "k%02u", i),
                                   large(c, i, i % 2 ? KIB(16) : KIB(64))),
                         0);
    multi_change(c, CONFIG_JOIN, 0, "1");
    while (!multi_settled(c)) {
        pieces = MAX(pieces, multi_staged(c, 1, 3));
        if (frozen_at == 0 && multi_state(c, 0, 3) == SHARD_FROZEN)
            frozen_at = pieces;
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    }
    assert_in_range(frozen_at, 10, pieces);
    assert_in_range(pieces, frozen_at, frozen_at + 3);
    cluster_destroy(c);
}

TEST(what_was_given_away_is_deleted_a_part_each_tick)
{
    struct cluster *c = multi_serving(3, 1);
    fill(c, multi_session(c), 3, 30, 100000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_state(c, 0, 3) == SHARD_DELETING);
    while (cluster_rounds(c, 1))
        continue;
    assert_int_equal(multi_state(c, 0, 3), SHARD_DELETING);
    EVENTUALLY(c, multi_settled(c));
    assert_int_equal(multi_state(c, 0, 3), SHARD_FOREIGN);
    cluster_destroy(c);
}

/* It would take the room of the log, and all groups of the node would stand still: nothing could
 * even be deleted. */
TEST(no_shard_comes_to_where_the_disk_is_nearly_full)
{
    struct cluster *c = multi_serving(3, 1);
    fill(c, multi_session(c), 3, 5, 1000);
    for (unsigned id = 1; id <= 3; id++)
        cluster_fill_disk(c, id, true);
    cluster_run(c, 2 * HOUSE_TICKS);
    multi_change(c, CONFIG_JOIN, 0, "1");
    cluster_run(c, 300);
    assert_int_equal(multi_staged(c, 1, 3), 0);
    assert_int_equal(multi_owner(c, 5), 0);
    for (unsigned id = 1; id <= 3; id++)
        cluster_fill_disk(c, id, false);
    EVENTUALLY(c, multi_settled(c));
    all_owned_by(c, 1);
    is_filled(c, 3, 5, 1000);
    cluster_destroy(c);
}

/* --- crashes ---------------------------------------------------------------------------------- */

#define ROUNDS 48 /* of a move of ROWS; a test that dies later sees nothing of it */
#define ROWS   12

/* So many rounds after the move began. */
static struct cluster *moving(unsigned rounds)
{
    struct cluster *c = multi_serving(3, 1);
    fill(c, multi_session(c), 3, ROWS, 60000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    while (!multi_moving(c, 3)) { /* it is one of the first */
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    }
    (void)cluster_rounds(c, rounds);
    return c;
}

static void ends_well(struct cluster *c)
{
    EVENTUALLY(c, multi_settled(c));
    all_owned_by(c, 1);
    is_filled(c, 3, ROWS, 60000);
    cluster_destroy(c);
}

/* The next leader goes on from the state alone. */
static void leader_dies(unsigned gid, unsigned rounds)
{
    struct cluster *c = moving(rounds);
    unsigned victim = multi_leader(c, gid);
    assert_int_not_equal(victim, 0);
    cluster_kill(c, victim);
    EVENTUALLY(c, multi_settled(c));
    cluster_start(c, victim);
    ends_well(c);
}

TEST(the_new_owners_leader_may_die_at_any_step)
{
    for (unsigned rounds = 0; rounds <= ROUNDS; rounds += 2)
        leader_dies(1, rounds);
}

TEST(the_old_owners_leader_may_die_at_any_step)
{
    for (unsigned rounds = 0; rounds <= ROUNDS; rounds += 2)
        leader_dies(0, rounds);
}

TEST(all_nodes_may_die_at_any_step)
{
    for (unsigned rounds = 0; rounds <= ROUNDS; rounds += 2) {
        struct cluster *c = moving(rounds);
        cluster_restart(c);
        ends_well(c);
    }
}

/* Nobody serves a frozen shard, so its move must end even without room. */
TEST(a_shard_can_be_read_after_all_nodes_have_died_at_any_step_and_found_their_disks_full)
{
    for (unsigned rounds = 0; rounds <= ROUNDS; rounds += 2) {
        struct cluster *c = moving(rounds);
        for (unsigned id = 1; id <= 3; id++)
            cluster_fill_disk(c, id, true);
        cluster_restart(c);
        cluster_run(c, 300);
        is_filled(c, 3, ROWS, 60000);
        for (unsigned id = 1; id <= 3; id++)
            cluster_fill_disk(c, id, false);
        ends_well(c);
    }
}

/* --- while it is used ------------------------------------------------------------------------- */

TEST(what_is_written_while_a_shard_is_copied_arrives_too)
{
    struct cluster *c = multi_serving(3, 1);
    uint64_t client = multi_session(c), ids[600];
    unsigned n = 0, written = 0;
    fill(c, client, 3, 60, 60000);
    multi_change(c, CONFIG_JOIN, 0, "1");
    struct test_client *k = client_connect(c, multi_leader(c, 0), ROLE_CLIENT, false);
    while (!multi_settled(c) && n < ARRAY_LEN(ids)) {
        struct kv_write w = {.op = KV_PUT,
                             .key = multi_key(c, 3, arena_printf(&c->arena, "w%u", n)),
                             .value = bytes_str("written")};
        struct msg_txn t = {.client = client,
                            .seq = 1000 + n,
                            .acked_below = 1000 + (n > 30 ? n - 30 : 0),
                            .n_writes = 1,
                            .writes = &w};
        ids[n++] = CLIENT_ASK(k, txn, &t);
        if (!cluster_rounds(c, 2) || n % 10 == 0)
            cluster_tick(c);
    }
    EVENTUALLY(c, multi_settled(c));
    for (unsigned i = 0; i < n; i++) {
        unsigned status = frame_status(c, client_wait(k, ids[i]), NULL);
        const char *v = multi_get(c, 3, arena_printf(&c->arena, "w%u", i));
        written += status == 0;
        if (status != 0 && status != ERR_WRONG_GROUP && status != ERR_NOT_LEADER &&
            status != ERR_BUSY)
            fail_msg("write %u: status %u is not one to ask again after", i, status);
        assert_int_equal(status == 0, v != NULL);
    }
    assert_in_range(written, 5, n - 1); /* some met the copying, some came too late */
    is_filled(c, 3, 60, 60000);
    client_hang_up(k);
    cluster_destroy(c);
}

TEST(a_client_that_waits_for_a_key_of_a_shard_that_leaves_is_told_so)
{
    struct cluster *c = multi_serving(3, 1);
    uint64_t client = multi_session(c);
    fill(c, client, 3, 1, 10);
    struct test_client *k = client_connect(c, multi_leader(c, 0), ROLE_CLIENT, false);
    struct msg_wait m = {.key = multi_key(c, 3, "k0"), .version = 1, .timeout_ms = 60000};
    uint64_t id = CLIENT_ASK(k, wait, &m);
    cluster_run(c, 5);
    assert_false(client_has(k, id));
    multi_change(c, CONFIG_JOIN, 0, "1");
    assert_int_equal(frame_status(c, client_wait(k, id), NULL), ERR_WRONG_GROUP);
    client_hang_up(k);
    cluster_destroy(c);
}

TEST(the_log_has_a_line_for_all_shards_that_a_group_took)
{
    struct cluster *c = multi_serving(3, 1);
    unsigned lines = 0;
    multi_change(c, CONFIG_JOIN, 0, "1");
    EVENTUALLY(c, multi_settled(c));
    const char *log;
    EVENTUALLY(c, strstr(log = c->nodes[multi_leader(c, 1) - 1].log->str,
                         "took gid=1 shards=16 config=1"));
    for (const char *at = log; (at = strstr(at, "took gid=1")) != NULL; at++)
        lines++;
    assert_int_equal(lines, 1);
    cluster_destroy(c);
}

T_MAIN()
