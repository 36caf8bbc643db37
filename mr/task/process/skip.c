/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/skip.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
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

int skip_records(struct task *t, const struct record *r, unsigned n, uint64_t at, const char *why)
{
    if (t->sample)
        return 0;
    char *place = place_of(t, at);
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
    t->skipped += n;
    g_free(place);
    if (t->skipped <= t->spec->skip_bad)
        return 0;
    t->fatal = true;
    return errmsg_set(&t->msg, -ERR_FAILED, "more than %u bad records, at %s (%s)",
                      t->spec->skip_bad, t->skipped_at->str, why);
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
    int in, out, err; /* its input; what it wrote when it last had all of that */
    int null;
    uint64_t size, written; /* of in, out */
    GArray *bad;            /* of struct piece, in order: records to leave out */
    bool no_record;         /* it fails without any, too */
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
    return s->whole ? append(s, s->out, &s->written, b) : 0;
}

/* Runs the command with what is good from `from` to `to`. 1: that went well; 0: it failed. */
static int run(struct skipping *s, uint64_t from, uint64_t to)
{
    struct command_io io = {next_input, take_output, s};
    s->at = from;
    s->end = to;
    s->next_bad = 0;
    s->written = 0;
    if (s->whole &&
        (ftruncate(s->out, 0) < 0 || ftruncate(s->err, 0) < 0 || lseek(s->err, 0, 0) < 0))
        return file_error(s);
    int own = fcntl(TASK_ERR, F_DUPFD_CLOEXEC, TASK_FILE + 1);
    if (own < 0 || dup2(s->whole ? s->err : s->null, TASK_ERR) < 0)
        return file_error(s);
    int rc = command_run(s->text, s->env, s->limits, &io, &s->status, &s->t->msg);
    dup2(own, TASK_ERR);
    close(own);
    if (rc < 0)
        return rc;
    return WIFEXITED(s->status) && spec_exit_ok(s->t->spec, WEXITSTATUS(s->status));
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
    char why[40];
    uint8_t *p = g_malloc(n + 1);
    ssize_t k = pread(s->in, p, n, (off_t)from);
    if (s->t->one_record)
        k = MIN(k, 0); /* its place says all */
    else if (k > 0 && to - from <= EXCERPT_BYTES && format_has_mark(&s->t->format))
        k--;
    if (WIFSIGNALED(s->status))
        g_snprintf(why, sizeof why, "signal %d", WTERMSIG(s->status));
    else
        g_snprintf(why, sizeof why, "exit status %d", WEXITSTATUS(s->status));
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

/* Runs it with all its input, and without more and more bad records until that goes well or no record is to
 * blame. */
static int run_whole(struct skipping *s)
{
    for (;;) {
        guint n = s->bad->len;
        s->whole = true;
        int rc = run(s, 0, s->size), status = s->status;
        s->whole = false;
        if (rc != 0 || (WIFEXITED(status) && WEXITSTATUS(status) >= 126))
            return MIN(rc, 0);
        rc = search_input(s);
        s->status = status;
        if (rc < 0 || s->bad->len == n)
            return rc;
    }
}

static int pass_on(struct skipping *s, int fd, uint64_t size,
                   int (*take)(void *ctx, struct bytes b), void *ctx)
{
    int rc = 0;
    for (uint64_t at = 0; at < size && rc == 0;) {
        ssize_t k = pread(fd, s->buf, PIECE_BYTES, (off_t)at);
        if (k <= 0)
            return file_error(s);
        at += (uint64_t)k;
        rc = take(ctx, bytes_of(s->buf, (size_t)k));
    }
    return rc;
}

static int write_to(void *fd, struct bytes b)
{
    return fd_write_all(*(int *)fd, b) < 0 ? -ERR_IO : 0;
}

static int store_input(struct skipping *s, const struct command_io *io)
{
    struct bytes b;
    int rc;
    while ((rc = io->next(io->ctx, &b)) > 0 && (rc = append(s, s->in, &s->size, b)) == 0)
        ;
    return rc;
}

static int skipping_begin(struct skipping *s)
{
    s->bad = g_array_new(FALSE, FALSE, sizeof(struct piece));
    s->buf = g_malloc(PIECE_BYTES);
    s->in = scratch_open(&s->t->msg);
    s->out = s->in < 0 ? s->in : scratch_open(&s->t->msg);
    s->err = s->out < 0 ? s->out : scratch_open(&s->t->msg);
    s->null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (s->err >= 0 && s->null < 0)
        return file_error(s);
    return MIN(s->err, 0);
}

static void skipping_end(struct skipping *s)
{
    const int fds[] = {s->in, s->out, s->err, s->null};
    for (unsigned i = 0; i < ARRAY_LEN(fds); i++)
        if (fds[i] >= 0)
            close(fds[i]);
    g_array_unref(s->bad);
    g_free(s->buf);
}

int skip_run_command(struct task *t, const char *text, char **env,
                     const struct command_limits *limits, const struct command_io *io,
                     int *ret_status)
{
    struct skipping s = {.t = t, .text = text, .env = env, .limits = limits};
    int out = TASK_OUT, err = TASK_ERR;
    int rc = skipping_begin(&s);
    if (rc == 0)
        rc = store_input(&s, io);
    if (rc == 0)
        rc = run_whole(&s);
    off_t said = s.err >= 0 ? lseek(s.err, 0, SEEK_END) : 0;
    if (said > 0) /* also if it failed: that tells why */
        (void)!pass_on(&s, s.err, (uint64_t)said, write_to, &err);
    if (rc == 0)
        rc = pass_on(&s, s.out, s.written, io->take ? io->take : write_to,
                     io->take ? io->ctx : &out);
    skipping_end(&s);
    if (rc == 0)
        *ret_status = s.status;
    return rc;
}
