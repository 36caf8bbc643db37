/* SPDX-License-Identifier: Apache-2.0 */
/* Text as Windows and spreadsheets save it, and reports for spreadsheets, wherever the input is cut. */
#include "mr/spec/spec.h"
#include "tests/unit/mr/rig.h"

#include <bzlib.h>

#define BOM    "\xef\xbb\xbf"
#define WORDS  "input: /t\nmap: @words -i\nreduce: @count\nreduces: 1\n"
#define COUNT  "input: /t\nheader: yes\nmap: @select 1\nreduce: @count\nreduces: 1\n"
#define CSV    "input: /t\nformat: csv\nheader: yes\n"
#define REPORT CSV "out-header: first\n"
#define SMALL  "split: 1K\n"

static struct rig g;

/* The output or the error. */
static const char *run(const char *spec)
{
    if (rig_submit(&g, "x", spec) < 0)
        fail_msg("%s", rig_cat(&g, NULL, "last-error"));
    return strcmp(rig_wait(&g, "x"), "failed") == 0 ? rig_cat(&g, "x", "error")
                                                    : rig_output(&g, "x");
}

static void repeat(GString *to, const char *line, unsigned n)
{
    while (n--)
        g_string_append(to, line);
}

static void put_converted(const char *text, const char *encoding)
{
    gsize n;
    g_autofree char *converted = g_convert(text, -1, encoding, "UTF-8", NULL, &n, NULL);
    rig_write(&g, "/t", converted, n);
}

/* Compresses each `step` bytes by themselves. */
static void put_members(GString *text, size_t step)
{
    static char file[KIB(64)];
    unsigned at = 0;
    for (size_t from = 0; from < text->len; from += step) {
        unsigned n = sizeof file - at;
        T_OK(BZ2_bzBuffToBuffCompress(file + at, &n, text->str + from,
                                      (unsigned)MIN(step, text->len - from), 1, 0, 0));
        at += n;
    }
    rig_write(&g, "/t", file, at);
}

/* --- encodings -------------------------------------------------------------------------------- */

TEST(words_are_the_same_in_each_encoding_of_unicode)
{
    static const char *const encodings[] = {"UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32LE"};
    g_autoptr(GString) text = g_string_new(BOM);
    repeat(text, "Grün,GRÜN 𐐀\r\n", 40000); /* several frames, which cut its characters */
    rig_begin(&g, 1);
    for (size_t i = 0; i < ARRAY_LEN(encodings); i++) {
        put_converted(text->str, encodings[i]);
        assert_string_equal(run(WORDS "split: 300K\n"), "grün\t80000\n𐐨\t40000\n");
    }
    rig_end(&g);
}

TEST(a_word_is_the_same_with_detached_accents)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", "grün GRU\u0308N \u2764\ufe0fgru\u0308n\n");
    assert_string_equal(run(WORDS), "grün\t3\n");
    rig_end(&g);
}

TEST(grep_gets_utf_16_without_its_mark_and_with_its_blank_lines)
{
    rig_begin(&g, 1);
    put_converted(BOM "ok\n\nÄ\nok", "UTF-16LE");
    assert_string_equal(run("input: /t\nmap: @grep -v ^ok\n"), "\nÄ\n");
    rig_write(&g, "/t", "\xff\xfex\0\0\xd8y\0\n", 9); /* half a pair, and half a character */
    assert_string_equal(run("input: /t\nmap: @grep x\n"), "x\uFFFDy\n");
    rig_end(&g);
}

TEST(an_incremental_job_reads_a_grown_file_of_utf_16_again)
{
    g_autoptr(GString) text = g_string_new(BOM);
    repeat(text, "中\n", 1000);
    rig_begin(&g, 1);
    put_converted(text->str, "UTF-16LE");
    assert_string_equal(run(WORDS SMALL "every: 100ms\n"), "中\t1000\n");
    rig_append(&g, "/t", "\x87\x65");
    T_EVENTUALLY(g_strcmp0(rig_output(&g, "x"), "中\t1000\n文\t1\n") == 0);
    rig_end(&g);
}

TEST(words_of_another_encoding_are_an_error_with_the_remedy)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", "gr\xfcn\n");
    T_CONTAINS(run(WORDS), "/t is not UTF-8");
    T_CONTAINS(run("input: /t\nmap: @grep grün\n"), "encoding: windows-1252");
    assert_string_equal(run(WORDS "encoding: windows-1252\n"), "grün\t1\n");
    assert_string_equal(run(WORDS "encoding: bytes\n"), "gr\t1\nn\t1\n");
    assert_string_equal(run("input: /t\nmap: @grep gr.n\n"), "gr\xfcn\n");
    rig_put(&g, "/t", "k\nx\ncaf\xe9\n");
    T_CONTAINS(run(WORDS "format: csv\nheader: yes\nskip-bad: 5\n"), "/t is not UTF-8");
    rig_put(&g, "/t", "\xe4\xee\xec\n");
    T_CONTAINS(run(WORDS), "/t is not UTF-8");
    rig_end(&g);
}

/* The first 64 KiB end after the first byte of an apostrophe. */
TEST(a_long_line_of_utf8_is_not_taken_for_another_encoding)
{
    g_autoptr(GString) line = g_string_new(" ");
    repeat(line, "ab’ ", 20000);
    rig_begin(&g, 1);
    rig_put(&g, "/t", g_string_append_c(line, '\n')->str);
    T_CONTAINS(run(WORDS), "\t20000\n");
    rig_end(&g);
}

TEST(some_garbage_in_a_log_is_only_a_warning)
{
    g_autoptr(GString) rare = g_string_new("ok\xfcok\n");
    repeat(rare, "ok\n", 100);
    const char *const logs[] = {
        "ok \x16\x03\xfcx\xe9\n", "ok \xff\xfe\n",          "ok\xc3\nok\xe2\x82\n",
        "\x93ok\x94\n",           "ok ä\nok ö\nok\xfcok\n", rare->str,
    };
    rig_begin(&g, 1);
    for (size_t i = 0; i < ARRAY_LEN(logs); i++) {
        rig_put(&g, "/t", logs[i]);
        T_CONTAINS(run(WORDS), "ok\t");
        T_CONTAINS(rig_cat(&g, "x", "status"), "encoding: windows-1252");
    }
    rig_end(&g);
}

TEST(grep_takes_cr_for_the_line_end_of_a_file_without_lf)
{
    static const char grep[] = "input: /t\nmap: @grep -v one\n";
    rig_begin(&g, 1);
    rig_put(&g, "/t", "one\r\rtwo\r");
    assert_string_equal(run(grep), "\ntwo\n");
    put_converted(BOM "one\rtwo", "UTF-16LE");
    assert_string_equal(run(grep), "two\n");
    g_autoptr(GString) packed = g_string_new("one\rtwo");
    put_members(packed, packed->len);
    assert_string_equal(run(grep), "two\n");
    rig_put(&g, "/t", "10%\r99%\r\n");
    assert_string_equal(run(grep), "10%\r99%\r\n");
    rig_put(&g, "/t", "one\n10%\r99%");
    assert_string_equal(run(grep), "10%\r99%\n");
    rig_end(&g);
}

/* --- what spreadsheets add -------------------------------------------------------------------- */

/* 1000 empty rows between the data, and 1000 below it. */
static GString *padded_table(const char *header, const char *row, const char *empty)
{
    GString *text = g_string_new(header);
    repeat(text, empty, 1000);
    g_string_append(text, row);
    repeat(text, empty, 1000);
    return text;
}

TEST(only_the_empty_rows_below_the_data_are_left_out_in_any_split)
{
    g_autoptr(GString) csv = padded_table("sep=,\r\na,b\r\n", "x,1\r\n", ",\r\n");
    g_autoptr(GString) tsv = padded_table("a\tb\r\n", "x\t1\r\n", "\t\r\n");
    rig_begin(&g, 1);
    rig_put(&g, "/t", g_string_append(csv, "\r\n,")->str);
    assert_string_equal(run(COUNT "format: csv\n"), ",1000\nx,1\n");
    assert_string_equal(run(COUNT "format: csv\n" SMALL), ",1000\nx,1\n");
    assert_int_equal(rig_counter(&g, "x", "raftfs\tskipped-blank-lines"), 1003);
    rig_put(&g, "/t", tsv->str);
    assert_string_equal(run(COUNT "format: tsv\n" SMALL), "\t1000\nx\t1\n");
    put_members(tsv, 50);
    assert_string_equal(run(COUNT "format: tsv\n" SMALL), "\t1000\nx\t1\n");
    rig_end(&g);
}

TEST(an_appended_row_makes_rows_of_the_empty_ones_above_it)
{
    g_autoptr(GString) text = g_string_new("a,b\r\n");
    repeat(text, "x,123456789\r\n", 20000);
    repeat(text, ",\r\n", 30000);
    rig_begin(&g, 1);
    rig_put(&g, "/t", text->str);
    assert_string_equal(run(COUNT "format: csv\nsplit: 32K\nevery: 100ms\n"), "x,20000\n");
    rig_append(&g, "/t", "y,1\r\n");
    T_EVENTUALLY(strstr(rig_output(&g, "x"), "y,1") != NULL);
    assert_string_equal(rig_output(&g, "x"), ",30000\nx,20000\ny,1\n");
    rig_end(&g);
}

/* --- reports ---------------------------------------------------------------------------------- */

TEST(a_report_guards_formulas_and_no_numbers)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t",
            "=a,b\n=1,-5\n\"@SUM(1,2)\",+49 (30) 1\n\t=1,-x|y\n''=1,'tis\n\"x,=1\",\"\r=1\"\n");
    assert_string_equal(
        run(REPORT "map: @identity\n"),
        "'=a,b\n'=1,-5\n\"'@SUM(1,2)\",+49 (30) 1\n'\t=1,'-x|y\n''=1,'tis\n\"x,=1\",\"'\r=1\"\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "out-formulas: yes");
    rig_end(&g);
}

TEST(a_report_is_sorted_by_its_true_values)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", "k,v\n=1,-2\n5,1\nA,1\n'=1,-3\n");
    assert_string_equal(run(REPORT "map: @select k v\nreduce: @sum\nreduces: 1\n"),
                        "k,sum_v\n5,1\n'=1,-5\nA,1\n");
    rig_end(&g);
}

TEST(only_the_built_ins_of_a_report_guard)
{
    rig_begin(&g, 1);
    rig_put(&g, "/t", "k,v\n=1,''=2\n");
    assert_string_equal(run(REPORT "map: @select *\nout-formulas: yes\n"), "k,v\n=1,'=2\n");
    assert_string_equal(run(CSV "map: @select *\n"), "=1,'=2\n");
    assert_string_equal(run(CSV "map: cat\nout-columns: k,v\n"), "k,v\n=1,'=2\n");
    assert_string_equal(
        run(CSV "map: @select *\nout-header: yes\nthen:\nformat: csv\nheader: yes\nmap: cat\n"),
        "=1,'=2\n");
    rig_end(&g);
}

/* Rows of two fields, as built-ins write them. */
static GByteArray *random_rows(struct rng *r)
{
    static const char bytes[] = "''==+-@|!(a1, \t\r\n\"";
    GByteArray *rows = g_byte_array_new();
    for (unsigned i = 0; i < 60000; i++) {
        uint8_t field[24];
        const size_t n = 1 + rng_below(r, rng_below(r, 8) ? 4 : sizeof field);
        for (size_t k = 0; k < n; k++)
            field[k] = (uint8_t)bytes[rng_below(r, strlen(bytes))];
        csv_append_field(',', bytes_of(field, n), rows);
        g_byte_array_append(rows, (const uint8_t *)(i % 2 ? "\n" : ","), 1);
    }
    return g_byte_array_append(rows, (const uint8_t *)"", 1);
}

TEST(a_job_that_reads_a_report_gets_the_true_values)
{
    struct rng r = t_rng();
    g_autoptr(GByteArray) rows = random_rows(&r);
    rig_begin(&g, 1);
    rig_put(&g, "/t", (const char *)rows->data);
    const char *report = run("input: /t\nformat: csv\nmap: @select 1 2\nout-columns: \"=a\",b\n");
    assert_true(strlen(report) > rows->len + 1000);
    rig_put(&g, "/t", report);
    assert_true(strcmp(run(CSV "map: @select \"=a\" b\n"), (const char *)rows->data) == 0);
    assert_true(strcmp(run(CSV "map: cat\n"), (const char *)rows->data) == 0);
    rig_end(&g);
}

T_MAIN()
