/* SPDX-License-Identifier: Apache-2.0 */
/* Group 0's catalog of snapshots, and the command that changes it. */
#include "cluster/kv/meta/snapshot_catalog.h"
#include "tests/unit/kv/fixture.h"

static unsigned run(struct kvt *f, enum kv_command cmd, const struct enc *body)
{
    struct buf *CLEANUP(buf_unref) b = kv_command(cmd, enc_view(body));
    struct msg_status reply;
    T_OK(kvt_apply(f, buf_bytes(b)));
    T_OK(dec_status(f->reply_body, &f->arena, &reply));
    return reply.status;
}

/* name: of the record, or NULL. */
static unsigned change(struct kvt *f, enum snapshot_op op, uint64_t number, const char *name)
{
    CLEANUP(enc_finish) struct enc record = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    if (name)
        enc_snapshot_record(&record, &(struct msg_snapshot_record){number, 77, 5, SNAPSHOT_MANUAL,
                                                                   bytes_str(name)});
    enc_snapshot_change(&e, &(struct msg_snapshot_change){(uint8_t)op, number, enc_view(&record)});
    return run(f, KV_CMD_SNAPSHOT, &e);
}

static const struct snapshot_catalog *catalog(const struct kvt *f)
{
    static struct snapshot_catalog c;
    kv_snapshot_catalog(f->kv, &c);
    return &c;
}

static uint64_t add(struct kvt *f, const char *name)
{
    uint64_t number = catalog(f)->next;
    assert_int_equal(change(f, SNAPSHOT_OP_BEGIN, number, NULL), 0);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, number, name), 0);
    return number;
}

TEST(snapshots_are_listed_by_number_after_a_restart)
{
    struct kvt *f = kvt_create();
    for (unsigned i = 20; i > 0; i--)
        add(f, arena_printf(&f->arena, "s%u", i));
    assert_int_equal(change(f, SNAPSHOT_OP_REMOVE, 1, NULL), 0);
    kvt_reopen(f);
    const struct snapshot_catalog *c = catalog(f);
    assert_int_equal(c->n, 19);
    for (unsigned i = 0; i < c->n; i++)
        assert_int_equal(c->all[i].number, i + 2);
    assert_int_equal(snapshot_by_name(c, "s1")->time, 77);
    kvt_destroy(f);
}

TEST(a_number_is_gone_only_once_it_was_given_up_or_removed)
{
    struct kvt *f = kvt_create();
    assert_false(snapshot_is_gone(catalog(f), 1));
    assert_int_equal(change(f, SNAPSHOT_OP_BEGIN, 1, NULL), 0);
    assert_false(snapshot_is_gone(catalog(f), 1));
    assert_int_equal(add(f, "a"), 2);
    assert_true(snapshot_is_gone(catalog(f), 1));
    assert_false(snapshot_is_gone(catalog(f), 2));
    assert_int_equal(change(f, SNAPSHOT_OP_REMOVE, 2, NULL), 0);
    assert_true(snapshot_is_gone(catalog(f), 2));
    kvt_destroy(f);
}

TEST(a_number_that_is_gone_never_comes_back)
{
    struct kvt *f = kvt_create();
    assert_int_equal(change(f, SNAPSHOT_OP_BEGIN, 1, NULL), 0);
    assert_int_equal(change(f, SNAPSHOT_OP_SKIP, 1, NULL), 0);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, 1, "a"), ERR_STALE);
    assert_int_equal(change(f, SNAPSHOT_OP_BEGIN, 1, NULL), ERR_STALE);
    assert_int_equal(change(f, SNAPSHOT_OP_SKIP, 1000, NULL), 0);
    assert_int_equal(add(f, "a"), 1000);
    assert_int_equal(change(f, SNAPSHOT_OP_REMOVE, 1000, NULL), 0);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, 1000, "a"), ERR_STALE);
    kvt_destroy(f);
}

TEST(giving_up_an_attempt_that_has_completed_keeps_its_snapshot)
{
    struct kvt *f = kvt_create();
    uint64_t number = add(f, "a");
    assert_int_equal(change(f, SNAPSHOT_OP_SKIP, number + 1, NULL), 0);
    assert_non_null(snapshot_by_number(catalog(f), number));
    kvt_destroy(f);
}

TEST(a_name_must_be_valid_and_new)
{
    struct kvt *f = kvt_create();
    add(f, "a");
    assert_int_equal(change(f, SNAPSHOT_OP_BEGIN, 2, NULL), 0);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, 2, "a"), ERR_EXISTS);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, 2, "a/b"), ERR_INVALID);
    assert_int_equal(change(f, SNAPSHOT_OP_COMPLETE, 2, NULL), ERR_INVALID);
    assert_int_equal(catalog(f)->n, 1);
    kvt_destroy(f);
}

static void raise_level(struct kvt *f, unsigned level)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_level(&e, &(struct msg_level){level});
    struct buf *CLEANUP(buf_unref) b = kv_command(KV_CMD_LEVEL, enc_view(&e));
    T_OK(kvt_apply(f, buf_bytes(b)));
}

TEST(the_time_of_the_last_change_rises_although_the_clock_goes_back)
{
    struct kvt *f = kvt_create();
    raise_level(f, 7);
    uint64_t number = add(f, "a"), added = catalog(f)->changed;
    assert_int_equal(added, f->time);
    f->time = 0;
    assert_int_equal(change(f, SNAPSHOT_OP_REMOVE, number, NULL), 0);
    uint64_t removed = catalog(f)->changed;
    assert_true(removed > added);
    assert_int_equal(change(f, SNAPSHOT_OP_REMOVE, number, NULL), 0);
    kvt_reopen(f);
    assert_int_equal(catalog(f)->changed, removed);
    kvt_destroy(f);
}

TEST(a_log_of_level_6_does_not_store_that_time)
{
    struct kvt *f = kvt_create();
    raise_level(f, 6);
    add(f, "a");
    assert_null(records_find(kv_record_table(f->kv), bytes_str(SNAPSHOT_CHANGED_RECORD)));
    assert_int_equal(catalog(f)->changed, catalog(f)->all[0].time);
    kvt_destroy(f);
}

T_MAIN()
