/* SPDX-License-Identifier: Apache-2.0 */
/* From the bytes of a file to text in a buffer: byte order marks, encodings and line ends. */
#include "mr/table/reader_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include "cluster/base/poison.h"
#include "mr/base/converter.h"
#include "mr/base/escape.h"
#include "mr/base/record.h"

#define SLICE_BYTES   KIB(128) /* copied at a time, so that it is parsed from the cache */
#define PADDING       128
#define EXCERPT_BYTES 100
#define UTF8_GROWTH   4 /* bytes of UTF-8 for one of any encoding, at most */

static_assert(PADDING > DELIMITERS_BLOCK && PADDING > JSON_PADDING && PADDING > ROW_PADDING,
              "padding");

/* --- errors ----------------------------------------------------------------------------------- */

char *table_excerpt(struct bytes text)
{
    GString *s = g_string_new(NULL);
    escape_line(s, bytes_of(text.p, MIN(text.n, EXCERPT_BYTES)));
    g_string_append(s, text.n > EXCERPT_BYTES ? "..." : "");
    return g_strdelimit(g_string_free(s, FALSE), "\t", ' ');
}

int table_fail(const struct table_reader *r, struct errmsg *msg, int code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    g_autofree char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    if (r->origin == TABLE_NO_OFFSET)
        return errmsg_set(msg, code, "%s: line %" PRIu64 " of the split: %s", r->path, r->line,
                          text);
    if (r->origin)
        return errmsg_set(msg, code,
                          "%s" TABLE_AT_LINE "%" PRIu64 TABLE_AFTER_BYTE "%" PRIu64 ": %s", r->path,
                          r->line, r->origin, text);
    return errmsg_set(msg, code, "%s:%" PRIu64 ": %s", r->path, r->line, text);
}

void table_warn(const struct table_reader *r, const char *topic, const char *text)
{
    struct errmsg placed;
    table_fail(r, &placed, 0, "%s", text);
    remarks_add(r->sink.remarks, REMARK_WARNING, topic, "%s", placed.text);
}

int table_object(const struct table_reader *r, struct errmsg *msg, const char *topic,
                 const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    g_autofree char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    struct errmsg placed;
    table_fail(r, &placed, 0, "%s", text);
    return remarks_object(r->sink.remarks, msg, -ERR_NOT_FOUND, topic, "%s", placed.text);
}

int table_too_long(const struct table_reader *r, struct errmsg *msg)
{
    return table_fail(r, msg, -ERR_FORMAT, "a line is longer than %d MiB (%s)",
                      (int)(RECORD_MAX >> 20),
                      r->options->syntax == TABLE_CSV ? "is a closing quote missing?"
                                                      : "each record needs a line of its own");
}

/* --- text ------------------------------------------------------------------------------------- */

static void reserve(struct table_reader *r, size_t n)
{
    if (r->length + n + PADDING <= r->capacity)
        return;
    r->capacity = r->length + n + PADDING + SLICE_BYTES;
    r->buffer = g_realloc(r->buffer, r->capacity);
    g_free(r->scratch);
    r->scratch = g_malloc0(r->capacity);
}

static uint64_t count_byte(struct bytes text, uint8_t c)
{
    uint64_t n = 0;
    for (size_t i = 0; i < text.n; i++)
        n += text.p[i] == c;
    return n;
}

static void look_for_utf8(struct table_reader *r, struct bytes raw)
{
    size_t at = utf8_probe_feed(&r->probe, raw);
    if (at < raw.n)
        r->utf8_line = r->line + count_byte(bytes_of(r->buffer, r->length), '\n') +
                       count_byte(bytes_of(raw.p, at), r->form.returns ? '\r' : '\n');
}

/* Only the end shows this: a single word may be valid in both encodings. */
static int check_not_utf8(struct table_reader *r, struct errmsg *msg)
{
    if (!r->probe.found || r->probe.invalid)
        return 0;
    r->line = r->utf8_line;
    return table_fail(r, msg, -ERR_FORMAT,
                      "the text is UTF-8, not %s (remove encoding, and convert the files that "
                      "need it with iconv)",
                      r->options->encoding);
}

/* False: it has stopped at bytes that are no character. */
static bool convert(struct table_reader *r, struct bytes raw)
{
    if (!r->form.wide)
        look_for_utf8(r, raw);
    g_byte_array_append(r->pending, raw.p, (guint)raw.n);
    gsize in = r->pending->len, out = in * UTF8_GROWTH;
    reserve(r, out);
    char *from = (char *)r->pending->data, *to = (char *)r->buffer + r->length;
    bool ok = g_iconv(r->converter, &from, &in, &to, &out) != (gsize)-1 || errno == EINVAL;
    r->length = (size_t)((uint8_t *)to - r->buffer);
    g_byte_array_remove_range(r->pending, 0, r->pending->len - (guint)in);
    return ok;
}

static int not_convertible(const struct table_reader *r, struct errmsg *msg)
{
    return table_fail(r, msg, -ERR_FORMAT, "the text is not %s (%s)",
                      r->form.wide ? r->form.wide : r->options->encoding,
                      r->form.wide ? "save the file as UTF-8" : "correct encoding");
}

/* Passes on the whole records of the buffer, and keeps the rest. */
static int read_buffer(struct table_reader *r, struct errmsg *msg)
{
    const size_t readable = r->length + PADDING;
    size_t used;
    memset(r->buffer + r->length, 0, PADDING);
    /* The parsers use raw pointers, and the spare room would hide an overread. */
    ASAN_POISON_MEMORY_REGION(r->buffer + readable, r->capacity - readable);
    int rc = records_read(r, &used, msg);
    ASAN_UNPOISON_MEMORY_REGION(r->buffer + readable, r->capacity - readable);
    if (rc < 0)
        return rc;
    r->length -= used;
    r->offset += used;
    memmove(r->buffer, r->buffer + used, r->length);
    return 0;
}

static void append(struct table_reader *r, struct bytes text)
{
    reserve(r, text.n);
    if (text.n)
        memcpy(r->buffer + r->length, text.p, text.n);
    r->length += text.n;
}

/* Reads the lines that were held back. The buffer has what follows them, and keeps it. */
static int read_held(struct table_reader *r, struct errmsg *msg)
{
    g_autoptr(GByteArray) lines = g_byte_array_new();
    g_autofree uint8_t *rest = g_memdup2(r->buffer, r->length);
    const size_t n_rest = r->length;
    int rc = 0;
    r->length = 0;
    r->empty.holds = false;
    r->empty.are_rows = true;
    while (rc == 0 && empty_rows_next(&r->empty, r->options->sep, SLICE_BYTES, lines)) {
        append(r, bytes_of(lines->data, lines->len));
        rc = read_buffer(r, msg);
    }
    r->empty.are_rows = false;
    append(r, bytes_of(rest, n_rest));
    return rc;
}

/* As read_buffer, but holds back the padding that the buffer ends with. */
static int drain(struct table_reader *r, struct errmsg *msg)
{
    bool has_rows = true;
    int rc = r->empty.holds ? empty_rows_hold(r, &has_rows, msg) : 0;
    if (rc == 0 && has_rows && r->empty.holds)
        rc = read_held(r, msg);
    if (rc == 0 && has_rows)
        rc = read_buffer(r, msg);
    if (rc == 0 && has_rows && r->empty.holds)
        rc = empty_rows_hold(r, &has_rows, msg);
    return rc == 0 && r->length > RECORD_MAX ? table_too_long(r, msg) : rc;
}

/* A first line that the spec skips anyway may name any separator. */
static int check_named_sep(const struct table_reader *r, struct errmsg *msg)
{
    const struct table_options *o = r->options;
    const char named = r->form.named_sep, alone[] = {named, '\0'};
    if (!named || named == o->sep || table_first_line(o) > 1 ||
        table_is_comment(o->comment, bytes_of(r->buffer, r->length)))
        return 0;
    return table_fail(r, msg, -ERR_NOT_FOUND,
                      "the first line names another separator (write sep: %s)",
                      named == '\t'  ? "TAB"
                      : named == ' ' ? "SPACE"
                                     : alone);
}

static int add_slice(struct table_reader *r, struct bytes raw, struct errmsg *msg)
{
    size_t from = r->length;
    bool ok = !r->converter || !raw.n || convert(r, raw);
    append(r, r->converter ? BYTES_NONE : raw);
    if (!r->started && r->form.wide)
        text_form_examine(&r->form, r->options, bytes_of(r->buffer, r->length));
    int rc = r->started ? 0 : check_named_sep(r, msg);
    if (rc < 0)
        return rc;
    r->started = true;
    for (size_t i = from; r->form.returns && i < r->length; i++)
        r->buffer[i] = r->buffer[i] == '\r' ? '\n' : r->buffer[i];
    rc = drain(r, msg);
    return rc < 0 || ok || (r->head_only && r->bound) ? rc : not_convertible(r, msg);
}

/* Decides by the file's head how to read it, and reads that head. A mark overrides `encoding`. */
static int start(struct table_reader *r, struct bytes head, struct errmsg *msg)
{
    r->form = text_form_of(r->options, head);
    const char *encoding = r->form.wide || r->form.mark_bytes ? r->form.wide : r->options->encoding;
    if (encoding && strcmp(encoding, "bytes") != 0) {
        const int rc = converter_open(encoding, &r->converter, msg);
        if (rc < 0)
            return rc;
    }
    r->offset = r->form.mark_bytes;
    return add_slice(r, head.n ? bytes_of(head.p + r->offset, head.n - r->offset) : head, msg);
}

/* The last line need not have a line end. */
static int end_line(struct table_reader *r, struct errmsg *msg)
{
    if (!r->length)
        return 0;
    const bool may_be_padding =
        r->form.crlf && r->buffer[r->length - 1] == (uint8_t)r->options->sep;
    append(r, bytes_str(may_be_padding ? "\r\n" : "\n"));
    return drain(r, msg);
}

/* Nothing more is fed. */
static int end_padding(struct table_reader *r, struct errmsg *msg)
{
    if (!r->empty.holds)
        return 0;
    if (!r->empty.row_follows)
        empty_rows_drop(r);
    return read_held(r, msg);
}

/* --- files ------------------------------------------------------------------------------------ */

static void rewind_file(struct table_reader *r)
{
    header_forget(r);
    if (r->converter)
        g_iconv_close(TAKE(r->converter));
    g_byte_array_set_size(r->pending, 0);
    r->empty = (struct empty_rows){.runs = g_array_set_size(r->empty.runs, 0)};
    r->form = (struct text_form){0};
    r->probe = (struct utf8_probe){0};
    r->started = r->head_only = false;
    r->origin = r->skip = r->offset = r->length = r->run.n = r->n_rows = 0;
    r->line = r->below_title = 1;
}

void table_begin(struct table_reader *r, const char *path, const struct selection *selection)
{
    rewind_file(r);
    r->path = path;
    r->selection = selection;
    r->where = &r->options->where;
    r->titles = r->stats.titles;
    r->blank = (struct blank_lines){0};
    r->allow_missing = r->has_header = false;
    table_expect_headings(r, NULL);
}

void table_begin_where(struct table_reader *r, const struct where *where)
{
    r->where = where;
}

void table_allow_missing_where(struct table_reader *r)
{
    r->allow_missing = true;
}

/* Where line `line` begins. */
static uint64_t find_line(struct bytes text, uint64_t line)
{
    size_t at = 0;
    for (; line > 1 && at < text.n; at++)
        line -= text.p[at] == '\n';
    return at;
}

/* Reads up to the header or first record, and passes nothing on. */
static int read_head(struct table_reader *r, struct bytes head, struct errmsg *msg)
{
    r->head_only = true;
    int rc = start(r, head, msg);
    return rc == 0 && !r->bound && head.n < TABLE_HEAD_BYTES ? end_line(r, msg) : rc;
}

static void decide_blank_lines(struct table_reader *r, struct bytes head)
{
    struct errmsg ignored; /* it comes again when that record is read */
    if (!blank_lines_need_head(r))
        return;
    r->blank.decided = true;
    if (read_head(r, head, &ignored) == 0)
        blank_lines_decide(r, head.n < TABLE_HEAD_BYTES);
    rewind_file(r);
}

static int start_with_pending(struct table_reader *r, struct errmsg *msg)
{
    g_autoptr(GByteArray) head = r->pending;
    r->pending = g_byte_array_new();
    decide_blank_lines(r, bytes_of(head->data, head->len));
    return start(r, bytes_of(head->data, head->len), msg);
}

int table_examine_head(struct table_reader *r, struct bytes head, struct errmsg *msg)
{
    decide_blank_lines(r, head);
    int rc = r->options->header ? read_head(r, head, msg) : 0;
    r->has_header = r->bound;
    rewind_file(r);
    return rc;
}

int table_resume(struct table_reader *r, struct bytes head, uint64_t offset, struct errmsg *msg)
{
    decide_blank_lines(r, head);
    int rc = read_head(r, head, msg);
    if (rc < 0)
        return rc;
    if ((r->options->header || r->line <= r->options->skip_lines) && !r->bound &&
        head.n >= TABLE_HEAD_BYTES)
        return table_fail(r, msg, -ERR_FORMAT,
                          "the header does not end within %d KiB (is a closing quote missing? "
                          "otherwise write split: file)",
                          (int)(TABLE_HEAD_BYTES >> 10));
    uint64_t below = find_line(head, r->options->header ? r->line : r->below_title);
    r->skip = offset < below ? below - offset : 0;
    r->origin = offset;
    r->head_only = false;
    r->probe = (struct utf8_probe){.invalid = r->probe.invalid};
    r->length = r->offset = 0;
    r->line = 1;
    g_byte_array_set_size(r->pending, 0);
    return 0;
}

static struct bytes take(struct bytes *from, uint64_t most)
{
    struct bytes part = bytes_of(from->p, MIN(from->n, most));
    *from = bytes_of(from->p + part.n, from->n - part.n);
    return part;
}

int table_feed(struct table_reader *r, struct bytes text, struct errmsg *msg)
{
    int rc = 0;
    if (!text.n)
        return 0;
    if (r->origin && !text_form_splits(&r->form))
        return errmsg_set(msg, -ERR_FORMAT, "%s %s, so it cannot be split (write split: file)",
                          r->path, r->form.wide ? "is not UTF-8" : "ends its lines with CR alone");
    if (!r->started) {
        struct bytes part = take(&text, TABLE_HEAD_BYTES - r->pending->len);
        g_byte_array_append(r->pending, part.p, (guint)part.n);
        rc = r->pending->len == TABLE_HEAD_BYTES ? start_with_pending(r, msg) : 0;
    }
    for (; r->skip && text.n; r->skip--, r->offset++)
        r->line += *take(&text, 1).p == '\n';
    /* A long record is parsed again with each slice, so slices grow with it. */
    while (rc == 0 && text.n)
        rc = add_slice(r, take(&text, MAX(SLICE_BYTES, r->length)), msg);
    return rc;
}

int table_flush(struct table_reader *r, struct errmsg *msg)
{
    return r->started ? 0 : start_with_pending(r, msg);
}

void table_row_follows(struct table_reader *r)
{
    r->empty.row_follows = true;
}

int table_end(struct table_reader *r, struct errmsg *msg)
{
    int rc = table_flush(r, msg);
    if (rc == 0 && r->pending->len)
        rc = not_convertible(r, msg);
    /* This comes first, because other splits take a last line without an end for padding, too. */
    if (rc == 0)
        rc = end_padding(r, msg);
    if (rc == 0)
        rc = end_line(r, msg);
    if (rc == 0)
        rc = end_padding(r, msg);
    if (rc == 0)
        empty_rows_warn(r);
    if (rc == 0)
        rc = check_not_utf8(r, msg);
    if (rc == 0)
        rc = blank_lines_end(r, msg);
    if (rc == 0 && !r->length && !r->bound && !r->origin && r->options->header && !r->has_header &&
        r->stats.titles > r->titles)
        return table_fail(r, msg, -ERR_FORMAT,
                          "the file ends before its header in line %u (correct header, or read "
                          "this file in another job%s)",
                          table_first_line(r->options),
                          r->offset < KIB(1) ? "" : "; after a very long title, write split: file");
    if (rc < 0 || !r->length)
        return rc;
    g_autofree char *shown = table_excerpt(bytes_of(r->buffer, r->length));
    const char *advice = advise_quotes(r, bytes_of(r->buffer, r->length));
    return table_fail(r, msg, -ERR_FORMAT, "%s ends inside quotes (%s): %s", r->path,
                      advice ? advice : "add the missing quote", shown);
}

/* --- the reader ------------------------------------------------------------------------------- */

struct table_reader *table_reader_create(const struct table_options *options,
                                         const struct table_sink *sink)
{
    struct table_reader *r = g_new0(struct table_reader, 1);
    r->options = options;
    r->sink = *sink;
    for (unsigned i = 0; i < options->where.n; i++) {
        const struct condition *c = &options->where.conditions[i];
        r->unmatched |= (uint64_t)(c->typo || c->has_operator) << i;
    }
    null_words_examine(r);
    r->pending = g_byte_array_new();
    r->empty.runs = g_array_new(FALSE, FALSE, sizeof(struct line_run));
    r->nodes = g_ptr_array_new_with_free_func(g_free);
    r->splitter.syntax = options->syntax;
    r->splitter.fields = g_new(struct field, COLUMNS_MAX);
    return r;
}

void table_reader_destroy(struct table_reader *r)
{
    if (!r)
        return;
    table_begin(r, NULL, NULL);
    json_parser_destroy(r->json);
    g_ptr_array_unref(r->nodes);
    g_byte_array_unref(r->pending);
    g_array_unref(r->empty.runs);
    g_free(r->splitter.fields);
    g_free(r->buffer);
    g_free(r->scratch);
    column_map_finish(&r->columns);
    g_strfreev(r->first_names);
    g_free(r->first_path);
    column_names_finish(r);
    if (r->null_parts)
        g_ptr_array_unref(r->null_parts);
    g_free(r);
}

const char *table_header(const struct table_reader *r)
{
    return r->header;
}

char *const *table_names(const struct table_reader *r)
{
    return r->names;
}

char *const *table_headings(const struct table_reader *r)
{
    return r->headings;
}

struct table_stats table_stats(const struct table_reader *r)
{
    return r->stats;
}

unsigned table_record_lines(struct bytes record)
{
    return 1 + (unsigned)count_byte(record, '\n');
}
