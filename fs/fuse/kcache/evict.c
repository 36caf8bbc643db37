/* SPDX-License-Identifier: Apache-2.0 */
/*
 * evict.c - evicts removed files from the kernel's inode cache.
 *
 * From Linux 6.18 on, one notification does that and never blocks. On older kernels each name of the file is
 * invalidated, so the names of all files are recorded (node_ids.c). That waits for the directory's lock, and
 * so for other requests: it needs inval_process.c, and must never be part of a recall. RAFTFS_NO_PRUNE in the
 * environment forces this method on any kernel, for tests.
 */
#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include <errno.h>
#include <linux/fuse.h>
#include <sys/uio.h>
#include <unistd.h>
#include "cluster/base/periodic.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define QUEUE_MAX    16384 /* the volume asks again for what does not fit */
#define NOTIFY_PRUNE 9     /* FUSE_NOTIFY_PRUNE */

struct evictor {
    struct fuse_session *session;
    struct node_ids *ids;
    struct volume *volume; /* or NULL */
    bool prunes;
    struct periodic thread;
    pthread_mutex_t lock;
    GArray *queue; /* fs_ino */
};

/* -EINVAL: the kernel does not know this message. */
static int prune(int device, uint64_t *ids, size_t n)
{
    struct {
        struct fuse_out_header h;
        uint32_t count, padding;
        uint64_t spare;
    } m = {{.len = (uint32_t)(sizeof(m) + n * sizeof(*ids)), .error = NOTIFY_PRUNE},
           .count = (uint32_t)n};
    const struct iovec parts[] = {{&m, sizeof(m)}, {ids, n * sizeof(*ids)}};

    return writev(device, parts, 2) < 0 ? -errno : 0;
}

static void add_id(void *ids, uint64_t id, uint64_t parent UNUSED, const char *name)
{
    if (!name)
        g_array_append_val(ids, id);
}

static void evict_by_id(struct evictor *e, const GArray *inos)
{
    GArray *ids = g_array_new(FALSE, FALSE, sizeof(uint64_t));

    for (guint i = 0; i < inos->len; i++)
        node_ids_names(e->ids, g_array_index(inos, fs_ino, i), add_id, ids);
    (void)prune(fuse_session_fd(e->session), &g_array_index(ids, uint64_t, 0), ids->len);
    g_array_free(ids, TRUE);
}

static void add_invalidation(void *messages, uint64_t id UNUSED, uint64_t parent, const char *name)
{
    if (!name)
        return;
    uint32_t n = (uint32_t)strlen(name);
    struct {
        struct fuse_out_header h;
        struct fuse_notify_inval_entry_out what;
    } m = {{.len = (uint32_t)sizeof(m) + n + 1, .error = FUSE_NOTIFY_INVAL_ENTRY},
           {.parent = parent, .namelen = n}};

    g_byte_array_append(messages, (const uint8_t *)&m, sizeof(m));
    g_byte_array_append(messages, (const uint8_t *)name, n + 1);
}

/* Invalidating a dentry detaches what is mounted on it. So a file's names are looked up at the last
 * moment, which leaves out those that lead to a new file by then. */
static void evict_by_name(struct evictor *e, const GArray *inos)
{
    GByteArray *messages = g_byte_array_new();

    for (guint i = 0; i < inos->len; i++) {
        g_byte_array_set_size(messages, 0);
        node_ids_names(e->ids, g_array_index(inos, fs_ino, i), add_invalidation, messages);
        if (messages->len && !inval_process_notify(e->session, messages->data, messages->len))
            break;
    }
    g_byte_array_free(messages, TRUE);
}

static unsigned evict_queued(void *evictor)
{
    struct evictor *e = evictor;

    pthread_mutex_lock(&e->lock);
    g_autoptr(GArray) inos = e->queue;
    e->queue = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    pthread_mutex_unlock(&e->lock);
    if (e->prunes)
        evict_by_id(e, inos);
    else
        evict_by_name(e, inos);
    return PERIODIC_IDLE;
}

void evictor_add(void *ctx, const fs_ino *inos, size_t n)
{
    struct evictor *e = ctx;

    pthread_mutex_lock(&e->lock);
    g_array_append_vals(e->queue, inos, (guint)MIN(n, QUEUE_MAX - e->queue->len));
    pthread_mutex_unlock(&e->lock);
    periodic_wake(&e->thread);
}

int evictor_create(struct fuse_session *session, struct node_ids *ids, struct volume *v,
                   struct evictor **ret)
{
    struct evictor *e = g_new0(struct evictor, 1);

    e->session = session;
    e->ids = ids;
    e->volume = v;
    e->prunes = !g_getenv("RAFTFS_NO_PRUNE") && prune(fuse_session_fd(session), NULL, 0) == 0;
    pthread_mutex_init(&e->lock, NULL);
    e->queue = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    if (periodic_start(&e->thread, evict_queued, e, PERIODIC_IDLE) < 0) {
        evictor_destroy(e);
        return -EAGAIN;
    }
    /* A read-only volume does not keep files from being reclaimed. */
    if (!e->prunes && !(v && client_reads_only(volume_client(v))))
        node_ids_keep_file_names(ids);
    if (v)
        volume_on_evict(v, evictor_add, e);
    *ret = e;
    return 0;
}

void evictor_destroy(struct evictor *e)
{
    if (!e)
        return;
    if (e->volume)
        volume_on_evict(e->volume, NULL, NULL);
    periodic_stop(&e->thread);
    g_array_free(e->queue, TRUE);
    pthread_mutex_destroy(&e->lock);
    g_free(e);
}
