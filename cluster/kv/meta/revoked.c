/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/revoked.h"

#include <string.h>
#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"

#define VALUE_HEAD_LEN 8 /* index; the name follows */

void revoked_init(struct revoked *r)
{
    r->keys = g_array_new(false, false, sizeof(uint64_t));
}

void revoked_finish(struct revoked *r)
{
    if (r->keys)
        g_array_free(r->keys, true);
    *r = (struct revoked){0};
}

static uint64_t at(const struct revoked *r, unsigned i)
{
    return g_array_index(r->keys, uint64_t, i);
}

static unsigned lower_bound(const struct revoked *r, uint64_t key)
{
    return LOWER_BOUND(i, r->keys->len, at(r, i) < key);
}

bool revoked_has(const struct revoked *r, uint64_t key)
{
    unsigned i = lower_bound(r, key);
    return i < r->keys->len && at(r, i) == key;
}

int revoked_judge(const struct revoked *r, uint64_t key)
{
    if (key == 0)
        return -ERR_INVALID;
    if (revoked_has(r, key))
        return 0;
    return r->keys->len < REVOKED_MAX ? 1 : -ERR_TOO_BIG;
}

void revoked_add(struct revoked *r, uint64_t key, uint64_t index)
{
    g_array_insert_val(r->keys, lower_bound(r, key), key);
    r->index = MAX(r->index, index);
}

struct bytes revoked_value(struct arena *a, uint64_t index, struct bytes name)
{
    uint8_t *p = arena_alloc(a, VALUE_HEAD_LEN + name.n);
    put_le64(p, index);
    if (name.n > 0)
        memcpy(p + VALUE_HEAD_LEN, name.p, name.n);
    return bytes_of(p, VALUE_HEAD_LEN + name.n);
}

static int load_one(void *revoked, struct bytes row, struct bytes value)
{
    uint64_t key;
    int err = layout_id64(row, &key);
    if (err == 0 && (value.n < VALUE_HEAD_LEN || revoked_judge(revoked, key) != 1))
        err = -ERR_CORRUPT;
    if (err == 0)
        revoked_add(revoked, key, get_le64(value.p));
    return err;
}

int revoked_load(struct revoked *r, struct store *store, struct arena *a)
{
    return load_table(store, a, TABLE_REVOKED, load_one, r);
}
