/* SPDX-License-Identifier: Apache-2.0 */
/* What /proc shows of a real process. */
#include "fs/fuse/base/caller.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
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
