/* SPDX-License-Identifier: Apache-2.0 */
/* The fast scans of CSV agree with the plain ones, and a quote state that is proved is the true one. */
#include "tests/lib/t.h"
#include "mr/base/record.h"
#include "mr/table/fields.h"
#include "mr/table/quote_state.h"

#include <string.h>

static const struct dialect commas = {','};

static void fill(struct rng *r, uint8_t *p, size_t n, const char *alphabet)
{
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)alphabet[rng_below(r, strlen(alphabet))];
}

TEST(vector_delimiters_are_the_plain_ones)
{
    struct rng r = t_rng();
    uint8_t p[DELIMITERS_BLOCK + 16];
    for (unsigned round = 0; round < 5000; round++) {
        fill(&r, p, sizeof p, "\n\",;a\xa7\x8a\x01");
        const uint8_t *at = p + round % 16;
        assert_int_equal(delimiters_vector(at, p[0], p[1]), delimiters_plain(at, p[0], p[1]));
    }
}

TEST(a_scan_in_pieces_finds_the_same_records_as_taking_one_at_a_time)
{
    const struct format csv = {FORMAT_CSV, 0, ','};
    struct rng r = t_rng();
    uint8_t p[400];
    for (unsigned round = 0; round < 3000; round++) {
        struct format_scan scan = {0};
        size_t cut = rng_below(&r, sizeof p), at = 0, records = 0;
        fill(&r, p, sizeof p, round % 2 ? "\",\na" : "\",,,\n\n\naaaaaaaaaaaaaaaaaaaa");
        for (size_t n; (n = format_first_quoted(&csv, p + at, sizeof p - at)) < sizeof p - at;
             records++)
            at += n + 1;
        (void)format_scan(&csv, &scan, p, cut);
        (void)format_scan(&csv, &scan, p + cut, sizeof p - cut);
        assert_int_equal(scan.records, records);
        assert_int_equal(scan.rest, sizeof p - at);
    }
}

TEST(a_proved_state_is_the_one_that_a_scan_from_the_start_has)
{
    static const char *const alphabets[] = {"\",\n", "\"\",\na", "\",\naaaaaaaaaaaaaaaaaaaaaaaa"};
    const struct format csv = {FORMAT_CSV, 0, ','};
    struct rng r = t_rng();
    unsigned proved = 0;
    uint8_t p[400];
    for (unsigned round = 0; round < 6000; round++) {
        size_t to = rng_below(&r, sizeof p), from = rng_below(&r, to + 1);
        size_t middle = from + rng_below(&r, to - from + 1);
        struct format_scan truth = {0};
        struct quote_proof proof;
        struct quote_scan found;
        fill(&r, p, sizeof p, alphabets[round % ARRAY_LEN(alphabets)]);
        (void)format_scan(&csv, &truth, p, to);
        quote_proof_init(&proof, &commas, from == 0);
        quote_proof_feed(&proof, bytes_of(p + from, middle - from));
        quote_proof_feed(&proof, bytes_of(p + middle, to - middle));
        if (!quote_proof_result(&proof, &found))
            continue;
        proved++;
        assert_int_equal(found.state, truth.csv);
    }
    assert_true(proved > 1000);
}

/* The first end of a record after `from`; 0: there is none. */
static size_t split_after(const struct dialect *d, struct bytes text, size_t from)
{
    struct splitter s = {TABLE_CSV, *d, .counts = true};
    struct raw_record record;
    splitter_start(&s, text.p, text.n);
    while (splitter_next(&s, &record))
        if (s.at > text.p + from)
            return (size_t)(s.at - text.p) - from;
    return 0;
}

TEST(in_each_dialect_a_split_begins_where_the_reader_ends_a_record)
{
    enum { BYTES = 200 };
    struct rng r = t_rng();
    uint8_t p[BYTES + 1 + DELIMITERS_BLOCK] = {[BYTES] = '\n'};
    for (unsigned round = 0; round < 20000; round++) {
        const struct dialect d = {',', round & 1, round & 2, round & 4 ? "//" : NULL};
        size_t to = rng_below(&r, BYTES), from = rng_below(&r, to + 1);
        size_t middle = from + rng_below(&r, to - from + 1);
        struct quote_proof proof;
        struct quote_scan found;
        fill(&r, p, BYTES, "\"\",\n\n \\///");
        quote_proof_init(&proof, &d, from == 0);
        quote_proof_feed(&proof, bytes_of(p + from, middle - from));
        quote_proof_feed(&proof, bytes_of(p + middle, to - middle));
        if (quote_proof_result(&proof, &found))
            assert_int_equal(quote_scan_record(&found, &d, bytes_of(p + to, BYTES - to)),
                             split_after(&d, bytes_of(p, BYTES), to));
    }
}

TEST(text_without_quotes_proves_nothing_until_it_is_longer_than_any_field)
{
    g_autofree char *text = g_strnfill(RECORD_MAX, 'x');
    struct quote_proof proof;
    struct quote_scan found;
    quote_proof_init(&proof, &commas, false);
    quote_proof_feed(&proof, bytes_of(text, RECORD_MAX));
    assert_false(quote_proof_result(&proof, &found));
    quote_proof_feed(&proof, bytes_str("\n"));
    assert_true(quote_proof_result(&proof, &found));
    assert_int_equal(found.state, CSV_FIELD);
}

T_MAIN()
