/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/value.h"

#include "cluster/base/err.h"

#define OLD_HEAD 12 /* died and n */

int value_decode(struct bytes stored, struct value *ret)
{
    if (stored.n < VALUE_HEAD || stored.p[0] > VALUE_APART)
        return -ERR_CORRUPT;
    const struct value v = {
        .version = get_le64(stored.p + 1),
        .apart = stored.p[0] == VALUE_APART,
        .data = bytes_of(stored.p + VALUE_HEAD, stored.n - VALUE_HEAD),
    };
    if (v.apart && (v.data.n != REFERENCE_SIZE || value_size(&v) > VALUE_MAX))
        return -ERR_CORRUPT;
    *ret = v;
    return 0;
}

void value_encode(uint8_t *p, const struct value *v)
{
    p[0] = v->apart ? VALUE_APART : VALUE_INLINE;
    put_le64(p + 1, v->version);
    if (v->data.n)
        memcpy(p + VALUE_HEAD, v->data.p, v->data.n);
}

struct value value_apart(struct arena *a, uint64_t version, size_t size, struct bytes name)
{
    uint8_t *p = arena_alloc(a, REFERENCE_SIZE);

    put_le32(p, (uint32_t)size);
    memcpy(p + 4, name.p, BODY_NAME);
    return (struct value){version, true, bytes_of(p, REFERENCE_SIZE)};
}

struct store_part value_part(const struct value *v, uint64_t off, uint64_t len)
{
    const size_t size = value_size(v);

    off = MIN(off, size);
    return (struct store_part){(uint32_t)off, (uint32_t)MIN(len, size - off)};
}

int value_check_body(size_t size, int err, const struct bytes *body)
{
    return err == -ERR_NOT_FOUND || (err == 0 && body->n != size) ? -ERR_CORRUPT : err;
}

int old_value_next(struct bytes *row, struct old_value *ret)
{
    struct value v;

    if (row->n == 0)
        return 0;
    if (row->n < OLD_HEAD || get_le32(row->p + 8) > row->n - OLD_HEAD)
        return -ERR_CORRUPT;
    size_t n = get_le32(row->p + 8);
    if (value_decode(bytes_of(row->p + OLD_HEAD, n), &v) < 0)
        return -ERR_CORRUPT;
    *ret = (struct old_value){v, get_le64(row->p), bytes_of(row->p, OLD_HEAD + n)};
    *row = bytes_of(row->p + OLD_HEAD + n, row->n - OLD_HEAD - n);
    return 1;
}

struct bytes old_value_encode(struct arena *a, const struct value *v, uint64_t died)
{
    size_t n = VALUE_HEAD + v->data.n;
    uint8_t *p = arena_alloc(a, OLD_HEAD + n);

    put_le64(p, died);
    put_le32(p + 8, (uint32_t)n);
    value_encode(p + OLD_HEAD, v);
    return bytes_of(p, OLD_HEAD + n);
}

uint64_t old_value_bytes(const struct value *v)
{
    return OLD_HEAD + VALUE_HEAD + value_size(v);
}
