/* SPDX-License-Identifier: Apache-2.0 */
/* Which nodes hold a file's bytes: stripe by stripe, as the client hears of their shards. */
#include "cluster/base/clock.h"
#include "fs/file/file.h"

#define PATIENCE_MS 250
#define SMALL_BYTES MIB(4)

static void add(struct volume_holders *h, uint32_t node, uint64_t bytes)
{
    unsigned i = 0;
    while (i < h->n && h->at[i].node != node)
        i++;
    if (i == ARRAY_LEN(h->at))
        return;
    if (i == h->n)
        h->at[h->n++] = (struct volume_holder){.node = node};
    h->at[i].bytes += bytes;
}

/* Only the inode has the place of the stripes, and a hint will do. A job may have a million small files, so it is not
 * read for those. 0; 1: the place is unknown; or an error. */
static int find_content(struct volume *v, fs_ino ino, uint64_t end, struct content *ret)
{
    struct inode n;
    int rc = 0;
    if (cache_inode(v->cache, clock_boot_ns(), ino, NULL, &n) == CACHED_NOT) {
        if (end <= SMALL_BYTES)
            return 1;
        struct patience before = patience_begin(PATIENCE_MS);
        rc = inode_get(v, ino, NULL, &n);
        patience_end(before);
    }
    if (rc == 0)
        *ret = inode_content(&n);
    return rc;
}

int volume_add_holders(struct volume *v, fs_ino ino, uint64_t off, uint64_t end,
                       struct volume_holders *h)
{
    struct content content = content_default(ino);
    int rc = find_content(v, ino, end, &content);
    if (rc < 0)
        return rc;
    const bool known = rc == 0; /* else the inode's group is the best guess (core/affinity.c) */
    for (uint64_t at = off, next; at < end; at = next) {
        uint32_t nodes[VOTERS_MAX];
        unsigned n;
        uint64_t border = at < FS_INODE_STRIPE ? FS_INODE_STRIPE : (at / FS_STRIPE + 1) * FS_STRIPE;
        next = MIN(border, end);
        unsigned shard =
            known ? schema_block_shard(content, at / FS_BLOCK, v->shards) : ino_shard(ino);
        rc = client_shard_nodes(v->client, (uint16_t)shard, nodes, &n);
        if (rc < 0)
            return -err_errno(rc);
        for (unsigned i = 0; i < n; i++)
            add(h, nodes[i], next - at);
    }
    return 0;
}
