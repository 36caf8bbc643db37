/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/shard/rescue.h"
#include "cluster/kv/apply.h"

void kv_rescue_shard(struct kv *kv, unsigned shard, enum shard_state state, uint64_t num,
                     uint32_t peer)
{
    const struct kv_shard to = {.state = state, .num = num, .peer = peer, .index = kv->index};
    apply_format(kv, LAYOUT_FORMAT_GROUPS);
    shards_put(&kv->owned, shard, &to, &kv->round, &kv->arena);
    int err =
        shard_served(&to) ? shard_marks_load(&kv->marks[shard], shard, &kv->round, &kv->arena) : 0;
    if (err && err != -ERR_CORRUPT) /* of a partial copy: kv_rescue_lost_shard repairs that */
        kv->broken = err;
}

void kv_rescue_config(struct kv *kv, uint64_t num, const uint32_t *owners)
{
    const struct config *c = &kv->configs->latest;
    g_autofree struct config *next = g_new0(struct config, 1);
    bool changes[SHARDS_MAX];
    /* Configuration 0 has no members, although group 0 owns every shard. */
    for (unsigned i = 0; i < c->n_shards; i++)
        changes[i] = c->num == 0 || c->owner[i] != owners[i];
    config_revert(c, changes, owners, next);
    next->num = num;
    apply_format(kv, LAYOUT_FORMAT_GROUPS);
    configs_settle(kv->configs, next, &kv->round, &kv->arena);
}
