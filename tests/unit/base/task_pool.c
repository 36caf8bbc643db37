/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/task_pool.h"

#include <semaphore.h>
#include "tests/lib/t.h"

/* A task says that it has started, and then waits until it may end. */
static sem_t started, may_end;
static _Atomic unsigned runs[3];

static void run(void *ctx UNUSED, uint64_t key)
{
    runs[key]++;
    (void)sem_post(&started);
    (void)sem_wait(&may_end);
}

static struct task_pool *begin(unsigned threads)
{
    T_OK(sem_init(&started, 0, 0));
    T_OK(sem_init(&may_end, 0, 0));
    runs[0] = runs[1] = runs[2] = 0;
    return task_pool_create(threads, run, NULL);
}

static void repeat(int (*operation)(sem_t *), sem_t *semaphore, unsigned times)
{
    while (times--)
        T_OK(operation(semaphore));
}

TEST(tasks_run_at_the_same_time)
{
    struct task_pool *p = begin(2);

    task_pool_push(p, 0);
    task_pool_push(p, 1);
    repeat(sem_wait, &started, 2);
    repeat(sem_post, &may_end, 2);
    task_pool_destroy(p);
    assert_int_equal(runs[0] + runs[1], 2);
}

TEST(a_key_waits_in_the_queue_only_once)
{
    struct task_pool *p = begin(1);

    task_pool_push(p, 0);
    repeat(sem_wait, &started, 1);
    task_pool_push(p, 1);
    task_pool_push(p, 1);
    task_pool_push(p, 2);
    repeat(sem_post, &may_end, 4);
    T_EVENTUALLY(runs[2] == 1);
    task_pool_destroy(p);
    assert_int_equal(runs[1], 1);
}

TEST(a_stopped_pool_starts_nothing)
{
    struct task_pool *p = begin(1);

    task_pool_stop(p);
    task_pool_push(p, 0);
    task_pool_destroy(p);
    assert_int_equal(runs[0], 0);
}

T_MAIN()
