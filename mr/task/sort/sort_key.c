/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/sort_key.h"

#include "cluster/base/codec.h"
#include "mr/base/hash.h"
#include "mr/task/sort/combine_command.h"

enum combine_op combine_op_of(const struct spec *s)
{
    enum builtin b = s->reduce.builtin;
    if (s->has_distinct)
        return COMBINE_KEYS;
    return b == BUILTIN_COUNT || b == BUILTIN_UNIQ ? COMBINE_COUNT : COMBINE_SUM;
}

void sort_key_init(struct sort_key_builder *a, const struct spec *s)
{
    *a = (struct sort_key_builder){.spec = s,
                                   .flat = g_byte_array_new(),
                                   .line = g_byte_array_new(),
                                   .distinct = {.combine = s->combine}};
}

void sort_key_finish(struct sort_key_builder *a)
{
    enc_finish(&a->key);
    if (a->flat)
        g_byte_array_unref(a->flat);
    if (a->line)
        g_byte_array_unref(a->line);
    distinct_writer_finish(&a->distinct);
    a->flat = a->line = NULL;
}

void sort_key_begin_file(struct sort_key_builder *a, const char *path)
{
    if (a->spec->reduce.builtin == BUILTIN_JOIN)
        a->side = join_side(a->spec, path);
}

static int too_long(struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_TOO_BIG, "sort: the keys of a line exceed %d MiB",
                      (int)(RECORD_MAX >> 20));
}

static int check_numbers(const struct spec *s, struct bytes fields, struct errmsg *msg)
{
    struct bytes text;
    if (s->sort.comma && order_finds_point(&s->sort, fields))
        return errmsg_set(msg, -ERR_CONFIG,
                          "sort: a number has a point, but decimal is comma (remove the points "
                          "between thousands, or correct decimal)");
    if (!s->sort.checked || !order_finds_text(&s->sort, fields, &text))
        return 0;
    g_autofree char *shown = excerpt(text);
    return errmsg_set(msg, -ERR_CONFIG, "sort: \"%s\" is not a number (%s)", shown,
                      number_remedy(text, s->table.point, table_may_have_header(&s->table)));
}

/* The key by which records are sorted and combined. The order is taken from `fields`. */
static inline struct bytes key_to_add_up(struct sort_key_builder *a, struct bytes key,
                                         struct bytes fields)
{
    if (!a->spec->own_sort)
        return key;
    a->key.n = 0;
    order_add(&a->spec->sort, fields, &a->key);
    enc_raw(&a->key, key.p, key.n);
    enc_u32(&a->key, (uint32_t)key.n);
    return enc_view(&a->key);
}

int sort_key_add_values(struct sort_key_builder *a, struct collector *c, struct bytes key,
                        struct values values, struct errmsg *msg)
{
    struct bytes partial;
    if ((a->spec->own_sort && check_numbers(a->spec, key, msg) < 0) ||
        values_read(collector_values(c), key, values, &partial, msg) < 0)
        return -ERR_CONFIG;
    key = key_to_add_up(a, key, key);
    if (key.n > RECORD_MAX)
        return too_long(msg);
    if (a->spec->has_distinct)
        return distinct_collect(&a->distinct, c, key, values, partial, msg);
    return collect_partial(c, key, partial, msg);
}

int sort_key_add_up(struct sort_key_builder *a, struct collector *c, const struct record *line,
                    struct bytes fields, struct errmsg *msg)
{
    if (combine_op_of(a->spec) != COMBINE_COUNT && maps_write_partials(a->spec))
        return sort_key_add_values(a, c, line->key, values_split(collector_values(c), line), msg);
    if (a->spec->own_sort && check_numbers(a->spec, fields, msg) < 0)
        return -ERR_CONFIG;
    struct record r = {key_to_add_up(a, line->key, fields), line->value, line->has_value};
    if (r.key.n > RECORD_MAX)
        return too_long(msg);
    return collect_record(c, &r, msg);
}

int sort_key_collect_line(struct sort_key_builder *a, struct collector *c, struct bytes line,
                          struct errmsg *msg)
{
    const struct spec *s = a->spec;
    struct bytes fields = line;
    char sep = s->sep;
    if (s->records.kind == FORMAT_CSV) {
        csv_flatten(sep, line, a->flat);
        fields = bytes_of(a->flat->data, a->flat->len);
        sep = CSV_FLAT;
    }
    struct record r =
        s->whole_lines ? (struct record){.key = line} : record_of_line(fields.p, fields.n, sep);
    a->key.n = 0;
    if (s->combiner && !s->skip_bad && !a->collector) {
        a->collector = c;
        collector_combine_by(c, combine_command, a);
    }
    if (spec_adds_up(s))
        return sort_key_add_up(a, c, &r, s->whole_lines ? fields : r.key, msg);
    if (a->fields.most < s->sort_fields)
        sort_fields_add(&a->fields, fields, sep);
    uint64_t hash = s->own_parts ? order_hash(&s->parts, fields) : mr_hash(r.key.p, r.key.n);
    if (s->own_sort) {
        if (check_numbers(s, fields, msg) < 0)
            return -ERR_CONFIG;
        order_add(&s->sort, fields, &a->key);
        if (s->reduce.builtin == BUILTIN_JOIN)
            enc_u8(&a->key, (uint8_t)a->side);
        if (a->key.n > RECORD_MAX)
            return too_long(msg);
        r = (struct record){enc_view(&a->key), line, true};
    }
    return collect_hashed(c, &r, hash, msg);
}

static bool has(struct bytes b, char c)
{
    return b.n && memchr(b.p, c, b.n);
}

int sort_key_collect_record(struct sort_key_builder *a, struct collector *c, const struct record *r,
                            struct errmsg *msg)
{
    const struct spec *s = a->spec;
    const uint8_t sep = (uint8_t)s->sep;
    if (s->records.kind == FORMAT_LINE && (has(r->key, '\n') || has(r->value, '\n')))
        return errmsg_set(msg, -ERR_FORMAT,
                          "a record that is handled as a line cannot contain a newline");
    if (s->records.kind != FORMAT_CSV && !s->whole_lines && has(r->key, s->sep))
        return errmsg_set(msg, -ERR_FORMAT,
                          "the key of a record that is handled as a line cannot contain the "
                          "separator (choose another sep)");
    g_byte_array_set_size(a->line, 0);
    if (s->records.kind == FORMAT_CSV)
        csv_append_field(s->sep, r->key, a->line);
    else if (r->key.n)
        g_byte_array_append(a->line, r->key.p, (guint)r->key.n);
    if (r->has_value)
        g_byte_array_append(a->line, &sep, 1);
    if (r->value.n)
        g_byte_array_append(a->line, r->value.p, (guint)r->value.n);
    return sort_key_collect_line(a, c, bytes_of(a->line->data, a->line->len), msg);
}

struct record sort_key_strip(const struct spec *s, const struct record *r)
{
    if (!s->own_sort)
        return *r;
    if (!spec_adds_up(s))
        return (struct record){.key = r->value};
    size_t n = r->key.n < 4 ? 0 : r->key.n - 4;
    size_t k = n ? MIN(get_le32(r->key.p + n), n) : 0;
    return (struct record){{r->key.p + n - k, k}, r->value, r->has_value};
}

/* Where the first field of CSV ends. Within quotes, two of them are one. */
static size_t first_field(char sep, struct bytes line)
{
    bool quoted = line.n && *line.p == '"';
    size_t i = quoted;
    while (i < line.n && (quoted || line.p[i] != (uint8_t)sep)) {
        if (quoted && line.p[i] == '"') {
            quoted = i + 1 < line.n && line.p[i + 1] == '"';
            i += quoted;
        }
        i++;
    }
    return MIN(i, line.n);
}

struct record sort_key_strip_fields(const struct spec *s, const struct record *r, GByteArray *flat)
{
    struct record line = sort_key_strip(s, r);
    if (!s->own_sort || s->whole_lines || spec_adds_up(s))
        return line;
    if (s->records.kind != FORMAT_CSV)
        return record_of_line(line.key.p, line.key.n, s->sep);
    size_t n = first_field(s->sep, line.key);
    struct bytes rest = bytes_of(line.key.p + n, line.key.n - n);
    csv_flatten(s->sep, bytes_of(line.key.p, n), flat);
    return (struct record){bytes_of(flat->data, flat->len),
                           rest.n ? bytes_of(rest.p + 1, rest.n - 1) : BYTES_NONE, rest.n > 0};
}
