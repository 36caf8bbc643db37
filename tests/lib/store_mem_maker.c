/* SPDX-License-Identifier: Apache-2.0 */
/* The maker of stores in memory. */
#include "cluster/store/state/job_thread.h"
#include "tests/lib/files_mem.h"
#include "tests/lib/store_mem_disk.h"
#include "tests/lib/tables_mem.h"

struct mem_maker {
    struct store_maker maker;
    struct store_mem_disk *disk;
    struct job_thread *jobs; /* without a thread */
};

static struct mem_maker *maker_of(struct store_maker *m)
{
    return container_of(m, struct mem_maker, maker);
}

static struct store_mem_disk *disk_of(struct store_maker *m)
{
    return maker_of(m)->disk;
}

static int maker_destroy(struct store_maker *m, const char *dir)
{
    g_hash_table_remove(disk_of(m)->images, dir);
    return disk_of(m)->files->remove_dir(disk_of(m)->files, dir);
}

/* A directory that was received as a delta has only files. */
static int load_received(struct store_mem_disk *d, const char *dir)
{
    struct tree *root;
    if (g_hash_table_contains(d->images, dir))
        return 0;
    int err = tables_load(d->files, dir, &root);
    if (err == 0)
        store_mem_disk_keep(d, dir, root);
    return err;
}

static int maker_open(struct store_maker *m, const char *dir, struct store **ret,
                      struct errmsg *msg)
{
    int err = load_received(disk_of(m), dir);
    return err < 0 && err != -ERR_NOT_FOUND ? err : store_mem_open_msg(disk_of(m), dir, ret, msg);
}

static int maker_replace(struct store_maker *m, const char *from, const char *to)
{
    struct store_mem_disk *d = disk_of(m);
    int err = load_received(d, from);
    if (err < 0)
        return err;
    files_mem_exchange(d->files, from, to);
    struct image *i = g_hash_table_lookup(d->images, from);
    struct image *old = g_hash_table_lookup(d->images, to);
    struct tree *root = tree_ref(i->root);
    if (old)
        store_mem_disk_keep(d, from, tree_ref(old->root));
    else
        g_hash_table_remove(d->images, from);
    store_mem_disk_keep(d, to, root);
    return 0;
}

static int maker_peek(struct store_maker *m, const char *dir, struct bytes key, struct arena *a,
                      struct bytes *ret)
{
    struct image *i = g_hash_table_lookup(disk_of(m)->images, dir);
    struct bytes value;
    if (!i || !tree_get(i->root, key, &value))
        return -ERR_NOT_FOUND;
    *ret = arena_copy(a, value);
    return 0;
}

static void maker_submit(struct store_maker *m, struct store_job *j)
{
    job_thread_submit(maker_of(m)->jobs, j);
}

static void maker_submit_read(struct store_maker *m, struct store_job *j, bool urgent UNUSED)
{
    maker_submit(m, j);
}

static void maker_forget_read(struct store_maker *m, struct store_job *j)
{
    job_thread_forget(maker_of(m)->jobs, j);
}

static void maker_poll(struct store_maker *m)
{
    job_thread_poll(maker_of(m)->jobs);
}

static void maker_drain(struct store_maker *m)
{
    job_thread_drain(maker_of(m)->jobs);
}

static void maker_free(struct store_maker *m)
{
    job_thread_destroy(maker_of(m)->jobs);
    g_free(maker_of(m));
}

struct store_maker *store_mem_maker_create(struct store_mem_disk *d)
{
    struct mem_maker *m = g_new0(struct mem_maker, 1);
    *m = (struct mem_maker){
        .maker =
            {
                .open = maker_open,
                .destroy = maker_destroy,
                .replace = maker_replace,
                .peek = maker_peek,
                .files = d->files,
                .submit = maker_submit,
                .submit_read = maker_submit_read,
                .forget_read = maker_forget_read,
                .poll = maker_poll,
                .drain = maker_drain,
                .free = maker_free,
            },
        .disk = d,
        .jobs = job_thread_create(NULL, NULL),
    };
    return &m->maker;
}
