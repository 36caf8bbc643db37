/* SPDX-License-Identifier: Apache-2.0 */
/* Lengths of time as people write them (duration.h). */
#include "cluster/base/text/duration.h"

#include "tests/lib/t.h"

TEST(a_duration_is_read_back_as_it_was_written)
{
    struct rng r = t_rng();
    char text[DURATION_TEXT_MAX];
    for (unsigned i = 0; i < 1000; i++) {
        uint64_t s = rng_below(&r, 1000) * (i % 2 ? 1 : 3600), back = 0;
        T_OK(duration_parse(duration_text(s, text), &back));
        assert_int_equal(back, s);
    }
    assert_string_equal(duration_text(1800, text), "30m");
}

TEST(a_duration_needs_a_number_and_one_unit)
{
    static const char *const wrong[] = {
        "", "30", "m", "-1s", "1.5h", "1h30m", "3 s", "2w", "99999999999999999999d"};
    uint64_t s;
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        T_ERR(ERR_INVALID, duration_parse(wrong[i], &s));
}

TEST(milliseconds_are_a_unit_only_where_they_are_the_result)
{
    uint64_t n = 0;
    T_OK(duration_parse_ms("1500ms", &n));
    assert_int_equal(n, 1500);
    T_OK(duration_parse_ms("2m", &n));
    assert_int_equal(n, 120000);
    T_ERR(ERR_INVALID, duration_parse("2000ms", &n));
}

T_MAIN()
