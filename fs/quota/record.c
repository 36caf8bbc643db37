/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the records of quotas, and the marks on their directories. */
#include "fs/quota/quota_impl.h"

int record_read(struct volume *v, uint32_t quota, struct quota_record *ret, bool *ret_exists)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct quota_record r = {.number = quota, .phase = QUOTA_REMOVED};
    txn_get(&t, KEY(key_quota(quota)));
    int rc = volume_run_reads(v, &t);
    if (rc)
        return rc;
    bool exists = t.reply.reads[0].version != 0;
    if (exists && quota_record_decode(t.m.reads[0].key, t.reply.reads[0].value, &r))
        return -EIO;
    if (ret_exists)
        *ret_exists = exists;
    *ret = r;
    return 0;
}

static int add_record(void *all, struct bytes key, struct bytes value)
{
    struct quota_record r;
    if (quota_record_decode(key, value, &r) == 0) /* one damaged record must not stop the others */
        g_array_append_val(all, r);
    return 0;
}

int quota_records_read(struct volume *v, GArray *ret)
{
    struct key lo, hi;
    range_quotas(&lo, &hi);
    return each_row(v, lo, hi, false, add_record, ret);
}

static struct bytes value_of(struct txn *t, const struct quota_record *r)
{
    uint8_t *p = arena_alloc(&t->arena, QUOTA_RECORD_MAX);
    return bytes_of(p, quota_record_encode(r, p));
}

/* The empty write creates the walker's key or changes its version, and keeps the session in it. */
void txn_put_record(struct txn *t, const struct quota_record *r)
{
    txn_renew(t, KEY(key_quota(r->number)), value_of(t, r));
    if (r->phase != QUOTA_READY)
        txn_write(t, KEY(key_walker()), sizeof(uint64_t), BYTES_NONE);
}

void txn_same_record(struct txn *t, const struct quota_record *r)
{
    txn_bytes_at(t, KEY(key_quota(r->number)), 0, value_of(t, r));
}

void txn_mark_dir(struct txn *t, const struct inode *dir, uint32_t quota, uint8_t flags)
{
    struct inode marked = *dir;
    marked.flags = (uint8_t)((dir->flags & ~(INODE_QUOTA_ROOT | INODE_QUOTA_PENDING)) | flags);
    txn_head(t, dir);
    txn_move_quota(t, dir, quota);
    txn_set_flags(t, &marked);
}
