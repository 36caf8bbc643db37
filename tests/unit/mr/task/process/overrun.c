/* SPDX-License-Identifier: Apache-2.0 */
/* A command does not succeed after a limit has cut one of its processes short. */
#include "mr/task/process/command.h"
#include "mr/task/io/in_files.h"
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

static int give_1500k(void *given, struct bytes *ret)
{
    static uint8_t data[KIB(1500)];
    *ret = bytes_of(data, sizeof data);
    return !(*(unsigned *)given)++;
}

/* Writes a file into in/, with a `disk` of 1 MiB. */
static int feed(bool reduce, bool own_disk)
{
    static const char text[] = "input: /in\nfeed: files\nmap: cat in/*\nreduce: wc in/*\n";
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    T_OK(spec_parse("spec", text, strlen(text), &spec, NULL));
    spec->disk = MIB(1);
    spec->own_disk = own_disk;
    struct task t = {.spec = spec};
    struct in_files files;
    unsigned given = 0;
    in_files_init(&files, &t, reduce ? spec->reduce.text : spec->map.text);
    (void)unlink("in/00000");
    (void)rmdir("in");
    const int rc = in_files_add(&files, &(struct in_file){"origin", ""}, give_1500k, &given);
    in_files_finish(&files);
    return rc;
}

TEST(the_default_limit_spares_the_input_file_of_a_reduce)
{
    const struct command_io io = {.next = no_input};
    char *env[] = {"PATH=/usr/bin:/bin", NULL};
    struct errmsg msg;
    int status;
    T_OK(chdir(t_tmpdir()));
    assert_int_equal(feed(false, false), -ERR_TOO_BIG);
    assert_int_equal(feed(true, true), -ERR_TOO_BIG);
    T_OK(feed(true, false));
    T_OK_MSG(command_run("test -s in/00000", env, &by_default, &io, &status, &msg), &msg);
    assert_int_equal(status, 0);
}

T_MAIN()
