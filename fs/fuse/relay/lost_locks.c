/* SPDX-License-Identifier: Apache-2.0 */
/* lost_locks.c - tells base/lock_fence.h which write locks a guest has lost, and shows it the guest's requests. */
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/relay/unsynced_impl.h"

static void list(void *unsynced, GArray *ret)
{
    struct relay_unsynced *u = unsynced;
    GHashTableIter all;
    void *handle;

    pthread_mutex_lock(&u->lock);
    g_hash_table_iter_init(&all, u->handles);
    while (u->lost_locks && g_hash_table_iter_next(&all, &handle, NULL)) {
        const struct saved_guest_handle *h = handle;
        if (!h->lock_lost || !h->exclusive || relay_file_find(u, h->writer.ino)->never_linked)
            continue;
        const struct lost_lock lock = {.ino = h->writer.ino,
                                       .handle = h->writer.handle,
                                       .locked_ns = saved_lock_time(h, sizeof(*h)),
                                       .locker = h->pid,
                                       .is_read_only = (h->flags & O_ACCMODE) == O_RDONLY};
        g_array_append_val(ret, lock);
    }
    pthread_mutex_unlock(&u->lock);
}

/* No lock of a guest is ever in doubt. */
static int await(void *unsynced, void *call, uint64_t ino UNUSED)
{
    struct relay_unsynced *u = unsynced;

    pthread_mutex_lock(&u->lock);
    const bool goes_on = relay_call_pause(call);
    pthread_mutex_unlock(&u->lock);
    return goes_on ? 0 : -EINTR;
}

struct lock_fence *lost_locks_create_fence(struct relay_unsynced *u)
{
    static const struct lock_fence_ops ops = {list, await};

    return lock_fence_create(&ops, u, u->saved, SAVED_GUEST_DEPENDANT);
}

static bool may_fence(const struct relay_unsynced *u)
{
    return u->lost_locks || !lock_fence_is_idle(u->fence);
}

int lost_locks_check(struct relay_call *c)
{
    if (!may_fence(c->u))
        return 0;
    pthread_mutex_unlock(&c->u->lock);
    const int r = lock_fence_check(c->u->fence, &c->head, &c->in, c);
    pthread_mutex_lock(&c->u->lock);
    return r == 0 ? 0 : r == -EINTR ? -ERR_CANCELED : -ERR_IO;
}

void lost_locks_observe(const struct relay_call *c, int r)
{
    if (!may_fence(c->u))
        return;
    pthread_mutex_unlock(&c->u->lock);
    lock_fence_observe(c->u->fence, &c->head, &c->in,
                       r == 0               ? c->error
                       : r == -ERR_CANCELED ? EINTR
                                            : EIO);
    pthread_mutex_lock(&c->u->lock);
}
