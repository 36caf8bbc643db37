/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the remedy for an error. Following it must never lose a row. */
#include "mr/table/reader_impl.h"

#include <inttypes.h>
#include <string.h>

char *advise_sep(const struct table_reader *r, struct bytes record)
{
    static const struct {
        char c;
        const char *spec;
    } others[] = {{'\t', "sep: TAB"},
                  {';', "sep: ;"},
                  {',', "format: csv, without sep"},
                  {'|', "sep: |"},
                  {' ', "sep: BLANKS"}};
    for (unsigned i = 0; i < ARRAY_LEN(others); i++)
        if (others[i].c != r->options->sep && memchr(record.p, others[i].c, record.n) &&
            (others[i].c != ' ' || r->options->syntax == TABLE_LINES))
            return g_strdup_printf("it seems to have another separator: write %s", others[i].spec);
    return NULL;
}

const char *advise_comment(const struct table_reader *r, struct bytes record)
{
    static const struct {
        const char *mark, *advice;
    } marks[] = {{"#", "to skip comment lines, write comment: #"},
                 {"//", "to skip comment lines, write comment: //"},
                 {"-- ", "to skip comment lines, write comment: --"},
                 {"% ", "to skip comment lines, write comment: %"}};
    for (unsigned i = 0; i < ARRAY_LEN(marks) && !r->options->comment; i++)
        if (table_is_comment(marks[i].mark, record))
            return marks[i].advice;
    return NULL;
}

const char *advise_quotes(const struct table_reader *r, struct bytes text)
{
    const struct dialect *d = &r->form.dialect;
    const char spaced[] = {d->sep, ' ', '"'};
    if (r->options->syntax != TABLE_CSV)
        return NULL;
    if (!d->backslash && memmem(text.p, text.n, "\\\"", 2))
        return "if \\\" stands for a quote, as from Spark or Apache, write escape: backslash";
    if (!d->spaces && d->sep != ' ' && memmem(text.p, text.n, spaced, sizeof spaced))
        return "if spaces stand before quoted fields, write trim: yes";
    return advise_comment(r, text);
}

char *advise_width(const struct table_reader *r, const struct raw_record *record)
{
    const char *known = advise_comment(r, record->text);
    if (!known && r->options->syntax == TABLE_BLANKS && r->by_name)
        known = "a name could select the wrong column: use numbers, as the rows count them";
    if (!known && !r->header && r->splitter.counts)
        known = r->first_advice;
    if (!known)
        known = advise_quotes(r, record->text);
    char *advice = known                 ? g_strdup(known)
                   : record->fields == 1 ? advise_sep(r, record->text)
                                         : NULL;
    if (advice)
        return advice;
    if (!r->splitter.counts || record->fields == r->width)
        return g_strdup("fix the line, or set skip-bad");
    /* If the first line is the odd one, skip-bad would skip all rows. */
    return g_strdup_printf("look for a missing quote or a separator in a field, or %s",
                           r->origin || r->line > r->first_line + 2
                               ? "set skip-bad"
                               : "for a title, which skip-lines leaves out");
}

/* --- titles ----------------------------------------------------------------------------------- */

bool fields_look_like_data(const struct field *fields, unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        g_autofree char *text = g_strndup((const char *)fields[i].p, fields[i].n);
        if (strpbrk(text, "0123456789") && !text[strspn(text, "0123456789+-.,:/ ")])
            return true;
    }
    return false;
}

static bool is_named(const struct field *f, const char *name)
{
    g_autofree char *text = g_strstrip(g_strndup((const char *)f->p, f->n));
    return name ? g_ascii_strcasecmp(text, name) == 0 : *text != '\0';
}

static unsigned count_named(const struct field *fields, unsigned n, const char *name)
{
    unsigned found = 0;
    for (unsigned i = 0; i < n; i++)
        found += is_named(&fields[i], name);
    return found;
}

/* The table begins in this line. Only a name of the spec proves that it is a header. */
static char *advise_start(const struct table_reader *r, uint64_t line, bool named, bool data)
{
    if (named)
        return g_strdup_printf("it seems to be a title above the header: write header: %" PRIu64,
                               line);
    g_autofree char *skip =
        r->first_advice ? g_strdup(r->first_advice)
                        : g_strdup_printf("to skip a title, write skip-lines: %" PRIu64, line - 1);
    if (!r->options->header)
        return TAKE(skip);
    if (data || r->first_advice)
        return g_strdup_printf("%s and remove header, unless line %" PRIu64 " has the names", skip,
                               line);
    return g_strdup_printf("if line %" PRIu64 " has the names, write header: %" PRIu64
                           "; otherwise, %s and remove header",
                           line, line, skip);
}

char *advise_title(const struct table_reader *r, const struct raw_record *first, const char *name)
{
    g_autofree struct field *fields = g_new(struct field, COLUMNS_MAX);
    struct splitter s = r->splitter;
    struct raw_record next;
    uint64_t line = r->line + first->lines;
    unsigned filled = count_named(s.fields, MIN(first->fields, s.wanted), NULL);
    s.fields = fields;
    for (; line <= r->line + LOOK_LINES && splitter_next(&s, &next); line += next.lines) {
        unsigned n = next.comment ? 0 : MIN(next.fields, s.wanted);
        bool data = fields_look_like_data(fields, n);
        /* Below a complete header, the name is just a value. */
        if (name ? count_named(fields, n, name) && !(data && filled == n)
                 : count_named(fields, n, NULL) > 1)
            return advise_start(r, line, name != NULL, data);
    }
    return NULL;
}
