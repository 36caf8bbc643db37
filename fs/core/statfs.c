/* SPDX-License-Identifier: Apache-2.0 */
/* Free space, as df shows it. */
#include "fs/core/core_impl.h"

#include "cluster/base/thread.h"
#include "fs/core/disks.h"

#define FRESH_NS  UINT64_C(1000000000)
#define PAUSE_MAX_S 10 /* between two refreshes while files are written */
#define FILES_MAX (UINT64_C(1) << 40)

static bool get_space(struct volume *v, enum disks_wait wait, struct space *ret)
{
    struct core_state *c = v->core;
    pthread_mutex_lock(&v->lock);
    if (!c->disks)
        c->disks = disks_create(v->client);
    bool stale = c->space_ns == 0 || clock_mono_ns() - c->space_ns > FRESH_NS;
    pthread_mutex_unlock(&v->lock);
    if (stale)
        disks_ask(c->disks, wait);
    bool known = disks_space(c->disks, ret);
    pthread_mutex_lock(&v->lock);
    c->space = *ret;
    if (stale)
        c->space_ns = clock_mono_ns();
    pthread_mutex_unlock(&v->lock);
    return known;
}

bool volume_space(struct volume *v, struct space *ret)
{
    return get_space(v, DISKS_WAIT_ALL, ret);
}

/* A disk takes at least a second to lose a GiB. */
static uint64_t seconds_to_fill(const struct space *s)
{
    return MAX(s->left / GIB(1), 1);
}

static void *refresh_main(void *volume)
{
    struct volume *v = volume;
    struct core_state *c = v->core;
    struct space space;
    uint64_t began_ns = clock_mono_ns();
    bool known = volume_space(v, &space);
    __atomic_store_n(&c->room, known ? space.left : UINT64_MAX, __ATOMIC_RELAXED);
    uint64_t pause_ns = MIN(seconds_to_fill(&space), PAUSE_MAX_S) * FRESH_NS;
    pthread_mutex_lock(&v->lock);
    c->refresh_took_ns = clock_mono_ns() - began_ns;
    __atomic_store_n(&c->refresh_due_ns, clock_mono_ns() + pause_ns, __ATOMIC_RELAXED);
    pthread_cond_broadcast(&c->refreshed);
    pthread_mutex_unlock(&v->lock);
    return NULL;
}

/* With volume.lock held. */
static void await_refresh(struct volume *v)
{
    struct core_state *c = v->core;
    uint64_t until_ns = clock_mono_ns() + c->refresh_wait_ns;
    while (__atomic_load_n(&c->refresh_due_ns, __ATOMIC_RELAXED) == UINT64_MAX &&
           cond_wait_until(&c->refreshed, &v->lock, until_ns))
        ;
}

/* In a thread of its own, because it may wait for a node that hangs. After a pause in which the disk may have
 * filled, the caller waits briefly for the new figure, unless the nodes are known to be too slow. */
static void start_refresh(struct volume *v, uint64_t due_ns)
{
    struct core_state *c = v->core;
    pthread_mutex_lock(&v->lock);
    if (!v->stopping && __atomic_compare_exchange_n(&c->refresh_due_ns, &due_ns, UINT64_MAX, false,
                                                    __ATOMIC_RELAXED, __ATOMIC_RELAXED)) {
        if (c->has_refresher) /* it has taken its last step */
            pthread_join(c->refresher, NULL);
        c->has_refresher = pthread_create(&c->refresher, NULL, refresh_main, v) == 0;
        if (!c->has_refresher)
            __atomic_store_n(&c->refresh_due_ns, clock_mono_ns() + FRESH_NS, __ATOMIC_RELAXED);
        uint64_t overdue_s = (clock_mono_ns() - due_ns) / FRESH_NS;
        if (overdue_s >= seconds_to_fill(&c->space) && c->refresh_took_ns < c->refresh_wait_ns)
            await_refresh(v);
    }
    pthread_mutex_unlock(&v->lock);
}

bool volume_space_is_tight(struct volume *v)
{
    uint64_t margin = __atomic_load_n(&v->core->space_margin, __ATOMIC_RELAXED);
    if (margin == 0)
        return false;
    uint64_t due_ns = __atomic_load_n(&v->core->refresh_due_ns, __ATOMIC_RELAXED);
    if (clock_mono_ns() >= due_ns)
        start_refresh(v, due_ns);
    return volume_space_left(v) < margin;
}

uint64_t volume_space_left(struct volume *v)
{
    return __atomic_load_n(&v->core->room, __ATOMIC_RELAXED);
}

void volume_space_stop(struct volume *v)
{
    if (v->core->has_refresher)
        pthread_join(v->core->refresher, NULL);
    v->core->has_refresher = false;
}

int volume_statfs(struct volume *v, struct statvfs *ret)
{
    struct space space;
    (void)get_space(v, DISKS_WAIT_MOST, &space);
    *ret = (struct statvfs){
        .f_bsize = FS_BLOCK,
        .f_frsize = KIB(4),
        .f_blocks = (space.used + KIB(4) - 1) / KIB(4) + space.available / KIB(4),
        .f_bfree = space.available / KIB(4),
        .f_bavail = space.available / KIB(4),
        .f_files = FILES_MAX,
        .f_ffree = FILES_MAX,
        .f_favail = FILES_MAX,
        .f_namemax = FS_NAME_MAX,
    };
    return 0;
}
