/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"
#include "mr/spec/spec.h"

#include <string.h>

static struct spec *good(const char *text)
{
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("wc.job", text, strlen(text), &s, &msg), &msg);
    return s;
}

static void bad(const char *text, const char *want)
{
    struct spec *s;
    struct errmsg msg;
    T_ERR(ERR_CONFIG, spec_parse("wc.job", text, strlen(text), &s, &msg));
    assert_string_equal(msg.text, want);
}

TEST(some_bad_records_may_be_left_out)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nskip-bad: 12\n");
    assert_int_equal(s->skip_bad, 12);
    bad("input: /a\nmap: cat\nskip-bad: all\n",
        "wc.job:3: skip-bad: \"all\" is not a whole number from 0 to 10000");
}

/* The command runs again and again until the bad records are found, and appends each time. */
TEST(no_record_is_left_out_where_commands_leave_files_in_the_result)
{
    bad("input: /a\nskip-bad: 1\nmap: tee -a $MR_OUT/$MR_TASK\n",
        "wc.job:2: skip-bad: can be used with MR_OUT only if the command gets one file or line "
        "(write each: file, each: line or split: file)");
}

TEST(what_people_write_out_of_habit_is_accepted_or_named)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\nmap: |\n  cat |\n  sort\n");
    assert_string_equal(s->map.text, "cat |\nsort");
    bad("input: /a\nmap: >\n  cat\n   -n\n",
        "wc.job:2: map: only lines of equal indentation can be folded (remove the >)");
    bad("input: /a - /b\nmap: cat\n",
        "wc.job:1: input: this is not a YAML list (remove the dashes)");
}

static char *last_plan(const char *keys)
{
    g_autofree char *text = g_strconcat(strstr(keys, "input") ? "" : "input: /a\n",
                                        strstr(keys, "map") ? "" : "map: cat\n", keys, NULL);
    struct spec *first CLEANUP(spec_destroy) = good(text), *last CLEANUP(spec_destroy) = NULL;
    GString *plan = g_string_new(NULL);
    T_OK(spec_parse_stage("wc.job", text, strlen(text), first->stages - 1, &last, NULL));
    spec_print(last, plan);
    return g_string_free(plan, FALSE);
}

TEST(other_spellings_give_the_same_plan)
{
    static const char *const pairs[][2] = {
        {"Format: CSV to Line\nSep: tab\nHeader: Yes",
         "format: csv to line\nsep: TAB\nheader: yes"},
        {"header: True\nbackup: no\nsplit: File", "header: yes\nbackup: off\nsplit: file"},
        {"map: @GREP @A\nreduce: @Top 3 @SUM", "map: @grep @A\nreduce: @top 3 @sum"},
        {"input:\u00a0 \u00a0/a\nmap: cat", ""},
        {"reduce: None\ncombine: false", "combine: none"},
        {"sep: \";\" # German\ntries: '2'\n  # enough", "sep: ;\ntries: 2"},
        {"sep: ' '\nout_format: gzip", "sep: SPACE\nout-format: gz"},
        {"map: \"@select 1\"\nwhere: '1 = ''A # b'' and 2 = c'",
         "map: @select 1\nwhere: 1 = 'A # b' and 2 = c"},
        {"map: \"grep \\\"a b\\\"\"", "map: grep \"a b\""},
        {"map: >\n  grep\n  x", "map: grep x"},
        {"---\ninput: [/a, \"/b, c\"] # all\nmap: cat\n...", "input: /a '/b, c'"},
        {"input:\n- /a # one\n- /b c\nok-exit: [0, 1]", "input: /a '/b c'\nok-exit: 0 1"},
        {"where:\n  - 1 = a\n  - 2 > 0\nnull: [NA, '-']", "where: 1 = a and 2 > 0\nnull: NA -"},
        {"input: >\n  /a # one\n  /b", "input: /a /b"},
        {"input:\n- /a\n# two\n- /b", "input: /a /b"},
        {"reduce: >\n  # best\n  @top 3\n  @sum", "reduce: @top 3 @sum"},
        {"reduce:\n- @top 3 # best\n- '@sum'", "reduce: @top 3 @sum"},
        {"env:\n  A: 1\n  B: \"x: y\"", "env: A=1\n  B=x: y"},
        {"output: \"/r\" # result\nout-columns: [a, b]", "output: /r\nout-columns: a,b"},
        {"  input: /a\n  map: cat\n  then: # 2\n    reduce: @sort", "then:\nreduce: @sort"},
    };
    for (unsigned i = 0; i < ARRAY_LEN(pairs); i++) {
        g_autofree char *plan = last_plan(pairs[i][0]);
        g_autofree char *plain = last_plan(pairs[i][1]);
        assert_string_equal(plan, plain);
    }
}

TEST(what_only_resembles_yaml_keeps_its_meaning)
{
    static const char *const kept[][2] = {
        {"input: [ab]", "[ab]\n"},
        {"input: [ab]/x[12]", "[ab]/x[12]\n"},
        {"input: '/a # b'", " /a # b\n"},
        {"map: \"./my script\"", " \"./my script\"\n"},
        {"map: \"a\" \"b\"", " \"a\" \"b\"\n"},
        {"map: cat # all", " cat # all\n"},
        {"sep: #", " #\n"},
        {"sep: x", " x\n"},
        {"env: A=\"b\" # c", " A=\"b\" # c\n"},
        {"output: /run #5", " /run #5\n"},
        {"out-columns: #,a", " #,a\n"},
        {"where: 1 = A\nnull: - NA #N/A", " - NA #N/A\n"},
        {"where: 1 = A\nnull: [null]", " [null]\n"},
    };
    for (unsigned i = 0; i < ARRAY_LEN(kept); i++) {
        g_autofree char *plan = last_plan(kept[i][0]);
        T_CONTAINS(plan, kept[i][1]);
    }
}

TEST(long_units_and_days_need_level_11_in_any_stage)
{
    static const char *const pairs[][2] = {
        {"memory: 1GiB", "memory: 1G"},       {"disk: 2MB", "disk: 2000000"},
        {"split: 4Ki", "split: 4k"},          {"timeout: 1d", "timeout: 24h"},
        {"cpu: 1000000ms", "cpu: 00001000s"}, {"every: 2D", "every: 48h"},
        {"then:\nmap: cat\ntimeout: 1d", "then:\nmap: cat\ntimeout: 86400s"},
    };
    for (unsigned i = 0; i < ARRAY_LEN(pairs); i++) {
        char *plans[2];
        for (unsigned k = 0; k < 2; k++) {
            g_autofree char *text = g_strconcat("input: /a\nmap: cat\n", pairs[i][k], NULL);
            struct spec *s CLEANUP(spec_destroy) = good(text);
            assert_int_equal(s->level, k == 0 ? LEVEL_11 : LEVEL_OLDEST);
            plans[k] = last_plan(text);
        }
        assert_string_equal(plans[0], plans[1]);
        g_free(plans[0]);
        g_free(plans[1]);
    }
}

TEST(the_longest_time_is_999999_hours)
{
    spec_destroy(good("input: /a\nmap: cat\ntimeout: 999999h\n"));
    bad("input: /a\nmap: cat\ntimeout: 41667d\n",
        "wc.job:3: timeout: \"41667d\" is not a time (for example 10s or 5m)");
}

TEST(three_lines_make_a_job_and_the_rest_has_defaults)
{
    struct spec *s CLEANUP(spec_destroy) =
        good("# count words\ninput:   /books/*.txt more/*\nmap:     @words\nreduce:  @count\n");
    assert_int_equal(s->inputs->len, 2);
    assert_string_equal(s->inputs->pdata[0], "/books/*.txt");
    assert_string_equal(s->inputs->pdata[1], "/more/*");
    assert_int_equal(s->map.builtin, BUILTIN_WORDS);
    assert_int_equal(s->reduce.builtin, BUILTIN_COUNT);
    assert_true(s->combine);
    assert_int_equal(s->reduces, 0);
    assert_int_equal(s->split, MIB(16));
    assert_int_equal(s->sep, '\t');
    assert_int_equal(s->tries, 4);
    assert_true(spec_exit_ok(s, 0));
    assert_false(spec_exit_ok(s, 1));
    assert_int_equal(s->timeout_ms, 600000);
}

TEST(indented_lines_continue_a_value_verbatim_minus_their_common_indent)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\n"
                                                "map:\n"
                                                "    awk '\n"
                                                "      # not a comment\n"
                                                "\n"
                                                "      { print \"\\t\" }'\n"
                                                "\n"
                                                "reduce: sort |\n"
                                                "\tuniq -c");
    assert_string_equal(s->map.text, "awk '\n  # not a comment\n\n  { print \"\\t\" }'");
    assert_string_equal(s->reduce.text, "sort |\nuniq -c");
    assert_int_equal(s->map.builtin, BUILTIN_NONE);
}

TEST(every_key_of_this_version_takes_its_value)
{
    struct spec *s CLEANUP(spec_destroy) = good(
        "input: /a\nmap: @grep -n -i 'a b|c'\nreduce: none\nreduces: 7\nsplit: file\nsep: ,\n"
        "tries: 2\nok-exit: 0 1, 44\ntimeout: 5m\nmemory: 64M\ncpu: 10s\ndisk: 2G\ncombine: none\n"
        "sort: -k1,1\npartition: hash -k1,1\nformat: line\nmode: run\nenv: A=1\n  B_2=x y\n");
    assert_string_equal(s->map.pattern, "a b|c");
    assert_true(s->map.number && s->map.fold && !s->map.invert);
    assert_null(s->reduce.text);
    assert_int_equal(s->split, 0);
    assert_int_equal(s->pack, 0);
    assert_int_equal(s->sep, ',');
    assert_true(spec_exit_ok(s, 44) && spec_exit_ok(s, 1) && !spec_exit_ok(s, 2));
    assert_int_equal(s->timeout_ms, 300000);
    assert_int_equal(s->memory, MIB(64));
    assert_int_equal(s->cpu_s, 10);
    assert_string_equal(s->env->pdata[1], "B_2=x y");
}

TEST(line_numbers_need_whole_files_but_not_a_task_for_each)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\nmap: @grep -n x\n");
    GString *plan = g_string_new(NULL);
    assert_int_equal(s->split, 0);
    assert_int_equal(s->pack, MIB(16));
    spec_print(s, plan);
    assert_non_null(strstr(plan->str, "split      16777216 (whole files)\n"));
    g_string_free(plan, TRUE);
}

TEST(a_separator_of_sort_changes_the_default_partition_and_the_plan_shows_it)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\nsort: -t, -k2,2n\nreduce: cat\n");
    GString *plan = g_string_new(NULL);
    spec_print(s, plan);
    T_CONTAINS(plan->str, "sort       -t, -k2,2n\npartition  hash\n");
    g_string_free(plan, TRUE);
}

TEST(errors_name_file_line_key_and_what_to_do)
{
    bad("input: /a\n\nreducer: x\n", "wc.job:3: reducer: unknown key (did you mean \"reduce\"?)");
    bad("inptu: /a\n", "wc.job:1: inptu: unknown key (did you mean \"input\"?)");
    bad("input: /a\nmpa: cat\n", "wc.job:2: mpa: unknown key (did you mean \"map\"?)");
    bad("colour: red\n", "wc.job:1: colour: unknown key (see /jobs/README)");
    bad("input: /a\nmap: @wrods\n",
        "wc.job:2: map: @wrods: unknown built-in (did you mean \"@words\"?)");
    bad("input: /a\nmap: @count\n",
        "wc.job:2: map: @count is a reduce, not a map (use @identity or @words here)");
    bad("input: /a\nreduce: @grep x\n",
        "wc.job:2: reduce: @grep is a map, not a reduce (use @count, @sum or @identity here)");
    bad("input: /a\nmap: @grep 'a('\n",
        "wc.job:2: map: @grep: bad pattern 'a(': Unmatched ( or \\(");
    bad("input: /a\nmap: @grep\n",
        "wc.job:2: map: @grep: needs exactly one pattern (put it in single quotes)");
    bad("input: /a\nmap: cat\nmap: cat\n", "wc.job:3: map: given twice (first in line 2)");
    bad("map: cat\n",
        "wc.job:1: input: missing (say which files to read, for example input: /books/*.txt)");
    bad("input: /a\n",
        "wc.job:1: map: missing (a job needs map or reduce, for example map: @words)");
    bad("input: /a\nmap: cat\nreduces: none\n",
        "wc.job:3: reduces: \"none\" is not a whole number from 1 to 4096");
    bad("input: /a\nmap: cat\nsplit: 5 apples\n",
        "wc.job:3: split: \"5 apples\" is not a size (for example 64M or 1G)");
    bad("input: /a\nmap: cat\ntimeout: soon\n",
        "wc.job:3: timeout: \"soon\" is not a time (for example 10s or 5m)");
    bad("input: /a\rmap: cat\r",
        "wc.job:1: the lines end with CR alone (save it with LF or CR LF)");
    bad("just text\n", "wc.job:1: just: not a \"key: value\" line");
    bad("input: /a\n# map:\n  /b\n",
        "wc.job:3: indented line: there is no value to continue (a key begins in column 1)");
    bad("input: /a\nmap: @grep -n x\nsplit: 1M\n",
        "wc.job:2: map: @grep -n needs whole files to count lines (remove split)");
    bad("input: /a\nenv: MR_JOB=x\n", "wc.job:2: env: names that begin with MR_ cannot be set");
    bad("input: /a\nmap: cat\nsep: tap\n",
        "wc.job:3: sep: \"tap\" is not one byte, TAB, SPACE or COMMA");
}

TEST(a_spec_may_come_from_any_editor)
{
    struct spec *s CLEANUP(spec_destroy) = good("\357\273\277Input: /a\r\nMAP: cat\r\n  -n\r");
    assert_string_equal(s->inputs->pdata[0], "/a");
    assert_string_equal(s->map.text, "cat\n-n");
}

TEST(the_order_of_keys_is_told_from_any_other)
{
    struct spec *plain CLEANUP(spec_destroy) =
        good("input: /a\nsort: -k1,1\npartition: hash\nreduce: cat\nsep: ,\n");
    struct spec *same CLEANUP(spec_destroy) =
        good("input: /a\nsort: -k 1,1 -t ,\nreduce: cat\nsep: ,\n");
    struct spec *own CLEANUP(spec_destroy) = good("input: /a\nsort: -k1,1 -k2,2nr\nreduce: cat\n");
    struct spec *parts CLEANUP(spec_destroy) =
        good("input: /a\npartition: hash -k1,2\nreduce: cat\n");
    struct spec *comma CLEANUP(spec_destroy) =
        good("input: /a\npartition: range -k2,2\nsort: -t, -k2,2 -k1,1\nreduce: cat\n");
    assert_int_equal(comma->parts.sep, ',');
    assert_true(!plain->own_sort && !plain->own_parts);
    assert_true(!same->own_sort);
    assert_true(own->own_sort && !own->own_parts);
    struct spec *range CLEANUP(spec_destroy) =
        good("input: /a\npartition: range -k2,2n\nsort: -k2,2n -k1,1\nreduce: cat\n");
    assert_true(!parts->own_sort && parts->own_parts);
    assert_true(range->range && range->parts.n == 1);
}

TEST(tasks_get_backups_unless_the_spec_says_off)
{
    struct spec *plain CLEANUP(spec_destroy) = good("input: /a\nmap: cat\n");
    struct spec *off CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nbackup: off\n");
    assert_true(plain->backup);
    assert_true(!off->backup);
    bad("input: /a\nmap: cat\nbackup: 2\n", "wc.job:3: backup: \"2\" is neither auto nor off");
}

TEST(a_priority_may_be_negative)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: /a\nmap: cat\npriority: -7\n");
    assert_int_equal(s->priority, -7);
    bad("input: /a\nmap: cat\npriority: 1001\n",
        "wc.job:3: priority: \"1001\" is not a whole number from -1000 to 1000");
}

TEST(output_may_be_compressed)
{
    struct spec *plain CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nout-format: line\n");
    struct spec *zst CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nout-format: zst\n");
    assert_true(!plain->out_compression);
    assert_true(zst->out_compression == COMPRESSION_ZST);
    bad("input: /a\nmap: cat\nout-format: zip\n",
        "wc.job:3: out-format: \"zip\" is not line, gz or zst");
}

TEST(an_order_that_the_reduce_cannot_have_is_refused)
{
    bad("input: /a\nmap: cat\nsort: -k2,2x\n",
        "wc.job:3: sort: -k2,2x: unknown option \"x\" (valid: b, f, g, h, n, r)");
    bad("input: /a\nsort: -k2,2\nmap: cat\n",
        "wc.job:2: sort: only the input of a reduce is sorted (write reduce: @identity)");
    bad("input: /a\nsort: -k2,2\nreduce: @sort -k1,1\n",
        "wc.job:3: reduce: the order is already given");
    bad("input: /a\nreduces: 2\nreduce: @top 5\n",
        "wc.job:2: reduces: @top needs all keys in one reduce task (remove reduces)");
    bad("input: /a\nreduce: @top\n",
        "wc.job:2: reduce: @top needs a number from 1 to 100000 (for example @top 10)");
    bad("input: /a\nreduce: @top 5 @uniq\n", "wc.job:2: reduce: @top: only @count, @sum, @min, "
                                             "@max, @avg or @distinct may follow the number");
    bad("input: /a\nsort: -k2,2nr\nreduce: @count\n",
        "wc.job:2: sort: @count gives a line for each key, so only -k1,1 with options can order "
        "them (sort its output in another stage, after then:)");
    bad("input: /a\npartition: hash -k2,2\nreduce: @sum\n",
        "wc.job:2: partition: @sum needs all values of a key in one partition (write hash or "
        "range; for a key of several columns use @select city,year amount, after then: if a "
        "command prints them)");
    bad("input: /a\npartition: hash -k2,2n\nreduce: cat\n",
        "wc.job:2: partition: hash takes no sort options (write -k1,1 without options)");
    bad("input: /a\npartition: range -k1,1\nsort: -k2,2\nreduce: cat\n",
        "wc.job:2: partition: range takes the first keys of sort with their options, or none");
    bad("input: /a\nsort:\nreduce: cat\n",
        "wc.job:2: sort: needs a sort option (for example -k1,1 -k2,2nr)");
    bad("input: /a\npartition: ranges\nreduce: cat\n",
        "wc.job:2: partition: \"ranges\" is neither hash nor range");
}

TEST(a_result_has_one_place_outside_of_jobs)
{
    struct spec *s CLEANUP(spec_destroy) =
        good("input: /a\nmap: cat\noutput: data//res/\noverwrite: yes\n");
    assert_string_equal(s->output, "/data/res");
    assert_true(s->overwrite);
    bad("input: /a\nmap: cat\noutput: /\n",
        "wc.job:3: output: needs the path of a directory for the job to create");
    bad("input: /a\nmap: cat\noutput: /jobs/x/out\n",
        "wc.job:3: output: /jobs is reserved for the directories of jobs (choose a path outside "
        "it)");
    bad("input: /a\nmap: cat\noutput: /b\noverwrite: maybe\n",
        "wc.job:4: overwrite: \"maybe\" is neither yes nor no");
}

TEST(a_job_names_those_that_come_first)
{
    struct spec *s CLEANUP(spec_destroy) = good("after: one two\n    three\ninput: /a\nmap: cat\n");
    assert_int_equal(s->after->len, 3);
    assert_string_equal(s->after->pdata[2], "three");
    bad("after: one.job\ninput: /a\nmap: cat\n",
        "wc.job:1: after: write the name without .job: one");
    bad("after: /one\ninput: /a\nmap: cat\n", "wc.job:1: after: /one is not a valid job name");
    bad("after:\ninput: /a\nmap: cat\n", "wc.job:1: after: needs the name of a job");
}

TEST(earlier_runs_are_kept_by_number_or_age)
{
    struct spec *n CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nkeep: 5\n");
    struct spec *age CLEANUP(spec_destroy) = good("input: /a\nmap: cat\nkeep: 2d\n");
    struct spec * not CLEANUP(spec_destroy) = good("input: /a\nmap: cat\n");
    assert_true(n->keep_runs == 5 && !n->keep_s);
    assert_int_equal(age->keep_s, 2 * 86400);
    assert_true(not ->keep_runs == SPEC_KEEP);
    bad("input: /a\nmap: cat\nkeep: -1\n",
        "wc.job:3: keep: \"-1\" is neither a number of runs nor an age like 30d or 12h, nor all");
}

TEST(names_with_blanks_are_quoted)
{
    struct spec *s CLEANUP(spec_destroy) = good("input: \"/my books/*.txt\" 'a \"b\"'\n    /c\\ d "
                                                "/it's\nfiles: '/x y/m.py=my m'\nmap: cat\n");
    assert_int_equal(s->inputs->len, 4);
    assert_string_equal(s->inputs->pdata[0], "/my books/*.txt");
    assert_string_equal(s->inputs->pdata[1], "/a \"b\"");
    assert_string_equal(s->inputs->pdata[2], "/c d");
    assert_string_equal(s->inputs->pdata[3], "/it's");
    assert_string_equal(((const struct spec_file *)s->files->pdata[0])->path, "/x y/m.py");
    bad("input: \"/my books/a\nmap: cat\n", "wc.job:1: input: unterminated quote: \"/my books/a");
    bad("input: /b '/a'c\nmap: cat\n", "wc.job:1: input: unterminated quote: '/a'c");
}

TEST(what_this_version_cannot_do_is_refused_not_ignored)
{
    bad("input: /a\nmap: cat\nnotify: /b\n", "wc.job:3: notify: not supported by this version");
    bad("input: /a\nmap: cat\ncombine: sort -u\n",
        "wc.job:3: combine: a combine command needs a reduce that is a command");
    bad("input: /a\nmap: cat\nmode: hold\n",
        "wc.job:3: mode: \"hold\" is not run, keep, check or local");
}

TEST(functions_are_named_by_their_library)
{
    struct spec *s CLEANUP(spec_destroy) =
        good("input: /a\nmap: native: lib/x.so -n 'a b'\nreduce: native: /lib/x.so\n");
    assert_string_equal(s->map.library, "/lib/x.so");
    assert_string_equal(s->map.args[2], "a b");
    assert_int_equal(s->files->len, 1);
    bad("input: /a\nmap: native:\n",
        "wc.job:2: map: native: needs the path of a library (for example native: /lib/x.so)");
    bad("input: /a\nnative: /x.so\n",
        "wc.job:2: native: belongs after map: or reduce: (for example map: native: /x.so)");
    bad("input: /a\nmap: native: /lib/../x.so\n",
        "wc.job:2: map: native: /lib/../x.so is not the plain path of a library");
    bad("input: /a\nmap: native: /\n",
        "wc.job:2: map: native: / is not the plain path of a library");
    bad("input: /a\nreduce: native: /x.so\ncombine: native: /x.so\n",
        "wc.job:3: combine: a native reduce uses its library's combine function (remove this key)");
}

static void try_pattern(const char *pattern, bool taken)
{
    struct spec *s CLEANUP(spec_destroy) = NULL;
    struct errmsg msg = {0};
    char *text = g_strdup_printf("input: /a\nmap: @grep '%s'\n", pattern);
    assert_int_equal(spec_parse("x.job", text, strlen(text), &s, &msg), taken ? 0 : -ERR_CONFIG);
    if (!taken)
        T_CONTAINS(msg.text, "the pattern is too large");
    g_free(text);
}

TEST(patterns_that_would_take_all_memory_or_stack_are_refused)
{
    GString *deep = g_string_new(NULL);
    for (int i = 0; i < 30000; i++)
        g_string_append_c(deep, '(');
    g_string_append_c(deep, 'a');
    for (int i = 0; i < 30000; i++)
        g_string_append_c(deep, ')');
    try_pattern(deep->str, false);
    try_pattern(".*{10,}{10,}{10,}{10,}{10,}", false);
    try_pattern("(((((((((((((((a+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+", false);
    try_pattern("([0-9]{1,3}[.]){3}[0-9]{1,3}|[[:xdigit:]]{8}(-[][:xdigit:]]{4}){3}-.{12}\\(",
                true);
    g_string_free(deep, TRUE);
}

/* What repeats something empty: glibc does not end. */
TEST(a_pattern_that_may_take_for_ever_is_left_to_the_tasks)
{
    try_pattern("((((b)*)*){1,5}){0,9}", true);
    try_pattern("(((((\\<)+){3})+){3})+", true);
    try_pattern("((()|a?){0,9}){1,5}+", true);
}

/* In any order of parts and repeats: a pattern is refused, left to the tasks, or compiled at once.
 */
TEST(random_patterns_take_no_time)
{
    struct rng r = t_rng();
    static const char *const parts[] = {"a", "b|", "[ab]",  ".",   "^",    "$", "\\b",
                                        "(", "(",  "(",     ")",   ")",    ")", "*",
                                        "+", "?",  "{0,9}", "{3}", "{1,5}"};
    for (int i = 0; i < 20000; i++) {
        GString *t = g_string_new("input: /a\nmap: @grep '");
        for (uint64_t k = rng_below(&r, 30); k > 0; k--)
            g_string_append(t, parts[rng_below(&r, ARRAY_LEN(parts))]);
        g_string_append(t, "'\n");
        struct spec *s = NULL;
        (void)!spec_parse("f", t->str, t->len, &s, NULL);
        spec_destroy(s);
        g_string_free(t, TRUE);
    }
}

TEST(random_bytes_never_do_more_than_fail)
{
    struct rng r = t_rng();
    static const char *const parts[] = {"input:", "map:", " ", "\n",   "@grep", "@",
                                        "'",      "\\",   "x", "#",    ":",     "\t",
                                        "9",      "-n",   "(", "sep:", "\r\n"};
    for (int i = 0; i < 3000; i++) {
        GString *t = g_string_new(NULL);
        struct spec *s = NULL;
        for (uint64_t k = rng_below(&r, 20); k > 0; k--)
            g_string_append(t, parts[rng_below(&r, ARRAY_LEN(parts))]);
        int rc = spec_parse("f", t->str, t->len, &s, NULL);
        assert_true(rc == 0 || (rc == -ERR_CONFIG && !s));
        spec_destroy(s);
        g_string_free(t, TRUE);
    }
}

TEST(names_of_jobs_are_safe_in_paths)
{
    assert_true(job_name_ok("wc-1.2_a+b@c", 12));
    const char *no[] = {"", ".x", "-x", "a/b", "a b", "README", "last-error", "a\nb"};
    for (size_t i = 0; i < ARRAY_LEN(no); i++)
        assert_false(job_name_ok(no[i], strlen(no[i])));
    assert_null(job_name_of_file(".wc.job"));
    assert_null(job_name_of_file("wc.jobs"));
    assert_null(job_name_of_file(".job"));
}

T_MAIN()
