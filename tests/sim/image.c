/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/image.h"
#include "tests/lib/files_mem.h"
#include "tests/sim/disk.h"
#include "tests/sim/inode.h"

struct disk_image {
    struct sim_disk *disk;
    struct store_mem_disk *stores;
};

static struct inode *copy_inode(const struct inode *from)
{
    struct inode *i = inode_new(from->dir);
    ASSERT(!from->is_side_file); /* a store may have linked it */
    files_mem_write_durably(i->disk, 0, enc_view(&from->disk->data));
    return i;
}

static gboolean is_another(gpointer path, gpointer inode, gpointer kept)
{
    return g_strcmp0(path, kept) != 0;
}

/* What is durable on `from` replaces all that `to` has, except the file `kept`. */
static void copy_disk(struct sim_disk *to, const struct sim_disk *from, const char *kept)
{
    GHashTableIter it;
    gpointer path, inode;
    g_ptr_array_set_size(to->changes, 0);
    g_hash_table_foreach_remove(to->durable, is_another, (gpointer)kept);
    g_hash_table_iter_init(&it, from->durable);
    while (g_hash_table_iter_next(&it, &path, &inode))
        if (is_another(path, inode, (gpointer)kept))
            g_hash_table_insert(to->durable, g_strdup(path), copy_inode(inode));
    sim_disk_power_loss(to);
}

struct disk_image *image_take(struct sim_node *sn)
{
    struct disk_image *image = g_new(struct disk_image, 1);
    *image = (struct disk_image){sim_disk_create(sn), store_mem_disk_create()};
    trace_line(sn->sim, "n%u: an image is taken", sn->id);
    copy_disk(image->disk, sn->disk, NULL);
    store_mem_disk_copy(image->stores, sn->mem);
    return image;
}

void image_free(struct disk_image *image)
{
    if (!image)
        return;
    sim_disk_destroy(image->disk);
    store_mem_disk_destroy(image->stores);
    g_free(image);
}

void image_restore(struct sim_node *sn, const struct disk_image *image, const char *kept)
{
    ASSERT(!sn->node);
    trace_line(sn->sim, "FAULT n%u is put back to its image", sn->id);
    copy_disk(sn->disk, image->disk, kept);
    store_mem_disk_copy(sn->mem, image->stores);
    sn->went_back = true;
    for (unsigned gid = 0; gid < SIM_GROUPS; gid++)
        sn->promised[gid] = (struct promises){.erased = true};
}
