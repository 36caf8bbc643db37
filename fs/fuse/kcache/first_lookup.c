/* SPDX-License-Identifier: Apache-2.0 */
/*
 * first_lookup.c - keeps an invalidation from hitting an inode while the kernel creates it.
 *
 * The kernel would discard the reply to the LOOKUP, and leave root as the owner until the next GETATTR. But it
 * sends none before it checks the owner for chmod(2) or utimensat(2), which would fail with EPERM.
 *
 * The reply wakes the calling thread, which has applied it once it sleeps again or looks up another inode.
 */
#include <time.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define POLL_NS 100000

bool first_lookup_begin(struct first_lookups *f, fs_ino ino, uint32_t pid)
{
    const uint64_t now_ns = clock_mono_ns();
    struct first_lookup *slot = NULL;

    pthread_mutex_lock(&f->lock);
    for (struct first_lookup *l = f->slots; l < f->slots + FIRST_LOOKUPS_MAX; l++) {
        if (l->pid == pid || l->ino == ino)
            *l = (struct first_lookup){0};
        if (!slot && now_ns >= l->until_ns)
            slot = l;
    }
    if (slot)
        *slot = (struct first_lookup){.ino = ino, .pid = pid, .until_ns = now_ns + KERNEL_DELAY_NS};
    pthread_mutex_unlock(&f->lock);
    return slot != NULL;
}

static struct first_lookup *find(struct first_lookups *f, fs_ino ino)
{
    for (struct first_lookup *l = f->slots; l < f->slots + FIRST_LOOKUPS_MAX; l++)
        if (l->ino == ino)
            return l;
    return NULL;
}

void first_lookup_sent(struct first_lookups *f, fs_ino ino)
{
    pthread_mutex_lock(&f->lock);
    struct first_lookup *l = find(f, ino);
    if (l)
        l->sent = true;
    pthread_mutex_unlock(&f->lock);
}

static bool is_pending(struct first_lookups *f, fs_ino ino)
{
    pthread_mutex_lock(&f->lock);
    const struct first_lookup *found = find(f, ino);
    const struct first_lookup l = found ? *found : (struct first_lookup){0};
    pthread_mutex_unlock(&f->lock);
    return clock_mono_ns() < l.until_ns && (!l.sent || caller_is_runnable((pid_t)l.pid));
}

void first_lookup_await(struct first_lookups *f, fs_ino ino)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};

    while (is_pending(f, ino))
        (void)nanosleep(&pause, NULL);
}
