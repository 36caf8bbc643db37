/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/values.h"

#include "mr/table/fields.h"
#include "mr/task/builtin/big_decimal.h"
#include "mr/task/builtin/cell.h"
#include "mr/task/builtin/iso_time.h"

struct value_reader value_reader_of(const struct spec *s)
{
    /* What earlier releases have skipped stays skipped. */
    bool skips = s->skip_bad && s->reduce.builtin != BUILTIN_AGGREGATES && !s->has_distinct;
    return (struct value_reader){
        .aggregates = s->aggregates,
        .n_aggregates = s->n_aggregates,
        .sep = (char)(spec_has_flat_keys(s) ? CSV_FLAT : s->sep),
        .comma = s->table.point == ',' && s->map.builtin != BUILTIN_NONE,
        .times = !skips,
        .strict = skips && !s->select.n && !s->table.header,
        .of_command = s->map.builtin == BUILTIN_NONE,
        .may_be_name = table_may_have_header(&s->table),
    };
}

void value_reader_finish(struct value_reader *v)
{
    enc_finish(&v->fields);
    enc_finish(&v->partial);
}

struct values values_split(struct value_reader *v, const struct record *r)
{
    unsigned n = 0;
    v->fields.n = 0;
    for (struct record rest = *r; rest.has_value; n++) {
        rest = v->strict ? (struct record){.key = r->value}
                         : record_of_line(rest.value.p, rest.value.n, v->sep);
        *(struct bytes *)(void *)enc_room(&v->fields, sizeof rest.key) = rest.key;
    }
    return (struct values){(void *)v->fields.p, n};
}

static enum aggregate_kind kind_of(const struct spec_aggregate *a)
{
    static const enum aggregate_kind kinds[] = {[BUILTIN_COUNT] = AGGREGATE_SUM,
                                                [BUILTIN_SUM] = AGGREGATE_SUM,
                                                [BUILTIN_MIN] = AGGREGATE_MIN,
                                                [BUILTIN_MAX] = AGGREGATE_MAX,
                                                [BUILTIN_AVG] = AGGREGATE_AVG};
    return kinds[a->kind];
}

/* --- errors ----------------------------------------------------------------------------------- */

static const char *remedy_for(const struct value_reader *v, const struct spec_aggregate *a,
                              struct bytes value)
{
    struct iso_time ignored;
    bool sums = aggregate_sums(kind_of(a));
    if (iso_time_read(field_trim(value), &ignored))
        return sums ? "only @min and @max take dates and times"
                    : "with skip-bad, name the column of dates or times, as in @max 2";
    g_autofree char *text = excerpt(value);
    if (!sums && g_regex_match_simple("^ *\\d+([-/:]\\w|\\.\\d\\d?\\.\\d)", text, 0, 0))
        return "nor a valid date or time like 2026-09-01 12:30:00: convert it with a command, or "
               "list it in null";
    if (v->of_command && value.n && memchr(value.p, ',', value.n))
        return "make the map write a decimal point, and no thousands separators";
    return number_remedy(value, v->comma ? ',' : '.', v->may_be_name);
}

static int bad_value(const struct value_reader *v, const struct spec_aggregate *a, struct bytes key,
                     struct bytes value, int rc, struct errmsg *msg)
{
    g_autofree char *k = excerpt(key);
    g_autofree char *text = excerpt(value);
    g_autofree char *fault = rc == -ERR_TOO_BIG
                                 ? g_strdup_printf("has more than %d digits", BIG_DECIMAL_DIGITS)
                                 : g_strdup_printf("is not a number (%s)", remedy_for(v, a, value));
    return errmsg_set(msg, -ERR_CONFIG, "%s%s%s: the value \"%s\" of key \"%s\" %s",
                      spec_aggregate_name(a->kind), a->column.text ? " " : "",
                      a->column.text ? a->column.text : "", text, k, fault);
}

static int no_value(const struct spec_aggregate *a, struct bytes key, struct errmsg *msg)
{
    g_autofree char *k = excerpt(key);
    return errmsg_set(msg, -ERR_CONFIG, "%s: key \"%s\" has no %s%s (check sep)",
                      spec_aggregate_name(a->kind), k, a->column.text ? "column " : "value",
                      a->column.text ? a->column.text : "");
}

/* --- reading ---------------------------------------------------------------------------------- */

static int put_number(struct value_reader *v, struct cell c, struct bytes text)
{
    g_autofree char *big = NULL;
    g_autofree char *copy = NULL;
    if (v->comma && text.n) { /* a point would group thousands, or be a mistake */
        if (memchr(text.p, '.', text.n))
            return -ERR_INVALID;
        copy = g_strndup((const char *)text.p, text.n);
        text.p = (const uint8_t *)g_strdelimit(copy, ",", '.');
    }
    if (decimal_read(text, &c.a.value) < 0) {
        int rc = big_decimal_read(text, &big);
        if (rc < 0)
            return rc;
        if (v->strict && !g_ascii_isdigit(big[*big == '-']))
            return -ERR_INVALID;
        c.type = CELL_BIG;
        c.text = bytes_str(big);
    }
    cell_put(&v->partial, &c, false);
    return 0;
}

/* For a field that is not a plain number. */
static int put_field(struct value_reader *v, const struct spec_aggregate *a, struct bytes text)
{
    struct cell c = {.a = {.n = 1, .kind = kind_of(a)}};
    struct iso_time time;
    text = v->strict ? text : field_trim(text);
    if (!text.n && !v->strict) {
        c.type = CELL_EMPTY;
        c.a.n = 0;
        v->empty += !a->repeats;
    } else if (v->times && !aggregate_sums(c.a.kind) && iso_time_read(text, &time)) {
        c.type = time.has_date ? CELL_DATE : CELL_TIME;
        c.a.value.digits = time.attoseconds;
        c.text = text;
    } else {
        return put_number(v, c, text);
    }
    cell_put(&v->partial, &c, false);
    return 0;
}

int values_read(struct value_reader *v, struct bytes key, struct values values, struct bytes *ret,
                struct errmsg *msg)
{
    const struct spec_aggregate *a = v->aggregates, *last = a + v->n_aggregates;
    const struct bytes *parsed = NULL; /* the field that `number` is of */
    struct decimal number = {0};
    for (v->partial.n = 0; a < last; a++) {
        if (spec_counts_rows(a)) {
            cell_put_number(&v->partial, AGGREGATE_SUM, &(struct decimal){.digits = 1});
            continue;
        }
        if (a->value >= values.n)
            return no_value(a, key, msg);
        const struct bytes *field = values.fields + a->value;
        for (unsigned n = spec_aggregate_width(a, values.n); n; n--, field++) {
            int rc = 0;
            if (a->kind == BUILTIN_COUNT || a->kind == BUILTIN_DISTINCT) {
                v->empty += !field->n && !a->repeats;
                if (a->kind == BUILTIN_COUNT)
                    cell_put_number(&v->partial, AGGREGATE_SUM, &(struct decimal){field->n > 0, 0});
            } else if (field == parsed || (!v->comma && decimal_read(*field, &number) == 0)) {
                parsed = field;
                cell_put_number(&v->partial, kind_of(a), &number);
            } else if ((rc = put_field(v, a, *field)) < 0) {
                return bad_value(v, a, key, *field, rc, msg);
            }
        }
    }
    *ret = aggregate_shorten(enc_view(&v->partial));
    return 0;
}
