/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/command.h"
#include "cluster/base/fd.h"
#include "mr/task/process/reaper.h"
#include "mr/task/process/plain_command.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "mr/task/process/overrun.h"

#define PIPE_BYTES (1 << 20)
#define READ_BYTES (256 << 10)
#define REAP_MS    200
#define SCAN_MS    1000 /* no disk writes the default limit so fast */
#define END_TRIES  10 /* each ends a generation; the rest ends with the task */

/* A command to be traced first waits for the end of GATE_FD. That is after its exec, because a process
 * that has changed its user cannot be traced before. LeakSanitizer would fail under a tracer. */
#define GATE_FD 3
#define GATE    "read _ <&3; exec 3<&-; export LSAN_OPTIONS=detect_leaks=0; "

struct running {
    pid_t pid;
    int in, out, err, pid_fd; /* -1: closed or none */
    struct bytes pending;
    int in_file; /* replaces the pipe `in`; borrowed; -1: none */
    bool input_ended, traced;
    bool too_large; /* a file has exceeded `disk` */
    time_t began;
    struct overrun_tracer tracer;
    struct pipe_guard guard;
    int records[2]; /* the pipe for the guard; -1: none */
    uint8_t *buf;
};

static void set_limit(int what, uint64_t value)
{
    struct rlimit r = {value, value};
    /* With equal limits the kernel would kill at once by SIGKILL, which does not tell the
     * reason. */
    if (what == RLIMIT_CPU)
        r.rlim_max++;
    if (value)
        setrlimit((__rlimit_resource_t)what, &r);
}

void command_limit(const struct command_limits *l)
{
    /* Java, Node and Go reserve far more addresses than they use memory. */
    set_limit(RLIMIT_DATA, l->memory);
    set_limit(RLIMIT_CPU, l->cpu_s);
    set_limit(RLIMIT_FSIZE, overrun_file_limit(l));
}

/* Closes all descriptors from `first` on, but gives the guard its own. */
static void close_others(const struct running *r, int first)
{
    if (r->guard.script) {
        dup2(r->records[1], r->guard.fd);
        (void)fcntl(r->guard.fd, F_SETFD, 0); /* in case that they are the same */
        for (; first < r->guard.fd; first++)
            close(first);
        first++;
    }
    syscall(SYS_close_range, first, ~0u, 0u);
}

/* Runs in the child after vfork: it has our memory, and changes nothing there. */
static NORETURN void become_command(const struct running *r, const char *text, char **env, const struct plain_command *plain,
                                    const struct command_limits *l, const struct command_io *io, const int fds[3], int gate)
{
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    signal(SIGPIPE, SIG_DFL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    for (int i = 0; i < 3; i++)
        if (fds[i] >= 0)
            dup2(fds[i], i);
    if (gate >= 0)
        dup2(gate, GATE_FD);
    close_others(r, GATE_FD + (gate >= 0));
    command_limit(l);
    if ((io->dir && chdir(io->dir) < 0) || !pipe_guard_open_pipe(&r->guard))
        _exit(126);
    char *const *args = io->args;
    char *argv[] = {(char *)"sh", (char *)"-c", (char *)(uintptr_t)text, args[0] ? (char *)"sh" : NULL, args[0], args[1], NULL};
    if (plain->path && gate < 0)
        execve(plain->path, plain->argv, plain->env); /* if it cannot be run, the shell says why */
    execve("/bin/sh", argv, env);
    _exit(127);
}

static int command_start(struct running *r, const char *text, char **env,
                         const struct command_limits *l, const struct command_io *io, struct errmsg *msg)
{
    const bool own_out = io->take != NULL;
    int in[2] = {-1, -1}, out[2] = {-1, -1}, err[2] = {-1, -1}, gate[2] = {-1, -1};
    struct plain_command plain = {0};
    if (!io->dir) /* It would take PATH and PWD relative to our directory. */
        plain_command_init(&plain, text, env);
    g_autofree char *gated =
        r->traced ? g_strconcat(GATE, plain.path ? "exec " : "", text, NULL) : NULL;
    if (pipe2(in, O_CLOEXEC) < 0 || (own_out && pipe2(out, O_CLOEXEC) < 0) ||
        (io->take_errors && pipe2(err, O_CLOEXEC) < 0) ||
        (r->traced && pipe2(gate, O_CLOEXEC) < 0) ||
        /* If it is ever full, it has a failure already. */
        (r->guard.script && pipe2(r->records, O_CLOEXEC | O_NONBLOCK) < 0))
        goto fail;
    (void)fcntl(in[1], F_SETPIPE_SZ, PIPE_BYTES);
    (void)fcntl(in[1], F_SETFL, O_NONBLOCK);
    if (own_out) {
        (void)fcntl(out[0], F_SETPIPE_SZ, PIPE_BYTES);
        (void)fcntl(out[0], F_SETFL, O_NONBLOCK);
    }
    if (io->take_errors)
        (void)fcntl(err[0], F_SETFL, O_NONBLOCK);
    const int fds[] = {r->in_file < 0 ? in[0] : r->in_file, out[1], err[1]};
    /* A fork would copy the page tables, and then each page that we touch. */
    /* NOLINTNEXTLINE(clang-analyzer-security.insecureAPI.vfork): posix_spawn sets no limits */
    pid_t pid = vfork();
    if (pid < 0)
        goto fail;
    if (pid == 0)
        /* NOLINTNEXTLINE(clang-analyzer-unix.Vfork): Linux allows calls that change nothing of ours */
        become_command(r, gated ? gated : text, env, &plain, l, io, fds, gate[0]);
    r->tracer = (struct overrun_tracer){l, pid, gate[1]};
    int no = r->traced ? overrun_tracer_start(&r->tracer) : 0;
    if (no) {
        kill(pid, SIGKILL);
        (void)waitpid(pid, NULL, 0);
        errno = no;
        goto fail;
    }
    close_fd(&gate[0]);
    r->pid = pid;
    plain_command_finish(&plain);
    setpgid(r->pid, r->pid);
    close(in[0]);
    close_fd(&out[1]);
    close_fd(&err[1]);
    r->err = err[0];
    r->in = in[1];
    r->out = out[0];
    r->pid_fd = (int)syscall(SYS_pidfd_open, r->pid, 0);
    return 0;
fail:
    errmsg_set(msg, err_from_errno(errno), "starting /bin/sh: %s", strerror(errno));
    plain_command_finish(&plain);
    close_fd(&in[0]);
    close_fd(&in[1]);
    close_fd(&gate[0]);
    close_fd(&gate[1]);
    close_fd(&err[0]);
    close_fd(&err[1]);
    close_fd(&out[0]);
    close_fd(&out[1]);
    return -ERR_IO;
}

/* Writes what fits. If the command has closed its input, the feeding ends, not the command. */
static void command_feed(struct running *r)
{
    ssize_t k = write(r->in, r->pending.p, r->pending.n);
    if (k >= 0) {
        r->pending.p += k;
        r->pending.n -= (size_t)k;
    } else if (errno != EAGAIN && errno != EINTR) {
        r->pending = BYTES_NONE;
        close_fd(&r->in);
    }
}

/* Reads at most one buffer from r->out or r->err. Returns the number of bytes, 0 if there is nothing
 * now or no more at all, or an error of `take`. */
static int command_drain(struct running *r, int *fd, const struct command_io *io)
{
    int (*take)(void *, struct bytes) = fd == &r->out ? io->take : io->take_errors;
    ASSERT(take);
    ssize_t k = read(*fd, r->buf, READ_BYTES);
    if (k > 0) {
        int rc = take(io->ctx, bytes_of(r->buf, (size_t)k));
        return rc < 0 ? rc : (int)k;
    }
    if (k == 0 || (errno != EAGAIN && errno != EINTR))
        close_fd(fd);
    return 0;
}

/* Reads what is there now, and no more: processes that the command has left may write for ever. */
static int command_drain_all(struct running *r, int *fd, const struct command_io *io)
{
    int left = 0, k;
    if (ioctl(*fd, FIONREAD, &left) < 0)
        return -ERR_IO;
    do {
        k = command_drain(r, fd, io);
        left -= k;
    } while (k > 0 && left > 0);
    return MIN(k, 0);
}

/* Input is taken even when nobody reads it any more: it comes in frames that must be passed over.
 */
static int command_refill(struct running *r, const struct command_io *io)
{
    while (!r->pending.n && !r->input_ended) {
        int rc = io->next(io->ctx, &r->pending);
        if (rc < 0)
            return rc;
        r->input_ended = rc == 0;
        if (r->in < 0)
            r->pending = BYTES_NONE;
    }
    if (r->input_ended && !r->pending.n)
        close_fd(&r->in);
    return 0;
}

/* Processes that the command has left become our children (reaper.h). One that has ended keeps its
 * process number until we wait for it. The command itself is waited for later. */
static void reap_orphans(const struct running *r)
{
    siginfo_t ended = {0};
    while (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid &&
           ended.si_pid != r->pid) {
        (void)waitpid(ended.si_pid, NULL, 0);
        ended.si_pid = 0;
    }
}

static int command_pump(struct running *r, const struct command_io *io,
                        const struct command_limits *l)
{
    uint64_t checked_ms = clock_mono_ms();
    for (;;) {
        int rc = command_refill(r, io);
        if (rc < 0)
            return rc;
        struct pollfd p[4] = {{r->in, POLLOUT, 0}, {r->out, POLLIN, 0}, {r->pid_fd, POLLIN, 0}, {r->err, POLLIN, 0}};
        if (poll(p, 4, REAP_MS) < 0 && errno != EINTR)
            return err_from_errno(errno);
        if (!r->traced)
            reap_orphans(r);
        if (l->default_disk && clock_mono_ms() - checked_ms >= SCAN_MS) {
            r->too_large = overrun_remove_files(l, r->began);
            checked_ms = clock_mono_ms();
        }
        bool ended = p[2].revents || r->too_large;
        if (r->out >= 0 && (p[1].revents || ended)) {
            rc = ended || r->in < 0 ? command_drain_all(r, &r->out, io) : command_drain(r, &r->out, io);
            if (rc < 0)
                return rc;
        }
        if (r->err >= 0 && (p[3].revents || ended) && (rc = command_drain_all(r, &r->err, io)) < 0)
            return rc;
        if (ended) {
            close_fd(&r->in);
            r->pending = BYTES_NONE;
            break;
        }
        if (io->check && (rc = io->check(io->ctx)) < 0)
            return rc;
        if (r->in >= 0 && p[0].revents)
            command_feed(r);
    }
    int rc = 0;
    while (rc == 0 && !r->input_ended)
        rc = command_refill(r, io);
    return rc;
}

static void close_guard(struct running *r)
{
    close_fd(&r->records[0]);
    close_fd(&r->records[1]);
    pipe_guard_finish(&r->guard);
}

/* What the guard has written so far; g_free. */
static char *read_records(const struct running *r)
{
    int n = 0;
    if (!r->guard.script || ioctl(r->records[0], FIONREAD, &n) < 0)
        return NULL;
    char *records = g_malloc0((size_t)n + 1);
    (void)!read(r->records[0], records, (size_t)n);
    return records;
}

int command_run(const char *text, char **env, const struct command_limits *limits,
                const struct command_io *io, int *ret_status, struct errmsg *msg)
{
    return command_run_from(-1, text, env, limits, io, ret_status, msg);
}

int command_run_from(int in, const char *text, char **env, const struct command_limits *limits,
                     const struct command_io *io, int *ret_status, struct errmsg *msg)
{
    struct running r = {
        .pid = -1, .in = -1, .out = -1, .err = -1, .pid_fd = -1, .in_file = in, .input_ended = in >= 0};
    r.began = time(NULL);
    r.traced = overrun_needs_tracer(limits);
    r.records[0] = r.records[1] = -1;
    pipe_guard_init(&r.guard, limits->guarded, text);
    int rc = command_start(&r, r.guard.script ? r.guard.script : text, env, limits, io, msg);
    if (rc < 0) {
        close_guard(&r);
        return rc;
    }
    r.buf = io->take ? g_malloc(READ_BYTES) : NULL;
    rc = io->on_start ? io->on_start(io->ctx) : 0;
    if (rc == 0)
        rc = command_pump(&r, io, limits);
    g_autofree char *records = read_records(&r); /* What we kill in the background has not failed. */
    /* The command's first process has ended, or is not wanted any more. That goes for its other
     * processes, too. */
    kill(-r.pid, SIGKILL);
    int status = 0, overrun = r.traced ? overrun_tracer_join(&r.tracer) : 0;
    while (waitpid(r.pid, &status, 0) < 0 && errno == EINTR)
        ;
    reaper_kill_children(END_TRIES); /* ends those that have left the process group */
    close_fd(&r.in);
    close_fd(&r.out);
    close_fd(&r.err);
    close_fd(&r.pid_fd);
    g_free(r.buf);
    if (records)
        status = pipe_guard_judge(&r.guard, records, status);
    close_guard(&r);
    if ((limits->disk && overrun_remove_files(limits, r.began)) || r.too_large)
        overrun = SIGXFSZ;
    if (overrun && !(WIFEXITED(status) && WEXITSTATUS(status) == 128 + overrun))
        status = W_EXITCODE(0, overrun);
    if (rc == 0)
        *ret_status = status;
    return rc;
}
