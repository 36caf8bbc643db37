/* SPDX-License-Identifier: Apache-2.0 */
/* What `error` and `skipped` say when a confined command lacks a path of the node, or the network. */
#include "tests/unit/mr/rig.h"

#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define SET "raftfsctl set job-access "
/* Nothing listens in a job's own network. */
#define CONNECT "bash -c ': </dev/tcp/127.0.0.1/1' 2>/dev/null"
#define CSV     "format: csv\nheader: yes\n"

static struct rig g;
static const char *dir; /* on the node */

static void begin(void)
{
    rig_begin(&g, 1);
    if (mr_service_confinement(g.node[1], &(const char *){0}) != MR_CONFINES) {
        rig_end(&g);
        skip();
    }
    rig_put(&g, "/in", "one\n");
    dir = t_tmpdir();
    T_OK(chmod(dir, 0777));
}

/* On tmpfs, the kernel remembers no failed lookup. */
static void begin_in_tmp(void)
{
    struct statfs fs;
    begin();
    T_OK(statfs(dir, &fs));
    if (!g_regex_match_simple("^/(var/)?tmp/", dir, 0, 0) || fs.f_type == TMPFS_MAGIC) {
        rig_end(&g);
        skip();
    }
}

/* Commands have a /tmp of their own, in which no link can stand for a hidden path. */
static void begin_outside_tmp(void)
{
    begin();
    g_autofree char *old = g_strdup(getenv("TMPDIR")), *here = g_get_current_dir();
    const char *base = geteuid() == 0 ? "/run" : here;
    if (access(base, W_OK) < 0 || g_regex_match_simple("^/(tmp|var/tmp|usr|opt)/", base, 0, 0)) {
        rig_end(&g);
        skip();
    }
    T_OK(setenv("TMPDIR", base, 1));
    dir = t_tmpdir();
    T_OK(old ? setenv("TMPDIR", old, 1) : unsetenv("TMPDIR"));
    T_OK(chmod(dir, 0755));
}

/* @D stands for `dir`. */
static const char *expand(const char *text)
{
    g_autoptr(GString) s = g_string_new(text);
    g_string_replace(s, "@D", dir, 0);
    return g_intern_string(s->str);
}

static void put_program(const char *path, const char *text)
{
    g_autofree char *parent = g_path_get_dirname(expand(path));
    T_OK(g_mkdir_with_parents(parent, 0755));
    t_write_file(expand(path), expand(text), strlen(expand(text)));
    T_OK(chmod(expand(path), 0755));
}

static void put_raftfs_program(const char *path, const char *text)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        g_autofree char *above = g_strndup(path, (gsize)(slash - path));
        rig_mkdir(&g, above);
    }
    rig_put(&g, path, text);
    struct volume_attr a;
    T_OK(volume_resolve(g.v, NULL, path, false, &a));
    T_OK(volume_setattr(g.v, a.ino, &g.who, VOLUME_MODE, &(struct volume_attr){.mode = 0755}, &a));
}

static const char *run(const char *lines)
{
    g_autofree char *spec = g_strconcat("input: /in*\ntries: 1\n", expand(lines), "\n", NULL);
    T_OK(rig_submit(&g, "x", spec));
    return rig_wait(&g, "x");
}

/* That line of the error; "" if it has none. */
static const char *remedy_of(const char *lines)
{
    assert_string_equal(run(lines), "failed");
    const char *at = strstr(rig_cat(&g, "x", "error"), "\nremedy:  ");
    g_autofree char *line = at ? g_strndup(at + 1, strcspn(at + 1, "\n")) : g_strdup("");
    return g_intern_string(line);
}

/* The job fails, its error ends a line with the command that sets this list, and with that it succeeds. */
static void expect_cure(const char *lines, const char *list)
{
    const char *remedy = remedy_of(lines), *before = g.job_access;
    g_auto(GStrv) words = NULL;
    T_CONTAINS(remedy, SET);
    assert_true(g_shell_parse_argv(strstr(remedy, SET), NULL, &words, NULL));
    assert_int_equal(g_strv_length(words), 4);
    assert_string_equal(words[3], expand(list));
    g.job_access = expand(list);
    assert_string_equal(run(lines), "done");
    g.job_access = before;
}

TEST(a_hidden_file_is_advised_as_a_side_input_first)
{
    begin();
    put_program("@D/table", "a\n");
    const char *remedy = remedy_of("map: cat @D/table");
    T_CONTAINS(remedy, expand("do not see the node's @D/table"));
    assert_true(strstr(remedy, "\"files\"") && strstr(remedy, "\"files\"") < strstr(remedy, SET));
    rig_end(&g);
}

TEST(the_setting_keeps_its_list_and_cures_the_job)
{
    begin();
    put_program("@D/table", "a\n");
    g.job_access = "~/it's /a:rw network";
    expect_cure("map: cat @D/table", "network /a:rw @D/table ~/it's");
    expect_cure("reduce: test -e @D/table", "network /a:rw @D/table ~/it's");
    expect_cure("map: cat @D/tab*", "network /a:rw @D ~/it's");
    rig_end(&g);
}

TEST(a_program_gets_its_whole_installation)
{
    begin();
    put_program("@D/tool/bin/tool", "#!/bin/sh\ncat @D/tool/share/data\n");
    put_program("@D/tool/share/data", "a\n");
    expect_cure("map: @D/tool/bin/tool", "@D/tool");
    expect_cure("map: tool\nenv: PATH=@D/tool/bin:/usr/bin:/bin", "@D/tool");
    rig_end(&g);
}

TEST(a_path_is_found_behind_a_link_or_in_a_script)
{
    begin();
    put_program("@D/tool/bin/tool", "#!/bin/sh\n");
    put_program("@D/shown/script", "#!@D/tool/bin/tool\n");
    put_program("@D/shown/reader", "#!/bin/sh\ncat '@D/my data/a'\n");
    put_program("@D/my data/a", "a\n");
    T_OK(symlink("../tool/bin/tool", expand("@D/shown/link")));
    g.job_access = expand("@D/shown");
    expect_cure("map: @D/shown/link", "@D/shown @D/tool");
    expect_cure("map: @D/shown/script", "@D/shown @D/tool");
    expect_cure("map: @D/shown/reader", "@D/my\\ data @D/shown");
    rig_end(&g);
}

TEST(a_write_needs_its_directory_writable)
{
    begin();
    expect_cure("map: cat >@D/first", "@D:rw");
    g.job_access = dir;
    expect_cure("map: cp /etc/passwd @D/second", "@D:rw");
    rig_end(&g);
}

TEST(neither_tmp_itself_nor_the_system_is_ever_opened)
{
    begin();
    assert_true(g_str_has_suffix(remedy_of("map: sh /tmp/none.sh"), SET "'/tmp/none.sh'"));
    assert_null(strstr(remedy_of("map: cat /tmp/*.csv"), SET));
    assert_null(strstr(remedy_of("map: cat /var/tmp/$MR_JOB"), SET));
    assert_null(strstr(remedy_of("map: cat >/usr/lib/none"), SET));
    rig_end(&g);
}

TEST(a_list_that_is_too_long_to_print_is_not_cut_off)
{
    begin();
    g_autofree char *list = g_strnfill(1000, 'a');
    for (size_t i = 0; i < 1000; i += 100)
        list[i] = '/';
    g.job_access = list;
    T_CONTAINS(remedy_of("map: cat @D/table"),
               expand("list of raftfsctl set job-access: @D/table"));
    rig_end(&g);
}

TEST(a_command_that_has_tried_the_network_is_told_so)
{
    begin();
    g.job_access = "/a";
    assert_true(g_str_has_suffix(remedy_of("map: " CONNECT), SET "'network /a'"));
    g.job_access = "network";
    assert_string_equal(remedy_of("map: " CONNECT), "");
    rig_end(&g);
}

TEST(skipped_items_say_what_they_have_lacked)
{
    begin();
    rig_put(&g, "/in", "bad\ngood\n");
    assert_string_equal(run("each: line\nskip-bad: 1\nmap: [ $1 = good ] || " CONNECT), "done");
    T_CONTAINS(rig_read(&g, "/jobs/x/skipped"), "no network");
    assert_string_equal(run("each: line\nskip-bad: 1\nmap: [ $1 = good ] || cat @D/$1"), "done");
    assert_null(strstr(rig_read(&g, "/jobs/x/skipped"), "network"));
    T_CONTAINS(rig_cat(&g, "x", "status"), expand(SET "'@D'"));
    rig_end(&g);
}

TEST(too_many_skipped_items_fail_with_the_setting)
{
    begin();
    rig_put(&g, "/in", "one\ntwo\n");
    T_CONTAINS(remedy_of("each: line\nskip-bad: 1\nmap: " CONNECT " $1"), SET "network");
    rig_end(&g);
}

TEST(a_job_whose_items_were_all_skipped_fails_with_the_setting)
{
    begin();
    put_program("@D/count", "wc -l\n");
    T_CONTAINS(remedy_of("each: line\nskip-bad: 5\nmap: " CONNECT " $1"), SET "network");
    assert_null(strstr(rig_cat(&g, "x", "error"), "tries:"));
    expect_cure("each: file\nskip-bad: 5\nmap: sh @D/count <$1", "@D/count");
    rig_end(&g);
}

TEST(a_few_items_without_the_network_give_a_warning_with_the_setting)
{
    begin();
    rig_put(&g, "/in", "bad\ngood\n");
    assert_string_equal(run("each: line\nskip-bad: 1\nmap: [ $1 = good ] || " CONNECT), "done");
    T_CONTAINS(rig_cat(&g, "x", "status"), SET "network");
    rig_end(&g);
}

TEST(a_program_in_a_home_gets_only_its_directory)
{
    begin();
    put_program("@D/home/ann/bin/count", "#!/bin/sh\n");
    expect_cure("map: @D/home/ann/bin/count", "@D/home/ann/bin");
    rig_end(&g);
}

TEST(a_failure_with_a_known_cause_is_not_advised_to_be_accepted)
{
    begin();
    put_program("@D/table", "a\n");
    static const char *const specs[] = {"map: grep -f none | wc -l", "map: cat @D/table | wc -l",
                                        "map: LC_ALL=C /bin/grep -E '(' | wc -l",
                                        ("map: " CONNECT " | wc -l"), ("map: grep a; " CONNECT)};
    for (size_t i = 0; i < ARRAY_LEN(specs); i++) {
        assert_string_equal(run(specs[i]), "failed");
        assert_null(strstr(rig_cat(&g, "x", "error"), "ok-exit"));
    }
    assert_string_equal(run("map: grep /usr/none"), "failed");
    T_CONTAINS(rig_cat(&g, "x", "error"), "ok-exit");
    rig_end(&g);
}

TEST(a_command_that_goes_on_without_a_hidden_path_fails)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    put_program("@D/my data/bots", "a\n");
    expect_cure("map: awk 'BEGIN { getline l < \"@D/data/bots\" } 1' | wc -l", "@D/data/bots");
    expect_cure("map: n=$(cat @D/data/bots); grep -c \"^$n\" || true", "@D/data/bots");
    expect_cure("reduce: if [ -f @D/data/bots ]; then :; fi; cat", "@D/data/bots");
    expect_cure("map: echo @D/data/*", "@D/data");
    expect_cure("map: test -f '@D/my data/bots'; cat", "@D/my\\ data/bots");
    expect_cure("map: n=$(find @D/data -type f); cat", "@D/data");
    expect_cure("map: test -f $D/bots; cat\nenv: D=@D/data", "@D/data");
    expect_cure("each: line\nskip-bad: 5\nmap: test -f @D/data/bots; echo $1", "@D/data/bots");
    expect_cure("map: cat\ncombine: test -f @D/data/bots; cat\nreduce: cat", "@D/data/bots");
    rig_end(&g);
}

TEST(a_command_that_goes_on_without_a_file_of_the_nodes_tmp_fails)
{
    begin_in_tmp();
    put_program("@D/data/bots", "a\n");
    expect_cure("map: grep -vxF \"$(cat @D/data/bots)\"", "@D/data/bots");
    expect_cure("map: awk 'BEGIN { getline l < \"@D/data/bots\" } 1' >/tmp/a; cat /tmp/a",
                "@D/data/bots");
    expect_cure("map: echo @D/data/*", "@D/data");
    rig_end(&g);
}

TEST(a_file_of_the_nodes_tmp_is_no_failure_if_it_is_only_text_or_the_command_makes_its_own)
{
    begin_in_tmp();
    put_program("@D/bots", "a\n");
    rig_put(&g, "/in", "make\nbad\ngood\n");
    assert_string_equal(run("map: grep -v @D/bots"), "done");
    assert_string_equal(run("map: mkdir -p @D; sort >@D/bots; cat @D/bots"), "done");
    assert_string_equal(run("map: rm -rf @D; mkdir @D; sort -o @D/bots; cat @D/bots; rm -r @D"),
                        "done");
    assert_string_equal(
        run("each: line\nmap: [ $1 != make ] || { mkdir -p @D; : >@D/bots; }; echo $1"), "done");
    assert_string_equal(run("each: line\nskip-bad: 1\nmap: [ $1 != bad ] && echo @D/bots"), "done");
    rig_put(&g, "/in", "a,b\n1,2\n");
    rig_put(&g, "/in-wider", "a,b,c\n3,4,5\n");
    assert_string_equal(run(CSV "map: grep -v @D/bots"), "done");
    rig_end(&g);
}

TEST(a_command_makes_its_own_file_in_var_tmp_although_the_nodes_tmp_is_allowed)
{
    begin_in_tmp();
    g_autofree char *old = g_strdup(getenv("TMPDIR"));
    T_OK(setenv("TMPDIR", "/var/tmp", 1));
    dir = t_tmpdir();
    T_OK(old ? setenv("TMPDIR", old, 1) : unsetenv("TMPDIR"));
    g.job_access = "/tmp:rw";
    assert_string_equal(run("map: sort -o @D; cat @D; rm @D"), "done");
    rig_end(&g);
}

TEST(a_task_is_not_blamed_for_what_an_earlier_one_has_done_in_tmp)
{
    begin_in_tmp();
    put_program("@D/bots", "a\n");
    for (unsigned i = 0; i < 40; i++) {
        g_autofree char *name = g_strdup_printf("/in-%02u", i);
        g_autofree char *line = g_strdup_printf("%4095s\n", i % 5 ? "good" : "make");
        rig_put(&g, name, line);
    }
    assert_string_equal(run("split: 4k\nmap: ! grep make || touch @D"), "done");
    rig_end(&g);
}

TEST(a_hidden_directory_of_the_search_path_counts_only_for_its_programs)
{
    begin_outside_tmp();
    put_program("@D/tool/bin/wc", "#!/bin/sh\n");
    expect_cure("map: wc -l\nenv: PATH=@D/tool/bin:/usr/bin:/bin", "@D/tool");
    assert_string_equal(run("map: cat\nenv: PATH=@D/tool/bin:/usr/bin:/bin"), "done");
    rig_end(&g);
}

TEST(a_path_that_is_only_text_or_not_on_the_node_is_no_failure)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    assert_string_equal(run("map: grep -v @D/data/bots | grep -v @D/data"), "done");
    assert_string_equal(run("map: awk '$7 != \"/home\" && $7 != \"/\"'; ls / /tmp"), "done");
    assert_string_equal(run("map: test -f @D/data/none; cat"), "done");
    T_OK(symlink("data", expand("@D/link")));
    assert_string_equal(run("map: test -f @D/link/other; cat"), "done");
    dir = t_tmpdir();
    T_OK(chmod(dir, 0755));
    put_program("@D/own", "a\n");
    if (g_str_has_prefix(dir, "/tmp/"))
        assert_string_equal(run("map: mkdir -p @D; cat >@D/own; cat @D/own"), "done");
    rig_end(&g);
}

TEST(the_search_for_scripts_does_not_look_for_a_hidden_path)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    rig_put(&g, "/in", "a,b\n1,2\n");
    rig_put(&g, "/in-wider", "a,b,c\n3,4,5\n");
    assert_string_equal(run(CSV "map: grep -v @D/data/bots | cat"), "done");
    assert_string_equal(run(CSV "map: grep -v -e @D//data -e @D/data/../x | cat"), "done");
    rig_end(&g);
}

TEST(the_search_for_the_names_of_a_printed_header_does_not_look_for_a_hidden_path)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    rig_put(&g, "/in", "a,b\n1,2\n");
    assert_string_equal(
        run(CSV "map: grep -v @D/data/bots | sed 1ix,y\nthen:\n" CSV "map: @select 1"), "done");
    rig_end(&g);
}

TEST(a_command_that_goes_on_without_a_hidden_path_fails_also_after_the_search_for_scripts)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    rig_put(&g, "/in", "a,b\n1,2\n");
    rig_put(&g, "/in-wider", "a,b,c\n3,4,5\n");
    expect_cure(CSV "map: test -f @D/data/bots; cat", "@D/data/bots");
    rig_end(&g);
}

TEST(a_program_from_raftfs_runs_although_its_directory_on_the_node_is_watched)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    put_raftfs_program(expand("@D/data/tool"), "#!/bin/sh\ncat\n");
    assert_string_equal(run("map: @D/data/tool stat '@D/data/bots'"), "done");
    rig_end(&g);
}

TEST(a_file_that_is_closed_to_the_user_is_not_given_away)
{
    if (geteuid() != 0)
        skip();
    begin_outside_tmp();
    put_program("@D/closed/bots", "a\n");
    T_OK(chmod(expand("@D/closed"), 0700));
    assert_string_equal(run("map: test -f @D/closed/bots; cat"), "done");
    rig_end(&g);
}

TEST(an_item_that_fails_for_a_hidden_path_does_not_fail_the_next)
{
    begin_outside_tmp();
    put_program("@D/bots", "a\n");
    rig_put(&g, "/in", "bad\ngood\n");
    assert_string_equal(run("each: line\nskip-bad: 1\nmap: [ $1 = good ] || cat @D/bots"), "done");
    T_CONTAINS(rig_cat(&g, "x", "status"), expand(SET "'@D/bots'"));
    rig_end(&g);
}

TEST(a_path_that_a_failed_command_only_prints_gets_no_advice)
{
    begin_outside_tmp();
    put_program("@D/data/bots", "a\n");
    static const char *const specs[] = {
        "map: echo \"bad record: GET /etc/x and /home/ann 404\" >&2; exit 3",
        "map: echo '</html>' >&2; exit 3",
        "map: echo bad record: @D/data/bots >&2; exit 3",
        "map: echo GET @D/data/bots 404 Not Found >&2; exit 3",
        "map: echo GET @D/data/bots >&2; cat none",
        "map: grep @D/data/bots",
        "map: cat none\nenv: PAGE=@D/data/bots",
    };
    for (size_t i = 0; i < ARRAY_LEN(specs); i++)
        assert_string_equal(remedy_of(specs[i]), "");
    rig_end(&g);
}

TEST(a_silent_failure_gets_advice_only_for_a_path_that_the_user_could_see)
{
    for (unsigned in_tmp = 0; in_tmp < 2; in_tmp++) {
        in_tmp ? begin() : begin_outside_tmp();
        put_program("@D/table", "a\n");
        put_program("@D/closed/table", "a\n");
        T_OK(chmod(expand("@D/closed"), 0700));
        expect_cure("map: test -e @D/table", "@D/table");
        assert_string_equal(remedy_of("map: test -e @D/none"), "");
        if (geteuid() == 0)
            assert_string_equal(remedy_of("map: test -e @D/closed/table"), "");
        rig_end(&g);
    }
}

TEST(other_failures_get_no_such_advice)
{
    begin();
    assert_string_equal(remedy_of("map: exit 3"), "");
    assert_string_equal(remedy_of("map: cat /usr/share/none ./none $HOME/none"), "");
    assert_string_equal(remedy_of("map: awk '/home/ { print } /one/ { exit 1 }'"), "");
    assert_string_equal(remedy_of("map: grep /index.html"), "");
    assert_string_equal(remedy_of("map: sort --none && cat /tmp/sorted"), "");
    assert_string_equal(remedy_of("map: echo GET /a/b: not found | tr b c >&2; false"), "");
    g.job_access = "all";
    assert_string_equal(remedy_of("map: cat @D/none"), "");
    rig_end(&g);
}

T_MAIN()
