/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Bounds the requests that wait for a lock, since each occupies a thread and a descriptor. No user
 * can take all places of a mount, and no mount or certificate all of the node.
 *
 * The node has GUESTS_WAITING_MAX places (2,304). The last 256 are for mounts with fewer than FEW
 * waiters, and one certificate must leave 128 to the others. A low RLIMIT_NOFILE shrinks all three.
 */
#include <sys/resource.h>
#include "cluster/base/log.h"
#include "fs/guest/impl.h"

#define DESCRIPTOR_SHARE 4 /* a node that runs out of descriptors exits */
#define RESERVE_SHARE    9 /* the last ninth of the places is for mounts with few waiters: */
#define FEW              64

struct waiter_limits guests_waiter_limits(void)
{
    struct rlimit files = {.rlim_cur = RLIM_INFINITY};

    (void)getrlimit(RLIMIT_NOFILE, &files);
    const unsigned all = (unsigned)MIN(files.rlim_cur / DESCRIPTOR_SHARE, GUESTS_WAITING_MAX);
    return (struct waiter_limits){.all = all, .of_key = all - all / RESERVE_SHARE / 2};
}

/* With the lock held. Returns whose places are all taken, or NULL. */
static const char *exhausted_limit(const struct op *r, struct waiter_limits max)
{
    const struct guests *all = r->guest->all;
    unsigned of_key = 0, of_mount = 0, of_user = 0;

    for (guint i = 0; i < all->running->len; i++) {
        const struct op *other = all->running->pdata[i];
        if (!other->is_waiter)
            continue;
        of_key += other->guest->key == r->guest->key;
        of_mount += other->guest == r->guest;
        of_user += other->guest == r->guest && other->head.uid == r->head.uid;
    }
    if (of_user >= GUESTS_WAITING_OF_USER)
        return "user";
    if (of_mount >= GUESTS_WAITING_OF_MOUNT)
        return "mount";
    if (of_key >= max.of_key)
        return "certificate";
    return all->waiting >= max.all - (of_mount < FEW ? 0 : max.all / RESERVE_SHARE) ? "node" : NULL;
}

bool waiter_admit(struct op *r)
{
    const struct waiter_limits max = guests_waiter_limits();
    struct guests *all = r->guest->all;

    pthread_mutex_lock(&all->lock);
    /* Without a descriptor, the wait could never be cancelled. */
    const char *limit = r->cancels ? exhausted_limit(r, max) : "node";
    r->is_waiter = !limit;
    all->waiting += r->is_waiter;
    pthread_mutex_unlock(&all->lock);
    if (limit)
        log_limited(LOG_WARN, "guest lock waiters",
                    "too many processes of guests wait for locks limit=%s: more get ENOLCK%s",
                    limit,
                    max.all < GUESTS_WAITING_MAX
                        ? "; the node's limit of open files is low (LimitNOFILE, ulimit -n)"
                        : "");
    return !limit;
}

void waiter_leave(struct op *r)
{
    pthread_mutex_lock(&r->guest->all->lock);
    r->guest->all->waiting--;
    r->is_waiter = false;
    pthread_mutex_unlock(&r->guest->all->lock);
}
