/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the headings of a job (headings.h), and writes the header row of its result. */
#include "mr/task/task.h"

#include <string.h>
#include <unistd.h>
#include "mr/table/reader.h"
#include "mr/task/io/input.h"

/* --- reading ---------------------------------------------------------------------------------- */

struct probe {
    struct task *t;
    struct input input;
    struct table_reader *reader;
    struct enc head;          /* of the present file's text */
    uint64_t has[JOIN_SIDES]; /* bit i: the side has the column of condition i */
};

static int ignore_rows(void *ctx UNUSED, const struct rows *rows UNUSED, struct errmsg *msg UNUSED)
{
    return 0;
}

static uint64_t find_conditions(const struct where *w, char *const *names)
{
    uint64_t found = 0;
    for (unsigned i = 0; i < w->n; i++)
        for (char *const *name = names; name && *name; name++)
            found |= (uint64_t)(g_ascii_strcasecmp(*name, w->conditions[i].column.name) == 0) << i;
    return found;
}

/* For `one_order`. A single empty name stands for names that the head cannot show, and ends the search. */
static int probe_order(struct probe *p, const char *path, char ***ret)
{
    const struct bytes head = enc_view(&p->head);
    const bool incremental = p->t->spec->incremental;
    /* An incremental job may meet a header that is still being written. */
    if (!p->input.container && !memchr(head.p, '\n', head.n) && !memchr(head.p, '\r', head.n))
        return 0;
    table_begin(p->reader, path, NULL);
    table_begin_side(p->reader, spec_header_side(p->t->spec, path));
    int rc = p->input.container ? 0 : table_resume(p->reader, head, 0, &p->t->msg);
    if (rc == -ERR_IO) /* of this machine */
        return rc;
    if (p->input.container || (rc < 0 && head.n == TABLE_HEAD_BYTES && !incremental)) {
        *ret = g_strdupv((char *[]){(char *)"", NULL});
        return 0;
    }
    p->t->fatal = rc < 0;
    if (rc == 0)
        *ret = g_strdupv((char **)(uintptr_t)table_names(p->reader));
    return rc;
}

static int probe_file(void *probe, const char *path, uint64_t size UNUSED)
{
    struct probe *p = probe;
    const struct spec *s = p->t->spec;
    enum join_side side = spec_header_side(s, path);
    char ***names = &p->t->headings.names[side];
    struct bytes b;
    int rc = 0;
    p->head.n = 0;
    input_begin(&p->input, path, 0);
    while (p->head.n < TABLE_HEAD_BYTES && (rc = input_next(&p->input, &b)) > 0)
        enc_raw(&p->head, b.p, MIN(b.n, TABLE_HEAD_BYTES - p->head.n));
    if (rc >= 0)
        rc = input_discard(&p->input);
    input_end(&p->input);
    if (rc < 0 || *names || !p->head.n)
        return rc;
    if (s->table.one_order)
        return probe_order(p, path, names);
    table_begin(p->reader, path, spec_side_selection(s, side));
    table_begin_side(p->reader, side);
    table_allow_missing_where(p->reader);
    rc = table_resume(p->reader, enc_view(&p->head), 0, &p->t->msg);
    p->t->fatal = rc < 0 && rc != -ERR_IO;
    *names = g_strdupv((char **)(uintptr_t)table_headings(p->reader));
    p->has[side] = find_conditions(&s->table.where, table_names(p->reader));
    return rc;
}

int task_find_headings(struct task *t)
{
    const struct table_sink sink = {.rows = ignore_rows};
    struct probe p = {.t = t, .input.t = t};
    struct enc e CLEANUP(enc_finish) = {0};
    t->format = t->spec->format;
    p.reader = table_reader_create(&t->spec->table, &sink);
    int rc = task_read_headings(t);
    if (rc == 0)
        rc = input_each_file(&p.input, probe_file, &p);
    table_reader_destroy(p.reader);
    input_finish(&p.input);
    enc_finish(&p.head);
    /* A condition that neither side has a column for stays on both, and fails there. */
    t->headings.foreign[JOIN_LEFT] = p.has[JOIN_RIGHT] & ~p.has[JOIN_LEFT];
    t->headings.foreign[JOIN_RIGHT] = p.has[JOIN_LEFT] & ~p.has[JOIN_RIGHT];
    g_autofree char *why =
        rc == 0 && !t->spec->table.one_order ? spec_check_join_where(t->spec, p.has) : NULL;
    t->fatal |= why != NULL;
    if (why)
        rc = errmsg_set(&t->msg, -ERR_CONFIG, "where: %s", why);
    headings_encode(&t->headings, &e);
    if (rc == 0 && e.n > TASK_HEADINGS_MAX)
        rc = errmsg_set(&t->msg, -ERR_TOO_BIG, "the names of the columns exceed %d KiB",
                        (int)(TASK_HEADINGS_MAX >> 10));
    if (rc == 0 && pwrite(TASK_FILE, e.p, e.n, 0) != (ssize_t)e.n)
        rc = errmsg_set(&t->msg, -ERR_IO, "writing the names of the columns failed");
    return rc;
}

int task_read_headings(struct task *t)
{
    enum task_frame type;
    size_t n;
    int rc = task_read_head(t, &type, &n);
    if (rc < 0)
        return rc;
    g_autofree uint8_t *p = g_malloc(n);
    rc = task_read_body(t, p, n);
    if (rc == 0 && (type != TASK_HEADINGS || headings_decode(bytes_of(p, n), &t->headings) < 0))
        rc = errmsg_set(&t->msg, -ERR_INVALID, "the names of the columns are missing");
    return rc;
}

/* --- writing ---------------------------------------------------------------------------------- */

/* A stage with `feed: files` and no rows runs no command, so it passes on no header. Other jobs use the
 * numbers of the columns as their names, unless their aggregates have columns of their own. */
static bool names_are_lost(const struct task *t)
{
    const struct spec *s = t->spec;
    bool needed = spec_selects_rest(s);
    for (unsigned i = s->select.total; i < s->select.n; i++)
        needed |= column_is_numbered(&s->select.columns[i]);
    const bool takes_numbers = !s->job_has_feed && s->reduce.builtin != BUILTIN_AGGREGATES;
    return needed && !takes_numbers && s->stage && s->table.header && !s->out_columns.n &&
           !t->headings.names[JOIN_LEFT];
}

void task_warn_of_guards(struct task *t, const struct outbuf *result)
{
    if (result->guards)
        remarks_add(&t->remarks, REMARK_WARNING, "formulas",
                    "some fields got an apostrophe, so that spreadsheets do not run them as "
                    "formulas (for exact values, as a database needs, write out-formulas: yes)");
}

int task_write_header(struct task *t)
{
    struct enc row CLEANUP(enc_finish) = {0};
    struct outbuf out;
    if (!spec_part_has_header(t->spec, task_is_first() || t->ranks))
        return 0;
    if (names_are_lost(t)) {
        if (!t->spec->select.total) /* there are no rows either */
            return 0;
        t->fatal = true;
        return errmsg_set(&t->msg, -ERR_CONFIG,
                          "the previous stage wrote no rows and no header, so the total has no "
                          "names (select columns by name, or write out-columns)");
    }
    bool printed = spec_aggregates_printed(t->spec) && !t->spec->out_columns.n;
    if (printed && !t->map_header.n) /* no map has printed anything */
        return 0;
    int rc = printed ? headings_of_printed(&t->headings, t->spec,
                                           bytes_of(t->map_header.p, t->map_header.n - 1), &t->msg)
                     : 0;
    if (rc == 0)
        rc = headings_row(&t->headings, t->spec, &row, &t->msg);
    t->fatal = rc < 0;
    if (rc < 0)
        return rc;
    outbuf_init(&out, t->out, row.n + 2);
    out.format = t->spec->records;
    out.guards_formulas = spec_guards_formulas(t->spec);
    outbuf_record(&out, &(struct record){.key = enc_view(&row)}, t->spec->sep);
    t->header_bytes = out.n;
    int no = outbuf_flush(&out);
    t->header_bytes += out.guards;
    task_warn_of_guards(t, &out);
    outbuf_finish(&out);
    return no ? errmsg_set(&t->msg, -ERR_IO, "output: %s", strerror(no)) : 0;
}
