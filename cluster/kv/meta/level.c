/* SPDX-License-Identifier: Apache-2.0 */
/* level.c - the cluster's feature level (base/level.h), of group 0's state. */
#include "cluster/base/level.h"
#include "cluster/kv/apply.h"
#include "cluster/kv/stored_levels.h"

#define VALUE_LEN 12 /* index, level */

unsigned kv_level(const struct kv *kv, uint64_t *ret_index)
{
    *ret_index = kv->level_index;
    return MAX(kv->level, STORED_LEVEL_UNSET);
}

int level_load(struct kv *kv, struct errmsg *msg)
{
    struct bytes v;
    int err = kv->store->ops->get(kv->store, NULL, layout_level_key(&kv->arena), &kv->arena, &v);

    if (err == -ERR_NOT_FOUND)
        return 0;
    if (err == 0 && v.n != VALUE_LEN)
        err = -ERR_CORRUPT;
    if (err)
        return errmsg_set(msg, err, "group %u: its feature level cannot be read: %s", kv->gid,
                          err_text(err));
    kv->level_index = get_le64(v.p);
    kv->level = get_le32(v.p + 8);
    if (kv->level > LEVEL_NEWEST)
        return errmsg_set(
            msg, -ERR_FORMAT,
            "the cluster uses feature level %u, this program speaks up to %d; use the "
            "newer raftfsd",
            kv->level, LEVEL_NEWEST);
    return 0;
}

int apply_level(struct kv *kv, const struct kv_entry *e, struct bytes in,
                const struct kv_sink *sink)
{
    struct msg_level m;
    uint8_t p[VALUE_LEN];

    if (kv->gid != 0 || dec_level(in, &kv->arena, &m) < 0 || m.level > LEVEL_MAX)
        return apply_status(kv, e, sink, -ERR_INVALID);
    if (m.level > LEVEL_NEWEST)
        return -ERR_FORMAT; /* what follows may be beyond this program */
    if (m.level <= MAX(kv->level, STORED_LEVEL_UNSET))
        return apply_status(kv, e, sink, 0);
    apply_format(kv, LAYOUT_FORMAT_LEVEL);
    put_le64(p, e->index);
    put_le32(p + 8, m.level);
    round_put(&kv->round, layout_level_key(&kv->arena), bytes_of(p, sizeof(p)));
    kv->level = m.level;
    kv->level_index = e->index;
    return apply_status(kv, e, sink, 0);
}
