/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/skip.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/escape.h"
#include "mr/base/remove_tree.h"
#include "mr/task/confine/confine.h"
#include "mr/task/io/spool.h"
#include "mr/task/process/run_dir.h"
#include "mr/task/process/scratch.h"

#define PIECE_BYTES   KIB(64)
#define ALONE         5 /* times that a command must fail with a record before that is bad */
#define FRAME_BYTES   4000
#define NAMED_BYTES   300 /* of the places of bad records in an error */
#define EXCERPT_BYTES KIB(64)

/* --- telling ---------------------------------------------------------------------------------- */

static char *place_of(const struct task *t, uint64_t at)
{
    if (at == PLACE_UNKNOWN || t->first == PLACE_UNKNOWN)
        return g_strdup(t->place);
    return g_strdup_printf("%s:%" PRIu64, t->place, t->first + at);
}

static void append_record(GString *s, const struct record *r, char sep)
{
    g_string_append_len(s, (const char *)r->key.p, (gssize)MIN(r->key.n, EXCERPT_BYTES));
    if (r->has_value) {
        g_string_append_c(s, sep);
        g_string_append_len(s, (const char *)r->value.p, (gssize)MIN(r->value.n, EXCERPT_BYTES));
    }
}

int skip_more(struct task *t, unsigned n, const char *why)
{
    t->skipped += n;
    if (t->skipped <= t->spec->skip_bad)
        return 0;
    t->fatal = true;
    return errmsg_set(&t->msg, -ERR_FAILED, "more than %u bad records, at %s (%s)",
                      t->spec->skip_bad, t->skipped_at ? t->skipped_at->str : "", why);
}

static int report(struct task *t, const struct record *r, unsigned n, const char *place,
                  const char *why)
{
    GString *s = g_string_new(NULL);
    g_string_append_printf(s, "%s\t%s\t", place, why);
    append_record(s, r, t->spec->sep);
    g_string_append_c(s, '\n');
    for (size_t i = 0; i < s->len; i += FRAME_BYTES)
        task_send(TASK_SKIPPED, bytes_of(s->str + i, MIN(s->len - i, FRAME_BYTES)));
    g_string_free(s, TRUE);
    if (!t->skipped_at)
        t->skipped_at = g_string_new(NULL);
    if (t->skipped_at->len < NAMED_BYTES)
        g_string_append_printf(t->skipped_at, "%s%s", t->skipped ? ", " : "", place);
    return skip_more(t, n, why);
}

int skip_records(struct task *t, const struct record *r, unsigned n, uint64_t at, const char *why)
{
    if (t->sample)
        return 0;
    g_autofree char *place = place_of(t, at);
    return report(t, r, n, place, why);
}

int skip_item(struct task *t, const char *path, uint64_t offset, const char *why,
              struct bytes detail)
{
    g_autoptr(GString) place = g_string_new(NULL);
    escape_field(place, bytes_str(path));
    if (offset != PLACE_UNKNOWN)
        g_string_append_printf(place, ":%" PRIu64, offset);
    return report(t, &(struct record){.key = detail}, 1, place->str, why);
}

int skip_record(struct task *t, const struct record *r, uint64_t at, const char *why)
{
    return skip_records(t, r, 1, at, why);
}

/* --- runs of a command ------------------------------------------------------------------------ */

struct piece {
    uint64_t from, to;
};

struct skipping {
    struct task *t;
    const char *text;
    char **env;
    const struct command_limits *limits;
    int in; /* its input */
    uint64_t size;
    struct spool out, err; /* what it wrote when it last had all of that */
    struct run_dir dir;
    bool has_files;   /* there is an $MR_OUT */
    const char *file; /* where it finds its input; NULL: in a pipe */
    int empty;        /* its standard input in that case */
    GArray *bad;      /* of struct piece, in order: records to leave out */
    bool no_record;   /* it fails without any, too */
    /* Of one run: */
    uint64_t at, end;
    guint next_bad;
    bool whole;
    int status;
    uint8_t *buf;
};

static int file_error(struct skipping *s)
{
    int no = errno;
    return errmsg_set(&s->t->msg, err_from_errno(no), "scratch file: %s", strerror(no));
}

static int append(struct skipping *s, int fd, uint64_t *at, struct bytes b)
{
    if (fd_write_all_at(fd, b, *at) < 0)
        return file_error(s);
    *at += b.n;
    return 0;
}

static int next_input(void *ctx, struct bytes *ret)
{
    struct skipping *s = ctx;
    uint64_t to = s->end;
    for (; s->next_bad < s->bad->len; s->next_bad++) {
        const struct piece *b = &g_array_index(s->bad, struct piece, s->next_bad);
        to = MAX(MIN(b->from, s->end), s->at);
        if (to > s->at)
            break;
        s->at = MAX(s->at, MIN(b->to, s->end));
        to = s->end;
    }
    if (s->at >= to)
        return 0;
    ssize_t k = pread(s->in, s->buf, MIN(PIECE_BYTES, to - s->at), (off_t)s->at);
    if (k < 0)
        return file_error(s);
    s->at += (uint64_t)k;
    *ret = bytes_of(s->buf, (size_t)k);
    task_progress(s->t, false);
    return k > 0;
}

static int take_output(void *ctx, struct bytes b)
{
    struct skipping *s = ctx;
    task_progress(s->t, false);
    return s->whole ? spool_add(&s->out, b, &s->t->msg) : 0;
}

static int take_errors(void *ctx, struct bytes b)
{
    struct skipping *s = ctx;
    task_progress(s->t, false);
    bool kept = s->whole && spool_size(&s->err) + b.n <= s->limits->disk;
    return kept ? spool_add(&s->err, b, &s->t->msg) : 0;
}

static int write_to(void *fd, struct bytes b)
{
    return fd_write_all(*(int *)fd, b) < 0 ? -ERR_IO : 0;
}

/* An earlier run may have changed or removed the file. */
static int restore_file(struct skipping *s)
{
    run_dir_sweep(&s->dir);
    remove_tree(SPEC_IN_DIR);
    int fd =
        mkdir(SPEC_IN_DIR, 0700) < 0 ? -1 : open(s->file, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return file_error(s);
    int rc = spool_replay_file(s->in, s->size, write_to, &fd, &s->t->msg) < 0 ? file_error(s) : 0;
    (void)futimens(fd,
                   (struct timespec[]){{0}, {.tv_nsec = UTIME_OMIT}}); /* for in_files_were_read */
    close(fd);
    return rc;
}

/* Runs the command with what is good from `from` to `to`. 1: that went well; 0: it failed. */
static int run(struct skipping *s, uint64_t from, uint64_t to)
{
    struct command_io io = {next_input, take_output, s, .take_errors = take_errors};
    s->at = from;
    s->end = to;
    s->next_bad = 0;
    if (s->whole) {
        spool_finish(&s->out);
        spool_finish(&s->err);
    }
    int rc = s->has_files ? run_dir_reset(&s->dir, "") : 0;
    if (rc == 0 && s->file)
        rc = restore_file(s);
    if (rc == 0)
        rc = command_run_from(s->file ? s->empty : -1, s->text, s->env, s->limits, &io, &s->status,
                              &s->t->msg);
    if (rc < 0)
        return rc;
    return pipe_guard_succeeded(s->t->spec, s->status);
}

/* --- looking for bad records ------------------------------------------------------------------ */

static gint compare_pieces(gconstpointer a, gconstpointer b)
{
    const struct piece *x = a, *y = b;
    return x->from < y->from ? -1 : x->from > y->from;
}

static int leave_out(struct skipping *s, uint64_t from, uint64_t to)
{
    struct piece b = {from, to};
    size_t n = (size_t)MIN(to - from, EXCERPT_BYTES);
    char why[64];
    uint8_t *p = g_malloc(n + 1);
    ssize_t k = pread(s->in, p, n, (off_t)from);
    if (s->t->one_record)
        k = MIN(k, 0); /* its place says all */
    else if (k > 0 && to - from <= EXCERPT_BYTES && format_has_mark(&s->t->format))
        k--;
    if (WIFSIGNALED(s->status))
        g_snprintf(why, sizeof why, "signal %d", WTERMSIG(s->status));
    else
        g_snprintf(why, sizeof why, "exit status %d%s", WEXITSTATUS(s->status),
                   confine_network_hint());
    struct record r = {.key = bytes_of(p, (size_t)MAX(k, 0))};
    int rc = k < 0 ? file_error(s) : skip_record(s->t, &r, from, why);
    g_free(p);
    g_array_append_val(s->bad, b);
    g_array_sort(s->bad, compare_pieces);
    return rc;
}

/* A record is bad if the command fails with it again and again, but not without it. */
static int judge_record(struct skipping *s, uint64_t from, uint64_t to)
{
    int rc = run(s, 0, 0);
    s->no_record = rc == 0;
    for (int i = 0; i < ALONE && rc >= 0 && !s->no_record; i++)
        if ((rc = run(s, from, to)) > 0)
            return 0;
    return rc < 0 || s->no_record ? rc : leave_out(s, from, to);
}

static int search_piece(struct skipping *s, uint64_t from, uint64_t to);

/* Searches n pieces, from each cut to the next, which make the command fail together. */
static int search(struct skipping *s, const uint64_t *cut, size_t n, bool records)
{
    size_t half = n / 2;
    if (!half)
        return records ? judge_record(s, cut[0], cut[1]) : search_piece(s, cut[0], cut[1]);
    int first = run(s, cut[0], cut[half]);
    int rc = first ? MIN(first, 0) : search(s, cut, half, records);
    if (rc < 0 || s->no_record)
        return rc;
    /* If the first half is good, the other is not. */
    int second = first ? 0 : run(s, cut[half], cut[n]);
    return second ? MIN(second, 0) : search(s, cut + half, n - half, records);
}

static int search_piece(struct skipping *s, uint64_t from, uint64_t to)
{
    size_t n = (size_t)(to - from);
    GArray *cuts = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    uint8_t *p = g_malloc(n);
    ssize_t k = pread(s->in, p, n, (off_t)from);
    int rc = k < 0 ? file_error(s) : 0;
    g_array_append_val(cuts, from);
    for (const uint8_t *at = p, *end = p + MAX(k, 0); at < end;) {
        at += format_first(&s->t->format, at, (size_t)(end - at));
        at += at < end && format_has_mark(&s->t->format);
        uint64_t cut = from + (uint64_t)(at - p);
        g_array_append_val(cuts, cut);
    }
    g_free(p);
    if (rc == 0 && cuts->len > 1)
        rc = search(s, (const uint64_t *)(void *)cuts->data, cuts->len - 1, true);
    g_array_unref(cuts);
    return rc;
}

/* Cuts the input into pieces of whole records that fit memory. */
static int cut_input(struct skipping *s, GArray *cuts)
{
    struct line_buffer l = {.format = s->t->format};
    struct bytes whole;
    uint64_t at = 0, cut = 0;
    int rc = 0;
    g_array_append_val(cuts, cut);
    while (at < s->size && rc == 0) {
        ssize_t k = pread(s->in, lines_reserve(&l, PIECE_BYTES), PIECE_BYTES, (off_t)at);
        if (k <= 0) {
            rc = file_error(s);
            break;
        }
        at += (uint64_t)k;
        rc = lines_commit(&l, (size_t)k, &whole);
        cut += whole.n;
        if (whole.n)
            g_array_append_val(cuts, cut);
    }
    lines_finish(&l);
    if (rc == 0 && cut < s->size)
        g_array_append_val(cuts, s->size);
    return rc;
}

static int search_input(struct skipping *s)
{
    GArray *cuts = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    if (s->t->one_record) {
        g_array_unref(cuts);
        return s->size ? judge_record(s, 0, s->size) : 0;
    }
    int rc = cut_input(s, cuts);
    if (rc == -ERR_TOO_BIG) /* a line that no built-in would take, either */
        s->no_record = true;
    else if (rc == 0 && cuts->len > 1)
        rc = search(s, (const uint64_t *)(void *)cuts->data, cuts->len - 1, false);
    g_array_unref(cuts);
    return rc == -ERR_TOO_BIG ? 0 : rc;
}

/* --- the command ------------------------------------------------------------------------------ */

static int success_status(const struct spec *spec)
{
    int code = 0;
    while (code < UINT8_MAX && !spec_exit_ok(spec, code))
        code++;
    return W_EXITCODE(code, 0);
}

/* True if the command, which has just run, turns a whole file into output files. */
static bool converts_file(const struct skipping *s)
{
    if (!s->has_files || !s->t->one_record || !input_is_verbatim(s->t->spec))
        return false;
    g_autoptr(GDir) out = g_dir_open(RUN_DIR_OUT, 0, NULL);
    return strstr(s->text, "MR_OUT") || (out && g_dir_read_name(out));
}

/* Programs for images or archives fail on empty input, too, so here that does not excuse the file. */
static int judge_file(struct skipping *s)
{
    for (int i = 0; i < ALONE; i++) {
        int rc = run(s, 0, s->size);
        if (rc != 0 || WEXITSTATUS(s->status) == 126 || WEXITSTATUS(s->status) == 127)
            return MIN(rc, 0);
    }
    int rc = leave_out(s, 0, s->size);
    spool_finish(&s->out);
    if (rc == 0) /* Its counters must not count. */
        spool_finish(&s->err);
    s->status = success_status(s->t->spec);
    return rc;
}

/* Runs it with all its input, and without more and more bad records until that goes well or no record is to
 * blame. */
static int run_whole(struct skipping *s)
{
    for (;;) {
        guint n = s->bad->len;
        s->whole = true;
        int rc = run(s, 0, s->size), status = s->status;
        if (rc == 0 && converts_file(s))
            return judge_file(s);
        s->whole = false;
        if (rc != 0 || s->file || (WIFEXITED(status) && WEXITSTATUS(status) >= 126))
            return MIN(rc, 0);
        rc = search_input(s);
        s->status = status;
        if (rc < 0 || s->bad->len == n)
            return rc;
    }
}

static int keep_files(struct skipping *s)
{
    bool succeeded = pipe_guard_succeeded(s->t->spec, s->status);
    bool left_out = s->t->one_record && s->bad->len;
    if (!s->has_files || !succeeded || left_out)
        return 0;
    int rc = run_dir_check(&s->dir);
    return rc < 0 ? rc : run_dir_keep(&s->dir);
}

static int run_stored(struct skipping *s, char **env, const struct command_io *io, int *ret_status)
{
    struct task *t = s->t;
    int out = TASK_OUT, err = TASK_ERR;
    s->bad = g_array_new(FALSE, FALSE, sizeof(struct piece));
    s->buf = g_malloc(PIECE_BYTES);
    run_dir_init(&s->dir, t);
    s->env = run_dir_environment(&s->dir, g_strdupv(env));
    s->has_files = g_environ_getenv(env, "MR_OUT") != NULL;
    int rc = run_whole(s);
    (void)!spool_replay(&s->err, write_to, &err, &t->msg); /* also if it failed: that tells why */
    if (rc == 0)
        rc = spool_replay(&s->out, io->take ? io->take : write_to, io->take ? io->ctx : &out,
                          &t->msg);
    if (rc == 0)
        rc = keep_files(s);
    if (rc == 0)
        *ret_status = s->status;
    spool_finish(&s->out);
    spool_finish(&s->err);
    run_dir_finish(&s->dir);
    g_strfreev(s->env);
    g_array_unref(s->bad);
    g_free(s->buf);
    return rc;
}

static int store_input(struct skipping *s, const struct command_io *io)
{
    struct bytes b;
    int rc;
    while ((rc = io->next(io->ctx, &b)) > 0 && (rc = append(s, s->in, &s->size, b)) == 0)
        ;
    return rc;
}

int skip_run_command(struct task *t, const char *text, char **env,
                     const struct command_limits *limits, const struct command_io *io,
                     int *ret_status)
{
    struct skipping s = {.t = t, .text = text, .limits = limits, .in = scratch_open(&t->msg)};
    int rc = s.in < 0 ? s.in : store_input(&s, io);
    if (rc == 0)
        rc = run_stored(&s, env, io, ret_status);
    close_fd(&s.in);
    return rc;
}

int skip_run_on_file(const struct in_files *files, int empty, char **env,
                     const struct command_io *io, int *ret_status)
{
    struct task *t = files->t;
    const struct command_limits limits = command_limits_of(t->spec);
    g_autoptr(GDir) dir = g_dir_open(SPEC_IN_DIR, 0, NULL);
    g_autofree char *file = g_build_filename(SPEC_IN_DIR, dir ? g_dir_read_name(dir) : NULL, NULL);
    struct skipping s = {.t = t,
                         .text = files->command,
                         .limits = &limits,
                         .in = open(file, O_RDONLY | O_CLOEXEC),
                         .size = files->bytes,
                         .file = file,
                         .empty = empty};
    t->place = files->origins->str;
    t->first = 0;
    int rc = s.in < 0 ? file_error(&s) : run_stored(&s, env, io, ret_status);
    close_fd(&s.in);
    return rc;
}
