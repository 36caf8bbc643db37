/* SPDX-License-Identifier: Apache-2.0 */
/* How much of the history marks hold. */
#include "tests/unit/kv/snapshot/blocks.h"

static uint64_t held_by(struct kvt *f, const uint64_t *snapshots, size_t n)
{
    struct kv_held held = {0};
    uint64_t sum = 0;

    do {
        const struct kv_held_query query = {1, snapshots, n, held.next};
        T_OK(kv_history_held(f->kv, NULL, &query, &f->arena, &held));
        sum += held.bytes;
    } while (held.next.n > 0);
    return sum;
}

TEST(what_marks_hold_is_what_dropping_them_frees)
{
    struct kvt *f = kvt_create();
    write_file(f, 'f', 0, SWEEP_VALUES + 10, bytes_str("of both"));
    write_file(f, 'g', 0, 3, filled(f, 'g', BLOCK));
    kvt_mark(f, 1);
    EXEC(f, WRITE(remove_file(f, 'g')));
    kvt_mark(f, 2);
    EXEC(f, WRITE(remove_file(f, 'f')));
    uint64_t all = kv_history_bytes(f->kv, 1), first = held_by(f, (uint64_t[]){1}, 1);
    assert_int_equal(held_by(f, (uint64_t[]){2}, 1), 0);
    assert_int_equal(held_by(f, (uint64_t[]){2, 1}, 2), all);
    assert_int_equal(first / BLOCK, 3);
    kvt_drop(f, 1);
    kvt_sweep(f, 1);
    assert_int_equal(kv_history_bytes(f->kv, 1), all - first);
    kvt_destroy(f);
}

/* One "FILE@SNAPSHOT:BLOCKS " for each sum. */
static const char *sums_of(struct kvt *f, const uint64_t *snapshots, size_t n)
{
    const struct kv_held_query query = {1, snapshots, n, .prefix = 3};
    const char *text = "";
    struct kv_held held;

    T_OK(kv_history_held(f->kv, NULL, &query, &f->arena, &held));
    for (const struct history_sum *s = held.sums; s < held.sums + held.n_sums; s++)
        text = arena_printf(&f->arena, "%s%c@%d:%d ", text, s->prefix.p[2], (int)s->snapshot,
                            (int)(s->bytes / BLOCK));
    return text;
}

TEST(an_old_value_counts_for_the_newest_named_mark_that_sees_it)
{
    struct kvt *f = kvt_create();
    write_file(f, 'f', 0, 4, filled(f, 'a', BLOCK));
    write_file(f, 'g', 0, 2, filled(f, 'a', BLOCK));
    kvt_mark(f, 1);
    write_file(f, 'f', 0, 3, filled(f, 'b', BLOCK));
    kvt_mark(f, 2);
    EXEC(f, WRITE(remove_file(f, 'f')));
    EXEC(f, WRITE(remove_file(f, 'g')));
    kvt_mark(f, 3);
    assert_string_equal(sums_of(f, (uint64_t[]){1, 2, 3}, 3), "f@1:3 f@2:4 g@2:2 ");
    assert_string_equal(sums_of(f, (uint64_t[]){1, 3}, 2), "f@1:4 g@1:2 ");
    kvt_destroy(f);
}

T_MAIN()
