/* SPDX-License-Identifier: Apache-2.0 */
/* The real disk, with syncs that hang and allocations that fail when a test wants it. No sync
 * reaches the device: what dies here are nodes, not the machine, and thousands of syncs take long.
 */
#include "tests/unit/node/cluster.h"

struct held_sync {
    disk_done_fn *done;
    void *arg;
};

/* The disk has no place for a context. */
static struct cluster *the_cluster;

static struct test_node *disk_owner(const struct disk *d)
{
    for (unsigned i = 0; i < the_cluster->n; i++)
        if (the_cluster->nodes[i].disk == d)
            return &the_cluster->nodes[i];
    fail_msg("a disk of nobody");
    return NULL;
}

/* A real log would keep its writes until a real sync. */
static int disk_open(struct disk *d, const char *path, int flags, struct disk_file **ret)
{
    return disk_owner(d)->real_disk.open(d, path, flags & ~DISK_LOG, ret);
}

static void disk_sync(struct disk_file *f, disk_done_fn *done, void *arg)
{
    struct test_node *tn = disk_owner(f->disk);
    if (!tn->hold_syncs) {
        done(arg, 0);
        return;
    }
    struct held_sync *h = g_new0(struct held_sync, 1);
    *h = (struct held_sync){done, arg};
    g_queue_push_tail(&tn->held, h);
}

static int disk_sync_dir(struct disk *d, const char *path)
{
    return 0;
}

static int disk_allocate(struct disk_file *f, uint64_t size)
{
    struct test_node *tn = disk_owner(f->disk);
    return tn->full ? -ERR_NO_SPACE : tn->real_disk.allocate(f, size);
}

static int disk_free_bytes(struct disk *d, const char *path, uint64_t *ret)
{
    struct test_node *tn = disk_owner(d);
    const uint64_t size = tn->cluster->options.disk_bytes[tn->id - 1];
    if (!tn->full && size == 0)
        return tn->real_disk.free_bytes(d, path, ret);
    *ret = tn->full ? 4096 : size;
    return 0;
}

static int disk_total_bytes(struct disk *d, const char *path, uint64_t *ret)
{
    struct test_node *tn = disk_owner(d);
    *ret = tn->cluster->options.disk_bytes[tn->id - 1];
    return *ret > 0 ? 0 : tn->real_disk.total_bytes(d, path, ret);
}

void test_disk_make(struct test_node *tn)
{
    the_cluster = tn->cluster;
    tn->disk = disk_posix_create();
    tn->real_disk = tn->disk_ops = *tn->disk->ops;
    tn->disk_ops.open = disk_open;
    tn->disk_ops.sync = disk_sync;
    tn->disk_ops.sync_dir = disk_sync_dir;
    tn->disk_ops.allocate = disk_allocate;
    tn->disk_ops.free_bytes = disk_free_bytes;
    tn->disk_ops.total_bytes = disk_total_bytes;
    tn->disk->ops = &tn->disk_ops;
}

void cluster_hold_syncs(struct cluster *c, unsigned id, bool hold)
{
    struct test_node *tn = &c->nodes[id - 1];
    struct held_sync *h;
    tn->hold_syncs = hold;
    while (!hold && (h = g_queue_pop_head(&tn->held)) != NULL) {
        h->done(h->arg, 0);
        g_free(h);
    }
}

void cluster_fill_disk(struct cluster *c, unsigned id, bool full)
{
    c->nodes[id - 1].full = full;
}

void test_disk_crash(struct test_node *tn)
{
    g_queue_clear_full(&tn->held, g_free);
    g_queue_init(&tn->held);
}
