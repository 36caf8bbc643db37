/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/values.h"

#include "mr/table/fields.h"
#include "mr/task/builtin/big_decimal.h"
#include "mr/task/builtin/cell.h"
#include "mr/base/iso_time.h"
#include "mr/task/builtin/small_decimal.h"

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
    enc_finish(&v->numbers);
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
    if (v->of_command &&
        g_regex_match_simple("(?i)^ *(n/?a|null|none|nil|nan|\\\\+N) *$", text, 0, 0))
        return "make the map write an empty field for it, as duckdb -nullvalue '' does";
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

/* --- many rows at once ------------------------------------------------------------------------ */

/* These go column by column, so that each loop is short and its branches are predictable. */

size_t values_size(const struct value_reader *v, unsigned values)
{
    size_t n = 0;
    for (const struct spec_aggregate *a = v->aggregates; a < v->aggregates + v->n_aggregates; a++)
        n += spec_aggregate_width(a, values) * aggregate_full_size(kind_of(a));
    return n;
}

static void read_numbers(const struct rows *rows, unsigned value, uint8_t **partials,
                         struct small_decimal *ret)
{
    const struct bytes *fields = rows->fields + rows->keys + value;
    for (size_t i = 0, n = rows->n, width = rows->width; i < n; i++)
        if (partials[i] && !small_decimal_read(fields[i * width], &ret[i]))
            partials[i] = NULL;
}

static void exclude_empty(const struct rows *rows, unsigned value, uint8_t **partials)
{
    for (size_t i = 0; i < rows->n; i++)
        if (!rows->fields[i * rows->width + rows->keys + value].n)
            partials[i] = NULL;
}

static void exclude_large(uint8_t **partials, size_t n, size_t at)
{
    for (size_t i = 0; i < n; i++)
        if (partials[i] && !small_decimal_is_in(partials[i] + at))
            partials[i] = NULL;
}

/* Inlined, so that there is a loop for each kind. */
static inline __attribute__((always_inline)) void add_numbers(uint8_t *const *partials, size_t n,
                                                              size_t at, enum aggregate_kind kind,
                                                              const struct small_decimal *numbers)
{
    for (size_t i = 0; i < n; i++)
        if (partials[i])
            small_decimal_add_to(partials[i] + at, kind,
                                 numbers ? numbers[i] : (struct small_decimal){1, 0}, 1);
}

static void add_column(uint8_t *const *partials, size_t n, size_t at, enum builtin kind,
                       const struct small_decimal *numbers)
{
    if (kind == BUILTIN_MIN)
        add_numbers(partials, n, at, AGGREGATE_MIN, numbers);
    else if (kind == BUILTIN_MAX)
        add_numbers(partials, n, at, AGGREGATE_MAX, numbers);
    else if (kind == BUILTIN_AVG)
        add_numbers(partials, n, at, AGGREGATE_AVG, numbers);
    else
        add_numbers(partials, n, at, AGGREGATE_SUM, kind == BUILTIN_SUM ? numbers : NULL);
}

/* A row goes into all cells or none, so all is checked before anything is added. */
static void prepare_rows(const struct value_reader *v, const struct rows *rows, uint8_t **partials,
                         struct small_decimal *numbers)
{
    const struct spec_aggregate *parsed = NULL;
    size_t at = 0;
    for (const struct spec_aggregate *a = v->aggregates; a < v->aggregates + v->n_aggregates; a++) {
        unsigned end = a->value + spec_aggregate_width(a, rows->width - rows->keys);
        for (unsigned k = a->value; k < end; k++, at += aggregate_full_size(kind_of(a))) {
            exclude_large(partials, rows->n, at);
            if (a->kind == BUILTIN_COUNT && a->column.text)
                exclude_empty(rows, k, partials);
            else if (a->kind != BUILTIN_COUNT && !(parsed && parsed->value == a->value))
                read_numbers(rows, k, partials, numbers + (size_t)k * rows->n);
        }
        parsed = a->kind == BUILTIN_COUNT ? parsed : a;
    }
}

void values_add_rows(struct value_reader *v, const struct rows *rows, uint8_t **partials)
{
    static_assert(ROWS_MAX < SMALL_ADDITIONS, "no sum of a batch overflows");
    const unsigned values = rows->width - rows->keys;
    size_t at = 0;
    ASSERT(!v->comma);
    v->numbers.n = 0;
    struct small_decimal *numbers =
        (void *)enc_room(&v->numbers, sizeof *numbers * values * rows->n);
    prepare_rows(v, rows, partials, numbers);
    for (const struct spec_aggregate *a = v->aggregates; a < v->aggregates + v->n_aggregates; a++) {
        unsigned end = a->value + spec_aggregate_width(a, values);
        for (unsigned k = a->value; k < end; k++, at += aggregate_full_size(kind_of(a)))
            add_column(partials, rows->n, at, a->kind, numbers + (size_t)k * rows->n);
    }
}
