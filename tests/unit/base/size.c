/* SPDX-License-Identifier: Apache-2.0 */
/* Sizes as people write them (size.h). */
#include "cluster/base/text/size.h"

#include "tests/lib/t.h"

static uint64_t size_of(const char *text, uint64_t max)
{
    uint64_t n = 0;
    T_OK(size_parse(bytes_str(text), max, &n));
    return n;
}

static int refusal_of(struct bytes text, uint64_t max)
{
    uint64_t n = 7;
    int err = size_parse(text, max, &n);
    assert_int_equal(n, 7);
    return err;
}

TEST(suffixes_are_powers_of_1024_in_either_case)
{
    static const char *const texts[][2] = {{"3", "003"}, {"3K", "3k"}, {"3M", "3m"},
                                           {"3G", "3g"}, {"3T", "3t"}, {"3P", "3p"}};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        for (size_t form = 0; form < 2; form++)
            assert_int_equal(size_of(texts[i][form], UINT64_MAX), UINT64_C(3) << (10 * i));
}

TEST(a_size_is_digits_and_at_most_one_suffix)
{
    static const char *const wrong[] = {"",    "K",  "-1",   "+1",
                                        " 1",  "1 ", "1 K",  "1.5G",
                                        "1KK", "1E", "0x10", "99999999999999999999x"};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        T_ERR(ERR_INVALID, refusal_of(bytes_str(wrong[i]), UINT64_MAX));
    T_ERR(ERR_INVALID, refusal_of(bytes_of("1\0", 2), UINT64_MAX));
    T_ERR(ERR_INVALID, refusal_of(BYTES_NONE, UINT64_MAX));
}

TEST(a_size_may_reach_its_maximum_but_not_exceed_it)
{
    assert_int_equal(size_of("0P", 0), 0);
    assert_int_equal(size_of("2K", 2048), 2048);
    T_ERR(ERR_TOO_BIG, refusal_of(bytes_str("2K"), 2047));
    T_ERR(ERR_TOO_BIG, refusal_of(bytes_str("2049"), 2048));
}

TEST(a_size_beyond_64_bits_does_not_wrap_around)
{
    static const char *const huge[] = {"18446744073709551616", "184467440737095516160", "16384P"};
    assert_int_equal(size_of("18446744073709551615", UINT64_MAX), UINT64_MAX);
    for (size_t i = 0; i < ARRAY_LEN(huge); i++)
        T_ERR(ERR_TOO_BIG, refusal_of(bytes_str(huge[i]), UINT64_MAX));
}

TEST(a_long_unit_is_binary_with_an_i_and_decimal_without)
{
    static const struct {
        const char *text;
        uint64_t n;
    } sizes[] = {{"3kB", 3000}, {"10GB", 10000000000}, {"3Ki", 3072}, {"10GiB", MIB(10240)}};
    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        uint64_t n = 0;
        T_OK(size_parse(bytes_str(sizes[i].text), sizes[i].n, &n));
        assert_int_equal(n, sizes[i].n);
        T_ERR(ERR_TOO_BIG, size_parse(bytes_str(sizes[i].text), n - 1, &n));
    }
}

TEST(bits_and_malformed_units_are_refused)
{
    static const char *const wrong[] = {"1Gb", "1Gib", "1iB", "1GBi", "1GiBB", "GB", "1 GB"};
    uint64_t n;
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        T_ERR(ERR_INVALID, size_parse(bytes_str(wrong[i]), UINT64_MAX, &n));
}

T_MAIN()
