/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/join_table.h"

#include "mr/base/columns.h"
#include "mr/base/hash.h"

#define ROW_HEAD 12

struct join_slot {
    uint32_t tag; /* the upper half of the hash */
    join_row row; /* the offset of its key, so never 0 */
};

void join_table_finish(struct join_table *t)
{
    enc_finish(&t->rows);
    g_free(t->slots);
    *t = (struct join_table){0};
}

bool join_table_add(struct join_table *t, struct bytes key, struct bytes text, size_t limit)
{
    size_t index = (t->n_rows + 1) * (4 * sizeof *t->slots + sizeof(join_row)); /* at most */
    ASSERT(!t->slots);
    if (t->rows.n + ROW_HEAD + key.n + text.n + index > MIN(limit, UINT32_MAX))
        return false;
    enc_u32(&t->rows, 0);
    enc_u32(&t->rows, (uint32_t)key.n);
    enc_u32(&t->rows, (uint32_t)text.n);
    enc_raw(&t->rows, key.p, key.n);
    enc_raw(&t->rows, text.p, text.n);
    t->n_rows++;
    return true;
}

static struct bytes key_of(const struct join_table *t, join_row row)
{
    return bytes_of(t->rows.p + row, get_le32(t->rows.p + row - 8));
}

static struct bytes text_of(const struct join_table *t, join_row row)
{
    return bytes_of(t->rows.p + row + key_of(t, row).n, get_le32(t->rows.p + row - 4));
}

/* The key's slot, or the free one where it belongs. */
static struct join_slot *find_slot(const struct join_table *t, struct bytes key, uint64_t hash)
{
    struct join_slot *s;
    for (size_t at = hash; (s = &t->slots[at & t->mask])->row; at++)
        if (s->tag == (uint32_t)(hash >> 32) && bytes_eq(key_of(t, s->row), key))
            break;
    return s;
}

/* Rows are inserted backwards, each before the others of its key. */
static void build_index(struct join_table *t)
{
    g_autofree join_row *rows = g_new(join_row, t->n_rows + 1);
    t->mask = ((size_t)1 << g_bit_storage(2 * t->n_rows)) - 1;
    t->slots = g_new0(struct join_slot, t->mask + 1);
    for (size_t i = 0, at = ROW_HEAD; i < t->n_rows; i++) {
        rows[i] = (join_row)at;
        at += key_of(t, rows[i]).n + text_of(t, rows[i]).n + ROW_HEAD;
    }
    for (size_t i = t->n_rows; i--;) {
        struct bytes key = key_of(t, rows[i]);
        uint64_t hash = mr_hash(key.p, key.n);
        struct join_slot *s = find_slot(t, key, hash);
        put_le32(t->rows.p + rows[i] - ROW_HEAD, s->row);
        *s = (struct join_slot){(uint32_t)(hash >> 32), rows[i]};
    }
}

void join_table_find(struct join_table *t, const struct bytes *keys, size_t n, join_row *ret)
{
    uint64_t hashes[ROWS_MAX];
    ASSERT(n <= ROWS_MAX);
    if (!t->slots)
        build_index(t);
    for (size_t i = 0; i < n; i++) {
        hashes[i] = mr_hash(keys[i].p, keys[i].n);
        __builtin_prefetch(&t->slots[hashes[i] & t->mask]);
    }
    for (size_t i = 0; i < n; i++) {
        join_row likely = t->slots[hashes[i] & t->mask].row;
        if (likely)
            __builtin_prefetch(t->rows.p + likely);
    }
    for (size_t i = 0; i < n; i++)
        ret[i] = find_slot(t, keys[i], hashes[i])->row;
}

struct bytes join_table_next(const struct join_table *t, join_row *row)
{
    struct bytes text = text_of(t, *row);
    *row = get_le32(t->rows.p + *row - ROW_HEAD);
    return text;
}
