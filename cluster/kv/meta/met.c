/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/met.h"

#include "cluster/base/identity.h"
#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"
#include "cluster/kv/meta/nodes.h"

#define VALUE_LEN 16 /* index, incarnation */

void met_init(struct met *s)
{
    s->all = g_array_new(false, false, sizeof(struct kv_met));
}

void met_finish(struct met *s)
{
    if (s->all)
        g_array_free(s->all, true);
    *s = (struct met){0};
}

const struct kv_met *met_find(const struct met *s, uint32_t id)
{
    return SORTED_FIND(s->all, struct kv_met, id, id);
}

static bool well_formed(uint32_t id, uint64_t incarnation)
{
    return id > 0 && id <= NODE_ID_MAX && incarnation > 0;
}

int met_judge(const struct met *s, uint32_t id, uint64_t incarnation)
{
    const struct kv_met *known = met_find(s, id);

    if (!well_formed(id, incarnation))
        return -ERR_INVALID;
    if (known)
        return known->incarnation == incarnation ? 0 : -ERR_EXISTS;
    return s->all->len < NODES_EVER_MAX ? 1 : -ERR_TOO_BIG;
}

void met_set(struct met *s, const struct kv_met *m)
{
    ASSERT(!met_find(s, m->id));
    g_array_insert_val(s->all, SORTED_PLACE(s->all, struct kv_met, id, m->id), *m);
    s->index = MAX(s->index, m->index);
}

struct bytes met_value(struct arena *a, const struct kv_met *m)
{
    uint8_t *p = arena_alloc(a, VALUE_LEN);

    put_le64(p, m->index);
    put_le64(p + 8, m->incarnation);
    return bytes_of(p, VALUE_LEN);
}

static int load_one(void *arg, struct bytes key, struct bytes value)
{
    struct met *s = arg;
    struct kv_met m;
    int err = layout_id32(key, &m.id);

    if (err || value.n != VALUE_LEN)
        return -ERR_CORRUPT;
    m.index = get_le64(value.p);
    m.incarnation = get_le64(value.p + 8);
    if (!well_formed(m.id, m.incarnation))
        return -ERR_CORRUPT;
    met_set(s, &m);
    return 0;
}

int met_load(struct met *s, struct store *store, struct arena *a)
{
    return load_table(store, a, TABLE_MET, load_one, s);
}
