/* SPDX-License-Identifier: Apache-2.0 */
/* Engines as commands: `feed: files`, container formats, `repeat`, and the limits of all tasks. */
#include "mr/service/coord/plan.h"
#include "tests/unit/mr/rig.h"

#include <errno.h>

#define TABLE   "input: /t\nformat: csv\nheader: yes\nfeed: files\n"
#define ONE_CSV "awk 'NR == 1 || FNR > 1' in/*.csv\n"

static struct rig g;

/* One node with two slots. */
static void begin(void)
{
    rig_begin(&g, 1);
    rig_mkdir(&g, "/t");
    rig_put(&g, "/t/a", "city,n\nRome,1\n\"A,\nB\",2\n");
    rig_put(&g, "/t/b", "city,n\r\nRome,3");
    rig_put(&g, "/t/c", "city,n\n");
}

static const char *output_of(const char *spec)
{
    if (rig_submit(&g, "x", spec) < 0)
        fail_msg("%s", rig_cat(&g, NULL, "last-error"));
    if (strcmp(rig_wait(&g, "x"), "done") != 0)
        fail_msg("%s", rig_cat(&g, "x", "error"));
    return rig_output(&g, "x");
}

static const char *error_of(const char *spec)
{
    if (rig_submit(&g, "x", spec) == -EINVAL)
        return rig_cat(&g, NULL, "last-error");
    assert_string_equal(rig_wait(&g, "x"), "failed");
    return rig_cat(&g, "x", "error");
}

static void put_numbers(const char *path, const char *head, unsigned n, const char *tail)
{
    g_autoptr(GString) s = g_string_new(head);
    for (unsigned i = 0; i < n; i++)
        g_string_append_printf(s, "%07u\n", i);
    g_string_append(s, tail);
    rig_write(&g, path, s->str, s->len);
}

static struct spec *parse(const char *text)
{
    struct spec *s;
    struct errmsg msg;
    T_OK_MSG(spec_parse("x.job", text, strlen(text), &s, &msg), &msg);
    return s;
}

/* --- files and headers ------------------------------------------------------------------------ */

TEST(one_command_gets_all_small_files_that_have_records)
{
    begin();
    assert_string_equal(output_of(TABLE "map: echo h; echo in/* $MR_INPUT; cat in/*1.csv -\n"),
                        "in/00000.csv in/00001.csv /t/a /t/b\ncity,n\nRome,3\n");
    rig_end(&g);
}

TEST(files_have_the_suffix_of_their_format)
{
    begin();
    rig_put(&g, "/j.log", "{\"a\":1}\n");
#define JSON "input: /j.log\nfeed: files\n"
    assert_string_equal(output_of(JSON "map: ls in\n"), "00000.txt\n");
    assert_string_equal(output_of(JSON "split: file\nmap: ls in\n"), "00000.log\n");
    assert_string_equal(output_of(JSON "format: jsonl\nreduce: ls in\n"), "00000.jsonl\n");
    assert_string_equal(
        output_of(JSON "format: jsonl\nheader: no\nmap: @select a\nreduce: ls in\n"),
        "00000.tsv\n");
    T_CONTAINS(error_of(JSON "map: ls in/*.csv\ntries: 1\n"), "/j.log is in in/*.txt");
    T_CONTAINS(error_of(JSON "map: ls in/*.csv; true\n"), "/j.log is in in/*.txt");
    rig_end(&g);
}

TEST(each_split_has_the_header_and_loses_no_row)
{
    begin();
    put_numbers("/big", "id\n", 1000, "");
    assert_string_equal(output_of("input: /big\nformat: csv\nheader: yes\nfeed: files\nsplit: 1K\n"
                                  "out-header: first\nmap: " ONE_CSV),
                        rig_read(&g, "/big"));
    rig_end(&g);
}

TEST(a_reduce_gets_the_header_of_any_map)
{
    begin();
#define SHOW "where: city = Rome\nreduces: 1\nreduce: echo h; cat in/*.csv\n"
    assert_string_equal(output_of(TABLE SHOW), "city,n\nRome,1\nRome,3\n");
    assert_string_equal(output_of(TABLE SHOW "map: @grep 3\n"), "city,n\nRome,3\n");
    assert_string_equal(output_of(TABLE SHOW "map: @select n *\n"), "n,city\n1,Rome\n3,Rome\n");
    assert_string_equal(output_of(TABLE SHOW "map: printf 'z,\"y\\nx\"\\r\\nb,2\\r\\na,1'\n"),
                        "z,\"y\nx\"\na,1\nb,2\n");
    rig_end(&g);
}

TEST(a_printed_header_is_no_record)
{
    begin();
    assert_string_equal(output_of(TABLE "split: file\nreduce: @sum\nmap: " ONE_CSV),
                        "\"A,\nB\",2\nRome,4\n");
    assert_string_equal(output_of(TABLE "where: n = 3\nout-columns: a,b\nmap: " ONE_CSV),
                        "a,b\nRome,3\n");
    rig_end(&g);
}

TEST(tasks_that_print_different_headers_fail_the_job)
{
    begin();
    T_CONTAINS(error_of(TABLE "split: file\nmap: echo $MR_TASK\n"), "in another task");
    rig_end(&g);
}

TEST(an_empty_partition_starts_no_command)
{
    begin();
    assert_string_equal(output_of(TABLE "where: n = 3\nreduces: 5\nreduce: echo h; echo ran\n"),
                        "ran\n");
    rig_end(&g);
}

TEST(a_part_without_a_command_gets_the_header_of_a_later_one)
{
    begin();
#define LATE TABLE "where: n = 3\nsplit: file\nmode: local\nmap: " ONE_CSV
    assert_string_equal(output_of(LATE "out-header: first\n"), "city,n\nRome,3\n");
    assert_string_equal(output_of(LATE "out-header: yes\n"), "city,n\ncity,n\nRome,3\ncity,n\n");
    assert_string_equal(output_of(TABLE "where: n = 9\nout-header: yes\nreduce: " ONE_CSV), "");
    rig_end(&g);
}

TEST(the_next_stage_gets_a_printed_header_if_it_reads_one)
{
    begin();
#define FIRST TABLE "reduce: " ONE_CSV "then:\nformat: csv\nreduce: @sum\n"
    assert_string_equal(output_of(FIRST "header: yes\nmap: @select - n\n"), "6\n");
    assert_string_equal(output_of(FIRST "map: @select - 2\n"), "6\n");
    rig_end(&g);
}

TEST(what_cannot_work_with_files_is_refused)
{
    begin();
    T_CONTAINS(error_of(TABLE "reduce: @count\n"), "x.job:4: feed: files are for commands");
    T_CONTAINS(error_of(TABLE "map: @words\nreduce: ls\n"), "needs a header row");
    T_CONTAINS(error_of(TABLE "files: /t/a=in\nmap: ls\n"), "the name in");
    T_CONTAINS(error_of(TABLE "combine: cat\nreduce: ls\n"), "aggregate in the map");
    rig_end(&g);
}

/* --- mistakes --------------------------------------------------------------------------------- */

TEST(a_command_that_reads_standard_input_instead_of_its_files_fails)
{
    begin();
    T_CONTAINS(error_of(TABLE "map: sed s/Berlin/B/\n"), "reads standard input");
    T_CONTAINS(error_of(TABLE "map: env cat | sort\n"), "reads standard input");
    T_CONTAINS(error_of(TABLE "reduce: uniq -c\n"), "reads standard input");
    T_CONTAINS(error_of(TABLE "reduce: while read x; do :; done\n"), "reads standard input");
    rig_end(&g);
}

TEST(the_header_of_a_second_file_is_not_taken_for_data)
{
    begin();
#define CAT TABLE "where: city = Rome\nmap: cat in/*\n"
    T_CONTAINS(error_of(CAT), "a second header");
    assert_string_equal(output_of(CAT "split: file\n"), "Rome,1\nRome,3\n");
    rig_put(&g, "/t/b", "n,city\n3,Rome\n");
    T_CONTAINS(error_of(CAT), "a second header");
    rig_end(&g);
}

TEST(data_is_not_taken_for_a_header)
{
    begin();
    T_CONTAINS(error_of(TABLE "reduce: echo Rome,4.5\nout-columns: a,b\n"), "looks like data");
    T_CONTAINS(error_of(TABLE "map: @select city\nreduce: grep Rome in/*\n"), "looks like data");
    assert_string_equal(output_of(TABLE "map: echo a,2025\nout-columns: a,2025\n"), "a,2025\n");
    assert_string_equal(output_of(TABLE "map: echo 'a,\"2025\"'; echo b,1\n"), "b,1\n");
    rig_end(&g);
}

TEST(fields_of_any_input_record_are_not_taken_for_a_header)
{
    begin();
    put_numbers("/t/a", "city\n", 200000, "Rome\n");
    T_CONTAINS(error_of(TABLE "map: tail -n 1 in/00000.csv\n"), "looks like data");
    rig_put(&g, "/t/a", "city,n,land\n\"A,\n\"\"B\",1,X\nBonn,2,DE\nNice,3,FR\n");
    T_CONTAINS(error_of(TABLE "map: sed -n 2,3p in/00000.csv | sed s/,1,X//\n"), "looks like data");
#define SWAP "awk -F, 'FNR > 3 { print $3 FS $1 }' in/*\n"
    T_CONTAINS(error_of(TABLE "map: " SWAP), "echo");
    assert_string_equal(output_of(TABLE "map: echo a,b; " SWAP), "DE,Bonn\nFR,Nice\n");
    rig_end(&g);
}

TEST(a_name_may_also_be_a_value_of_the_input)
{
    begin();
    rig_put(&g, "/t/a", "w\nword\ncount\nw\n");
    assert_string_equal(output_of(TABLE "map: echo count; echo 3\n"), "3\n");
    assert_string_equal(output_of(TABLE "map: echo word,count\n"), "");
    assert_string_equal(output_of(TABLE "map: echo w; echo word\n"), "word\n");
    rig_end(&g);
}

TEST(the_status_shows_the_rows_that_were_taken_for_headers)
{
    begin();
    output_of(TABLE "map: echo a,b; echo c,d\nthen:\nformat: csv\nheader: yes\nfeed: files\n"
                    "reduce: echo ROME,big\n");
    T_CONTAINS(rig_cat(&g, "x", "status"), "\nheader    map a,b\nheader    2-reduce ROME,big\n");
    rig_end(&g);
}

TEST(a_spec_must_say_whether_rows_that_are_made_of_json_have_a_header)
{
    begin();
    rig_put(&g, "/j", "{\"city\":\"Rome\"}\n");
#define SELECTS "input: /j\nformat: jsonl to csv\nmap: @select .city\n"
#define ENGINE  "feed: files\nreduce: env cat in/*\n"
#define LATER   "then:\nformat: csv\n" ENGINE
    T_CONTAINS(error_of(SELECTS ENGINE), "header: yes");
    assert_string_equal(output_of(SELECTS ENGINE "header: yes\n"), "Rome\n");
    assert_string_equal(output_of(SELECTS ENGINE "header: no\n"), "Rome\n");
    assert_string_equal(output_of(SELECTS "feed: files\nreduce: cat in/*\n"), "Rome\n");
    T_CONTAINS(error_of(SELECTS LATER), "out-header: yes");
    assert_string_equal(output_of(SELECTS "out-header: yes\n" LATER "header: yes\n"), "Rome\n");
    rig_end(&g);
}

TEST(a_command_gets_joined_rows_in_a_second_stage)
{
    begin();
    rig_put(&g, "/u", "city,land\nRome,IT\n");
#define SIDES "input: /u /t\nformat: csv\nheader: yes\n"
#define READS "feed: files\nreduce: cat in/*.csv\nout-header: first\n"
    T_CONTAINS(error_of(SIDES "map: @join city\n" READS), "then:");
    assert_string_equal(output_of(SIDES "reduce: @join city\nout-header: yes\n"
                                        "then:\nformat: csv\nheader: yes\n" READS),
                        "city,land,n\nRome,IT,1\nRome,IT,3\n");
    rig_end(&g);
}

TEST(output_in_another_form_fails)
{
    begin();
    T_CONTAINS(error_of(TABLE "map: echo 'city;n'\n"), "another separator");
    T_CONTAINS(error_of(TABLE "map: echo \u250c\u2500\u2510\n"), "not a row of fields");
    assert_string_equal(output_of(TABLE "map: echo '(a || b)'; echo c\n"), "c\n");
    rig_end(&g);
}

TEST(rows_that_are_made_of_json_can_have_a_header)
{
    begin();
    rig_put(&g, "/j", "{\"city\":\"Rome\"}\n");
#define TO_CSV "input: /j\nformat: jsonl to csv\nheader: yes\nfeed: files\nout-header: first\n"
    assert_string_equal(output_of(TO_CSV "map: @select .city\nreduce: cat in/*\n"), "city\nRome\n");
    assert_string_equal(output_of(TO_CSV "map: echo n; wc -l <in/00000.jsonl\nreduce: @count\n"),
                        "n,count\n1,1\n");
    rig_end(&g);
}

TEST(stages_after_one_without_rows_invent_no_names)
{
    begin();
#define THEN    "then:\nformat: csv\nheader: yes\nout-header: yes\n"
#define NO_ROWS TABLE "where: n = 9\nreduce: cat in/*\n" THEN
    assert_string_equal(output_of(NO_ROWS "map: @select 1 2\nreduce: @sort\n" THEN
                                          "map: @select n\nreduce: @count\n"),
                        "n,count\n");
    T_CONTAINS(error_of(NO_ROWS "map: @select - 2\nreduce: @sum\n"), "select columns by name");
    T_CONTAINS(output_of(NO_ROWS "map: @select - n\nreduce: @sum\n"), "sum_n\n");
    rig_end(&g);
}

TEST(without_a_chosen_key_one_reduce_gets_all_rows)
{
    struct spec *plain CLEANUP(spec_destroy) = parse(TABLE "reduce: ls\n");
    struct spec *keyed CLEANUP(spec_destroy) = parse(TABLE "map: @select city n\nreduce: ls\n");
    assert_int_equal(plain->reduces, 1);
    assert_int_equal(keyed->reduces, 0);
}

TEST(a_printed_null_has_a_remedy_for_commands)
{
    begin();
    T_CONTAINS(error_of(TABLE "map: echo k,v; echo a,NULL\nreduce: @sum\ntries: 1\n"),
               "-nullvalue");
    rig_end(&g);
}

TEST(a_script_fails_if_any_of_its_processes_exceeds_a_limit)
{
    begin();
#define LIMITED "input: /t/a\ntries: 1\ndisk: 1M\ncpu: 1s\nmap: "
    T_CONTAINS(error_of(LIMITED "head -c 2M /dev/zero >t; wc -c <t\n"), "the disk limit");
    assert_string_equal(output_of(LIMITED "head -c 1M /dev/zero >t; wc -c <t\n"), "1048576\n");
    T_CONTAINS(error_of(LIMITED "for i in 1; do md5sum /dev/zero | cat; done\n"), "the cpu limit");
    rig_end(&g);
}

TEST(out_columns_has_a_name_for_each_printed_column)
{
    begin();
    T_CONTAINS(error_of(TABLE "map: echo a,b,c\nout-columns: x,y\n"), "out-columns has 2");
    rig_end(&g);
}

TEST(a_spec_must_say_whether_an_engine_prints_a_header_for_parquet)
{
    begin();
    rig_put(&g, "/p", "PAR1\x15");
#define LISTS "input: /p\nformat: csv\nfeed: files\nmap: ls in\n"
    T_CONTAINS(error_of(LISTS), "header: yes");
    assert_string_equal(output_of(LISTS "header: no\n"), "00000.parquet\n");
    rig_end(&g);
}

/* --- containers ------------------------------------------------------------------------------- */

TEST(a_parquet_file_reaches_a_command_whole)
{
    begin();
    put_numbers("/p", "PAR1\x15\"\r\n\n", 40000, "PAR1");
    const char *all = rig_read(&g, "/p");
    g_autofree char *sum = g_compute_checksum_for_string(G_CHECKSUM_MD5, all, -1);
    g_autofree char *want = g_strconcat(sum, "  -\n", NULL);
#define PARQUET "input: /p\nsplit: 16K\n"
#define AS_FILE                                                                                    \
    PARQUET "format: csv\nheader: yes\nfeed: files\nmap: echo h; md5sum <in/00000.parquet\n"
    assert_string_equal(output_of(PARQUET "map: md5sum\n"), want);
    assert_string_equal(output_of(AS_FILE), want);
    assert_string_equal(output_of(AS_FILE "reduce: @sort\nreduces: 2\n"), want);
    T_CONTAINS(error_of(AS_FILE "where: 1 = 1\n"), "remove where");
    T_CONTAINS(error_of(PARQUET "map: wc -l\n"), "/p is a Parquet file, not text");
    T_CONTAINS(error_of(PARQUET "feed: files\nmap: cat in/* | wc -l\n"), "not text");
    T_CONTAINS(error_of(PARQUET "header: yes\nmap: md5sum\n"), "feed: files");
    rig_end(&g);
}

TEST(a_container_that_a_stage_prints_stays_whole)
{
    begin();
#define PRINTS "input: /t/a\nmap: printf 'PAR1\\025'; yes | head -c 4995\nthen:\nsplit: 1K\n"
    assert_string_equal(output_of(PRINTS "feed: files\nmap: cat in/*.parquet | wc -c\n"), "5000\n");
    T_CONTAINS(error_of(PRINTS "reduce: @count\n"), "is a Parquet file");
    rig_end(&g);
}

TEST(text_that_begins_like_a_container_is_text)
{
    static const char *const texts[] = {"ORCL\0011\n",    "ORC\n",    "PARENT,CHILD\n",
                                        "PAR1,PAR2\n",    "ARROW1\n", "0707012345\n",
                                        "rubber, DUCK\n", ""};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_null(container_detect(bytes_str("/a"), bytes_str(texts[i])));
    assert_non_null(container_detect(bytes_str("/a"), bytes_of("ORC\n\6\22\4\10\3P\0", 11)));
}

/* --- planning --------------------------------------------------------------------------------- */

static void expect_even_plan(const struct glob_file *files, unsigned n, unsigned slots, int seed)
{
    struct spec *s CLEANUP(spec_destroy) = parse(TABLE "map: ls\n");
    struct plan p;
    guint k = 0;
    T_OK(plan_even_maps(s, files, n, slots, &p));
    bool ok = p.tasks->len <= slots;
    for (unsigned i = 0; i < n; i++) {
        for (uint64_t at = 0; ok && at < files[i].size && (ok = k < p.splits->len); k++) {
            const struct split_record *x = &g_array_index(p.splits, struct split_record, k);
            ok = x->ino == i && x->start == at && x->end <= x->size && !(files[i].container && at);
            at = x->end;
        }
    }
    if (!ok || k != p.splits->len)
        fail_msg("a wrong plan with seed %d", seed);
    plan_finish(&p);
}

TEST(even_splits_cover_the_input_with_at_most_one_task_for_each_slot)
{
    for (int seed = 0; seed < 500; seed++) {
        g_autoptr(GRand) r = g_rand_new_with_seed((guint32)seed);
        struct glob_file files[15];
        for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
            files[i] = (struct glob_file){.path = "/f", .ino = i, .container = g_rand_boolean(r)};
            files[i].size = g_rand_int(r) % MIB(64) >> (i % 3 ? 0 : seed % 30);
        }
        expect_even_plan(files, (unsigned)seed % 16, 1 + (unsigned)seed % 7, seed);
    }
}

TEST(all_slots_get_the_same_share_of_equal_files)
{
    struct spec *s CLEANUP(spec_destroy) = parse(TABLE "map: ls\n");
    struct glob_file files[64];
    struct plan p;
    for (unsigned i = 0; i < ARRAY_LEN(files); i++)
        files[i] = (struct glob_file){.path = "/f", .size = MIB(2) + i};
    T_OK(plan_even_maps(s, files, ARRAY_LEN(files), 4, &p));
    for (guint i = 0; i < p.tasks->len; i++)
        assert_int_equal(g_array_index(p.tasks, struct plan_task, i).n, 16);
    plan_finish(&p);
}

TEST(with_reduces_auto_a_command_gets_all_slots)
{
    struct spec *files CLEANUP(spec_destroy) = parse(TABLE "reduce: ls\nreduces: auto\n");
    struct spec *piped CLEANUP(spec_destroy) = parse("input: /t\nreduce: wc -l\nreduces: auto\n");
    assert_int_equal(plan_command_reduces(files, 1, 12), 12);
    assert_int_equal(plan_command_reduces(files, GIB(30), 12), 36);
    assert_int_equal(plan_command_reduces(piped, MIB(64), 12), 1);
    assert_int_equal(plan_command_reduces(piped, MIB(65), 12), 12);
}

/* --- repeat ----------------------------------------------------------------------------------- */

TEST(a_repeated_stage_reads_its_own_output)
{
    begin();
    assert_string_equal(output_of("input: /t/c\nmap: echo a\nthen:\nmap: sed s/$/b/\nrepeat: 3\n"
                                  "then:\nmap: sed s/$/c/\nthen:\nrepeat: 2\nmap: sed s/$/d/\n"),
                        "abbbcdd\n");
#define AGAIN TABLE "where: n = 3\nmap: " ONE_CSV "then:\nrepeat: 3\nformat: csv\n"
    assert_string_equal(output_of(AGAIN "header: yes\nfeed: files\nout-header: first\n"
                                        "reduce: sed s/$/0/ in/*\n"),
                        "city,n000\nRome,3000\n");
    assert_string_equal(output_of(AGAIN "header: yes\nmap: @select city n\n"), "Rome,3\n");
    assert_string_equal(output_of(AGAIN "reduce: @sum\nout-columns: a,b\n"), "a,b\nRome,3\n");
    rig_end(&g);
}

TEST(a_stage_that_cannot_be_repeated_is_refused)
{
    begin();
#define SECOND "input: /t\nmap: cat\nthen:\nmap: cat\n"
    T_CONTAINS(error_of("input: /t\nmap: cat\nrepeat: 2\n"), "x.job:3: repeat: only a later");
    T_CONTAINS(error_of(SECOND "repeat: 0\n"), "x.job:5: repeat");
    T_CONTAINS(error_of(SECOND "repeat: 99\nthen:\nmap: cat\n"), "x.job:5: repeat: makes more");
    T_CONTAINS(error_of(SECOND "repeat: 2\nformat: line to nul\n"), "different format");
    rig_end(&g);
}

/* --- limits ----------------------------------------------------------------------------------- */

TEST(a_command_is_told_its_memory_and_threads)
{
    begin();
    assert_string_equal(output_of("input: /t/a\nmemory: 64M\nmap: echo $MR_MEMORY $MR_THREADS\n"),
                        "67108864 1\n");
    rig_end(&g);
}

TEST(the_files_of_a_task_count_against_disk_together)
{
    begin();
    put_numbers("/1", "", 100000, "");
    put_numbers("/2", "", 100000, "");
#define TIGHT "input: /1 /2\ndisk: 1M\nfeed: files\nmap: true\n"
    T_CONTAINS(error_of(TIGHT "split: 8M\n"), "/2: the files in in/ exceed 1 MiB");
    assert_string_equal(output_of(TIGHT), "");
    rig_end(&g);
}

TEST(disk_limits_what_built_ins_write)
{
    begin();
    put_numbers("/big", "", 500000, "");
    T_CONTAINS(error_of("input: /big\ndisk: 1M\nmap: @identity\n"), "the disk limit");
    T_CONTAINS(error_of("input: /big\ndisk: 1M\nreduce: @top 1\n"), "the disk limit");
    assert_string_equal(output_of("input: /big\ndisk: 1M\nmap: @grep 0499999\n"), "0499999\n");
    rig_end(&g);
}

T_MAIN()
