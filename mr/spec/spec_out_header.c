/* SPDX-License-Identifier: Apache-2.0 */
/* The header row of a result: `out-header` and `out-columns`; and `out-formulas`, for a result that has one. */
#include "mr/spec/spec_keys.h"

#include <string.h>

char *spec_set_out_header(struct spec *s, const char *value)
{
    s->out_header = strcmp(value, "yes") == 0     ? OUT_HEADER_ALL
                    : strcmp(value, "first") == 0 ? OUT_HEADER_FIRST
                                                  : OUT_HEADER_NONE;
    if (s->out_header || strcmp(value, "no") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is not yes, first or no (names go into out-columns)", value);
}

char *spec_set_out_columns(struct spec *s, const char *value)
{
    if (strchr(value, '\n'))
        return g_strdup("write the names in one line");
    char *why = selection_add_list(&s->out_columns, &value);
    if (!why && *value)
        why = g_strdup("put commas between the names, and quotes around a name with blanks");
    return why;
}

char *spec_set_out_formulas(struct spec *s, const char *value)
{
    spec_needs(s, LEVEL_11, "remove out-formulas, since results are exact until then");
    s->out_formulas = strcmp(value, "yes") == 0;
    if (s->out_formulas || strcmp(value, "no") == 0)
        return NULL;
    return g_strdup_printf("\"%s\" is neither yes nor no", value);
}

char *spec_complete_result(struct spec *s, bool own_out_header, const char **ret_key)
{
    *ret_key = "out-columns";
    if (s->out_columns.n && !own_out_header)
        s->out_header = OUT_HEADER_ALL;
    if (s->out_columns.n && !s->out_header)
        return g_strdup("contradicts out-header: no (remove one of the two)");
    if (!s->out_header)
        return NULL;
    *ret_key = own_out_header ? "out-header" : "out-columns";
    if (s->records.kind == FORMAT_FIXED)
        return g_strdup("fixed records have no columns (remove this key)");
    if (s->out_header == OUT_HEADER_FIRST && !spec_is_last_stage(s))
        return g_strdup("the next stage needs a header in each part (write yes)");
    if (s->out_columns.n || spec_prints_header(s) || spec_aggregates_printed(s))
        return NULL;
    if (s->map.builtin == BUILTIN_IDENTITY && s->table.header)
        spec_select_all(s);
    if (s->select.n && (!s->reduce.text || s->reduce.builtin != BUILTIN_NONE))
        return NULL;
    return g_strdup("the names of the columns are not known (write for example out-columns: "
                    "city,total)");
}

const char *spec_header_remedy(const struct spec *s)
{
    if (s->feeds_files)
        return "only if the command prints no header, begin it with an echo of the names";
    return "the next stage reads a header: name the columns with out-columns, and print only rows";
}

static bool gets_only_rows(const struct spec *s)
{
    return s->table.header || s->after_rows || (s->table.syntax == TABLE_JSON && s->select.n);
}

bool spec_writes_only_rows(const struct spec *s)
{
    bool passes = s->map.builtin && (!s->reduce.text || s->reduce.builtin);
    return !s->out_header && (spec_prints_header(s) || (gets_only_rows(s) && passes));
}

static bool uses_names(const struct spec *s)
{
    bool named = false;
    for (unsigned i = 0; i < s->select.n; i++)
        named |= !s->select.columns[i].number && !s->select.columns[i].rest;
    for (unsigned i = 0; i < s->table.where.n; i++)
        named |= !s->table.where.conditions[i].column.number;
    return named;
}

bool spec_owes_header(const struct spec *s, const struct spec *next)
{
    return gets_only_rows(s) && !s->out_header && !s->feeds_files &&
           spec_runs(s->reduce.text ? &s->reduce : &s->map) && next->table.header == 1 &&
           !next->table.comment && !uses_names(next);
}

char *spec_check_header_passed(const struct spec *before, const struct spec *s)
{
    if (before->out_header && !s->table.header)
        return g_strdup_printf("stage %u would read the header of the previous one as data (give "
                               "it header: yes)",
                               s->stage + 1);
    bool is_table = s->format.kind == FORMAT_CSV || s->table.syntax == TABLE_LINES;
    if (before->table.syntax == TABLE_JSON && s->rows_in.selected && is_table &&
        spec_omits_header(s))
        return g_strdup_printf(
            "stage %u gets rows without a header (if its command expects one, as "
            "DuckDB does, write header: yes, and out-header: yes in stage %u; "
            "or else header: no)",
            s->stage + 1, s->stage);
    /* A command may write a header of its own. */
    const struct spec_command *last = before->reduce.text ? &before->reduce : &before->map;
    if (!before->out_header && s->table.header &&
        (last->builtin != BUILTIN_NONE || spec_prints_header(before)))
        return g_strdup_printf("stage %u would take data for a header (give the previous one "
                               "out-header: yes)",
                               s->stage + 1);
    return NULL;
}

bool spec_selects_rest(const struct spec *s)
{
    bool rest = false;
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        const struct selection *columns = spec_side_selection(s, side);
        for (unsigned i = 0; i < columns->n; i++)
            rest |= columns->columns[i].rest;
    }
    return rest;
}

bool spec_needs_headings(const struct spec *s)
{
    bool join = spec_joins_columns(s);
    bool named = spec_prints_header(s) ? s->select.n : s->out_header && !s->out_columns.n;
    return (named && !spec_aggregates_printed(s)) || s->table.one_order ||
           (join && s->table.header && (s->table.where.n || s->table.by_position)) ||
           ((join || s->table.header) && spec_selects_rest(s));
}

void spec_print_result(const struct spec *s, GString *out)
{
    if (s->out_header)
        g_string_append_printf(out, "out-header %s\n",
                               s->out_header == OUT_HEADER_ALL ? "yes" : "first");
    if (s->out_formulas && spec_is_last_stage(s))
        g_string_append(out, "out-formulas yes\n");
    for (unsigned i = 0; i < s->out_columns.n; i++)
        g_string_append_printf(out, "%s%s%s", i ? "," : "out-columns ",
                               s->out_columns.columns[i].text,
                               i + 1 < s->out_columns.n ? "" : "\n");
}
