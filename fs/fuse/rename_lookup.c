/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rename_lookup.c - the two LOOKUPs of a rename(2).
 *
 * The kernel looks up the old name, then the new one. If both lead to one inode it does nothing, since they
 * are links of one file. But another mount may have moved the file from one name to the other between the
 * two replies, and then the rename would succeed on both mounts. So unless both names lead to the inode at
 * the same moment, the second reply gets an alias (kcache/node_ids.c). The kernel then sends the RENAME,
 * and the cluster decides.
 *
 * Any two consecutive LOOKUPs of one thread may be such a pair. If /proc does not show whether the thread is
 * renaming, it may open the file next, and an alias would have a page cache of its own. Then the reply is
 * ESTALE: the kernel looks up both names again, which is harmless for other calls.
 *
 * For a directory the kernel may have taken the old name from its cache (kcache/dentry_cache.c). Another
 * mount can move it only KERNEL_DELAY_NS later, so in that case the single LOOKUP is slow. A directory that
 * is found under a new name by such a slow LOOKUP is treated in the same way.
 */
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/daemon.h"

/* Whether this LOOKUP and the one before it look like a pair. If not, it may begin the next. */
static bool is_second(const struct request *r, fs_ino dir, const char *name, fs_ino ino,
                      struct thread_lookup *ret_before)
{
    struct thread_past past = threads_get(r->d->threads, r->who.pid);
    struct thread_lookup now = {.dir = dir, .ino = ino};

    g_strlcpy(now.name, name, sizeof(now.name));
    *ret_before = past.first;
    if (thread_is_second_lookup(&past, &now))
        return true;
    past.first = now;
    threads_put(r->d->threads, &past);
    return false;
}

static bool is_late(const struct request *r, fs_ino dir, const char *name,
                    const struct volume_attr *a)
{
    return S_ISDIR(a->mode) && r->who.pid != 0 &&
           clock_mono_ns() >= r->began_ns + KERNEL_DELAY_NS / 2 &&
           dentry_cache_moved(r->d->kcache, dir, name, a->ino, r->began_ns);
}

/* The two names never led to the file at the same moment, and the system call is unknown. */
static int refuse(struct request *r, fs_ino dir, const char *name, struct volume_attr *a)
{
    struct volume_attr now;
    struct thread_lookup before;
    int rc = volume_lookup_ref(r->d->volume, dir, name,
                               &now); /* this name may be the one that has changed */

    if (rc < 0)
        return rc;
    volume_unref(r->d->volume, a->ino, 1);
    *a = now;
    if (!is_second(r, dir, name, a->ino, &before))
        return 0;
    threads_end_pair(r->d->threads, r->who.pid); /* or the retry would look like a pair too */
    return -ESTALE;
}

int rename_lookup_check(struct request *r, fs_ino dir, const char *name, struct volume_attr *a)
{
    struct thread_lookup before;
    bool moved = is_late(r, dir, name, a);

    if (!moved && !is_second(r, dir, name, a->ino, &before))
        return 0;
    struct caller_call call = caller_call((pid_t)r->who.pid);
    if (call.kind != CALL_RENAMES && call.kind != CALL_UNKNOWN) {
        threads_end_pair(r->d->threads, r->who.pid);
        return 0;
    }
    int rc = moved ? 1 : volume_same(r->d->volume, a, before.dir, before.name, dir, name);
    if (rc <= 0)
        return rc;
    r->apart = call.kind == CALL_RENAMES || S_ISDIR(a->mode);
    return r->apart ? 0 : refuse(r, dir, name, a);
}
