/* SPDX-License-Identifier: Apache-2.0 */
/* kcache.c - life cycle, and which change event concerns which of the kernel's caches. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "fs/fuse/base/linux_version.h"
#include "fs/fuse/kcache/kcache_impl.h"

static void on_change(void *ctx, const struct change *change)
{
    struct kcache *k = ctx;

    switch (change->kind) {
    case CHANGE_INODE:
        if (change->local) /* another mount's change shows in the data version */
            page_cache_forget(k, change->ino);
        attr_cache_invalidate(k, change->ino);
        break;
    case CHANGE_NAME:
        dentry_cache_expire(k, change->ino, change->hash);
        break;
    case CHANGE_LEASE:
        attr_cache_check_suspend(k);
        break;
    case CHANGE_DATA:
    case CHANGE_LOST:
        page_cache_forget(k, change->ino);
        break;
    case CHANGE_COMMITTED:
    case CHANGE_OBSERVED:
    case CHANGE_ROLLED_BACK:
        page_cache_track(k, change);
        break;
    case CHANGE_LOCKS: /* the kernel caches none */
    case CHANGE_RECALL:
        break;
    }
}

struct kcache *kcache_create(struct change_bus *bus)
{
    struct kcache *k = g_new0(struct kcache, 1);

    k->bus = bus;
    k->masks_mtime = mtime_mask_is_supported(linux_version());
    k->device = -1;
    pthread_rwlock_init(&k->device_lock, NULL);
    pthread_mutex_init(&k->names_lock, NULL);
    pthread_mutex_init(&k->revalidator.lock, NULL);
    pthread_cond_init(&k->revalidator.changed, NULL);
    for (struct bucket *b = k->buckets; b < k->buckets + BUCKETS; b++) {
        pthread_mutex_init(&b->lock, NULL);
        pthread_cond_init(&b->changed, NULL);
    }
    change_subscribe(bus, ~(unsigned)CHANGE_LOCKS, on_change, k);
    return k;
}

static void set_device(struct kcache *k, int device)
{
    pthread_rwlock_wrlock(&k->device_lock);
    if (k->device >= 0)
        (void)close(k->device);
    k->device = device;
    pthread_rwlock_unlock(&k->device_lock);
}

int kcache_attach(struct kcache *k, struct volume *v, int device)
{
    int own = fcntl(device, F_DUPFD_CLOEXEC, 0);

    if (own < 0)
        return -errno;
    k->volume = v;
    set_device(k, own);
    return 0;
}

int kcache_start(struct kcache *k, struct fuse_session *session)
{
    k->session = session;
    return revalidator_start(k);
}

void kcache_stop(struct kcache *k)
{
    if (k)
        revalidator_stop(k);
}

void kcache_detach(struct kcache *k)
{
    if (k)
        set_device(k, -1);
}

void kcache_destroy(struct kcache *k)
{
    if (!k)
        return;
    change_unsubscribe(k->bus, on_change, k);
    kcache_detach(k);
    for (struct bucket *b = k->buckets; b < k->buckets + BUCKETS; b++) {
        for (struct inode_entry *e = b->entries, *next; e; e = next) {
            next = e->next;
            entry_destroy(e);
        }
        pthread_cond_destroy(&b->changed);
        pthread_mutex_destroy(&b->lock);
    }
    pthread_cond_destroy(&k->revalidator.changed);
    pthread_mutex_destroy(&k->revalidator.lock);
    pthread_mutex_destroy(&k->names_lock);
    pthread_rwlock_destroy(&k->device_lock);
    g_free(k);
}
