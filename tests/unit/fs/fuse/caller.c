/* SPDX-License-Identifier: Apache-2.0 */
/* What /proc shows of a real process. */
#include "fs/fuse/base/caller.h"

#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/proc.h"
#include "tests/lib/t.h"

static pid_t zombie;
static _Atomic bool wchan_blocks;
static sem_t exec_ends;

/* Reaps the process between the open and the read of its file, or waits as for a process in execve(2). */
FILE *__real_fopen64(const char *path, const char *mode); /* NOLINT: the linker's name */
FILE *__wrap_fopen64(const char *path, const char *mode); /* NOLINT */
FILE *__wrap_fopen64(const char *path, const char *mode)  /* NOLINT */
{
    if (g_str_has_suffix(path, "/wchan") && atomic_exchange(&wchan_blocks, false)) {
        (void)sem_wait(&exec_ends);
        return NULL;
    }
    FILE *f = __real_fopen64(path, mode);

    if (zombie && waitpid(zombie, NULL, 0) == zombie)
        zombie = 0;
    return f;
}

TEST(a_process_that_is_reaped_during_the_look_is_gone)
{
    zombie = fork();
    if (zombie == 0)
        _exit(0);
    assert_int_equal(caller_state(zombie), CALLER_GONE);
    assert_int_equal(zombie, 0);
}

enum { NO_NAMESPACE = 77 };

static int exit_status_of(pid_t child)
{
    int status;

    return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

/* Asserts that it holds in process 1 of a new PID namespace that keeps our /proc. */
static void assert_with_foreign_proc(bool (*holds)(void))
{
    assert_true(proc_is_ours());
    const pid_t child = fork();
    if (child == 0) {
        if (unshare(CLONE_NEWPID) < 0)
            _exit(NO_NAMESPACE);
        const pid_t init = fork();
        _exit(init == 0 ? !holds() : exit_status_of(init));
    }
    const int status = exit_status_of(child);
    if (status == NO_NAMESPACE)
        skip();
    assert_int_equal(status, 0);
}

static bool is_hidden_from_itself(void)
{
    return caller_state(getpid()) == CALLER_HIDDEN && !caller_acts_as(getpid(), getuid());
}

TEST(a_foreign_proc_shows_no_caller)
{
    assert_with_foreign_proc(is_hidden_from_itself);
}

static bool finds_its_child(void)
{
    g_autofree char *listed = NULL;
    const pid_t child = fork();

    if (child == 0)
        _exit(0);
    g_autofree char *path = g_strdup_printf("/proc/%d/status", (int)proc_number(child));
    g_autofree char *parent = g_strdup_printf("\nPPid:\t%d\n", (int)proc_number(getpid()));
    return g_file_get_contents(path, &listed, NULL, NULL) && strstr(listed, parent) &&
           exit_status_of(child) == 0 && proc_number(child) == 0;
}

TEST(a_process_is_found_under_its_number_in_a_foreign_proc)
{
    assert_with_foreign_proc(finds_its_child);
}

static void *find_group(void *ret)
{
    *(pid_t *)ret = caller_thread_group(gettid());
    return NULL;
}

TEST(a_thread_belongs_to_its_process)
{
    pthread_t thread;
    pid_t group = 0;

    T_OK(pthread_create(&thread, NULL, find_group, &group));
    T_OK(pthread_join(thread, NULL));
    assert_int_equal(group, getpid());
}

TEST(a_sleeper_awaits_no_answer_but_may_if_its_wchan_blocks)
{
    int ends[2];
    char byte;

    T_OK(pipe(ends));
    T_OK(sem_init(&exec_ends, 0, 0));
    const pid_t sleeper = fork();
    if (sleeper == 0) {
        close(ends[1]);
        _exit((int)read(ends[0], &byte, 1));
    }
    T_EVENTUALLY(!caller_may_await_answer(sleeper));
    wchan_blocks = true;
    assert_true(caller_may_await_answer(sleeper));
    T_OK(sem_post(&exec_ends));
    close(ends[0]);
    close(ends[1]);
    assert_int_equal(waitpid(sleeper, NULL, 0), sleeper);
}

T_MAIN()
