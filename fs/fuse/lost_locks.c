/* SPDX-License-Identifier: Apache-2.0 */
/* lost_locks.c - tells base/lock_fence.h which write locks a mount with a volume has lost. */
#include "fs/data/data.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/handles.h"
#include "fs/lock/lock.h"

static void list(void *daemon, GArray *ret)
{
    const struct daemon *d = daemon;

    lock_owners_list_lost(d->lock_owners, ret);
    for (guint i = 0; i < ret->len; i++) {
        struct lost_lock *lock = &g_array_index(ret, struct lost_lock, i);
        lock->is_read_only = !handle_is_writable(lock->handle);
    }
}

static int await(void *daemon, void *request UNUSED, uint64_t ino)
{
    const struct daemon *d = daemon;
    struct vnode *vn CLEANUP(vnode_put) = ino ? vnode_find(d->volume, ino) : NULL;

    return vn ? vnode_await_recovery(vn) : volume_backoff(UINT_MAX);
}

static bool is_unchanged(void *daemon)
{
    const struct daemon *d = daemon;

    return lock_owners_lost_are_unchanged(d->lock_owners);
}

struct lock_fence *lost_locks_create(struct daemon *d)
{
    static const struct lock_fence_ops ops = {list, await};
    struct lock_fence *f = lock_fence_create(&ops, d, d->saved, SAVED_VOLUME_DEPENDANT);

    lock_fence_reuse_list(f, is_unchanged);
    return f;
}
