/* SPDX-License-Identifier: Apache-2.0 */
/* Jobs that call the functions of a library (functions.c). */
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <string.h>

#define NATIVE(what) "native: /lib/f.so " what "\n"

static void put_library(struct rig *g, const char *path, const char *file)
{
    char *text, *from = g_build_filename(g_getenv("RAFTFS_LIBRARIES"), file, NULL);
    gsize n;
    assert_true(g_file_get_contents(from, &text, &n, NULL));
    rig_write(g, path, text, n);
    g_free(text);
    g_free(from);
}

static void begin(struct rig *g, const char *text)
{
    rig_begin(g, 1);
    rig_mkdir(g, "/lib");
    put_library(g, "/lib/f.so", "libfunctions.so");
    rig_put(g, "/in", text);
}

/* Its output, or its error. */
static const char *run(struct rig *g, const char *spec)
{
    if (rig_submit(g, "x", spec) < 0)
        return rig_cat(g, NULL, "last-error");
    return strcmp(rig_wait(g, "x"), "done") == 0 ? rig_output(g, "x") : rig_cat(g, "x", "error");
}

TEST(functions_work_beside_built_ins_and_commands)
{
    static const char *const specs[] = {
        "map: " NATIVE("words") "reduce: @count\n",
        "map: " NATIVE("words") "reduce: @sum\n",
        "map: " NATIVE("words") "reduce: " NATIVE("sum"),
        "map: " NATIVE("words") "reduce: " NATIVE("sum") "combine: none\n",
        "map: @words\nreduce: " NATIVE("sum"),
        "map: tr -s ' ' '\\n' | sed 's/$/\\t1/'\nreduce: " NATIVE("sum"),
        "map: " NATIVE("words") "reduce: uniq -c | awk -v OFS='\\t' '{ print $2, $1 }'\n",
    };
    struct rig g;
    begin(&g, "the cat and the dog\nand the end");
    for (unsigned i = 0; i < ARRAY_LEN(specs); i++) {
        char *spec = g_strdup_printf("input: /in\nreduces: 1\n%s", specs[i]);
        assert_string_equal(run(&g, spec), "and\t2\ncat\t1\ndog\t1\nend\t1\nthe\t3\n");
        g_free(spec);
    }
    rig_end(&g);
}

TEST(a_map_without_a_reduce_writes_lines)
{
    struct rig g;
    begin(&g, "a\tb\n\nc");
    assert_string_equal(run(&g, "input: /in\nmap: " NATIVE("fields")), "a\tb\n\nc\n");
    assert_string_equal(run(&g, "input: /in\nenv: WORD=w\nmap: " NATIVE("where")),
                        "/in\tw\n/in\tw\n/in\tw\n");
    assert_string_equal(run(&g, "input: /in\nmap: " NATIVE("end")), "a\tb\t1\nc\t1\nend\t7\n");
    rig_end(&g);
}

TEST(a_program_that_a_function_runs_touches_neither_input_nor_output)
{
    struct rig g;
    begin(&g, "a\nb\n");
    assert_string_equal(run(&g, "input: /in\nmap: " NATIVE("run")), "a\nb\n");
    T_CONTAINS(rig_read(&g, "/jobs/x/tasks/m-00000/1/stderr"), "heard\nheard\n");
    rig_end(&g);
}

TEST(any_bytes_pass_from_map_to_reduce)
{
    struct rig g;
    begin(&g, "one\nthree\n");
    assert_string_equal(
        run(&g, "input: /in\ncombine: none\nmap: " NATIVE("raw") "reduce: " NATIVE("bytes")),
        "bytes\t5 0 8\n");
    rig_end(&g);
}

TEST(a_combine_makes_the_output_of_maps_smaller)
{
    struct rig g;
    begin(&g, "a a a b\na b\n");
    assert_string_equal(
        run(&g, "input: /in\nreduces: 1\nmap: " NATIVE("words") "reduce: " NATIVE("sum")),
        "a\t4\nb\t2\n");
    assert_int_equal(rig_counter(&g, "x", "test\tcombined"), 2);
    assert_int_equal(rig_counter(&g, "x", "test\tlines"), 2);
    assert_int_equal(rig_counter(&g, "x", "raftfs\treduce-input-records"), 2);
    rig_end(&g);
}

TEST(an_empty_key_is_one_like_others)
{
    struct rig g;
    begin(&g, "\t1\na\t1\n\t2\n");
    assert_string_equal(
        run(&g, "input: /in\nreduces: 1\nmap: " NATIVE("fields") "reduce: " NATIVE("sum")),
        "\t3\na\t1\n");
    rig_end(&g);
}

TEST(functions_see_the_order_that_sort_says)
{
    struct rig g;
    begin(&g, "b\t2\na\t1\nb\t10\na\t3\n");
    assert_string_equal(
        run(&g, "input: /in\nreduces: 1\nsort: -k1,1 -k2,2nr\ncombine: none\nmap: " NATIVE(
                    "fields") "reduce: " NATIVE("first")),
        "a\t3\nb\t10\n");
    assert_string_equal(run(&g, "input: /in\nreduces: 2\npartition: range\nmap: " NATIVE(
                                    "fields") "reduce: " NATIVE("sum")),
                        "a\t4\nb\t12\n");
    rig_end(&g);
}

TEST(functions_read_other_records_than_lines)
{
    struct rig g;
    begin(&g, "\"x,\"\"y\",1\nz,2\n\"x,\"\"y\",3\n");
    assert_string_equal(run(&g, "input: /in\nreduces: 1\nformat: csv\nreduce: " NATIVE("sum")),
                        "\"x,\"\"y\",4\nz,2\n");
    rig_put(&g, "/in", "abcabcxyz");
    assert_string_equal(run(&g, "input: /in\nreduces: 1\nformat: fixed 3 to line\nmap: " NATIVE(
                                    "words") "reduce: " NATIVE("sum")),
                        "abc\t2\nxyz\t1\n");
    rig_end(&g);
}

TEST(stages_call_functions_each_of_its_own)
{
    struct rig g;
    begin(&g, "a a b\n");
    assert_string_equal(
        run(&g, "input: /in\nmap: " NATIVE("words") "reduce: " NATIVE(
                    "sum") "then:\nreduces: 1\nmap: " NATIVE("fields") "reduce: @sum\n"),
        "a\t2\nb\t1\n");
    rig_end(&g);
}

TEST(a_function_that_fails_says_why_and_where)
{
    struct rig g;
    begin(&g, "good\nbad\n");
    T_CONTAINS(run(&g, "input: /in\ntries: 1\nmap: " NATIVE("fail")),
               "/lib/f.so: map: no number in 'bad' at /in:5");
    rig_end(&g);
}

TEST(a_bad_record_is_left_out_with_what_was_emitted_for_it)
{
    struct rig g;
    begin(&g, "good\nbad\ngood\n");
    assert_string_equal(run(&g, "input: /in\nskip-bad: 1\nmap: " NATIVE("fail") "reduce: @count\n"),
                        "good\t2\n");
    assert_string_equal(rig_read(&g, "/jobs/x/skipped"), "/in:5\tno number in 'bad'\tbad\n");
    rig_end(&g);
}

/* Its task also tells which paths are missing. */
TEST(a_command_that_fails_beside_a_function_is_told_however_long_its_words_are)
{
    struct rig g;
    char path[4060] = "/";
    memset(path + 1, 'x', sizeof path - 2);
    char *spec =
        g_strdup_printf("input: /in\ntries: 1\nmap: exit 3 # %s\nreduce: " NATIVE("sum"), path);
    begin(&g, "a\n");
    T_CONTAINS(run(&g, spec), "exit status 3 at /in");
    g_free(spec);
    rig_end(&g);
}

/* The node serves on: it runs the next job. */
TEST(a_function_that_goes_wrong_ends_its_attempt_and_no_more)
{
    static const struct {
        const char *map, *want;
    } cases[] = {
        {NATIVE("crash"), "/lib/f.so: map was killed by SIGABRT at /in:5"},
        {NATIVE("exit"), "/lib/f.so: map called exit(3) at /in:5"},
        {NATIVE("hang") "timeout: 1s\n", "no progress for 1 s (timeout)"},
        {NATIVE("hang") "cpu: 1s\n", "map was killed by SIGXCPU (the cpu limit is reached)"},
        {NATIVE("leak") "memory: 64M\n", "M of memory, and the job allows 64M)"},
    };
    struct rig g;
    begin(&g, "good\nbad\n");
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *spec = g_strdup_printf("input: /in\ntries: 1\nmap: %s", cases[i].map);
        T_CONTAINS(run(&g, spec), cases[i].want);
        g_free(spec);
    }
    assert_string_equal(run(&g, "input: /in\nmap: cat\n"), "good\nbad\n");
    rig_end(&g);
}

TEST(a_library_that_cannot_be_used_is_refused_with_what_to_do)
{
    static const struct {
        const char *map, *want;
    } cases[] = {
        {"/lib/none.so", "x.job:2: files: /lib/none.so: no such file (copy it into"},
        {"/lib/../f.so", "x.job:2: map: native: /lib/../f.so is not the plain path of a library"},
        {"/in", "/in is not a shared library (build it with cc -shared -fPIC)"},
        {"/lib/other.so", "/lib/other.so is for 32-bit ARM, and this node is "},
        {"/lib/nothing.so", "/lib/nothing.so has no raftfs_mapreduce (define it as"},
        {"/lib/later.so", "/lib/later.so is for version 99 of <raftfs/mapreduce.h>, and this node"},
    };
    struct rig g;
    begin(&g, "a text that is longer than the head of an ELF file, which has sixty-four bytes\n");
    put_library(&g, "/lib/nothing.so", "libnothing.so");
    put_library(&g, "/lib/later.so", "liblater.so");
    char head[64] = "\177ELF\2\1\1";
    head[16] = 3;
    head[18] = 40;
    rig_write(&g, "/lib/other.so", head, sizeof head);
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *spec = g_strdup_printf("input: /in\nmap: native: %s\n", cases[i].map);
        T_CONTAINS(run(&g, spec), cases[i].want);
        g_free(spec);
    }
    rig_end(&g);
}

T_MAIN()
