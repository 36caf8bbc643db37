/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/table/record_scan.h"

#include <string.h>
#include "tests/lib/t.h"

static const struct format csv = {.kind = FORMAT_CSV, .sep = ','};
static const struct table_options csv_table = {.syntax = TABLE_CSV, .sep = ',', .strict = true};

/* Feeds the text at once and byte by byte, which must agree. */
static struct record_scan scan(const struct format *f, const struct table_options *o,
                               struct bytes text)
{
    struct record_scan whole, bytewise;
    record_scan_init(&whole, f, o, text);
    bytewise = whole;
    record_scan_feed(&whole, text);
    for (size_t i = 0; i < text.n; i++)
        record_scan_feed(&bytewise, bytes_of(text.p + i, 1));
    assert_int_equal(bytewise.end, whole.end);
    assert_int_equal(whole.at, text.n);
    return whole;
}

static uint64_t csv_end(const struct table_options *o, const char *text)
{
    return scan(&csv, o, bytes_str(text)).end;
}

static bool csv_is_complete(const char *text, const char *next)
{
    const struct record_scan r = scan(&csv, &csv_table, bytes_str(text));
    return record_scan_is_complete(&r, bytes_str(next));
}

TEST(a_newline_within_quotes_ends_no_record)
{
    assert_int_equal(csv_end(&csv_table, "a,b\nc,\"d\n"), 4);
    assert_int_equal(csv_end(&csv_table, "a,b\nc,\"d\n\"\ne"), 11);
}

TEST(quotes_count_neither_in_titles_nor_in_comments)
{
    struct table_options o = csv_table;
    o.skip_lines = 1;
    o.comment = (char[]){"#"};
    assert_int_equal(csv_end(&o, "\"t\n#,\"\na\nb"), 9);
}

TEST(lines_may_end_with_returns)
{
    assert_int_equal(csv_end(&csv_table, "a,b\rc,\"d\r"), 4);
}

TEST(only_a_line_end_outside_quotes_completes_a_record)
{
    assert_true(csv_is_complete("a,b\n", "c"));
    assert_true(csv_is_complete("a,b", "\n"));
    assert_true(csv_is_complete("a,\"b\"", "\r\n"));
    assert_false(csv_is_complete("a,b", "c\n"));
    assert_false(csv_is_complete("a,\"b", "\n"));
    assert_false(csv_is_complete("a,\"b\"", "\"\n"));
}

TEST(wide_text_is_scanned_by_characters)
{
    static const char *const encodings[] = {"UTF-16LE", "UTF-16BE", "UTF-32LE", "UTF-32BE"};
    for (unsigned i = 0; i < ARRAY_LEN(encodings); i++) {
        const size_t unit = i < 2 ? 2 : 4;
        size_t n;
        /* U+010A has the byte of a newline. */
        g_autofree char *text =
            g_convert("\ufeffa\n\u010a\"\r\n", -1, encodings[i], "UTF-8", NULL, &n, NULL);
        const struct record_scan r = scan(&csv, &csv_table, bytes_of(text, n - 2 * unit));
        assert_int_equal(r.end, 3 * unit);
        assert_true(record_scan_is_complete(&r, bytes_of(text + n - 2 * unit, 2 * unit)));
        assert_false(record_scan_is_complete(&r, bytes_of(text + 3 * unit, 2 * unit)));
    }
}

T_MAIN()
