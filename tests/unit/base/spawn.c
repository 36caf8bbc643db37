/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/spawn.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include "tests/lib/t.h"

/* The script's status of waitpid. */
static int run(struct spawn s, const char *script)
{
    s.program = "sh";
    s.argv = (const char *[]){"sh", "-c", script, NULL};
    return spawn_wait((pid_t)T_COUNT(spawn_start(&s)));
}

TEST(a_program_is_found_in_path_and_its_status_is_returned)
{
    assert_int_equal(run((struct spawn){}, "exit 3"), W_EXITCODE(3, 0));
}

TEST(a_missing_program_gives_its_errno)
{
    const struct spawn s = {"/no/such/program", (const char *[]){"program", NULL}};
    assert_int_equal(spawn_start(&s), -ENOENT);
}

TEST(a_descriptor_arrives_though_its_number_goes_to_another)
{
    const int file = memfd_create("output", MFD_CLOEXEC);
    int fds[64];
    ASSERT(file > 2 && file + 1 < (int)ARRAY_LEN(fds));
    for (int i = 0; i <= file; i++)
        fds[i] = SPAWN_DEV_NULL;
    fds[file + 1] = file;
    g_autofree char *script = g_strdup_printf("printf abc >/dev/fd/%d", file + 1);
    T_OK(run((struct spawn){.fds = fds, .n_fds = file + 2}, script));
    assert_int_equal(lseek(file, 0, SEEK_END), 3);
    close(file);
}

TEST(other_descriptors_are_closed_only_on_request)
{
    const int fd = open("/dev/null", O_RDONLY);
    g_autofree char *is_open = g_strdup_printf("test -e /dev/fd/%d", fd);
    T_OK(run((struct spawn){}, is_open));
    assert_int_equal(run((struct spawn){.closes_other_fds = true}, is_open), W_EXITCODE(1, 0));
    close(fd);
}

TEST(sigpipe_stays_ignored_only_if_signals_are_inherited)
{
    const sighandler_t before = signal(SIGPIPE, SIG_IGN);
    T_OK(run((struct spawn){}, "kill -PIPE $$"));
    assert_int_equal(run((struct spawn){.signals = SPAWN_SIGNALS_UNBLOCKED}, "kill -PIPE $$"),
                     SIGPIPE);
    (void)signal(SIGPIPE, before);
}

/* It ends when *ret_input is closed. */
static pid_t start_cat(struct spawn s, int *ret_input)
{
    int ends[2];
    T_OK(pipe2(ends, O_CLOEXEC));
    s.program = "cat";
    s.argv = (const char *[]){"cat", NULL};
    s.fds = ends;
    s.n_fds = 1;
    const pid_t pid = (pid_t)T_COUNT(spawn_start(&s));
    close(ends[0]);
    *ret_input = ends[1];
    return pid;
}

TEST(a_program_with_blocked_signals_survives_sigterm)
{
    int input;
    const pid_t pid = start_cat((struct spawn){.signals = SPAWN_SIGNALS_BLOCKED}, &input);
    T_OK(kill(pid, SIGTERM));
    close(input);
    T_OK(spawn_wait(pid));
}

TEST(a_program_can_lead_its_own_session)
{
    int input;
    const pid_t pid = start_cat((struct spawn){.has_own_session = true}, &input);
    assert_int_equal(getsid(pid), pid);
    close(input);
    T_OK(spawn_wait(pid));
}

T_MAIN()
