/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/archive_toc.h"

#define TOC_VERSION       1u
#define TOC_VERSION_SIDES 2u
#define ITEM_HEAD_BYTES   8
#define SIDE_BYTES        36u

static void put_span(struct enc *e, uint32_t gid, const struct log_span *s)
{
    enc_u32(e, gid);
    enc_u64(e, s->first);
    enc_u64(e, s->last);
    enc_u64(e, s->term);
    enc_u64(e, s->prev_term);
    enc_u64(e, s->offset);
    enc_u64(e, s->bytes);
}

static bool get_span(struct dec *d, uint32_t *ret_gid, struct log_span *ret)
{
    *ret_gid = dec_u32(d);
    ret->first = dec_u64(d);
    ret->last = dec_u64(d);
    ret->term = dec_u64(d);
    ret->prev_term = dec_u64(d);
    ret->offset = dec_u64(d);
    ret->bytes = dec_u64(d);
    return !d->bad && ret->first > 0 && ret->first <= ret->last && ret->last < UINT64_MAX;
}

static void put_sides(struct enc *e, const GArray *sides)
{
    enc_u32(e, sides->len);
    for (guint i = 0; i < sides->len; i++) {
        const struct segment_side *s = &g_array_index(sides, struct segment_side, i);
        enc_u64(e, s->file);
        enc_u32(e, s->gid);
        enc_u64(e, s->first);
        enc_u64(e, s->last);
        enc_u64(e, s->bytes);
    }
}

void toc_put(struct enc *e, const struct toc_item *item, const GArray *sides,
             const struct log_index *x)
{
    const bool has_sides = sides && sides->len > 0;
    const size_t head = e->n, body = head + ITEM_HEAD_BYTES;
    enc_room(e, ITEM_HEAD_BYTES);
    enc_u32(e, has_sides ? TOC_VERSION_SIDES : TOC_VERSION);
    enc_u64(e, item->seq);
    enc_u64(e, item->size);
    enc_u64(e, item->first_number);
    enc_u64(e, item->next_seq);
    enc_u64(e, item->next_number);
    if (has_sides)
        put_sides(e, sides);
    for (size_t i = 0; i < x->n_groups; i++) {
        size_t n;
        const struct log_span *spans = log_group_in_segment(&x->groups[i], item->seq, &n);
        for (size_t k = 0; k < n; k++)
            put_span(e, x->groups[i].gid, &spans[k]);
    }
    put_le32(e->p + head, (uint32_t)(e->n - body));
    put_le32(e->p + head + 4, crc32c(0, e->p + body, e->n - body));
}

bool toc_next(struct bytes *rest, struct toc_item *ret)
{
    struct dec file = dec_of(*rest);
    const uint32_t length = dec_u32(&file), crc = dec_u32(&file);
    const struct bytes body = dec_raw(&file, length);
    if (body.n == 0 || crc32c(0, body.p, body.n) != crc)
        return false;
    struct dec d = dec_of(body);
    struct toc_item item;
    const uint32_t version = dec_u32(&d);
    item.seq = dec_u64(&d);
    item.size = dec_u64(&d);
    item.first_number = dec_u64(&d);
    item.next_seq = dec_u64(&d);
    item.next_number = dec_u64(&d);
    const uint32_t n_sides = version == TOC_VERSION_SIDES ? dec_u32(&d) : 0;
    if (n_sides > d.n / SIDE_BYTES)
        return false;
    item.sides = dec_raw(&d, (size_t)n_sides * SIDE_BYTES);
    item.spans = bytes_of(d.p, d.n);
    bool valid = !d.bad && (version == TOC_VERSION || n_sides > 0) && item.seq < item.next_seq;
    while (valid && d.n > 0) {
        uint32_t gid;
        struct log_span span;
        valid = get_span(&d, &gid, &span);
    }
    if (!valid)
        return false;
    *rest = bytes_of(file.p, file.n);
    *ret = item;
    return true;
}

void toc_add_spans(const struct toc_item *item, struct log_index *x)
{
    struct dec d = dec_of(item->spans);
    struct log_span span = {.seq = item->seq};
    uint32_t gid;
    while (d.n > 0 && get_span(&d, &gid, &span))
        log_index_add_span(x, gid, &span);
}

void toc_add_sides(const struct toc_item *item, struct segment *s)
{
    for (struct dec d = dec_of(item->sides); d.n > 0;) {
        struct segment_side side = {.file = dec_u64(&d)};
        side.gid = dec_u32(&d);
        side.first = dec_u64(&d);
        side.last = dec_u64(&d);
        side.bytes = dec_u64(&d);
        segment_add_side(s, &side);
    }
}
