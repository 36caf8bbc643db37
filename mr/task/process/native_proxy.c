/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/native_proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mr/task/process/command.h"
#include "mr/task/process/scratch.h"

#define OWN_BYTES    MIB(320) /* for the task itself, on top of the job's limit */
#define PAYLOAD_MAX  PATH_MAX
#define COUNTERS_MAX 100 /* of the task; those of the functions come through its log */

struct proxy {
    struct task *t;
    struct native_position *note; /* shared */
    pid_t child;
    int from;   /* the pipe from the child */
    int sample; /* the child's sample output; or -1 */
    GByteArray *frames;
    GByteArray *outcome; /* its last frame, DONE or FAILED; empty: none yet */
    unsigned n_counters;
};

/* --- frames from the child -------------------------------------------------------------------- */

static void take_frame(struct proxy *px, enum task_frame type, struct bytes b)
{
    if (type == TASK_DONE || type == TASK_FAILED) {
        g_byte_array_set_size(px->outcome, 0);
        g_byte_array_append(px->outcome, &(uint8_t){(uint8_t)type}, 1);
        g_byte_array_append(px->outcome, b.p, (guint)b.n);
    } else if (type != TASK_COUNTER || ++px->n_counters <= COUNTERS_MAX) {
        task_send(type, b);
    }
}

/* False if a frame is malformed. */
static bool take_frames(struct proxy *px)
{
    while (px->frames->len >= TASK_FRAME_HEAD) {
        const uint8_t *f = px->frames->data;
        uint32_t n = get_le32(f + 1);
        if (n > PAYLOAD_MAX)
            return false;
        if (px->frames->len - TASK_FRAME_HEAD < n)
            break;
        take_frame(px, (enum task_frame) * f, bytes_of(f + TASK_FRAME_HEAD, n));
        g_byte_array_remove_range(px->frames, 0, (guint)(TASK_FRAME_HEAD + n));
    }
    return true;
}

/* Runs until the child has ended and the pipe is drained. It cannot wait for EOF: processes that
 * the child has left may keep the pipe open. */
static void forward_frames(struct proxy *px)
{
    uint8_t buf[PAYLOAD_MAX];
    int pid_fd = (int)syscall(SYS_pidfd_open, px->child, 0);
    bool ended = false;
    ssize_t k = 1;
    while (k) {
        struct pollfd p[2] = {{px->from, POLLIN, 0}, {pid_fd, POLLIN, 0}};
        if (!ended && poll(p, 2, -1) < 0)
            continue;
        ended = p[1].revents;
        k = read(px->from, buf, sizeof buf);
        if (k < 0 && (errno != EAGAIN || ended))
            break;
        g_byte_array_append(px->frames, buf, k > 0 ? (guint)k : 0);
        if (!take_frames(px))
            break;
    }
    close(pid_fd);
}

/* --- how it ended ----------------------------------------------------------------------------- */

static int describe_exit(struct proxy *px, int status, const struct rusage *used)
{
    struct task *t = px->t;
    const struct native_position *n = px->note;
    uint64_t bytes = (uint64_t)used->ru_maxrss * 1024;
    GString *s = g_string_new(NULL);
    g_string_append_printf(s, "%.*s ", (int)sizeof n->what - 1, n->what);
    if (WIFSIGNALED(status)) {
        const char *name = sigabbrev_np(WTERMSIG(status)), *why = task_limit(WTERMSIG(status));
        t->signal = WTERMSIG(status);
        g_string_append_printf(s, "was killed by SIG%s%s", name ? name : "?", why ? why : "");
    } else {
        t->exit_code = WEXITSTATUS(status);
        g_string_append_printf(s, "called exit(%d)", t->exit_code);
    }
    if (*n->place)
        g_string_append_printf(s, " at %.*s", (int)sizeof n->place - 1, n->place);
    if (*n->place && n->at != PLACE_UNKNOWN)
        g_string_append_printf(s, ":%" PRIu64, n->at);
    if (bytes > t->spec->memory / 4 * 3)
        g_string_append_printf(s,
                               " (it had %" PRIu64 "M of memory, and the job allows %" PRIu64 "M)",
                               bytes >> 20, t->spec->memory >> 20);
    int rc = errmsg_set(&t->msg, -ERR_FAILED, "%s", s->str);
    g_string_free(s, TRUE);
    return rc;
}

/* The worker parses the records of a sample itself, so the proxy rewrites them. */
static int copy_sample(struct proxy *px)
{
    struct spill_index x;
    struct spill_reader r;
    struct record rec;
    uint64_t end;
    int rc = spill_index_read(px->sample, &x);
    if (rc < 0)
        return rc;
    struct spill_writer *w = spill_writer_create(TASK_FILE, 0, 1, 0);
    spill_reader_init(&r, px->sample, x.sections->off, x.sections->bytes);
    while ((rc = spill_next(&r, &rec)) > 0 && (rc = spill_put(w, 0, &rec)) == 0)
        ;
    if (rc == 0)
        rc = spill_complete(w, &end);
    spill_reader_finish(&r);
    spill_writer_destroy(w);
    spill_index_finish(&x);
    return rc;
}

/* The main function of the parent. */
static NORETURN void run_proxy(struct proxy *px)
{
    struct rusage used = {0};
    int status = 0;
    px->frames = g_byte_array_new();
    px->outcome = g_byte_array_new();
    close(TASK_IN); /* the worker notices when the child reads no more */
    forward_frames(px);
    close(px->from);
    while (wait4(px->child, &status, 0, &used) < 0 && errno == EINTR)
        ;
    if (!px->outcome->len) {
        task_report(px->t, describe_exit(px, status, &used));
        _exit(1);
    }
    if (*px->outcome->data == TASK_DONE && px->sample >= 0 && copy_sample(px) < 0)
        _exit(1);
    task_send((enum task_frame) * px->outcome->data,
              bytes_of(px->outcome->data + 1, px->outcome->len - 1));
    _exit(*px->outcome->data == TASK_DONE ? 0 : 1);
}

/* --- beginning -------------------------------------------------------------------------------- */

static void move_fd(int from, int to)
{
    dup2(from, to);
    close(from);
}

/* What RLIMIT_DATA counts. Sanitizers have terabytes of it from the start. */
static uint64_t data_bytes(void)
{
    unsigned long long pages = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f && fscanf(f, "%*u %*u %*u %*u %*u %llu", &pages) != 1)
        pages = 0;
    if (f)
        (void)fclose(f);
    return pages * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void become_child(struct proxy *px, int status_pipe)
{
    const struct spec *s = px->t->spec;
    const struct command_limits limits = {data_bytes() + OWN_BYTES + s->memory, s->cpu_s, 0};
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    prctl(PR_SET_CHILD_SUBREAPER, 1); /* for its commands (command.h) */
    command_limit(&limits);
    close(px->from);
    move_fd(status_pipe, TASK_STATUS);
    if (px->sample >= 0)
        move_fd(px->sample, TASK_FILE);
}

static int give_stdio(struct task *t)
{
    int none = open("/dev/null", O_RDONLY | O_CLOEXEC);
    t->in = fcntl(TASK_IN, F_DUPFD_CLOEXEC, TASK_FILE + 1);
    t->out = fcntl(TASK_OUT, F_DUPFD_CLOEXEC, TASK_FILE + 1);
    if (none < 0 || t->in < 0 || t->out < 0)
        return errmsg_set(&t->msg, -ERR_FAILED, "isolating the library: %s", strerror(errno));
    move_fd(none, TASK_IN);
    dup2(TASK_ERR, TASK_OUT);
    return 0;
}

int native_proxy_start(struct task *t)
{
    struct proxy px = {.t = t, .sample = -1};
    int status_pipe[2];
    px.note =
        mmap(NULL, sizeof *px.note, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (px.note == MAP_FAILED || (!t->raw && pipe2(status_pipe, O_CLOEXEC) < 0))
        return errmsg_set(&t->msg, -ERR_FAILED, "isolating the library: %s", strerror(errno));
    t->note = px.note;
    if (t->raw)
        return give_stdio(t);
    px.from = status_pipe[0];
    (void)fcntl(px.from, F_SETFL, O_NONBLOCK);
    if (t->sample && (px.sample = scratch_open(&t->msg)) < 0)
        return px.sample;
    px.child = fork();
    if (px.child < 0)
        return errmsg_set(&t->msg, -ERR_FAILED, "fork: %s", strerror(errno));
    if (px.child > 0) {
        close(status_pipe[1]);
        run_proxy(&px);
    }
    become_child(&px, status_pipe[1]);
    return give_stdio(t);
}
