/* SPDX-License-Identifier: Apache-2.0 */
/* The order of lines, beside sort(1). */
#include "tests/lib/t.h"
#include "mr/base/order.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "mr/base/hash.h"

static struct order order_of(const char *text, char sep)
{
    struct order o;
    char *why = order_parse(text, &o);
    if (why)
        fail_msg("%s: %s", text, why);
    if (!o.sep)
        o.sep = sep;
    return o;
}

/* --- random lines and keys -------------------------------------------------------------------- */

/* What sorts and numbers go wrong on. */
static char *random_line(struct rng *r, bool for_floats)
{
    static const char *const parts[] = {
        "-",  "0",  "00", "1",  "9",  "10", "25", ".",    ".0",
        ",",  ",",  " ",  "\t", "a",  "A",  "b",  "Z",    "_",
        "\1", "\t", "+",  "5",  "-0", "~",  "ab", "\377", "123456789012345678901234567890"};
    /* With -g: few enough digits for a long double. */
    static const char *const floats[] = {
        "-",    "0",  "1",   "9",        "25",     ".",        ",", ",", " ", "\t", "+", "e1,",
        "E-2,", "e,", "inf", "Infinity", ",0x1f,", ",0x.8p3,", "K", "k", "M", "m",  "G", "a"};
    GString *s = g_string_new(NULL);
    for (uint64_t n = rng_below(r, 12); n; n--)
        g_string_append(s, for_floats ? floats[rng_below(r, ARRAY_LEN(floats))]
                                      : parts[rng_below(r, ARRAY_LEN(parts))]);
    return g_string_free(s, FALSE);
}

static void add_options(struct rng *r, GString *s)
{
    for (const char *o = "bfnr"; *o; o++)
        if (rng_below(r, 4) == 0)
            g_string_append_c(s, *o);
}

static void add_position(struct rng *r, GString *s, unsigned least)
{
    g_string_append_printf(s, "%u", 1 + (unsigned)rng_below(r, 4));
    if (rng_below(r, 3) == 0)
        g_string_append_printf(s, ".%u", least + (unsigned)rng_below(r, 4));
    add_options(r, s);
}

static char *random_keys(struct rng *r)
{
    GString *s = g_string_new("-s");
    add_options(r, s);
    for (uint64_t n = rng_below(r, 4); n; n--) {
        g_string_append(s, " -k");
        add_position(r, s, 1);
        if (rng_below(r, 4)) {
            g_string_append_c(s, ',');
            add_position(r, s, 0);
        }
    }
    return g_string_free(s, FALSE);
}

/* --- sorting ---------------------------------------------------------------------------------- */

struct item {
    const char *line;
    struct enc key;
    size_t at;
};

static int by_key(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    int c = bytes_cmp(enc_view(&x->key), enc_view(&y->key));
    return c ? c : (x->at > y->at) - (x->at < y->at);
}

static char *sorted_by_us(char **lines, size_t n, const struct order *o)
{
    struct item *x = g_new(struct item, n);
    GString *out = g_string_new(NULL);
    for (size_t i = 0; i < n; i++) {
        x[i] = (struct item){lines[i], {0}, i};
        order_add(o, bytes_str(lines[i]), &x[i].key);
    }
    qsort(x, n, sizeof *x, by_key);
    for (size_t i = 0; i < n; i++) {
        g_string_append_printf(out, "%s\n", x[i].line);
        enc_finish(&x[i].key);
    }
    g_free(x);
    return g_string_free(out, FALSE);
}

static char *sorted_by_sort(char **lines, const char *keys, char sep)
{
    char *path = g_strdup_printf("%s/lines", t_tmpdir()), *text = g_strjoinv("\n", lines), *out;
    char *command = g_strdup_printf("LC_ALL=C sort -t '%c' %s '%s'", sep, keys, path);
    char *whole = g_strconcat(text, "\n", NULL);
    int status;
    assert_true(g_file_set_contents(path, whole, -1, NULL));
    char *argv[] = {"/bin/sh", "-c", command, NULL};
    assert_true(g_spawn_sync(NULL, argv, NULL, 0, NULL, NULL, &out, NULL, &status, NULL));
    assert_int_equal(status, 0);
    g_free(path);
    g_free(text);
    g_free(whole);
    g_free(command);
    return out;
}

/* numeric: the option that stands for -n. */
static void check_random_keys(char numeric)
{
    struct rng r = t_rng();
    for (int round = 0; round < 100; round++) {
        char *lines[201] = {NULL}, *keys = random_keys(&r), sep = ",\t a"[rng_below(&r, 4)];
        struct order o = order_of(g_strdelimit(keys, "n", numeric), sep);
        for (int i = 0; i < 200; i++)
            lines[i] = random_line(&r, numeric != 'n');
        char *ours = sorted_by_us(lines, 200, &o), *want = sorted_by_sort(lines, keys, sep);
        if (strcmp(ours, want) != 0)
            fail_msg("sort -t '%c' %s:\n%s\nbut we gave\n%s", sep, keys, want, ours);
        g_free(ours);
        g_free(want);
        g_free(keys);
        for (int i = 0; i < 200; i++)
            g_free(lines[i]);
    }
}

TEST(any_keys_order_any_lines_as_sort_does)
{
    check_random_keys('n');
}

TEST(floats_are_ordered_as_sort_does)
{
    check_random_keys('g');
}

TEST(numbers_with_units_are_ordered_as_sort_does)
{
    check_random_keys('h');
}

/* -1, 0, 1 */
static int compare_sorted(const struct order *o, struct bytes x, struct bytes y)
{
    struct enc a CLEANUP(enc_finish) = {0}, b CLEANUP(enc_finish) = {0};
    order_add(o, x, &a);
    order_add(o, y, &b);
    int c = bytes_cmp(enc_view(&a), enc_view(&b));
    return (c > 0) - (c < 0);
}

static int compare(const char *keys, const char *a, const char *b)
{
    struct order o = order_of(keys, '\t');
    return compare_sorted(&o, bytes_str(a), bytes_str(b));
}

TEST(numbers_of_any_size_compare_as_numbers)
{
    char *large = g_strnfill(300, '9'), *larger = g_strnfill(301, '1');
    char *small = g_strdup_printf("0.%0200d1", 0), *minus = g_strdup_printf("-%s", larger);
    assert_int_equal(compare("-n", large, larger), -1);
    assert_int_equal(compare("-n", minus, large), -1);
    assert_int_equal(compare("-n", "0", small), -1);
    assert_int_equal(compare("-n", small, "0.01"), -1);
    assert_int_equal(compare("-n", "-0", "x"), 0);
    assert_int_equal(compare("-n", "1.50", "01.5"), 0);
    assert_int_equal(compare("-g", "x", "nan"), -1);
    assert_int_equal(compare("-g", "nan", "-inf"), -1);
    assert_int_equal(compare("-g", "9e299", large), -1);
    assert_int_equal(compare("-g", "1e-201", small), 0);
    assert_int_equal(compare("-g", "1e99999999999", "inf"), -1);
    g_free(large);
    g_free(larger);
    g_free(small);
    g_free(minus);
}

/* --- words ------------------------------------------------------------------------------------ */

static void refused(const char *text, const char *want)
{
    struct order o;
    char *why = order_parse(text, &o);
    assert_non_null(why);
    T_CONTAINS(why, want);
    g_free(why);
}

TEST(what_is_no_key_is_refused_with_a_reason)
{
    refused("", "for example -k1,1");
    refused("k1", "not a sort option");
    refused("-k", "-k needs an argument");
    refused("-k0", "counted from 1");
    refused("-k1.0", "counted from 1");
    refused("-k1,0", "counted from 1");
    refused("-kx", "a key is FIELD.CHARACTER");
    refused("-k1,", "a key ends with FIELD");
    refused("-k2,2V", "unknown option \"V\"");
    refused("-R", "unknown option");
    refused("-k2,2gn", "only one of the options");
    refused("-t '||'", "not one byte");
}

TEST(a_separator_is_taken_in_all_usual_forms)
{
    assert_int_equal(order_of("-t, -k2", 0).sep, ',');
    assert_int_equal(order_of("-t '|' -k2", 0).sep, '|');
    assert_int_equal(order_of("-nt $'\\t'", 0).sep, '\t');
    assert_int_equal(order_of("-t TAB", 0).sep, '\t');
}

TEST(equal_fields_have_equal_hashes_whatever_else_the_line_says)
{
    struct order one = order_of("-k2,2", '\t'), two = order_of("-k1,1 -k3,3", '\t');
    uint64_t h = order_hash(&two, bytes_str("a\tx\tb"));
    assert_true(order_hash(&one, bytes_str("a\tx\tb")) == mr_hash((const uint8_t *)"x", 1));
    assert_true(order_hash(&two, bytes_str("a\ty\tb\tc")) == h);
    assert_true(order_hash(&two, bytes_str("b\tx\ta")) != h);
}

TEST(records_with_any_bytes_in_them_keep_their_order)
{
    static const uint8_t some[] = {0, 1, 2, '\t', '\n', 11, 255};
    struct rng r = t_rng();
    struct order o = {.n = 1, .one_field = true, .binary = true};
    for (int i = 0; i < 20000; i++) {
        uint8_t a[5], b[5];
        for (unsigned k = 0; k < sizeof a; k++) {
            a[k] = some[rng_below(&r, sizeof some)];
            b[k] = rng_below(&r, 2) ? a[k] : some[rng_below(&r, sizeof some)];
        }
        struct bytes x = bytes_of(a, rng_below(&r, 6)), y = bytes_of(b, rng_below(&r, 6));
        int c = bytes_cmp(x, y);
        assert_int_equal(compare_sorted(&o, x, y), (c > 0) - (c < 0));
    }
}

T_MAIN()
