/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/fair_pool.h"

#include <pthread.h>
#include "tests/lib/t.h"

/* Jobs are letters. Those in capitals wait until the test opens the gate. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    GString *began, *ended;
    bool open;
    pthread_key_t thread;
    unsigned *ends; /* of threads that have `thread`; NULL: nobody counts them */
} all = {.lock = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static void run(void *ctx, void *job)
{
    char letter = (char)GPOINTER_TO_INT(job);
    if (all.ends)
        pthread_setspecific(all.thread, all.ends);
    pthread_mutex_lock(&all.lock);
    g_string_append_c(all.began, letter);
    pthread_cond_broadcast(&all.changed);
    while (g_ascii_isupper(letter) && !all.open)
        pthread_cond_wait(&all.changed, &all.lock);
    g_string_append_c(all.ended, letter);
    pthread_cond_broadcast(&all.changed);
    pthread_mutex_unlock(&all.lock);
}

static size_t length(const GString *s)
{
    pthread_mutex_lock(&all.lock);
    size_t n = s->len;
    pthread_mutex_unlock(&all.lock);
    return n;
}

static void open_gate(void)
{
    pthread_mutex_lock(&all.lock);
    all.open = true;
    pthread_cond_broadcast(&all.changed);
    pthread_mutex_unlock(&all.lock);
}

static struct fair_pool *pool_of(struct fair_pool_lane lane)
{
    const struct fair_pool_options o = {.lanes = {lane, lane}, .idle_ms = 1, .run = run};
    all.open = false;
    all.began = g_string_new(NULL);
    all.ended = g_string_new(NULL);
    return fair_pool_create(&o);
}

static void pool_end(struct fair_pool *p)
{
    open_gate();
    fair_pool_finish(p);
    fair_pool_destroy(p);
    assert_int_equal(all.began->len, all.ended->len);
    g_string_free(all.began, TRUE);
    g_string_free(all.ended, TRUE);
}

static int put(struct fair_pool *p, unsigned lane, char letter)
{
    return fair_pool_put(p, lane, (uint64_t)letter, GINT_TO_POINTER(letter));
}

TEST(a_key_whose_jobs_take_for_ever_keeps_no_other_from_working)
{
    struct fair_pool *p =
        pool_of((struct fair_pool_lane){.threads = 3, .threads_each = 2, .queued_each = 9});
    for (unsigned i = 0; i < 9; i++)
        T_OK(put(p, 0, 'A'));
    for (unsigned i = 0; i < 9; i++)
        T_OK(put(p, 0, 'b'));
    T_EVENTUALLY(length(all.ended) == 9);
    assert_string_equal(all.ended->str, "bbbbbbbbb");
    pool_end(p);
}

TEST(keys_take_turns)
{
    struct fair_pool *p =
        pool_of((struct fair_pool_lane){.threads = 1, .threads_each = 1, .queued_each = 9});
    T_OK(put(p, 0, 'X'));
    T_EVENTUALLY(length(all.began) == 1);
    for (const char *job = "aaabbc"; *job; job++)
        T_OK(put(p, 0, *job));
    open_gate();
    T_EVENTUALLY(length(all.ended) == 7);
    assert_string_equal(all.ended->str, "Xabcaba");
    pool_end(p);
}

TEST(a_full_lane_holds_up_nothing_in_another)
{
    struct fair_pool *p = pool_of((struct fair_pool_lane){.threads = 2, .threads_each = 2});
    T_OK(put(p, 0, 'A'));
    T_OK(put(p, 0, 'A'));
    T_OK(put(p, 1, 'a'));
    T_EVENTUALLY(length(all.ended) == 1);
    pool_end(p);
}

TEST(what_can_neither_begin_nor_wait_is_refused)
{
    struct fair_pool *p =
        pool_of((struct fair_pool_lane){.threads = 4, .threads_each = 2, .queued_each = 1});
    T_OK(put(p, 0, 'A'));
    T_OK(put(p, 0, 'A'));
    T_EVENTUALLY(length(all.began) == 2);
    T_OK(put(p, 0, 'A'));
    T_ERR(ERR_BUSY, put(p, 0, 'A'));
    T_OK(put(p, 0, 'B'));
    pool_end(p);
}

/* Runs when a thread ends that had a job. */
static void count_end(void *ends)
{
    __atomic_add_fetch((unsigned *)ends, 1, __ATOMIC_RELAXED);
}

TEST(threads_end_when_there_is_nothing_to_do)
{
    unsigned ends = 0;
    assert_int_equal(pthread_key_create(&all.thread, count_end), 0);
    all.ends = &ends;
    struct fair_pool *p = pool_of((struct fair_pool_lane){.threads = 9, .threads_each = 9});
    for (unsigned i = 0; i < 9; i++)
        T_OK(put(p, 0, 'A'));
    T_EVENTUALLY(length(all.began) == 9);
    open_gate();
    T_EVENTUALLY(__atomic_load_n(&ends, __ATOMIC_RELAXED) == 9);
    T_OK(put(p, 0, 'a'));
    T_EVENTUALLY(length(all.ended) == 10);
    pool_end(p);
    T_EVENTUALLY(__atomic_load_n(&ends, __ATOMIC_RELAXED) == 10);
    all.ends = NULL;
    pthread_key_delete(all.thread);
}

T_MAIN()
