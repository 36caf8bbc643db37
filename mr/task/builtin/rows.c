/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/rows.h"

#include "mr/task/builtin/row_text.h"

static int put_lines(struct row_output *o, const struct rows *rows, struct errmsg *msg)
{
    const struct spec *s = o->spec;
    int rc = 0;
    for (size_t i = 0; i < rows->n && rc == 0; i++) {
        o->value.n = 0;
        row_text_append(s, rows->fields + i * rows->width, rows->width, &o->value);
        if (!o->value.n && s->records.kind == FORMAT_CSV) /* a blank line is no record */
            enc_raw(&o->value, "\"\"", 2);
        rc = map_out_line(o->out, o->value.p, o->value.n, msg);
    }
    return rc;
}

static void flatten_keys(struct row_output *o, const struct rows *rows, struct bytes *ret)
{
    if (rows->keys == 1) {
        for (size_t i = 0; i < rows->n; i++)
            ret[i] = rows->fields[i * rows->width];
        return;
    }
    o->key.n = 0;
    for (size_t i = 0; i < rows->n; i++)
        ret[i].n = row_flatten(rows->fields + i * rows->width, rows->keys, &o->key);
    for (size_t i = 0, at = 0; i < rows->n; at += ret[i++].n)
        ret[i].p = o->key.p + at;
}

/* Keys of one column are counted faster in a batch. */
static int count_keys(struct map_out *o, const struct bytes *keys, size_t n, struct errmsg *msg)
{
    uintptr_t end = 0;
    for (size_t i = 0; i < n; i++)
        end = MAX(end, (uintptr_t)keys[i].p + keys[i].n + ROW_PADDING);
    return collect_ones(o->collector, keys, n, (const uint8_t *)end, msg);
}

static int add_row(struct row_output *o, struct bytes key, struct values values, struct errmsg *msg)
{
    if (values.n && maps_write_partials(o->spec))
        return sort_key_add_values(o->out->sort_key_builder, o->out->collector, key, values, msg);
    o->value.n = 0;
    row_flatten(values.fields, values.n, &o->value);
    const struct record r = {key, enc_view(&o->value), values.n > 0};
    return sort_key_add_up(o->out->sort_key_builder, o->out->collector, &r, key, msg);
}

static int add_up(struct row_output *o, const struct rows *rows, struct errmsg *msg)
{
    static_assert(ROWS_MAX <= COMBINE_BATCH, "rows fit into one batch");
    const struct spec *s = o->spec;
    unsigned values = s->reduce.builtin == BUILTIN_COUNT ? 0 : rows->width - rows->keys;
    struct bytes keys[ROWS_MAX];
    bool done[ROWS_MAX] = {false};
    int rc = 0;
    flatten_keys(o, rows, keys);
    if (s->reduce.builtin == BUILTIN_COUNT && rows->keys == 1 && !s->own_sort)
        return count_keys(o->out, keys, rows->n, msg);
    if (values && !s->own_sort)
        collect_rows(o->out->collector, rows, keys, done);
    for (size_t i = 0; i < rows->n && rc == 0; i++)
        if (!done[i])
            rc = add_row(o, keys[i],
                         (struct values){rows->fields + i * rows->width + rows->keys, values}, msg);
    return rc;
}

/* --- the order of the columns ----------------------------------------------------------------- */

static int find_order(struct row_output *o, const struct rows *rows, char *const *names,
                      struct errmsg *msg)
{
    g_autofree unsigned *order = g_new(unsigned, COLUMNS_MAX);
    bool same = true;
    int rc = headings_order(o->headings, o->side, names, o->path, order, msg);
    if (rc < 0)
        return rc;
    for (unsigned i = 0; i < rows->width; i++)
        same &= order[i] == i;
    o->check_order = false;
    o->order = same ? NULL : TAKE(order);
    o->reordered = g_renew(struct bytes, o->reordered, same ? 0 : (size_t)ROWS_MAX * rows->width);
    return 0;
}

static struct rows reorder(struct row_output *o, struct rows rows)
{
    for (size_t at = 0; at < (size_t)rows.n * rows.width; at += rows.width)
        for (unsigned k = 0; k < rows.width; k++)
            o->reordered[at + k] = rows.fields[at + o->order[k]];
    rows.fields = o->reordered;
    return rows;
}

/* --- files ------------------------------------------------------------------------------------ */

void row_output_init(struct row_output *o, const struct spec *s, const struct headings *h,
                     struct map_out *out)
{
    *o = (struct row_output){.spec = s, .headings = h, .out = out};
    o->where.conditions = g_new(struct condition, s->table.where.n);
    join_rows_init(&o->join, s, h, out->collector, out->lines);
}

void row_output_finish(struct row_output *o)
{
    join_rows_finish(&o->join);
    enc_finish(&o->key);
    enc_finish(&o->value);
    g_free(o->where.conditions);
    g_free(o->order);
    g_free(o->reordered);
}

void row_output_begin_file(struct row_output *o, const char *path)
{
    const struct where *all = &o->spec->table.where;
    o->path = path;
    o->side = spec_side(o->spec, path);
    o->check_order = o->headings->names[o->side] && spec_selects_rest(o->spec);
    g_free(TAKE(o->order));
    o->where.n = 0;
    for (unsigned i = 0; i < all->n; i++)
        if (!(o->headings->foreign[o->side] >> i & 1))
            o->where.conditions[o->where.n++] = all->conditions[i];
    join_rows_begin_file(&o->join, o->side);
}

int row_output_put(struct row_output *o, const struct rows *rows, char *const *names,
                   struct errmsg *msg)
{
    int rc = o->check_order ? find_order(o, rows, names, msg) : 0;
    if (rc < 0)
        return rc;
    const struct rows ordered = o->order ? reorder(o, *rows) : *rows;
    if (spec_joins_columns(o->spec))
        return join_rows_put(&o->join, &ordered, msg);
    return o->out->collector && spec_has_flat_keys(o->spec) ? add_up(o, &ordered, msg)
                                                            : put_lines(o, &ordered, msg);
}
