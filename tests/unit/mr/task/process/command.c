/* SPDX-License-Identifier: Apache-2.0 */
/* Commands that run without a shell do what they do with one. */
#include "mr/task/process/command.h"
#include "mr/task/process/plain_command.h"
#include "tests/lib/t.h"

#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char *env[] = {"PATH=/none:/usr/bin:/bin", "HOME=/tmp", "PWD=/none", NULL};

static bool is_plain(const char *text)
{
    struct plain_command c;
    plain_command_init(&c, text, env);
    bool plain = c.path;
    plain_command_finish(&c);
    return plain;
}

static int no_input(void *ctx UNUSED, struct bytes *ret UNUSED)
{
    return 0;
}

static int take(void *all, struct bytes b)
{
    g_string_append_len(all, (const char *)b.p, (gssize)b.n);
    return 0;
}

static char *run(const char *text)
{
    struct errmsg msg;
    GString *all = g_string_new(NULL);
    const struct command_limits limits = {0};
    const struct command_io io = {no_input, take, all};
    int status;
    T_OK_MSG(command_run(text, env, &limits, &io, &status, &msg), &msg);
    g_string_append_printf(all, "exit %d\n", WEXITSTATUS(status));
    return g_string_free(all, FALSE);
}

TEST(a_program_gets_the_words_and_the_environment_that_a_shell_would_give)
{
    static const char *const texts[] = {
        "printenv PATH HOME PWD",
        "  seq   -s , 3 ",
        "awk 'BEGIN { print \"a  b\", 1 + 1; exit 3 }'",
        "basename 'two  words'/x''y' *$z'",
        "cat /none",
    };
    for (unsigned i = 0; i < ARRAY_LEN(texts); i++) {
        char *with = g_strconcat("exec ", texts[i], NULL);
        char *a = run(texts[i]), *b = run(with);
        assert_true(is_plain(texts[i]));
        assert_false(is_plain(with));
        assert_string_equal(a, b);
        g_free(with);
        g_free(a);
        g_free(b);
    }
}

TEST(what_only_a_shell_understands_goes_to_one)
{
    static const char *const texts[] = {
        "",       "'unfinished", "cat | cat", "cat >x",     "cat $HOME", "LC_ALL=C cat",
        "cat *",  "cat; cat",    "cat\ncat",  "\"cat\"",    "cat \\x",   "cat ~",
        "echo x", "pwd",         "read x",    "no-program", "cat # x",   "cat `pwd`",
        "cat x&", "cat [ab]",    "cat {a,b}", "! cat",      "cat ?",     "(cat)",
    };
    for (unsigned i = 0; i < ARRAY_LEN(texts); i++)
        if (is_plain(texts[i]))
            fail_msg("runs without a shell: %s", texts[i]);
}

TEST(a_script_that_names_no_interpreter_is_run_by_the_shell)
{
    const char *file = t_path(t_tmpdir(), "script");
    t_write_file(file, "echo \"$1\"\n", 10);
    T_OK(chmod(file, 0700));
    char *text = g_strconcat(file, " 'a b'", NULL), *out = run(text);
    assert_true(is_plain(text));
    assert_string_equal(out, "a b\nexit 0\n");
    g_free(text);
    g_free(out);
}

T_MAIN()
