/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link_race.c - keeps link(2) from failing with ENOENT for a name that exists.
 *
 * The kernel looks up the old name, then asks to link that inode. If another mount has replaced the file in
 * between, it has no links and cannot get one. The first reply is ESTALE, because the request does not show
 * whether the call has a path or a descriptor. If the kernel looks the file up again and loses the race
 * again, the file that has the name now is linked.
 *
 * The kernel also checks its own link count, and decrements it when it applies the reply to an unlink. If
 * it got the new count just before, it is one short, and next to a busy reader or writer it discards the
 * replies that would correct that. So the new count of an open file waits until the unlink is applied.
 */
#include <errno.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/daemon.h"

#define UNLINKS_MAX  64
#define UNLINKING_NS UINT64_C(1000000000) /* the longest wait for an unanswered one */
#define PAUSE_NS     100000

struct unlink {
    fs_ino ino; /* 0: the slot is free */
    uint32_t pid;
    bool answered;
    uint64_t until_ns;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct unlink unlinks[UNLINKS_MAX];

void link_race_found(const struct request *r, fs_ino dir, const char *name,
                     const struct volume_attr *a)
{
    if (!S_ISREG(a->mode))
        return;
    struct thread_past past = threads_get(r->d->threads, r->who.pid);
    past.file = (struct thread_lookup){dir, a->ino, a->nlink, a->mode, a->uid, a->gid, ""};
    g_strlcpy(past.file.name, name, sizeof(past.file.name));
    threads_put(r->d->threads, &past);
}

/* --- link ------------------------------------------------------------------------------------- */

bool link_race_is_linking(const struct request *r, fs_ino ino)
{
    return threads_get(r->d->threads, r->who.pid).file.ino == ino &&
           caller_call((pid_t)r->who.pid).kind == CALL_CREATES;
}

/* The kernel has checked that the caller may link the former file (fs.protected_hardlinks), and wants its type. */
static bool check_holds(const struct request *r, const struct thread_lookup *was,
                        const struct volume_attr *now)
{
    if (!S_ISREG(now->mode))
        return false;
    return (now->mode == was->mode && now->uid == was->uid && now->gid == was->gid) ||
           owner_or_capable(&r->who, now->uid);
}

static bool has_no_links(struct volume *v, fs_ino ino)
{
    struct volume_attr a;
    int err = volume_getattr(v, ino, &a);

    return err == -ESTALE || (err == 0 && a.nlink == 0);
}

/* 1: the file has lost its last name. */
static int link_once(struct request *r, fs_ino ino, fs_ino dir, const char *name,
                     struct volume_attr *ret)
{
    int err = volume_link(r->d->volume, ino, dir, name, &r->who, ret);

    return (err == -ENOENT || err == -ESTALE) && has_no_links(r->d->volume, ino) ? 1 : err;
}

static int link_successor(struct request *r, const struct thread_lookup *was, fs_ino dir,
                          const char *name, struct volume_attr *ret)
{
    int err = 1;

    for (fs_ino tried = was->ino; err == 1;) {
        struct volume_attr now;
        err = volume_lookup(r->d->volume, was->dir, was->name, &now);
        if (err)
            return err;
        if (now.ino == tried || !check_holds(r, was, &now))
            return -ENOENT;
        tried = now.ino;
        err = link_once(r, tried, dir, name, ret);
    }
    return err;
}

int link_race_link(struct request *r, fs_ino ino, fs_ino dir, const char *name,
                   struct volume_attr *ret)
{
    int err = link_once(r, ino, dir, name, ret);
    uint64_t call = err == 1 ? caller_call((pid_t)r->who.pid).id : 0;
    struct thread_past past = threads_get(r->d->threads, r->who.pid);
    const struct thread_lookup was = past.file;
    const enum link_try try = thread_link_try(&past, ino, call);

    past.link_refused = err == 1 && try == LINK_FIRST;
    past.link_call = call;
    past.file.ino = 0;
    threads_put(r->d->threads, &past);
    if (err != 1)
        return err;
    if (try == LINK_RETRY)
        return link_successor(r, &was, dir, name, ret);
    return try == LINK_FIRST ? -ESTALE : -ENOENT;
}

/* --- unlink ----------------------------------------------------------------------------------- */

struct unlink *link_race_unlink_begin(const struct request *r, fs_ino dir, const char *name)
{
    struct unlink *u = NULL;
    uint64_t now_ns = clock_mono_ns();
    const struct thread_lookup f = threads_get(r->d->threads, r->who.pid).file;
    fs_ino ino = f.nlink > 1 && f.dir == dir && strcmp(f.name, name) == 0 ? f.ino : 0;

    if (!ino || !volume_is_open(r->d->volume, ino))
        return NULL;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < UNLINKS_MAX && !u; i++)
        if (!unlinks[i].ino || (unlinks[i].answered && now_ns >= unlinks[i].until_ns))
            u = &unlinks[i];
    if (u)
        *u = (struct unlink){.ino = ino, .pid = r->who.pid, .until_ns = now_ns + UNLINKING_NS};
    pthread_mutex_unlock(&lock);
    return u;
}

void link_race_unlink_end(struct unlink *u)
{
    if (!u)
        return;
    pthread_mutex_lock(&lock);
    u->answered = true;
    u->until_ns = clock_mono_ns() + KERNEL_DELAY_NS;
    pthread_mutex_unlock(&lock);
}

/* The reply has woken the thread. It has applied the reply once it sleeps again, for example in its next
 * request. The lock is held. */
static bool is_pending(struct unlink *u)
{
    bool late = clock_mono_ns() >= u->until_ns;

    if (u->answered && (late || !caller_is_runnable((pid_t)u->pid)))
        u->ino = 0;
    return u->ino && !late;
}

void link_race_await(const struct request *r, fs_ino ino)
{
    const struct timespec pause = {.tv_nsec = PAUSE_NS};

    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < UNLINKS_MAX; i++) {
        while (unlinks[i].ino == ino && unlinks[i].pid != r->who.pid && is_pending(&unlinks[i])) {
            pthread_mutex_unlock(&lock);
            (void)nanosleep(&pause, NULL);
            pthread_mutex_lock(&lock);
        }
    }
    pthread_mutex_unlock(&lock);
}
