/* SPDX-License-Identifier: Apache-2.0 */
/* Files that end within a record when they are pinned, and grow before they are read. */
#include "tests/unit/fs/volume_t.h"
#include "tests/unit/mr/rig.h"

#include <string.h>
#include <zstd.h>
#include "cluster/base/level.h"
#include "mr/task/taskio.h"

#define TEXT(s) bytes_of(s, sizeof(s) - 1)
#define CSV_SUM "format: csv\nheader: yes\nmap: @select k v\nreduce: @sum\n"

static struct rig g;

static void append(const char *name, struct bytes text)
{
    struct volume_file *f = open_file(g.v, find(g.v, FS_ROOT, name), O_WRONLY | O_APPEND);
    assert_int_equal(volume_write(f, text.p, text.n, 0, &g.who), text.n);
    volume_file_close(f);
}

/* The node is drained, so the job is planned, but no task begins. */
static void pin(const char *keys, struct bytes text)
{
    g_autofree char *spec = g_strconcat("input: /log\n", keys, NULL);
    rig_write(&g, "/log", (const char *)text.p, text.n);
    g.drained[1] = true;
    T_OK(rig_submit(&g, "x", spec));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "state     running"));
}

static const char *finish(void)
{
    g.drained[1] = false;
    const char *state = rig_wait(&g, "x");
    if (strcmp(state, "failed") == 0)
        fail_msg("%s", rig_cat(&g, "x", "error"));
    return rig_output(&g, "x");
}

static void check(const char *keys, struct bytes pinned, struct bytes more, const char *want)
{
    rig_begin(&g, 1);
    pin(keys, pinned);
    if (more.n)
        append("log", more);
    assert_string_equal(finish(), want);
    rig_end(&g);
}

/* The result of `n` times `row` between the two texts; in a buffer that the next call frees. */
static struct bytes rows(const char *first, const char *row, unsigned n, const char *last)
{
    static GString *s;
    s = s ? g_string_assign(s, first) : g_string_new(first);
    for (unsigned i = 0; i < n; i++)
        g_string_append(s, row);
    g_string_append(s, last);
    return bytes_of(s->str, s->len);
}

TEST(an_unfinished_line_is_left_out_and_counted)
{
    rig_begin(&g, 1);
    pin("reduce: @sum\n", TEXT("a\t1000\na\t25"));
    append("log", TEXT("00\n"));
    assert_string_equal(finish(), "a\t1000\n");
    assert_int_equal(rig_counter(&g, "x", TASK_UNFINISHED_COUNTER), 1);
    rig_end(&g);
}

TEST(a_last_line_stays_if_the_file_has_not_grown_or_goes_on_with_its_end)
{
    check("map: cat\n", TEXT("1\n25"), BYTES_NONE, "1\n25\n");
    check("map: cat\n", TEXT("1\n25"), TEXT("\n3\n"), "1\n25\n");
    check("map: cat\n", TEXT("1\n25"), TEXT("\r\n3"), "1\n25\n");
}

TEST(commands_and_items_do_not_get_it)
{
    check("map: cat\n", TEXT("1\n25"), TEXT("00\n"), "1\n");
    check("feed: files\nmap: cat in/*\n", TEXT("1\n25"), TEXT("00\n"), "1\n");
    check("each: line\nmap: echo $1\n", TEXT("1\n25"), TEXT("00\n"), "1\n");
    check("each: line\nmap: echo $1\n", TEXT("25"), TEXT("00\n"), "");
}

TEST(files_that_are_passed_byte_for_byte_stay_whole)
{
    check("split: file\nmap: wc -c\n", TEXT("1\n25"), TEXT("00\n"), "4\n");
    check("map: wc -c\n", TEXT("\1\2\0\3\n\4\5\0\6"), TEXT("\7"), "9\n");
}

TEST(each_format_has_its_own_end_of_a_record)
{
    check("format: nul to line\nmap: tr '\\0' '\\n'\n", TEXT("1\0002\n"), TEXT("3\0"), "1\n");
    check("format: fixed 3 to line\nmap: wc -c\n", TEXT("abcd\n"), TEXT("f"), "3\n");
    check("format: jsonl\nmap: @select k\n", TEXT("{\"k\":1}\n{\"k\":2"), TEXT("5}\n"), "1\n");
    check(CSV_SUM, TEXT("k,v\na,1\na,25"), TEXT("00\n"), "a,1\n");
    check(CSV_SUM, TEXT("k,v\na,1\n\"a\n"), TEXT("\nb\",2\n"), "a,1\n");
    check(CSV_SUM, TEXT("k,v\ra,1\ra,25"), TEXT("00\r"), "a,1\n");
    check(CSV_SUM, TEXT("\377\376k\0,\0v\0\n\0a\0,\0001\0\n\0a\0,\0002\0"), TEXT("5\0"), "a,1\n");
}

TEST(an_unfinished_line_of_utf16_has_no_words)
{
    check("map: @words\n", TEXT("\377\376a\0\n\0b\0"), TEXT("c\0"), "a\t1\n");
    check("map: @words\n", TEXT("\377\376a\0\n\0b\0\n\0"), TEXT("c\0"), "a\t1\nb\t1\n");
}

TEST(a_quote_that_is_never_closed_does_not_take_the_rows_after_it_along)
{
    rig_begin(&g, 1);
    pin(CSV_SUM, TEXT("k,v\na,1\n\"b,2\nc,3\nd,4\n"));
    append("log", TEXT("e,5\nf,6\ng,7\n"));
    g.drained[1] = false;
    assert_string_equal(rig_wait(&g, "x"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "/log:3");
    rig_end(&g);
}

TEST(a_quoted_field_is_unfinished_if_it_is_closed_later_or_is_in_its_first_line)
{
    check(CSV_SUM, TEXT("k,v\na,1\n\"a\n"), rows("", "line\n", 500000, "\",2"), "a,1\n");
    check(CSV_SUM, TEXT("k,v\na,1\n\"a\n"), TEXT("b\",2\n\"c\n"), "a,1\n");
    check(CSV_SUM, TEXT("k,v\n\"\n\",1\n\"a"), TEXT("b"), "\"\n\",1\n");
}

TEST(a_table_whose_header_is_unfinished_is_empty)
{
    check(CSV_SUM, TEXT("k,"), TEXT("v\na,1\n"), "");
}

TEST(only_the_split_in_which_the_record_begins_leaves_it_out)
{
    g_autofree char *line = g_strnfill(KIB(200), '1');
    g_autofree char *quoted = g_strdup_printf("\"%s", rows("", "a,1\n", 50000, "").p);
    check("split: 64K\nreduce: @sum\n", rows("", "a\t1\n", 80000, "a\t2"), TEXT("5\n"),
          "a\t80000\n");
    check("split: 64K\nreduce: @sum\n", rows("", "a\t1\n", 16384, line), TEXT("5\n"), "a\t16384\n");
    check("split: 64K\n" CSV_SUM, rows("k,v\n", "a,1\n", 30000, quoted), TEXT("\",5\n"),
          "a,30000\n");
}

/* In a buffer that the next call but one overwrites. */
static struct bytes packed(struct bytes text)
{
    static uint8_t buffers[2][KIB(4)];
    static unsigned calls;
    uint8_t *p = buffers[calls++ % 2];
    const size_t n = ZSTD_compress(p, sizeof *buffers, text.p, text.n, 1);
    assert_false(ZSTD_isError(n));
    return bytes_of(p, n);
}

TEST(a_member_of_a_compressed_file_may_end_within_a_record)
{
    check("map: cat\n", packed(TEXT("1\n25")), packed(TEXT("00\n")), "1\n");
    check("map: cat\n", packed(TEXT("1\n25")), BYTES_NONE, "1\n25\n");
    check("map: wc -c\n", packed(TEXT("\1\2\0\3\n\4\5\0\6")), packed(TEXT("\7")), "9\n");
    check(CSV_SUM, packed(TEXT("k,v\na,1\n\"a\n")), packed(TEXT("b\",2\n")), "a,1\n");
    check("reduce: @sum\n", packed(rows("", "a\t1\n", 700000, "a\t2")), packed(TEXT("5\n")),
          "a\t700000\n");
}

TEST(the_snapshot_of_a_job_cuts_no_record)
{
    check("snapshot: yes\nmap: cat\n", TEXT("1\n25"), TEXT("00\n"), "1\n");
    check("snapshot: yes\nmap: cat\n", TEXT("1\n25"), BYTES_NONE, "1\n25\n");
    check("snapshot: yes\nreduce: @sum\n", rows("", "a\t1\n", 400000, "a\t2"), TEXT("5\n"),
          "a\t400000\n");
}

TEST(the_snapshot_of_a_job_costs_no_request_for_each_small_file)
{
    enum { FILES = 1000 };
    const struct bytes texts[] = {TEXT("a"), packed(TEXT("a\n"))};
    uint64_t bytes = 0;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *path = g_strdup_printf("/in/%u", i);
        rig_write(&g, path, (const char *)texts[i % 2].p, texts[i % 2].n);
        bytes += texts[i % 2].n;
    }
    g.drained[1] = true;
    T_OK(rig_submit(&g, "x", "input: /in\nsnapshot: yes\nreduce: @count\nreduces: 1\n"));
    T_EVENTUALLY(strstr(rig_cat(&g, "x", "status"), "state     running"));
    rig_append(&g, "/in/500", "b\n");
    const unsigned before = rig_inode_reads(&g);
    assert_string_equal(finish(), "a\t999\n");
    assert_in_range(rig_inode_reads(&g) - before, 1, FILES / 2);
    assert_int_equal(rig_counter(&g, "x", "raftfs\tmap-read-bytes"), bytes - 1);
    rig_end(&g);
}

TEST(a_log_that_was_written_anew_tells_nothing_about_its_snapshot)
{
    rig_begin(&g, 1);
    pin("snapshot: yes\nmap: cat\n", TEXT("1\n25"));
    rig_put(&g, "/log", "another text\n");
    assert_string_equal(finish(), "1\n25\n");
    rig_end(&g);
}

static void check_update(const char *keys, struct bytes pinned, struct bytes more, const char *want)
{
    g_autofree char *incremental = g_strconcat("every: 100ms\n", keys, NULL);
    rig_begin(&g, 1);
    pin(incremental, pinned);
    append("log", more);
    (void)finish();
    T_EVENTUALLY(rig_counter(&g, "x", "updates") > 0);
    assert_string_equal(rig_sorted(rig_output(&g, "x")), want);
    rig_end(&g);
}

TEST(an_update_reads_the_record_once)
{
    check_update("reduce: @sum\n", rows("", "a\t1\n", 100000, "b\t2"), TEXT("5\nc\t1\n"),
                 "a\t100000\nb\t25\nc\t1\n");
    check_update("each: line\nmap: echo $1\n", TEXT("1\n25"), TEXT("00\n"), "1\n2500\n");
}

TEST(an_update_reads_a_row_that_was_cut_at_a_newline_within_quotes)
{
    check_update(CSV_SUM, rows("k,v,note\n", "a,1,\n", 100000, "b,2,\"one\n"),
                 TEXT("two\"\nc,3,\n"), "a,100000\nb,2\nc,3\n");
}

TEST(a_run_of_the_old_rules_gets_the_unfinished_line)
{
    rig_begin(&g, 1);
    fake_level(g.cluster, LEVEL_OLDEST);
    pin("map: cat\n", TEXT("1\n25"));
    append("log", TEXT("00\n"));
    assert_string_equal(finish(), "1\n25\n");
    rig_end(&g);
}

T_MAIN()
