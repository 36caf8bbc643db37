/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/meta/records.h"

#include <string.h>
#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"

#define VALUE_HEAD_LEN 8 /* index; the value follows */

static void record_clear(void *p)
{
    struct kv_record *record = p;
    g_free((void *)record->name.p);
    g_free((void *)record->value.p);
}

void records_init(struct records *r)
{
    r->all = g_array_new(false, false, sizeof(struct kv_record));
    g_array_set_clear_func(r->all, record_clear);
}

void records_finish(struct records *r)
{
    if (r->all)
        g_array_free(r->all, true);
    *r = (struct records){0};
}

static const struct kv_record *at(const struct records *r, unsigned i)
{
    return &g_array_index(r->all, struct kv_record, i);
}

static unsigned lower_bound(const struct records *r, struct bytes name)
{
    return LOWER_BOUND(i, r->all->len, bytes_cmp(at(r, i)->name, name) < 0);
}

const struct kv_record *records_find(const struct records *r, struct bytes name)
{
    unsigned i = lower_bound(r, name);
    return i < r->all->len && bytes_eq(at(r, i)->name, name) ? at(r, i) : NULL;
}

unsigned records_with_prefix(const struct records *r, struct bytes prefix,
                             const struct kv_record **ret_first)
{
    unsigned first = lower_bound(r, prefix), end = first;
    while (end < r->all->len && bytes_has_prefix(at(r, end)->name, prefix))
        end++;
    if (end > first)
        *ret_first = at(r, first);
    return end - first;
}

int records_judge(const struct records *r, const struct msg_record_set *m)
{
    if (m->name.n == 0 || m->name.n > RECORD_NAME_MAX || m->value.n > RECORD_VALUE_MAX)
        return -ERR_INVALID;
    const struct kv_record *old = records_find(r, m->name);
    if (old ? bytes_eq(old->value, m->value) : m->value.n == 0)
        return 0;
    if (m->expect != RECORD_ANY && m->expect != (old ? old->index : 0))
        return -ERR_FAILED;
    return old || r->all->len < RECORDS_MAX ? 1 : -ERR_TOO_BIG;
}

static struct bytes duplicate(struct bytes b)
{
    return bytes_of(g_memdup2(b.p, b.n), b.n);
}

void records_set(struct records *r, const struct kv_record *record)
{
    unsigned i = lower_bound(r, record->name);
    if (records_find(r, record->name))
        g_array_remove_index(r->all, i);
    if (record->value.n == 0)
        return;
    const struct kv_record copy = {
        .name = duplicate(record->name),
        .index = record->index,
        .value = duplicate(record->value),
    };
    g_array_insert_val(r->all, i, copy);
}

struct bytes record_value(struct arena *a, const struct kv_record *record)
{
    ASSERT(record->value.n > 0);
    uint8_t *p = arena_alloc(a, VALUE_HEAD_LEN + record->value.n);
    put_le64(p, record->index);
    memcpy(p + VALUE_HEAD_LEN, record->value.p, record->value.n);
    return bytes_of(p, VALUE_HEAD_LEN + record->value.n);
}

static int load_row(void *r, struct bytes key, struct bytes stored)
{
    const struct bytes name = bytes_of(key.p + 3, key.n - 3); /* after shard and table */
    if (stored.n <= VALUE_HEAD_LEN)
        return -ERR_CORRUPT;
    const struct kv_record record = {
        .name = name,
        .index = get_le64(stored.p),
        .value = bytes_of(stored.p + VALUE_HEAD_LEN, stored.n - VALUE_HEAD_LEN),
    };
    if (records_judge(r, &(struct msg_record_set){.name = name, .value = record.value}) != 1)
        return -ERR_CORRUPT;
    records_set(r, &record);
    return 0;
}

int records_load(struct records *r, struct store *store, struct arena *a)
{
    return load_table(store, a, TABLE_RECORD, load_row, r);
}
