/* SPDX-License-Identifier: Apache-2.0 */
/* Rows of a kept state, in pieces. */
#include "cluster/kv/nowait.h"
#include "cluster/kv/view.h"
#include "tests/lib/store_mem.h"
#include "tests/unit/kv/fixture.h"

struct rig {
    struct store_mem_disk *disk;
    struct store *store;
    struct kvt *f;
    struct store_view *view;
};

/* A, B, C and D of shard 1 and E of shard 2, as of now; B is written once more, and later again. */
static void rig_init(struct rig *r)
{
    r->disk = store_mem_disk_create();
    T_OK(store_mem_open(r->disk, "state", &r->store));
    r->f = kvt_on(r->store);
    r->f->client = kvt_session(r->f, "fixture");
    EXEC(r->f, WRITE(put(A, "a"), put(B, "b"), put(C, "")));
    EXEC(r->f, WRITE(put(D, "d"), put(E, "e")));
    EXEC(r->f, WRITE(put(B, "new")));
    T_OK(kv_settle(r->f->kv));
    r->view = r->store->ops->view_open(r->store);
    EXEC(r->f, WRITE(put(B, "later"), del(D)));
}

static void rig_finish(struct rig *r)
{
    r->store->ops->view_close(r->store, r->view);
    kvt_destroy(r->f);
    store_mem_disk_destroy(r->disk);
}

/* "key=value@version " of each row; a value that was left out is "-". */
static const char *rows(struct rig *r, const struct view_range *range, bool *ret_end)
{
    struct kv_pair *p;
    uint32_t n;
    const char *text = "";
    T_OK(view_rows(r->store, r->view, range, &r->f->arena, &p, &n, ret_end));
    for (uint32_t i = 0; i < n; i++) {
        bool there = p[i].version > range->since;
        struct bytes value = there ? p[i].value : bytes_str("-");
        assert_true(there || p[i].value.n == 0);
        text = arena_printf(&r->f->arena, "%s%c=%.*s@%u ", text, p[i].key.p[2], (int)value.n,
                            value.n > 0 ? (const char *)value.p : "", (unsigned)p[i].version);
    }
    return text;
}

TEST(a_view_shows_the_rows_of_one_shard_as_they_were)
{
    struct rig r;
    bool end;
    rig_init(&r);
    struct view_range all = {.shard = 1, .rows_max = 100, .bytes_max = 1000};
    assert_string_equal(rows(&r, &all, &end), "a=a@1 b=new@3 c=@1 d=d@2 ");
    assert_true(end);
    rig_finish(&r);
}

TEST(a_piece_goes_on_behind_the_last_key_of_the_one_before)
{
    struct rig r;
    bool end;
    rig_init(&r);
    struct view_range range = {.shard = 1, .rows_max = 2, .bytes_max = 1000};
    assert_string_equal(rows(&r, &range, &end), "a=a@1 b=new@3 ");
    assert_false(end);
    range.after = B;
    range.rows_max = 3;
    assert_string_equal(rows(&r, &range, &end), "c=@1 d=d@2 ");
    assert_true(end);
    rig_finish(&r);
}

TEST(a_piece_ends_with_the_row_that_makes_it_large_enough)
{
    struct rig r;
    bool end;
    rig_init(&r);
    struct view_range range = {.shard = 1, .rows_max = 100, .bytes_max = 1};
    assert_string_equal(rows(&r, &range, &end), "a=a@1 ");
    assert_false(end);
    rig_finish(&r);
}

TEST(values_that_the_reader_has_are_left_out)
{
    struct rig r;
    bool end;
    rig_init(&r);
    struct view_range range = {.shard = 1, .since = 1, .rows_max = 100, .bytes_max = 1000};
    assert_string_equal(rows(&r, &range, &end), "a=-@1 b=new@3 c=-@1 d=d@2 ");
    rig_finish(&r);
}

TEST(a_key_of_another_shard_is_no_place_to_go_on_from)
{
    struct rig r;
    struct kv_pair *p;
    uint32_t n;
    bool end;
    rig_init(&r);
    struct view_range range = {.shard = 1, .after = E, .rows_max = 100, .bytes_max = 1000};
    assert_int_equal(view_rows(r.store, r.view, &range, &r.f->arena, &p, &n, &end), -ERR_INVALID);
    rig_finish(&r);
}

TEST(a_view_has_the_counter_of_each_shard)
{
    struct rig r;
    struct kv_version shards[] = {{.shard = 1}, {.shard = 2}, {.shard = 3, .version = 9}};
    struct prefetch nothing_misses = {0};
    rig_init(&r);
    T_OK(kv_try_view_counters(r.f->kv, &nothing_misses, r.view, shards, ARRAY_LEN(shards)));
    assert_int_equal(shards[0].version, 3);
    assert_int_equal(shards[1].version, 1);
    assert_int_equal(shards[2].version, 0);
    rig_finish(&r);
}

T_MAIN()
