/* SPDX-License-Identifier: Apache-2.0 */
/* The keys of a range without their values, on the real disk. */
#include "tests/lib/t.h"

#include <stdio.h>
#include "cluster/store/state/rocks.h"
#include "tests/unit/store/state/disk_store.h"

#define KEYS 900 /* more than are listed at once */

static struct bytes key_of(char text[8], unsigned i)
{
    return bytes_of(text, (size_t)snprintf(text, 8, "%04u", i));
}

static void write_one(struct store *s, unsigned i, size_t size)
{
    static const char value[2 * ROCKS_BLOB_MIN];
    char text[8];
    const struct store_write w = {size > 0 ? STORE_PUT : STORE_DELETE, key_of(text, i),
                                  bytes_of(value, size)};
    T_OK(s->ops->write(s, &w, 1));
}

/* sizes: of the values; 0: no key. */
static void check_range(struct store *s, const size_t *sizes, unsigned lo, unsigned hi)
{
    char from[8], to[8], want[8];
    struct bytes key, value;
    struct store_iter *it = store_names_open(s, key_of(from, lo), key_of(to, hi));
    for (unsigned i = lo; i < hi; i++) {
        if (sizes[i] == 0)
            continue;
        assert_true(s->ops->iter_next(it, &key, &value));
        assert_true(bytes_eq(key, key_of(want, i)));
        assert_int_equal(value.n, sizes[i]);
    }
    assert_false(s->ops->iter_next(it, &key, &value));
    assert_false(s->ops->iter_next(it, &key, &value)); /* and stays at the end */
    T_OK(s->ops->iter_close(it));
}

/* Values small and large, written again, deleted, in memory and in files. */
TEST(names_are_the_keys_that_are_there_with_the_lengths_of_their_values)
{
    struct store *s = open_store(t_path(t_tmpdir(), "store"));
    struct rng rng = t_rng();
    size_t sizes[KEYS] = {0};
    for (unsigned round = 0; round < 12; round++) {
        bool fills = round % 3 == 0;
        for (unsigned k = 0; k < (fills ? 2000 : 500); k++) {
            unsigned i = (unsigned)rng_below(&rng, KEYS);
            bool there = fills || rng_below(&rng, 4) == 0;
            size_t size = rng_below(&rng, 4) == 0 ? 10 : ROCKS_BLOB_MIN + rng_below(&rng, 100);
            sizes[i] = there ? size : 0;
            write_one(s, i, sizes[i]);
        }
        if (rng_below(&rng, 3) > 0)
            T_OK(flush(s));
        check_range(s, sizes, 0, KEYS);
        for (unsigned k = 0; k < 20; k++) {
            unsigned lo = (unsigned)rng_below(&rng, KEYS);
            check_range(s, sizes, lo, lo + (unsigned)rng_below(&rng, KEYS - lo));
        }
    }
    s->ops->close(s);
}

TEST(names_cost_no_reading_of_the_values)
{
    const char *dir = t_path(t_tmpdir(), "store");
    struct store *s = open_store(dir);
    size_t sizes[KEYS];
    for (unsigned i = 0; i < KEYS; i++) {
        sizes[i] = ROCKS_BLOB_MIN;
        write_one(s, i, sizes[i]);
    }
    T_OK(flush(s));
    s->ops->close(s);
    s = open_store(dir);
    uint64_t before = bytes_read();
    check_range(s, sizes, 0, KEYS);
    uint64_t n = bytes_read() - before;
    print_message("%llu KiB read for %u values of 16 KiB\n", (unsigned long long)n / 1024, KEYS);
    assert_true(n < KEYS * ROCKS_BLOB_MIN / 20);
    s->ops->close(s);
}

TEST(the_length_of_one_value_costs_no_reading_of_it)
{
    const char *dir = t_path(t_tmpdir(), "store");
    static const char value[MIB(1)];
    const struct store_write w = {STORE_PUT, bytes_str("a"), bytes_of(value, sizeof(value))};
    struct store *s = open_store(dir);
    struct bytes key;
    struct bytes found;
    T_OK(s->ops->write(s, &w, 1));
    T_OK(flush(s));
    s->ops->close(s);
    s = open_store(dir);
    uint64_t before = bytes_read();
    struct store_iter *it = store_names_open(s, w.key, bytes_of("a", 2));
    assert_true(s->ops->iter_next(it, &key, &found));
    assert_int_equal(found.n, sizeof(value));
    assert_false(s->ops->iter_next(it, &key, &found));
    T_OK(s->ops->iter_close(it));
    assert_true(bytes_read() - before < sizeof(value) / 4);
    s->ops->close(s);
}

T_MAIN()
