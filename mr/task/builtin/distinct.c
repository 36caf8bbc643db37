/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/distinct.h"

#include "mr/base/columns.h"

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
                       struct errmsg *msg)
{
    const struct record r = {.key = enc_view(&w->key)};
    return w->combine ? collect_record(c, &r, msg)
                      : collect_hashed(c, &r, mr_hash(r.key.p, group - 1), msg);
}

int distinct_collect(struct distinct_writer *w, struct collector *c, struct bytes group,
                     const struct record *r, struct errmsg *msg)
{
    struct record rest = *r;
    int rc = 0;
    if (!r->has_value) {
        g_autofree char *key = excerpt(r->key);
        return errmsg_set(msg, -ERR_CONFIG, "@distinct: key \"%s\" has no value (check sep)", key);
    }
    w->key.n = 0;
    put_escaped(&w->key, group);
    size_t start = w->key.n;
    if (w->only_keys)
        return collect_key(w, c, start, msg);
    for (unsigned column = 0; rest.has_value && rc == 0; column++) {
        rest = record_of_line(rest.value.p, rest.value.n, w->sep);
        if (column == COLUMNS_MAX || start + rest.key.n > RECORD_MAX)
            return errmsg_set(msg, -ERR_TOO_BIG, "@distinct: a record is too long");
        w->empty += !rest.key.n;
        w->key.n = start;
        enc_u8(&w->key, (uint8_t)(column >> 8));
        enc_u8(&w->key, (uint8_t)column);
        enc_raw(&w->key, rest.key.p, rest.key.n);
        rc = collect_key(w, c, start, msg);
    }
    return rc;
}

/* --- reduce ----------------------------------------------------------------------------------- */

void distinct_reader_finish(struct distinct_reader *d)
{
    enc_finish(&d->escaped);
    enc_finish(&d->group);
    enc_finish(&d->counts);
}

static void begin_group(struct distinct_reader *d)
{
    struct bytes key = d->next.key;
    size_t n = key.n ? strnlen((const char *)key.p, key.n) : 0;
    d->escaped.n = d->group.n = d->counts.n = 0;
    enc_raw(&d->escaped, key.p, n);
    enc_u8(&d->escaped, '\0');
    for (const uint8_t *p = d->escaped.p; *p; p++)
        enc_u8(&d->group, *p == ESCAPE && p[1] ? (uint8_t)(*++p - 1) : *p);
}

static void put_count(struct distinct_reader *d, int64_t n)
{
    uint8_t buf[AGGREGATE_BYTES];
    const struct aggregate count = aggregate_of(n);
    struct bytes b = aggregate_encode_full(&count, buf);
    enc_raw(&d->counts, b.p, b.n);
}

int distinct_next(struct distinct_reader *d, struct merge *m, struct record *ret)
{
    int rc = d->pending ? 1 : merge_next_unique(m, &d->next);
    if (rc <= 0)
        return rc;
    begin_group(d);
    unsigned column = 0;
    int64_t n = 0;
    do {
        if (d->next.key.n < d->escaped.n + COLUMN_SIZE)
            return -ERR_CORRUPT;
        const uint8_t *p = d->next.key.p + d->escaped.n;
        for (; column < (unsigned)(p[0] << 8 | p[1]); column++, n = 0)
            put_count(d, n);
        n += d->next.key.n > d->escaped.n + COLUMN_SIZE;
        d->records++;
        rc = merge_next_unique(m, &d->next);
    } while (rc > 0 && bytes_has_prefix(d->next.key, enc_view(&d->escaped)));
    if (rc < 0)
        return rc;
    d->pending = rc > 0;
    put_count(d, n);
    *ret = (struct record){enc_view(&d->group), enc_view(&d->counts), true};
    return 1;
}
