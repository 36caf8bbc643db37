/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/threads.h"

#include <glib.h>
#include <pthread.h>

#define SLOTS 1024

struct threads {
    pthread_mutex_t lock;
    struct thread_past slots[SLOTS];
};

struct threads *threads_create(void)
{
    struct threads *t = g_new0(struct threads, 1);

    pthread_mutex_init(&t->lock, NULL);
    return t;
}

void threads_destroy(struct threads *t)
{
    if (t)
        pthread_mutex_destroy(&t->lock);
    g_free(t);
}

struct thread_past threads_get(struct threads *t, uint32_t pid)
{
    pthread_mutex_lock(&t->lock);
    const struct thread_past past = t->slots[pid % SLOTS];
    pthread_mutex_unlock(&t->lock);
    return past.pid == pid ? past : (struct thread_past){.pid = pid};
}

void threads_put(struct threads *t, const struct thread_past *past)
{
    pthread_mutex_lock(&t->lock);
    if (past->pid)
        t->slots[past->pid % SLOTS] = *past;
    pthread_mutex_unlock(&t->lock);
}

void threads_end_pair(struct threads *t, uint32_t pid)
{
    pthread_mutex_lock(&t->lock);
    if (t->slots[pid % SLOTS].pid == pid)
        t->slots[pid % SLOTS].first.ino = 0;
    pthread_mutex_unlock(&t->lock);
}

bool thread_is_second_lookup(const struct thread_past *past, const struct thread_lookup *now)
{
    return past->first.ino == now->ino &&
           (past->first.dir != now->dir || strcmp(past->first.name, now->name) != 0);
}

enum link_try thread_link_try(const struct thread_past *past, uint64_t ino, uint64_t call)
{
    if (past->file.ino != ino)
        return LINK_UNNAMED;
    return past->link_refused && past->link_call == call ? LINK_RETRY : LINK_FIRST;
}
