/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/inode_mem.h"

struct store_file *inode_mem_create(void)
{
    return g_rc_box_new0(struct store_file);
}

struct store_file *inode_mem_ref(struct store_file *f)
{
    return g_rc_box_acquire(f);
}

static void clear(void *p)
{
    struct store_file *f = p;
    enc_finish(&f->data);
    if (f->unreadable)
        g_array_unref(f->unreadable);
}

void inode_mem_unref(void *f)
{
    g_rc_box_release_full(f, clear);
}

int inode_mem_read(const struct store_file *f, void *p, size_t n, uint64_t offset)
{
    if (offset + n > f->data.n)
        return -ERR_CORRUPT;
    for (guint i = 0; f->unreadable && i < f->unreadable->len; i++) {
        const uint64_t at = g_array_index(f->unreadable, uint64_t, i) * INODE_MEM_SECTOR;
        if (at < offset + n && offset < at + INODE_MEM_SECTOR)
            return -ERR_IO;
    }
    if (n > 0)
        memcpy(p, f->data.p + offset, n);
    return 0;
}
