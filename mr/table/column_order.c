/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Puts the fields of whole records into the order of the first file, for commands.
 *
 * Fields keep their bytes and quotes, and the header is treated like a record. So a command that finds
 * its columns by the header reads the same values as from the file itself.
 */
#include "mr/table/reader_impl.h"

#include <string.h>

unsigned *column_order_find(const struct table_reader *r, char *const *names)
{
    const unsigned n = r->width;
    if (g_strv_length((char **)(uintptr_t)names) != n)
        return NULL;
    g_autofree unsigned *from = g_new0(unsigned, n);
    g_autofree bool *used = g_new0(bool, n + 1), *found = g_new0(bool, n);
    unsigned unused = 0;
    for (int exact = 1; exact >= 0; exact--) {
        for (unsigned i = 0; i < n; i++) {
            for (unsigned k = unused; k < n && !found[i]; k++) {
                if (used[k] || (exact ? strcmp : g_ascii_strcasecmp)(names[i], r->names[k]) != 0)
                    continue;
                from[i] = k;
                used[k] = found[i] = true;
            }
            while (used[unused])
                unused++;
        }
    }
    return unused == n ? TAKE(from) : NULL;
}

static void warn_of_names(const struct table_reader *r)
{
    g_autofree char *first =
        g_strjoinv((char[]){r->options->sep, 0}, (char **)(uintptr_t)r->expected);
    g_autofree char *theirs = table_excerpt(bytes_str(first));
    g_autofree char *ours = table_excerpt(bytes_str(r->header));
    g_autofree char *text =
        g_strdup_printf("the columns differ from those of the first file, so the command must "
                        "find them by the header: \"%s\", not \"%s\"",
                        ours, theirs);
    table_warn(r, "columns", text);
}

int column_order_bind(struct table_reader *r, struct errmsg *msg)
{
    g_autofree unsigned *from = column_order_find(r, r->expected);
    if (!from) {
        warn_of_names(r);
        return column_names_check(r, msg);
    }
    unsigned same = 0;
    while (same < r->width && from[same] == same)
        same++;
    if (same == r->width)
        return 0;
    r->order.from = TAKE(from);
    r->order.spans = g_new(struct bytes, r->width);
    r->stats.reordered++;
    remarks_add(r->sink.remarks, REMARK_NOTE, "order",
                "the columns of files such as %s were put into the order of the first file",
                r->path);
    return 0;
}

void column_order_finish(struct column_order *o)
{
    g_free(o->from);
    g_free(o->spans);
    enc_finish(&o->record);
    *o = (struct column_order){0};
}

/* --- records ---------------------------------------------------------------------------------- */

/* Returns the number of fields, or 0 if the record does not have this syntax. */
static unsigned split(const struct table_reader *r, enum table_syntax syntax, struct bytes record)
{
    struct splitter s = {syntax,
                         {r->options->sep, .spaces = r->form.dialect.spaces},
                         .fields = r->splitter.fields,
                         .wanted = r->width,
                         .counts = true};
    struct raw_record raw;
    splitter_start(&s, record.p, record.n);
    (void)splitter_next(&s, &raw); /* It splits the record, but does not take the final newline. */
    return raw.stray ? 0 : raw.fields;
}

static unsigned find_spans(struct table_reader *r, struct bytes record)
{
    const enum table_syntax syntax = r->options->syntax;
    unsigned n = split(r, syntax, record);
    /* The spec may leave it to the command to read quotes. */
    if (n > r->width && syntax == TABLE_LINES && memchr(record.p, '"', record.n))
        n = split(r, TABLE_CSV, record) == r->width ? r->width : split(r, syntax, record);
    for (unsigned i = 0; i < MIN(n, r->width); i++) {
        const struct field *f = &r->splitter.fields[i];
        const struct bytes all = bytes_of(f->p - f->quoted, f->n + (f->quoted ? 2 : 0));
        const struct bytes rest = r->padded ? field_trim(all) : all;
        r->order.spans[i] = syntax == TABLE_CSV && *rest.p == '"' ? all : rest;
    }
    return n;
}

static const uint8_t *end_of(struct bytes b)
{
    return b.p + b.n;
}

static void append(struct enc *to, const uint8_t *from, const uint8_t *end)
{
    if (from < end)
        enc_raw(to, from, (size_t)(end - from));
}

int column_order_wrong_width(struct table_reader *r, struct bytes record, struct errmsg *msg)
{
    static const char why[] = "the record has another number of fields than the header, so it "
                              "cannot be put into the order of the first file";
    if (r->warned_width && r->options->old_rules)
        return 0;
    const char *comment = advise_comment(r, record);
    if (comment) { /* it is passed on as it is, like one in any other file */
        if (!r->warned_width)
            table_warn(r, "width", why);
        r->warned_width = true;
        return 0;
    }
    int rc = table_object(r, msg, "width",
                          "%s (correct it, or set skip-bad; to get each file as it is, replace "
                          "header by skip-lines)",
                          why);
    r->warned_width |= rc == 0;
    return rc < 0 && r->sink.bad ? errmsg_set(msg, -ERR_FORMAT, "%s", why) : rc;
}

bool column_order_apply(struct table_reader *r, struct bytes record)
{
    const struct bytes *spans = r->order.spans;
    const unsigned n = find_spans(r, record), *from = r->order.from;
    const bool keeps_gaps = r->padded || r->options->syntax == TABLE_BLANKS;
    struct enc *to = &r->order.record;
    to->n = 0;
    if (!n || (n != r->width && advise_comment(r, record))) {
        append(to, record.p, end_of(record));
        return false;
    }
    unsigned width = r->width;
    while (from[width - 1] >= n)
        width--;
    for (unsigned i = 0; i < width; i++) {
        if (keeps_gaps && i < n)
            append(to, i ? end_of(spans[i - 1]) : record.p, spans[i].p);
        else if (i)
            enc_u8(to, (uint8_t)r->options->sep);
        if (from[i] < n)
            append(to, spans[from[i]].p, end_of(spans[from[i]]));
    }
    if (n > r->width || (keeps_gaps && n == r->width))
        append(to, end_of(spans[r->width - 1]), end_of(record));
    return n == r->width;
}
