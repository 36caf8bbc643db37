/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/map_table.h"

#include "mr/base/last_column.h"
#include "mr/task/process/skip.h"
#include "mr/task/process/sources.h"

/* --- what the reader finds -------------------------------------------------------------------- */

static int take_rows(void *ctx, const struct rows *rows, struct errmsg *msg)
{
    struct map_table *t = ctx;
    return row_output_put(&t->rows, rows, table_headings(t->reader), msg);
}

static int take_text(void *ctx, const struct table_text *text, struct errmsg *msg UNUSED)
{
    struct map_table *t = ctx;
    if (!spec_runs(&t->input->t->spec->map)) {
        if (text->offset == TABLE_NO_OFFSET)
            t->input->t->first = PLACE_UNKNOWN;
        return t->map(t->ctx, text);
    }
    if (!t->next)
        t->first = text->offset;
    else if (text->offset != t->next)
        t->first = PLACE_UNKNOWN;
    t->next = text->offset == TABLE_NO_OFFSET ? text->offset : text->offset + text->n;
    g_byte_array_append(t->text, text->p, (guint)text->n);
    return 0;
}

static int take_bad(void *ctx, struct bytes record, uint64_t offset, struct errmsg *msg)
{
    struct map_table *t = ctx;
    unsigned lines = table_record_lines(record);
    g_autofree char *why = lines > 1
                               ? g_strdup_printf("%u lines, which all count: %s", lines, msg->text)
                               : g_strdup(msg->text);
    return skip_records(t->input->t, &(struct record){.key = record}, lines, offset, why);
}

bool map_table_follows_headers(const struct spec *s)
{
    const bool sees_files = s->feeds_files || !s->pack;
    return spec_runs(&s->map) &&
           ((sees_files && s->table.last_read == LAST_COLUMN_UNKNOWN) ||
            sources_mention(s, "MR_HEADER") || sources_mention(s, "MR_INPUT"));
}

static bool follows_headers(void *ctx)
{
    const struct map_table *t = ctx;
    return map_table_follows_headers(t->input->t->spec);
}

static_assert(TABLE_NO_OFFSET == PLACE_UNKNOWN, "offsets pass between the two unchanged");

/* --- reading ---------------------------------------------------------------------------------- */

/* A malformed file fails every attempt. */
static int judge(struct map_table *t, int rc)
{
    t->input->t->fatal |= rc == -ERR_FORMAT || rc == -ERR_NOT_FOUND;
    return rc;
}

/* more: what input_next has returned with these bytes. A sample may end within a record. */
static int feed(struct map_table *t, int more, struct bytes b)
{
    struct task *task = t->input->t;
    if (more < 0)
        return more;
    t->ended = !more;
    t->bytes_in += more ? b.n : 0;
    int rc = more ? table_feed(t->reader, b, &task->msg) : table_flush(t->reader, &task->msg);
    if (rc == 0 && !more) {
        if (t->input->beyond.other)
            table_row_follows(t->reader);
        rc = table_end(t->reader, &task->msg);
        rc = task->sample && rc == -ERR_FORMAT ? 0 : rc;
    }
    task->records_in = table_stats(t->reader).records;
    task_progress(task, false);
    return rc < 0 ? judge(t, rc) : more;
}

static int take_head(struct map_table *t, bool resumes)
{
    struct task *task = t->input->t;
    g_autofree uint8_t *head = g_malloc(TABLE_HEAD_BYTES);
    size_t n = 0;
    int rc = input_read_head(t->input, head, TABLE_HEAD_BYTES, &n);
    if (rc < 0)
        return rc;
    if (resumes)
        return judge(t, table_resume(t->reader, bytes_of(head, n), task->first, &task->msg));
    return judge(t, table_examine_head(t->reader, bytes_of(head, n), &task->msg));
}

/* The file's head comes with the first data, which shows where exactly the split begins. */
static int step(struct map_table *t, bool resumes)
{
    struct bytes b = BYTES_NONE;
    int more = input_next(t->input, &b);
    int rc = more >= 0 && (resumes || t->input->file_head.n) ? take_head(t, resumes) : 0;
    return rc < 0 ? rc : feed(t, more, b);
}

int map_table_step(struct map_table *t)
{
    return t->ended ? 0 : step(t, false);
}

void map_table_begin_file(struct table_reader *r, const struct spec *s, const char *path)
{
    table_begin(r, path, s->select.n ? spec_side_selection(s, spec_side(s, path)) : NULL);
    table_begin_side(r, spec_header_side(s, path));
}

int map_table_begin(struct map_table *t, uint64_t offset)
{
    const struct spec *s = t->input->t->spec;
    map_table_begin_file(t->reader, s, t->input->path);
    row_output_begin_file(&t->rows, t->input->path);
    table_begin_where(t->reader, &t->rows.where);
    if (spec_joins_columns(s) || s->table.one_order)
        table_expect_headings(t->reader,
                              t->rows.headings->names[spec_header_side(s, t->input->path)]);
    g_byte_array_set_size(t->text, 0);
    t->ended = t->text_taken = false;
    t->first = t->next = 0;
    int rc = offset ? step(t, true) : 0;
    while (rc >= 0 && s->table.header && !t->ended && !table_header(t->reader))
        rc = map_table_step(t);
    /* Later members do not know their offsets in the text, and would take the header for a row. */
    if (rc >= 0 && s->table.header && !table_header(t->reader) && t->input->marked)
        return judge(t, errmsg_set(&t->input->t->msg, -ERR_FORMAT,
                                   "%s:1: the first split has only blank lines (write split: file)",
                                   t->input->path));
    return MIN(rc, 0);
}

int map_table_next(struct map_table *t, struct bytes *ret)
{
    struct task *task = t->input->t;
    if (t->text_taken)
        g_byte_array_set_size(t->text, 0);
    t->text_taken = true;
    while (!t->text->len && !t->ended) {
        int rc = map_table_step(t);
        if (rc < 0)
            return rc;
    }
    *ret = bytes_of(t->text->data, t->text->len);
    if (ret->n)
        return 1;
    /* From here on, `skip-bad` counts offsets within what the command got. */
    bool known = t->first != PLACE_UNKNOWN && task->first != PLACE_UNKNOWN;
    task->first = known ? task->first + t->first : PLACE_UNKNOWN;
    t->first = 0;
    return 0;
}

/* --- all files -------------------------------------------------------------------------------- */

void map_table_init(struct map_table *t, struct input *input, struct map_out *out,
                    map_table_fn *map, void *ctx)
{
    const struct task *task = input->t;
    bool skips = task->spec->skip_bad || task->sample;
    const struct table_sink sink = {take_rows, take_text,          skips ? take_bad : NULL,
                                    t,         &input->t->remarks, follows_headers};
    *t = (struct map_table){.input = input, .map = map, .ctx = ctx};
    row_output_init(&t->rows, task->spec, &task->headings, out);
    t->reader = table_reader_create(&task->spec->table, &sink);
    t->text = g_byte_array_new();
    if (task->spec->map.builtin == BUILTIN_SELECT) /* the reader knows the record and its place */
        out->skipper = (struct skipper){0};
}

void map_table_finish(struct map_table *t)
{
    table_reader_destroy(t->reader);
    row_output_finish(&t->rows);
    if (t->text)
        g_byte_array_unref(t->text);
    *t = (struct map_table){0};
}

/* Even a plain filter may, as for the diagonal of a matrix. */
static bool may_need_own_order(const struct spec *s)
{
    return spec_runs(&s->map) &&
           (!s->split || !strstr(s->map.text, "MR_HEADER") || strstr(s->map.text, "MR_INPUT"));
}

void map_table_count(const struct map_table *t)
{
    struct table_stats stats = table_stats(t->reader);
    if (stats.reordered && may_need_own_order(t->input->t->spec))
        remarks_add(&t->input->t->remarks, REMARK_WARNING, "order",
                    "all files reach the command in the column order of the first (if it needs "
                    "each file's own order, replace header by skip-lines)");
    if (stats.blank)
        task_counter("raftfs\tskipped-blank-lines", stats.blank);
    if (stats.titles)
        task_counter("raftfs\tskipped-title-lines", stats.titles);
    if (stats.comments)
        task_counter("raftfs\tskipped-comment-lines", stats.comments);
    if (stats.filtered)
        task_counter("raftfs\tskipped-by-where", stats.filtered);
    uint64_t null_keys = join_rows_null_keys(&t->rows.join, task_is_first());
    if (null_keys)
        task_counter("raftfs\tskipped-empty-keys", null_keys);
}
