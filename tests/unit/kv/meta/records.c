/* SPDX-License-Identifier: Apache-2.0 */
/* The named values of group 0's state machine. */
#include "tests/unit/kv/fixture.h"
#include "cluster/kv/layout.h"

static unsigned set_if(struct kvt *f, const char *name, uint64_t expect, const char *value)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_record_set m = {bytes_str(name), expect, bytes_str(value)};
    struct msg_status reply;
    enc_record_set(&e, &m);
    struct buf *b = kv_command(KV_CMD_RECORD, enc_view(&e));
    T_OK(kvt_apply(f, buf_bytes(b)));
    buf_unref(b);
    T_OK(dec_status(f->reply_body, &f->arena, &reply));
    return reply.status;
}

static unsigned set(struct kvt *f, const char *name, const char *value)
{
    return set_if(f, name, RECORD_ANY, value);
}

static const struct kv_record *find(const struct kvt *f, const char *name)
{
    return records_find(kv_record_table(f->kv), bytes_str(name));
}

static bool has_value(const struct kvt *f, const char *name, const char *value)
{
    const struct kv_record *r = find(f, name);
    return r && bytes_eq(r->value, bytes_str(value));
}

TEST(a_record_has_its_last_value_and_index_after_a_restart)
{
    struct kvt *f = kvt_create();
    assert_int_equal(set(f, "zone/1", "east"), 0);
    assert_int_equal(set(f, "zone/1", "west"), 0);
    uint64_t index = f->index;
    kvt_reopen(f);
    assert_true(has_value(f, "zone/1", "west"));
    assert_int_equal(find(f, "zone/1")->index, index);
    kvt_destroy(f);
}

TEST(an_empty_value_removes_a_record)
{
    struct kvt *f = kvt_create();
    assert_int_equal(set(f, "zone/1", "east"), 0);
    assert_int_equal(set(f, "zone/1", ""), 0);
    assert_null(find(f, "zone/1"));
    kvt_reopen(f);
    assert_null(find(f, "zone/1"));
    kvt_destroy(f);
}

TEST(a_record_that_changed_since_it_was_read_is_not_overwritten)
{
    struct kvt *f = kvt_create();
    assert_int_equal(set_if(f, "a", 0, "first"), 0);
    uint64_t first = f->index;
    assert_int_equal(set_if(f, "a", 0, "second"), ERR_FAILED);
    assert_int_equal(set_if(f, "a", first, "second"), 0);
    assert_int_equal(set_if(f, "a", first, "third"), ERR_FAILED);
    assert_true(has_value(f, "a", "second"));
    kvt_destroy(f);
}

TEST(a_repeated_command_succeeds_and_changes_nothing)
{
    struct kvt *f = kvt_create();
    assert_int_equal(set_if(f, "a", 0, "first"), 0);
    uint64_t index = f->index;
    assert_int_equal(set_if(f, "a", 0, "first"), 0);
    assert_int_equal(find(f, "a")->index, index);
    kvt_destroy(f);
}

TEST(a_prefix_finds_its_records_in_order)
{
    static const char *const names[] = {"b/2", "c", "b/1", "a", "b"};
    struct kvt *f = kvt_create();
    const struct kv_record *first = NULL;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        assert_int_equal(set(f, names[i], "x"), 0);
    assert_int_equal(records_with_prefix(kv_record_table(f->kv), bytes_str("b/"), &first), 2);
    assert_ptr_equal(first, find(f, "b/1"));
    assert_ptr_equal(first + 1, find(f, "b/2"));
    kvt_destroy(f);
}

TEST(a_full_table_takes_no_new_name_but_changes_old_ones)
{
    struct kvt *f = kvt_create();
    for (unsigned i = 0; i < RECORDS_MAX; i++) {
        char name[16];
        g_snprintf(name, sizeof(name), "%u", i);
        assert_int_equal(set(f, name, "x"), 0);
    }
    assert_int_equal(set(f, "new", "x"), ERR_TOO_BIG);
    assert_int_equal(set(f, "7", "y"), 0);
    kvt_destroy(f);
}

TEST(names_and_values_beyond_their_limits_are_refused)
{
    struct kvt *f = kvt_create();
    g_autofree char *name = g_strnfill(RECORD_NAME_MAX + 1, 'n');
    g_autofree char *value = g_strnfill(RECORD_VALUE_MAX + 1, 'v');
    assert_int_equal(set(f, "", "x"), ERR_INVALID);
    assert_int_equal(set(f, name, "x"), ERR_INVALID);
    assert_int_equal(set(f, "a", value), ERR_INVALID);
    assert_int_equal(set(f, name + 1, value + 1), 0);
    kvt_destroy(f);
}

TEST(a_damaged_row_of_a_record_is_refused)
{
    struct kvt *f = kvt_create();
    kvt_damage(f, layout_record_key(&f->arena, bytes_str("a")), "short", "records");
    kvt_destroy(f);
}

T_MAIN()
