/* SPDX-License-Identifier: Apache-2.0 */
/* Write delegations in the state machine (cluster/base/proto/delegation.h). */
#include "cluster/kv/delegations.h"
#include "cluster/kv/layout.h"
#include "tests/unit/kv/claim.h"
#include "tests/unit/kv/cluster.h"

/* Two sessions that listen to both groups. Group 1 owns shard 2, group 0 the others. */
struct rig {
    struct kvc *c;
    struct arena *a;
    uint64_t holder, other, seq;
};

static void listener(struct rig *r, unsigned group, uint64_t client, bool gone)
{
    struct enc e = {0};

    enc_listener(&e, &(struct msg_listener){client, gone});
    assert_int_equal(kvc_status(r->c, group, KV_CMD_LISTENER, &e), 0);
}

static uint64_t mount(struct rig *r)
{
    uint64_t client = kvc_session(r->c);

    listener(r, 0, client, false);
    listener(r, 1, client, false);
    return client;
}

static struct rig rig_create(void)
{
    struct rig r = {kvc_create(2)};

    r.a = &r.c->arena;
    kvc_own(r.c, 1, 2);
    r.holder = mount(&r);
    r.other = mount(&r);
    return r;
}

static void rig_destroy(struct rig *r)
{
    kvc_check_replica(r->c, 0);
    kvc_check_replica(r->c, 1);
    kvc_destroy(r->c);
}

#define NAMED(r, who, ...) kvc_named((r)->c, (who), ++(r)->seq, (struct msg_txn){__VA_ARGS__})
#define RUN(r, who, ...)   kvc_txn((r)->c, 0, NAMED(r, who, __VA_ARGS__))
#define INODE(r, id)       unit_key((r)->a, 1, 'I', (id))

static unsigned try_take(struct rig *r, uint64_t who, struct delegation_claim claim)
{
    return RUN(r, who, WRITE(take(r->a, 1, claim)))->status;
}

/* Of a new delegation: its epoch. */
static uint64_t takes(struct rig *r, uint64_t who, unsigned shard, struct delegation_claim claim)
{
    const struct msg_txn_reply *reply =
        kvc_txn(r->c, shard == 2,
                NAMED(r, who, COMPARE(delegated(r->a, shard, 0)), WRITE(take(r->a, shard, claim))));

    assert_int_equal(reply->status, 0);
    return reply->versions[0].version;
}

static const struct kv_delegations *table(struct rig *r)
{
    return kv_delegations(r->c->g[0].kv);
}

static const struct kv_delegation *held(struct rig *r)
{
    return kv_delegation_find(table(r), 1, r->holder);
}

static int may_read(struct rig *r, uint64_t who, struct kv_read read)
{
    return kv_may_read(r->c->g[0].kv, &(struct msg_txn){.client = who, READ(read)});
}

static unsigned revoke_for(struct rig *r, uint64_t who, uint64_t epoch, enum revoke_reason reason)
{
    struct enc e = {0};

    enc_delegation_revoke(
        &e, &(struct msg_delegation_revoke){who, 1, epoch, (uint8_t)reason, bytes_str("m")});
    return kvc_status(r->c, 0, KV_CMD_DELEGATION_REVOKE, &e);
}

static void close_session(struct rig *r, uint64_t who)
{
    struct enc e CLEANUP(enc_finish) = {0};

    enc_session_close(&e, &(struct msg_session_close){who});
    kvc_entry(r->c, 0, KV_CMD_SESSION_CLOSE, enc_view(&e));
}

/* --- exclusion -------------------------------------------------------------------------------- */

TEST(another_client_can_neither_compare_nor_read_nor_write_a_covered_key)
{
    struct rig r = rig_create();
    takes(&r, r.holder, 1, CLAIM(IDS(5)));
    assert_int_equal(may_read(&r, r.other, get(INODE(&r, 5))), -ERR_BUSY);
    assert_int_equal(may_read(&r, 0, get(INODE(&r, 5))), -ERR_BUSY);
    assert_int_equal(RUN(&r, r.other, READ(get(INODE(&r, 5))))->status, ERR_BUSY);
    assert_int_equal(RUN(&r, r.other, WRITE(put(INODE(&r, 5), "x")))->status, ERR_BUSY);
    assert_int_equal(RUN(&r, r.other, COMPARE(absent(INODE(&r, 5))), WRITE(del(A)))->status,
                     ERR_BUSY);
    assert_int_equal(RUN(&r, r.other, WRITE(del_range(SHARD("\1"), SHARD("\2"), 9)))->status,
                     ERR_BUSY);
    rig_destroy(&r);
}

TEST(the_holder_uses_covered_keys_and_others_use_the_rest)
{
    struct rig r = rig_create();
    takes(&r, r.holder, 1, CLAIM(IDS(5), .first = 100, .end = 200));
    assert_int_equal(RUN(&r, r.holder, WRITE(put(INODE(&r, 5), "x")))->status, 0);
    T_OK(may_read(&r, r.holder, get(INODE(&r, 199))));
    assert_int_equal(may_read(&r, r.other, get(INODE(&r, 199))), -ERR_BUSY);
    T_OK(may_read(&r, r.other, get(INODE(&r, 200))));
    T_OK(may_read(&r, r.other, get(unit_key(r.a, 1, 'L', 5))));
    T_OK(may_read(&r, r.other, get(unit_key(r.a, 3, 'I', 5))));
    T_OK(may_read(&r, r.other, scan(INODE(&r, 6), INODE(&r, 100), 0)));
    rig_destroy(&r);
}

/* The bytes that decide, in every length around that of a unit. */
static struct bytes key_drawn(struct rng *rng, struct arena *a)
{
    uint8_t *p = arena_zalloc(a, DELEGATION_KEY + 1);

    delegation_key(p, 1, (uint8_t)"DEFIJ"[rng_below(rng, 5)], rng_below(rng, 8));
    p[DELEGATION_KEY] = (uint8_t)rng_below(rng, 2);
    return bytes_of(p, rng_below(rng, 3) ? rng_between(rng, 10, 12) : rng_between(rng, 2, 4));
}

static bool has_unit_in(struct arena *a, char tag, uint64_t id, struct bytes lo, struct bytes hi)
{
    struct bytes first = unit_key(a, 1, tag, id), end = unit_key(a, 1, tag, id + 1);

    return bytes_cmp(lo, end) < 0 && bytes_cmp(first, hi) < 0;
}

TEST(a_range_meets_a_claim_exactly_if_it_overlaps_one_of_its_units)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct rng rng = t_rng();
    for (unsigned i = 0; i < 20000; i++) {
        uint64_t id = rng_below(&rng, 8), first = rng_below(&rng, 8), met;
        const struct delegation_claim claim =
            CLAIM(IDS(id), .first = first, .end = first + rng_below(&rng, 3));
        struct bytes lo = key_drawn(&rng, &a);
        struct bytes hi = rng_below(&rng, 8) ? key_drawn(&rng, &a) : SHARD("\2");
        bool overlaps = false;
        for (uint64_t k = 0; k < 10; k++)
            if (k == id || (k >= claim.first && k < claim.end))
                overlaps |= has_unit_in(&a, 'I', k, lo, hi) || has_unit_in(&a, 'E', k, lo, hi);
        if (bytes_cmp(lo, hi) < 0)
            assert_int_equal(delegation_claim_covers(&claim, lo, hi, &met), overlaps);
        arena_reset(&a);
    }
}

TEST(a_prepare_and_a_decide_of_another_client_are_kept_out)
{
    struct rig r = rig_create();
    const struct txid id = {0, r.c->g[0].term, 1}, second = {0, r.c->g[0].term, 2};
    struct bytes far = unit_key(r.a, 2, 'I', 5);
    takes(&r, r.holder, 1, CLAIM(IDS(5)));
    takes(&r, r.holder, 2, CLAIM(IDS(5)));
    struct msg_txn *t = NAMED(&r, r.other, WRITE(put(A, "x"), put(far, "x")));
    assert_int_equal(kvc_prepare(r.c, 1, id, kvc_part(r.c, 1, t))->status, ERR_BUSY);
    t = NAMED(&r, r.other, WRITE(put(INODE(&r, 5), "x"), put(E, "x")));
    struct msg_txn_reply *vote = kvc_prepare(r.c, 1, second, kvc_part(r.c, 1, t));
    struct msg_decided *d = kvc_decide(r.c, 0, second, t, (unsigned[]){1}, &vote, 1);
    assert_false(d->commit);
    assert_int_equal(kvc_reply(r.c, d->reply)->status, ERR_BUSY);
    rig_destroy(&r);
}

/* --- TAKE ------------------------------------------------------------------------------------- */

TEST(a_take_extends_the_delegation_and_keeps_its_epoch_across_a_restart)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(7, 5, 7), .first = 100, .end = 200));
    assert_int_equal(try_take(&r, r.holder, CLAIM(IDS(6, 5), .first = 200, .end = 300)), 0);
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(held(&r)->epoch, epoch);
        assert_true(held(&r)->dirty);
        assert_int_equal(held(&r)->claim.n_ids, 3);
        assert_int_equal(held(&r)->claim.first, 100);
        assert_int_equal(held(&r)->claim.end, 300);
        kvc_restart(r.c, 0);
    }
    rig_destroy(&r);
}

TEST(a_take_of_what_another_session_holds_fails_at_its_write)
{
    struct rig r = rig_create();
    takes(&r, r.holder, 1, CLAIM(IDS(5), .first = 100, .end = 200));
    const struct msg_txn_reply *reply =
        RUN(&r, r.other, COMPARE(delegated(r.a, 1, 0)), WRITE(take(r.a, 1, CLAIM(IDS(4, 5)))));
    assert_int_equal(reply->status, ERR_FAILED);
    assert_int_equal(reply->failed, 1);
    assert_int_equal(try_take(&r, r.other, CLAIM(IDS(199))), ERR_FAILED);
    assert_int_equal(try_take(&r, r.other, CLAIM(.first = 1, .end = 6)), ERR_FAILED);
    assert_int_equal(try_take(&r, r.other, CLAIM(.first = 199, .end = 300)), ERR_FAILED);
    assert_int_equal(try_take(&r, r.other, CLAIM(IDS(4), .first = 6, .end = 100)), 0);
    rig_destroy(&r);
}

TEST(a_take_does_not_read_what_another_session_holds)
{
    struct rig r = rig_create();
    takes(&r, r.holder, 1, CLAIM(IDS(5)));
    const struct msg_txn_reply *reply =
        RUN(&r, r.other, READ(get(INODE(&r, 5))), WRITE(take(r.a, 1, CLAIM(IDS(6)))));
    assert_int_equal(reply->status, ERR_FAILED);
    assert_int_equal(reply->n_reads, 0);
    rig_destroy(&r);
}

TEST(a_take_of_a_key_that_a_prepared_transaction_only_compared_fails_until_its_outcome)
{
    struct rig r = rig_create();
    const struct txid id = {1, 1, 1};
    const struct msg_txn *part = NAMED(&r, r.other, COMPARE(absent(INODE(&r, 5))));
    assert_int_equal(kvc_prepare(r.c, 0, id, part)->status, 0);
    assert_int_equal(try_take(&r, r.holder, CLAIM(IDS(5))), ERR_FAILED);
    assert_int_equal(try_take(&r, r.holder, CLAIM(.first = 1, .end = 9)), ERR_FAILED);
    assert_int_equal(kvc_outcome(r.c, 0, id, false, 0), 0);
    assert_int_equal(try_take(&r, r.holder, CLAIM(IDS(5))), 0);
    rig_destroy(&r);
}

TEST(a_take_fails_if_the_session_does_not_listen_or_the_leader_has_refused_it)
{
    struct rig r = rig_create();
    struct kv_write refused = take(r.a, 1, CLAIM(IDS(5)));
    refused.arg = DELEGATION_TAKE_REFUSED;
    assert_int_equal(try_take(&r, kvc_session(r.c), CLAIM(IDS(5))), ERR_FAILED);
    assert_int_equal(RUN(&r, r.holder, WRITE(refused))->status, ERR_FAILED);
    assert_int_equal(kv_delegations_count(table(&r)), 0);
    rig_destroy(&r);
}

TEST(a_take_fails_if_its_claim_does_not_fit_the_delegation)
{
    struct rig r = rig_create();
    uint64_t ids[DELEGATION_IDS_MAX];
    for (unsigned i = 0; i < DELEGATION_IDS_MAX; i++)
        ids[i] = 1000 + i;
    assert_int_equal(try_take(&r, r.holder, NO_CLAIM), ERR_FAILED);
    takes(&r, r.holder, 1, CLAIM(.ids = ids, .n_ids = ARRAY_LEN(ids), .first = 10, .end = 20));
    assert_int_equal(try_take(&r, r.holder, CLAIM(IDS(5))), ERR_FAILED);
    assert_int_equal(try_take(&r, r.holder, CLAIM(.first = 21, .end = 30)), ERR_FAILED);
    assert_int_equal(try_take(&r, r.holder, (struct delegation_claim){bytes_str("I"), IDS(1000)}),
                     ERR_FAILED);
    assert_int_equal(try_take(&r, r.holder, CLAIM(IDS(1000))), 0);
    rig_destroy(&r);
}

TEST(a_malformed_take_is_invalid)
{
    struct rig r = rig_create();
    struct kv_write good = take(r.a, 1, CLAIM(IDS(5, 6))), bad[5] = {good, good, good, good, good};
    bad[0].key = A;
    bad[1].value.n--;
    bad[2].arg = 2;
    bad[3].op = KV_RETURN + 1;
    bad[4].value = arena_copy(r.a, good.value);
    put_le64((uint8_t *)bad[4].value.p + good.value.n - 8, 5); /* the ids do not ascend */
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(RUN(&r, r.holder, WRITE(bad[i]))->status, ERR_INVALID);
    assert_int_equal(RUN(&r, r.holder, WRITE(good, del(A)))->status, ERR_INVALID);
    assert_int_equal(RUN(&r, r.holder, COMPARE(absent(A)), WRITE(good))->status, ERR_INVALID);
    assert_int_equal(RUN(&r, r.holder, READ(get(Z)), WRITE(good))->status, ERR_INVALID);
    const struct msg_txn *part = NAMED(&r, r.holder, WRITE(good));
    assert_int_equal(kvc_prepare(r.c, 0, (struct txid){1, 1, 1}, part)->status, ERR_INVALID);
    rig_destroy(&r);
}

/* --- the fence, and the end ------------------------------------------------------------------- */

TEST(a_batch_of_an_earlier_epoch_fails)
{
    struct rig r = rig_create();
    uint64_t old = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    assert_int_equal(RUN(&r, r.holder, WRITE(give_back(r.a, 1, old)))->status, 0);
    T_OK(may_read(&r, r.other, get(INODE(&r, 5))));
    uint64_t new = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    struct kv_write w = put(INODE(&r, 5), "x");
    assert_int_equal(RUN(&r, r.holder, COMPARE(delegated(r.a, 1, old)), WRITE(w))->status,
                     ERR_FAILED);
    assert_int_equal(RUN(&r, r.holder, COMPARE(delegated(r.a, 1, new)), WRITE(w))->status, 0);
    rig_destroy(&r);
}

TEST(clean_return_and_revoke_of_another_epoch_do_nothing)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    assert_int_equal(RUN(&r, r.holder, WRITE(clean(r.a, 1, epoch + 1)))->status, 0);
    assert_true(held(&r)->dirty);
    assert_int_equal(RUN(&r, r.holder, WRITE(clean(r.a, 1, epoch)))->status, 0);
    assert_int_equal(RUN(&r, r.holder, WRITE(give_back(r.a, 1, epoch + 1)))->status, 0);
    assert_int_equal(RUN(&r, r.other, WRITE(give_back(r.a, 1, epoch)))->status, 0);
    assert_int_equal(revoke_for(&r, r.holder, epoch + 1, REVOKE_CLEAN), 0);
    assert_false(held(&r)->dirty);
    rig_destroy(&r);
}

TEST(the_compare_of_a_prepared_batch_locks_nothing)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    const struct msg_txn *part = NAMED(&r, r.holder, COMPARE(delegated(r.a, 1, epoch)));
    assert_int_equal(kvc_prepare(r.c, 0, (struct txid){1, 1, 1}, part)->status, 0);
    assert_int_equal(RUN(&r, r.other, WRITE(del_range(SHARD("\1"), KEY("\1", "A"), 9)))->status, 0);
    rig_destroy(&r);
}

TEST(a_delegation_that_is_dirty_again_is_not_revoked_as_a_clean_one)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    RUN(&r, r.holder, WRITE(clean(r.a, 1, epoch)));
    assert_int_equal(try_take(&r, r.holder, NO_CLAIM), 0);
    assert_int_equal(revoke_for(&r, r.holder, epoch, REVOKE_CLEAN), ERR_FAILED);
    RUN(&r, r.holder, WRITE(clean(r.a, 1, epoch)));
    assert_int_equal(revoke_for(&r, r.holder, epoch, REVOKE_CLEAN), 0);
    assert_null(held(&r));
    assert_int_equal(table(&r)->losses.all->len, 0);
    rig_destroy(&r);
}

TEST(a_dirty_delegation_outlives_its_session_and_is_revoked_only_then_as_a_loss)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    assert_int_equal(revoke_for(&r, r.holder, epoch, REVOKE_SESSION_ENDED), ERR_FAILED);
    close_session(&r, r.holder);
    assert_non_null(held(&r));
    assert_int_equal(revoke_for(&r, r.holder, epoch, REVOKE_SESSION_ENDED), 0);
    for (unsigned i = 0; i < 3; i++) {
        const struct session_event *loss = (void *)table(&r)->losses.all->data;
        assert_null(held(&r));
        assert_int_equal(table(&r)->losses.all->len, 1);
        assert_int_equal(loss->client, r.holder);
        assert_true(bytes_eq(loss->name, bytes_str("m")));
        kvc_restart(r.c, 0);
    }
    rig_destroy(&r);
}

/* The numbers are those of stored logs, so the tests do not take them from stored_levels.h. */
static bool renews_loss_at(unsigned stored_level)
{
    struct rig r = rig_create();
    struct enc level = {0}, report = {0};
    enc_level(&level, &(struct msg_level){stored_level});
    assert_int_equal(kvc_status(r.c, 0, KV_CMD_LEVEL, &level), 0);
    enc_loss_report(&report, &(struct msg_loss_report){r.holder});
    assert_int_equal(kvc_status(r.c, 0, KV_CMD_LOSS_REPORT, &report), 0);
    uint64_t reported = session_events_find(&table(&r)->losses, r.holder)->time;
    takes(&r, r.holder, 1, CLAIM(IDS(5)));
    listener(&r, 0, r.holder, true);
    const bool is_renewed = session_events_find(&table(&r)->losses, r.holder)->time > reported;
    rig_destroy(&r);
    return is_renewed;
}

TEST(a_revocation_renews_the_loss_that_its_session_has_reported)
{
    assert_true(renews_loss_at(8));
}

TEST(a_revocation_in_a_log_of_level_7_keeps_the_first_loss)
{
    assert_false(renews_loss_at(7));
}

TEST(delegations_go_with_the_listener_and_only_the_newest_losses_are_kept)
{
    struct rig r = rig_create();
    uint64_t clients[DELEGATION_LOSSES_MAX + 1];
    for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
        clients[i] = mount(&r);
        takes(&r, clients[i], 1, CLAIM(IDS(5)));
        takes(&r, clients[i], 3, CLAIM(IDS(5)));
        listener(&r, 0, clients[i], true);
    }
    kvc_restart(r.c, 0);
    assert_int_equal(kv_delegations_count(table(&r)), 0);
    assert_int_equal(table(&r)->losses.all->len, DELEGATION_LOSSES_MAX);
    assert_int_equal(g_array_index(table(&r)->losses.all, struct session_event, 0).client,
                     clients[1]);
    rig_destroy(&r);
}

TEST(a_shard_that_moves_grants_nothing_and_closes_only_without_delegations)
{
    struct rig r = rig_create();
    uint64_t epoch = takes(&r, r.holder, 1, CLAIM(IDS(5)));
    assert_int_equal(kvc_step(r.c, 0, KV_CMD_MOVE_BEGIN, 1, 9, 1), 0);
    assert_int_equal(try_take(&r, r.other, CLAIM(IDS(6))), ERR_FAILED);
    assert_int_equal(kvc_step(r.c, 0, KV_CMD_MOVE_CLOSE, 1, 9, 1), ERR_BUSY);
    RUN(&r, r.holder, WRITE(give_back(r.a, 1, epoch)));
    assert_int_equal(kvc_step(r.c, 0, KV_CMD_MOVE_CLOSE, 1, 9, 1), 0);
    rig_destroy(&r);
}

#define RANDOM_IDS 12

/* Who holds each id of shard 1, and under which epoch; 0: nobody. */
struct owners {
    uint64_t client[RANDOM_IDS], epoch[RANDOM_IDS];
};

static uint64_t epoch_of(const struct owners *o, uint64_t client)
{
    for (unsigned id = 0; id < RANDOM_IDS; id++)
        if (o->client[id] == client)
            return o->epoch[id];
    return 0;
}

static void random_take(struct rig *r, struct owners *o, uint64_t who, struct rng *rng)
{
    uint64_t ids[] = {rng_below(rng, RANDOM_IDS), rng_below(rng, RANDOM_IDS)};
    uint64_t epoch = epoch_of(o, who);
    bool granted = true;
    const struct msg_txn_reply *reply = RUN(r, who, COMPARE(delegated(r->a, 1, epoch)),
                                            WRITE(take(r->a, 1, CLAIM(.ids = ids, .n_ids = 2))));

    for (unsigned i = 0; i < 2; i++)
        granted &= o->client[ids[i]] == 0 || o->client[ids[i]] == who;
    assert_int_equal(reply->status, granted ? 0 : ERR_FAILED);
    for (unsigned i = 0; granted && i < 2; i++) {
        o->client[ids[i]] = who;
        o->epoch[ids[i]] = epoch ? epoch : reply->versions[0].version;
    }
}

TEST(after_random_takes_returns_and_restarts_each_id_is_open_to_its_holder_alone)
{
    struct rig r = rig_create();
    struct rng rng = t_rng();
    const uint64_t clients[] = {r.holder, r.other, mount(&r)};
    struct owners o = {0};
    for (unsigned step = 0; step < 1000; step++) {
        uint64_t who = clients[rng_below(&rng, ARRAY_LEN(clients))];
        if (rng_below(&rng, 3) > 0) {
            random_take(&r, &o, who, &rng);
        } else {
            RUN(&r, who, WRITE(give_back(r.a, 1, epoch_of(&o, who))));
            for (unsigned id = 0; id < RANDOM_IDS; id++)
                o.client[id] = o.client[id] == who ? 0 : o.client[id];
        }
        if (rng_below(&rng, 100) == 0)
            kvc_restart(r.c, 0);
        for (unsigned id = 0; id < RANDOM_IDS; id++)
            assert_int_equal(may_read(&r, who, get(INODE(&r, id))),
                             o.client[id] && o.client[id] != who ? -ERR_BUSY : 0);
    }
    rig_destroy(&r);
}

TEST(a_damaged_row_of_a_delegation_is_named_at_the_start)
{
    struct kvt *f = kvt_create();
    kvt_damage(f, layout_delegation_key(&f->arena, 1, f->client), "no such claim", "delegations");
    kvt_destroy(f);
}

T_MAIN()
