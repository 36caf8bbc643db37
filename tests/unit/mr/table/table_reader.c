/* SPDX-License-Identifier: Apache-2.0 */
/* Tables as people save them give the rows of the clean file, or an error that names the cause. */
#include "tests/lib/t.h"
#include "mr/base/lookalike.h"
#include "mr/base/record.h"
#include "mr/spec/spec.h"
#include "mr/table/reader.h"

#include <string.h>

#define CSV    "format: csv\nheader: yes\n"
#define CITIES CSV "map: @select city amount\n"
#define JSON   "format: jsonl\n"
#define CLEAN  "Rome|1;Z\xc3\xbcrich|2.5;"

static int put_rows(void *out, const struct rows *rows, struct errmsg *msg)
{
    for (size_t i = 0; i < (size_t)rows->n * rows->width; i++) {
        if (bytes_eq(rows->fields[i], bytes_str("refused")))
            return errmsg_set(msg, -ERR_CONFIG, "the sink refuses it");
        g_string_append_len(out, (const char *)rows->fields[i].p, (gssize)rows->fields[i].n);
        g_string_append_c(out, (i + 1) % rows->width ? '|' : ';');
    }
    return 0;
}

static int put_text(void *out, const struct table_text *text, struct errmsg *msg UNUSED)
{
    g_string_append_len(out, (const char *)text->p, (gssize)text->n);
    return 0;
}

static int put_bad(void *out, struct bytes record UNUSED, uint64_t offset,
                   struct errmsg *msg UNUSED)
{
    g_string_append_printf(out, "<bad at %u>", (unsigned)offset);
    return 0;
}

/* What the map gets of the file from `from` on, and the remarks that stand; or the error. */
static char *read_from(const char *keys, struct bytes file, size_t from)
{
    g_autofree char *text = g_strconcat("input: /t\n", keys, NULL);
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct errmsg msg;
    if (spec_parse("x.job", text, strlen(text), &s, &msg) < 0)
        return g_strdup(msg.text);
    g_autoptr(GString) out = g_string_new(NULL);
    struct remarks remarks CLEANUP(remarks_finish) = {0};
    const struct table_sink sink = {put_rows, put_text, s->skip_bad ? put_bad : NULL, out,
                                    &remarks};
    struct table_reader *r CLEANUP(table_reader_destroy) = table_reader_create(&s->table, &sink);
    table_begin(r, "/t", s->select.n ? &s->select : NULL);
    int rc =
        from ? table_resume(r, bytes_of(file.p, MIN(file.n, TABLE_HEAD_BYTES)), from, &msg) : 0;
    if (rc == 0)
        rc = table_feed(r, bytes_of(file.p + from, file.n - from), &msg);
    if (rc == 0)
        rc = table_end(r, &msg);
    for (unsigned i = 0; i < remarks.n; i++)
        g_string_append(out, remarks_stands(&remarks, i) ? remarks.counters[i] : "");
    return g_strdup(rc < 0 ? msg.text : out->str);
}

static void gives_bytes(const char *keys, struct bytes file, const char *want)
{
    g_autofree char *got = read_from(keys, file, 0);
    assert_string_equal(got, want);
}

static void gives(const char *keys, const char *file, const char *want)
{
    gives_bytes(keys, bytes_str(file), want);
}

static void fails(const char *keys, const char *file, const char *place, const char *cause)
{
    g_autofree char *got = read_from(keys, bytes_str(file), 0);
    T_CONTAINS(got, place);
    T_CONTAINS(got, cause);
}

static void gives_converted(const char *keys, const char *encoding, const char *file)
{
    gsize n;
    g_autofree char *converted = g_convert(file, -1, encoding, "UTF-8", NULL, &n, NULL);
    gives_bytes(keys, bytes_of(converted, n), CLEAN);
}

TEST(columns_are_selected_by_name_number_and_range)
{
    const char *file = "id,\"unit price\",\"a,b\",2024,day\n7,1.5,x,y,\xc3\xa4\xc3\xb6\xc3\xbc\n";
    gives(CSV "map: @select \"unit price\",'a,b' 1,\"2024\"\n", file, "1.5|x|7|y;");
    gives(CSV "map: @select day:2-2,DAY:2-,5:4-9\n", file, "\xc3\xb6|\xc3\xb6\xc3\xbc|;");
    gives(CSV "map: @select a\n", "a,\n1,2\n", "1;");
    gives(CSV "map: @select day,2 *\n", file, "\xc3\xa4\xc3\xb6\xc3\xbc|1.5|7|x|y;");
}

TEST(quoted_fields_stay_exact)
{
    gives("format: csv\nmap: @select 1,1 2\n", "\"a,\"\"b\"\"\r\n\t\",5\" disk\n\"\",\"\"\"\"",
          "a,\"b\"\r\n\t|a,\"b\"\r\n\t|5\" disk;||\";");
}

TEST(lines_are_split_at_a_separator_or_at_runs_of_blanks)
{
    gives("map: @select 2 3\n", "a\t\"b\t\td\r\n", "\"b|;");
    gives("sep: BLANKS\nmap: @select 1 3\n", " a \t b  c \n\n  \nd e f g\n", "a|c;d|f;");
    fails("map: @select 2\n", "a b\n", "/t:1:", "write sep: BLANKS");
}

TEST(marks_line_ends_and_blank_lines_do_not_change_the_rows)
{
    gives(CITIES, "city,amount\nRome,1\nZ\xc3\xbcrich,2.5\n", CLEAN);
    gives(CITIES, "\xef\xbb\xbf\"city\",amount\r\nRome,\"1\"\r\nZ\xc3\xbcrich,2.5", CLEAN);
    gives(CITIES, "city,amount\rRome,1\rZ\xc3\xbcrich,2.5\r", CLEAN);
    gives(CITIES, "\n,\ncity,amount\r\r\n\nRome,1\n  \nZ\xc3\xbcrich,2.5\n\r\n", CLEAN);
    gives(CITIES, "city, amount\nRome, 1\nZ\xc3\xbcrich, 2.5\n", CLEAN);
    gives(CITIES, "amount,city\n1,Rome\n2.5,Z\xc3\xbcrich\n", CLEAN);
}

TEST(empty_rows_are_left_out_only_as_a_spreadsheet_adds_them)
{
    gives(CITIES, "city,amount\r\na,1\r\n,\r\n\r\n,\r\n", "a|1;");
    gives(CITIES, "city,amount\r\na,1\r\n,\r\n,", "a|1;");
    gives(CITIES, "city,amount\r\n,\r\na,1", "|;a|1;");
    fails(CITIES, "city,amount\na,1\n,\n,", "a|1;|;|;", "/t ends with a row of empty fields");
    gives(CITIES, "city,amount\r\n,\r\n\"\",\r\n", "|;|;");
    gives(CSV "map: cat\n", "a,b\r\n\"\r\n,\r\n\",1\r\n,\r\n", "\"\r\n,\r\n\",1\n");
}

TEST(a_long_run_of_empty_rows_keeps_the_places_of_what_follows)
{
    g_autoptr(GString) file = g_string_new("city,amount\r\n");
    for (unsigned i = 0; i < 200000; i++)
        g_string_append(file, i % 1000 ? ",\r\n" : "\r\n");
    gives(CITIES, file->str, "");
    g_string_append(file, "refused,1\r\n");
    fails(CITIES, file->str, "/t:200002:", "refuses");
    g_autofree char *got = read_from(CITIES "skip-bad: 1\n", bytes_str(file->str), 0);
    assert_string_equal(got + strlen("|;") * 199800, "<bad at 599813>");
}

TEST(a_first_line_may_name_the_separator)
{
    gives(CITIES, "\xef\xbb\xbfsep=,\r\ncity,amount\r\na,1\r\n", "a|1;");
    gives(CITIES, "\"sep=,\"\ncity, amount\na, \"1\"\n", "a|1;");
    gives("format: tsv\nmap: @select 2\n", "sep=\t\na\t1\n", "1;");
    gives(CITIES, "sep=,\n", "");
    gives("format: csv\nheader: 2\nmap: @select a\n", "sep=;\na,b\n1,2\n", "1;");
    gives("encoding: bytes\nmap: cat\n", "sep=;\n", "sep=;\n");
    fails(CITIES, "sep=;\ncity;amount\n", "/t:1:", "write sep: ;");
}

TEST(utf_16_is_recognized_and_other_encodings_must_be_named)
{
    const char *file = "\xef\xbb\xbf"
                       "city,amount\r\nRome,1\r\nZ\xc3\xbcrich,2.5\r\n";
    gives_converted(CITIES, "UTF-16LE", file);
    gives_converted(CITIES, "UTF-16BE", file + 3);
    gives_converted(CITIES, "UTF-32LE", file);
    gives_converted(CITIES "encoding: windows-1252\n", "windows-1252", file + 3);
    gives(CITIES "encoding: windows-1252\n", file, CLEAN);
    fails(CITIES, "city,amount\nRome,1\nZ\xfcrich,2\n", "/t:3:", "encoding: windows-1252");
    gives(CITIES "encoding: bytes\n", "city,amount\nZ\xfcrich,2\n", "Z\xfcrich|2;");
}

TEST(a_missing_quote_is_reported_where_it_was_opened)
{
    fails(CITIES, "city,amount\n\"a\nb\",1\n\"Rome,1\n\"Oslo\",2\n", "/t:4:", "missing quote");
    fails(CITIES, "city,amount\nRome,1\n\"Oslo,2\nBern,3\n", "/t:3:", "ends inside quotes");
    fails(CITIES, "city,amount\nRome, IT\",1\n", "/t:2:", "3 fields, but the header has 2");
    fails("format: csv\nreduce: @count\n", "\"a,1\n\"b\",2\n", "/t:1:", "missing quote");
}

TEST(semicolons_and_decimal_commas_are_never_guessed)
{
    const char *file = "city;amount\nRome;1,5\nOslo;-0,5\n";
    fails(CITIES, file, "/t:1:", "sep: ;");
    fails("format: csv\nreduce: @sum\n", strchr(file, 'R'), "/t:1:", "sep: ;");
    fails(CITIES "sep: ;\nwhere: amount > 1\n", file, "/t:2:", "decimal: comma");
    gives(CITIES "sep: ;\nwhere: amount > 1.2\ndecimal: comma\n", file, "Rome|1,5;");
}

TEST(a_title_above_the_header_is_named_and_can_be_skipped)
{
    const char *file = "Sales of May,\n\ncity,amount\nRome,1\n";
    fails(CITIES, file, "/t:1:", "write header: 3");
    fails(CSV "map: cat\n", file, "/t:1:", "write header: 3");
    gives("format: csv\nheader: 3\nmap: @select city amount\n", file, "Rome|1;");
}

TEST(an_unknown_or_ambiguous_name_is_an_error)
{
    fails(CSV "map: @select amuont\n", "city,amount\n", "/t:1:", "did you mean \"amount\"?");
    fails(CSV "map: @select a\n", "a,b,a\n", "/t:1:", "2 columns \"a\"");
    fails(CSV "map: @select 3\n", "a,b\n", "/t:1:", "no column 3");
    fails("format: csv\nmap: @select city\n", "", "x.job:3:", "header: yes");
}

TEST(other_maps_get_the_records_without_the_header)
{
    gives(CSV "where: n != 2\nmap: cat\n", "s,n\r\n\"a\r\n\",1\r\nb,2\n\nc,3",
          "\"a\r\n\",1\nc,3\n");
}

TEST(where_compares_numbers_exactly_and_text_bytewise)
{
    const char *file = "9007199254740993\n9007199254740992\n1e1\n010.0\n-0.05\n\"\"\n";
    gives("format: csv\nmap: @select 1\nwhere: 1 > 9007199254740992\n", file, "9007199254740993;");
    gives("format: csv\nmap: @select 1\nwhere: 1 = 10\n", file, "1e1;010.0;");
    gives("format: csv\nmap: @select 1\nwhere: 1<0 and 1>=-.05\n", file, "-0.05;");
    gives("format: csv\nmap: @select 1\nwhere: 1 < \"1\" AND 1 !~ ^-\n", file, "010.0;;");
    gives("format: csv\nmap: @select 1\nwhere: 1 ~ '0\\.0$'\n", file, "010.0;");
    fails("map: cat\nwhere: 1 > 0\n", "1\nn/a\n", "/t:2:", "not a number");
    fails("map: cat\nwhere: 1 = a or 1 = b\n", "", "x.job:3:", "only \"and\"");
    fails("map: cat\nwhere: 1 > 1,000\n", "", "x.job:3:", "not a number");
}

TEST(json_values_are_found_by_path_and_keep_their_digits)
{
    gives(JSON "map: @select .u.id,.\"a b\",.t[1] n,.u,.x?\n",
          "{\"t\":[1,\"\\u00e4\\n\"],\"u\": {\"\\u0069d\":1.50} ,\"a b\":true,\"n\":null}\r\n \n"
          "{\"u\":{\"id\":1},\"u\":[],\"n\":123456789012345678901234567890}",
          "1.50|true|\xc3\xa4\n||{\"\\u0069d\":1.50}|;|||123456789012345678901234567890|[]|;");
}

TEST(a_damaged_json_record_is_never_taken_for_a_good_one)
{
    static const char *const bad[] = {
        "{\"a\":1",
        "{\"a\":1}{\"a\":2}",
        "{\"a\":1,\"b\":{\"c\"}}",
        "{\"a\":1,}",
        "{\"a\":1,\"b\":tru}",
        "{\"a\":1,\"b\":[1 2]}",
        "[{\"a\":1}]",
        "a=1",
        "{\"a\":\"\\x\"}",
        "{\"a\":1,\"b\":\"c\":2}}",
        "{\"a\":1}}",
        "{\"b\":[{\"a\":1}",
        "{\"b\":{}",
        "{\"a\":\n1}",
        "{\"a\":1,\"b\":[\n{\"a\":2}\n]}",
        "{\"a\":\"x\ny\"}",
        "{\"a\":\"x\ty\"}",
        "{\"a\":1} x",
        "{\"a\":\"\xff\"}",
    };
    for (unsigned i = 0; i < ARRAY_LEN(bad); i++) {
        g_autofree char *file = g_strconcat("{\"a\":0}\n", bad[i], "\n", NULL);
        g_autofree char *more = g_strconcat(file, "{\"a\":2}\n{\"a\":3}\n", NULL);
        fails(JSON "map: @select .a\n", file, "/t:2:", "not a JSON record");
        fails(JSON "map: @select .a\n", more, "/t:2:", "not a JSON record");
    }
    fails(JSON "map: @select .a\n", "{\"a\":\"\\u0000\"}\n", "/t:1:", "NUL");
}

TEST(a_bad_record_has_its_line_and_can_be_skipped)
{
    const char *file = "city,amount\nRome,1\nOslo,refused\nBern\nGraz,2\n";
    fails(CITIES, file, "/t:3:", "the sink refuses it");
    gives(CSV "skip-bad: 5\nmap: @select amount\n", file, "1;<bad at 19><bad at 32>2;");
}

TEST(a_split_gets_the_header_from_the_head_and_never_as_a_record)
{
    const char *keys = "format: csv\nheader: 2\nmap: @select b\n", *file = "title\na,b\n1,2\n3,4\n";
    g_autofree char *at_header = read_from(keys, bytes_str(file), 6);
    g_autofree char *below = read_from(keys, bytes_str(file), 14);
    assert_string_equal(at_header, "2;4;");
    assert_string_equal(below, "4;");
    g_autofree char *in_title =
        read_from("format: csv\nskip-lines: 2\nmap: @select 2\n", bytes_str("a\n\"b\n1,2\n"), 2);
    assert_string_equal(in_title, "2;");
}

TEST(a_record_above_the_limit_is_an_error_even_with_skip_bad)
{
    g_autofree char *field = g_strnfill(RECORD_MAX, 'x');
    g_autofree char *file = g_strconcat("a\n\"", field, "\"\n", NULL);
    fails(CSV "skip-bad: 5\nmap: cat\n", file, "/t:2:", "longer than 16 MiB");
}

TEST(a_file_that_ends_above_its_header_is_an_error_unless_it_is_blank)
{
    const char *keys = "format: csv\nheader: 3\nmap: @select city amount\n";
    fails(keys, "city,amount\nRome,2\n", "/t:3:", "ends before its header");
    gives(keys, "\n\n", "");
}

TEST(a_repeated_header_is_a_bad_record)
{
    const char *file = "city,amount\nRome,1\ncity,amount\nRome,2\n";
    fails(CSV "map: @select city\n", file, "/t:3:", "the header is repeated");
    fails(CSV "map: cat\n", file, "/t:3:", "the header is repeated");
    gives(CSV "map: @select word\n", "word\nword\n", "word;");
}

TEST(rows_above_the_header_are_no_title_unless_a_name_confirms_it)
{
    const char *numbers = "format: csv\nheader: 3\nmap: @select 1 2\n";
    fails(numbers, "city,amount\nRome,1\nRome,2\nRome,4\n", "/t:3:", "may have no title");
    gives(numbers, "Sales of May,\n\ncity,amount\nRome,4\n", "Rome|4;");
    gives("format: csv\nheader: 2\nmap: @select city 2\n", "year,2026\ncity,amount\nRome,4\n",
          "Rome|4;");
}

TEST(where_orders_bytewise_only_by_quoted_text_dates_and_times)
{
    fails("map: cat\nwhere: 1 > 10k\n", "", "x.job:3:", "not a number");
    fails("map: cat\nwhere: 1 > $5\n", "", "x.job:3:", "not a number");
    fails("map: cat\nwhere: 1 > 01/02/2026\n", "", "x.job:3:", "not a number");
    gives("map: cat\nwhere: 1 > 2026-09\n", "2026-08-31\n2026-09-01\n", "2026-09-01\n");
    gives("map: cat\nwhere: 1 < 12:30\n", "09:00\n13:00\n", "09:00\n");
}

TEST(a_forgotten_or_wrong_format_is_an_error)
{
    fails("header: yes\nmap: @select 1\n", "city,amount\nRome,1\n", "/t:1:", "format: csv");
    fails(CSV "map: @select 1\n", "city\tamount\nRome\t1\n", "/t:1:", "sep: TAB");
    fails("sep: ,\nmap: @select 1\n", "Rome,1\n\"Rome\",2\n", "/t:2:", "format: csv");
    gives("header: yes\nsep: TAB\nmap: @select 1\n", "a,b\nc,d\n", "c,d;");
    gives("format: tsv\nsep: ,\nmap: @select 1\n", "\"Rome\",2\n", "\"Rome\";");
}

TEST(a_sort_by_a_missing_column_is_an_error_that_numbers_the_columns)
{
    const char *file = "id,city,amount\n7,Rome,1\n";
    fails(CITIES "reduce: @sort -k3,3nr\n", file, "no column 3", "1 is city, 2 is amount");
    fails(CSV "reduce: @sort -k4,4\n", file, "no column 4", "3 is amount");
    gives(CSV "map: @select city *\nreduce: @sort -k3,3nr\n", file, "Rome|7|1;");
}

TEST(null_is_a_json_null_or_a_missing_member)
{
    const char *file = "{\"i\":1,\"a\":null}\n{\"i\":2,\"a\":\"\"}\n{\"i\":3}\n"
                       "{\"i\":4,\"a\":\"null\"}\n{\"i\":5,\"a\":{}}\n";
    gives(JSON "where: .a = null\nmap: @select .i\n", file, "1;3;");
    gives(JSON "where: .a != null\nmap: @select .i\n", file, "2;4;5;");
    gives(JSON "where: .a = \"null\"\nmap: @select .i\n", file, "4;");
    fails(CITIES "where: amount != NULL\n", "", "x.job:5:", "only JSON has null");
}

TEST(the_words_of_the_key_null_are_empty_fields)
{
    const char *file = "city,amount\nRome,NULL\nOslo,\\N\nBern,2\n";
    gives(CITIES "null: NULL \\N\n", file, "Rome|;Oslo|;Bern|2;");
    gives(CITIES "null: NULL \\N\nwhere: amount > 0\n", file, "Bern|2;");
}

TEST(patterns_match_characters_in_utf_8_and_bytes_in_other_text)
{
    const char *file = "city,amount\nZürich,1\nÉcole,2\nÖl,3\n";
    gives(CITIES "where: city ~ ^Z[üu]rich$\n", file, "Zürich|1;");
    gives(CITIES "where: city ~ ^Z.rich$\n", file, "Zürich|1;");
    gives(CITIES "where: city ~ ^[ÄÖÜ]\n", file, "Öl|3;");
    gives(CITIES "where: city ~ ^[[:upper:]][a-z]+$\n", file, "École|2;Öl|3;");
    gives(CITIES "where: city ~ ^Romeé?$\n", "city,amount\nRome,1\n", "Rome|1;");
    gives("map: cat\nwhere: 1 ~ ^Z.rich$\n", "Z\xfcrich\n", "Z\xfcrich\n");
    fails(CITIES "where: city ~ [ä-ü]\n", "", "x.job:5:", "ranges are for ASCII");
    fails(CITIES "where: city ~ (ü*)+\n", "", "x.job:5:", "too complex");
}

TEST(patterns_in_the_syntax_of_perl_are_refused)
{
    fails(CITIES "where: city ~ ^\\d+$\n", "", "x.job:5:", "\\d would match the letter d");
    fails(CITIES "where: city ~ ^[\\w.]+$\n", "", "x.job:5:", "\\w would match the letter w");
    fails(CITIES "where: city ~ (?i)rome\n", "", "x.job:5:", "(? is not supported");
    fails(CITIES "where: city ~ ^a+?$\n", "", "x.job:5:", "+? is not supported");
    fails("map: @grep '(?i)rome'\n", "", "x.job:2:", "(? is not supported");
    gives("map: cat\nwhere: 1 ~ ^\\(?\\w\\+?[(?\\]$\n", "(a\\\nb\n", "(a\\\n");
}

TEST(a_file_in_utf_8_is_not_converted_from_another_encoding)
{
    const char *keys = CITIES "encoding: windows-1252\n";
    g_autofree char *blank = g_strnfill(TABLE_HEAD_BYTES - strlen("city,amount\nZ") - 1, '\n');
    g_autofree char *late = g_strconcat("city,amount\n", blank, "Zürich,2\n", NULL);
    fails(keys, "city,amount\nRome,1\nZürich,2\n", "/t:3:", "is UTF-8, not windows-1252");
    fails(keys, late, "/t:262132:", "is UTF-8, not windows-1252");
    gives(keys, "city,amount\nJOS\xc9\x92S,1\nZ\xfcrich,2\n", "JOSÉ’S|1;Zürich|2;");
}

TEST(a_repeated_header_in_another_order_cannot_be_skipped)
{
    const char *keys = CSV "skip-bad: 5\nmap: @select city\n";
    fails(keys, "city,user\nRome,a\nuser,city\nb,Rome\n", "/t:3:", "in another order");
    fails(keys, "city,user\nRome,a\n\xef\xbb\xbf\"User\", city\n", "/t:3:", "in another order");
    fails("header: yes\nmap: cat\n", "city\tuser\nuser\tcity\n", "/t:2:", "in another order");
    gives(keys, "city,user\n\"City\",\"User\"\nRome,a\n", "<bad at 10>Rome;");
    gives(keys, "city,user\nuser,user\ncity,a\n", "user;city;");
}

TEST(a_constant_that_means_something_else_needs_quotes)
{
    const char *file = "ordered,shipped\n1,1\nshipped,2\n";
    fails(CSV "map: cat\nwhere: ordered = shipped\n", file, "/t:1:", "write \"shipped\" in quotes");
    gives(CSV "map: cat\nwhere: ordered = \"shipped\"\n", file, "shipped,2\n");
    gives(CSV "map: cat\nwhere: ordered = 2024\n", "ordered,2024\n2024,1\n", "2024,1\n");
    fails(CITIES "where: city != “New York”\n", "", "x.job:5:", "straight quotes");
    fails(CITIES "where: city ~ ‘^R’\n", "", "x.job:5:", "straight quotes");
    fails(JSON "map: cat\nwhere: .ok = True\n", "", "x.job:4:", "true, false and null");
    fails(JSON "map: cat\nwhere: .ok != None\n", "", "x.job:4:", "true, false and null");
    fails(JSON "map: cat\nwhere: .a = .b\n", "", "x.job:4:", "needs a command");
    gives(JSON "map: @select .ok\nwhere: .ok = true\n", "{\"ok\":true}\n{\"ok\":1}\n", "true;");
}

TEST(a_date_or_time_is_ordered_only_against_fields_of_its_form)
{
    fails("map: cat\nwhere: 1 >= 2026-09-01\n", "2026-09-02\n25.01.2020\n", "/t:2:", "not a date");
    fails("map: cat\nwhere: 1 >= '2026-09-01'\n", "2026/01/01\n", "/t:1:", "not a date");
    fails("map: cat\nwhere: 1 > 2026-09-01T10:00\n", "2026-09-01 9:00\n", "/t:1:", "not a date");
    fails("map: cat\nwhere: 1 < 12:30\n", "9:00\n", "/t:1:", "not a date or time");
    fails("map: cat\nwhere: 1 < 2026-09-1\n", "", "x.job:3:", "not a number");
    gives("map: @select 2\nwhere: 1 < 2026-09-01\n", "\ta\n2026-08-31 10:00\tb\n", "b;");
}

TEST(a_blank_line_is_a_row_only_in_a_table_of_one_column)
{
    gives("format: csv\nreduce: @count\n", "\nyes\n\nno\n", "\nyes\n\nno\n");
    gives("format: tsv\nmap: @select 1\n", " \n\na", " ;;a;");
    gives("format: csv\nmap: @select 1\n", "\n\n", ";;");
    gives(CSV "map: @select a\n", "\na\n\n1\n", ";1;");
    gives("format: csv\nmap: @select 1\n", "\n\na,b", "a;");
    gives("format: csv\nmap: @select 2\n", "\n\n", "");
    gives("map: @select 1\n", "a\n\nb\n", "a;b;");
    fails("format: csv\nmap: @select 1\n", "\na\tb\n", "/t:2:", "sep: TAB");
}

TEST(between_blanks_a_name_needs_rows_as_wide_as_the_header)
{
    const char *keys = "sep: BLANKS\nheader: yes\nmap: @select y\n";
    fails(keys, "x y\n1 4 10\n", "/t:2:", "use numbers");
    fails(keys, "# x y z\n4 10 7\n", "/t:2:", "use numbers");
    fails(keys, "x y\nRome 1\nNew York 2\n", "/t:3:", "use numbers");
    gives("sep: BLANKS\nheader: yes\nmap: @select 3\n", "x y\n1 4 10\n", "10;");
}

TEST(no_advice_makes_a_row_the_header)
{
    const char *log = "#Version: 1\n#Fields: uri bytes\n/a\t10\n", *titled = "Sales\n/a\t10\n";
    fails("header: 2\nmap: @select 2\n", log, "/t:2:", "comment: # and remove header");
    fails("header: 3\nmap: @select 2\n", log, "warning-header /t:3:", "seems to be a row");
    fails("header: yes\ncomment: #\nmap: cat\n", log, "/t:3:", "seems to be a row");
    fails("header: 2\ncomment: #\nmap: cat\n", log, "/t:2:", "is a comment");
    gives("comment: #\nmap: @select 2\n", log, "10;");
    fails("header: yes\nmap: @select 2\n", titled, "/t:1:", "skip-lines: 1 and remove header");
    gives("skip-lines: 1\nmap: @select 2\n", titled, "10;");
    fails(CSV "map: @select Rome\n", "city,amount\nRome,1\n", "/t:1:", "use one of its names");
    fails("map: @select 1\n", "refused\n", "/t:1:", "header: yes");
    gives("map: @select 1\n", "1\nrefused\n", "/t:2: the sink refuses it");
}

TEST(comment_lines_are_skipped_outside_quotes)
{
    const char *file = "# a,\"b\ncity,amount\n\"x\n#y\",1\n#\n\"#z\",2\n";
    gives(CITIES "comment: #\n", file, "x\n#y|1;#z|2;");
    gives(JSON "comment: //\nmap: @select .a\n", "// \"\n{\"a\":1}\n", "1;");
    fails(CITIES, "city,amount\n# none\n", "/t:2:", "comment: #");
}

TEST(a_line_that_where_excludes_need_not_have_the_columns)
{
    gives("sep: BLANKS\nwhere: 1 !~ ^#\nmap: @select 3\n", "#v 1\na b c\n#v 1\n", "c;");
    gives("format: csv\nwhere: 1 !~ ^#\nmap: @select 2\n", "#v\na,b\n#,,\n", "b;");
    gives(CITIES "where: city != Total\n", "city,amount\nRome,1\nTotal\n", "Rome|1;");
    fails("where: 1 = a\nmap: @select 2\n", "a;b\n", "/t:1:", "sep: ;");
    fails(CITIES "where: amount = 1\n", "city,amount\nRome,2,1\n", "/t:2:", "3 fields");
}

TEST(a_quote_after_spaces_opens_a_field_if_spaces_are_trimmed)
{
    const char *file = "1, \"a, b\", 2\n";
    gives(CITIES, "amount, \"city\"\n1,  \"a,\n\"\"\" \n2, \"Big\" Ben\n",
          "a,\n\"|1;\"Big\" Ben|2;");
    fails("format: csv\nmap: @select 3\n", file, "/t:1:", "trim: yes");
    gives("format: csv\ntrim: yes\nmap: @select 3\n", file, "2;");
    gives("format: csv\ntrim: yes\nmap: cat\n", file, "1,\"a, b\",2\n");
    gives("format: csv\ntrim: no\nmap: @select 3\n", file, " b\";");
    gives("format: csv\nmap: @select 3\n", "1, \"a\",2\n", "2;");
    gives(CSV "map: cat\n", "a, b\n1, 2\n", "1, 2\n");
    gives(CSV "feed: files\nmap: cat in/*\n", "a, b\n1, \"2\"\n", "1,\"2\"\n");
}

TEST(a_backslash_escapes_a_quote_if_the_spec_says_so)
{
    const char *file = "city,amount\n\"\\\"a\\\", \\\\\",\\1\n";
    fails(CITIES, file, "/t:2:", "escape: backslash");
    fails("format: csv\nreduce: @count\n", "\"a \\\"b\\\"\",1\n", "/t:1:", "escape: backslash");
    gives(CITIES "escape: backslash\n", file, "\"a\", \\|\\1;");
    gives(CSV "escape: backslash\nmap: cat\n", file, "\"\"\"a\"\", \\\",\\1\n");
}

TEST(a_lone_surrogate_becomes_the_replacement_character)
{
    gives(JSON "map: @select .a\n",
          "{\"\\ud83d\":1,\"a\":\"\\ude00\\ud83d\\u0041\\uD83D\\ud83d\\ude00\\\\ud83d\"}\n",
          "\ufffd\ufffdA\ufffd😀\\ud83d;");
}

TEST(a_constant_that_only_looks_like_the_field_is_an_error)
{
    const char *file = "city,amount\nNew York,1\nZürich,2\n";
    fails(CITIES "where: city !=\u00a0Rome\n", file, "doubt", "U+00A0");
    fails(CITIES "where: city ~ Rome\u200b\n", file, "doubt", "U+200B");
    fails(CITIES "where: city = Z\xfcrich\n", "", "x.job:5:", "as UTF-8");
    fails(CITIES "where: city = New\u00a0York\n", file, "/t:2:", "type the value again");
    fails(CITIES "where: city !~ ^Zu\u0308\n", file, "/t:3:", "type the value again");
    fails("map: cat\nwhere: 1 = Zürich\n", "Z\xfcrich\n", "/t:1:", "encoding: windows-1252");
    gives("map: cat\nwhere: 1 = 'a\u00a0z'\n", "a\u00a0z\na z\n", "a\u00a0z\n");
    gives("map: cat\nwhere: 1 ~ a[\u00a0]z\n", "a\u00a0z\na z\n", "a\u00a0z\n");
}

TEST(lookalikes_in_windows_1252_are_those_of_iconv)
{
    for (unsigned byte = 0x80; byte <= UINT8_MAX; byte++) {
        const char text[] = {'a', (char)byte, '\0'};
        g_autofree char *expected = g_convert(text, -1, "UTF-8", "WINDOWS-1252", NULL, NULL, NULL);
        g_autofree char *utf8 = lookalike_recoded(text);
        g_autofree char *back = utf8 ? lookalike_recoded(utf8) : NULL;
        assert_string_equal(utf8 ? utf8 : "", expected ? expected : "");
        assert_string_equal(back ? back : text, text);
        assert_true(!utf8 == !back);
    }
    assert_null(lookalike_recoded("Łódź"));
}

TEST(a_mistyped_operator_is_no_part_of_the_constant)
{
    static const char *const typos[] = {"=>5", "=< 5", "===a", "!==a", "=!a", "~=a", "= =a"};
    for (unsigned i = 0; i < ARRAY_LEN(typos); i++) {
        g_autofree char *keys = g_strconcat("map: cat\nwhere: 1 ", typos[i], NULL);
        fails(keys, "7\n", "where: ", "is not one of");
    }
    fails("map: cat\nwhere: 1=a&&2=b\n", "a\tb\n", "doubt", "only \"and\"");
    gives("map: cat\nwhere: 1 = >50K and 1!=<none>\n", ">50K\n", ">50K\n");
}

TEST(a_comment_in_a_value_ends_with_its_line)
{
    gives("map: @select 1 # key\n 2\nwhere: 1 = a # one\n and 2 = c\n", "a\tb\na\tc\n", "a|c;");
}

TEST(an_open_quote_in_a_title_hides_no_row)
{
    gives("format: csv\nskip-lines: 1\nmap: @select 2\n", "\"May\na,1\n\"b\",2\n", "1;2;");
    gives("format: csv\nskip-lines: 1\nmap: @select 2\n", "\"May\ra,1\r", "1;");
    fails("format: csv\nheader: 2\nmap: cat\n", "\"May\nk\n\"a\"\nb\n", "/t:1:", "skip-lines: 1");
}

TEST(blank_lines_between_comments_are_rows)
{
    gives("format: csv\ncomment: #\nmap: @select 1\n", "# a\n\n# b\n\n", ";;");
}

TEST(an_engine_gets_a_blank_row_in_quotes)
{
    gives(CSV "feed: files\nmap: cat in/*\n", "k\n\na\n\nb\n", "\"\"\na\n\"\"\nb\n");
}

TEST(null_takes_lists_and_texts_with_blanks)
{
    const char *file = "NA\nNULL\nnot set\nset\n";
    gives("map: @select 1\nnull: [NA,NULL]\n", file, ";;not set;set;");
    gives("map: @select 1\nnull: \"NA NULL\"\n", file, ";;not set;set;");
    gives("map: @select 1\nnull: [\"NA\"]\n", file, ";NULL;not set;set;");
    gives("map: @select 1\nnull: [NA]\n", file, ";NULL;not set;set;");
    gives("map: @select 1\nnull: [\"not set\", NA]\n", file, ";NULL;;set;");
    gives("map: @select 1\nnull: NA 'not set'\n", file, ";NULL;;set;");
    fails("map: @select 1\nnull: 'not set'\n", file, "x.job:3:", "write ['not set']");
}

TEST(a_second_operator_is_an_error_if_a_field_meets_it)
{
    fails("map: cat\nwhere: 1 = >2\n", "1\n3\n", "doubt", "second operator");
    fails("map: cat\nwhere: 1 = ~Bonn\n", "Bonn\n", "doubt", "second operator");
    gives("map: cat\nwhere: 1 = >2\n", "1\n2\n>2\n", ">2\n");
    gives("map: cat\nwhere: 1 = '>2'\n", "3\n>2\n", ">2\n");
}

TEST(a_time_with_an_offset_is_a_point_in_time)
{
    const char *file = "2026-09-01T11:00Z\ta\n2026-09-01 12:30:00+03\tb\n";
    gives("map: @select 2\nwhere: 1 > 2026-09-01 12:00:00+02\n", file, "a;");
    gives("map: @select 2\nwhere: 1 > 2026-09-01T12:00\n", file, "b;");
}

TEST(a_comment_hides_no_continued_line)
{
    const char *file = "a\tb\na\tc\n";
    gives("map: @select 2\nwhere: >\n 1 = a # one\n and 2 = c\n", file, "c;");
    gives("map: @select 2\nwhere: 1 = a\n# two\n and 2 = c\n", file, "c;");
    fails("map: >\n cat # all\n | sort\n", file, "x.job:2:", "column 1");
    fails("map: cat\n#reduce: sort |\n uniq\n", file, "x.job:4:", "no value to continue");
}

TEST(an_aggregate_that_could_be_misread_is_refused)
{
    fails(CSV "map: @select k t:1-10\nreduce: @max t\n", "", "x.job:5:", "only t:1-10");
    fails(CSV "reduce: @sum amount as total\n", "", "x.job:4:", "out-columns");
}

T_MAIN()
