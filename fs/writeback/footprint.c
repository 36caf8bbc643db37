/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the inodes that a transaction names, and how it uses each. Pure. */
#include "fs/writeback/writeback_impl.h"

#define BULK_BLOCK (MIB(1) / FS_BLOCK)

static_assert(FS_BLOCK <= BATCH_PATCHED_MAX, "blocks are the longest values that are patched");

static uint8_t tag_of(struct bytes key)
{
    return key.n > 2 ? key.p[2] : 0;
}

static void add_use(struct footprint *f, fs_ino ino, unsigned uses)
{
    unsigned i = f->n;
    while (i > 0 && f->inodes[i - 1].ino != ino)
        i--;
    if (i > 0)
        f->inodes[i - 1].uses |= uses;
    else
        f->inodes[f->n++] = (struct named_inode){ino, uses};
}

/* A range names the inode of its first key: no operation has one that spans inodes, except the scans for
 * orphans and locks, which do not depend on the log. */
static void add_key(struct footprint *f, struct bytes key, unsigned uses)
{
    uint8_t tag = tag_of(key);
    uint32_t block;
    struct bytes name;
    if (key.n < KEY_INODE_END || !tag || !strchr("IECXOL", tag)) {
        f->fits_log = false;
        return;
    }
    if (tag == 'L' || ((tag == 'C' || tag == 'O') && !(uses & USE_WRITTEN)))
        f->fits_log = false;
    if (tag == 'I')
        uses |= USE_ROW;
    if (tag == 'E')
        uses |= USE_NAMES;
    if (tag == 'E' && !f->name_hash)
        (void)!key_parse_dentry(key, &f->name_hash, &name); /* a range has none */
    if (key_parse_block(key, &block) == 0 && block >= BLOCKS_WITH_INODE)
        uses |= block < BULK_BLOCK ? USE_FAR : USE_FAR | USE_BULK;
    add_use(f, get_be64(key.p + 3), uses);
}

static void add_write(struct footprint *f, const struct kv_write *w)
{
    uint8_t tag = tag_of(w->key);
    unsigned uses = USE_WRITTEN;
    if (key_is_usage(w->key)) /* needs no delegation: additions commute */
        return;
    if (tag == 'I' && w->op == KV_PUT)
        uses |= USE_CREATED;
    if (tag == 'X' && w->op == KV_PUT)
        uses |= USE_SETS_XATTR;
    f->changes_files |= tag != 'L' && tag != 'V';
    add_key(f, w->key, uses);
}

struct footprint footprint_of(const struct msg_txn *m, struct arena *a)
{
    size_t most = (size_t)m->n_compares + m->n_reads + m->n_writes;
    struct footprint f = {.inodes = arena_alloc(a, (most + 1) * sizeof(*f.inodes)),
                          .fits_log = evaluate_supports(m)};
    for (uint32_t i = 0; i < m->n_compares; i++)
        add_key(&f, m->compares[i].key, 0);
    for (uint32_t i = 0; i < m->n_reads; i++)
        add_key(&f, m->reads[i].key, 0);
    for (uint32_t i = 0; i < m->n_writes; i++)
        add_write(&f, &m->writes[i]);
    return f;
}
