/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/distinct.h"

#include "mr/task/builtin/cell.h"

#define ESCAPE      1 /* followed by 1 for a NUL, and by 2 for itself */
#define COLUMN_SIZE 2

/* --- map -------------------------------------------------------------------------------------- */

void distinct_writer_finish(struct distinct_writer *w)
{
    enc_finish(&w->key);
}

static void put_escaped(struct enc *e, struct bytes b)
{
    uint8_t *to = enc_room(e, 2 * b.n + 1);
    for (size_t i = 0; i < b.n; i++) {
        if (b.p[i] <= ESCAPE)
            *to++ = ESCAPE;
        *to++ = (uint8_t)(b.p[i] + (b.p[i] <= ESCAPE));
    }
    *to++ = '\0';
    e->n = (size_t)(to - e->p);
}

static int collect_key(struct distinct_writer *w, struct collector *c, size_t group,
                       struct bytes partial, struct errmsg *msg)
{
    const struct record r = {enc_view(&w->key), partial, partial.n > 0};
    return w->combine ? collect_partial(c, r.key, partial, msg)
                      : collect_hashed(c, &r, mr_hash(r.key.p, group - 1), msg);
}

static int collect_field(struct distinct_writer *w, struct collector *c, size_t group,
                         unsigned column, struct bytes field, struct errmsg *msg)
{
    if (column >= COLUMNS_MAX || group + field.n > RECORD_MAX)
        return errmsg_set(msg, -ERR_TOO_BIG, "@distinct: a record is too long");
    w->key.n = group;
    put_be16(enc_room(&w->key, COLUMN_SIZE), (uint16_t)column);
    enc_raw(&w->key, field.p, field.n);
    return collect_key(w, c, group, BYTES_NONE, msg);
}

int distinct_collect(struct distinct_writer *w, struct collector *c, struct bytes group,
                     struct values values, struct bytes others, struct errmsg *msg)
{
    const struct value_reader *v = collector_values(c);
    w->key.n = 0;
    put_escaped(&w->key, group);
    size_t start = w->key.n;
    if (w->only_keys)
        return collect_key(w, c, start, BYTES_NONE, msg);
    int rc = others.n ? collect_key(w, c, start, others, msg) : 0;
    for (unsigned i = 0, column = 0; i < v->n_aggregates; i++) {
        const struct spec_aggregate *a = &v->aggregates[i];
        unsigned width = spec_aggregate_width(a, values.n);
        for (unsigned k = 0; k < width && a->kind == BUILTIN_DISTINCT && rc == 0; k++)
            rc = collect_field(w, c, start, column + k, values.fields[a->value + k], msg);
        column += width;
    }
    return rc;
}

/* --- reduce ----------------------------------------------------------------------------------- */

void distinct_reader_finish(struct distinct_reader *d)
{
    enc_finish(&d->escaped);
    enc_finish(&d->group);
    enc_finish(&d->others);
    enc_finish(&d->result);
}

static void begin_group(struct distinct_reader *d)
{
    struct bytes key = d->next.key;
    size_t n = key.n ? strnlen((const char *)key.p, key.n) : 0;
    d->escaped.n = d->group.n = d->others.n = d->result.n = 0;
    enc_raw(&d->escaped, key.p, n);
    enc_u8(&d->escaped, '\0');
    for (const uint8_t *p = d->escaped.p; *p; p++)
        enc_u8(&d->group, *p == ESCAPE && p[1] ? (uint8_t)(*++p - 1) : *p);
}

/* 1 if the next record is of the same group, 0 if not, or an error. */
static int advance(struct distinct_reader *d, struct merge *m)
{
    int rc = merge_next_sum(m, NULL, NULL, &d->next);
    d->records++;
    d->pending = rc > 0;
    return rc > 0 ? bytes_has_prefix(d->next.key, enc_view(&d->escaped)) : rc;
}

static bool is_in_column(const struct distinct_reader *d, unsigned column)
{
    return d->next.key.n >= d->escaped.n + COLUMN_SIZE &&
           get_be16(d->next.key.p + d->escaped.n) == column;
}

int distinct_next(struct distinct_reader *d, struct merge *m, struct record *ret)
{
    int rc = d->pending ? 1 : merge_next_sum(m, NULL, NULL, &d->next);
    if (rc <= 0)
        return rc;
    begin_group(d);
    if (d->next.key.n == d->escaped.n) {
        enc_raw(&d->others, d->next.value.p, d->next.value.n);
        rc = advance(d, m);
    }
    struct bytes others = enc_view(&d->others);
    for (unsigned column = 0; rc > 0 || (rc == 0 && others.n); column++) {
        struct cell c = {.a = aggregate_of(0)};
        if (!(rc > 0 && is_in_column(d, column)) && cell_take(&others, &c) < 0)
            return -ERR_CORRUPT;
        for (; rc > 0 && is_in_column(d, column); rc = advance(d, m))
            c.a.value.digits += d->next.key.n > d->escaped.n + COLUMN_SIZE;
        cell_put(&d->result, &c, false);
    }
    if (rc < 0)
        return rc;
    *ret = (struct record){enc_view(&d->group), enc_view(&d->result), true};
    return 1;
}
