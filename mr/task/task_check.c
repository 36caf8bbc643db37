/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `raftfs-task check`: reads the heads of input files as the job would, and describes them on standard
 * output. It fails with `fatal` only if the spec names a column that is not there, or would read
 * the wrong one. Other faults are described, and left for the job to report.
 */
#include "mr/task/task.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include "cluster/base/text/nearest.h"
#include "mr/base/escape.h"
#include "mr/task/io/map_table.h"
#include "mr/task/process/line_filter.h"
#include "mr/task/process/sources.h"

#define SHOWN_RECORDS 5
#define SHOWN_BYTES   200  /* of a field or record */
#define PATHS_MAX     1000 /* of JSON members */
#define CPU_S         5

struct check {
    struct task *t;
    struct input input;
    struct table_reader *reader;
    GByteArray *head; /* of the present file */
    GString *out;
    const char *label; /* of the lines for records; NULL: none are shown */
    unsigned shown;
    char *columns;                  /* the last such line */
    GPtrArray *paths;               /* of char *: the members of JSON records */
    GHashTable *seen;               /* the JSON columns that some record has */
    char **first_names[JOIN_SIDES]; /* for `one_order` */
    bool broken;                    /* some head is malformed */
    bool as_job;      /* the head is being read with the job's columns and conditions */
    unsigned skipped; /* records that it would skip */
};

/* --- showing ---------------------------------------------------------------------------------- */

static void show_bytes(GString *out, struct bytes b)
{
    g_autoptr(GString) s = g_string_new(NULL);
    escape_line(s, bytes_of(b.p, MIN(b.n, SHOWN_BYTES)));
    g_string_append_printf(out, "%s%s", s->str, b.n > SHOWN_BYTES ? "..." : "");
}

static bool begin_record(struct check *c)
{
    if (!c->label || c->shown == SHOWN_RECORDS)
        return false;
    c->shown++;
    g_string_append_printf(c->out, "%-10s", c->label);
    return true;
}

static int show_rows(void *check, const struct rows *rows, struct errmsg *msg UNUSED)
{
    struct check *c = check;
    for (unsigned i = 0; i < rows->n && begin_record(c); i++) {
        for (unsigned k = 0; k < rows->width; k++) {
            g_string_append(c->out, k == rows->keys ? " -> [" : " [");
            show_bytes(c->out, rows->fields[i * rows->width + k]);
            g_string_append_c(c->out, ']');
        }
        g_string_append_c(c->out, '\n');
    }
    return 0;
}

static void add_path(void *check, const char *path)
{
    struct check *c = check;
    if (c->paths->len < PATHS_MAX &&
        !g_ptr_array_find_with_equal_func(c->paths, path, g_str_equal, NULL))
        g_ptr_array_add(c->paths, g_strdup(path));
}

static int show_text(void *check, const struct table_text *text, struct errmsg *msg UNUSED)
{
    struct check *c = check;
    const struct spec *s = c->t->spec;
    for (size_t at = 0, n; at < text->n; at += n + 1) {
        n = format_first(&s->format, text->p + at, text->n - at);
        if (s->table.syntax == TABLE_JSON)
            table_list_paths(c->reader, bytes_of(text->p + at, n), add_path, c);
        if (!begin_record(c))
            continue;
        g_string_append_c(c->out, ' ');
        show_bytes(c->out, bytes_of(text->p + at, n));
        g_string_append_c(c->out, '\n');
    }
    return 0;
}

static int count_bad(void *check, struct bytes record, uint64_t offset UNUSED,
                     struct errmsg *msg UNUSED)
{
    struct check *c = check;
    c->broken |= c->as_job;
    c->skipped += c->as_job ? table_record_lines(record) : 0;
    return c->as_job && c->skipped > c->t->spec->skip_bad ? -ERR_FORMAT : 0;
}

/* If a script may tell, the tasks decide. */
static bool follows_headers(void *check)
{
    const struct spec *s = ((const struct check *)check)->t->spec;
    return (spec_runs(&s->map) && sources_have_files(s)) || map_table_follows_headers(s);
}

static void append_names(GString *out, char *const *names, size_t n, bool numbered)
{
    g_string_append(out, "columns   ");
    for (size_t i = 0; i < n; i++) {
        if (numbered)
            g_string_append_printf(out, "%s %zu", i ? "," : "", i + 1);
        g_string_append_c(out, ' ');
        show_bytes(out, bytes_str(names[i]));
    }
    g_string_append_c(out, '\n');
}

/* --- one file --------------------------------------------------------------------------------- */

/* 1: the head is all of the file. */
static int read_head(struct check *c, uint64_t size)
{
    struct bytes b;
    int rc = 0;
    g_byte_array_set_size(c->head, 0);
    while (c->head->len <= TABLE_HEAD_BYTES && (rc = input_next(&c->input, &b)) > 0)
        g_byte_array_append(c->head, b.p, (guint)b.n);
    bool whole = rc == 0 && size <= TASK_CHECK_BYTES;
    rc = input_discard(&c->input);
    return rc < 0 ? rc : whole;
}

static int parse_head(struct check *c, bool whole, const char *label)
{
    struct errmsg *msg = &c->t->msg;
    c->label = label;
    c->shown = 0;
    int rc = table_feed(c->reader, bytes_of(c->head->data, c->head->len), msg);
    if (rc == 0)
        rc = table_flush(c->reader, msg);
    if (rc < 0 || !whole)
        return rc;
    /* A row without its end may still be being written, so it refuses no job. */
    const bool is_row = table_header(c->reader) != NULL;
    rc = table_end(c->reader, msg);
    return rc == -ERR_NOT_FOUND && is_row ? -ERR_FORMAT : rc;
}

/* Shows the file as it is, unless it has the columns of the previous one. True if it was shown. */
static bool show_records(struct check *c, const char *path, bool whole)
{
    static const struct where everything;
    const struct table_options *o = &c->t->spec->table;
    struct column rest = {.text = (char *)"*", .rest = true};
    const struct selection all = {&rest, 1, 1};
    size_t start = c->out->len;
    table_begin(c->reader, path, o->strict && o->syntax != TABLE_JSON ? &all : NULL);
    table_begin_where(c->reader, &everything);
    c->as_job = false;
    (void)!parse_head(c, whole, "record"); /* the job's own reading finds the fault again */
    char *const *names = table_names(c->reader);
    g_autoptr(GString) columns = g_string_new(NULL);
    if (names)
        append_names(columns, names, g_strv_length((char **)(uintptr_t)names), true);
    else if (c->paths->len && !c->columns)
        append_names(columns, (char *const *)c->paths->pdata, c->paths->len, false);
    if (c->columns && (!names || strcmp(columns->str, c->columns) == 0)) {
        g_string_truncate(c->out, start);
        return false;
    }
    g_free(c->columns);
    c->columns = g_strdup(columns->str);
    g_autofree char *lines = g_strdup_printf("file       %s\n%s", path, columns->str);
    g_string_insert(c->out, (gssize)start, lines);
    return true;
}

static const struct column *column_of(const struct spec *s, unsigned i)
{
    if (i < s->select.n)
        return &s->select.columns[i];
    i -= s->select.n;
    if (i < s->join_columns[JOIN_RIGHT].n)
        return &s->join_columns[JOIN_RIGHT].columns[i];
    i -= s->join_columns[JOIN_RIGHT].n;
    return i < s->table.where.n ? &s->table.where.conditions[i].column : NULL;
}

/* A file that the map gets as it is, or cannot read. */
static int show_container(struct check *c, const char *path)
{
    const struct container *found = c->input.container;
    if (spec_container_remedy(c->t->spec, found) || line_filter_check(&c->input) < 0)
        g_string_append_printf(c->out, "file       %s\n" TASK_CHECK_ERROR "%s\n", path,
                               c->t->msg.text);
    else
        g_string_append_printf(c->out, "whole      %s is %s\n", path, found->name);
    return 0;
}

static int check_file(void *check, const char *path, uint64_t size)
{
    struct check *c = check;
    const struct spec *s = c->t->spec;
    const struct column *column;
    input_begin(&c->input, path, 0);
    int rc = read_head(c, size);
    input_end(&c->input);
    if (rc < 0)
        return rc;
    if (c->input.container)
        return show_container(c, path);
    if (!s->table.syntax)
        return 0;
    bool whole = rc, shown = show_records(c, path, whole);
    map_table_begin_file(c->reader, s, path);
    if (spec_joins_columns(s)) /* a condition may be for the other side */
        table_allow_missing_where(c->reader);
    char ***first = &c->first_names[spec_header_side(s, path)];
    if (s->table.one_order && !s->old_rules)
        table_expect_headings(c->reader, *first);
    c->as_job = true;
    rc = parse_head(c, whole,
                    !shown             ? NULL
                    : s->select.n      ? "selected"
                    : s->table.where.n ? "passes"
                                       : NULL);
    if (!*first)
        *first = g_strdupv((char **)(uintptr_t)table_names(c->reader));
    for (unsigned i = 0; (column = column_of(s, i)); i++)
        if (table_has_seen(c->reader, column))
            g_hash_table_add(c->seen, (gpointer)(uintptr_t)column);
    if (rc == -ERR_NOT_FOUND)
        return rc;
    if (rc < 0)
        g_string_append_printf(c->out, TASK_CHECK_ERROR "%s\n", c->t->msg.text);
    c->broken |= rc < 0;
    return 0;
}

/* --- all files -------------------------------------------------------------------------------- */

/* The path that was probably meant. `.error_code` is no typo of `.error`. */
static const char *find_meant(const struct check *c, const char *path)
{
    g_autoptr(GPtrArray) alike = g_ptr_array_new();
    for (guint i = 0; i < c->paths->len; i++)
        if (ABS((long)strlen(c->paths->pdata[i]) - (long)strlen(path)) <= 1)
            g_ptr_array_add(alike, c->paths->pdata[i]);
    g_ptr_array_add(alike, NULL);
    return nearest_name(path, (const char *const *)alike->pdata);
}

/* A mistyped path would give a column of empty fields. */
static int check_paths(struct check *c)
{
    const struct spec *s = c->t->spec;
    const struct column *column;
    for (unsigned i = 0; (column = column_of(s, i)); i++) {
        if (column->optional || g_hash_table_contains(c->seen, column))
            continue;
        g_autofree char *path = g_strconcat(*column->name == '.' ? "" : ".", column->name, NULL);
        const char *near = find_meant(c, path);
        g_autofree char *hint =
            near ? g_strdup_printf("did you mean \"%s\"? ", near) : g_strdup("");
        return errmsg_set(&c->t->msg, -ERR_NOT_FOUND,
                          "none of the first records has %s (%sif it is rare, write %s?)", path,
                          hint, path);
    }
    return 0;
}

/* The rest of the input may clear a doubt. */
static void show_remarks(const struct remarks *all, GString *out)
{
    for (unsigned i = 0; i < all->n; i++) {
        struct remark x;
        if (!remarks_stands(all, i) || !remark_parse(bytes_str(all->counters[i]), &x))
            continue;
        g_string_append(out, "warning    ");
        escape_line(out, x.text);
        g_string_append_c(out, '\n');
    }
}

int task_check(struct task *t)
{
    struct check c = {.t = t, .input = {.t = t}};
    const struct table_sink sink = {show_rows, show_text,   t->spec->skip_bad ? count_bad : NULL,
                                    &c,        &t->remarks, follows_headers};
    setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_S, CPU_S});
    t->sample = true; /* compressed data is cut off */
    t->format = t->spec->format;
    c.reader = table_reader_create(&t->spec->table, &sink);
    c.head = g_byte_array_new();
    c.out = g_string_new(NULL);
    c.paths = g_ptr_array_new_with_free_func(g_free);
    c.seen = g_hash_table_new(NULL, NULL);
    int rc = input_each_file(&c.input, check_file, &c);
    if (rc == 0 && t->spec->table.syntax == TABLE_JSON && !c.broken && c.paths->len)
        rc = check_paths(&c);
    show_remarks(&t->remarks, c.out);
    remarks_finish(&t->remarks);
    t->fatal = rc == -ERR_NOT_FOUND;
    fwrite(c.out->str, 1, c.out->len, stdout);
    fflush(stdout);
    table_reader_destroy(c.reader);
    g_byte_array_unref(c.head);
    g_string_free(c.out, TRUE);
    g_free(c.columns);
    for (unsigned side = 0; side < JOIN_SIDES; side++)
        g_strfreev(c.first_names[side]);
    g_ptr_array_unref(c.paths);
    g_hash_table_unref(c.seen);
    input_finish(&c.input);
    return rc;
}
