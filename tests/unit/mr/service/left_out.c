/* SPDX-License-Identifier: Apache-2.0 */
/* A job that ends `done` has read all of its input, and says what it has skipped on purpose. */
#include "mr/service/worker/compress.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

static void expect_output(struct rig *g, const char *spec, const char *want)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "done");
    assert_string_equal(rig_output(g, "x"), want);
}

static void expect_failure(struct rig *g, const char *spec, const char *why)
{
    T_OK(rig_submit(g, "x", spec));
    assert_string_equal(rig_wait(g, "x"), "failed");
    T_CONTAINS(rig_cat(g, "x", "error"), why);
}

static void expect_refusal(struct rig *g, const char *spec, const char *why)
{
    assert_int_equal(rig_submit(g, "x", spec), -EINVAL);
    T_CONTAINS(rig_cat(g, NULL, "last-error"), why);
}

/* --- listing ---------------------------------------------------------------------------------- */

static fs_ino ino_of(struct rig *g, const char *path)
{
    struct volume_attr a;
    T_OK(volume_resolve(g->v, NULL, path, false, &a));
    return a.ino;
}

static void put_link(struct rig *g, const char *dir, const char *name, const char *target)
{
    struct volume_attr a;
    T_OK(volume_mknod(g->v, ino_of(g, dir), name, &g->who, S_IFLNK, 0, target, &a));
}

TEST(a_link_that_leads_out_of_the_file_system_is_named)
{
    static const char *const targets[] = {"/mnt/kv/in/a", "../../home/a", "../far", "../far/a"};
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "x\n");
    put_link(&g, "/", "far", "/mnt/kv/in");
    for (size_t i = 0; i < ARRAY_LEN(targets); i++) {
        put_link(&g, "/in", "b", targets[i]);
        expect_refusal(&g, "input: /in\nreduce: @count\n", "/in/b is a symbolic link to");
        expect_refusal(&g, "input: /in/*\nreduce: @count\n", targets[i]);
        expect_output(&g, "input: /in/a*\nreduce: @count\n", "x\t1\n");
        T_OK(volume_unlink(g.v, ino_of(&g, "/in"), "b", &g.who));
    }
    rig_end(&g);
}

TEST(empty_files_beside_directories_are_not_taken_for_the_input)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/t");
    rig_put(&g, "/t/_SUCCESS", "");
    expect_output(&g, "input: /t\nreduce: @count\n", "");
    rig_mkdir(&g, "/t/day=1");
    rig_put(&g, "/t/day=1/part", "x\n");
    expect_refusal(&g, "input: /t\nreduce: @count\n", "write /t/**");
    expect_refusal(&g, "input: /t/*\nreduce: @count\n", "only empty files");
    expect_output(&g, "input: /t/**\nreduce: @count\n", "x\t1\n");
    expect_output(&g, "input: /t /t/day=1\nreduce: @count\n", "x\t1\n");
    rig_end(&g);
}

TEST(status_counts_what_is_skipped_on_purpose)
{
    struct rig g;
    struct volume_attr a;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_mkdir(&g, "/in/old");
    rig_put(&g, "/in/a", "x\t1\nx\tbad\n");
    rig_put(&g, "/in/.a", "x\t1\n");
    rig_put(&g, "/in/.b", "x\t1\n");
    put_link(&g, "/in", "latest", "rotated-away");
    T_OK(volume_mknod(g.v, ino_of(&g, "/in"), "fifo", &g.who, S_IFIFO | 0644, 0, NULL, &a));
    expect_output(&g, "input: /in\nreduce: @sum\nskip-bad: 1\n", "x\t1\n");
    T_CONTAINS(rig_cat(&g, "x", "status"),
               "\nskipped   hidden 2 directories 1 broken-links 1 special-files 1 records 1\n");
    expect_output(&g, "input: /in/*a /in/.b\nreduce: @count\n", "x\t3\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   hidden 1\n");
    expect_output(&g, "input: /in/*a /in/.a\nreduce: @count\n", "x\t3\n");
    assert_null(strstr(rig_cat(&g, "x", "status"), "skipped"));
    rig_put(&g, "/in/old/a", "x\t1\n");
    rig_put(&g, "/in/old/empty", "");
    expect_output(&g, "input: /in/old\nsplit: file\nmap: wc -l\n", "1\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   empty-files 1\n");
    rig_end(&g);
}

TEST(counters_that_are_dropped_are_counted)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_put(&g, "/in/a", "a\n");
    rig_put(&g, "/in/b", "b\n");
    expect_output(&g,
                  "input: /in\nsplit: file\nreduce: @count\n"
                  "map: seq -f \"reporter:counter:$MR_TASK,%g,1\" 1200 >&2; cat\n",
                  "a\t1\nb\t1\n");
    unsigned shown = 0;
    for (const char *p = rig_cat(&g, "x", "counters"); (p = strstr(p, "\nm-0")); p++)
        shown++;
    assert_int_equal(shown + rig_counter(&g, "x", "skipped-counters"), 2400);
    assert_int_equal(rig_counter(&g, "x", "reduce-output-records"), 2);
    expect_output(&g, "input: /in/a\nmap: printf 'reporter:counter:a,b,%s\\n' -1 1.5 >&2\n", "");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   counters 2\n");
    rig_end(&g);
}

/* --- compressed files ------------------------------------------------------------------------- */

static void append(void *array, const uint8_t *p, size_t n)
{
    g_byte_array_append(array, p, (guint)n);
}

/* Random lines, so that the file stays large. Returns its size. */
static unsigned put_compressed(struct rig *g, const char *path, enum compression how,
                               unsigned lines)
{
    struct rng r = t_rng();
    g_autoptr(GByteArray) file = g_byte_array_new();
    struct compressor *c = compressor_create(how, append, file);
    for (unsigned i = 0; i < lines; i++) {
        g_autofree char *line = g_strdup_printf("x\t%u\n", (unsigned)rng_below(&r, 1000000000));
        compressor_write(c, (const uint8_t *)line, strlen(line));
    }
    compressor_close(c);
    rig_write(g, path, (const char *)file->data, file->len);
    return file->len;
}

TEST(compressed_files_are_recognized_whatever_their_names)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    put_compressed(&g, "/in/a.gz.1", COMPRESSION_GZ, 1);
    put_compressed(&g, "/in/b", COMPRESSION_ZST, 20);
    put_compressed(&g, "/in/c.gz", COMPRESSION_ZST, 300);
    rig_put(&g, "/in/d", "x\tplain\n");
    expect_output(&g, "input: /in\nreduce: @count\n", "x\t322\n");
    expect_output(&g, "input: /in\nmap: cut -f 1\nreduce: @count\n", "x\t322\n");
    rig_end(&g);
}

TEST(a_large_compressed_file_under_another_name_is_one_task)
{
    struct rig g;
    rig_begin(&g, 1);
    put_compressed(&g, "/in.GZ", COMPRESSION_GZ, 50000);
    expect_output(&g, "input: /in.GZ\nsplit: 16K\nmap: wc -l\n", "50000\n");
    T_OK(rig_submit(&g, "y", "input: /in.GZ\nsplit: 16K\nreduce: @sort\nreduces: 3\n"));
    assert_string_equal(rig_wait(&g, "y"), "done");
    assert_int_equal(rig_counter(&g, "y", "reduce-output-records"), 50000);
    rig_end(&g);
}

TEST(compression_is_not_guessed_where_the_job_wants_the_bytes)
{
    struct rig g;
    rig_begin(&g, 1);
    g_autofree char *size = g_strdup_printf("%u\n", put_compressed(&g, "/in", COMPRESSION_GZ, 9));
    expect_output(&g, "input: /in\nsplit: file\nmap: wc -c\n", size);
    expect_output(&g, "input: /in\nformat: fixed 1 to line\nmap: wc -c\n", size);
    expect_output(&g, "input: /in\nmap: gzip -dc | wc -l\n", "9\n");
    rig_end(&g);
}

TEST(a_command_that_decompresses_a_second_time_fails_the_job)
{
    struct rig g;
    rig_begin(&g, 1);
    put_compressed(&g, "/in.gz", COMPRESSION_GZ, 9);
    expect_failure(&g, "input: /in.gz\nmap: zcat | wc -l\n", "/in.gz is decompressed");
    expect_output(&g, "input: /in.gz\nmap: zcat -f | wc -l\n", "9\n");
    rig_end(&g);
}

TEST(an_archive_is_not_taken_for_lines)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "PK\3\4 and so on");
    expect_failure(&g, "input: /in\nreduce: @count\n", "/in is a zip file");
    expect_output(&g, "input: /in\nsplit: file\nmap: wc -c\n", "14\n");
    rig_end(&g);
}

/* --- specs ------------------------------------------------------------------------------------ */

TEST(a_missing_command_fails_the_job_anywhere_in_a_pipeline)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "a\n");
    expect_failure(&g, "input: /in\nmap: no-such-program | cat\n", "command not found");
    expect_failure(&g, "input: /in\nmap: no-such $(echo x | cat) \"${HOME}\" `true` | cat\n",
                   "command not found");
    expect_failure(&g, "input: /in\nmap: cat | no-such 2>/dev/null | cat\n", "command not found");
    expect_failure(&g, "input: /in\nreduce: cd .; /etc/passwd 'a|b' |\n  cat\n", "not executable");
    rig_end(&g);
}

TEST(a_command_that_is_killed_within_a_pipeline_fails_the_job)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "a\n");
    expect_failure(&g, "input: /in\ntries: 1\nmap: sh -c 'kill -KILL $$' | cat\n", "by a signal");
    expect_output(&g, "input: /in\nmap: yes | head -n 1\n", "y\n");
    rig_end(&g);
}

TEST(no_match_and_a_handled_failure_within_a_pipeline_are_a_success)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "a|b\n");
    expect_output(&g, "input: /in\nmap: grep c | wc -l\n", "0\n");
    expect_output(&g, "input: /in\nmap: no-such-program || cut -d \\| -f 2 2>&1 | cat\n", "b\n");
    expect_output(&g, "input: /in\nmap: cat | while read l; do echo \"$l\" | wc -c; done\n", "4\n");
    rig_end(&g);
}

TEST(grep_refuses_a_backslash_that_would_be_lost)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "GET /a.php\nGET /aXphp\n");
    expect_refusal(&g, "input: /in\nmap: @grep \\.php\\b\n", "\\. would be lost");
    expect_refusal(&g, "input: /in\nmap: @grep \"\\$5\"\n", "\\$ would be lost");
    expect_refusal(&g, "input: /in\nmap: @grep '\\d+'\n", "\\d would match the letter d");
    expect_output(&g, "input: /in\nmap: @grep '\\.php\\b'\n", "GET /a.php\n");
    expect_output(&g, "input: /in\nmap: @grep \"[^\\d]\\.php\"\n", "GET /a.php\n");
    expect_output(&g, "input: /in\nmap: @grep T\\ \\/a\\\\.\n", "GET /a.php\n");
    rig_end(&g);
}

/* --- tables ----------------------------------------------------------------------------------- */

#define TABLE  "input: /in\nformat: csv\nheader: yes\n"
#define CITIES TABLE "map: @select city amount\n"

TEST(status_counts_the_files_that_are_read_under_several_names)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    rig_mkdir(&g, "/in/may");
    rig_put(&g, "/in/may/b", "x\t1\n");
    struct volume_attr a;
    T_OK(volume_link(g.v, ino_of(&g, "/in/may/b"), ino_of(&g, "/in/may"), "a", &g.who, &a));
    put_link(&g, "/in/may", "latest", "b");
    expect_output(&g, "input: /in/may\nreduce: @sum\n", "x\t2\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nrepeated  1 ");
    rig_end(&g);
}

TEST(a_numeric_sort_of_a_table_takes_only_numbers)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "city,amount\nRome,2\nOslo,\"1,234.50\"\nBern,\n");
    expect_failure(&g, CITIES "reduce: @sort -k2,2nr\n", "/in:3: sort: \"1,234.50\" is not a num");
    expect_failure(&g, TABLE "reduce: @sort -k2,2g\n", "thousands separators");
    expect_output(&g, CITIES "reduce: @sort -k2,2nr\nskip-bad: 1\n", "Rome,2\nBern,\n");
    expect_output(&g, "input: /in\nformat: csv\nreduce: @sort -k2,2nr\n",
                  "Rome,2\nOslo,\"1,234.50\"\ncity,amount\nBern,\n");
    rig_put(&g, "/in", "city;amount\nRome;1,5\nOslo;1,25\n");
    expect_failure(&g, CITIES "sep: ;\nreduce: @sort -k2,2n\n", "write decimal: comma");
    rig_put(&g, "/in", "a,b,c\n1e1,inf,1.5GiB\n 9 ,-1,20K\n");
    expect_output(&g, TABLE "map: @select a b,c\nreduce: @sort -k1n -k2,2g -k3,3h\n",
                  " 9 ,-1,20K\n1e1,inf,1.5GiB\n");
    rig_end(&g);
}

TEST(each_line_of_a_bad_record_counts_for_skip_bad)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "city,amount\nRome,1\n\"Oslo,2\nBern,3\nBern,3\n\"A, B\",1\nZ,1\n");
    expect_failure(&g, CITIES "skip-bad: 3\n", "/in:3: more than 3 bad records");
    T_CONTAINS(rig_cat(&g, "x", "error"), "4 lines");
    expect_output(&g, CITIES "skip-bad: 4\n", "Rome,1\nZ,1\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nskipped   records 4\n");
    rig_end(&g);
}

TEST(a_value_that_is_no_number_fails_once_and_with_its_own_remedy)
{
    static const char *const cases[][2] = {{"a\t1,5\n", "write decimal: comma"},
                                           {"a\t1,234.50\n", "thousands separators"},
                                           {"city\tamount\n", "write header: yes"}};
    struct rig g;
    rig_begin(&g, 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        rig_put(&g, "/in", cases[i][0]);
        expect_failure(&g, "input: /in\nmap: @select 1 2\nreduce: @sum\n", cases[i][1]);
        T_CONTAINS(rig_cat(&g, "x", "error"), "after 1 failed attempt ");
    }
    expect_failure(&g, "input: /in\ncombine: none\nreduce: @max\n", "after 1 failed attempt ");
    rig_end(&g);
}

T_MAIN()
