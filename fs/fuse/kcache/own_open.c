/* SPDX-License-Identifier: Apache-2.0 */
/*
 * own_open.c - the answers must leave the kernel's inode as it is, since a new size or time would drop its pages.
 * A notification makes the kernel discard the attributes in the answers to all earlier requests. So one precedes each
 * answer that has attributes, and these are placeholders.
 */
#include "fs/fuse/kcache/own_open.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>
#include "fs/fuse/kcache/kcache.h"

/* The same in every process, because its FLUSH and RELEASE may come after a restart. */
#define OWN_HANDLE UINT64_MAX

static struct {
    struct own_mount mount;
    uint32_t salt; /* so that no real file has the name */
    _Atomic unsigned count;
    pthread_mutex_t lock; /* guards the list, and the flags of its members */
    GQueue opens;
} all = {.lock = PTHREAD_MUTEX_INITIALIZER};

void own_open_attach(struct own_mount mount)
{
    all.mount = mount;
    all.salt = g_random_int();
}

static char *name_of(uint64_t ino)
{
    return g_strdup_printf(".raftfs-%08x-%" PRIu64, all.salt, ino);
}

/* --- the thread --- */

static void unlist(struct own_open *o)
{
    pthread_mutex_lock(&all.lock);
    g_queue_unlink(&all.opens, &o->link);
    all.count--;
    pthread_mutex_unlock(&all.lock);
}

/* Or its dentry would keep the inode, and so the space of a removed file. The kernel drops it when a lookup fails. */
static void drop_name(struct own_open *o, const char *path)
{
    struct stat st;

    pthread_mutex_lock(&all.lock);
    o->hides_name = true;
    pthread_mutex_unlock(&all.lock);
    (void)lstat(path, &st);
}

bool own_open(struct own_open *o, uint64_t ino)
{
    g_autofree char *name = name_of(ino);
    g_autofree char *path = g_build_filename(all.mount.path, name, NULL);

    *o = (struct own_open){.link.data = o, .ino = ino, .thread = gettid()};
    pthread_mutex_lock(&all.lock);
    g_queue_push_tail_link(&all.opens, &o->link);
    all.count++;
    pthread_mutex_unlock(&all.lock);
    o->fd = open(path, O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC);
    drop_name(o, path);
    if (o->fd < 0)
        unlist(o);
    return o->fd >= 0;
}

bool own_close(struct own_open *o)
{
    (void)close(o->fd);
    unlist(o);
    return o->has_flushed;
}

/* --- its requests --- */

/* The file that the request's thread is opening or closing; or 0. */
static uint64_t note_request(const struct fuse_in_header *h, bool *ret_hides_name)
{
    uint64_t ino = 0;

    *ret_hides_name = false;
    if (all.count == 0)
        return 0;
    pthread_mutex_lock(&all.lock);
    for (const GList *l = all.opens.head; l && !ino; l = l->next) {
        struct own_open *o = l->data;
        if (o->thread != (pid_t)h->pid)
            continue;
        ino = o->ino;
        *ret_hides_name = o->hides_name;
        o->has_flushed |= h->opcode == FUSE_FLUSH && h->nodeid == ino;
    }
    pthread_mutex_unlock(&all.lock);
    return ino;
}

static void reply(const struct fuse_in_header *h, int error, void *body, size_t n)
{
    struct fuse_out_header out = {
        .len = (uint32_t)(sizeof(out) + n), .error = error, .unique = h->unique};
    const struct iovec parts[] = {{&out, sizeof(out)}, {body, n}};

    (void)!writev(all.mount.device, parts, 2);
}

/* They count only if the kernel has just evicted the inode. Then they have expired, allow nothing and cut no page. */
static struct fuse_attr placeholders(uint64_t ino)
{
    return (struct fuse_attr){.ino = ino, .size = INT64_MAX, .mode = S_IFREG, .nlink = 1};
}

static bool answer_lookup(const struct fuse_in_header *h, uint64_t ino, bool hides_name)
{
    g_autofree char *name = name_of(ino);
    struct fuse_entry_out out = {.nodeid = ino, .attr = placeholders(ino)};

    if (strcmp((const char *)(h + 1), name) != 0)
        return false;
    if (hides_name || notify_inval_attr(all.mount.device, ino) < 0) {
        reply(h, -ENOENT, NULL, 0);
    } else {
        all.mount.count_lookup(all.mount.ctx, ino);
        reply(h, 0, &out, sizeof(out));
    }
    return true;
}

static void answer_getattr(const struct fuse_in_header *h)
{
    struct fuse_attr_out out = {.attr = placeholders(h->nodeid)};

    if (notify_inval_attr(all.mount.device, h->nodeid) < 0)
        reply(h, -EIO, NULL, 0);
    else
        reply(h, 0, &out, sizeof(out));
}

/* A handle that may use the page cache would have to wait for direct writes. */
static void answer_open(const struct fuse_in_header *h)
{
    struct fuse_open_out out = {.fh = OWN_HANDLE, .open_flags = FOPEN_KEEP_CACHE | FOPEN_DIRECT_IO};

    reply(h, 0, &out, sizeof(out));
}

static bool closes_own_handle(const struct fuse_in_header *h)
{
    const struct fuse_flush_in *flush = (const void *)(h + 1);
    const struct fuse_release_in *release = (const void *)(h + 1);

    return (h->opcode == FUSE_FLUSH && flush->fh == OWN_HANDLE) ||
           (h->opcode == FUSE_RELEASE && release->fh == OWN_HANDLE);
}

bool own_open_answer(const struct fuse_in_header *h)
{
    bool hides_name;
    const uint64_t ino = note_request(h, &hides_name);

    if (ino && h->opcode == FUSE_LOOKUP)
        return answer_lookup(h, ino, hides_name);
    if (closes_own_handle(h))
        reply(h, 0, NULL, 0);
    else if (ino && h->nodeid == ino && h->opcode == FUSE_GETATTR)
        answer_getattr(h);
    else if (ino && h->nodeid == ino && h->opcode == FUSE_OPEN)
        answer_open(h);
    else
        return false;
    return true;
}
