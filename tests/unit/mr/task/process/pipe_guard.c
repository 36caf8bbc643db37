/* SPDX-License-Identifier: Apache-2.0 */
/* Guarded scripts print what the plain shell prints, and fail if a command before a pipe does; under each sh. */
#include "mr/task/process/pipe_guard.h"
#include "tests/lib/t.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

/* `bad` prints a part of a line and fails. `deaf` ignores SIGPIPE and fails at EPIPE, as Python does. */
#define PROGRAMS                                                                                   \
    "printf '#!/bin/sh\\nprintf part; exit 3\\n' >bad; "                                           \
    "printf '#!/bin/sh\\ntrap \"\" PIPE; exec yes 2>/dev/null\\n' >deaf; chmod +x bad deaf; "      \
    "printf 'b 2\\na 1\\nb 3\\n' >in; seq 100000 | gzip >z; head -c 100000 z >cut"

static const char *const shells[] = {"/bin/dash", "/bin/bash"};
static const char *dir;

#define ANY_CODE (-2)

struct outcome {
    char out[400], why[300];
    int code;
    bool succeeded;
};

static struct outcome run(const char *shell, const char *keys, const char *text, bool guarded)
{
    g_autofree char *source = g_strconcat("input: /in\nmap: cat\n", keys, NULL);
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    T_OK(spec_parse("spec", source, strlen(source), &spec, NULL));
    struct pipe_guard g;
    pipe_guard_init(&g, guarded ? spec : NULL, text);
    int records[2], out[2], status;
    assert_int_equal(pipe2(records, O_CLOEXEC | O_NONBLOCK) | pipe2(out, O_CLOEXEC), 0);
    const pid_t pid = fork();
    if (pid == 0) {
        signal(SIGPIPE, SIG_DFL);
        const int kept = fcntl(records[1], F_DUPFD_CLOEXEC, 10);
        if (chdir(dir) == 0 && dup2(out[1], 1) == 1 &&
            dup2(open("in", O_RDONLY | O_CLOEXEC), 0) == 0 &&
            dup2(open("errors", O_WRONLY | O_CREAT | O_CLOEXEC, 0600), 2) == 2 &&
            (!g.script || dup2(kept, g.fd) >= 0) && pipe_guard_open_pipe(&g))
            execle(shell, "sh", "-c", g.script ? g.script : text, "sh", "x y", "z", NULL,
                   (const char *[]){"PATH=/usr/bin:/bin:.", NULL});
        _exit(99);
    }
    close(out[1]);
    struct outcome o = {0};
    ssize_t k;
    for (size_t n = 0; (k = read(out[0], o.out + n, sizeof o.out - 1 - n)) > 0;)
        n += (size_t)k;
    close(out[0]);
    assert_int_equal(waitpid(pid, &status, 0), pid);
    char written[400] = "";
    if (read(records[0], written, sizeof written - 1) > 0)
        status = pipe_guard_judge(&g, written, status);
    close(records[0]);
    close(records[1]);
    g_autofree char *why = pipe_guard_explain(spec, text, status);
    g_strlcpy(o.why, why, sizeof o.why);
    o.code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    o.succeeded = pipe_guard_succeeded(spec, status);
    pipe_guard_finish(&g);
    return o;
}

static int set_up(void **state UNUSED)
{
    dir = t_tmpdir();
    g_autofree char *text = g_strdup_printf("cd '%s' && { %s; }", dir, PROGRAMS);
    int status;
    return g_spawn_sync(NULL, (char *[]){"/bin/sh", "-c", text, NULL}, NULL, 0, NULL, NULL, NULL,
                        NULL, &status, NULL)
               ? status
               : -1;
}

#define FOR_EACH_SHELL()                                                                           \
    for (const char *const *shell = shells; shell < shells + ARRAY_LEN(shells); shell++)           \
        if (access(*shell, X_OK) == 0)

static void expect(const char *keys, const char *text, int code, const char *out, const char *why)
{
    FOR_EACH_SHELL()
    {
        const struct outcome o = run(*shell, keys, text, true);
        if ((code != ANY_CODE && o.code != code) || (out && strcmp(o.out, out) != 0) ||
            !strstr(o.why, why) || (*why && o.succeeded))
            fail_msg("%s: %s\ngave %d%s and \"%s\"", *shell, text, o.code, o.why, o.out);
    }
}

static void expect_as_plain(const char *text)
{
    FOR_EACH_SHELL()
    {
        const struct outcome want = run(*shell, "", text, false), got = run(*shell, "", text, true);
        if (got.code != want.code || strcmp(got.out, want.out) != 0 || *got.why)
            fail_msg("%s: %s\ngave %d%s and \"%s\", not %d and \"%s\"", *shell, text, got.code,
                     got.why, got.out, want.code, want.out);
    }
}

/* In each, @ stands for a command that prints a line. Its failure must fail the script. */
static const char *const places[] = {
    "@ | cat",
    "cat | @ | sort | uniq -c",
    "@|cat;",
    "@ 2>&1 | cat >&1",
    "A='|' B=\"$(echo ')')\" @ 'a|b' \"c|d\" e\\|f <in | cat # it's | over",
    "# don't\n@ |\n  # (\n  tr a b \\\n  | cat\n\n",
    "@ | cat; echo \"$1\" $#",
    "@ | cat && echo next",
    "false || @ | cat",
    "true && @ | cat >|file; cat file",
    "n=$(@ | wc -c); echo $n",
    "echo \"a $(@ | sed \"s/a/)/\") b\"",
    "echo \"`@ | cat`\" `@ | cat; :`",
    "echo ${none:-$(@ | cat)} $((1 | (2 + 4))) ${1#x} ${#1}",
    "echo \"$(@ | cat)\" | cat",
    "(cd . && @) | cat",
    "{ echo head; @; } | cat",
    "(@ | cat); echo after",
    "{ @ | cat; } >file; cat file",
    "@ | { read -r l; echo \"$l\"; }",
    "@ | (cat; exit 0)",
    "{ @ | { cat; } }",
    "@ | while read -r l; do echo \"<$l>\"; done",
    "exec @ | exec cat",
    "c=@; $c | cat",
    "if true; then @ | cat; else :; fi",
    "if false; then :; elif [ a = b ]; then :; else @; fi | cat",
    "case $1 in a|b) :;; (x*|y) @ | cat;; *) esac",
    "case z in y|z) @;; esac | cat",
    "echo $(case a in a|b) @ | cat;; esac)",
    "for i in 1 do done; do @ | cat; done",
    "for i do @ | cat; echo $i; done",
    "while read -r l; do @ | cat; done | sort",
    "f() { @ | cat; }; f; f",
    "f() { @; }\nf | cat",
    "@ <<EOF | cat\nit's | $1 (\nEOF\necho after",
    "cat <<-'E F' | cat; cat <<B\n\t$(x | \"\n\tE F\n`echo b`\nB\n@ | cat",
    "cat <<EOF |\na | b\nEOF\n@ | cat",
    "@ | cat & wait",
    "for i in 1 2 3 4; do @ | cat >/dev/null & cat in | cat; done; wait",
    "g() { @ | cat; }; f=g; $f >/dev/null & cat in | cat; wait",
    "cat in | { cat | sort; @ | cat; }; cat in | cat; :",
    "set -e; echo $(@ | grep none; echo more); cat in | cat; :",
    "set -eu; @ | cat; echo after",
    "set -e; { @; echo more; } | cat",
    "IFS=,=0; set -f; @ | cat; :",
    "trap 'echo bye; exit 0' EXIT; trap '' USR1 USR2 ALRM PIPE; @ | cat; :",
    "(trap 'echo bye' EXIT; @) | cat",
    "exec 7>a 6>b 9>c; @ | cat >&7; cat a",
    "{ @ | cat >&3; } 3>&1",
    "false; @ | { echo $?; cat; }; echo $?",
    "false; echo $? | @ | cat",
    "@ | grep -c a",
    "@ | grep -q none; echo $?",
    "A=$(@ | cat) printenv A | cat",
    "if [ \"$(@ | wc -l)\" -gt 0 ]; then echo some; fi",
    "timeout 60 @ | cat",
    "echo a | xargs sh -c 'exec @' | cat; @ | cat",
};

static char *fill(const char *place, const char *command)
{
    GString *s = g_string_new(place);
    g_string_replace(s, "@", command, 0);
    return g_string_free(s, FALSE);
}

TEST_WITH(a_sound_pipeline_gives_what_the_plain_shell_gives, set_up, NULL)
{
    g_autofree char *good = g_build_filename(dir, "good", NULL);
    assert_true(g_file_set_contents_full(good, "#!/bin/sh\necho \"a $*\"\n", -1, 0, 0700, NULL));
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        g_autofree char *text = fill(places[i], "good");
        expect_as_plain(text);
    }
}

TEST_WITH(a_failure_before_a_pipe_counts_wherever_the_pipeline_is, set_up, NULL)
{
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        g_autofree char *text = fill(places[i], "bad");
        expect("", text, strstr(text, "xargs") ? 123 : 3, NULL, " of \"");
    }
    expect("", "gzip -dc cut | gzip | wc -c", 1, NULL, " of \"gzip -dc cut\"");
    expect("", "grep a none | sort", 2, "", "grep a none");
    expect("", "cat <none | cat", ANY_CODE, "", "cat <none");
    expect("", "set -u; cat $none | cat", ANY_CODE, "", "cat $none");
    expect("", "no-such | grep a || true", 127, "", "no-such");
    expect("", "sh -c 'kill -PIPE $$' | cat", 141, "", "kill");
    expect("", "for i in 1; do sh -c 'kill -KILL $$'; done | cat", 137, "", "for i");
}

TEST_WITH(a_reader_that_ends_early_fails_nothing, set_up, NULL)
{
    static const char *const texts[] = {
        "yes | head -n 1",
        "deaf | sed 3q",
        "deaf | cat | grep -m1 y | cat; echo after",
        "deaf | { read -r l; exit; }",
        "deaf | exec head -n 1",
        "deaf | echo a | true",
        "deaf | { exec <&-; echo a; }",
        "deaf | head -n 1 || echo failed",
        "if deaf | head -n 1; then echo good; fi",
        "{ deaf | cat; } | head -n 1",
        "{ sh -c 'yes >&2' | cat; } 2>&1 | head -n 1",
        "while :; do echo a; done | head -n 1",
        "seq 100000 | xargs -n 1000 echo | head -c 5",
        "gzip -dc z | head -n 2",
        "set -e; a=$(deaf | head -n 1); echo $a",
        "for i in 1 2 3 4 5 6 7 8; do deaf | head -n 1 & done; wait",
    };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        expect_as_plain(texts[i]);
}

TEST_WITH(an_answer_is_no_failure, set_up, NULL)
{
    static const char *const texts[] = {
        "grep none | sort",
        "grep -c none | cat",
        "ls none* 2>/dev/null | wc -l",
        "LC_ALL=C /bin/grep none | cat",
        "timeout 60 env A=b egrep none | cat",
        "GREP=grep; \"${GREP}\" none | cat",
        "diff in /dev/null | wc -l; cmp in z | wc -l",
        "echo in | xargs grep none | sort",
        "find . -name in -exec grep none {} + | sort",
        "sh -c 'cat | grep none' | sort",
        "{ head -n 1; grep none; } | cat",
        "{ [ -f none ] && cat none; } | cat",
        "f() { grep none; }; f | cat",
        "while read -r l; do false && echo \"$l\"; done | sort",
        "cat | grep none",
        "cat | grep none; echo $?",
        "set -e; cat | grep none; echo after",
        "bad | grep -q part && echo yes || echo no",
        "bad | grep -q part && echo yes",
        "if bad | grep -q part; then echo yes; else echo no; fi",
        "! bad | grep none",
        "{ bad || true; } | cat",
        "set -e; { false; echo a; } | cat || echo failed",
        "bad | cat; echo ${PIPESTATUS:-}",
        "cat in | sleep 100 >/dev/null & kill $!",
        "cat | sort | (exit 5); echo $?",
        "a=1; cat | a=2; echo $a",
    };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        expect_as_plain(texts[i]);
}

TEST_WITH(a_function_may_be_defined_later_or_in_another_file, set_up, NULL)
{
    expect_as_plain("f() { g | sort; echo $?; }; g() { grep none; }; f");
    expect_as_plain("f() { g | sort; echo $?; }; g() { h; }; h() { grep none; }; f");
    expect_as_plain("f() { cat | g; echo $?; }; g() { exec sort; }; f");
    expect_as_plain("echo 'f() { exec sort; }' >lib; . ./lib; cat | f; echo $?");
    expect_as_plain("eval 'f() { trap : EXIT; head -n 1; }'; yes | f");
    expect("", "f() { g || echo failed; }; g() { h; }; h() { bad | wc -c; }; f", 0, "4\nfailed\n",
           "");
    expect("", "f() { [ $# = 0 ] || f; bad | cat; }; f a", 3, "part", "bad");
}

TEST_WITH(the_shell_keeps_its_rules_for_loops_input_and_pipefail, set_up, NULL)
{
    expect_as_plain("for i in 1 2; do cat in | { [ $i = 1 ] && continue; cat; }; done | cat");
    expect_as_plain(
        "f() { for i in 1; do cat | while read l; do echo $l; break 2; done; done; }; f");
    expect_as_plain(
        "f() { for i in 1; do cat | while read l; do echo $l; continue 2; done; done; }; f");
    expect_as_plain("cat | sort & wait");
    expect_as_plain("set -o pipefail; grep none | sort; echo $?");
    expect_as_plain("set -eo pipefail; grep none | sort; echo after");
}

TEST_WITH(a_failure_that_the_script_expects_or_causes_does_not_count, set_up, NULL)
{
    expect_as_plain("cat none in 2>/dev/null | sort; find none in 2> /dev/null | sort");
    expect_as_plain("sh -c 'echo $$; exec sleep 100' | { read -r p; kill $p; cat; }");
    expect_as_plain("bad 2>&1 | grep none || true");
    expect_as_plain("bad | grep none || echo none");
    expect_as_plain("bad | cmp - in >/dev/null || true_or_not");
    expect_as_plain("cat | grep none || true; echo $?");
}

TEST_WITH(ignoring_the_answer_of_grep_does_not_hide_a_failure, set_up, NULL)
{
    expect("", "gzip -dc cut | grep none || true", 1, "", "gzip -dc cut");
    expect("", "n=$(bad | grep -c part) || :; echo $n", 3, NULL, "bad");
    expect("", "bad | grep none || [ $? = 1 ]", 3, "", "bad");
}

TEST_WITH(a_missing_command_counts_also_where_the_guard_cannot_work, set_up, NULL)
{
    expect("", "no-such | cat; echo ${PIPESTATUS:-}", 127, "", "");
    expect("", "exec 3>a 4>a 5>a 6>a 7>a 8>a 9>a; no-such | cat", 127, "", "");
    expect("", "bad | sed 's/c/3/;s/d/4/;s/e/5/;s/f/6/;s/g/7/'", 3, "part", "bad");
}

TEST_WITH(a_script_that_tests_the_status_gets_the_failure_and_no_other_byte, set_up, NULL)
{
    expect("", "bad | cat || echo \" $?\"", 0, "part 3\n", "");
    expect("", "bad | cat && echo good || echo ' failed'", 0, "part failed\n", "");
    expect("", "if bad | wc -c; then echo good; else echo failed; fi", 0, "4\nfailed\n", "");
    expect("", "! bad | cat", 0, "part", "");
    expect("", "n=$(bad | wc -c) || echo failed $n", 0, "failed 4\n", "");
    expect("", "f() { bad | cat; }; g() { f; }; g || exit 9", 9, "part", "");
    expect("", "no-such | cat || true", 0, "", "");
}

TEST_WITH(nothing_runs_after_a_failed_pipeline_and_its_reader_gets_no_other_byte, set_up, NULL)
{
    expect("", "bad | cat; echo after", 3, "part", "bad");
    expect("", "bad | cat && echo after", 3, "part", "bad");
    expect("", "false | while read -r l; do echo \"remove /$l\"; done", 1, "", "false");
}

TEST_WITH(ok_exit_allows_a_status_unless_it_is_there_for_a_final_grep, set_up, NULL)
{
    expect("ok-exit: 0 1\n", "bad | cat", 3, "part",
           " of \"bad\" (if that is no failure, write ok-exit: 0 1 3)");
    expect("ok-exit: 0 3\n", "bad | cat", 0, "part", "");
    expect("ok-exit: 0 1\n", "false | cat", 0, "", "");
    expect("ok-exit: 0 1\n", "gzip -dc cut | grep none", 1, "", "{ COMMAND || true; }");
}

TEST_WITH(syntax_that_is_wrong_or_not_portable_is_left_to_the_shell, set_up, NULL)
{
    static const char *const texts[] = {
        "cat | ",
        "| cat",
        "cat | 'a",
        "cat | cat \\",
        "cat | cat )",
        "cat | $(cat",
        "cat | `cat",
        "cat |& cat",
        "a=(1 2); cat | wc",
        "echo $'\\'' | wc -l | cat",
        "cat | { cat",
        "cat <<E | cat",
        "case | in",
        "cat <(echo a | cat) | cat",
        "cat <<<a | cat",
        "((1 | 2)) 2>&-",
        "function f { cat | cat; }; f",
        "[[ a =~ (a|b) ]] && echo a",
        "echo $((1 |",
    };
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        expect_as_plain(texts[i]);
    expect("", "bad | cat\nfunction f { :; }", 3, "part", "bad");
}

static bool is_valid(const char *shell, const char *script)
{
    g_autofree char *text = g_strconcat("set -n\n", script, NULL);
    return run(shell, "", text, false).code == 0;
}

TEST_WITH(the_guard_keeps_any_valid_script_valid, set_up, NULL)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    T_OK(spec_parse("spec", "input: /in\nmap: cat\n", strlen("input: /in\nmap: cat\n"), &spec,
                    NULL));
    g_autoptr(GRand) rand = g_rand_new_with_seed((guint32)t_seed());
    for (unsigned round = 0; round < 200; round++) {
        const char *a = places[g_rand_int_range(rand, 0, ARRAY_LEN(places))];
        const char *b = places[g_rand_int_range(rand, 0, ARRAY_LEN(places))];
        g_autofree char *text =
            g_strdup_printf("%.*s%s", g_rand_int_range(rand, 0, (gint32)strlen(a) + 1), a,
                            b + g_rand_int_range(rand, 0, (gint32)strlen(b)));
        struct pipe_guard g;
        pipe_guard_init(&g, spec, text);
        FOR_EACH_SHELL()
        if (g.script && !is_valid(*shell, g.script) && is_valid(*shell, text))
            fail_msg("%s: %s", *shell, text);
        pipe_guard_finish(&g);
    }
}

T_MAIN()
