/* SPDX-License-Identifier: Apache-2.0 */
/* Write delegations over real nodes: waiting, recalls and revocation (cluster/node/recall.h). */
#include "cluster/node/member/level_floor.h"
#include "cluster/kv/delegations.h"
#include "cluster/node/callback/callbacks.h"
#include "cluster/node/replica/group.h"
#include "tests/unit/kv/claim.h"
#include "tests/unit/node/mount.h"
#include "tests/unit/node/multi.h"

#define LEASE  (CALLBACK_LEASE_MS / TICK_MS)
#define SECOND (1000 / TICK_MS)

#define ONE(type, name, x) .name = (struct type[]){x}, .n_##name = 1
#define COMPARE(x)         ONE(kv_compare, compares, x)
#define READ(x)            ONE(kv_read, reads, x)
#define WRITE(x)           ONE(kv_write, writes, x)

/* The holder has a dirty delegation of id 5 in `shard`, and a lease. Nothing of it is parked. */
struct rig {
    struct cluster *c;
    struct arena *a;
    unsigned shard;
    struct test_mount holder;
    struct test_client *k; /* of `other`, at the same node */
    uint64_t other, epoch, seq;
};

static struct test_client *connect_to(struct cluster *c, unsigned gid)
{
    EVENTUALLY(c, multi_leader(c, gid) != 0);
    return client_connect(c, multi_leader(c, gid), ROLE_ADMIN, false);
}

static uint64_t send_as(struct rig *r, struct test_client *k, uint64_t client, struct msg_txn t)
{
    t.client = client;
    if (t.n_writes)
        t.seq = t.acked_below = ++r->seq;
    return CLIENT_ASK(k, txn, &t);
}
#define HOLDER(r, ...) send_as(r, (r)->holder.k, (r)->holder.client, (struct msg_txn){__VA_ARGS__})
#define OTHER(r, ...)  send_as(r, (r)->k, (r)->other, (struct msg_txn){__VA_ARGS__})

static unsigned status_of(struct test_client *k, uint64_t id)
{
    struct frame f = client_wait(k, id);
    struct msg_promised promised;
    if (f.type == MSG_promised) {
        T_OK(dec_promised(f.body, &client_cluster(k)->arena, &promised));
        f.type = MSG_txn_reply;
        f.body = promised.reply;
    }
    return frame_status(client_cluster(k), f, NULL);
}

static struct kv_read get(struct rig *r, uint64_t id)
{
    return (struct kv_read){.op = KV_GET, .key = unit_key(r->a, r->shard, 'I', id)};
}

static struct kv_write put(struct rig *r, uint64_t id, const char *value)
{
    return (struct kv_write){.op = KV_PUT, .key = get(r, id).key, .value = bytes_str(value)};
}

static struct rig rig_on(struct cluster *c, unsigned gid, unsigned shard)
{
    struct rig r = {c, &c->arena, shard};
    struct msg_txn_reply reply;
    for (unsigned i = 0; i < c->n; i++)
        EVENTUALLY(c, level_floor_is_passed(c->nodes[i].node));
    r.other = multi_session(c);
    uint64_t holder = multi_session(c);
    r.k = connect_to(c, gid);
    r.holder = mount_join(connect_to(c, gid), gid, holder);
    assert_true(mount_takes(&r.holder, HOLDER(&r, WRITE(take(r.a, shard, CLAIM(IDS(5))))), &reply));
    r.epoch = reply.versions[0].version;
    return r;
}

static struct rig rig_create(unsigned nodes)
{
    return rig_on(cluster_create(&(struct cluster_options){.n = nodes}), 0, 1);
}

/* Group 1 has the delegation. *ret_low: a lower shard, of group 2. */
static struct rig rig_of_groups(unsigned *ret_low)
{
    struct cluster *c = multi_serving(3, 2);
    multi_change(c, CONFIG_JOIN, 0, "12");
    EVENTUALLY(c, multi_settled(c));
    if (multi_owner(c, 0) != 2)
        multi_change(c, CONFIG_MOVE, 0, "2");
    EVENTUALLY(c, multi_settled(c));
    cluster_run(c, 10 * SECOND); /* the leaders spread out */
    *ret_low = 0;
    return rig_on(c, 1, multi_shard_of(c, 1));
}

static bool is_held(struct rig *r)
{
    const struct kv *kv = multi_kv(r->c, r->holder.gid);
    return !kv || kv_delegation_find(kv_delegations(kv), r->shard, r->holder.client);
}

static void holder_does(struct rig *r, struct kv_write w)
{
    assert_int_equal(status_of(r->holder.k, HOLDER(r, WRITE(w))), 0);
}

static unsigned send_batch(struct rig *r, const char *value)
{
    return status_of(r->holder.k, HOLDER(r, COMPARE(delegated(r->a, r->shard, r->epoch)),
                                         WRITE(put(r, 5, value))));
}

/* Listens until a delegation is recalled; the id in the recall. */
static uint64_t hear_recall(struct rig *r)
{
    uint16_t shard;
    uint64_t id;
    for (unsigned i = 0; i < 20; i++) {
        mount_listen(&r->holder, LISTEN_LEASE);
        const struct msg_recalls m = mount_hear(&r->holder);
        if (m.n_keys > 0 && delegation_recall_parse(m.keys[m.n_keys - 1].key, &shard, &id)) {
            assert_int_equal(shard, r->shard);
            return id;
        }
    }
    fail_msg("no recall came");
    return 0;
}

static void keep_alive(struct rig *r, uint64_t client)
{
    struct test_client *k = connect_to(r->c, 0);
    (void)client_wait(k, CLIENT_ASK(k, keepalive, &(struct msg_keepalive){client}));
    client_hang_up(k);
}

/* Another client reads the key again and again, while both sessions are kept alive. False: it still
 * waits after so many ticks. */
static bool gets_through(struct rig *r, unsigned ticks)
{
    for (uint64_t end = r->c->now + ticks; r->c->now < end;) {
        unsigned status = status_of(r->k, OTHER(r, READ(get(r, 5))));
        if (status == 0)
            return true;
        assert_int_equal(status, ERR_DELEGATED);
        keep_alive(r, r->holder.client);
        keep_alive(r, r->other);
    }
    return false;
}

static struct msg_delegation_list_reply listed(struct rig *r)
{
    struct msg_delegation_list_reply m;
    struct frame f =
        client_wait(r->k, CLIENT_ASK(r->k, delegation_list, &(struct msg_delegation_list){0}));
    T_OK(dec_delegation_list_reply(f.body, r->a, &m));
    return m;
}

/* --- waiting ---------------------------------------------------------------------------------- */

TEST(a_read_recalls_the_delegation_and_then_sees_the_holders_last_batch)
{
    struct rig r = rig_create(3);
    struct msg_txn_reply reply;
    uint64_t id = OTHER(&r, READ(get(&r, 5)));
    assert_int_equal(hear_recall(&r), 5);
    assert_int_equal(send_batch(&r, "logged"), 0);
    assert_false(client_has(r.k, id));
    holder_does(&r, give_back(r.a, 1, r.epoch));
    assert_int_equal(frame_status(r.c, client_wait(r.k, id), &reply), 0);
    assert_true(bytes_eq(reply.reads[0].value, bytes_str("logged")));
    cluster_destroy(r.c);
}

TEST(a_write_waits_for_the_return_and_holds_up_no_other)
{
    struct rig r = rig_create(3);
    uint64_t id = OTHER(&r, WRITE(put(&r, 5, "later")));
    assert_int_equal(hear_recall(&r), 5);
    assert_int_equal(client_put(r.k, client_open_session(r.k), 1, "elsewhere", "x"), 0);
    assert_false(client_has(r.k, id));
    holder_does(&r, give_back(r.a, 1, r.epoch));
    assert_int_equal(status_of(r.k, id), 0);
    cluster_destroy(r.c);
}

TEST(a_wait_for_a_key_does_not_pass_a_delegation)
{
    struct rig r = rig_create(1);
    const struct msg_wait m = {get(&r, 5).key, 77, 5000};
    assert_int_equal(status_of(r.k, CLIENT_ASK(r.k, wait, &m)), ERR_DELEGATED);
    assert_int_equal(hear_recall(&r), 5);
    cluster_destroy(r.c);
}

struct loan_answer {
    bool came, lent;
};

static void on_lent(void *arg, struct loan *loan)
{
    *(struct loan_answer *)arg = (struct loan_answer){true, loan != NULL};
    loan_end(loan);
}

TEST(a_loan_does_not_pass_a_delegation)
{
    struct rig r = rig_create(1);
    for (uint64_t id = 4; id <= 5; id++) {
        struct loan_answer answer = {0};
        node_lend(r.c->nodes[0].node, get(&r, id).key, get(&r, id + 1).key, on_lent, &answer);
        EVENTUALLY(r.c, answer.came);
        assert_int_equal(answer.lent, id == 4);
    }
    cluster_destroy(r.c);
}

TEST(a_follower_sends_a_read_of_a_covered_key_to_the_leader)
{
    struct rig r = rig_create(3);
    r.k = client_connect_anywhere(r.c, cluster_leader(r.c) % 3 + 1);
    assert_int_equal(status_of(r.k, OTHER(&r, READ(get(&r, 4)))), 0);
    assert_int_equal(status_of(r.k, OTHER(&r, READ(get(&r, 5)))), ERR_NOT_LEADER);
    cluster_destroy(r.c);
}

TEST(a_speculative_read_is_refused_and_recalls_nothing)
{
    struct rig r = rig_create(1);
    uint64_t id = OTHER(&r, .acked_below = READ_SPECULATIVE, READ(get(&r, 5)));
    assert_int_equal(status_of(r.k, id), ERR_DELEGATED);
    assert_int_equal(client_counter(r.k, "delegation_recalls"), 0);
    cluster_destroy(r.c);
}

TEST(a_write_across_groups_recalls_and_holds_no_lock_while_it_waits)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    struct kv_write both[] = {put(&r, 5, "x"), {KV_PUT, multi_key(r.c, low, "a")}};
    r.k = connect_to(r.c, 2);
    assert_int_equal(status_of(r.k, OTHER(&r, .writes = both, .n_writes = 2)), ERR_DELEGATED);
    assert_int_equal(multi_prepared(r.c, 1) + multi_prepared(r.c, 2), 0);
    assert_int_equal(hear_recall(&r), 5);
    holder_does(&r, give_back(r.a, r.shard, r.epoch));
    assert_int_equal(status_of(r.k, OTHER(&r, .writes = both, .n_writes = 2)), 0);
    cluster_destroy(r.c);
}

/* --- TAKE ------------------------------------------------------------------------------------- */

TEST(a_take_waits_until_another_mount_has_dropped_what_it_caches)
{
    struct rig r = rig_create(1);
    struct test_mount reader = mount_join(r.k, 0, r.other);
    struct bytes names = unit_key(r.a, 1, 'E', 6);
    assert_true(mount_reads(&reader, names, NULL));
    mount_listen(&reader, LISTEN_LEASE);
    uint64_t id = HOLDER(&r, WRITE(take(r.a, 1, CLAIM(IDS(6)))));
    assert_true(bytes_eq(mount_hear(&reader).keys[0].key, names));
    cluster_run(r.c, 5);
    assert_false(client_has(r.holder.k, id));
    mount_listen(&reader, LISTEN_LEASE);
    assert_int_equal(status_of(r.holder.k, id), 0);
    cluster_destroy(r.c);
}

TEST(a_take_that_fails_recalls_nothing_and_names_the_group)
{
    struct rig r = rig_create(1);
    uint64_t id = OTHER(&r, WRITE(take(r.a, 1, CLAIM(IDS(5)))));
    assert_int_equal(client_wait(r.k, id).type, MSG_promised);
    assert_int_equal(status_of(r.k, OTHER(&r, WRITE(take(r.a, 1, CLAIM(IDS(5)))))), ERR_FAILED);
    assert_int_equal(client_counter(r.k, "delegation_recalls"), 0);
    cluster_destroy(r.c);
}

static bool drop_outcomes(void *ctx UNUSED, unsigned from UNUSED, unsigned to UNUSED,
                          const struct frame *f)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_group_command m;
    return f->type != MSG_group_command || dec_group_command(f->body, &a, &m) < 0 ||
           m.cmd != KV_CMD_OUTCOME;
}

TEST(a_take_waits_a_moment_for_a_lock_and_then_fails)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    struct kv_write both[] = {put(&r, 6, "x"), {KV_PUT, multi_key(r.c, low, "a")}};
    assert_int_not_equal(multi_leader(r.c, 1), multi_leader(r.c, 2));
    r.k = connect_to(r.c, 2);
    r.c->watch = drop_outcomes;
    assert_int_equal(status_of(r.k, OTHER(&r, .writes = both, .n_writes = 2)), 0);
    uint64_t id = HOLDER(&r, WRITE(take(r.a, r.shard, CLAIM(IDS(6)))));
    cluster_run(r.c, 5);
    assert_false(client_has(r.holder.k, id));
    assert_int_equal(status_of(r.holder.k, id), ERR_FAILED);
    cluster_destroy(r.c);
}

TEST(a_read_only_client_and_a_guest_may_not_take)
{
    struct rig r = rig_create(1);
    r.k = client_connect(r.c, 1, ROLE_CLIENT, true);
    assert_int_equal(status_of(r.k, OTHER(&r, WRITE(take(r.a, 1, CLAIM(IDS(6)))))), ERR_DENIED);
    r.k = client_connect(r.c, 1, ROLE_GUEST, false);
    assert_int_equal(status_of(r.k, OTHER(&r, WRITE(take(r.a, 1, CLAIM(IDS(6)))))), ERR_DENIED);
    cluster_destroy(r.c);
}

/* --- holders that do not return it ------------------------------------------------------------ */

TEST(a_clean_delegation_is_revoked_when_the_lease_has_ended_and_the_holder_hears_of_it)
{
    struct rig r = rig_create(3);
    holder_does(&r, clean(r.a, 1, r.epoch));
    uint64_t lease_end = r.c->now + LEASE;
    mount_listen(&r.holder, LISTEN_LEASE);
    assert_true(gets_through(&r, 3 * LEASE));
    assert_true(r.c->now >= lease_end);
    assert_int_equal(hear_recall(&r), 5);
    assert_int_equal(send_batch(&r, "late"), ERR_FAILED);
    assert_int_equal(listed(&r).n_losses, 0);
    cluster_destroy(r.c);
}

TEST(a_new_leader_waits_for_the_lease_that_the_old_one_gave)
{
    struct rig r = rig_create(3);
    holder_does(&r, clean(r.a, 1, r.epoch));
    cluster_kill(r.c, cluster_leader(r.c));
    r.k = connect_to(r.c, 0);
    assert_false(gets_through(&r, LEASE / 2));
    assert_true(gets_through(&r, 3 * LEASE));
    cluster_destroy(r.c);
}

TEST(a_holder_that_pauses_for_20_seconds_loses_nothing)
{
    struct rig r = rig_create(1);
    assert_false(gets_through(&r, 20 * SECOND));
    const struct msg_delegation_list_reply m = listed(&r);
    assert_int_equal(m.n_holders, 1);
    assert_int_equal(m.holders[0].client, r.holder.client);
    assert_int_equal(m.holders[0].dirty, 1);
    assert_true(m.holders[0].waited_ms >= 19000);
    assert_int_equal(send_batch(&r, "kept"), 0);
    cluster_destroy(r.c);
}

TEST(a_recall_that_is_unmet_for_30_seconds_ends_the_session_from_any_group)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    assert_false(gets_through(&r, 29 * SECOND));
    assert_true(gets_through(&r, 6 * SECOND));
    assert_int_equal(send_batch(&r, "late"), ERR_NO_SESSION);
    const struct msg_delegation_list_reply m = listed(&r);
    assert_int_equal(m.n_losses, 1);
    assert_int_equal(m.losses[0].client, r.holder.client);
    assert_true(m.losses[0].name.n > 0);
    const struct kv *first = node_group(r.c->nodes[0].node, 0)->kv;
    assert_non_null(session_events_find(kv_timed_out(first), r.holder.client));
    cluster_destroy(r.c);
}

TEST(the_delegation_of_an_evicted_session_is_revoked_when_its_lease_has_ended)
{
    struct rig r = rig_create(1);
    cluster_run(r.c, 2 * LEASE);
    uint64_t lease_end = r.c->now + LEASE;
    mount_listen(&r.holder, LISTEN_LEASE);
    (void)mount_hear(&r.holder);
    assert_int_equal(multi_close(r.c, r.holder.client), 0);
    EVENTUALLY(r.c, !is_held(&r));
    assert_true(r.c->now >= lease_end);
    assert_true(cluster_logged(r.c, 1, "delegation-revoked"));
    cluster_destroy(r.c);
}

TEST(a_follower_that_got_a_snapshot_knows_the_delegation)
{
    static const uint8_t block[KIB(64)];
    const struct cluster_options o = {.n = 3, .flush_log_bytes = 200000, .segment_bytes = 262144};
    struct rig r = rig_on(cluster_create(&o), 0, 1);
    unsigned away = cluster_leader(r.c) % 3 + 1;
    cluster_kill(r.c, away);
    for (unsigned i = 0; i < 256; i++) { /* twice what the leader's log keeps */
        struct kv_write w = {KV_PUT, get(&r, 6).key, .value = bytes_of(block, sizeof(block))};
        assert_int_equal(status_of(r.k, OTHER(&r, WRITE(w))), 0);
    }
    cluster_start(r.c, away);
    EVENTUALLY(r.c, cluster_logged(r.c, away, "snapshot-installed"));
    const struct kv *kv = node_group(r.c->nodes[away - 1].node, 0)->kv;
    assert_int_equal(kv_delegation_find(kv_delegations(kv), 1, r.holder.client)->epoch, r.epoch);
    cluster_destroy(r.c);
}

/* --- holders that wait for the cluster -------------------------------------------------------- */

/* The status of the answer. */
static unsigned say_held_up(struct rig *r, struct test_client *k, uint64_t client, unsigned awaited)
{
    const struct msg_held_up m = {
        .client = client, .shard = (uint16_t)r->shard, ONE(shard_id, awaited, {(uint16_t)awaited})};
    return status_of(k, CLIENT_ASK(k, held_up, &m));
}

/* As gets_through, for twice the time of a recall, while k says that this session is held up. */
static bool gets_past_held_up(struct rig *r, struct test_client *k, uint64_t client)
{
    for (unsigned ms = 0; ms < 2 * DELEGATION_RECALL_MS; ms += DELEGATION_HELD_UP_MS) {
        if (gets_through(r, DELEGATION_HELD_UP_MS / TICK_MS))
            return true;
        (void)say_held_up(r, k, client, 0);
    }
    return false;
}

static struct msg_held_up_list_reply listed_as_held_up(struct rig *r)
{
    struct msg_held_up_list_reply m;
    struct frame f =
        client_wait(r->k, CLIENT_ASK(r->k, held_up_list, &(struct msg_held_up_list){0}));
    T_OK(dec_held_up_list_reply(f.body, r->a, &m));
    return m;
}

TEST(a_holder_keeps_its_session_for_as_long_as_it_is_held_up)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    assert_false(gets_past_held_up(&r, r.holder.k, r.holder.client));
    assert_true(listed(&r).holders[0].waited_ms >= 2 * DELEGATION_RECALL_MS - 1000);
    assert_int_equal(send_batch(&r, "kept"), 0);
    cluster_destroy(r.c);
}

TEST(a_holder_has_30_seconds_from_its_last_held_up)
{
    struct rig r = rig_create(1);
    assert_false(gets_through(&r, 20 * SECOND));
    assert_int_equal(say_held_up(&r, r.holder.k, r.holder.client, 0), 0);
    assert_false(gets_through(&r, 29 * SECOND));
    assert_true(gets_through(&r, 6 * SECOND));
    cluster_destroy(r.c);
}

TEST(a_held_up_of_another_session_does_not_help_the_holder)
{
    struct rig r = rig_create(1);
    assert_true(gets_past_held_up(&r, r.k, r.other));
    cluster_destroy(r.c);
}

TEST(a_read_only_client_and_a_guest_cannot_say_that_a_holder_is_held_up)
{
    struct rig r = rig_create(1);
    struct test_client *reader = client_connect(r.c, 1, ROLE_CLIENT, true);
    struct test_client *guest = client_connect(r.c, 1, ROLE_GUEST, false);
    assert_int_equal(say_held_up(&r, reader, r.holder.client, 0), ERR_DENIED);
    assert_int_equal(say_held_up(&r, guest, r.holder.client, 0), ERR_DENIED);
    assert_int_equal(listed_as_held_up(&r).n_all, 0);
    assert_true(gets_past_held_up(&r, reader, r.holder.client));
    cluster_destroy(r.c);
}

TEST(a_held_up_is_sent_on_to_the_leader_and_may_name_any_shard)
{
    struct rig r = rig_create(3);
    struct test_client *follower =
        client_connect(r.c, cluster_leader(r.c) % 3 + 1, ROLE_CLIENT, false);
    assert_int_equal(say_held_up(&r, follower, r.holder.client, 0), ERR_NOT_LEADER);
    assert_int_equal(say_held_up(&r, r.holder.k, r.holder.client, UINT16_MAX), 0);
    r.shard = UINT16_MAX;
    assert_int_equal(say_held_up(&r, r.holder.k, r.holder.client, 0), ERR_INVALID);
    cluster_destroy(r.c);
}

TEST(the_group_that_a_holder_waits_for_is_listed_until_it_stops_saying_so)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    assert_int_equal(say_held_up(&r, r.holder.k, r.holder.client, low), 0);
    const struct msg_held_up_list_reply m = listed_as_held_up(&r);
    assert_int_equal(m.n_all, 1);
    assert_int_equal(m.all[0].client, r.holder.client);
    assert_int_equal(m.all[0].gid, multi_owner(r.c, low));
    cluster_run(r.c, 3 * DELEGATION_HELD_UP_MS / TICK_MS);
    assert_int_equal(listed_as_held_up(&r).n_all, 0);
    cluster_destroy(r.c);
}

TEST(a_shard_move_waits_for_a_holder_that_is_held_up)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    multi_change(r.c, CONFIG_MOVE, r.shard, "2");
    assert_false(gets_past_held_up(&r, r.holder.k, r.holder.client));
    assert_int_equal(send_batch(&r, "kept"), 0);
    holder_does(&r, give_back(r.a, r.shard, r.epoch));
    EVENTUALLY(r.c, multi_settled(r.c));
    cluster_destroy(r.c);
}

/* --- moves and space -------------------------------------------------------------------------- */

TEST(a_shard_moves_only_after_its_delegation_was_recalled_and_returned)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    multi_change(r.c, CONFIG_MOVE, r.shard, "2");
    assert_int_equal(hear_recall(&r), DELEGATION_NO_ID);
    cluster_run(r.c, 3 * SECOND);
    assert_int_equal(multi_state(r.c, 1, r.shard), SHARD_MOVING);
    assert_int_equal(send_batch(&r, "x"), 0);
    holder_does(&r, give_back(r.a, r.shard, r.epoch));
    EVENTUALLY(r.c, multi_settled(r.c));
    assert_int_equal(multi_owner(r.c, r.shard), 2);
    cluster_destroy(r.c);
}

static uint64_t free_bytes;

static int tell_free_bytes(struct disk *d UNUSED, const char *path UNUSED, uint64_t *ret)
{
    *ret = free_bytes;
    return 0;
}

/* Less than the reserve is free on all nodes: enough for a flush, and a little more. */
static void fill_disks(struct cluster *c)
{
    free_bytes = c->nodes[0].node->config.flush_log_bytes + 300000;
    for (unsigned i = 0; i < c->n; i++)
        c->nodes[i].disk_ops.free_bytes = tell_free_bytes;
    cluster_run(c, 5 * HOUSE_TICKS);
}

static struct rig rig_without_space(void)
{
    struct rig r = rig_create(1);
    fill_disks(r.c);
    return r;
}

TEST(a_batch_gets_into_the_reserve_of_a_full_disk_and_a_take_fails)
{
    struct rig r = rig_without_space();
    g_autofree char *large = g_strnfill(60000, 'x');
    assert_int_equal(status_of(r.k, OTHER(&r, WRITE(put(&r, 6, large)))), ERR_NO_SPACE);
    assert_int_equal(send_batch(&r, large), 0);
    assert_int_equal(status_of(r.holder.k, HOLDER(&r, WRITE(take(r.a, 1, NO_CLAIM)))), ERR_FAILED);
    holder_does(&r, give_back(r.a, 1, r.epoch));
    cluster_destroy(r.c);
}

TEST(the_part_of_a_batch_in_a_group_without_a_delegation_gets_into_the_reserve_too)
{
    unsigned low;
    struct rig r = rig_of_groups(&low);
    g_autofree char *large = g_strnfill(60000, 'x');
    struct kv_write both[] = {put(&r, 6, large), {KV_PUT, multi_key(r.c, low, "a")}};
    fill_disks(r.c);
    r.k = connect_to(r.c, 2);
    assert_int_equal(status_of(r.k, OTHER(&r, .writes = both, .n_writes = 2)), ERR_NO_SPACE);
    uint64_t id = OTHER(&r, COMPARE(delegated(r.a, low, 0)), .writes = both, .n_writes = 2);
    assert_int_equal(status_of(r.k, id), 0);
    cluster_destroy(r.c);
}

TEST(a_full_disk_recalls_delegations_and_revokes_none)
{
    struct rig r = rig_without_space();
    holder_does(&r, clean(r.a, 1, r.epoch));
    assert_int_equal(hear_recall(&r), DELEGATION_NO_ID);
    for (unsigned i = 0; i < 8; i++) {
        keep_alive(&r, r.holder.client);
        cluster_run(r.c, 5 * SECOND);
    }
    assert_true(is_held(&r));
    cluster_destroy(r.c);
}

T_MAIN()
