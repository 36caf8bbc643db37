/* SPDX-License-Identifier: Apache-2.0 */
/* States of all groups as of one moment (moment.h), on three groups with an account each. */
#include "cluster/node/moment.h"
#include "cluster/backup/capture.h"
#include "cluster/node/replica/pinned_view.h"
#include "tests/unit/node/bank.h"

#define NAME 7u

struct rig {
    struct bank b;
    struct test_client *to[4]; /* an administrator's connections, by node */
    struct rng rng;
    struct capture capture;
    uint64_t name; /* for hold, let_go and mark */
};

static struct rig rig_open(void)
{
    struct rig r = {.b = bank_open(), .name = NAME};
    for (unsigned id = 1; id <= 3; id++)
        r.to[id] = client_connect(r.b.c, id, ROLE_ADMIN, false);
    rng_seed(&r.rng, 1);
    return r;
}

static void rig_close(struct rig *r)
{
    capture_finish(&r->capture);
    bank_close(&r->b);
}

static struct test_client *leader_of(struct rig *r, unsigned gid)
{
    EVENTUALLY(r->b.c, multi_leader(r->b.c, gid) != 0);
    return r->to[multi_leader(r->b.c, gid)];
}

static unsigned status_of(struct rig *r, struct frame f)
{
    struct msg_status s;
    assert_int_equal(f.type, MSG_status);
    T_OK(dec_status(f.body, &r->b.c->arena, &s));
    return s.status;
}

static struct msg_moment_held hold(struct rig *r, unsigned gid)
{
    const struct msg_moment_hold m = {.gid = gid, .name = r->name};
    struct msg_moment_held reply;
    struct test_client *k = leader_of(r, gid);
    struct frame f = client_wait(k, CLIENT_ASK(k, moment_hold, &m));
    assert_int_equal(f.type, MSG_moment_held);
    T_OK(dec_moment_held(f.body, &r->b.c->arena, &reply));
    return reply;
}

static unsigned let_go(struct rig *r, unsigned gid)
{
    const struct msg_moment_hold m = {.gid = gid, .name = r->name, .let_go = 1};
    struct test_client *k = leader_of(r, gid);
    return status_of(r, client_wait(k, CLIENT_ASK(k, moment_hold, &m)));
}

static unsigned mark(struct rig *r, unsigned gid, const struct msg_moment_held *h)
{
    const struct msg_moment_mark m = {
        .gid = gid, .name = r->name, .term = h->term, .number = h->number};
    struct test_client *k = leader_of(r, gid);
    return status_of(r, client_wait(k, CLIENT_ASK(k, moment_mark, &m)));
}

/* As moment.c does it. */
static void take(struct rig *r)
{
    static const uint32_t nodes[] = {1, 2, 3};
    struct cluster *c = r->b.c;
    struct capture_step step;
    capture_init(&r->capture, nodes, 3, TEST_SHARDS, &r->rng, c->now * TICK_MS);
    for (;;) {
        capture_next(&r->capture, c->now * TICK_MS, &step);
        if (step.what == CAPTURE_DONE)
            return;
        if (step.what == CAPTURE_FAILED)
            fail_msg("%s", step.msg.text);
        if (step.what == CAPTURE_PAUSE) {
            cluster_run(c, 1 + step.ms / TICK_MS);
            continue;
        }
        struct test_client *k = r->to[step.node];
        struct enc e = {0};
        uint64_t id = client_next_id(k);
        size_t at = frame_begin(&e);
        enc_raw(&e, step.body.p, step.body.n);
        frame_end(&e, at, step.type, id);
        client_send(k, &e);
        struct frame f = client_wait(k, id);
        capture_reply(&r->capture, 0, f.type, f.body);
    }
}

static struct frame read_account(struct rig *r, unsigned node, unsigned i, uint64_t since)
{
    const struct capture_shard *s = &r->capture.shards[r->b.shards[i]];
    const struct msg_moment_read m = {.gid = r->capture.groups[s->place].gid,
                                      .name = r->capture.name,
                                      .shard = (uint16_t)r->b.shards[i],
                                      .since = since};
    return client_wait(r->to[node], CLIENT_ASK(r->to[node], moment_read, &m));
}

static uint64_t balance_then(struct rig *r, unsigned node, unsigned i)
{
    struct msg_moment_rows rows;
    struct frame f = read_account(r, node, i, 0);
    assert_int_equal(f.type, MSG_moment_rows);
    T_OK(dec_moment_rows(f.body, &r->b.c->arena, &rows));
    assert_int_equal(rows.n_rows, 1);
    assert_true(rows.end);
    assert_int_equal(rows.rows[0].value.n, 8);
    return get_le64(rows.rows[0].value.p);
}

static void transfer(struct rig *r, unsigned from, unsigned to, uint64_t amount)
{
    struct msg_txn t = bank_transfer(&r->b, r->b.client, ++r->b.seq, from, to, amount);
    assert_int_equal(multi_txn(r->b.c, &t, NULL), 0);
}

/* --- what is in it ---------------------------------------------------------------------------- */

TEST(each_replica_shows_what_was_written_before_the_moment_and_nothing_later)
{
    struct rig r = rig_open();
    transfer(&r, 0, 1, 100);
    take(&r);
    transfer(&r, 1, 2, 10);
    for (unsigned node = 1; node <= 3; node++) {
        assert_int_equal(balance_then(&r, node, 0), START - 100);
        assert_int_equal(balance_then(&r, node, 1), START + 100);
        assert_int_equal(balance_then(&r, node, 2), START);
    }
    rig_close(&r);
}

TEST(a_moment_counts_the_writes_of_each_shard)
{
    struct rig r = rig_open();
    take(&r);
    uint64_t before = r.capture.shards[r.b.shards[0]].counter;
    uint64_t other = r.capture.shards[r.b.shards[2]].counter;
    capture_finish(&r.capture);
    transfer(&r, 0, 1, 1);
    take(&r);
    assert_int_equal(r.capture.shards[r.b.shards[0]].counter, before + 1);
    assert_int_equal(r.capture.shards[r.b.shards[2]].counter, other);
    rig_close(&r);
}

TEST(a_transaction_under_way_is_in_the_moment_whole_or_not_at_all)
{
    for (unsigned rounds = 1; rounds < 16; rounds++) {
        struct rig r = rig_open();
        struct msg_txn t = bank_transfer(&r.b, r.b.client, ++r.b.seq, 0, 1, 100);
        (void)bank_begin(&r.b, &t, rounds);
        take(&r);
        uint64_t gone = START - balance_then(&r, 1, 0);
        assert_true(gone == 0 || gone == 100);
        assert_int_equal(balance_then(&r, 1, 1), START + gone);
        rig_close(&r);
    }
}

/* --- holds ------------------------------------------------------------------------------------ */

TEST(writes_to_a_group_that_is_held_wait_until_it_is_let_go)
{
    struct rig r = rig_open();
    assert_true(hold(&r, 1).quiet);
    struct kv_write w = {
        .op = KV_PUT, .key = bank_account(&r.b, 0), .value = bytes_str("8 bytes.")};
    struct msg_txn t = {
        .client = r.b.client, .seq = ++r.b.seq, .acked_below = 1, .n_writes = 1, .writes = &w};
    struct test_client *k = leader_of(&r, 1);
    uint64_t asked = CLIENT_ASK(k, txn, &t);
    cluster_run(r.b.c, TICKS(HOLD_MS) / 2);
    assert_false(client_has(k, asked));
    assert_int_equal(let_go(&r, 1), 0);
    assert_int_equal(frame_status(r.b.c, client_wait(k, asked), NULL), 0);
    rig_close(&r);
}

TEST(a_hold_that_nobody_ends_ends_by_itself)
{
    struct rig r = rig_open();
    (void)hold(&r, 1);
    cluster_run(r.b.c, TICKS(HOLD_MS));
    transfer(&r, 0, 1, 1);
    rig_close(&r);
}

TEST(a_group_is_quiet_only_when_nothing_is_prepared_there)
{
    struct rig r = rig_open();
    struct msg_txn t = bank_transfer(&r.b, r.b.client, ++r.b.seq, 0, 1, 100);
    (void)bank_begin(&r.b, &t, 0);
    while (multi_prepared(r.b.c, 2) == 0)
        assert_true(cluster_rounds(r.b.c, 1));
    const struct msg_moment_hold m = {.gid = 2, .name = NAME};
    struct test_client *k = leader_of(&r, 2);
    struct msg_moment_held reply;
    uint64_t asked = CLIENT_ASK(k, moment_hold, &m);
    while (!client_has(k, asked))
        assert_true(cluster_rounds(r.b.c, 1));
    T_OK(dec_moment_held(client_wait(k, asked).body, &r.b.c->arena, &reply));
    assert_false(reply.quiet);
    EVENTUALLY(r.b.c, hold(&r, 2).quiet);
    rig_close(&r);
}

TEST(a_mark_needs_the_very_hold_that_was_quiet)
{
    struct rig r = rig_open();
    struct msg_moment_held first = hold(&r, 1);
    assert_int_equal(let_go(&r, 1), 0);
    assert_int_equal(mark(&r, 1, &first), ERR_STALE);
    struct msg_moment_held second = hold(&r, 1);
    assert_int_equal(mark(&r, 1, &first), ERR_STALE);
    assert_int_equal(mark(&r, 1, &second), 0);
    assert_int_equal(mark(&r, 1, &second), ERR_STALE);
    rig_close(&r);
}

static bool has_kept(struct rig *r, unsigned gid, unsigned shard)
{
    const struct msg_moment_keep m = {.name = NAME};
    struct msg_moment_views all;
    struct test_client *k = leader_of(r, gid);
    T_OK(dec_moment_views(client_wait(k, CLIENT_ASK(k, moment_keep, &m)).body, &r->b.c->arena,
                          &all));
    assert_int_equal(all.n_views, 1);
    assert_int_equal(all.views[0].gid, gid);
    for (uint32_t i = 0; i < all.views[0].n_shards; i++)
        if (all.views[0].shards[i].shard == shard)
            return true;
    return false;
}

TEST(a_shard_that_comes_to_a_held_group_does_not_count)
{
    struct rig r = rig_open();
    struct msg_moment_held h = hold(&r, 1);
    multi_change(r.b.c, CONFIG_MOVE, r.b.shards[1], "1");
    EVENTUALLY(r.b.c, multi_state(r.b.c, 1, r.b.shards[1]) == SHARD_OWNED);
    assert_int_equal(mark(&r, 1, &h), 0);
    cluster_run(r.b.c, 2);
    assert_true(has_kept(&r, 1, r.b.shards[0]));
    assert_false(has_kept(&r, 1, r.b.shards[1]));
    rig_close(&r);
}

TEST(a_group_is_held_for_one_moment_at_a_time)
{
    struct rig r = rig_open();
    (void)hold(&r, 1);
    const struct msg_moment_hold m = {.gid = 1, .name = NAME + 1};
    struct test_client *k = leader_of(&r, 1);
    assert_int_equal(status_of(&r, client_wait(k, CLIENT_ASK(k, moment_hold, &m))), ERR_BUSY);
    rig_close(&r);
}

TEST(only_an_administrator_may_hold_a_group)
{
    struct rig r = rig_open();
    const struct msg_moment_hold m = {.gid = 1, .name = NAME};
    struct test_client *k = client_connect(r.b.c, multi_leader(r.b.c, 1), ROLE_CLIENT, false);
    assert_int_equal(status_of(&r, client_wait(k, CLIENT_ASK(k, moment_hold, &m))), ERR_DENIED);
    rig_close(&r);
}

/* --- how long it stays ------------------------------------------------------------------------ */

TEST(a_state_that_nobody_asks_for_is_let_go)
{
    struct rig r = rig_open();
    take(&r);
    cluster_run(r.b.c, TICKS(PINNED_VIEW_MS) + 2 * HOUSE_TICKS);
    assert_int_equal(status_of(&r, read_account(&r, 1, 0, 0)), ERR_NOT_FOUND);
    rig_close(&r);
}

/* A restart applies the entries of past backups again, and nobody comes to release their views. */
TEST(views_of_past_backups_do_not_hold_up_a_new_one_after_a_restart)
{
    struct rig r = rig_open();
    for (unsigned i = 0; i <= PINNED_VIEW_MAX; i++) {
        if (i == PINNED_VIEW_MAX) {
            cluster_restart(r.b.c);
            for (unsigned id = 1; id <= 3; id++)
                r.to[id] = client_connect(r.b.c, id, ROLE_ADMIN, false);
        }
        capture_finish(&r.capture);
        take(&r);
    }
    assert_int_equal(read_account(&r, 1, 0, 0).type, MSG_moment_rows);
    rig_close(&r);
}

TEST(a_view_that_is_being_read_outlives_those_that_nobody_reads)
{
    struct rig r = rig_open();
    take(&r);
    const unsigned gid = r.capture.groups[r.capture.shards[r.b.shards[0]].place].gid;
    for (r.name = NAME; r.name <= NAME + PINNED_VIEW_MAX; r.name++) {
        const struct msg_moment_held h = hold(&r, gid);
        assert_int_equal(mark(&r, gid, &h), 0);
        cluster_run(r.b.c, HEARTBEAT_TICKS);
    }
    assert_int_equal(read_account(&r, 1, 0, 0).type, MSG_moment_rows);
    rig_close(&r);
}

static int little_room(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = MIB(1);
    return 0;
}

TEST(a_nearly_full_disk_gives_the_state_up)
{
    struct rig r = rig_open();
    take(&r);
    r.b.c->nodes[0].disk_ops.free_bytes = little_room;
    cluster_run(r.b.c, 2 * HOUSE_TICKS);
    assert_int_equal(status_of(&r, read_account(&r, 1, 0, 0)), ERR_NO_SPACE);
    assert_int_equal(balance_then(&r, 2, 0), START);
    rig_close(&r);
}

static int no_spare_room(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = MIB(17); /* the reserve is 18 */
    return 0;
}

TEST(disks_that_were_full_before_keep_the_state)
{
    struct rig r = rig_open();
    for (unsigned i = 0; i < 3; i++)
        r.b.c->nodes[i].disk_ops.free_bytes = no_spare_room;
    cluster_run(r.b.c, 20 * HOUSE_TICKS);
    take(&r);
    cluster_run(r.b.c, 2 * HOUSE_TICKS);
    for (unsigned node = 1; node <= 3; node++)
        assert_int_equal(balance_then(&r, node, 0), START);
    rig_close(&r);
}

/* Nearly full, and enough to lead. */
static int some_room(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = MIB(27); /* the reserve is 18 */
    return 0;
}

TEST(a_moment_is_taken_whichever_node_is_nearly_full)
{
    struct rig r = rig_open();
    for (unsigned i = 0; i < 3; i++) {
        struct disk_ops *ops = &r.b.c->nodes[i].disk_ops;
        int (*before)(struct disk *, const char *, uint64_t *) = ops->free_bytes;
        ops->free_bytes = some_room;
        cluster_run(r.b.c, 2 * HOUSE_TICKS);
        capture_finish(&r.capture);
        take(&r);
        ops->free_bytes = before;
        cluster_run(r.b.c, 2 * HOUSE_TICKS);
    }
    rig_close(&r);
}

T_MAIN()
