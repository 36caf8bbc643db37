/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/file_command.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include "mr/task/process/command.h"
#include "mr/task/process/printed_header.h"
#include "mr/task/process/skip.h"
#include "mr/task/process/sources.h"

#define ORIGINS_MAX KIB(120) /* Linux takes no variable of more than 128 KiB */

struct printed {
    struct task *t;
    struct map_out *out;
    struct line_buffer lines;
    const struct in_files *files;
    struct enc first, second; /* of the rows that are not empty */
};

int file_command_send_header(struct task *t, struct bytes row)
{
    if (row.n >= TASK_HEADINGS_MAX)
        return errmsg_set(&t->msg, -ERR_TOO_BIG, "the header row exceeds %d KiB",
                          (int)(TASK_HEADINGS_MAX >> 10));
    task_send_pieces(TASK_HEADER, row);
    task_send(TASK_HEADER, bytes_of(&(char){format_mark(&t->spec->records)}, 1));
    return 0;
}

static int take_record(struct printed *p, struct bytes record)
{
    const struct spec *s = p->t->spec;
    /* Python ends rows with CR LF, and engines refuse a file with mixed line ends. */
    if (s->records.kind == FORMAT_CSV || (s->command_header && s->records.kind == FORMAT_LINE))
        record.n -= record.n && record.p[record.n - 1] == '\r';
    bool after_header = s->command_header && p->first.n;
    int rc = after_header ? printed_header_check_next(p->files, enc_view(&p->first), record) : 0;
    if (after_header && !p->second.n && record.n)
        enc_raw(&p->second, record.p, record.n);
    if (!p->first.n && record.n) {
        enc_raw(&p->first, record.p, record.n);
        rc = printed_header_check_first(p->files, record);
    }
    if (rc < 0)
        return rc;
    if (after_header || !s->command_header)
        return map_out_line(p->out, record.p, record.n, &p->t->msg);
    if (!record.n)
        return 0;
    if (spec_aggregates_printed(s) &&
        headings_of_printed(&p->t->headings, p->t->spec, record, &p->t->msg) < 0) {
        p->t->fatal = true;
        return -ERR_NOT_FOUND;
    }
    if (!p->out->collector && (rc = printed_header_check_width(p->t, record)) < 0)
        return rc;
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

/* The command has ended. It may have removed or emptied its files. */
static int check_copied(const struct printed *p, bool is_map)
{
    const struct spec *s = p->t->spec;
    const GPtrArray *paths = p->files->tables;
    const struct first_rows rows = {s->records, enc_view(&p->first), enc_view(&p->second)};
    if (printed_header_has_name(s, p->files->headers, rows.first))
        return 0;
    g_autoptr(GPtrArray) mapped =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_mapped_file_unref);
    struct bytes *texts = g_new0(struct bytes, paths->len);
    for (guint i = 0; i < paths->len; i++) {
        GMappedFile *file = g_mapped_file_new(paths->pdata[i], FALSE, NULL);
        if (!file)
            continue;
        g_ptr_array_add(mapped, file);
        struct bytes all =
            bytes_of(g_mapped_file_get_contents(file), g_mapped_file_get_length(file));
        size_t header = all.n ? format_first(&p->t->format, all.p, all.n) + 1 : 0;
        if (header < all.n)
            texts[i] = bytes_of(all.p + header, all.n - header);
    }
    bool copied = printed_header_is_copied(s, is_map, &rows, texts, paths->len);
    g_free(texts);
    return copied ? printed_header_refuse_copied(p->t, rows.first) : 0;
}

int file_command_create_stdin(struct errmsg *msg)
{
    int fd = memfd_create("empty", MFD_CLOEXEC);
    if (fd < 0)
        return errmsg_set(msg, -ERR_IO, "creating standard input: %s", strerror(errno));
    (void)futimens(fd, (struct timespec[]){{0}, {.tv_nsec = UTIME_OMIT}});
    return fd;
}

bool file_command_has_read_stdin(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && st.st_atime;
}

/* By the text of the command and its scripts, for a disk that keeps no access times. */
static bool may_read_files(const struct in_files *files)
{
    return spec_names_in_dir(files->command) ||
           g_regex_match_simple("< */dev/null", files->command, G_REGEX_RAW, 0) ||
           sources_mention(files->t->spec, SPEC_IN_DIR "/*");
}

static int check_stdin(const struct in_files *files, int fd)
{
    static const char why[] = "the command reads standard input, which is empty with feed: files "
                              "(remove feed, or read the files in in/; if it does, add </dev/null)";
    if (!file_command_has_read_stdin(fd))
        return 0;
    struct task *t = files->t;
    const enum files_read read = in_files_were_read(files);
    int rc = 0;
    if (read == FILES_READ_NONE)
        rc = errmsg_set(&t->msg, -ERR_CONFIG, "%s", why);
    else if (read == FILES_READ_UNKNOWN && !may_read_files(files))
        rc = remarks_object(&t->remarks, &t->msg, -ERR_CONFIG, "stdin", "%s", why);
    t->fatal |= rc < 0;
    return rc;
}

/* rc: how the command has ended. skipped: it has failed, and its file is listed as a bad record. */
static int check_missed(const struct in_files *files, int rc, bool skipped)
{
    struct task *t = files->t;
    if (!files->missed || in_files_were_read(files) == FILES_READ_ALL)
        return rc;
    const struct errmsg failure = t->msg;
    if (rc < 0)
        return errmsg_set(&t->msg, rc, "%s; %s", failure.text, files->missed);
    if (skipped || t->sample) {
        remarks_add(&t->remarks, REMARK_WARNING, "suffix", "%s", files->missed);
        return 0;
    }
    rc = remarks_object(&t->remarks, &t->msg, -ERR_CONFIG, "suffix",
                        "%s (correct the suffix or format; if the file is not wanted, end the "
                        "command with the comment # " SPEC_IN_DIR "/*)",
                        files->missed);
    t->fatal |= rc < 0;
    return rc;
}

int file_command_run(const struct in_files *files, bool is_map, struct map_out *out)
{
    struct task *t = files->t;
    const struct spec *s = t->spec;
    if (!files->n)
        return 0;
    int in = file_command_create_stdin(&t->msg);
    if (in < 0)
        return in;
    g_autofree char *origins = is_map && files->origins->len <= ORIGINS_MAX
                                   ? g_strconcat("MR_INPUT=", files->origins->str, NULL)
                                   : NULL;
    g_auto(GStrv) env = task_env(t, (char *[]){origins, NULL});
    struct printed p = {.t = t, .out = out, .lines.format = s->records, .files = files};
    bool has_records = out->collector || s->command_header || s->records.kind == FORMAT_CSV;
    const struct command_limits limits = command_limits_of(s);
    const struct command_io io = {NULL, has_records ? take_output : NULL, &p};
    int status;
    t->first = PLACE_UNKNOWN;
    bool skips = is_map && s->skip_bad && !t->sample && input_is_verbatim(s);
    int rc = skips ? skip_run_on_file(files, in, env, &io, &status)
                   : command_run_from(in, files->command, env, &limits, &io, &status, &t->msg);
    if (check_stdin(files, in) < 0) /* the cause of any other failure */
        rc = -ERR_CONFIG;
    close(in);
    if (rc == 0)
        rc = task_judge(t, files->command, is_map && files->n == 1 ? files->origins->str : NULL,
                        status);
    rc = check_missed(files, rc, skips && t->skipped);
    if (rc == 0)
        rc = take_rest(&p);
    if (rc == 0 && s->command_header && !t->sample)
        rc = check_copied(&p, is_map);
    lines_finish(&p.lines);
    enc_finish(&p.first);
    enc_finish(&p.second);
    return rc;
}
