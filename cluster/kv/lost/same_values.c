/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/lost/same_values.h"

#include "cluster/base/lack.h"
#include "cluster/kv/value.h"
#include "cluster/store/pages/damage.h"

/* No two writes of a key have the same version. `key`: of the row in the data table or in history. */
static int compare_value(struct same_values *s, struct bytes key, const struct value *v,
                         struct arena *a)
{
    struct damaged_value listed;
    struct value earlier;
    struct bytes row;
    if (!v->apart)
        return 0;
    const struct bytes body = layout_body_key(a, s->shard, value_body_name(v));
    if (!pages_find_damage(s->store->pages, body, a, &listed) || !bytes_eq(listed.key, body))
        return 0;
    key = layout_data_key(a, layout_client_key(a, key));
    int err = s->earlier->ops->get(s->earlier, NULL, key, a, &row);
    if (err == 0 && value_decode(row, &earlier) == 0 && earlier.apart &&
        earlier.version == v->version && bytes_eq(earlier.data, v->data))
        g_hash_table_add(s->bodies, g_bytes_new(body.p, body.n));
    return err_is_lack(err) ? err : 0;
}

static int compare_row(struct same_values *s, struct bytes key, struct bytes row)
{
    CLEANUP(arena_finish) struct arena a = {0};
    struct old_value old;
    struct value v;
    int err = 0;
    if (key.p[2] == TABLE_DATA)
        return value_decode(row, &v) == 0 ? compare_value(s, key, &v, &a) : 0;
    while (err == 0 && old_value_next(&row, &old) > 0)
        err = compare_value(s, key, &old.value, &a);
    return err;
}

/* A body does not name its key, so all keys of the shard are read. */
static int search_shard(struct same_values *s, unsigned shard)
{
    CLEANUP(arena_finish) struct arena a = {0};
    const struct store_ops *ops = s->store->ops;
    struct bytes lo, hi, key, row;
    int err = 0;
    same_values_finish(s);
    s->shard = shard;
    s->bodies =
        g_hash_table_new_full(g_bytes_hash, g_bytes_equal, (GDestroyNotify)g_bytes_unref, NULL);
    layout_shard_bounds(&a, shard, TABLE_DATA, &lo);
    layout_shard_bounds(&a, shard, TABLE_HISTORY + 1, &hi);
    struct store_iter *it = ops->iter_open(s->store, NULL, lo, hi);
    do
        while (err == 0 && ops->iter_next(it, &key, &row))
            err = *s->cancel ? -ERR_CANCELED : compare_row(s, key, row);
    while (err == 0 && ops->iter_skip(it, true, &key, &row.n));
    const int broken = ops->iter_close(it);
    return err < 0 ? err : broken;
}

int same_values_has(void *same_values, struct bytes key, size_t size)
{
    struct same_values *s = same_values;
    const unsigned shard = key.n >= 3 ? layout_shard(key) : SHARDS_MAX;
    if (shard >= SHARDS_MAX || !s->is_paged[shard])
        return 0;
    /* A write would have turned a plain body or a large inline value into pages. */
    if (size > 0)
        return key.p[2] == TABLE_BODY || (key.p[2] == TABLE_DATA && size >= VALUE_HEAD + BODY_MIN);
    if (!s->is_served[shard])
        return 0;
    int err = s->bodies && s->shard == shard ? 0 : search_shard(s, shard);
    g_autoptr(GBytes) body = g_bytes_new_static(key.p, key.n);
    return err < 0 ? err : g_hash_table_contains(s->bodies, body);
}

void same_values_finish(struct same_values *s)
{
    if (s->bodies)
        g_hash_table_unref(TAKE(s->bodies));
}
