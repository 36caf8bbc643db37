/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/cell.h"

#include "mr/task/builtin/big_decimal.h"

void cell_put(struct enc *e, const struct cell *c, bool only)
{
    if (c->type == CELL_NUMBER || c->type == CELL_EMPTY) {
        uint8_t *p = enc_room(e, AGGREGATE_BYTES);
        bool empty = c->type == CELL_EMPTY;
        size_t n =
            (only && !empty ? aggregate_encode(&c->a, p) : aggregate_encode_full(&c->a, p)).n;
        if (empty)
            p[1] = CELL_EMPTY;
        e->n -= AGGREGATE_BYTES - n;
        return;
    }
    enc_u8(e, (uint8_t)c->a.kind);
    enc_u8(e, (uint8_t)c->type);
    if (c->type == CELL_BIG) {
        enc_u64(e, c->a.n);
    } else {
        enc_u64(e, (uint64_t)c->a.value.digits);
        enc_u64(e, (uint64_t)(c->a.value.digits >> 64));
    }
    enc_bytes(e, c->text);
}

static int take_text(struct bytes *p, struct cell *ret)
{
    struct cell c = {.a = {.n = 1, .kind = p->p[0]}, .type = p->p[1]};
    struct dec d = dec_of(bytes_of(p->p + 2, p->n - 2));
    uint64_t first = dec_u64(&d);
    if (c.type == CELL_BIG)
        c.a.n = first;
    else
        c.a.value.digits = (__int128)((unsigned __int128)dec_u64(&d) << 64 | first);
    c.text = dec_bytes(&d);
    if (!dec_ok(&d) || !c.a.n || !c.text.n ||
        (c.type == CELL_BIG ? !big_decimal_is_canonical(c.text) : aggregate_sums(c.a.kind)))
        return -ERR_CORRUPT;
    *p = bytes_of(c.text.p + c.text.n, d.n);
    *ret = c;
    return 0;
}

int cell_take(struct bytes *p, struct cell *ret)
{
    size_t n = p->n;
    if (n != AGGREGATE_INTEGER_BYTES) {
        if (n < 2 || p->p[0] > AGGREGATE_AVG)
            return -ERR_CORRUPT;
        if (p->p[1] >= CELL_CONFLICT && p->p[1] != CELL_EMPTY)
            return take_text(p, ret);
        n = aggregate_full_size(p->p[0]);
    }
    if (n > p->n)
        return -ERR_CORRUPT;
    bool empty = n != AGGREGATE_INTEGER_BYTES && p->p[1] == CELL_EMPTY;
    if (empty)
        ret->a = (struct aggregate){.kind = p->p[0]};
    else if (aggregate_decode(&(struct record){.value = {p->p, n}}, &ret->a) < 0)
        return -ERR_CORRUPT;
    ret->type = empty ? CELL_EMPTY : CELL_NUMBER;
    ret->text = BYTES_NONE;
    *p = bytes_of(p->p + n, p->n - n);
    return 0;
}
