/* SPDX-License-Identifier: Apache-2.0 */
/* Says what is wrong with a record: its width, its quotes, or a value that `where` cannot compare. */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "mr/base/format.h"

/* Could the present record be a header that the spec does not mention? */
static bool may_be_header(const struct table_reader *r)
{
    const struct table_options *o = r->options;
    return !o->header && !o->exact && o->syntax != TABLE_JSON && !r->origin &&
           r->line == r->first_line && !r->first_is_data;
}

int record_fail(const struct table_reader *r, int rc, struct errmsg *msg)
{
    const struct errmsg why = *msg;
    return table_fail(r, msg, rc, "%s%s", why.text,
                      rc == -ERR_CONFIG && may_be_header(r)
                          ? "; if this line has the names of the columns, write header: yes"
                          : "");
}

/* As in the output of ps, whose last column has any number of words. */
static bool ends_with_command(const struct table_reader *r, const struct raw_record *record)
{
    static const char *const names[] = {"COMMAND", "CMD", "ARGS"};
    for (unsigned i = 0; i < ARRAY_LEN(names) && record->fields > r->width; i++)
        if (g_ascii_strcasecmp(r->names[r->width - 1], names[i]) == 0)
            return true;
    return false;
}

static int check_ragged(struct table_reader *r, const struct raw_record *record, struct errmsg *msg)
{
    static const char why[] = "the line has another number of fields than the header, so a name is "
                              "right only if the columns up to it are filled, and have no blanks";
    if (r->warned_width && r->options->old_rules)
        return 0;
    if (ends_with_command(r, record)) {
        if (!r->warned_width)
            table_warn(r, "width", why);
        r->warned_width = true;
        return 0;
    }
    /* The caller adds the place to an error. */
    const int rc = table_object(r, msg, "width", "%s", why);
    r->warned_width |= rc == 0;
    return rc == 0 ? 0 : errmsg_set(msg, rc, "%s (if they are, use numbers instead of names)", why);
}

int record_wrong_width(struct table_reader *r, const struct raw_record *record, struct errmsg *msg)
{
    if (r->ragged && record->fields >= r->splitter.wanted && !advise_comment(r, record->text))
        return check_ragged(r, record, msg);
    g_autofree char *shown = table_excerpt(record->text);
    g_autofree char *hint = advise_width(r, record);
    if (!r->splitter.counts || record->fields == r->width)
        return errmsg_set(msg, -ERR_FORMAT, "there is no column %u, only %u (%s): %s",
                          r->splitter.wanted, record->fields, hint, shown);
    return errmsg_set(msg, -ERR_FORMAT, "%u fields, but the %s has %u (%s): %s", record->fields,
                      r->header ? "header" : "first record", r->width, hint, shown);
}

static bool is_used(const struct table_reader *r, unsigned field)
{
    for (unsigned i = 0; i < r->n_bindings; i++)
        if (r->bindings[i].field == field)
            return true;
    return r->options->keyed;
}

/* Would quotes after a space end up in a value, or fail to protect a separator? */
static bool has_spaced_quote(const struct table_reader *r, const struct raw_record *record)
{
    for (unsigned i = 0; i < MIN(record->fields, r->splitter.wanted); i++) {
        const struct field *f = &r->splitter.fields[i];
        struct bytes b = field_trim(bytes_of(f->p, f->n));
        if (!f->quoted && b.n > 1 && *b.p == '"' &&
            (b.p[b.n - 1] == '"' ? is_used(r, i) : !memchr(b.p + 1, '"', b.n - 1)))
            return true;
    }
    return false;
}

int record_check_quotes(const struct table_reader *r, const struct raw_record *record,
                        struct errmsg *msg)
{
    const struct table_options *o = r->options;
    const struct field *key = r->splitter.fields;
    bool cut_key = o->keyed && key->quoted && key->n && key->p[key->n - 1] == '\\';
    bool stray = record->runaway || (record->stray && (o->strict || cut_key));
    if (!stray &&
        (o->trim != TRIM_BY_HEADER || r->form.dialect.spaces || !has_spaced_quote(r, record)))
        return 0;
    g_autofree char *shown = table_excerpt(record->text);
    const char *advice = advise_quotes(r, record->text);
    if (stray)
        return errmsg_set(msg, -ERR_FORMAT, "text follows a closing quote (%s): %s",
                          advice ? advice
                                 : "add the missing quote, or write a quote within quotes as \"\"",
                          shown);
    return errmsg_set(msg, -ERR_NOT_FOUND,
                      "a space stands before a quoted field (write trim: yes; or if both belong "
                      "to the value, trim: no): %s",
                      shown);
}

/* No record is bad here, so skip-bad does not apply. */
static int only_looks_equal(const struct binding *b, struct bytes field, struct errmsg *msg)
{
    const char *constant = b->condition->constant;
    g_autofree char *shown = table_excerpt(field), *bytes = g_strescape(constant, NULL);
    return errmsg_set(msg, -ERR_NOT_FOUND, "where: %s is \"%s\", which only looks like \"%s\" (%s)",
                      b->column->text, shown, bytes,
                      !g_utf8_validate(constant, -1, NULL) ? "save the specification as UTF-8"
                      : !g_utf8_validate_len((const char *)field.p, field.n, NULL)
                          ? "write for example encoding: windows-1252"
                          : "type the value again; if it is meant, put it in quotes");
}

int record_not_comparable(const struct table_reader *r, const struct binding *b, struct bytes field,
                          int rc, struct errmsg *msg)
{
    if (rc == -ERR_FORMAT)
        return only_looks_equal(b, field, msg);
    g_autofree char *shown = table_excerpt(field);
    if (rc != -ERR_INVALID)
        return errmsg_set(msg, -ERR_FORMAT, "where: the pattern takes too much memory");
    if (b->condition->date_bytes)
        return errmsg_set(msg, -ERR_FORMAT,
                          "where: %s is \"%s\", which is not a date or time like %s (for other "
                          "forms use a pattern or a command, or set skip-bad)",
                          b->column->text, shown, b->condition->constant);
    return errmsg_set(msg, -ERR_FORMAT,
                      "where: %s is \"%s\", which is not a number (%s; to compare text, put the "
                      "constant in quotes)",
                      b->column->text, shown,
                      number_remedy(field, r->options->point, may_be_header(r)));
}

void record_report_typo(struct table_reader *r, const struct condition *c, bool matched)
{
    g_autofree char *topic = g_strdup_printf("where-%u", c->index + 1u);
    if (matched)
        remarks_clear_doubt(r->sink.remarks, topic);
    else if (c->typo)
        remarks_add(r->sink.remarks, REMARK_DOUBT, topic, "where: %s", c->typo);
    else
        remarks_add(r->sink.remarks, REMARK_DOUBT, topic,
                    "where: %s seems to begin with a second operator (remove one of the two; if "
                    "that text is meant, put it in quotes)",
                    c->constant);
}
