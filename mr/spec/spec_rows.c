/* SPDX-License-Identifier: Apache-2.0 */
/* What a stage knows about the rows that the previous one writes. */
#include "mr/spec/spec_keys.h"

static bool passes_lines(const struct spec *s)
{
    return s->map.builtin == BUILTIN_IDENTITY || (s->map.builtin == BUILTIN_GREP && !s->map.number);
}

static bool aggregates(const struct spec *s)
{
    return spec_adds_up(s) && s->reduce.builtin != BUILTIN_UNIQ;
}

struct stage_rows spec_rows_written(const struct spec *s)
{
    struct stage_rows rows = {0};
    if (s->reduce.text && !s->reduce.builtin)
        return rows;
    if (s->select.n)
        rows =
            (struct stage_rows){.selected = true,
                                .escaped = spec_escapes_fields(s) && s->records.kind != FORMAT_CSV,
                                .several = s->select.n > 1u + s->select.total,
                                .has_values = !s->select.total && s->select.n > s->select.keys,
                                .sep = s->sep};
    else if (passes_lines(s) && s->rows_in.sep && (!aggregates(s) || s->sep == s->rows_in.sep))
        rows = s->rows_in;
    if (!s->select.n && s->table.syntax == TABLE_JSON && s->table.escaped)
        rows.escaped = false; /* the reader has undone that */
    if (aggregates(s) && !s->select.total) {
        rows.several = rows.has_values = true;
        rows.sep = s->sep;
    }
    return rows;
}

unsigned spec_last_sort_field(const struct spec *s)
{
    const struct order *orders[] = {&s->sort, &s->parts};
    unsigned last = 0;
    for (unsigned i = 0; i < ARRAY_LEN(orders); i++) {
        if (orders[i]->sep && orders[i]->sep != s->sep)
            break;
        for (unsigned k = 0; k < orders[i]->n; k++)
            last = MAX(last, orders[i]->keys[k].from + 1);
    }
    return last;
}

/* Patterns, and an order by the first field, work on whole lines, too. */
static bool needs_fields(const struct spec *s)
{
    bool needs = s->select.n > s->select.total;
    for (unsigned i = 0; i < s->table.where.n; i++)
        needs |= !s->table.where.conditions[i].pattern && !s->table.where.conditions[i].column.from;
    if (needs || !passes_lines(s))
        return needs;
    unsigned sorted = spec_last_sort_field(s);
    bool by_key = aggregates(s) || (sorted && s->sort.unique && order_last_field(&s->sort) == 0);
    return sorted > 1 || (by_key && s->rows_in.has_values);
}

void spec_complete_rows(struct spec *s, bool own_sep)
{
    const struct stage_rows *in = &s->rows_in;
    struct table_options *t = &s->table;
    bool csv = s->format.kind == FORMAT_CSV; /* spec_parse compares its separators */
    bool same = csv || (!s->blanks && (in->sep == s->sep || !own_sep));
    t->exact = in->selected && same && t->syntax != TABLE_JSON && !t->backslash;
    t->escaped = in->escaped && same && (t->syntax != TABLE_JSON || !in->several);
    if (s->stage && passes_lines(s) && (in->sep || !own_sep) && s->format.kind != FORMAT_FIXED)
        s->sort_fields = spec_last_sort_field(s);
    s->omits_sep =
        !csv && !own_sep && !s->blanks && in->several && in->sep != s->sep && needs_fields(s);
}
