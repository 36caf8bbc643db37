/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A thread that wakes the keeper when another mount asks which inodes are in use here (reclaim.c).
 * That mount writes its question and a key that this thread watches. The keeper would find the
 * question by polling, but seconds later, and the space of unlinked files is not freed until all
 * mounts have answered.
 */
#include "fs/orphan/reclaim.h"

#include <poll.h>

#define LISTEN_MS 60000
#define PAUSE_MS  1000 /* after an error: the key's group is unreachable */

static bool is_stopping(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    bool stopping = v->stopping;
    pthread_mutex_unlock(&v->lock);
    return stopping;
}

static void wake_keeper(struct volume *v)
{
    pthread_mutex_lock(&v->lock);
    v->orphan->woken = true;
    pthread_cond_signal(&v->orphans.wake);
    pthread_mutex_unlock(&v->lock);
}

void *reclaim_wake_main(void *arg)
{
    struct volume *v = arg;
    uint64_t version = 0;
    while (!is_stopping(v)) {
        struct txn t CLEANUP(txn_finish) = {0};
        int rc = client_wait_key(v->client, &t, KEY(key_asked()), version, LISTEN_MS,
                                 &v->orphan->waker.cancel);
        if (rc == 0 && t.reply.n_reads == 1) {
            version = t.reply.reads[0].version;
            wake_keeper(v);
        } else if (rc != -ERR_TIMEOUT) {
            struct pollfd p = {.fd = v->orphan->waker.cancel.fd, .events = POLLIN};
            (void)poll(&p, 1, PAUSE_MS);
        }
    }
    return NULL;
}
