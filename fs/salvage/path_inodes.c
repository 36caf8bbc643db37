/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/salvage/path_inodes.h"

#include "fs/schema/schema.h"

/* The value lives in t. -ERR_NOT_FOUND. */
static int get(struct client *c, struct txn *t, struct bytes key, unsigned timeout_ms,
               struct bytes *ret)
{
    txn_reset(t);
    txn_get(t, key);
    const int err = txn_run(c, t, timeout_ms, NULL);
    if (err < 0)
        return err;
    if (t->reply.n_reads != 1 || t->reply.reads[0].version == 0)
        return -ERR_NOT_FOUND;
    *ret = t->reply.reads[0].value;
    return 0;
}

int path_inodes(struct client *c, const char *path, unsigned timeout_ms, struct enc *ret)
{
    struct txn t CLEANUP(txn_finish) = {0};
    g_auto(GStrv) names = g_strsplit(path + 1, "/", -1);
    struct superblock super;
    struct bytes value = BYTES_NONE;
    fs_ino dir = FS_ROOT;
    uint32_t type = S_IFDIR;

    int err = get(c, &t, KEY(key_super()), timeout_ms, &value);
    if (err == 0)
        err = superblock_decode(value, &super, NULL);
    for (char **name = names; err == 0 && S_ISDIR(type); name++) {
        enc_u64(ret, dir);
        if (!*name || strlen(*name) > FS_NAME_MAX)
            break;
        const uint64_t hash = schema_name_hash(&super.name_key, *name);
        err = get(c, &t, KEY(key_dentry(dir, hash, *name)), timeout_ms, &value);
        if (err == 0 && dentry_decode(value, &dir, &type) < 0)
            err = -ERR_CORRUPT;
    }
    return err == -ERR_NOT_FOUND ? 0 : err;
}
