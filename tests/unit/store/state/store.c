/* SPDX-License-Identifier: Apache-2.0 */
/* What both state stores promise: the same tests over RocksDB in a directory and over memory. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/base/buf.h"
#include "tests/lib/store_mem.h"

struct world {
    const char *name;
    struct store_mem_disk *disk; /* NULL: RocksDB */
    struct store_maker *maker;
    const char *dir;
    struct arena a;
};

static int setup_rocks(void **state)
{
    struct world *w = g_new0(struct world, 1);
    w->maker = store_rocks_maker_create();
    w->dir = t_tmpdir();
    *state = w;
    return 0;
}

static int setup_mem(void **state)
{
    struct world *w = g_new0(struct world, 1);
    w->disk = store_mem_disk_create();
    w->maker = store_mem_maker_create(w->disk);
    w->dir = "mem";
    *state = w;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    store_maker_destroy(w->maker);
    store_mem_disk_destroy(w->disk);
    arena_finish(&w->a);
    g_free(w);
    return 0;
}

static struct store *open_at(struct world *w, const char *name)
{
    struct store *s = NULL;
    struct errmsg msg = {""};
    T_OK_MSG(w->maker->open(w->maker, t_path(w->dir, name), &s, &msg), &msg);
    return s;
}

static struct bytes str(const char *s)
{
    return bytes_str(s);
}

static void put(struct store *s, const char *key, const char *value)
{
    const struct store_write w = {STORE_PUT, str(key), str(value)};
    T_OK(s->ops->write(s, &w, 1));
}

static void on_done(void *arg, int err)
{
    *(int *)arg = err;
}

static void flush(struct store *s)
{
    int result = 1;
    s->ops->flush(s, on_done, &result);
    assert_int_equal(result, 0);
}

/* "key=value key=value ..." of a range. */
static const char *range(struct world *w, struct store *s, struct store_view *v, const char *lo,
                         const char *hi)
{
    GString *out = g_string_new(NULL);
    struct bytes key, value;
    struct store_iter *it = s->ops->iter_open(s, v, str(lo), str(hi));
    while (s->ops->iter_next(it, &key, &value))
        g_string_append_printf(out, "%s%.*s=%.*s", out->len > 0 ? " " : "", (int)key.n, key.p,
                               (int)value.n, value.p);
    assert_false(s->ops->iter_next(it, &key, &value)); /* and stays at the end */
    T_OK(s->ops->iter_close(it));
    const char *text = arena_strdup(&w->a, out->str);
    g_string_free(out, TRUE);
    return text;
}

TEST(what_was_put_is_got)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    struct bytes v = BYTES_NONE;
    T_ERR(ERR_NOT_FOUND, s->ops->get(s, NULL, str("k"), &w->a, &v));
    put(s, "k", "one");
    put(s, "k", "two");
    put(s, "", "");
    T_OK(s->ops->get(s, NULL, str("k"), &w->a, &v));
    assert_true(bytes_eq(v, str("two")));
    T_OK(s->ops->get(s, NULL, str(""), &w->a, &v));
    assert_int_equal(v.n, 0);
    s->ops->close(s);
}

TEST(keys_are_in_the_order_of_their_bytes)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    put(s, "b", "3");
    put(s, "a", "1");
    put(s, "aa", "2");
    put(s, "\xff", "5");
    put(s, "c", "4");
    assert_string_equal(range(w, s, NULL, "", ""), "a=1 aa=2 b=3 c=4 \xff=5");
    assert_string_equal(range(w, s, NULL, "aa", "c"), "aa=2 b=3");
    assert_string_equal(range(w, s, NULL, "ab", "b"), "");
    assert_string_equal(range(w, s, NULL, "b", ""), "b=3 c=4 \xff=5");
    s->ops->close(s);
}

TEST(a_batch_is_applied_in_order_and_at_once)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    put(s, "a", "1");
    put(s, "b", "1");
    put(s, "d", "1");
    const struct store_write batch[] = {
        {STORE_DELETE, str("a"), BYTES_NONE},      {STORE_DELETE, str("b"), BYTES_NONE},
        {STORE_PUT, str("b"), str("2")},           {STORE_DELETE, str("d"), BYTES_NONE},
        {STORE_DELETE, str("absent"), BYTES_NONE}, {STORE_PUT, str("e"), str("2")},
    };
    T_OK(s->ops->write(s, batch, ARRAY_LEN(batch)));
    assert_string_equal(range(w, s, NULL, "", ""), "b=2 e=2");
    s->ops->close(s);
}

TEST(a_view_and_an_iterator_stay_as_they_were)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    struct bytes key, value, v;
    put(s, "a", "1");
    put(s, "b", "1");
    struct store_view *view = s->ops->view_open(s);
    struct store_iter *it = s->ops->iter_open(s, NULL, BYTES_NONE, BYTES_NONE);
    put(s, "a", "2");
    put(s, "c", "2");
    assert_true(s->ops->iter_next(it, &key, &value));
    assert_true(bytes_eq(value, str("1")));
    assert_true(s->ops->iter_next(it, &key, &value));
    assert_false(s->ops->iter_next(it, &key, &value));
    T_OK(s->ops->iter_close(it));
    T_OK(s->ops->get(s, view, str("a"), &w->a, &v));
    assert_true(bytes_eq(v, str("1")));
    assert_string_equal(range(w, s, view, "", ""), "a=1 b=1");
    assert_string_equal(range(w, s, NULL, "", ""), "a=2 b=1 c=2");
    s->ops->view_close(s, view);
    s->ops->close(s);
}

TEST(what_was_flushed_is_there_after_opening_again)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    put(s, "a", "1");
    flush(s);
    s->ops->close(s);
    s = open_at(w, "a");
    assert_string_equal(range(w, s, NULL, "", ""), "a=1");
    s->ops->close(s);
}

TEST(large_values_come_back_whole)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    struct buf *b = buf_alloc(MIB(1));
    struct rng r = t_rng();
    for (size_t i = 0; i < b->len; i++)
        b->data[i] = (uint8_t)rng_next(&r);
    const struct store_write put_it = {STORE_PUT, str("big"), buf_bytes(b)};
    T_OK(s->ops->write(s, &put_it, 1));
    flush(s);
    s->ops->close(s);
    s = open_at(w, "a");
    struct bytes v = BYTES_NONE;
    T_OK(s->ops->get(s, NULL, str("big"), &w->a, &v));
    assert_true(bytes_eq(v, buf_bytes(b)));
    assert_true(s->ops->approximate_bytes(s) >= MIB(1));
    s->ops->close(s);
    buf_unref(b);
}

/* One in five is a value for a blob file. */
TEST(it_is_known_about_which_part_of_a_range_lies_before_a_key)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    static uint8_t value[40000];
    char key[10];
    for (unsigned i = 0; i < 5000; i++) {
        snprintf(key, sizeof(key), "k%05u", i);
        const struct store_write put_it = {STORE_PUT, str(key),
                                           bytes_of(value, i % 5 ? 10 : sizeof(value))};
        T_OK(s->ops->write(s, &put_it, 1));
    }
    flush(s);
    uint64_t all = s->ops->approximate_range(s, str("k"), str("l"));
    assert_true(all > 0);
    for (unsigned i = 0; i <= 5000; i += 1000) {
        snprintf(key, sizeof(key), "k%05u", i);
        uint64_t before = s->ops->approximate_range(s, str("k"), str(key));
        assert_in_range(before * 100 / all, i / 50 > 10 ? i / 50 - 10 : 0, i / 50 + 10);
    }
    assert_int_equal(s->ops->approximate_range(s, str("l"), str("m")), 0);
    s->ops->close(s);
}

TEST(a_checkpoint_is_the_state_of_its_time)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    struct errmsg msg = {""};
    put(s, "a", "1");
    T_OK_MSG(s->ops->checkpoint(s, t_path(w->dir, "cp"), &msg), &msg);
    put(s, "a", "2");
    flush(s);
    s->ops->close(s);
    s = open_at(w, "cp");
    assert_string_equal(range(w, s, NULL, "", ""), "a=1");
    s->ops->close(s);
    s = open_at(w, "a");
    assert_string_equal(range(w, s, NULL, "", ""), "a=2");
    s->ops->close(s);
}

TEST(replace_puts_one_store_in_the_place_of_another)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    put(s, "a", "old");
    flush(s);
    s->ops->close(s);
    s = open_at(w, "b");
    put(s, "a", "new");
    flush(s);
    s->ops->close(s);
    T_OK(w->maker->replace(w->maker, t_path(w->dir, "b"), t_path(w->dir, "a")));
    s = open_at(w, "a");
    assert_string_equal(range(w, s, NULL, "", ""), "a=new");
    s->ops->close(s);
    s = open_at(w, "b");
    assert_string_equal(range(w, s, NULL, "", ""), "a=old");
    s->ops->close(s);
    T_ERR(ERR_NOT_FOUND, w->maker->replace(w->maker, t_path(w->dir, "d"), t_path(w->dir, "a")));
    /* Also where there was none. */
    T_OK(w->maker->replace(w->maker, t_path(w->dir, "a"), t_path(w->dir, "c")));
    s = open_at(w, "c");
    assert_string_equal(range(w, s, NULL, "", ""), "a=new");
    s->ops->close(s);
}

TEST(destroy_leaves_nothing_and_may_be_repeated)
{
    struct world *w = *state;
    struct store *s = open_at(w, "a");
    put(s, "a", "1");
    flush(s);
    s->ops->close(s);
    T_OK(w->maker->destroy(w->maker, t_path(w->dir, "a")));
    T_OK(w->maker->destroy(w->maker, t_path(w->dir, "a")));
    s = open_at(w, "a");
    assert_string_equal(range(w, s, NULL, "", ""), "");
    s->ops->close(s);
}

/* --- against a model -------------------------------------------------------------------------- */

/* The model: a value for each of 40 keys, "" for absent. */
static void random_batch(struct rng *rng, struct arena *a, struct store_write *w, size_t n,
                         const char **model)
{
    for (size_t i = 0; i < n; i++) {
        unsigned k = (unsigned)rng_below(rng, 40);
        const char *key = arena_printf(a, "%02u", k);
        const char *value = arena_printf(a, "%u", (unsigned)rng_below(rng, 100000));
        bool deletes = rng_below(rng, 8) < 3;
        w[i] = deletes ? (struct store_write){STORE_DELETE, str(key), BYTES_NONE}
                       : (struct store_write){STORE_PUT, str(key), str(value)};
        model[k] = deletes ? "" : value;
    }
}

static const char *model_text(struct arena *a, const char **model)
{
    const char *text = "";
    for (unsigned k = 0; k < 40; k++)
        if (model[k][0])
            text = arena_printf(a, "%s%s%02u=%s", text, text[0] ? " " : "", k, model[k]);
    return text;
}

TEST(random_batches_agree_with_a_plain_model)
{
    struct world *w = *state;
    struct rng rng = t_rng();
    const char *model[40];
    for (size_t i = 0; i < 40; i++)
        model[i] = "";
    struct store *s = open_at(w, "a");
    for (unsigned round = 0; round < 200; round++) {
        struct store_write batch[8];
        size_t n = rng_between(&rng, 1, 8);
        random_batch(&rng, &w->a, batch, n, model);
        T_OK(s->ops->write(s, batch, n));
        const char *want = model_text(&w->a, model);
        assert_string_equal(range(w, s, NULL, "", ""), want);
        if (round % 50 == 49) {
            flush(s);
            s->ops->close(s);
            s = open_at(w, "a");
            assert_string_equal(range(w, s, NULL, "", ""), want);
        }
    }
    s->ops->close(s);
}

/* --- memory only ------------------------------------------------------------------------------ */

TEST(a_crash_keeps_what_was_flushed_and_a_prefix_of_the_rest)
{
    struct world *w = *state;
    for (size_t kept = 0; kept < 5; kept++) {
        struct store *s = open_at(w, "a");
        put(s, "n", "0");
        flush(s);
        put(s, "n", "1");
        put(s, "n", "2");
        put(s, "n", "3");
        store_mem_crash(s, kept);
        s = open_at(w, "a");
        char want[20];
        snprintf(want, sizeof(want), "n=%zu", MIN(kept, (size_t)3));
        assert_string_equal(range(w, s, NULL, "", ""), want);
        s->ops->close(s);
    }
}

#define BOTH(name)                                                                                 \
    {"rocks: " #name, name, setup_rocks, teardown, NULL},                                          \
    {                                                                                              \
        "mem: " #name, name, setup_mem, teardown, NULL                                             \
    }

T_MAIN(BOTH(what_was_put_is_got), BOTH(keys_are_in_the_order_of_their_bytes),
       BOTH(a_batch_is_applied_in_order_and_at_once),
       BOTH(a_view_and_an_iterator_stay_as_they_were),
       BOTH(what_was_flushed_is_there_after_opening_again), BOTH(large_values_come_back_whole),
       BOTH(it_is_known_about_which_part_of_a_range_lies_before_a_key),
       BOTH(a_checkpoint_is_the_state_of_its_time),
       BOTH(replace_puts_one_store_in_the_place_of_another),
       BOTH(destroy_leaves_nothing_and_may_be_repeated), BOTH(random_batches_agree_with_a_plain_model),
       {"mem: a_crash_keeps_what_was_flushed_and_a_prefix_of_the_rest",
        a_crash_keeps_what_was_flushed_and_a_prefix_of_the_rest, setup_mem, teardown, NULL})
