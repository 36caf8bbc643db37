/* SPDX-License-Identifier: Apache-2.0 */
/* A command does not succeed after a limit has cut one of its processes short. */
#include "mr/task/process/command.h"
#include "tests/lib/t.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define WRITE "head -c 1500K /dev/zero"

static const struct command_limits set = {.cpu_s = 1, .disk = MIB(1)};
static const struct command_limits by_default = {.disk = MIB(1), .default_disk = true};

static int no_input(void *ctx UNUSED, struct bytes *ret UNUSED)
{
    return 0;
}

/* The signal that has ended it, or else its exit status. */
static int run(const struct command_limits *limits, const char *text)
{
    char *env[] = {"PATH=/usr/bin:/bin", NULL};
    const struct command_io io = {.next = no_input};
    struct errmsg msg;
    int status;
    T_OK(prctl(PR_SET_CHILD_SUBREAPER, 1));
    T_OK(chdir(t_tmpdir()));
    T_OK_MSG(command_run(text, env, limits, &io, &status, &msg), &msg);
    return WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status);
}

TEST(a_truncated_file_counts_although_it_is_gone)
{
    assert_int_equal(run(&set, WRITE " >t; rm t"), SIGXFSZ);
    assert_int_equal(run(&set, "trap '' XFSZ; " WRITE " >t; : >t"), SIGXFSZ);
    assert_int_equal(run(&set, "exec >t; rm t; setsid -w " WRITE "; true"), SIGXFSZ);
}

TEST(a_process_counts_in_any_process_group)
{
    assert_int_equal(run(&set, "timeout 100 md5sum /dev/zero; true"), SIGXCPU);
}

TEST(a_process_counts_although_it_blocks_the_signal)
{
    assert_int_equal(run(&set, "env --block-signal md5sum /dev/zero; true"), SIGXCPU);
    assert_int_equal(run(&set, "env --block-signal " WRITE " >t; true"), SIGXFSZ);
}

TEST(a_script_may_handle_a_lower_limit_of_its_own)
{
    assert_int_equal(run(&set, "ulimit -f 1; " WRITE " >t || exit 3"), 3);
}

TEST(signals_and_threads_work_under_limits)
{
    assert_int_equal(run(&set, "trap 'exit 3' USR1; kill -USR1 $$"), 3);
    assert_int_equal(run(&set, "tail -f /dev/null & kill -KILL $!; wait $!"), 128 + SIGKILL);
    assert_int_equal(run(&set, "(while kill -CONT $$; do :; done) & kill -STOP $$"), 0);
    assert_int_equal(run(&set, "seq 300000 | sort -S 64M --parallel=2 >/dev/null"), 0);
    assert_int_equal(run(&set, "syntax error ("), 2);
}

TEST(the_default_limit_ends_a_command_before_its_file_is_truncated)
{
    assert_int_equal(run(&by_default, WRITE " >t || rm t; test ! -e t || tail -f /dev/null"),
                     SIGXFSZ);
}

T_MAIN()
