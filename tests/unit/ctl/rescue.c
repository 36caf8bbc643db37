/* SPDX-License-Identifier: Apache-2.0 */
/* Most nodes are lost for good, and a new cluster is made of what node 1 has (rescue.h). */
#include "cluster/ctl/rescue/rescue.h"
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/kv/state.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/replica/rebuild.h"
#include "cluster/node/replica/table.h"
#include "tests/unit/node/bank.h"

static void put_in_each(struct cluster *c, const char *value)
{
    uint64_t client = multi_session(c);
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_int_equal(multi_put(c, client, shard + 1, shard, "k", bytes_str(value)), 0);
}

static void holds_in_each(struct cluster *c, const char *value)
{
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        assert_string_equal(multi_get(c, shard, "k"), value);
}

/* Has node 1 applied all that the leaders have? */
static bool has_heard_all(struct cluster *c)
{
    for (unsigned gid = 0; gid <= GROUPS; gid++) {
        struct raft_status s;
        if (node_group_status(c->nodes[0].node, gid, &s) &&
            (multi_leader(c, gid) == 0 || s.applied < multi_applied(c, gid)))
            return false;
    }
    return true;
}

/* Three nodes and groups; each shard has a value. */
static struct cluster *filled(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 3, .groups = GROUPS});
    EVENTUALLY(c, multi_config_num(c) > 0 && multi_settled(c));
    put_in_each(c, "before");
    EVENTUALLY(c, has_heard_all(c));
    return c;
}

/* A node that never ran. */
static struct cluster *new_one(void)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    cluster_kill(c, 1);
    cluster_wipe(c, 1);
    return c;
}

/* Ends the cluster, and gives one that was made from node 1's directory. */
static struct cluster *rescued(struct cluster *c, struct rescue_report *ret)
{
    const struct identity id = {.node = 1, .voters = {1, 2, 3}, .n_voters = 3};
    struct cluster *to = new_one();
    struct errmsg msg = {""};
    for (unsigned i = 1; i <= c->n; i++)
        cluster_kill(c, i);
    to->nodes[0].incarnation = c->nodes[0].incarnation;
    T_OK_MSG(rescue(c->nodes[0].dir, &id, TEST_SHARDS, to->nodes[0].dir, "node:1", ret, &msg),
             &msg);
    cluster_destroy(c);
    cluster_start(to, 1);
    EVENTUALLY(to, cluster_leader(to) == 1);
    return to;
}

TEST(all_that_one_node_has_is_served_again)
{
    struct rescue_report r;
    struct cluster *c = rescued(filled(), &r);
    assert_int_equal(r.n_others, 2);
    assert_int_equal(r.n_groups, GROUPS + 1);
    assert_int_equal(r.lost, 0);
    holds_in_each(c, "before");
    put_in_each(c, "after");
    cluster_restart(c);
    EVENTUALLY(c, cluster_leader(c) == 1);
    holds_in_each(c, "after");
    cluster_destroy(c);
}

TEST(sessions_of_before_are_over_at_once)
{
    struct rescue_report r;
    struct cluster *c = filled();
    uint64_t client = multi_session(c);
    EVENTUALLY(c, has_heard_all(c));
    c = rescued(c, &r);
    assert_int_equal(kv_sessions(multi_kv(c, 0)), 0);
    EVENTUALLY(c, multi_fencing(c) == 0);
    assert_int_equal(multi_put(c, client, 1, 3, "k", bytes_str("late")), ERR_NO_SESSION);
    assert_true(multi_session(c) > client);
    cluster_destroy(c);
}

/* Else a new mount could name its files as one did that this node has not heard of. */
TEST(no_mount_gets_a_number_that_was_given_before)
{
    struct rescue_report r;
    struct cluster *c = filled();
    uint64_t client = multi_session(c);
    assert_int_equal(multi_put(c, client, 1, 0, "Vm", bytes_str("\1\1\1\1\1\1\1\1")), 0);
    EVENTUALLY(c, has_heard_all(c));
    c = rescued(c, &r);
    assert_string_equal(multi_get(c, 0, "Vm"), "\1\1\2\1\1\1\1\1");
    cluster_destroy(c);
}

/* At whatever moment the others died. */
TEST(a_shard_that_was_moving_is_served_by_somebody)
{
    unsigned moved = 0;
    for (unsigned ticks = 0; ticks < 9; ticks += 3) {
        struct rescue_report r;
        struct cluster *c = filled();
        multi_change(c, CONFIG_MOVE, multi_shard_of(c, 1), "2");
        cluster_run(c, ticks);
        moved += !multi_settled(c);
        c = rescued(c, &r);
        EVENTUALLY(c, multi_settled(c));
        assert_int_equal(r.lost + r.behind, 0);
        holds_in_each(c, "before");
        put_in_each(c, "after");
        cluster_destroy(c);
    }
    assert_true(moved > 0);
}

/* --- stores that were put aside --------------------------------------------------------------- */

static void flush_at_node_1(struct cluster *c, unsigned gid)
{
    struct group *g = node_group(c->nodes[0].node, gid);
    group_want_flush(g);
    EVENTUALLY(c, g->flushed == g->applied);
    cluster_run(c, 10);
}

/* So 0.5.0 left a store that did not open. The log no longer has its first entries. */
static struct cluster *with_group_0_aside(const char *in_its_place)
{
    struct cluster *c = filled();
    flush_at_node_1(c, 0);
    cluster_kill(c, 1);
    t_shell("cd %s && mv groups/0 groups/0.damaged && mkdir groups/0 && %s", c->nodes[0].dir,
            in_its_place);
    return c;
}

TEST(a_store_that_was_put_aside_is_used_if_there_is_no_other)
{
    struct rescue_report r;
    struct cluster *c = rescued(with_group_0_aside("touch groups/0/1.sst"), &r);
    assert_true(r.groups[0].from_aside);
    holds_in_each(c, "before");
    cluster_destroy(c);
}

TEST(a_store_that_was_put_aside_is_not_used_beside_one_that_is_as_new)
{
    struct rescue_report r;
    struct cluster *c = rescued(with_group_0_aside("cp groups/0.damaged/* groups/0"), &r);
    assert_false(r.groups[0].from_aside);
    cluster_destroy(c);
}

TEST(a_store_that_was_put_aside_is_used_if_the_log_cannot_fill_an_empty_one)
{
    struct rescue_report r;
    struct cluster *c = filled();
    struct group *g = node_group(c->nodes[0].node, 1);
    flush_at_node_1(c, 1);
    cluster_cut_off(c, 1, true);
    rebuild_begin(g, REBUILD_SUSPECT, 0);
    cluster_run(c, 20);
    c = rescued(c, &r);
    assert_true(r.groups[1].from_aside);
    holds_in_each(c, "before");
    cluster_destroy(c);
}

TEST(a_store_that_was_put_aside_and_does_not_open_stops_no_rescue)
{
    struct rescue_report r;
    struct cluster *c = filled();
    struct node *n = c->nodes[0].node;
    const unsigned behind = node_group(n, 1)->applied < node_group(n, 0)->applied;
    flush_at_node_1(c, !behind);
    assert_true(node_group(n, !behind)->flushed > node_group(n, behind)->applied);
    cluster_kill(c, 1);
    t_shell("cd %s/groups && cp -r %u %u.damaged", c->nodes[0].dir, (unsigned)!behind, behind);
    c = rescued(c, &r);
    assert_false(r.groups[behind].from_aside);
    holds_in_each(c, "before");
    cluster_destroy(c);
}

/* --- replicas that lag by different amounts --------------------------------------------------- */

static void lead(struct cluster *c, unsigned gid, unsigned to)
{
    const struct msg_leader_move m = {.gid = gid, .node = to};
    EVENTUALLY(c, multi_leader(c, gid) != 0);
    if (multi_leader(c, gid) != to)
        (void)CLIENT_ASK(client_connect(c, multi_leader(c, gid), ROLE_ADMIN, false), leader_move,
                         &m);
    EVENTUALLY(c, multi_leader(c, gid) == to);
}

static const struct kv *at_node_1(struct cluster *c, unsigned gid)
{
    return node_group(c->nodes[0].node, gid)->kv;
}

/* A shard moves from group 1 to group 2, which node 3 leads, while node 1 hears nothing of node
 * `silent`. Node 2 leads group 0. */
static struct cluster *moved_without(unsigned silent, unsigned *ret_shard)
{
    struct cluster *c = filled();
    lead(c, 0, 2);
    lead(c, 1, 3);
    lead(c, 2, 3);
    *ret_shard = multi_shard_of(c, 1);
    cluster_cut(c, 1, silent, true);
    multi_change(c, CONFIG_MOVE, *ret_shard, "2");
    EVENTUALLY(c, multi_settled(c));
    return c;
}

TEST(a_shard_is_found_though_group_0_has_not_heard_of_its_move)
{
    struct rescue_report r;
    unsigned shard;
    struct cluster *c = moved_without(2, &shard);
    assert_int_equal(multi_put(c, multi_session(c), 1, shard, "k", bytes_str("later")), 0);
    EVENTUALLY(c, node_group(c->nodes[0].node, 2)->applied == multi_applied(c, 2));
    assert_int_equal(kv_config(at_node_1(c, 0))->owner[shard], 1);
    c = rescued(c, &r);
    assert_int_equal(r.lost + r.behind, 0);
    assert_string_equal(multi_get(c, shard, "k"), "later");
    EVENTUALLY(c, multi_settled(c));
    assert_int_equal(multi_owner(c, shard), 2);
    put_in_each(c, "after");
    cluster_destroy(c);
}

TEST(a_shard_is_found_with_its_old_group_though_only_group_0_has_heard_of_its_move)
{
    struct rescue_report r;
    unsigned shard;
    struct cluster *c = moved_without(3, &shard);
    EVENTUALLY(c, kv_config(at_node_1(c, 0))->owner[shard] == 2 &&
                      kv_config_pending(at_node_1(c, 0)) == 0);
    assert_int_equal(kv_shard(at_node_1(c, 1), shard)->state, SHARD_OWNED);
    c = rescued(c, &r);
    assert_int_equal(r.lost, 0);
    assert_int_equal(r.behind, 1);
    holds_in_each(c, "before");
    put_in_each(c, "after");
    multi_change(c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(c, multi_settled(c));
    holds_in_each(c, "after");
    cluster_destroy(c);
}

TEST(a_shard_can_move_though_group_0_has_not_heard_that_it_went_and_came_back)
{
    struct rescue_report r;
    unsigned shard;
    struct cluster *c = moved_without(2, &shard);
    multi_change(c, CONFIG_MOVE, shard, "1");
    EVENTUALLY(c, multi_settled(c));
    EVENTUALLY(c, node_group(c->nodes[0].node, 1)->applied == multi_applied(c, 1));
    c = rescued(c, &r);
    multi_change(c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(c, multi_settled(c));
    holds_in_each(c, "before");
    cluster_destroy(c);
}

static bool no_close(void *ctx, unsigned from, unsigned to, const struct frame *f)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_group_command m;
    return f->type != MSG_group_command || dec_group_command(f->body, &a, &m) < 0 ||
           m.cmd != KV_CMD_MOVE_CLOSE;
}

/* The old group's replica here lacks what was written while the shard was copied. */
TEST(a_whole_copy_is_newer_than_an_old_group_that_was_still_giving)
{
    struct rescue_report r;
    struct cluster *c = filled();
    uint64_t client = multi_session(c);
    lead(c, 0, 3);
    lead(c, 1, 2);
    lead(c, 2, 3);
    unsigned shard = multi_shard_of(c, 1);
    const struct kv_shard *old = kv_shard(at_node_1(c, 1), shard),
                          *copy = kv_shard(multi_kv(c, 2), shard);
    c->watch = no_close;
    multi_change(c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(c, old->state == SHARD_MOVING);
    cluster_cut(c, 1, 2, true);
    assert_int_equal(multi_put(c, client, 1, shard, "k", bytes_str("later")), 0);
    c->watch = NULL;
    while (copy->state != SHARD_STAGING || copy->cursor.n > 0)
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    assert_int_equal(old->state, SHARD_MOVING);
    c = rescued(c, &r);
    assert_int_equal(r.lost + r.behind, 0);
    assert_string_equal(multi_get(c, shard, "k"), "later");
    put_in_each(c, "after");
    cluster_destroy(c);
}

/* --- what else was under way ------------------------------------------------------------------ */

static unsigned prepared_at_node_1(struct cluster *c)
{
    unsigned n = 0;
    for (unsigned gid = 1; gid <= GROUPS; gid++)
        n += kv_prepared(node_group(c->nodes[0].node, gid)->kv);
    return n;
}

TEST(what_was_prepared_ends)
{
    unsigned prepared = 0;
    for (unsigned rounds = 2; rounds < 14; rounds += 4) {
        struct rescue_report r;
        struct bank b = bank_open();
        struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 10);
        (void)bank_begin(&b, &t, rounds);
        prepared += prepared_at_node_1(b.c);
        struct cluster *c = rescued(b.c, &r);
        EVENTUALLY(c, bank_drained(c));
        put_in_each(c, "after");
        cluster_destroy(c);
    }
    assert_true(prepared > 0);
}

static unsigned decided(struct cluster *c)
{
    unsigned n;
    (void)kv_decisions(multi_kv(c, 1), &n);
    return n;
}

/* Group 2's replica here has prepared a transaction, and then missed how it ended and that the shard went to
 * group 3. */
TEST(what_was_prepared_writes_nothing_to_a_shard_that_has_gone)
{
    struct rescue_report r;
    struct bank b = bank_open();
    struct cluster *c = b.c;
    lead(c, 0, 3);
    lead(c, 1, 2);
    lead(c, 2, 2);
    lead(c, 3, 3);
    struct msg_txn t = bank_transfer(&b, b.client, ++b.seq, 0, 1, 10);
    (void)bank_begin(&b, &t, 0);
    while (!decided(c))
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    cluster_cut(c, 1, 2, true);
    EVENTUALLY(c, bank_drained(c));
    multi_change(c, CONFIG_MOVE, b.shards[1], "3");
    EVENTUALLY(c, multi_settled(c));
    struct kv_write w = {.op = KV_DELETE, .key = bank_account(&b, 1)};
    const struct msg_txn gone = {.client = b.client,
                                 .seq = b.seq + 1,
                                 .acked_below = b.seq + 1,
                                 .n_writes = 1,
                                 .writes = &w};
    assert_int_equal(multi_txn(c, &gone, NULL), 0);
    EVENTUALLY(c, node_group(c->nodes[0].node, 3)->applied == multi_applied(c, 3));
    unsigned shard = b.shards[1];
    c = rescued(c, &r);
    EVENTUALLY(c, bank_drained(c));
    assert_int_equal(multi_owner(c, shard), 3);
    assert_null(multi_get(c, shard, "account"));
    multi_change(c, CONFIG_MOVE, shard, "2");
    EVENTUALLY(c, multi_settled(c));
    assert_null(multi_get(c, shard, "account"));
    cluster_destroy(c);
}

TEST(a_group_that_is_lost_begins_again_without_files)
{
    struct rescue_report r;
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 4});
    EVENTUALLY(c, cluster_leader(c) != 0);
    multi_make(c, 1, "123");
    multi_make(c, 2, "234");
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    put_in_each(c, "before");
    EVENTUALLY(c, has_heard_all(c));
    unsigned kept = multi_shard_of(c, 1), lost = multi_shard_of(c, 2);
    c = rescued(c, &r);
    assert_int_equal(r.n_others, 3);
    assert_int_equal(r.lost, TEST_SHARDS / 2);
    assert_false(r.groups[2].found);
    assert_string_equal(multi_get(c, kept, "k"), "before");
    assert_null(multi_get(c, lost, "k"));
    put_in_each(c, "after");
    cluster_destroy(c);
}

TEST(the_old_directory_can_still_be_started)
{
    const struct identity id = {.node = 1, .voters = {1}, .n_voters = 1};
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 1});
    struct rescue_report r;
    struct errmsg msg = {""};
    EVENTUALLY(c, cluster_leader(c) == 1 && level_floor_is_passed(c->nodes[0].node));
    put_in_each(c, "before");
    cluster_kill(c, 1);
    T_OK_MSG(rescue(c->nodes[0].dir, &id, TEST_SHARDS, t_tmpdir(), "node:1", &r, &msg), &msg);
    assert_int_equal(r.n_others, 0);
    cluster_start(c, 1);
    EVENTUALLY(c, cluster_leader(c) == 1);
    holds_in_each(c, "before");
    cluster_destroy(c);
}

/* --- snapshots -------------------------------------------------------------------------------- */

static uint64_t take(struct cluster *c, const char *name)
{
    struct test_client *k = client_at_leader(c, ROLE_ADMIN);
    const struct msg_snapshot_take m = {
        .nonce = ++c->last_nonce, .kind = SNAPSHOT_MANUAL, .name = bytes_str(name)};
    const struct frame f = client_wait(k, CLIENT_ASK(k, snapshot_take, &m));
    struct msg_snapshot_taken reply;
    struct snapshot_info info;
    assert_int_equal(f.type, MSG_snapshot_taken);
    T_OK(dec_snapshot_taken(f.body, &c->arena, &reply));
    T_OK(snapshot_info_decode(reply.record, &info));
    return info.number;
}

static struct kv *state_of(struct cluster *c, unsigned shard)
{
    EVENTUALLY(c, multi_settled(c) && multi_leader(c, multi_owner(c, shard)) != 0);
    return multi_group(c, multi_owner(c, shard))->kv;
}

static void snapshot_holds_in_each(struct cluster *c, uint64_t snapshot, const char *value)
{
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++) {
        struct kv_read read = {.op = KV_GET, .key = multi_key(c, shard, "k")};
        const struct msg_txn t = {.n_reads = 1, .reads = &read};
        struct msg_txn_reply reply;
        T_OK(kv_read_at(state_of(c, shard), NULL, snapshot, &t, &c->arena, &reply));
        assert_true(bytes_eq(reply.reads[0].value, bytes_str(value)));
    }
}

static const struct snapshot_catalog *catalog_of(struct cluster *c)
{
    struct snapshot_catalog *catalog = arena_alloc(&c->arena, sizeof(*catalog));
    kv_snapshot_catalog(multi_kv(c, 0), catalog);
    return catalog;
}

static void audit_each(struct cluster *c)
{
    struct errmsg msg = {""};
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        T_OK_MSG(kv_audit(state_of(c, shard), shard, &msg), &msg);
}

static const char *large(struct cluster *c, char letter, size_t n)
{
    return memset(arena_zalloc(&c->arena, n + 1), letter, n);
}

TEST(a_snapshot_is_complete_after_a_rescue_in_the_middle_of_a_move)
{
    for (unsigned ticks = 0; ticks < 6; ticks += 3) {
        struct rescue_report r;
        struct cluster *c = filled();
        put_in_each(c, large(c, 'a', KIB(20)));
        uint64_t snapshot = take(c, "old");
        put_in_each(c, "later");
        EVENTUALLY(c, has_heard_all(c));
        multi_change(c, CONFIG_MOVE, multi_shard_of(c, 1), "2");
        cluster_run(c, ticks);
        c = rescued(c, &r);
        assert_int_equal(r.snapshots, 1);
        assert_int_equal(r.lost_snapshots, 0);
        assert_non_null(snapshot_by_name(catalog_of(c), "old"));
        put_in_each(c, "after");
        snapshot_holds_in_each(c, snapshot, large(c, 'a', KIB(20)));
        audit_each(c);
        cluster_destroy(c);
    }
}

/* Node 2 leads group 0, and node 3 the others. */
static struct cluster *filled_and_led(void)
{
    struct cluster *c = filled();
    for (unsigned gid = 0; gid <= GROUPS; gid++)
        lead(c, gid, gid == 0 ? 2 : 3);
    return c;
}

TEST(a_snapshot_that_lacks_a_mark_is_removed_and_the_others_stay)
{
    struct rescue_report r;
    struct cluster *c = filled_and_led();
    uint64_t first = take(c, "first");
    put_in_each(c, "later");
    EVENTUALLY(c, has_heard_all(c));
    cluster_cut(c, 1, 3, true);
    (void)take(c, "second");
    EVENTUALLY(c, node_group(c->nodes[0].node, 0)->applied == multi_applied(c, 0));
    c = rescued(c, &r);
    assert_int_equal(r.snapshots, 2);
    assert_int_equal(r.lost_snapshots, 1);
    assert_null(snapshot_by_name(catalog_of(c), "second"));
    snapshot_holds_in_each(c, first, "before");
    cluster_destroy(c);
}

TEST(a_mark_that_group_0_has_not_heard_of_is_not_taken_for_a_new_snapshot)
{
    struct rescue_report r;
    struct cluster *c = filled_and_led();
    cluster_cut(c, 1, 2, true);
    uint64_t unknown = take(c, "unknown");
    EVENTUALLY(c, kv_mark(at_node_1(c, 1), multi_shard_of(c, 1), unknown));
    c = rescued(c, &r);
    assert_int_equal(r.snapshots, 0);
    put_in_each(c, "after");
    snapshot_holds_in_each(c, take(c, "new"), "after");
    for (unsigned shard = 0; shard < TEST_SHARDS; shard++)
        EVENTUALLY(c, !kv_mark(state_of(c, shard), shard, unknown));
    cluster_destroy(c);
}

static unsigned bodies_at_node_1(struct cluster *c, unsigned gid, unsigned shard)
{
    struct bytes lo, hi, key, value;
    unsigned n = 0;
    layout_shard_bounds(&c->arena, shard, TABLE_BODY, &lo);
    layout_shard_bounds(&c->arena, shard, TABLE_BODY + 1, &hi);
    struct round_iter *it = round_names_open(&node_group(c->nodes[0].node, gid)->kv->round, lo, hi);
    while (round_iter_next(it, &key, &value))
        n++;
    T_OK(round_iter_close(it));
    return n;
}

/* Its keys have arrived, and only some of their bodies. */
TEST(a_half_copied_shard_keeps_its_complete_values_and_no_snapshot)
{
    enum { VALUES = 8 };
    struct rescue_report r;
    struct cluster *c = cluster_create(&(struct cluster_options){.n = 4});
    EVENTUALLY(c, cluster_leader(c) != 0);
    multi_make(c, 1, "123");
    multi_make(c, 2, "234");
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    unsigned shard = multi_shard_of(c, 2), kept = 0;
    uint64_t client = multi_session(c);
    (void)take(c, "old");
    for (unsigned i = 0; i < VALUES; i++) {
        const char name[] = {(char)('a' + i), 0};
        const struct bytes value = bytes_str(large(c, name[0], KIB(500)));
        assert_int_equal(multi_put(c, client, i + 1, shard, name, value), 0);
    }
    multi_change(c, CONFIG_MOVE, shard, "1");
    while (bodies_at_node_1(c, 1, shard) < 2)
        if (!cluster_rounds(c, 1))
            cluster_tick(c);
    c = rescued(c, &r);
    assert_int_equal(r.lost_snapshots, 1);
    for (unsigned i = 0; i < VALUES; i++) {
        const char name[] = {(char)('a' + i), 0}, *value = multi_get(c, shard, name);
        assert_true(!value || strcmp(value, large(c, name[0], KIB(500))) == 0);
        kept += value != NULL;
    }
    assert_in_range(kept, 1, VALUES - 1);
    put_in_each(c, large(c, 'z', KIB(20)));
    audit_each(c);
    cluster_destroy(c);
}

T_MAIN()
