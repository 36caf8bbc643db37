/* SPDX-License-Identifier: Apache-2.0 */
/* Runs raftfs-task: its arguments, environment, pipes, timeout and exit status. */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "mr/base/cgroup.h"
#include "mr/base/column_map.h"
#include "mr/service/skipped.h"
#include "mr/service/worker/access_advice.h"
#include "mr/service/worker/confinement.h"
#include "mr/service/worker/tree_stamp.h"
#include "mr/task/taskio.h"

#define PIPE_BYTES (1 << 20)
#define READ_BYTES KIB(256)
#define GRACE_MS   10000 /* for the task's reaper, which needs some milliseconds (reaper.h) */
#define REPORT_MAX (4 * JOURNAL_BYTES_MAX) /* with the items that the task has taken over */
#define SCANS      8     /* of a silent task's directory within its timeout */

enum { IN, OUT, ERR, STATUS, N_PIPES };

struct process {
    struct attempt *a;
    pid_t pid;
    int pid_fd;
    char *cgroup;
    int fd[N_PIPES]; /* our ends; -1: closed */
    bool exited, timed_out, no_room;
    bool has_shm;       /* and IN is a socket */
    uint64_t killed_ms; /* when it was asked to end; 0 */
    uint64_t item_timeout_ms; /* when an item has last timed out; 0 */
    int batch_error; /* with a->msg */
    uint64_t stamp, stamp_ms; /* the last tree_stamp of its directory, and when it was taken */
    int wait_status;
    bool told_done, told_failed; /* DONE or FAILED came */
    GByteArray *frames;          /* unfinished frame of fd 3 */
    struct enc header;           /* TASK_HEADER's row */
    struct enc columns;          /* of TASK_COLUMNS */
    struct enc checkpoint;       /* of TASK_CHECKPOINT */
    struct output out;
    bool has_output;
    struct stderr_log log;
    uint8_t *buf;
};

/* --- starting --------------------------------------------------------------------------------- */

static uint32_t local_gid(const struct attempt *a, uint32_t gid)
{
    return service_local_gid(a->s, a->who.reads.uid, gid);
}

/* There may be 65,536, and Linux takes no argument of more than 128 KiB: so in several. */
static void add_groups(GPtrArray *v, const struct attempt *a)
{
    for (unsigned i = 0; i < a->who.reads.n_groups;) {
        GString *groups = g_string_new("--groups=");
        for (unsigned end = i + 10000; i < a->who.reads.n_groups && i < end; i++)
            g_string_append_printf(groups, "%u,", local_gid(a, a->who.reads.groups[i]));
        g_ptr_array_add(v, g_string_free(groups, FALSE));
    }
}

/* Then map output is not compressed (mr/base/spill.h). Much of it is, for it would fill the disk. */
#define LOCAL_INPUT_MAX GIB(1)
static bool output_stays(const struct attempt *a)
{
    uint32_t nodes[2];
    return a->kind == TASK_MAP && a->rec.input_bytes <= LOCAL_INPUT_MAX &&
           client_nodes(a->door->client, nodes, 2) == 1;
}

static GPtrArray *make_argv(const struct attempt *a, const char *cgroup, int shm)
{
    GPtrArray *v = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(v, g_strdup("raftfs-task"));
    g_ptr_array_add(v, g_strdup(a->kind == TASK_MAP ? "map" : "reduce"));
    g_ptr_array_add(
        v, g_strdup_printf("--partitions=%u", a->sampling ? 1 : job_partitions(a->spec, &a->rec)));
    g_ptr_array_add(v, g_strdup_printf("--directory=%s", a->scratch));
    if (a->spec->stage)
        g_ptr_array_add(v, g_strdup_printf("--stage=%u", a->spec->stage));
    if (!a->spec->old_rules)
        g_ptr_array_add(v, g_strdup("--new-rules"));
    if (a->sampling)
        g_ptr_array_add(v, g_strdup("--sample"));
    if (a->finds_headings)
        g_ptr_array_add(v, g_strdup("--headings"));
    if (attempt_writes_candidates(a))
        g_ptr_array_add(v, g_strdup("--candidates"));
    if (attempt_ranks(a))
        g_ptr_array_add(v, g_strdup("--rank"));
    if (shm)
        g_ptr_array_add(v, g_strdup_printf("--tray=%d", shm));
    if (output_stays(a))
        g_ptr_array_add(v, g_strdup("--local"));
    if (cgroup)
        g_ptr_array_add(v, g_strdup_printf("--cgroup=%s", cgroup));
    if (attempt_runs_user_code(a))
        g_ptr_array_add(v, g_strdup("--user-code"));
    if (a->has_side)
        g_ptr_array_add(v, g_strdup("--side-files"));
    if (a->who.change) {
        g_ptr_array_add(v, g_strdup_printf("--uid=%u", a->who.reads.uid));
        g_ptr_array_add(v, g_strdup_printf("--gid=%u", local_gid(a, a->who.reads.gid)));
        add_groups(v, a);
    }
    return v;
}

static int spawn_task(struct process *p, const int *theirs)
{
    const struct attempt *a = p->a;
    int fds[START_FDS_MAX] = {theirs[IN], theirs[OUT], theirs[ERR], theirs[STATUS], a->file_fd};
    unsigned n = a->file_fd >= 0 ? 5 : 4, shm = p->has_shm ? n++ : 0;
    if (shm)
        fds[shm] = input_shm_reset(a->shm);
    for (unsigned i = 0; i < a->n_map_files; i++)
        fds[n++] = a->map_files[i];
    g_autoptr(GPtrArray) argv = make_argv(a, p->cgroup, (int)shm);
    attempt_pass_confinement(a, argv, fds, &n);
    g_ptr_array_add(argv, NULL);
    uint32_t tasks = a->kind == TASK_MAP ? a->rec.maps : a->rec.reduces;
    char **env = task_environment(a->spec, a->job, a->name, a->number, a->rec.reduces,
                                  a->kind == TASK_MAP ? NULL : &a->task, MIN(tasks, a->s->o.slots));
    int no = fork_server_spawn(a->fork_server, (char **)argv->pdata, env, fds, n, &p->pid);
    g_strfreev(env);
    return no;
}

static bool uses_shm(struct attempt *a)
{
    bool reads_alone = a->spec->map.builtin || spec_gets_files(a->spec, &a->spec->map) ||
                       a->spec->each == EACH_FILE;
    if (a->kind != TASK_MAP || !reads_alone || a->spec->reduce.library)
        return false;
    if (!a->shm)
        a->shm = input_shm_create();
    return a->shm != NULL;
}

static int make_pipes(struct process *p, int *theirs)
{
    for (int i = 0; i < N_PIPES; i++) {
        int ends[2];
        if (i == IN && p->has_shm ? socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0
                                  : pipe2(ends, O_CLOEXEC) < 0)
            return -errno;
        int ours = i == IN ? 1 : 0;
        p->fd[i] = ends[ours];
        theirs[i] = ends[!ours];
        if (i == IN || i == OUT)
            (void)fcntl(p->fd[i], F_SETPIPE_SZ, PIPE_BYTES);
        if (i != IN)
            (void)fcntl(p->fd[i], F_SETFL, O_NONBLOCK);
        /* Commands may open them once more as /dev/stderr, which only the owner of the pipe can
         * do. */
        if ((i == OUT || i == ERR) && p->a->who.change)
            (void)!fchown(theirs[i], p->a->who.reads.uid, p->a->who.reads.gid);
    }
    return 0;
}

static int process_spawn(struct process *p)
{
    struct attempt *a = p->a;
    int theirs[N_PIPES] = {-1, -1, -1, -1};
    p->has_shm = uses_shm(a);
    int no = make_pipes(p, theirs);
    p->cgroup = cgroup_make(a->s->cgroup, strrchr(a->scratch, '/') + 1);
    if (no == 0)
        no = spawn_task(p, theirs);
    for (int i = 0; i < N_PIPES; i++)
        close_fd(&theirs[i]);
    attempt_close_map_files(a);
    if (no < 0) {
        cgroup_remove(TAKE(p->cgroup));
        if (no == -ESRCH) /* that is not the task's failure */
            return -ERR_UNREACHABLE;
        return errmsg_set(&a->msg, err_from_errno(-no), "starting raftfs-task: %s", strerror(-no));
    }
    p->pid_fd = (int)syscall(SYS_pidfd_open, p->pid, 0);
    return 0;
}

/* --- what it says ----------------------------------------------------------------------------- */

static void take_failure(struct process *p, struct bytes b)
{
    struct attempt *a = p->a;
    struct dec d = dec_of(b);
    a->end.exit_code = (int32_t)dec_u32(&d);
    a->end.signal = (int32_t)dec_u32(&d);
    a->end.fatal = dec_u8(&d) != 0;
    if (!dec_ok(&d))
        return;
    p->told_failed = true;
    errmsg_set(&a->msg, -ERR_FAILED, "%.*s", (int)MIN(d.n, 500), (const char *)d.p);
}

static void process_drain_rest(struct process *p, int which);

static void take_checkpoint(struct process *p, struct bytes piece)
{
    enc_raw(&p->checkpoint, piece.p, piece.n);
    if (piece.n)
        return;
    process_drain_rest(p, OUT);
    if (!p->batch_error)
        p->batch_error = attempt_store_checkpoint(p->a, enc_view(&p->checkpoint), &p->out);
    enc_reset(&p->checkpoint);
}

static void take_frame(struct process *p, enum task_frame type, struct bytes b)
{
    struct attempt *a = p->a;
    if (type == TASK_PROGRESS && b.n == 16) {
        attempt_touch(a); /* this frame is sent because data moved, whatever it counts */
        a->records_in = get_le64(b.p);
        a->records_out = get_le64(b.p + 8);
        if (attempt_runs_items(a))
            a->bytes_in = a->records_in;
    } else if (type == TASK_BATCH && a->has_extra_dir && !p->batch_error) {
        p->batch_error = attempt_extra_from(a, TASK_BATCH_DIR);
        attempt_touch(a);
    } else if (type == TASK_JOURNAL && a->journal.report.n < REPORT_MAX) {
        enc_raw(&a->journal.report, b.p, b.n);
        a->journal.complete = !b.n;
    } else if (type == TASK_CHECKPOINT && p->checkpoint.n < REPORT_MAX) {
        take_checkpoint(p, b);
    } else if (type == TASK_COUNTER && b.n > 8) {
        attempt_count(a, bytes_of(b.p + 8, b.n - 8), get_le64(b.p), false);
    } else if (type == TASK_DONE && b.n == 8) {
        p->told_done = true;
        a->end.digest = get_le64(b.p);
    } else if (type == TASK_MISSING && b.n && a->missing->len < TASK_MISSING_MAX) {
        g_ptr_array_add(a->missing, g_strndup((const char *)b.p, b.n));
    } else if (type == TASK_HIDDEN && b.n && a->hidden->len < TASK_MISSING_MAX) {
        g_ptr_array_add(a->hidden, g_strndup((const char *)b.p, b.n));
    } else if (type == TASK_SKIPPED && a->skipped->len < SKIPPED_BYTES_MAX) {
        g_byte_array_append(a->skipped, b.p, (guint)b.n);
    } else if (type == TASK_HEADER && p->header.n + b.n <= TASK_HEADINGS_MAX) {
        enc_raw(&p->header, b.p, b.n);
    } else if (type == TASK_COLUMNS && p->columns.n + b.n <= COLUMN_MAP_BYTES) {
        enc_raw(&p->columns, b.p, b.n);
    } else if (type == TASK_FAILED && !p->batch_error) {
        take_failure(p, b);
    }
}

static void take_status(struct process *p, const uint8_t *b, size_t n)
{
    size_t at = 0;
    g_byte_array_append(p->frames, b, (guint)n);
    while (p->frames->len - at >= TASK_FRAME_HEAD) {
        const uint8_t *f = p->frames->data + at;
        uint32_t len = get_le32(f + 1);
        if (len > 4096 || p->frames->len - at - TASK_FRAME_HEAD < len)
            break;
        take_frame(p, (enum task_frame)f[0], bytes_of(f + TASK_FRAME_HEAD, len));
        at += TASK_FRAME_HEAD + len;
    }
    if (at)
        g_byte_array_remove_range(p->frames, 0, (guint)at);
    if (p->frames->len > 8192) /* raftfs-task sends no such frame: drops what came */
        g_byte_array_set_size(p->frames, 0);
}

/* Reads what is there, at most one buffer; returns the number of bytes. */
static int process_drain(struct process *p, int which)
{
    ssize_t k = read(p->fd[which], p->buf, READ_BYTES);
    if (k < 0 && (errno == EAGAIN || errno == EINTR))
        return 0;
    if (k <= 0) {
        close_fd(&p->fd[which]);
        return 0;
    }
    if (which == OUT) {
        attempt_touch(p->a);
        /* A map that feeds reduces prints only what it saves for its next attempt. */
        if (p->a->journal.earlier && !p->out.file && !p->out.error)
            p->out.error = output_open(&p->out, p->a);
        if (p->out.file)
            output_add(&p->out, p->buf, (size_t)k);
    } else if (which == ERR) {
        stderr_log_add(&p->log, p->buf, (size_t)k);
    } else {
        take_status(p, p->buf, (size_t)k);
    }
    return (int)k;
}

/* Reads what is in the pipe now, and no more: a process that the task left running may write for
 * ever. */
static void process_drain_rest(struct process *p, int which)
{
    int k, left = 0;
    if (p->fd[which] < 0 || ioctl(p->fd[which], FIONREAD, &left) < 0)
        return;
    for (; left > 0 && (k = process_drain(p, which)) > 0; left -= k)
        ;
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* After TERM, the reaper of the task kills all that is left of it. If the reaper is process 1, the kernel
 * does that, and TERM would not interrupt the building of the root. */
static void process_ask_to_end(struct process *p)
{
    if (p->killed_ms)
        return;
    p->killed_ms = clock_mono_ms();
    kill(p->pid, attempt_is_confined(p->a) && geteuid() == 0 ? SIGKILL : SIGTERM);
    kill(p->pid, SIGCONT);
}

/* A reaper does not end while one of the task's processes is stuck in a file system. */
static bool abandon_if_overdue(struct process *p)
{
    if (!p->killed_ms || clock_mono_ms() - p->killed_ms <= GRACE_MS)
        return false;
    kill(-p->pid, SIGKILL);
    kill(p->pid, SIGKILL);
    fork_server_abandon(p->pid);
    p->wait_status = W_EXITCODE(0, SIGKILL);
    return true;
}

/* Lets the task end only its present item. False if it has not reacted to that. */
static bool time_out_item(struct process *p)
{
    if (p->item_timeout_ms <= p->a->progress_ms) {
        p->item_timeout_ms = clock_mono_ms();
        kill(-p->pid, TASK_TIMEOUT_SIGNAL);
    }
    return clock_mono_ms() - p->item_timeout_ms < GRACE_MS;
}

/* A task that is silent on its pipes may still be writing files. */
static void check_stuck(struct process *p)
{
    struct attempt *a = p->a;
    uint64_t progress_ms = a->progress_ms; /* Read first, because the feeder advances it. */
    uint64_t now = clock_mono_ms();
    bool overdue = now - progress_ms >= a->spec->timeout_ms;
    bool scan_due = now - MAX(progress_ms, p->stamp_ms) >= a->spec->timeout_ms / SCANS;
    if (p->killed_ms || !(overdue || scan_due))
        return;
    uint64_t before = p->stamp;
    p->stamp = tree_stamp(a->scratch);
    p->stamp_ms = clock_mono_ms();
    if (p->stamp != before)
        attempt_touch(a);
    if (p->stamp != before || !overdue)
        return;
    if (attempt_runs_items(a) && time_out_item(p))
        return;
    p->timed_out = true;
    process_ask_to_end(p);
}

static void check_space(struct process *p)
{
    if (p->killed_ms || attempt_has_space(p->a, 0))
        return;
    p->no_room = true;
    process_ask_to_end(p);
}

/* Kills the rest of its session before waitpid: until then no other process can get this number. */
static bool has_ended(struct process *p)
{
    siginfo_t info = {0};
    if (waitid(P_PID, (id_t)p->pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || !info.si_pid)
        return false;
    kill(-p->pid, SIGKILL);
    return waitpid(p->pid, &p->wait_status, 0) == p->pid;
}

static void process_wait(struct process *p)
{
    while (!p->exited) {
        struct pollfd f[5] = {
            {p->fd[OUT], POLLIN, 0},    {p->fd[ERR], POLLIN, 0},
            {p->fd[STATUS], POLLIN, 0}, {p->a->canceled ? -1 : p->a->cancel.fd, POLLIN, 0},
            {p->pid_fd, POLLIN, 0},
        };
        poll(f, 5, p->killed_ms ? 50 : (int)MIN(p->a->spec->timeout_ms / 4 + 1, 250));
        for (int i = OUT; i <= STATUS; i++)
            if (p->fd[i] >= 0 && f[i - OUT].revents)
                process_drain(p, i);
        if (p->a->canceled || p->out.error || p->batch_error)
            process_ask_to_end(p);
        else
            check_stuck(p);
        check_space(p);
        p->exited = has_ended(p) || abandon_if_overdue(p);
    }
    const int code = WIFEXITED(p->wait_status) ? WEXITSTATUS(p->wait_status) : 0;
    if (attempt_is_confined(p->a) && code > TASK_EXIT_SIGNALED)
        p->wait_status = W_EXITCODE(0, code - TASK_EXIT_SIGNALED);
    cgroup_remove(TAKE(p->cgroup)); /* the group is empty, unless somebody has killed the reaper */
    for (int i = OUT; i <= STATUS; i++)
        process_drain_rest(p, i);
}

/* --- the outcome ------------------------------------------------------------------------------ */

/* What programs say when they get no more memory. */
static void hint_memory(struct process *p)
{
    struct attempt *a = p->a;
    size_t at = strlen(a->msg.text);
    if (strcasestr(p->log.last->str, "memory") || strstr(p->log.last->str, "bad_alloc"))
        g_snprintf(a->msg.text + at, sizeof a->msg.text - at,
                   "; if it needs more memory than %" PRIu64 "M, write for example memory: %" PRIu64
                   "M",
                   a->spec->memory >> 20, a->spec->memory >> 19);
}

static int process_judge(struct process *p, const struct feeder *f)
{
    struct attempt *a = p->a;
    if (p->batch_error)
        return p->batch_error;
    if (p->timed_out)
        return attempt_failed(a, -ERR_FAILED, "no progress for %llu s (timeout)",
                              (unsigned long long)(a->spec->timeout_ms / 1000));
    if (p->no_room)
        return attempt_failed(a, -ERR_NO_SPACE, "the node's disk is nearly full");
    if (f->error) { /* the task's own error only says that its input ended early */
        a->end.fatal = f->changed;
        return attempt_failed(a, -ERR_FAILED, "%s", f->msg.text);
    }
    if (p->out.error == -EFBIG) {
        a->end.fatal = true;
        return attempt_failed(a, -ERR_FAILED, "the output exceeds %" PRIu64 " MiB%s",
                              a->spec->disk >> 20, task_limit(SIGXFSZ));
    }
    if (p->out.error)
        return attempt_failed(a, -ERR_FAILED, "writing the output: %s", strerror(-p->out.error));
    if (p->told_failed) {
        feed_locate_error(a, f->splits, f->n_splits, &a->msg);
        attempt_hint(a, p->log.last->str);
        hint_memory(p);
        a->end.state = ATTEMPT_FAILED;
        return -ERR_FAILED;
    }
    if (p->told_done && WIFEXITED(p->wait_status) && WEXITSTATUS(p->wait_status) == 0)
        return 0;
    if (WIFSIGNALED(p->wait_status)) {
        a->end.signal = WTERMSIG(p->wait_status);
        const char *limit = task_limit(a->end.signal);
        a->end.fatal = a->end.signal == SIGXFSZ;
        return attempt_failed(a, -ERR_FAILED, "the task was killed by signal %d%s", a->end.signal,
                              limit ? limit : "");
    }
    return attempt_failed(a, -ERR_FAILED, "the task ended without a result");
}

static void record_text(struct process *p)
{
    struct attempt *a = p->a;
    GString *t = g_string_new(a->msg.text);
    const GString *errors = p->log.last;
    if (p->told_failed || p->timed_out)
        attempt_advise_access(a, errors->str, t);
    const size_t room = ATTEMPT_TEXT_MAX - MIN(t->len + 1, ATTEMPT_TEXT_MAX);
    if (errors->len) /* Its end says the most. */
        g_string_append_printf(t, "\n%s", errors->str + errors->len - MIN(errors->len, room));
    g_string_truncate(t, MIN(t->len, ATTEMPT_TEXT_MAX));
    a->end.text = arena_copy(&a->arena, bytes_of(t->str, t->len));
    g_string_free(t, TRUE);
}

static int process_run(struct process *p, struct feeder *f)
{
    int rc = process_spawn(p);
    if (rc == -ERR_UNREACHABLE)
        return rc;
    if (rc < 0)
        return attempt_failed(p->a, -ERR_FAILED, "%s", p->a->msg.text);
    f->fd = p->fd[IN];
    f->shm = p->has_shm ? p->a->shm : NULL;
    p->fd[IN] = -1; /* the feeder closes it */
    rc = feeder_start(f);
    bool feeding = rc == 0;
    if (!feeding)
        process_ask_to_end(p);
    process_wait(p);
    if (feeding)
        feeder_join(f);
    if (p->a->kind == TASK_MAP) {
        attempt_count(p->a, bytes_str("raftfs\tmap-read-bytes"), f->read, false);
        attempt_count(p->a, bytes_str("raftfs\tmap-read-local-bytes"), f->read_near, false);
        if (f->unfinished)
            attempt_count(p->a, bytes_str(TASK_UNFINISHED_COUNTER), f->unfinished, false);
    }
    if (!feeding)
        return attempt_failed(p->a, -ERR_FAILED, "no thread to feed the task");
    if (p->told_done && p->has_output && !p->header.n && spec_is_last_stage(p->a->spec) &&
        spec_part_has_printed_header(p->a->spec, p->a->task == 0))
        rc = attempt_add_header(p->a, &p->out);
    (void)!output_close(&p->out); /* p->out keeps an error */
    if (rc == 0)
        rc = process_judge(p, f);
    if (rc == 0 && p->columns.n && !p->a->sampling)
        rc = attempt_store_columns(p->a, enc_view(&p->columns));
    if (rc == 0 && p->header.n && !p->a->sampling)
        rc = attempt_store_header(p->a, enc_view(&p->header));
    return rc;
}

int attempt_process(struct attempt *a, const struct split_record *splits, uint32_t n_splits,
                    GArray *runs)
{
    struct process p = {.a = a, .pid_fd = -1, .fd = {-1, -1, -1, -1}};
    struct feeder f = {.a = a, .splits = splits, .n_splits = n_splits, .runs = runs};
    int rc = 0;
    p.has_output = a->kind == TASK_REDUCE || (a->rec.reduces == 0 && !a->sampling);
    p.frames = g_byte_array_new();
    p.buf = g_malloc(READ_BYTES);
    stderr_log_init(&p.log, a);
    int no = p.has_output ? output_open(&p.out, a) : 0;
    if (no == -EEXIST) /* as with map output (attempt.c) */
        rc = -ERR_EXISTS;
    else if (no < 0)
        rc = attempt_failed(a, -ERR_FAILED, "creating the output: %s", strerror(-no));
    else
        rc = process_run(&p, &f);
    (void)!output_close(&p.out);
    p.out.lines -= p.out.lines && spec_part_has_header(a->spec, a->task == 0 || attempt_ranks(a));
    if (output_is_counted_by_task(a))
        p.out.lines = a->records_out;
    a->end.out_bytes = p.out.off;
    a->journal.output_bytes = p.out.added;
    a->journal.complete &= !p.out.error && !p.batch_error && !p.killed_ms;
    a->end.records_in = a->records_in;
    a->end.records_out = p.has_output ? p.out.lines : a->records_out;
    if (rc == 0)
        attempt_warn_of_access(a, p.log.last->str);
    if (rc == 0)
        rc = attempt_store_skipped(a);
    if (rc == 0 && p.has_output && !attempt_writes_candidates(a)) {
        const char *group =
            a->kind == TASK_MAP ? "raftfs\tmap-output-records" : "raftfs\treduce-output-records";
        attempt_count(a, bytes_str(group), p.out.lines, false);
        attempt_count(a, bytes_str("raftfs\toutput-bytes"), p.out.off, false);
    }
    stderr_log_finish(&p.log);
    if (rc < 0)
        record_text(&p);
    g_string_free(p.log.last, TRUE);
    for (int i = 0; i < N_PIPES; i++)
        close_fd(&p.fd[i]);
    close_fd(&p.pid_fd);
    g_byte_array_unref(p.frames);
    enc_finish(&p.header);
    enc_finish(&p.columns);
    enc_finish(&p.checkpoint);
    g_free(p.buf);
    return rc;
}
