/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Plays the worker for one task after another: the input is found, cut and fed as on a node, and
 * raftfs-task does the work. There is one partition, so the output is what a cluster gives with
 * `reduces: 1`. What a stage makes for the next one goes to files.
 */
#include "mr/local/local.h"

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
#include "mr/base/column_map.h"
#include "mr/base/escape.h"
#include "mr/base/stage_warnings.h"
#include "mr/glob.h"
#include "mr/service/worker/attempt_impl.h"
#include "mr/service/compressed_split.h"
#include "mr/service/coord/plan.h"
#include "mr/service/first_files.h"
#include "mr/service/header_row.h"
#include "mr/preview.h"
#include "mr/side_inputs.h"
#include "mr/base/spill.h"
#include "mr/stage.h"
#include "mr/task/taskio.h"

#define SEARCH_MS UINT64_C(3600000)

struct run {
    const struct local_job *j;
    struct volume_caller who;
    struct arena arena;
    struct fork_server *fork_server;
    char *dir;                 /* for the directories of the tasks */
    struct spec *spec;         /* of the stage that runs */
    GArray *files;             /* of struct glob_file: its input */
    GArray *made;              /* the same: what it has made for the next one */
    struct split_record *side; /* of spec->files */
    int sections;              /* file with what the maps give to the reduce; -1: there is none */
    uint64_t sections_end;
    GArray *runs;              /* of struct fetched_run: what is in there */
    struct bytes headings;     /* of this stage, if it needs them */
    struct enc header;         /* the row that the present task has reported (header_row.h) */
    struct bytes first_header; /* the first one of its phase; or none */
    struct bytes map_header;
    struct enc own_columns;    /* that the present task has reported */
    struct column_map columns; /* of the earlier tasks of this stage */
    struct remarks remarks;    /* the same */
    unsigned headers_due;      /* for parts that have ended before there was one */
    int part;                  /* where the task writes, if not straight to standard output; -1 */
    uint64_t skipped;          /* records, of this stage */
    GHashTable *moved;         /* for local_move_files */
    bool move_failed;
    struct errmsg *msg;
};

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

/* A process that removes a directory once we have ended, however that happens. */
struct cleaner {
    pid_t pid;
    int alive; /* when the last descriptor of this pipe is closed, we have ended */
};

/* What is killed with us may write for a moment yet. */
static _Noreturn void clean(int alive, const char *dir)
{
    char c;
    (void)setsid(); /* ^C is not meant for it */
    while (read(alive, &c, 1) < 0 && errno == EINTR)
        ;
    for (int i = 0; i < 100 && access(dir, F_OK) == 0; i++) {
        poll(NULL, 0, i ? 100 : 0);
        remove_tree(dir);
    }
    _exit(0);
}

/* Before there are threads. false: errno says why. */
static bool cleaner_begin(struct cleaner *x, const char *dir)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return false;
    x->alive = ends[1];
    x->pid = fork();
    if (x->pid == 0) {
        (void)dup2(ends[0], STDIN_FILENO);
        closefrom(STDIN_FILENO + 1); /* a reader of our output does not wait for this process */
        clean(STDIN_FILENO, dir);
    }
    int no = errno;
    close(ends[0]);
    if (x->pid < 0)
        close(x->alive);
    errno = no;
    return x->pid > 0;
}

static void cleaner_end(struct cleaner *x)
{
    close(x->alive);
    while (waitpid(x->pid, NULL, 0) < 0 && errno == EINTR)
        ;
}

static int io_error(struct run *r, const char *what)
{
    return errmsg_set(r->msg, -ERR_IO, "%s: %s", what, strerror(errno));
}

/* A file in the directory that has no name there. */
static int scratch_file(const struct run *r)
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
        rc = io_error(r, dir);
    for (guint i = 0; i < files->len && rc == 0; i++)
        if (r->side[i].ino)
            rc = put_side(r, dir, &r->side[i], ((struct spec_file *)files->pdata[i])->name);
    g_free(out);
    return rc;
}

/* --- a task ----------------------------------------------------------------------------------- */

struct task {
    enum task_kind kind;
    uint32_t index;
    char name[TASK_NAME_MAX];
    const struct split_record *splits;
    uint32_t n_splits;
    bool finds_headings;
    int file; /* for map output, or with it; -1 */
};

static char **make_argv(const struct run *r, const struct task *t, const char *dir)
{
    GPtrArray *v = g_ptr_array_new();
    g_ptr_array_add(v, g_strdup("raftfs-task"));
    g_ptr_array_add(v, g_strdup(t->kind == TASK_MAP ? "map" : "reduce"));
    g_ptr_array_add(v, g_strdup_printf("--partitions=%d", r->spec->reduce.text ? 1 : 0));
    g_ptr_array_add(v, g_strdup_printf("--directory=%s", dir));
    g_ptr_array_add(v, g_strdup("--side-files"));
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
        r->part = scratch_file(r);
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

static void print_stage_warnings(const struct run *r)
{
    struct remark x;
    for (unsigned i = 0; i < r->remarks.n; i++)
        if (remark_parse(bytes_str(r->remarks.counters[i]), &x) && is_stage_warning(&x) &&
            remarks_stands(&r->remarks, i))
            print_warning(r, x.text);
}

static int take_frame(struct run *r, const struct task *t, enum task_frame type, struct bytes b,
                      int rc)
{
    struct bytes skipped = bytes_str(TASK_SKIPPED_COUNTER);
    if (type == TASK_BATCH && !r->move_failed && move_files(r, t, TASK_BATCH_DIR) < 0) {
        r->move_failed = true;
        kill(task_pid, SIGTERM);
    }
    if (r->move_failed)
        return -ERR_FAILED;
    if (type == TASK_DONE && r->skipped > r->spec->skip_bad)
        return errmsg_set(r->msg, -ERR_FAILED, "more than %u records are bad (skip-bad)",
                          r->spec->skip_bad);
    if (type == TASK_DONE)
        return 0;
    if (type == TASK_COUNTER && b.n > 8 && bytes_eq(bytes_of(b.p + 8, b.n - 8), skipped))
        r->skipped += get_le64(b.p);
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

static int run_task(struct run *r, struct task *t)
{
    task_name(t->name, epoch_at(1, r->spec->stage), t->kind, t->index);
    char *dir = g_build_filename(r->dir, t->name, NULL);
    int in[2] = {-1, -1}, status[2] = {-1, -1};
    int rc = stopped ? -ERR_CANCELED : make_dir(r, dir);
    if (rc == 0 && (pipe2(in, O_CLOEXEC) < 0 || pipe2(status, O_CLOEXEC) < 0))
        rc = io_error(r, "pipe");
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

/* --- the job ---------------------------------------------------------------------------------- */

/* Appends the output of a map, of which there is one partition, to the sections. */
static int map_output_id(struct run *r, int file)
{
    struct spill_index x;
    int rc = spill_index_read(file, &x);
    if (rc < 0)
        return errmsg_set(r->msg, rc, "map output: %s", err_text(rc));
    const struct fetched_run got = {r->sections_end, x.sections[0].bytes};
    off_t from = (off_t)x.sections[0].off, to = (off_t)got.off, end = from + (off_t)got.bytes;
    spill_index_finish(&x);
    while (from < end)
        if (copy_file_range(file, &from, r->sections, &to, (size_t)(end - from), 0) <= 0)
            return io_error(r, "map output");
    r->sections_end += got.bytes;
    g_array_append_val(r->runs, got);
    return 0;
}

static int run_map(struct run *r, const struct plan *p, guint i)
{
    const struct plan_task *what = &g_array_index(p->tasks, struct plan_task, i);
    struct task t = {.kind = TASK_MAP,
                     .index = i,
                     .splits = &g_array_index(p->splits, struct split_record, what->first),
                     .n_splits = what->n,
                     .file = -1};
    if (i && feed_compares_headers(r->spec))
        t.splits =
            feed_prepend_header(&r->arena, (const void *)p->splits->data, t.splits, t.n_splits++);
    if (r->sections >= 0 && (t.file = scratch_file(r)) < 0)
        return io_error(r, r->dir);
    int rc = run_task(r, &t);
    if (rc == 0 && t.file >= 0)
        rc = map_output_id(r, t.file);
    if (t.file >= 0)
        close(t.file);
    return rc;
}

static int read_headings(struct run *r, const struct first_files *files)
{
    struct task t = {.kind = TASK_MAP,
                     .splits = files->splits,
                     .n_splits = files->n,
                     .finds_headings = true,
                     .file = scratch_file(r)};
    if (t.file < 0)
        return io_error(r, r->dir);
    g_autofree uint8_t *buf = g_malloc(TASK_HEADINGS_MAX);
    int rc = run_task(r, &t);
    ssize_t n = pread(t.file, buf, TASK_HEADINGS_MAX, 0);
    if (rc == 0 && n < 0)
        rc = io_error(r, r->dir);
    r->headings = arena_copy(&r->arena, bytes_of(buf, (size_t)MAX(n, 0)));
    close(t.file);
    return rc;
}

static int find_headings(struct run *r, const struct plan *p)
{
    struct first_files files = {0};
    int rc;
    r->headings = BYTES_NONE;
    do {
        first_files_add(&files, r->spec, (const void *)p->splits->data, p->splits->len);
        rc = read_headings(r, &files);
    } while (rc == 0 && first_files_next_round(&files, r->spec, r->headings));
    return rc;
}

static int run_tasks(struct run *r, const struct plan *p)
{
    struct task reduce = {.kind = TASK_REDUCE, .file = r->sections};
    int rc = spec_needs_headings(r->spec) ? find_headings(r, p) : 0;
    for (guint i = 0; i < p->tasks->len && rc == 0; i++)
        rc = run_map(r, p, i);
    if (rc == 0)
        print_stage_warnings(r);
    const char *doubt = remarks_find_doubt(&r->remarks);
    if (rc == 0 && doubt)
        rc = errmsg_set(r->msg, -ERR_CONFIG, "%s", doubt);
    r->map_header = r->first_header;
    r->first_header = BYTES_NONE;
    return rc == 0 && r->sections >= 0 ? run_task(r, &reduce) : rc;
}

/* Pins what the stage before has made, as glob_inputs does with the first input. */
static int take_made(struct run *r)
{
    g_array_set_size(r->files, 0);
    g_array_append_vals(r->files, r->made->data, r->made->len);
    g_array_set_size(r->made, 0);
    for (guint i = 0; i < r->files->len; i++) {
        struct glob_file *f = &g_array_index(r->files, struct glob_file, i);
        struct volume_attr attr;
        if (volume_getattr(r->j->v, f->ino, &attr) < 0)
            return io_error(r, f->path);
        f->size = attr.size;
        f->data_version = attr.data_version;
    }
    return 0;
}

static int find_input(struct run *r)
{
    const struct spec *s = r->spec;
    struct errmsg why;
    unsigned line = s->input_line;
    int rc = s->stage
                 ? take_made(r)
                 : glob_inputs(r->j->v, &r->who, s->inputs, SEARCH_MS, &r->arena, r->files, &why);
    if (rc < 0 && s->stage)
        return rc;
    if (rc == 0)
        rc = compressed_split_check(s, r->files, &why);
    if (rc == 0 && !s->stage) {
        const struct preview p = {r->j->v, &r->who, r->j->task_path, s, r->j->text, r->files};
        g_autoptr(GString) shown = g_string_new(NULL);
        rc = preview_input(&p, shown, &why);
        g_autofree char *error = preview_error(shown->str);
        if (rc == 0 && s->check)
            fputs(shown->str, stderr);
        if (rc == 0 && s->check && error)
            rc = errmsg_set(&why, -ERR_FORMAT, "%s", error);
    }
    if (rc == 0) {
        line = s->files_line;
        rc = side_inputs_find(r->j->v, &r->who, s->files, &r->arena, &r->side, &why);
    }
    return rc < 0 ? errmsg_set(r->msg, rc, "%s.job:%u: %s", r->j->name, line, why.text) : 0;
}

static int run_stage(struct run *r)
{
    const struct spec *s = r->spec;
    struct plan p = {0};
    int rc = find_input(r);
    if (rc == 0 && s->reduce.text && (r->sections = scratch_file(r)) < 0)
        rc = io_error(r, r->dir);
    if (rc == 0 && s->split && (input_is_detected(s) || input_may_be_binary(s)))
        compressed_split_probe(r->j->v, &r->who, s->split, input_is_detected(s),
                               input_may_be_binary(s), r->files);
    plan_keep_members_together(s, r->files);
    if (rc == 0) {
        const struct glob_file *files = (const void *)r->files->data;
        rc = s->each          ? plan_items(s, files, r->files->len, 1, &p)
             : s->even_splits ? plan_even_maps(s, files, r->files->len, 1, &p)
                              : plan_maps(files, r->files->len, s->split, s->pack, &p);
        if (rc < 0)
            errmsg_set(r->msg, rc, "split: more than %d tasks", PLAN_MAPS_MAX);
    }
    if (rc == 0)
        rc = run_tasks(r, &p);
    plan_finish(&p);
    close_fd(&r->sections);
    r->sections_end = r->skipped = 0;
    r->first_header = BYTES_NONE;
    column_map_finish(&r->columns);
    remarks_finish(&r->remarks);
    g_array_set_size(r->runs, 0);
    return rc;
}

static int run_stages(struct run *r)
{
    int rc = 0;
    for (unsigned i = 0; i < r->j->stages && rc == 0; i++) {
        rc = spec_parse_stage(r->j->name, (const char *)r->j->text.p, r->j->text.n, i, &r->spec,
                              r->msg);
        if (rc == 0)
            rc = run_stage(r);
        spec_destroy(TAKE(r->spec));
    }
    return rc;
}

int local_run(const struct local_job *j, struct errmsg *msg)
{
    struct run r = {.j = j, .msg = msg, .sections = -1, .part = -1};
    gid_t groups[NGROUPS_MAX];
    int n = getgroups(NGROUPS_MAX, groups), rc = 0;
    r.who = (struct volume_caller){.uid = geteuid(),
                                   .gid = getegid(),
                                   .groups = groups,
                                   .n_groups = (unsigned)MAX(n, 0),
                                   .capable = geteuid() == 0};
    r.runs = g_array_new(FALSE, FALSE, sizeof(struct fetched_run));
    r.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    r.made = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    r.moved = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    r.dir = g_dir_make_tmp("raftfs-run-XXXXXX", NULL);
    struct cleaner cleaner;
    bool cleans = r.dir && cleaner_begin(&cleaner, r.dir);
    if (!cleans)
        rc = io_error(&r, "a temporary directory");
    else if (mkdir(j->out, 0777) < 0 && errno != EEXIST)
        rc = errmsg_set(msg, -ERR_IO, "%s: %s (choose another directory for output files with -o)",
                        j->out, strerror(errno));
    r.fork_server = fork_server_create();
    fork_server_launch(r.fork_server, j->task_path);
    if (rc == 0)
        rc = run_stages(&r);
    fork_server_destroy(r.fork_server);
    (void)rmdir(j->out); /* if nothing is in it */
    if (cleans)
        cleaner_end(&cleaner);
    else if (r.dir)
        remove_tree(r.dir);
    arena_finish(&r.arena);
    enc_finish(&r.header);
    enc_finish(&r.own_columns);
    g_array_unref(r.runs);
    g_array_unref(r.files);
    g_array_unref(r.made);
    g_hash_table_unref(r.moved);
    g_free(r.dir);
    return rc;
}
