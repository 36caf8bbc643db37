/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/configs.h"

#include "cluster/kv/layout.h"

#define PENDING_HEAD 8
#define PENDING_ITEM 6
#define WAY_SHIFT    14 /* in an item: the shard, and above it how it goes */

void configs_init(struct configs *s, unsigned n_shards)
{
    *s = (struct configs){0};
    config_init(&s->latest, n_shards);
}

/* --- taking back ------------------------------------------------------------------------------ */

/* It is on its way to one of them. */
static bool is_for(const struct configs *s, unsigned shard, const struct msg_config_change *m)
{
    for (uint32_t i = 0; s->way[shard] != WAY_NONE && i < m->n_gids; i++) {
        if (s->latest.owner[shard] == m->gids[i].gid)
            return true;
    }
    return false;
}

static int judge_recall(const struct configs *s, const struct msg_config_change *m,
                        unsigned groups_max, struct config *ret)
{
    bool back[SHARDS_MAX] = {false};
    unsigned n = 0;

    for (unsigned i = 0; i < s->latest.n_shards; i++) {
        back[i] = is_for(s, i, m);
        n += back[i];
        if (back[i] && s->latest.n_groups == groups_max &&
            !config_has_group(&s->latest, s->from[i]))
            return -ERR_TOO_BIG;
    }
    if (n == 0)
        return -ERR_NOT_FOUND;
    config_revert(&s->latest, back, s->from, ret);
    return 0;
}

int configs_judge(const struct configs *s, const struct msg_config_change *m, unsigned groups_max,
                  struct config *ret)
{
    if (m->num != s->latest.num)
        return -ERR_CONFIG_NUM;
    if (m->op == CONFIG_RECALL)
        return judge_recall(s, m, groups_max, ret);
    if (s->n_pending)
        return -ERR_MOVING;
    int err = config_change(&s->latest, m, ret);
    return err == 0 && ret->n_groups > groups_max ? -ERR_TOO_BIG : err;
}

/* --- changes ---------------------------------------------------------------------------------- */

static void set_way(struct configs *s, unsigned shard, enum shard_way way)
{
    s->n_pending -= s->way[shard] != WAY_NONE;
    s->n_pending += way != WAY_NONE;
    s->n_recalled -= s->way[shard] == WAY_RECALLED;
    s->n_recalled += way == WAY_RECALLED;
    s->way[shard] = (uint8_t)way;
}

/* Number of the latest and what is on its way to it: one row, small and often written while shards
 * move. It is le64 number, and for each such shard a be16 item and the le32 gid that it comes from.
 * The item is the shard, with its way less WAY_GOES in the top two bits. */
static void put_pending(const struct configs *s, struct round *r, struct arena *a)
{
    uint8_t *p = arena_alloc(a, PENDING_HEAD + (size_t)s->n_pending * PENDING_ITEM);
    size_t n = PENDING_HEAD;

    put_le64(p, s->latest.num);
    for (unsigned i = 0; i < s->latest.n_shards; i++) {
        if (s->way[i] == WAY_NONE)
            continue;
        put_be16(p + n, (uint16_t)(i | (unsigned)(s->way[i] - WAY_GOES) << WAY_SHIFT));
        put_le32(p + n + 2, s->from[i]);
        n += PENDING_ITEM;
    }
    round_put(r, layout_pending_key(a), bytes_of(p, n));
}

static void put_latest(struct configs *s, const struct config *next, struct round *r,
                       struct arena *a)
{
    CLEANUP(enc_finish) struct enc e = {0};

    s->latest = *next;
    config_encode(next, &e);
    round_put(r, layout_config_key(a, next->num), enc_view(&e));
    if (next->num > CONFIGS_KEPT)
        round_delete(r, layout_config_key(a, next->num - CONFIGS_KEPT));
    put_pending(s, r, a);
}

void configs_put(struct configs *s, const struct config *next, struct round *r, struct arena *a)
{
    ASSERT(next->num == s->latest.num + 1 && s->n_pending == 0);
    for (unsigned i = 0; i < next->n_shards; i++) {
        set_way(s, i, next->owner[i] != s->latest.owner[i] ? WAY_GOES : WAY_NONE);
        s->from[i] = s->latest.owner[i];
    }
    put_latest(s, next, r, a);
}

void configs_settle(struct configs *s, const struct config *next, struct round *r, struct arena *a)
{
    for (unsigned i = 0; i < next->n_shards; i++)
        set_way(s, i, WAY_NONE);
    put_latest(s, next, r, a);
}

void configs_recall(struct configs *s, const struct msg_config_change *m, struct round *r,
                    struct arena *a)
{
    for (unsigned i = 0; i < s->latest.n_shards; i++) {
        if (s->way[i] == WAY_GOES && is_for(s, i, m))
            set_way(s, i, WAY_RECALLED);
    }
    put_pending(s, r, a);
}

/* All that is still pending stays where it is: that is the next configuration. */
static void end_recall(struct configs *s, struct round *r, struct arena *a)
{
    struct config *next = arena_alloc(a, sizeof(*next));
    bool kept[SHARDS_MAX];

    for (unsigned i = 0; i < s->latest.n_shards; i++)
        kept[i] = s->way[i] == WAY_KEPT;
    config_revert(&s->latest, kept, s->from, next);
    for (unsigned i = 0; i < s->latest.n_shards; i++)
        set_way(s, i, WAY_NONE);
    put_latest(s, next, r, a);
}

static bool all_kept(const struct configs *s)
{
    for (unsigned i = 0; i < s->latest.n_shards; i++) {
        if (s->way[i] != WAY_NONE && s->way[i] != WAY_KEPT)
            return false;
    }
    return s->n_pending > 0;
}

int configs_moved(struct configs *s, const struct msg_config_moved *m, bool kept, struct round *r,
                  struct arena *a)
{
    if (m->num != s->latest.num)
        return -ERR_CONFIG_NUM;
    if (m->num == 0)
        return -ERR_INVALID;
    for (unsigned i = 0; i < m->n_shards; i++) {
        if (m->shards[i].shard >= s->latest.n_shards)
            return -ERR_INVALID;
    }
    for (unsigned i = 0; i < m->n_shards; i++) {
        unsigned shard = m->shards[i].shard;

        if (!kept && s->way[shard] != WAY_KEPT)
            set_way(s, shard, WAY_NONE);
        else if (kept && s->way[shard] == WAY_RECALLED)
            set_way(s, shard, WAY_KEPT);
    }
    if (all_kept(s))
        end_recall(s, r, a);
    else
        put_pending(s, r, a);
    return 0;
}

int configs_at(const struct configs *s, uint64_t num, struct round *r, struct arena *a,
               struct config *ret)
{
    struct bytes v;

    if (num == 0) {
        config_init(ret, s->latest.n_shards);
        return 0;
    }
    int err = round_get(r, layout_config_key(a, num), a, &v);
    return err ? err : config_decode(v, ret);
}

int configs_load(struct configs *s, struct store *store, struct arena *a)
{
    struct bytes v;
    struct config c;
    int err = store->ops->get(store, NULL, layout_pending_key(a), a, &v);

    if (err == -ERR_NOT_FOUND)
        return 0;
    if (err)
        return err;
    if (v.n < PENDING_HEAD || (v.n - PENDING_HEAD) % PENDING_ITEM)
        return -ERR_CORRUPT;
    for (size_t at = PENDING_HEAD; at < v.n; at += PENDING_ITEM) {
        unsigned item = get_be16(v.p + at), shard = item & ((1u << WAY_SHIFT) - 1);
        enum shard_way way = (enum shard_way)(WAY_GOES + (item >> WAY_SHIFT));

        if (shard >= s->latest.n_shards || s->way[shard] != WAY_NONE || way > WAY_KEPT)
            return -ERR_CORRUPT;
        set_way(s, shard, way);
        s->from[shard] = get_le32(v.p + at + 2);
    }
    uint64_t num = get_le64(v.p);
    err = store->ops->get(store, NULL, layout_config_key(a, num), a, &v);
    if (!err)
        err = config_decode(v, &c);
    if (err == -ERR_NOT_FOUND || (!err && (c.num != num || c.n_shards != s->latest.n_shards)))
        err = -ERR_CORRUPT;
    if (!err)
        s->latest = c;
    return err;
}
