/* SPDX-License-Identifier: Apache-2.0 */
/* The fast scans of CSV agree with the plain ones, and a quote state that is proved is the true one. */
#include "tests/lib/t.h"
#include "mr/base/record.h"
#include "mr/table/delimiters.h"
#include "mr/table/quote_state.h"

#include <string.h>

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
        quote_proof_init(&proof, ',', from == 0);
        quote_proof_feed(&proof, bytes_of(p + from, middle - from));
        quote_proof_feed(&proof, bytes_of(p + middle, to - middle));
        if (!quote_proof_result(&proof, &found))
            continue;
        proved++;
        assert_int_equal(found.state, truth.csv);
    }
    assert_true(proved > 1000);
}

TEST(text_without_quotes_proves_nothing_until_it_is_longer_than_any_field)
{
    g_autofree char *text = g_strnfill(RECORD_MAX, 'x');
    struct quote_proof proof;
    struct quote_scan found;
    quote_proof_init(&proof, ',', false);
    quote_proof_feed(&proof, bytes_of(text, RECORD_MAX));
    assert_false(quote_proof_result(&proof, &found));
    quote_proof_feed(&proof, bytes_str("\n"));
    assert_true(quote_proof_result(&proof, &found));
    assert_int_equal(found.state, CSV_FIELD);
}

T_MAIN(T(vector_delimiters_are_the_plain_ones),
       T(a_proved_state_is_the_one_that_a_scan_from_the_start_has),
       T(text_without_quotes_proves_nothing_until_it_is_longer_than_any_field))
