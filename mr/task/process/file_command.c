/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/file_command.h"

#include <string.h>
#include "mr/task/process/command.h"

#define HEADER_PIECE KIB(2)   /* frames to the worker are small */
#define ORIGINS_MAX  KIB(120) /* Linux takes no variable of more than 128 KiB */

struct printed {
    struct task *t;
    struct map_out *out;
    struct line_buffer lines;
    bool header_follows;
};

int file_command_send_header(struct task *t, struct bytes row)
{
    if (row.n >= TASK_HEADINGS_MAX)
        return errmsg_set(&t->msg, -ERR_TOO_BIG, "the header row exceeds %d KiB",
                          (int)(TASK_HEADINGS_MAX >> 10));
    for (size_t at = 0; at < row.n; at += HEADER_PIECE)
        task_send(TASK_HEADER, bytes_of(row.p + at, MIN(HEADER_PIECE, row.n - at)));
    task_send(TASK_HEADER, bytes_of(&(char){format_mark(&t->spec->records)}, 1));
    return 0;
}

static int take_record(struct printed *p, struct bytes record)
{
    const struct spec *s = p->t->spec;
    /* Python ends rows with CR LF, and engines refuse a file with mixed line ends. */
    if (s->records.kind == FORMAT_CSV || (s->table.header && s->records.kind == FORMAT_LINE))
        record.n -= record.n && record.p[record.n - 1] == '\r';
    if (!p->header_follows)
        return map_out_line(p->out, record.p, record.n, &p->t->msg);
    if (!record.n)
        return 0;
    p->header_follows = false;
    if (spec_aggregates_printed(s) &&
        headings_of_printed(&p->t->headings, p->t->spec, record, &p->t->msg) < 0) {
        p->t->fatal = true;
        return -ERR_NOT_FOUND;
    }
    if (!p->out->collector && spec_part_has_printed_header(s, task_is_first()))
        outbuf_record(p->out->lines, &(struct record){.key = record}, s->sep);
    return file_command_send_header(p->t, record);
}

static int take_records(struct printed *p, struct bytes whole)
{
    const struct format *f = &p->lines.format;
    int rc = 0;
    for (size_t at = 0, n; at < whole.n && rc == 0; at += n + format_has_mark(f)) {
        n = format_first(f, whole.p + at, whole.n - at);
        rc = take_record(p, bytes_of(whole.p + at, n));
    }
    return rc;
}

static int take_output(void *printed, struct bytes b)
{
    struct printed *p = printed;
    struct bytes whole;
    memcpy(lines_reserve(&p->lines, b.n), b.p, b.n);
    if (lines_commit(&p->lines, b.n, &whole) < 0)
        return errmsg_set(&p->t->msg, -ERR_TOO_BIG,
                          "output of the command: a line is longer than %d MiB",
                          (int)(RECORD_MAX >> 20));
    if (p->out->lines->error)
        return errmsg_set(&p->t->msg, -ERR_IO, "output: %s", strerror(p->out->lines->error));
    task_progress(p->t, false);
    return take_records(p, whole);
}

static int take_rest(struct printed *p)
{
    struct bytes whole;
    if (lines_end(&p->lines, &whole) == 0 || p->t->sample)
        return take_records(p, whole);
    return errmsg_set(&p->t->msg, -ERR_FORMAT, "the output of the command ends %s",
                      p->lines.format.kind == FORMAT_CSV ? "inside quotes" : "within a record");
}

static int no_input(void *ctx UNUSED, struct bytes *ret UNUSED)
{
    return 0;
}

int file_command_run(const struct in_files *files, bool is_map, struct map_out *out)
{
    struct task *t = files->t;
    const struct spec *s = t->spec;
    if (!files->n)
        return 0;
    g_autofree char *origins = is_map && files->origins->len <= ORIGINS_MAX
                                   ? g_strconcat("MR_INPUT=", files->origins->str, NULL)
                                   : NULL;
    g_auto(GStrv) env = task_env(t, (char *[]){origins, NULL});
    struct printed p = {t, out, {.format = s->records}, s->table.header > 0};
    bool has_records = out->collector || p.header_follows || s->records.kind == FORMAT_CSV;
    const struct command_limits limits = {s->memory, s->cpu_s, s->disk};
    const struct command_io io = {no_input, has_records ? take_output : NULL, &p};
    int status;
    t->first = PLACE_UNKNOWN;
    int rc = command_run(files->command, env, &limits, &io, &status, &t->msg);
    if (rc == 0)
        rc = task_judge(t, files->command, is_map && files->n == 1 ? files->origins->str : NULL,
                        status);
    if (rc == 0)
        rc = take_rest(&p);
    lines_finish(&p.lines);
    return rc;
}
