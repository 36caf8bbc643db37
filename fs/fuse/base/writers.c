/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/writers.h"

#include "cluster/base/clock.h"

/* --- open files --- */

struct open_file *writers_find_file(const struct writers *all, uint64_t handle)
{
    return g_hash_table_lookup(all->files, &handle);
}

void writers_close(struct writers *all, uint64_t handle)
{
    struct open_file *f = writers_find_file(all, handle);

    if (f && f->link.data)
        g_queue_unlink(&all->mappable, &f->link);
    g_hash_table_remove(all->files, &handle);
}

void writers_open(struct writers *all, const struct open_file *file)
{
    struct open_file *f = g_memdup2(file, sizeof(*file));

    writers_close(all, f->handle);
    g_hash_table_add(all->files, f);
    f->link = (GList){.data = f->lineage.n > 0 ? f : NULL};
    if (f->link.data)
        g_queue_push_head_link(&all->mappable, &f->link);
}

void writers_unmap(struct writers *all, uint32_t process)
{
    for (GList *l = all->mappable.head, *next; l; l = next) {
        const struct open_file *f = l->data;
        next = l->next;
        if (f->opener == process) {
            g_queue_unlink(&all->mappable, l);
            l->data = NULL;
        }
    }
}

bool writers_may_map(const struct writers *all, uint32_t process)
{
    for (const GList *l = all->mappable.head; l; l = l->next)
        if (((const struct open_file *)l->data)->opener == process)
            return true;
    return false;
}

/* --- writers --- */

static guint writer_hash(const void *writer)
{
    const struct writer *w = writer;

    return g_int64_hash(&w->handle) * 31 + w->process;
}

static gboolean writer_equal(const void *a, const void *b)
{
    const struct writer *x = a, *y = b;

    return x->handle == y->handle && x->process == y->process;
}

struct writer *writers_find(const struct writers *all, uint64_t handle, uint32_t process)
{
    return g_hash_table_lookup(all->by_key, &(struct writer){.handle = handle, .process = process});
}

struct writer *writers_touch(struct writers *all, uint64_t ino, uint64_t handle, uint32_t process)
{
    struct writer *w = writers_find(all, handle, process);

    if (w) {
        g_queue_unlink(&all->by_time, &w->link);
    } else {
        const struct open_file *f = writers_find_file(all, handle);
        w = g_new(struct writer, 1);
        *w = (struct writer){.handle = handle,
                             .ino = ino,
                             .process = process,
                             .opener = f ? f->opener : NO_PROCESS,
                             .opened_ns = f ? f->opened_ns : 0,
                             .link.data = w};
        g_hash_table_add(all->by_key, w);
    }
    w->last_ns = clock_mono_ns();
    g_queue_push_head_link(&all->by_time, &w->link);
    return w;
}

void writers_remove(struct writers *all, struct writer *w)
{
    g_queue_unlink(&all->by_time, &w->link);
    g_hash_table_remove(all->by_key, w);
}

/* --- life cycle --- */

void writers_init(struct writers *all)
{
    *all =
        (struct writers){.files = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL),
                         .by_key = g_hash_table_new_full(writer_hash, writer_equal, g_free, NULL)};
}

void writers_finish(struct writers *all)
{
    g_hash_table_unref(all->files);
    g_hash_table_unref(all->by_key);
}
