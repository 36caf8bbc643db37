/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"
#include "mr/task/builtin/small_decimal.h"

static struct decimal number(const char *text)
{
    struct decimal d;
    T_OK(decimal_read(bytes_str(text), &d));
    return d;
}

static void expect(struct decimal d, const char *want)
{
    char text[DECIMAL_TEXT];
    assert_int_equal(decimal_write(d, text), strlen(want));
    assert_string_equal(text, want);
}

TEST(numbers_are_read_as_people_and_programs_write_them)
{
    static const char *const same[] = {"0",    "-12", "1.50",
                                       "0.05", "0.0", "-99999999999999999999999999999999999999"};
    for (unsigned i = 0; i < ARRAY_LEN(same); i++)
        expect(number(same[i]), same[i]);
    expect(number("+007"), "7");
    expect(number("-.5"), "-0.5");
    expect(number("5."), "5");
    expect(number("-0"), "0");
    expect(number("1.23457e+06"), "1234570");
    expect(number("2.5E-3"), "0.0025");
    expect(number("0e999999999999"), "0");
}

TEST(other_text_is_no_number)
{
    static const char *const bad[] = {"",   "-",  ".",   "1 ",  " 1",  "1,5",  "0x1",
                                      "1e", "e5", "1e+", "--1", "nan", "1.2.3"};
    struct decimal d;
    for (unsigned i = 0; i < ARRAY_LEN(bad); i++)
        T_ERR(ERR_INVALID, decimal_read(bytes_str(bad[i]), &d));
}

TEST(a_number_has_at_most_38_digits)
{
    struct decimal d = number("99999999999999999999999999999999999999"), same = d;
    T_ERR(ERR_TOO_BIG, decimal_read(bytes_str("100000000000000000000000000000000000000"), &d));
    T_ERR(ERR_TOO_BIG, decimal_read(bytes_str("1e38"), &d));
    T_ERR(ERR_TOO_BIG, decimal_read(bytes_str("1e-39"), &d));
    T_ERR(ERR_TOO_BIG, decimal_add(&d, number("1")));
    T_ERR(ERR_TOO_BIG, decimal_add(&d, number("0.1")));
    assert_int_equal(decimal_compare(d, same), 0);
    expect(number("1e-38"), "0.00000000000000000000000000000000000001");
}

TEST(sums_are_exact_and_keep_all_places)
{
    struct decimal d = number("0.1");
    T_OK(decimal_add(&d, number("0.2")));
    expect(d, "0.3");
    T_OK(decimal_add(&d, number("-1.30")));
    expect(d, "-1.00");
    T_OK(decimal_add(&d, number("9223372036854775807")));
    expect(d, "9223372036854775806.00");
}

TEST(numbers_compare_by_value_however_they_are_written)
{
    static const char *const rising[] = {"-99999999999999999999999999999999999999",
                                         "-2",
                                         "-1.5",
                                         "-0.00000000000000000000000000000000000001",
                                         "0",
                                         "0.00000000000000000000000000000000000001",
                                         "9.99",
                                         "10",
                                         "99999999999999999999999999999999999999"};
    for (int i = 0; i < (int)ARRAY_LEN(rising); i++)
        for (int k = 0; k < (int)ARRAY_LEN(rising); k++)
            assert_int_equal(decimal_compare(number(rising[i]), number(rising[k])),
                             (i > k) - (i < k));
    assert_int_equal(decimal_compare(number("1.50"), number("15e-1")), 0);
}

TEST(a_quotient_is_rounded_to_six_places_more)
{
    expect(decimal_divide(number("1"), 4), "0.25");
    expect(decimal_divide(number("2"), 3), "0.666667");
    expect(decimal_divide(number("-2.00"), 3), "-0.66666667");
    expect(decimal_divide(number("21.00"), 2), "10.50");
    expect(decimal_divide(number("19999999"), 10000000), "2");
    expect(decimal_divide(number("99999999999999999999999999999999999999"), 2),
           "50000000000000000000000000000000000000");
    expect(decimal_divide(number("1"), UINT64_MAX), "0");
}

TEST(the_fast_path_reads_the_same_numbers)
{
    static const char bytes[] = "00123456789..-+e/: \xb0\xff";
    struct rng r = t_rng();
    for (unsigned round = 0; round < 200000; round++) {
        char text[20];
        struct decimal want;
        struct small_decimal got;
        for (size_t i = 0; i < sizeof text; i++)
            text[i] = bytes[rng_below(&r, sizeof bytes)];
        const struct bytes field = bytes_of(text, rng_below(&r, 12));
        bool valid = decimal_read(field, &want) == 0;
        if (small_decimal_read(field, &got))
            assert_true(valid && got.digits == want.digits && got.places == want.places);
        else
            assert_true(!valid || memchr(text, 'e', field.n));
    }
}

T_MAIN()
