/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/printed_header.h"

#include <string.h>
#include "mr/task/builtin/aggregate.h"

#define NUMBER_OR_TIME "^[-+]?\\.?\\d+(([-+.,:T ]|[eE][-+]?)\\d+)*Z?$"
#define BOX_TOP        "^\xe2\x94\x8c\xe2\x94\x80.*\xe2\x94\x90$"
#define OTHER_LAYOUT   "^(\\+-[-+]*\\+$|\\| .* \\|$|\\[?\\{(\"|$))" /* ASCII box, Markdown, JSON */

static int refuse(struct task *t, struct bytes row, const char *why)
{
    g_autofree char *shown = excerpt(row);
    t->fatal = true;
    return errmsg_set(&t->msg, -ERR_FORMAT, "the command prints \"%s\"%s", shown, why);
}

static bool matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW, 0);
}

static bool is_input_header(const struct in_files *f, struct bytes row)
{
    for (guint i = 0; i < f->headers->len; i++)
        if (bytes_eq(bytes_str(f->headers->pdata[i]), row))
            return true;
    return false;
}

static bool lists_name(const struct selection *list, const char *name)
{
    for (unsigned i = 0; i < list->n; i++)
        if (g_strcmp0(list->columns[i].name, name) == 0)
            return true;
    return false;
}

static struct format input_format(const struct spec *s, bool is_map)
{
    return is_map ? (struct format){.kind = s->format.kind, .sep = s->table.sep} : s->records;
}

static bool has_field(struct format f, const char *row, const char *field)
{
    g_auto(GStrv) fields = row_fields(&f, bytes_str(row));
    return g_strv_contains((const char *const *)fields, field);
}

/* Is it a name in the input, or in `out-columns`? */
static bool is_known_name(const struct spec *s, const GPtrArray *headers, const char *name)
{
    bool known = lists_name(&s->out_columns, name);
    for (guint i = 0; i < headers->len; i++)
        known |= has_field(input_format(s, true), headers->pdata[i], name) ||
                 has_field(s->records, headers->pdata[i], name);
    return known;
}

bool printed_header_has_name(const struct spec *s, const GPtrArray *headers, struct bytes row)
{
    g_auto(GStrv) fields = row_fields(&s->records, row);
    for (char **f = fields; *f; f++)
        if (**f && (is_known_name(s, headers, *f) || lists_name(&s->select, *f)))
            return true;
    return false;
}

/* if_names: what to do if it is a header after all. */
static int refuse_data(struct task *t, struct bytes row, const char *if_names)
{
    g_autofree char *why =
        g_strdup_printf(" first, which looks like data (if these are names, %s; %s)", if_names,
                        spec_header_remedy(t->spec));
    return refuse(t, row, why);
}

bool printed_header_is_copied(const struct spec *s, bool is_map, const struct first_rows *rows,
                              const struct bytes *texts, unsigned n)
{
    return rows_are_copied(rows, &(struct input_texts){input_format(s, is_map), texts, n});
}

int printed_header_refuse_copied(struct task *t, struct bytes row)
{
    return refuse_data(t, row, "choose one that is not a value of the input");
}

int printed_header_check_width(struct task *t, struct bytes row)
{
    const unsigned names = t->spec->out_columns.n;
    g_auto(GStrv) fields = row_fields(&t->spec->records, row);
    if (!names || names == g_strv_length(fields))
        return 0;
    g_autofree char *why =
        g_strdup_printf(", but out-columns has %u names (give it one for each column)", names);
    return refuse(t, row, why);
}

/* The fields, with _ for all that is in quotes or parentheses: engines name a column round(x, 2). */
static char **bare_fields(const char *row, char sep)
{
    g_autofree char *bare = g_strdup(row);
    bool quoted = false;
    int depth = 0;
    for (char *p = bare; *p; p++) {
        quoted ^= *p == '"';
        depth += quoted ? 0 : (*p == '(') - (*p == ')');
        if (quoted || depth > 0)
            *p = '_';
    }
    return g_strsplit(bare, (char[]){sep, 0}, -1);
}

static bool has_other_separator(const struct in_files *f, char **fields)
{
    const char *other = fields[0] && !fields[1] ? strpbrk(fields[0], ",\t;|") : NULL;
    if (!other || is_known_name(f->t->spec, f->headers, fields[0]))
        return false;
    /* A spec may leave it to the command to split the lines of its input. */
    const char *input = f->headers->len ? f->headers->pdata[0] : "";
    return !strchr(input, *other) || strchr(input, f->t->spec->table.sep);
}

bool printed_header_is_number(const char *field)
{
    return matches(NUMBER_OR_TIME, field);
}

static bool has_number(const struct in_files *f, char **fields)
{
    for (; *fields; fields++)
        if (printed_header_is_number(g_strstrip(*fields)) &&
            !is_known_name(f->t->spec, f->headers, *fields))
            return true;
    return false;
}

int printed_header_check_first(const struct in_files *files, struct bytes row)
{
    const struct spec *s = files->t->spec;
    if (!s->table.syntax || row.n >= TASK_HEADINGS_MAX || is_input_header(files, row))
        return 0;
    g_autofree char *text = g_strndup((const char *)row.p, row.n);
    bool box = matches(BOX_TOP, text); /* an excerpt would show it in octal */
    if (box || (s->command_header && matches(OTHER_LAYOUT, text)))
        return refuse(files->t, box ? bytes_str("+---+") : row,
                      ", which is not a row of fields (make it print what format says, as "
                      "duckdb -csv does for csv)");
    if (!s->command_header)
        return 0;
    g_auto(GStrv) fields = bare_fields(text, s->sep);
    if (has_other_separator(files, fields))
        return refuse(files->t, row,
                      ", with another separator than format and sep say (change these, or the "
                      "command, as with duckdb -csv -separator ';')");
    if (has_number(files, fields))
        return refuse_data(files->t, row, "quote them or list them in out-columns");
    return 0;
}

int printed_header_check_next(const struct in_files *files, struct bytes header, struct bytes row)
{
    if (files->n == 1 ||
        !(bytes_eq(row, header) || (is_input_header(files, row) && is_input_header(files, header))))
        return 0;
    return refuse(files->t, row,
                  ", a second header (print one for all files in in/, or write split: file)");
}
