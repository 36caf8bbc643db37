/* SPDX-License-Identifier: Apache-2.0 */
/* What /proc shows of a real process. */
#include "fs/fuse/base/caller.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>
#include "tests/lib/t.h"

static pid_t zombie;

/* Reaps the process between the open and the read of its file. */
FILE *__real_fopen64(const char *path, const char *mode); /* NOLINT: the linker's name */
FILE *__wrap_fopen64(const char *path, const char *mode); /* NOLINT */
FILE *__wrap_fopen64(const char *path, const char *mode)  /* NOLINT */
{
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

T_MAIN()
