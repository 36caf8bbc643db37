/* SPDX-License-Identifier: Apache-2.0 */
/* Words and short keys against plain references: their code has no loop over bytes. */
#include "tests/lib/t.h"
#include "mr/task/sort/combine.h"
#include "mr/task/builtin/words.h"

#include <string.h>

static bool is_letter(uint8_t c)
{
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z');
}

/* The edges of all words, as PCRE finds them. It needs a blank in place of bytes that are no UTF-8. */
static GArray *edges_of(const uint8_t *text, size_t n)
{
    static GRegex *word;
    GArray *a = g_array_new(FALSE, FALSE, sizeof(uint32_t));
    g_autofree char *valid = memcpy(g_malloc0(n + 1), text, n);
    g_autoptr(GMatchInfo) match = NULL;
    for (const char *at = valid; !g_utf8_validate_len(at, (size_t)(valid + n - at), &at);)
        valid[at - valid] = ' ';
    if (!word)
        word = g_regex_new("\\p{L}[\\p{L}\\p{M}]*", 0, 0, NULL);
    for (g_regex_match(word, valid, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        int edges[2];
        g_match_info_fetch_pos(match, 0, &edges[0], &edges[1]);
        g_array_append_vals(a, edges, 2);
    }
    return a;
}

static void expect_words(const uint8_t *text, size_t n, bool vectors)
{
    GArray *want = edges_of(text, n);
    struct words w;
    guint at = 0;
    words_init(&w, text, n, false);
    w.vectors = w.vectors && vectors;
    for (size_t k; (k = words_next(&w)); at += (guint)k * 2) {
        assert_true(k <= WORDS_BATCH && at + k * 2 <= want->len);
        assert_memory_equal(w.edges, &g_array_index(want, uint32_t, at), k * 2 * sizeof(uint32_t));
    }
    assert_int_equal(at, want->len);
    g_array_unref(want);
}

/* Runs of letters and of other bytes, few and many, short and long. */
static size_t random_text(struct rng *r, uint8_t *text, size_t max)
{
    /* Letters, marks and other characters of each length; then bytes that are none. */
    static const char *const others[] = {"\u00fc",       "\u4e2d",   "\U00010400", "\u0308",
                                         "\u093f",       "\u00d7",   "\u2019",     "\U0001f600",
                                         "\xfc",         "\x80",     "\xc1\x81",   "\xe0\x83\xbc",
                                         "\xed\xa0\x80", "\xe4\xb8 "};
    const size_t rarity = 1 + rng_below(r, rng_below(r, 2) ? 4 : 1000);
    size_t n = rng_below(r, max), run = rng_below(r, 3) ? 12 : 1 + rng_below(r, max);
    for (size_t i = 0, letters = 0; i < n; letters = !letters)
        for (size_t k = 1 + rng_below(r, run); k && i < n; k--) {
            uint8_t c = (uint8_t)rng_below(r, 128);
            while (is_letter(c) != (letters != 0))
                c = (uint8_t)rng_below(r, 128);
            text[i++] = c;
            if (rng_below(r, rarity) == 0)
                for (const char *p = others[rng_below(r, ARRAY_LEN(others))]; *p && i < n; p++)
                    text[i++] = (uint8_t)*p;
        }
    return n;
}

TEST(words_are_found_with_and_without_vectors)
{
    struct rng r = t_rng();
    for (int round = 0; round < 1000; round++) {
        uint8_t *text = g_malloc(3000);
        size_t n = random_text(&r, text, 3000);
        text = g_realloc(text, MAX(n, 1)); /* so that a look beyond it is noticed */
        expect_words(text, n, true);
        expect_words(text, n, false);
        g_free(text);
    }
}

TEST(folding_makes_letters_small_and_no_others)
{
    for (unsigned c = 0; c < 256 * 17; c++) {
        uint8_t text[17] = {0};
        uint8_t was = text[c / 256] = (uint8_t)c;
        assert_int_equal(words_fold(text, sizeof text), was > 127);
        uint8_t now = text[c / 256];
        assert_true(was > 127 ? now == was : now <= 127);
        assert_int_equal(is_letter(now), is_letter(was));
        assert_true(!is_letter(was) || now == (uint8_t)g_ascii_tolower((char)was));
    }
}

TEST(small_letters_may_have_other_lengths)
{
    g_autoptr(GByteArray) folded = g_byte_array_new();
    assert_false(words_fold_beyond_ascii(bytes_str("grün \xdc"), folded));
    assert_true(words_fold_beyond_ascii(bytes_str("ÜȺİ\xdc ΣΟΦΟΣ Σ ΟΣΑ"), folded));
    assert_true(bytes_eq(bytes_of(folded->data, folded->len), bytes_str("üⱥi\xdc σοφος σ οσα")));
}

TEST(a_short_key_is_itself_wherever_its_memory_ends)
{
    struct rng r = t_rng();
    for (int round = 0; round < 5000; round++) {
        size_t n = rng_below(&r, SHORT_KEY_MAX + 1);
        uint8_t *p = g_malloc(32), buf[16];
        for (size_t i = 0; i < 32; i++)
            p[i] = (uint8_t)rng_below(&r, 3);
        struct bytes key = bytes_of(p, n);
        struct short_key far = short_key_of(key, p + 32), near = short_key_of(key, p + n);
        struct short_sum x = {far.a, far.b, 0};
        assert_true(far.a == near.a && far.b == near.b && far.hash == near.hash);
        assert_true(bytes_eq(short_sum_key(&x, buf), key));
        g_free(p);
    }
}

/* All aggregates of the key in the combiner, which has at least one, made one. */
static struct aggregate aggregate_in(struct combiner *c, struct bytes key)
{
    struct sort_buffer *b = combine_records(c);
    struct aggregate all = {0}, t;
    bool found = false;
    for (size_t i = 0; i < b->n_items; i++) {
        struct record r = sort_record(b, b->items[i].ref);
        if (!bytes_eq(r.key, key))
            continue;
        T_OK(aggregate_decode(&r, &t));
        if (found)
            T_OK(aggregate_add(&all, &t));
        else
            all = t;
        found = true;
    }
    assert_true(found);
    return all;
}

static const char *const keys[] = {"", "k", "fifteen letters", "sixteen letters."};

TEST(a_sum_may_leave_the_table_of_short_keys)
{
    struct aggregate most = aggregate_of(INT64_MAX), half = {.value = {5, 1}, .n = 1};
    struct combiner c;
    combine_init(&c, 3, MIB(1));
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        struct bytes key = bytes_str(keys[i]);
        struct decimal want = {(__int128)INT64_MAX * 20 + 15, 1};
        T_OK(combine_add(&c, key, &most));
        T_OK(combine_add(&c, key, &half));
        assert_int_equal(combine_ones(&c, &key, 1, key.p + key.n), 1);
        T_OK(combine_add(&c, key, &most));
        assert_int_equal(decimal_compare(aggregate_in(&c, key).value, want), 0);
        combine_clear(&c);
    }
    combine_finish(&c);
}

/* Adds one to each of `n` long keys. */
static void add_to_each(struct combiner *c, unsigned n)
{
    const struct aggregate one = aggregate_of(1);
    char key[40];
    for (unsigned i = 0; i < n; i++) {
        g_snprintf(key, sizeof key, "the key with the number %u", i);
        T_OK(combine_add(c, bytes_str(key), &one));
    }
}

TEST(keys_are_not_looked_for_once_nearly_all_have_differed)
{
    struct combiner c;
    combine_init(&c, 3, MIB(64));
    add_to_each(&c, 50000);
    assert_int_equal(combine_records(&c)->n_items, 50000);
    add_to_each(&c, 50000);
    assert_int_equal(combine_records(&c)->n_items, 100000);
    assert_true(aggregate_in(&c, bytes_str("the key with the number 7")).value.digits == 2);
    combine_clear(&c); /* a new run, a new chance */
    for (int i = 0; i < 10; i++)
        add_to_each(&c, 10000);
    assert_int_equal(combine_records(&c)->n_items, 10000);
    combine_finish(&c);
}

static void expect_average(struct combiner *c, struct bytes key, const struct aggregate *want)
{
    struct aggregate t = aggregate_in(c, key);
    assert_int_equal(t.kind, AGGREGATE_AVG);
    assert_int_equal(t.n, want->n);
    assert_int_equal(t.value.places, want->value.places);
    assert_true(t.value.digits == want->value.digits);
}

TEST(an_average_has_all_its_values_in_whichever_table_they_are)
{
    static const struct decimal values[] = {{0, 0},
                                            {-1, 0},
                                            {7, 0},
                                            {5, 1},
                                            {INT64_MAX, 0},
                                            {INT64_MIN, 0},
                                            {INT64_MAX / SHORT_COUNT, 0},
                                            {INT64_MIN / SHORT_COUNT, 0}};
    struct rng r = t_rng();
    struct combiner c;
    combine_init(&c, 3, MIB(1));
    for (int round = 0; round < 1000; round++) {
        struct bytes key = bytes_str(keys[rng_below(&r, ARRAY_LEN(keys))]);
        size_t kinds = 1 + rng_below(&r, ARRAY_LEN(values));
        struct aggregate want = {.kind = AGGREGATE_AVG};
        for (size_t n = 1 + rng_below(&r, 9); n; n--) {
            struct aggregate t = {values[rng_below(&r, kinds)], 1, AGGREGATE_AVG};
            T_OK(combine_add(&c, key, &t));
            T_OK(aggregate_add(&want, &t));
        }
        expect_average(&c, key, &want);
        combine_clear(&c);
    }
    combine_finish(&c);
}

TEST(an_average_may_have_more_values_than_the_table_of_short_keys_counts)
{
    const struct aggregate seven = {{7, 0}, 1, AGGREGATE_AVG};
    const struct aggregate want = {{14, 0}, SHORT_COUNT, AGGREGATE_AVG};
    struct bytes key = bytes_str("k");
    struct short_key k = short_key_of(key, key.p + key.n);
    struct combiner c;
    combine_init(&c, 3, MIB(1));
    T_OK(combine_add(&c, key, &seven));
    short_sums_find(&c.shorts, &k)->sum += SHORT_COUNT - 2; /* as if so many zeros had come */
    T_OK(combine_add(&c, key, &seven));
    expect_average(&c, key, &want);
    combine_finish(&c);
}

T_MAIN()
