/* SPDX-License-Identifier: Apache-2.0 */
/* From text to the sink: checks each record, applies `where`, and batches rows or runs of text. */
#include "mr/table/reader_impl.h"

#include <string.h>
#include "cluster/base/codec.h"
#include "mr/base/format.h"
#include "mr/base/formula.h"
#include "mr/base/record.h"

#define EACH_BYTE(c) (UINT64_C(0x0101010101010101) * (c))

static const uint8_t nothing[ROW_PADDING];

/* --- the sink --------------------------------------------------------------------------------- */

static uint64_t offset_of(const struct table_reader *r, const uint8_t *p)
{
    return r->converter ? TABLE_NO_OFFSET : r->offset + (uint64_t)(p - r->buffer);
}

static int put_rows(struct table_reader *r, unsigned from, unsigned n, struct errmsg *msg)
{
    unsigned width = r->n_bindings - r->n_conditions;
    struct rows rows = {r->batch + (size_t)from * width, n, width, r->row_keys};
    return r->sink.rows(r->sink.ctx, &rows, msg);
}

static int flush_rows(struct table_reader *r, struct errmsg *msg)
{
    unsigned n = r->n_rows;
    r->n_rows = 0;
    int rc = n ? put_rows(r, 0, n, msg) : 0;
    if (rc != -ERR_CONFIG || r->sink.bad)
        return rc;
    /* The output is void anyway, so the rows can be repeated to find the bad one. */
    for (unsigned i = 0; i < n; i++) {
        if (put_rows(r, i, 1, msg) == -ERR_CONFIG) {
            r->line = r->row_lines[i];
            return record_fail(r, rc, msg);
        }
    }
    return rc;
}

static int flush(struct table_reader *r, struct errmsg *msg)
{
    struct table_text run = r->run;
    r->run.n = 0;
    return run.n ? r->sink.text(r->sink.ctx, &run, msg) : flush_rows(r, msg);
}

/* Those who get whole records know no dialect. Returns the record's new length. */
static size_t standardize(struct table_reader *r, struct bytes text)
{
    while (r->options->escaped && r->options->syntax == TABLE_JSON && text.n &&
           text.p[text.n - 1] == ' ')
        text.n--; /* json_paths_expect has filled the line up */
    bool trim = r->padded && r->options->trims_text;
    uint8_t *p = r->buffer + (text.p - r->buffer);
    if (trim || (r->options->backslash && memchr(text.p, '\\', text.n)))
        text.n = splitter_rewrite(&r->splitter, p, trim);
    return r->has_guards ? formula_unguard_records(r->options->sep, p, text.n) : text.n;
}

static int add_quoted_blank(struct table_reader *r, struct errmsg *msg)
{
    uint8_t row[3 + DELIMITERS_BLOCK] = "\"\"\n";
    const struct table_text text = {row, 3, TABLE_NO_OFFSET, r->line};
    int rc = flush(r, msg);
    return rc < 0 ? rc : r->sink.text(r->sink.ctx, &text, msg);
}

/* msg says what is wrong with the record. What came before it is reported first. */
static int reject(struct table_reader *r, struct bytes text, struct errmsg *msg)
{
    const struct errmsg why = *msg;
    int rc = flush(r, msg);
    if (rc < 0)
        return rc;
    *msg = why;
    rc = r->sink.bad ? r->sink.bad(r->sink.ctx, text, offset_of(r, text.p), msg) : -ERR_FORMAT;
    return rc < 0 ? record_fail(r, rc, msg) : 0;
}

/* The new record replaces the old one, unless empty fields have made it longer. */
static int add_reordered(struct table_reader *r, uint8_t *p, size_t n, struct errmsg *msg)
{
    const struct bytes record = bytes_of(p, n);
    int rc = column_order_apply(r, record) ? 0 : column_order_wrong_width(r, record, msg);
    if (rc < 0)
        return rc == -ERR_FORMAT ? reject(r, record, msg) : rc;
    const struct bytes moved = enc_view(&r->order.record);
    if (moved.n <= n) {
        if (moved.n)
            memcpy(p, moved.p, moved.n);
        p[moved.n] = '\n';
        r->run.n += moved.n + 1;
        return 0;
    }
    memset(enc_room(&r->order.record, 1 + DELIMITERS_BLOCK), '\n', 1 + DELIMITERS_BLOCK);
    const struct table_text text = {r->order.record.p, moved.n + 1, TABLE_NO_OFFSET, r->line};
    rc = flush(r, msg);
    return rc < 0 ? rc : r->sink.text(r->sink.ctx, &text, msg);
}

static int add_text(struct table_reader *r, struct bytes text, struct errmsg *msg)
{
    uint8_t *p = r->buffer + (text.p - r->buffer);
    int rc = r->run.n && r->run.p + r->run.n != p ? flush(r, msg) : 0;
    if (!r->run.n)
        r->run = (struct table_text){p, 0, offset_of(r, p), r->line};
    text.n = standardize(r, text);
    if (rc == 0 && !text.n && r->options->quotes_blank)
        return add_quoted_blank(r, msg);
    p[text.n] = '\n'; /* in place of a CR */
    if (r->order.from && rc == 0)
        return add_reordered(r, p, text.n, msg);
    r->run.n += text.n + 1;
    return rc;
}

/* --- fields ----------------------------------------------------------------------------------- */

static inline struct bytes field_at(struct table_reader *r, unsigned i)
{
    struct field *f = &r->splitter.fields[i];
    if (f->escaped)
        field_unescape(f, &r->form.dialect, r->scratch + (f->p - r->buffer));
    if (r->options->escaped && memchr(f->p, '\\', f->n)) {
        uint8_t *to = r->scratch + (f->p - r->buffer);
        return bytes_of(to, row_unescape_field(bytes_of(f->p, f->n), to));
    }
    return bytes_of(f->p, f->n);
}

struct bytes records_field(struct table_reader *r, unsigned i)
{
    return r->has_guards ? formula_unguard(field_at(r, i)) : field_at(r, i);
}

/* Are all bytes from 1 to 127? Reads up to seven bytes beyond. */
static inline bool is_plain_ascii(struct bytes b)
{
    uint64_t word, found = 0;
    for (; b.n > 8; b.p += 8, b.n -= 8) {
        word = get_le64(b.p);
        found |= word | (word - EACH_BYTE(1));
    }
    word = get_le64(b.p);
    found |= b.n ? (word | (word - EACH_BYTE(1))) << (64 - 8 * b.n) : 0;
    return !(found & EACH_BYTE(0x80));
}

static int check_text(const struct table_reader *r, const struct binding *b, struct bytes field,
                      struct errmsg *msg)
{
    if (memchr(field.p, '\0', field.n))
        return errmsg_set(msg, -ERR_FORMAT, "column %s contains a NUL (remove it, or set skip-bad)",
                          b->column->text);
    if (!r->options->strict || r->options->encoding || b->node ||
        g_utf8_validate_len((const char *)field.p, field.n, NULL))
        return 0;
    g_autofree char *shown = table_excerpt(field);
    return errmsg_set(msg, -ERR_FORMAT,
                      "column %s is not UTF-8 (write for example encoding: windows-1252, or "
                      "encoding: bytes): %s",
                      b->column->text, shown);
}

static inline int get_value(struct table_reader *r, const struct binding *b, struct bytes *ret,
                            struct errmsg *msg)
{
    struct bytes field = !b->node     ? field_at(r, b->field)
                         : b->node->n ? bytes_of(b->node->p, b->node->n)
                                      : bytes_of(nothing, 0);
    if (r->has_guards)
        field = formula_unguard(r->padded ? field_trim(field) : field);
    if (r->padded)
        field = field_trim(field);
    if (r->options->nulls && null_words_match(r, field))
        field.n = 0;
    const struct column *c = b->column;
    if (!is_plain_ascii(field)) {
        *ret = column_cut(c, field);
        return check_text(r, b, *ret, msg);
    }
    size_t from = c->from ? MIN(c->from - 1, field.n) : 0;
    *ret = bytes_of(field.p + from, (c->from ? MIN(c->to, field.n) : field.n) - from);
    return 0;
}

/* One look at the whole buffer spares most tables the work of get_value for each field. */
static bool is_verbatim(const struct table_reader *r)
{
    const struct table_options *o = r->options;
    if (!r->bound || !r->selection || o->syntax == TABLE_JSON || o->escaped || o->nulls ||
        r->padded || r->has_guards)
        return false;
    for (unsigned i = r->n_conditions; i < r->n_bindings; i++)
        if (r->bindings[i].column->from)
            return false;
    if (!o->strict || o->encoding)
        return !memchr(r->buffer, '\0', r->length);
    int8_t odd[16] = {0}; /* in this form, compilers use vectors */
    size_t at = 0;
    for (; at + sizeof odd <= r->length; at += sizeof odd)
        for (size_t i = 0; i < sizeof odd; i++)
            odd[i] |= (int8_t)-((int8_t)r->buffer[at + i] <= 0);
    return !memchr(odd, -1, sizeof odd) && is_plain_ascii(bytes_of(r->buffer + at, r->length - at));
}

/* --- records ---------------------------------------------------------------------------------- */

static bool is_blank(const struct table_reader *r, struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != ' ' && text.p[i] != '\t' && text.p[i] != (uint8_t)r->options->sep)
            return false;
    return true;
}

static bool is_sep_line(const struct table_reader *r)
{
    return r->form.named_sep && !r->origin && r->line == 1;
}

static bool is_title(const struct table_reader *r)
{
    return !r->bound && !r->origin && (r->line < table_first_line(r->options) || is_sep_line(r));
}

/* A row of empty fields is a record, if it has as many as the others. */
static inline bool is_left_out(const struct table_reader *r, const struct raw_record *record)
{
    const struct table_options *o = r->options;
    if (record->comment) /* the next line must not become the header in its place */
        return r->bound || o->header <= 1 || r->line != o->header;
    if (is_title(r))
        return true;
    if (!is_blank(r, record->text) || o->exact ||
        (r->blank.are_rows && !r->head_only && !memchr(record->text.p, o->sep, record->text.n)))
        return false;
    if (!record->text.n)
        return true;
    if (o->syntax == TABLE_CSV && !o->strict)
        return false;
    if (!r->bound && o->header)
        return true;
    return o->syntax == TABLE_JSON || o->syntax == TABLE_BLANKS ||
           !memchr(record->text.p, o->sep, record->text.n) ||
           (r->bound && r->splitter.counts && record->fields != r->width);
}

static void leave_out(struct table_reader *r, const struct raw_record *record)
{
    bool blank = is_blank(r, record->text) || is_sep_line(r);
    *(record->comment ? &r->stats.comments
      : blank         ? &r->stats.blank
                      : &r->stats.titles) += !r->head_only;
    r->below_comment |= record->comment || advise_comment(r, record->text);
    if (is_title(r))
        r->below_title = r->line + record->lines;
    else if (r->head_only)
        ++*(record->comment ? &r->blank.comments : &r->blank.seen);
    /* A spreadsheet pads a title with empty fields. */
    if (!blank && record->text.p[record->text.n - 1] != (uint8_t)r->options->sep)
        r->title_width = record->fields;
}

static bool has_width(const struct table_reader *r, const struct raw_record *record)
{
    return record->fields >= r->splitter.wanted &&
           (!r->splitter.counts || record->fields == r->width);
}

static bool is_negative(const struct condition *c)
{
    return c->less && c->greater;
}

/* A line that `where` excludes need not have the other columns. But the fault that has changed its
 * width must not be the reason for that: a wrong sep, or fields that have shifted. */
static bool is_excluded(struct table_reader *r, const struct raw_record *record)
{
    g_autofree char *other_sep = record->fields == 1 ? advise_sep(r, record->text) : NULL;
    bool shifted =
        r->splitter.counts && (record->fields > r->width || r->options->syntax == TABLE_BLANKS);
    bool doubtful = (other_sep || shifted) && !advise_comment(r, record->text);
    for (const struct binding *b = r->bindings; b < r->bindings + r->n_conditions; b++) {
        struct bytes field;
        struct errmsg ignored;
        if (b->field < (r->splitter.counts ? MIN(record->fields, 1) : record->fields) &&
            (!doubtful || is_negative(b->condition)) && get_value(r, b, &field, &ignored) == 0 &&
            condition_holds(b->condition, field, r->options->point) == 0)
            return true;
    }
    return false;
}

/* 1: `where` excludes it. -ERR_NOT_FOUND: the fault concerns the following records, too. */
static int check_record(struct table_reader *r, const struct raw_record *record, struct errmsg *msg)
{
    const struct bytes text = record->text;
    int rc = record->stray || record->bare_quote ? record_check_quotes(r, record, msg) : 0;
    if (rc < 0)
        return rc;
    bool marked = *text.p == 0xef && r->options->strict && !r->options->exact &&
                  text.p[1] == 0xbb && text.p[2] == 0xbf;
    if (r->repeat_fields && (marked || r->name_hashes[header_name_hash(r->splitter.fields)])) {
        rc = header_check_repeated(r, text.p + (marked ? 3 : 0), msg);
        if (rc < 0)
            return rc;
    }
    if (marked)
        return errmsg_set(msg, -ERR_FORMAT,
                          "a byte order mark within the file (were files concatenated? name them "
                          "separately in input)");
    if (r->options->syntax == TABLE_JSON)
        return r->n_bindings ? json_paths_read(r, text, msg) : 0;
    return has_width(r, record)     ? 0
           : is_excluded(r, record) ? 1
                                    : record_wrong_width(r, record, msg);
}

/* `income=>50K` is no typing error if any record of the job has that value, even one that is left out. */
static __attribute__((noinline)) void check_typos(struct table_reader *r)
{
    for (const struct binding *b = r->bindings; b < r->bindings + r->n_conditions; b++) {
        const struct condition *c = b->condition;
        const uint64_t bit = UINT64_C(1) << c->index;
        struct bytes field;
        struct errmsg ignored;
        if (!(r->unmatched & bit) || get_value(r, b, &field, &ignored) < 0)
            continue;
        if (condition_matches(c, field)) {
            r->unmatched &= ~bit;
            record_report_typo(r, c, true);
        } else if (!(r->doubted & bit) &&
                   (c->typo || condition_holds(c->lookalike, field, r->options->point) == 1)) {
            r->doubted |= bit;
            record_report_typo(r, c, false);
        }
    }
}

/* 1 or 0, or an error. */
static int passes(struct table_reader *r, struct errmsg *msg)
{
    if (r->unmatched)
        check_typos(r);
    for (unsigned i = 0; i < r->n_conditions; i++) {
        const struct binding *b = &r->bindings[i];
        const struct condition *c = b->condition;
        struct bytes field;
        int rc = get_value(r, b, &field, msg);
        if (rc < 0)
            return rc;
        if (c->null) /* one of the words of the key `null` has been emptied */
            rc = b->node->present && (field.n || !b->node->n) ? is_negative(c) : c->equal;
        else
            rc = condition_holds(c, field, r->options->point);
        if (rc <= 0)
            return rc ? record_not_comparable(r, b, field, rc, msg) : 0;
    }
    return 1;
}

static int add_row(struct table_reader *r, struct bytes text, struct errmsg *msg)
{
    const struct binding *b = r->bindings + r->n_conditions, *end = r->bindings + r->n_bindings;
    struct bytes *to = r->batch + (size_t)r->n_rows * (size_t)(end - b);
    const struct field *fields = r->splitter.fields;
    for (; r->verbatim && b < end && !fields[b->field].escaped; b++)
        *to++ = bytes_of(fields[b->field].p, fields[b->field].n);
    for (; b < end; b++)
        if (get_value(r, b, to++, msg) < 0)
            return reject(r, text, msg);
    r->row_lines[r->n_rows++] = r->line;
    if (r->n_rows < ROWS_MAX && !r->sink.bad)
        return 0;
    int rc = flush_rows(r, msg);
    return rc == -ERR_CONFIG && r->sink.bad ? reject(r, text, msg) : rc;
}

static bool has_quoted_field(const struct table_reader *r, struct bytes text)
{
    const uint8_t start[] = {(uint8_t)r->options->sep, '"'};
    const uint8_t spaced[] = {(uint8_t)r->options->sep, ' ', '"'};
    return *text.p == '"' || memmem(text.p, text.n, start, sizeof start) ||
           (r->padded && memmem(text.p, text.n, spaced, sizeof spaced));
}

static inline int take_record(struct table_reader *r, const struct raw_record *record,
                              struct errmsg *msg)
{
    if (r->has_quotes && has_quoted_field(r, record->text))
        return table_fail(r, msg, -ERR_FORMAT,
                          "a field begins with a quote (write format: csv; or format: tsv with "
                          "this sep, if quotes mean nothing)");
    r->stats.records++;
    int rc = check_record(r, record, msg);
    if (rc >= 0)
        rc = rc ? 0 : passes(r, msg);
    if (rc < 0)
        return rc == -ERR_NOT_FOUND ? record_fail(r, rc, msg) : reject(r, record->text, msg);
    r->stats.filtered += rc == 0;
    if (rc == 0)
        return 0;
    return r->selection ? add_row(r, record->text, msg) : add_text(r, record->text, msg);
}

/* --- the first record ------------------------------------------------------------------------- */

/* A comment that `where` excludes must not decide how wide the table is. */
static bool is_excluded_comment(struct table_reader *r, const struct raw_record *record)
{
    if (r->options->header || !record->fields || !advise_comment(r, record->text))
        return false;
    for (unsigned i = 0; i < r->where->n; i++) {
        const struct condition *c = &r->where->conditions[i];
        if (c->column.number == 1 &&
            condition_holds(c, column_cut(&c->column, field_at(r, 0)), r->options->point) == 0)
            return true;
    }
    return false;
}

/* Gives the header the form of the records that are passed on. */
static void rewrite_header(struct table_reader *r, struct bytes text)
{
    text.n = standardize(r, text);
    if (r->order.from) {
        r->buffer[text.p + text.n - r->buffer] = '\n';
        (void)column_order_apply(r, text);
        text = enc_view(&r->order.record);
    }
    g_free(r->header);
    r->header = g_strndup((const char *)text.p, text.n);
}

static int take_first(struct table_reader *r, const struct raw_record *record, struct errmsg *msg)
{
    if (is_excluded_comment(r, record)) {
        r->stats.records += !r->head_only;
        r->stats.filtered += !r->head_only;
        r->blank.excluded = true;
        return 0;
    }
    int rc = header_bind(r, record, msg);
    r->verbatim = is_verbatim(r);
    if (rc == 0 && r->header)
        rewrite_header(r, record->text);
    return rc < 0 || r->options->header || r->head_only ? rc : take_record(r, record, msg);
}

static int check_blank_lines(struct table_reader *r, const struct raw_record *record,
                             struct errmsg *msg)
{
    const struct bytes text = record->text;
    if (r->head_only || record->comment || is_title(r) || is_excluded_comment(r, record))
        return 0;
    return blank_lines_check(r, record,
                             is_blank(r, text) && !memchr(text.p, r->options->sep, text.n), msg);
}

/* Quotes mean nothing in the lines of `skip-lines`. */
static inline bool next_record(struct table_reader *r, struct raw_record *ret)
{
    return is_title(r) && r->options->skip_lines ? splitter_next_line(&r->splitter, ret)
                                                 : splitter_next(&r->splitter, ret);
}

static bool begins_padding(struct table_reader *r, const struct raw_record *record)
{
    if (!is_blank(r, record->text) || r->head_only || !table_from_spreadsheet(r->options))
        return false;
    if (empty_rows_begin_at(r, record->text.p))
        return true;
    if (!is_left_out(r, record))
        r->empty.last_kept = r->stats.records + 1;
    return false;
}

int records_read(struct table_reader *r, size_t *ret_used, struct errmsg *msg)
{
    const uint8_t sep = (uint8_t)r->options->sep;
    struct raw_record record;
    int rc = 0;
    r->buffer[r->length] = '\n';
    if (r->options->syntax == TABLE_JSON)
        json_paths_expect(r);
    r->has_quotes = r->options->check_quotes && memchr(r->buffer, '"', r->length);
    r->has_guards = table_has_guards(r->options) &&
                    formula_may_have_guards(r->options->sep, bytes_of(r->buffer, r->length));
    r->empty.rows_end = r->buffer;
    r->verbatim = is_verbatim(r);
    r->splitter.dialect = r->form.dialect;
    splitter_start(&r->splitter, r->buffer, r->length);
    while (rc == 0 && !(r->head_only && r->bound) && next_record(r, &record)) {
        if (*record.text.p == sep && begins_padding(r, &record)) {
            r->splitter.at = record.text.p;
            break;
        }
        if (r->blank.unchecked && (rc = check_blank_lines(r, &record, msg)) < 0)
            break;
        if (record.text.n > RECORD_MAX) /* never skipped: quote_state.h relies on that */
            rc = table_too_long(r, msg);
        else if (record.runaway && is_title(r) && r->line + record.lines > r->options->header)
            rc = table_fail(
                r, msg, -ERR_FORMAT,
                "a quote in the title is not closed (write header: yes and skip-lines: %u)",
                r->options->header - 1);
        else if (is_left_out(r, &record))
            leave_out(r, &record);
        else
            rc = r->bound ? take_record(r, &record, msg) : take_first(r, &record, msg);
        r->line += record.lines;
    }
    *ret_used = (size_t)(r->splitter.at - r->buffer);
    return rc < 0 ? rc : flush(r, msg);
}
