/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one map task. */
#include "mr/task/task.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "mr/table/text_form.h"
#include "mr/task/builtin/builtin.h"
#include "mr/task/builtin/row_text.h"
#include "mr/task/io/input.h"
#include "mr/task/io/map_table.h"
#include "mr/task/io/wide_text.h"
#include "mr/task/process/command.h"
#include "mr/task/process/file_command.h"
#include "mr/task/process/items.h"
#include "mr/task/process/line_filter.h"
#include "mr/task/process/native.h"
#include "mr/task/process/piped_header.h"
#include "mr/task/process/skip.h"
#include "mr/task/sort/spill_scan.h"

#define OUT_BYTES KIB(256)

/* One map attempt: segments in, records to a collector or lines to fd 1. */
struct map {
    struct task *t;
    struct map_out out;
    struct sort_key_builder sort_key_builder;
    struct outbuf lines;
    struct map_builtin builtin;
    struct native *native;    /* or NULL: the map is no function of a library */
    struct native *combining; /* the function that combines; NULL: none */
    struct spill_scan to_combine;
    GByteArray *flat;
    struct bytes keys[COMBINE_BATCH]; /* emitted, each to be counted as one */
    size_t n_keys;
    enum combine_op op;
    struct input input;
    struct map_table table;  /* if the input is one */
    struct line_buffer in;   /* input of a built-in or a function */
    struct line_buffer from; /* output of a command */
    struct bytes lines_in;   /* that a built-in is at */
    uint64_t lines_at;       /* where they are in the text */
    struct format_scan scan; /* of the present file */
    uint64_t bytes_in;
    struct in_files files; /* with `feed: files` */
    struct items *items; /* with `each`; or NULL */
    bool header_sent;
    struct wide_text wide; /* open if the present file is converted */
    unsigned mark_bytes;   /* of a byte order mark that the next lines begin with */
};

static void took_input(struct map *m, struct bytes b)
{
    uint64_t before = m->scan.records;
    if (!m->input.container)
        (void)format_scan(&m->t->format, &m->scan, b.p, b.n);
    m->t->records_in += m->scan.records - before;
    m->bytes_in += b.n;
    task_progress(m->t, false);
}

/* --- what functions emit ---------------------------------------------------------------------- */

static int count_keys(struct map *m, struct errmsg *msg)
{
    size_t n = m->n_keys;
    m->n_keys = 0;
    return collect_ones(m->out.collector, m->keys, n, m->lines_in.p + m->lines_in.n, msg);
}

/* A key that lies in the input stays there until the next piece of it. So it need not be copied, and many
 * keys are counted much faster than one after the other. */
static int put_emitted(void *map, const struct record *r, struct errmsg *msg)
{
    struct map *m = map;
    const uint8_t *from = m->lines_in.p;
    bool one = m->op == COMBINE_COUNT || (r->value.n == 1 && *r->value.p == '1');
    if (!m->op || !one || m->out.sort_key_builder || r->key.p < from ||
        r->key.p >= from + m->lines_in.n)
        return map_out_record(&m->out, r, msg);
    m->keys[m->n_keys++] = r->key;
    return m->n_keys == COMBINE_BATCH ? count_keys(m, msg) : 0;
}

static int call_map(struct map *m, struct bytes whole)
{
    int rc = native_map(m->native, whole, m->lines_at);
    return rc == 0 && m->n_keys ? count_keys(m, &m->t->msg) : rc;
}

/* --- built-ins -------------------------------------------------------------------------------- */

static uint8_t *reserve_lines(void *map, size_t n)
{
    struct map *m = map;
    return lines_reserve(&m->in, n);
}

static int too_long(struct map *m, const char *what)
{
    return errmsg_set(&m->t->msg, -ERR_TOO_BIG, "%s: a line is longer than %d MiB", what,
                      (int)(RECORD_MAX >> 20));
}

static int feed_builtin(struct map *m, struct bytes whole)
{
    if (!m->table.reader)
        took_input(m, whole);
    if (m->mark_bytes && whole.n) {
        whole = bytes_of(whole.p + m->mark_bytes, whole.n - m->mark_bytes);
        m->lines_at += m->mark_bytes;
        m->mark_bytes = 0;
    }
    m->lines_in = whole;
    int rc = m->native ? call_map(m, whole)
                       : map_builtin_feed(&m->builtin, (uint8_t *)(uintptr_t)whole.p, whole.n,
                                          &m->t->msg);
    m->lines_at += whole.n;
    return rc;
}

static int feed_table_text(void *map, const struct table_text *text)
{
    struct map *m = map;
    m->lines_at = text->offset == TABLE_NO_OFFSET ? 0 : text->offset;
    m->builtin.line = text->line;
    return feed_builtin(m, bytes_of(text->p, text->n));
}

/* A record of `lines_in`, or one that the map has made. */
static int skip_line(void *map, const struct record *r, struct errmsg *msg)
{
    struct map *m = map;
    const uint8_t *from = m->lines_in.p;
    bool known = from && r->key.p >= from && r->key.p < from + m->lines_in.n;
    char *why = g_strdup(msg->text);
    int rc = skip_record(m->t, r, known ? m->lines_at + (uint64_t)(r->key.p - from) : PLACE_UNKNOWN,
                         why);
    g_free(why);
    return rc;
}

static int not_whole(struct map *m, const char *what, const struct format *f)
{
    m->t->fatal = true;
    if (f->kind == FORMAT_FIXED)
        return errmsg_set(&m->t->msg, -ERR_FORMAT, "%s ends in the middle of a record of %u bytes",
                          what, f->bytes);
    return errmsg_set(&m->t->msg, -ERR_FORMAT, "%s ends inside quotes", what);
}

static int map_read_table(struct map *m, uint64_t off)
{
    int rc = map_table_begin(&m->table, off);
    while (rc >= 0 && (rc = map_table_step(&m->table)) > 0)
        continue;
    return rc;
}

static int find_encoding(struct map *m, uint64_t off)
{
    m->mark_bytes = 0;
    if (off || !spec_converts_lines(m->t->spec))
        return 0;
    const int rc = input_examine(&m->input);
    if (rc < 0)
        return rc;
    const struct text_form form = text_form_encoding(m->input.ahead, true);
    m->mark_bytes = form.mark_bytes ? 3 : 0; /* in UTF-8 */
    if (!form.wide)
        return 0;
    m->t->first = PLACE_UNKNOWN;
    return wide_text_open(&m->wide, form.wide, &m->t->msg);
}

/* Puts the next text of a wide file into m->in, as input_next_into does with that of others. */
static int next_converted(struct map *m, struct bytes *ret)
{
    struct bytes piece;
    const int rc = input_next(&m->input, &piece);
    if (rc >= 0 && m->input.marked) {
        m->t->fatal = true;
        return errmsg_set(&m->t->msg, -ERR_FORMAT,
                          "%s is not UTF-8, so it cannot be split (write split: file)",
                          m->input.path);
    }
    if (rc <= 0)
        return rc;
    uint8_t *to = lines_reserve(&m->in, wide_text_room(piece.n));
    *ret = bytes_of(to, wide_text_convert(&m->wide, piece, to));
    return 1;
}

static int map_run_builtin(struct map *m, const char *path, uint64_t off, uint64_t length)
{
    struct bytes b = BYTES_NONE, whole;
    int rc;
    if (m->native)
        native_begin_file(m->native, path);
    else
        map_builtin_segment(&m->builtin, path, off == 0);
    m->lines_at = 0;
    if (m->table.reader)
        return map_read_table(m, off);
    if ((rc = find_encoding(m, off)) < 0)
        return rc;
    const bool wide = m->wide.converter != NULL;
    while ((rc = wide ? next_converted(m, &b)
                      : input_next_into(&m->input, reserve_lines, m, &b)) > 0) {
        rc = m->input.in_shm && !m->input.decompressor && !wide
                 ? lines_join(&m->in, b, INPUT_SHM_HEADROOM, &whole)
                 : lines_commit(&m->in, b.n, &whole);
        if (rc < 0)
            return too_long(m, path);
        /* The worker ends the last line of a plain file, which makes that longer. */
        m->builtin.lacks_newline =
            m->input.decompressor ? m->input.added_mark : !wide && length && whole.n > length;
        rc = feed_builtin(m, whole);
        if (rc < 0)
            return rc;
    }
    if (rc < 0)
        return rc;
    if (lines_end(&m->in, &whole) < 0 && !m->t->sample)
        return not_whole(m, path, &m->t->format);
    m->builtin.lacks_newline = true;
    return m->native && m->t->sample ? 0 : feed_builtin(m, whole);
}

/* --- functions of libraries ------------------------------------------------------------------- */

static int next_to_combine(void *map, struct record *ret)
{
    struct map *m = map;
    struct record r;
    int rc = spill_scan_next(&m->to_combine, &r);
    if (rc > 0)
        *ret = sort_key_strip_fields(m->t->spec, &r, m->flat);
    return rc < 0 ? errmsg_set(&m->t->msg, rc, "%s", err_text(rc)) : rc;
}

static int combine_all(void *map, int spill, struct errmsg *msg)
{
    struct map *m = map;
    uint64_t records, groups;
    int rc = spill_scan_init(&m->to_combine, spill);
    if (rc < 0)
        return errmsg_set(msg, rc, "combine: %s", err_text(rc));
    m->flat = g_byte_array_new();
    rc = native_groups(m->combining, &records, &groups);
    if (rc == 0)
        rc = native_end(m->combining);
    g_byte_array_unref(m->flat);
    spill_scan_finish(&m->to_combine);
    return rc;
}

static int load_functions(struct map *m)
{
    struct task *t = m->t;
    const struct native_io map = {put_emitted, NULL, m, m->out.skipper};
    const struct native_io combine = {.put = put_emitted, .next = next_to_combine, .ctx = m};
    int rc = 0;
    if (t->spec->map.library)
        rc = native_create(t, &t->spec->map, NATIVE_MAP, &map, &m->native);
    if (rc == 0 && task_combines(t))
        rc = native_create(t, &t->spec->reduce, NATIVE_COMBINE, &combine, &m->combining);
    if (m->combining)
        collector_combine_by(m->out.collector, combine_all, m);
    return rc;
}

/* --- commands --------------------------------------------------------------------------------- */

static bool reads_table(const struct map *m)
{
    return m->table.reader && !m->input.container;
}

static int begin_command_input(struct map *m, uint64_t off)
{
    int rc = input_examine(&m->input);
    if (rc == 0)
        rc = line_filter_check(&m->input);
    m->t->one_record = input_is_verbatim(m->t->spec) || m->input.container;
    return rc == 0 && reads_table(m) ? map_table_begin(&m->table, off) : rc;
}

static int check_fixed_input(struct map *m, const char *path)
{
    bool checked = m->t->format.kind == FORMAT_FIXED && !m->t->one_record && !m->t->sample;
    return checked && m->scan.rest ? not_whole(m, path, &m->t->format) : 0;
}

static int map_feed_command(void *ctx, struct bytes *ret)
{
    struct map *m = ctx;
    if (reads_table(m))
        return map_table_next(&m->table, ret);
    int rc = input_next(&m->input, ret);
    if (rc <= 0)
        return rc;
    took_input(m, *ret);
    return 1;
}

static int collect_lines(struct map *m, struct bytes whole)
{
    const struct format *f = &m->t->spec->records;
    const uint8_t *p = whole.p, *end = p + whole.n;
    int rc = 0;
    while (p < end && rc == 0) {
        size_t n = format_first(f, p, (size_t)(end - p));
        rc = map_out_line(&m->out, p, n, &m->t->msg);
        p += n + format_has_mark(f);
    }
    return rc;
}

static int take_output(void *ctx, struct bytes b)
{
    struct map *m = ctx;
    struct bytes whole;
    memcpy(lines_reserve(&m->from, b.n), b.p, b.n);
    if (lines_commit(&m->from, b.n, &whole) < 0)
        return too_long(m, "output of the command");
    task_progress(m->t, false);
    return collect_lines(m, whole);
}

static void begin_output(void *map, const char *path)
{
    struct map *m = map;
    if (m->out.sort_key_builder)
        sort_key_begin_file(m->out.sort_key_builder, path);
}

static int end_output(void *map)
{
    struct map *m = map;
    struct bytes whole;
    if (lines_end(&m->from, &whole) < 0 && !m->t->sample)
        return not_whole(m, "the output of the command", &m->t->spec->records);
    return whole.n ? collect_lines(m, whole) : 0;
}

static int map_run_command(struct map *m, const char *path, uint64_t off, uint64_t length)
{
    const struct spec *s = m->t->spec;
    int rc = begin_command_input(m, off);
    if (rc < 0)
        return rc;
    const char *header = s->table.header ? table_header(m->table.reader) : NULL;
    char *more[] = {g_strdup_printf("MR_INPUT=%s", path),
                    g_strdup_printf("MR_OFFSET=%llu", (unsigned long long)off),
                    g_strdup_printf("MR_LENGTH=%llu", (unsigned long long)length),
                    s->table.header ? g_strconcat("MR_HEADER=", header, NULL) : NULL, NULL};
    char **env = task_env(m->t, more);
    struct command_io io = {map_feed_command, m->out.collector ? take_output : NULL, m};
    int status;
    rc = piped_header_run(m->t, &s->map, header, env, &io, &status);
    g_strfreev(env);
    for (int i = 0; more[i]; i++)
        g_free(more[i]);
    if (rc == 0)
        rc = task_judge(m->t, s->map.text, path, status);
    if (rc == 0)
        rc = check_fixed_input(m, path);
    return rc < 0 ? rc : end_output(m);
}

/* --- feed: files ------------------------------------------------------------------------------ */

static int map_add_file(struct map *m, const char *path, uint64_t off)
{
    const struct spec *s = m->t->spec;
    int rc = begin_command_input(m, off);
    if (rc < 0)
        return rc;
    const char *names = reads_table(m) ? table_header(m->table.reader) : NULL;
    g_autofree char *header = names ? g_strconcat(names, "\n", NULL) : g_strdup("");
    g_autofree char *suffix = in_files_map_suffix(s, path);
    const struct container *c = m->input.container;
    bool own_suffix = c && (c->is_table || !input_is_verbatim(s));
    const struct in_file file = {path, own_suffix ? c->suffix : suffix, bytes_str(header)};
    rc = in_files_add(&m->files, &file, map_feed_command, m);
    return rc < 0 ? rc : check_fixed_input(m, path);
}

static int map_run_on_files(struct map *m)
{
    const char *name = g_getenv("MR_TASK");
    m->t->place = name ? name : "-";
    return file_command_run(&m->files, true, &m->out);
}

/* For the reduce command: the names of the selected columns, or else the header of the input. */
static int send_builtin_header(struct map *m)
{
    const struct spec *s = m->t->spec;
    struct enc row CLEANUP(enc_finish) = {0};
    const char *header = table_header(m->table.reader);
    char *const *names = m->t->headings.names[JOIN_LEFT];
    if (!names)
        names = table_headings(m->table.reader);
    if (m->header_sent || (s->table.syntax == TABLE_JSON ? !names : !header))
        return 0;
    m->header_sent = true;
    if (!s->select.n)
        return file_command_send_header(m->t, bytes_str(header));
    for (unsigned i = 0; names[i]; i++) {
        if (i)
            enc_u8(&row, (uint8_t)s->sep);
        row_text_append_flat(s, bytes_str(names[i]), &row);
    }
    return file_command_send_header(m->t, enc_view(&row));
}

/* --- segments --------------------------------------------------------------------------------- */

static int map_run_segment(struct map *m, const char *path, uint64_t off, uint64_t length)
{
    begin_output(m, path);
    m->scan = (struct format_scan){0};
    input_begin(&m->input, path, off);
    const struct spec *s = m->t->spec;
    /* The worker prepends the first file, only so that its header is compared with the others. */
    bool header_only = s->table.by_position && off && !length;
    int rc = header_only           ? map_read_table(m, off)
             : !spec_runs(&s->map) ? map_run_builtin(m, path, off, length)
             : m->items ? items_take_segment(m->items)
             : s->feeds_files      ? map_add_file(m, path, off)
                                   : map_run_command(m, path, off, length);
    if (rc == 0 && s->map.builtin && !header_only)
        rc = map_builtin_end_segment(&m->builtin, &m->t->msg);
    if (rc == 0 && s->map.builtin && spec_passes_header(s))
        rc = send_builtin_header(m);
    wide_text_close(&m->wide);
    input_end(&m->input);
    return rc;
}

static int run_framed_segment(struct map *m, size_t n)
{
    if (n < 16 || n > 16 + 8192)
        return errmsg_set(&m->t->msg, -ERR_INVALID, "a segment head of %zu bytes", n);
    uint8_t *p = g_malloc(n);
    int rc = task_read_body(m->t, p, n);
    if (rc == 0) {
        char *path = g_strndup((const char *)p + 16, n - 16);
        rc = map_run_segment(m, path, get_le64(p), get_le64(p + 8));
        g_free(path);
    }
    g_free(p);
    return rc;
}

static int take_bound(struct map *m, size_t n)
{
    if (!m->out.collector || !m->t->spec->range)
        return errmsg_set(&m->t->msg, -ERR_INVALID, "a bound where there are no ranges");
    uint8_t *p = g_malloc(MAX(n, 1));
    int rc = task_read_body(m->t, p, n);
    if (rc == 0)
        collector_add_bound(m->out.collector, bytes_of(p, n));
    g_free(p);
    return rc;
}

static int map_run_segments(struct map *m)
{
    if (m->t->raw)
        return map_run_segment(m, "-", 0, 0);
    for (;;) {
        enum task_frame type;
        size_t n;
        int rc = task_read_head(m->t, &type, &n);
        if (rc < 0)
            return rc;
        if (type == TASK_END)
            return 0;
        if (type == TASK_COMPRESSION)
            rc = input_take_compression(&m->input, n);
        else if (type == TASK_ATTRIBUTES && m->items)
            rc = items_take_attributes(m->items, n);
        else if (type == TASK_ITEM && m->items)
            rc = items_take_announcement(m->items, n);
        else if (type == TASK_BOUND)
            rc = take_bound(m, n);
        else if (type == TASK_SEGMENT)
            rc = run_framed_segment(m, n);
        else
            rc = errmsg_set(&m->t->msg, -ERR_INVALID, "frame '%c' between segments", type);
        if (rc < 0)
            return rc;
    }
}

static int map_complete(struct map *m)
{
    struct task *t = m->t;
    task_counter("raftfs\tmap-input-records", t->records_in);
    task_counter("raftfs\tmap-input-bytes", m->bytes_in + m->table.bytes_in);
    if (m->table.reader)
        map_table_count(&m->table);
    if (m->table.reader)
        task_send_pieces(TASK_COLUMNS, table_column_map(m->table.reader));
    if (t->skipped)
        task_counter(TASK_SKIPPED_COUNTER, t->skipped);
    if (!m->out.collector) {
        int no = outbuf_flush(&m->lines);
        t->records_out = m->lines.lines;
        task_warn_of_guards(t, &m->lines);
        return no ? errmsg_set(&t->msg, -ERR_IO, "output: %s", strerror(no)) : 0;
    }
    int rc = collector_complete(m->out.collector, &t->msg);
    if (rc < 0)
        return rc;
    struct collect_stats st;
    struct spill_index x;
    collector_get_stats(m->out.collector, &st);
    t->records_out = st.records;
    task_counter("raftfs\tmap-output-records", st.records);
    task_counter("raftfs\tmap-spilled-records", st.spilled);
    if (st.empty)
        task_counter(TASK_EMPTY_COUNTER, st.empty);
    rc = spill_index_read(TASK_FILE, &x);
    if (rc < 0)
        return errmsg_set(&t->msg, rc, "map output: %s", err_text(rc));
    t->digest = spill_digest(x.sections, x.partitions);
    spill_index_finish(&x);
    return 0;
}

/* A stage may work on whole lines, but it may also have forgotten `sep`. rc: how the map has ended. */
static int report_omitted_sep(struct task *t, int rc)
{
    g_autofree char *text =
        g_strdup_printf("the previous stage writes \"%c\" between fields, but this one reads whole "
                        "lines (for fields, set sep in each stage)",
                        t->spec->rows_in.sep);
    const struct errmsg failure = t->msg;
    if (rc < 0)
        return errmsg_set(&t->msg, rc, "%s; %s", failure.text, text);
    if (t->skipped && !t->sample) /* skip-bad would hide the mistake */
        return remarks_object(&t->remarks, &t->msg, -ERR_CONFIG, "sep",
                              "records were skipped: %s; if that is meant, write sep: TAB", text);
    remarks_add(&t->remarks, REMARK_NOTE, "sep", "%s", text);
    return 0;
}

static void on_merge(void *task)
{
    task_progress(task, false);
}

int task_map(struct task *t)
{
    struct map m = {.t = t, .input = {.t = t}, .out = {.lines = &m.lines, .sep = t->spec->sep}};
    if (t->spec->skip_bad || t->sample) /* the last record of a sample may be cut */
        m.out.skipper = (struct skipper){skip_line, &m};
    in_files_init(&m.files, t, t->spec->map.text);
    t->format = m.in.format = t->spec->format;
    m.from.format = t->spec->records;
    outbuf_init(&m.lines, t->out, OUT_BYTES);
    m.lines.format = t->spec->records;
    m.lines.guards_formulas = t->spec->map.builtin && spec_guards_formulas(t->spec);
    if (t->partitions) {
        m.op = t->spec->combine && spec_adds_up(t->spec) ? combine_op_of(t->spec) : COMBINE_NONE;
        m.out.collector = collector_create(t->partitions, m.op, t->budget, TASK_FILE);
        collector_read_values(m.out.collector, value_reader_of(t->spec));
        collector_on_merge(m.out.collector, on_merge, t);
        if (t->local)
            collector_keep_plain(m.out.collector);
        if (t->spec->range)
            collector_use_ranges(m.out.collector);
        if (t->sample) /* bounds are made of the keys that decide the partition */
            t->spec->sort = t->spec->parts;
        if (sort_key_needed(t->spec)) {
            sort_key_init(&m.sort_key_builder, t->spec);
            m.sort_key_builder.distinct.only_keys = t->sample;
            m.out.sort_key_builder = &m.sort_key_builder;
        }
    }
    if (t->spec->table.syntax)
        map_table_init(&m.table, &m.input, &m.out, feed_table_text, &m);
    const struct item_sink sink = {begin_output, t->partitions ? take_output : NULL, end_output, &m};
    if (t->spec->each)
        m.items = items_create(&m.input, &sink, &m.bytes_in);
    int rc = map_builtin_init(&m.builtin, t->spec, &m.out, &t->msg);
    t->fatal = rc < 0;
    m.builtin.remarks = &t->remarks;
    if (rc == 0)
        rc = load_functions(&m);
    if (rc == 0 && m.items)
        rc = items_begin(m.items);
    if (rc == 0)
        rc = map_run_segments(&m);
    if (m.items)
        rc = items_end(m.items, rc);
    if (rc == 0 && m.files.n)
        rc = map_run_on_files(&m);
    if (rc == 0 && m.native)
        rc = native_end(m.native);
    if (rc == 0 && !t->sample)
        rc = sort_fields_check(&m.sort_key_builder.fields, t->spec, &t->remarks, &t->msg);
    if (rc == 0)
        rc = map_complete(&m);
    if (t->spec->omits_sep)
        rc = report_omitted_sep(t, rc);
    /* A bad value. A command may write another one next time. */
    t->fatal |= rc == -ERR_CONFIG && t->spec->map.builtin;
    items_destroy(m.items);
    native_destroy(m.native);
    native_destroy(m.combining);
    map_builtin_finish(&m.builtin);
    map_table_finish(&m.table);
    collector_destroy(m.out.collector);
    sort_key_finish(&m.sort_key_builder);
    outbuf_finish(&m.lines);
    lines_finish(&m.in);
    lines_finish(&m.from);
    in_files_finish(&m.files);
    input_finish(&m.input);
    return rc;
}
