/* SPDX-License-Identifier: Apache-2.0 */
/* Plays the worker for one task: prepares its directory, feeds raftfs-task, and takes its output. */
#include "mr/local/run_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/escape.h"
#include "mr/base/expansion.h"
#include "mr/base/stage_warnings.h"
#include "mr/glob.h"
#include "mr/service/header_row.h"
#include "mr/task/taskio.h"

static _Atomic pid_t task_pid;
static _Atomic bool stopped;

void local_stop(void)
{
    pid_t pid = task_pid;
    stopped = true;
    if (pid > 0)
        kill(pid, SIGTERM);
}

/* --- directories ------------------------------------------------------------------------------ */

int run_io_error(struct run *r, const char *what)
{
    return errmsg_set(r->msg, -ERR_IO, "%s: %s", what, strerror(errno));
}

int run_scratch_file(const struct run *r)
{
    char *path = g_strdup_printf("%s/file", r->dir);
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    (void)unlink(path);
    g_free(path);
    return fd;
}

/* Copies the file, as a node does, so that a script finds the same files next to itself. */
static int put_side(struct run *r, const char *dir, const struct split_record *s, const char *name)
{
    char *to = g_build_filename(dir, name, NULL), *parent = g_path_get_dirname(to), *text = NULL;
    const char *from = local_volume_path(r->j->v, s->ino);
    struct volume_attr attr;
    size_t n;
    bool ok = volume_getattr(r->j->v, s->ino, &attr) == 0 &&
              g_file_get_contents(from, &text, &n, NULL) &&
              g_mkdir_with_parents(parent, 0700) == 0 &&
              g_file_set_contents_full(to, text, (gssize)n, G_FILE_SET_CONTENTS_NONE,
                                       attr.mode & 0111 ? 0555 : 0444, NULL);
    g_free(to);
    g_free(parent);
    g_free(text);
    return ok ? 0 : errmsg_set(r->msg, -ERR_IO, "files: %s cannot be copied", from);
}

/* Then tasks rename files into TASK_OUT_DIR, so that cannot be a link to another filesystem. */
static bool moves_files(const struct spec *s)
{
    return s->each || s->skip_bad;
}

static int make_dir(struct run *r, const char *dir)
{
    char *out = g_build_filename(dir, TASK_OUT_DIR, NULL);
    const GPtrArray *files = r->spec->files;
    int rc = 0;
    if (mkdir(dir, 0700) < 0 ||
        (spec_has_out_dir(r->spec) &&
         (moves_files(r->spec) ? mkdir(out, 0700) : symlink(r->j->out, out)) < 0))
        rc = run_io_error(r, dir);
    for (guint i = 0; i < files->len && rc == 0; i++)
        if (r->side[i].ino)
            rc = put_side(r, dir, &r->side[i], ((struct spec_file *)files->pdata[i])->name);
    g_free(out);
    return rc;
}

/* --- a task ----------------------------------------------------------------------------------- */

static char **make_argv(const struct run *r, const struct task *t, const char *dir)
{
    GPtrArray *v = g_ptr_array_new();
    g_ptr_array_add(v, g_strdup("raftfs-task"));
    g_ptr_array_add(v, g_strdup(t->kind == TASK_MAP ? "map" : "reduce"));
    g_ptr_array_add(v, g_strdup_printf("--partitions=%d", r->spec->reduce.text ? 1 : 0));
    g_ptr_array_add(v, g_strdup_printf("--directory=%s", dir));
    g_ptr_array_add(v, g_strdup("--side-files"));
    g_ptr_array_add(v, g_strdup("--new-rules"));
    if (t->finds_headings) {
        g_ptr_array_add(v, g_strdup("--sample"));
        g_ptr_array_add(v, g_strdup("--headings"));
    }
    g_ptr_array_add(v, g_strdup_printf("--stage=%u", r->spec->stage));
    g_ptr_array_add(v, NULL);
    return (char **)g_ptr_array_free(v, FALSE);
}

static int open_output(struct run *r, const struct task *t)
{
    if (t->kind == TASK_MAP && t->file >= 0) /* it feeds the reduce */
        return open("/dev/null", O_WRONLY | O_CLOEXEC);
    /* `disk` limits only files, and the header of an earlier part may still be due. */
    if (spec_is_last_stage(r->spec) &&
        (r->spec->own_disk || spec_part_has_printed_header(r->spec, true))) {
        r->part = run_scratch_file(r);
        return r->part < 0 ? -1 : fcntl(r->part, F_DUPFD_CLOEXEC, 0);
    }
    if (spec_is_last_stage(r->spec))
        return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    struct glob_file f = {
        arena_printf(&r->arena, "stage-%u/part-%05u", r->spec->stage + 1, t->index)};
    char *path = g_strdup_printf("%s/%u-%u", r->dir, r->spec->stage, t->index);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    f.ino = local_volume_add(r->j->v, path);
    g_array_append_val(r->made, f);
    g_free(path);
    return fd;
}

/* Starts it. Its standard error is ours, and the output of the last stage, too. A signal waits until we know
 * which process it is to end. */
static int start(struct run *r, const struct task *t, const char *dir, int in, int status)
{
    int out = open_output(r, t);
    const int fds[] = {in, out, STDERR_FILENO, status, t->file};
    char **argv = make_argv(r, t, dir);
    char **env = task_environment(r->spec, r->j->name, t->name, 1, r->spec->reduce.text ? 1 : 0,
                                  t->kind == TASK_MAP ? NULL : &(uint32_t){0}, 1);
    sigset_t all, before;
    pid_t pid = 0;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    int no = fork_server_spawn(r->fork_server, argv, env, fds, t->file >= 0 ? 5 : 4, &pid);
    g_strfreev(argv);
    g_strfreev(env);
    close(out);
    task_pid = pid;
    if (stopped) /* before the signals were blocked */
        local_stop();
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return no < 0 ? errmsg_set(r->msg, -ERR_IO, "starting raftfs-task: %s", strerror(-no)) : 0;
}

static int move_files(struct run *r, const struct task *t, const char *name)
{
    g_autofree char *from = g_build_filename(r->dir, t->name, name, NULL);
    return local_move_files(from, r->j->out, r->moved, r->msg);
}

static void print_warning(const struct run *r, struct bytes text)
{
    g_autoptr(GString) line = g_string_new(NULL);
    if (r->spec->stage)
        g_string_printf(line, "stage %u: ", r->spec->stage + 1);
    escape_line(line, text);
    (void)fprintf(stderr, "raftfs-run: warning: %s\n", line->str);
}

static void take_remark(struct run *r, struct bytes counter)
{
    struct remark x;
    if (remarks_merge(&r->remarks, counter) && remark_parse(counter, &x) &&
        x.kind == REMARK_WARNING && !is_stage_warning(&x))
        print_warning(r, x.text);
}

void run_print_stage_warnings(const struct run *r)
{
    struct remark x;
    for (unsigned i = 0; i < r->remarks.n; i++)
        if (remark_parse(bytes_str(r->remarks.counters[i]), &x) && is_stage_warning(&x) &&
            !fails_stage(&x) && remarks_stands(&r->remarks, i))
            print_warning(r, x.text);
}

/* The value in the frame if it is this counter, else 0. */
static uint64_t count_in(enum task_frame type, struct bytes b, const char *name)
{
    const bool is_it =
        type == TASK_COUNTER && b.n > 8 && bytes_eq(bytes_of(b.p + 8, b.n - 8), bytes_str(name));
    return is_it ? get_le64(b.p) : 0;
}

static int take_frame(struct run *r, const struct task *t, enum task_frame type, struct bytes b,
                      int rc)
{
    if (type == TASK_BATCH && !r->move_failed && move_files(r, t, TASK_BATCH_DIR) < 0) {
        r->move_failed = true;
        kill(task_pid, SIGTERM);
    }
    if (r->move_failed)
        return -ERR_FAILED;
    if (type == TASK_DONE && r->skipped > r->spec->skip_bad)
        return errmsg_set(r->msg, -ERR_FAILED, "more than %u records are bad (skip-bad)",
                          r->spec->skip_bad);
    if (type == TASK_DONE && r->overexpanded > EXPANSION_FREE_BYTES)
        return errmsg_set(r->msg, -ERR_TOO_BIG, "%s: " EXPANSION_SPLITS_ERROR, t->name);
    if (type == TASK_DONE)
        return 0;
    r->skipped += count_in(type, b, TASK_SKIPPED_COUNTER);
    r->overexpanded += count_in(type, b, EXPANSION_COUNTER);
    if (type == TASK_COUNTER && b.n > 8)
        take_remark(r, bytes_of(b.p + 8, b.n - 8));
    if (type == TASK_HEADER)
        enc_raw(&r->header, b.p, b.n);
    if (type == TASK_COLUMNS)
        enc_raw(&r->own_columns, b.p, b.n);
    if (type == TASK_SKIPPED)
        (void)fwrite(b.p, 1, b.n, stderr);
    if (type == TASK_FAILED && b.n > 9)
        errmsg_set(r->msg, -ERR_FAILED, "%s: %.*s", t->name, (int)(b.n - 9), (const char *)b.p + 9);
    return rc;
}

/* Reads the task's frames until it has ended. The last one is the outcome. */
static int listen(struct run *r, const struct task *t, int fd)
{
    GByteArray *all = g_byte_array_new();
    uint8_t buf[4096];
    ssize_t k;
    int rc = errmsg_set(r->msg, -ERR_FAILED, "%s: the task ended without a result", t->name);
    while ((k = read(fd, buf, sizeof buf)) > 0 || (k < 0 && errno == EINTR)) {
        g_byte_array_append(all, buf, k > 0 ? (guint)k : 0);
        while (all->len >= TASK_FRAME_HEAD) {
            size_t n = get_le32(all->data + 1);
            const uint8_t *p = all->data + TASK_FRAME_HEAD;
            if (all->len - TASK_FRAME_HEAD < n)
                break;
            rc = take_frame(r, t, (enum task_frame) * all->data, bytes_of(p, n), rc);
            g_byte_array_remove_range(all, 0, (guint)(TASK_FRAME_HEAD + n));
        }
    }
    g_byte_array_unref(all);
    return rc;
}

static int wait_for(struct run *r, const struct task *t, int rc)
{
    int status = 0;
    while (waitpid(task_pid, &status, 0) < 0 && errno == EINTR)
        ;
    task_pid = 0;
    if (WIFSIGNALED(status) && task_limit(WTERMSIG(status)))
        return errmsg_set(r->msg, -ERR_FAILED, "%s: the task was killed by signal %d%s", t->name,
                          WTERMSIG(status), task_limit(WTERMSIG(status)));
    return rc == 0 && status ? -ERR_FAILED : rc;
}

/* True if the reader of the result has closed the pipe. */
static bool nobody_reads(void)
{
    struct pollfd p = {STDOUT_FILENO, 0, 0};
    return poll(&p, 1, 0) > 0 && p.revents & POLLERR;
}

static int talk(struct run *r, const struct task *t, int in, int status)
{
    struct door door = {.volume = r->j->v};
    struct attempt a = {.door = &door,
                        .spec = r->spec,
                        .who.reads = r->who,
                        .rec.spec = r->j->text,
                        .headings = r->headings,
                        .map_header = r->map_header,
                        .sampling = t->finds_headings,
                        .finds_headings = t->finds_headings};
    struct feeder f = {.a = &a,
                       .fd = in,
                       .splits = t->splits,
                       .n_splits = t->n_splits,
                       .runs = t->kind == TASK_REDUCE ? r->runs : NULL};
    int rc = feeder_start(&f); /* closes `in` in any case */
    if (rc < 0)
        return wait_for(r, t, errmsg_set(r->msg, rc, "no thread to feed the task"));
    rc = wait_for(r, t, listen(r, t, status));
    feeder_join(&f);
    if (f.error)
        return errmsg_set(r->msg, f.error, "%s", f.msg.text);
    if (rc < 0)
        feed_locate_error(&a, t->splits, t->n_splits, r->msg);
    return rc;
}

static int check_header(struct run *r, const struct task *t)
{
    if (!r->first_header.n)
        r->first_header = arena_copy(&r->arena, enc_view(&r->header));
    return header_row_check(r->spec, t->kind, r->first_header, enc_view(&r->header), r->msg);
}

static int print_part(struct run *r, const struct task *t)
{
    uint8_t buf[KIB(64)];
    ssize_t k;
    int no = 0;
    r->headers_due += !r->header.n && spec_part_has_printed_header(r->spec, t->index == 0);
    for (; r->headers_due && r->first_header.n && no == 0; r->headers_due--)
        no = fd_write_all(STDOUT_FILENO, r->first_header);
    for (off_t at = 0; no == 0 && (k = pread(r->part, buf, sizeof buf, at)); at += k)
        no = k < 0 ? -errno : fd_write_all(STDOUT_FILENO, bytes_of(buf, (size_t)k));
    return no < 0 ? errmsg_set(r->msg, -ERR_IO, "output: %s", strerror(-no)) : 0;
}

/* rc: how the task has ended. */
static int end_output(struct run *r, const struct task *t, int rc)
{
    if (rc == 0)
        rc = column_map_merge(&r->columns, enc_view(&r->own_columns), r->msg);
    if (rc == 0 && r->header.n)
        rc = check_header(r, t);
    if (rc == 0 && r->part >= 0)
        rc = print_part(r, t);
    close_fd(&r->part);
    r->header.n = r->own_columns.n = 0;
    return rc;
}

int run_task(struct run *r, struct task *t)
{
    task_name(t->name, epoch_at(1, r->spec->stage), t->kind, t->index);
    char *dir = g_build_filename(r->dir, t->name, NULL);
    int in[2] = {-1, -1}, status[2] = {-1, -1};
    int rc = stopped ? -ERR_CANCELED : make_dir(r, dir);
    if (rc == 0 && (pipe2(in, O_CLOEXEC) < 0 || pipe2(status, O_CLOEXEC) < 0))
        rc = run_io_error(r, "pipe");
    bool started = rc == 0 && (rc = start(r, t, dir, in[0], status[1])) == 0;
    close(in[0]);
    close(status[1]);
    if (started)
        rc = talk(r, t, in[1], status[0]);
    else
        close(in[1]);
    close(status[0]);
    rc = end_output(r, t, rc);
    if (rc == 0 && moves_files(r->spec))
        rc = move_files(r, t, TASK_OUT_DIR);
    remove_tree(dir);
    g_free(dir);
    return rc < 0 && (stopped || nobody_reads()) ? -ERR_CANCELED : rc;
}
