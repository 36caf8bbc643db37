/* SPDX-License-Identifier: Apache-2.0 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/conf.h"
#include "cluster/base/level.h"
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/base/program.h"
#include "cluster/base/spawn.h"
#include "cluster/setup/cluster_init.h"
#include "cluster/survey/members.h"
#include "cluster/survey/records.h"
#include "fs/fuse/embedded.h"

#define LOCK_WAIT_MS    15000 /* the mount before may still be stopping its raftfsd */
#define STOP_MS         10000
#define EVICT_MS        5000
#define LEVEL_MS        5000
#define LOOK_MS         100
#define PAUSE_MIN_MS    50
#define PAUSE_MAX_MS    5000
#define CHILD_PARENT_FD 3

struct child {
    char *name; /* "n1" */
    pid_t pid;  /* 0: not running */
    uint64_t started_ns, start_at_ns;
    _Atomic unsigned pause_ms;
};

struct embedded {
    char *dir, *conf, *raftfsd;
    int dir_fd;  /* holds the lock */
    int pipe[2]; /* children end when the write end closes */
    int wake;    /* eventfd: stop */
    struct child children[VOTERS_MAX];
    unsigned n_children;
    pthread_t supervisor;
    bool supervising;
};

/* raftfsd beside raftfs or in its sbin when installed, at the top of a build tree, else on PATH. */
static char *find_raftfsd(void)
{
    static const char *const places[] = {"raftfsd", "../sbin/raftfsd", "../../raftfsd", NULL};
    char *found = program_beside(places);
    return found ? found : g_find_program_in_path("raftfsd");
}

/* --- the children --- */

/* As in raftfsd@.service; raftfsd(8) has the reason. The user's own tunables win. */
static char **node_environment(void)
{
    return g_environ_setenv(g_get_environ(), "GLIBC_TUNABLES",
                            "glibc.cpu.x86_rep_movsb_threshold=4194304", FALSE);
}

static int spawn_child(struct embedded *e, struct child *c)
{
    char *conf = g_strdup_printf("%s/%s.conf", e->dir, c->name);
    char *log = g_strdup_printf("%s/%s.log", e->dir, c->name);
    char fd[12];
    (void)snprintf(fd, sizeof(fd), "%d", CHILD_PARENT_FD);
    g_auto(GStrv) env = node_environment();
    const int out = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    const struct spawn node = {
        .program = e->raftfsd,
        .argv = (const char *[]){"raftfsd", "-c", conf, "--parent-fd", fd, NULL},
        .env = (const char *const *)env,
        .fds = (const int[]){SPAWN_DEV_NULL, out, out, [CHILD_PARENT_FD] = e->pipe[0]},
        .n_fds = CHILD_PARENT_FD + 1,
        /* What whoever called us had open, a lock perhaps, is not for a daemon to keep. */
        .closes_other_fds = true,
        /* Ctrl-C of a raftfs -f is for raftfs to pass on, and raftfs has not left its caller's session yet. */
        .has_own_session = true,
        .signals = SPAWN_SIGNALS_UNBLOCKED,
    };
    const pid_t pid = out < 0 ? -errno : spawn_start(&node);

    if (out >= 0)
        (void)close(out);
    g_free(conf);
    g_free(log);
    if (pid < 0)
        return err_from_errno(-pid);
    c->pid = pid;
    c->started_ns = clock_mono_ns();
    return 0;
}

/* One that lived for a while is started again soon, one that keeps dying ever later. */
static void child_ended(struct child *c, int status)
{
    uint64_t now = clock_mono_ns();

    log_event(LOG_WARN, "store ended node=%s %s=%d", c->name,
              WIFSIGNALED(status) ? "signal" : "status",
              WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    c->pid = 0;
    c->pause_ms = now - c->started_ns > (uint64_t)PAUSE_MAX_MS * 1000000u
                      ? PAUSE_MIN_MS
                      : MIN(MAX(c->pause_ms * 2, PAUSE_MIN_MS), PAUSE_MAX_MS);
    c->start_at_ns = now + (uint64_t)c->pause_ms * 1000000u;
}

static void *supervise(void *arg)
{
    struct embedded *e = arg;
    struct pollfd p = {.fd = e->wake, .events = POLLIN};
    int status;

    while (poll(&p, 1, LOOK_MS) == 0) {
        for (unsigned i = 0; i < e->n_children; i++) {
            struct child *c = &e->children[i];
            if (c->pid && waitpid(c->pid, &status, WNOHANG) == c->pid)
                child_ended(c, status);
            if (!c->pid && clock_mono_ns() >= c->start_at_ns && spawn_child(e, c) < 0)
                c->start_at_ns = clock_mono_ns() + (uint64_t)PAUSE_MAX_MS * 1000000u;
        }
    }
    return NULL;
}

static void stop_child(struct child *c, uint64_t deadline_ns)
{
    struct pollfd none = {.fd = -1};

    while (c->pid && waitpid(c->pid, NULL, WNOHANG) == 0) {
        if (clock_mono_ns() > deadline_ns) {
            (void)kill(c->pid, SIGKILL);
            (void)waitpid(c->pid, NULL, 0);
            break;
        }
        (void)poll(&none, 1, 5);
    }
    c->pid = 0;
}

/* --- the directory --- */

static int lock_dir(struct embedded *e, struct errmsg *msg)
{
    uint64_t deadline = clock_mono_ns() + (uint64_t)LOCK_WAIT_MS * 1000000u;
    struct pollfd none = {.fd = -1};

    if (g_mkdir_with_parents(e->dir, 0700) < 0)
        return errmsg_set(msg, -ERR_IO, "data=%s: cannot be created: %s", e->dir, strerror(errno));
    e->dir_fd = open(e->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (e->dir_fd < 0)
        return errmsg_set(msg, -ERR_IO, "data=%s: %s", e->dir, strerror(errno));
    while (flock(e->dir_fd, LOCK_EX | LOCK_NB) < 0) {
        if (errno != EWOULDBLOCK || clock_mono_ns() > deadline)
            return errmsg_set(msg, -ERR_LOCKED,
                              "data=%s: in use by another raftfs mount; unmount that one or name "
                              "another directory with -o data=DIR",
                              e->dir);
        (void)poll(&none, 1, 20);
    }
    return 0;
}

static int read_members(struct embedded *e, unsigned replicas, struct errmsg *msg)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    int r = conf_load(e->conf, msg, &conf);

    if (r < 0)
        return r;
    for (const struct conf_entry *p = NULL; (p = conf_next(conf, "peer", p));) {
        if (e->n_children == VOTERS_MAX)
            return conf_error(p, msg, "more than %d replicas", VOTERS_MAX);
        e->children[e->n_children++].name = g_strndup(p->value, strcspn(p->value, " \t"));
    }
    if (e->n_children == 0)
        return errmsg_set(msg, -ERR_CONFIG, "%s: lists no replica", e->conf);
    if (replicas && replicas != e->n_children)
        return errmsg_set(msg, -ERR_CONFIG,
                          "data=%s: has %u replicas, not %u: omit replicas=, or start a new "
                          "store with another data=",
                          e->dir, e->n_children, replicas);
    return 0;
}

static int open_store(struct embedded *e, unsigned replicas, struct errmsg *msg)
{
    struct cluster_init o = {.dir = e->dir, .name = "embedded", .embedded = MAX(replicas, 1)};
    int r = lock_dir(e, msg);

    if (r < 0)
        return r;
    if (access(e->conf, F_OK) < 0) {
        r = cluster_init(&o, msg);
        if (r < 0)
            return errmsg_prefix(msg, r, "data=%s", e->dir);
    }
    return read_members(e, replicas, msg);
}

char *embedded_conf(const char *dir)
{
    return g_build_filename(dir, "client.conf", NULL);
}

static struct embedded *embedded_create(const char *dir)
{
    struct embedded *e = g_new0(struct embedded, 1);

    e->dir = g_strdup(dir);
    e->conf = embedded_conf(dir);
    e->dir_fd = e->pipe[0] = e->pipe[1] = e->wake = -1;
    e->raftfsd = find_raftfsd();
    return e;
}

static int check_found(const char *raftfsd, struct errmsg *msg)
{
    return raftfsd ? 0
                   : errmsg_set(msg, -ERR_NOT_FOUND,
                                "raftfsd is neither beside raftfs nor on PATH: install it");
}

int embedded_check(const char *dir, struct errmsg *msg)
{
    g_autofree char *raftfsd = find_raftfsd();
    g_autofree char *conf = g_build_filename(dir, "n1.conf", NULL), *said = NULL;
    char *argv[] = {raftfsd, (char *)"--check", (char *)"-c", conf, NULL};
    int status = -1;

    if (!raftfsd)
        return check_found(raftfsd, msg);
    (void)g_spawn_sync(NULL, argv, NULL, G_SPAWN_STDOUT_TO_DEV_NULL, NULL, NULL, NULL, &said,
                       &status, NULL);
    if (status != 0)
        return errmsg_set(msg, -ERR_IO, "%s does not run: %s", raftfsd,
                          said && *said ? g_strchomp(said) : "install it again");
    return 0;
}

bool embedded_is_failing(const struct embedded *e)
{
    for (unsigned i = 0; i < e->n_children; i++)
        if (e->children[i].pause_ms == PAUSE_MAX_MS)
            return true;
    return false;
}

int embedded_prepare(const char *dir, unsigned replicas, struct errmsg *msg)
{
    struct embedded *e = embedded_create(dir);
    int r = check_found(e->raftfsd, msg);

    if (r == 0)
        r = open_store(e, replicas, msg);
    if (r == 0)
        e->dir_fd = -1; /* it stays open, with the lock */
    embedded_stop(e);
    return r;
}

int embedded_start(const char *dir, struct embedded **ret, struct errmsg *msg)
{
    struct embedded *e = embedded_create(dir);
    int r = check_found(e->raftfsd, msg);

    if (r == 0)
        r = read_members(e, 0, msg);
    if (r == 0 && (pipe2(e->pipe, O_CLOEXEC) < 0 || (e->wake = eventfd(0, EFD_CLOEXEC)) < 0))
        r = errmsg_set(msg, err_from_errno(errno), "pipe: %s", strerror(errno));
    for (unsigned i = 0; r == 0 && i < e->n_children; i++) {
        r = spawn_child(e, &e->children[i]);
        if (r < 0)
            r = errmsg_set(msg, r, "cannot start %s: %s", e->raftfsd, err_text(r));
    }
    if (r == 0 && pthread_create(&e->supervisor, NULL, supervise, e) != 0)
        r = errmsg_set(msg, -ERR_NO_MEMORY, "cannot start a thread");
    if (r < 0) {
        embedded_stop(e);
        return r;
    }
    e->supervising = true;
    *ret = e;
    return 0;
}

void embedded_stop(struct embedded *e)
{
    if (!e)
        return;
    if (e->supervising) {
        (void)eventfd_write(e->wake, 1);
        (void)pthread_join(e->supervisor, NULL);
    }
    uint64_t deadline = clock_mono_ns() + (uint64_t)STOP_MS * 1000000u;
    for (unsigned i = 0; i < e->n_children; i++)
        if (e->children[i].pid)
            (void)kill(e->children[i].pid, SIGTERM);
    for (unsigned i = 0; i < e->n_children; i++) {
        stop_child(&e->children[i], deadline);
        g_free(e->children[i].name);
    }
    for (int i = 0; i < 2; i++)
        if (e->pipe[i] >= 0)
            (void)close(e->pipe[i]);
    if (e->wake >= 0)
        (void)close(e->wake);
    if (e->dir_fd >= 0)
        (void)close(e->dir_fd);
    g_free(e->dir);
    g_free(e->conf);
    g_free(e->raftfsd);
    g_free(e);
}

static void evict(struct client *c, uint64_t session)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct errmsg msg = {0};
    struct buf *reply = NULL;

    enc_session_evict(&e, &(struct msg_session_evict){session});
    if (members_get(c, MSG_session_evict, enc_view(&e), MSG_session_reply,
                    clock_mono_ns() + EVICT_MS * UINT64_C(1000000), &reply, &msg) < 0)
        log_event(LOG_WARN, "cannot end the session of the previous mount: %s", msg.text);
    buf_unref(reply);
}

static bool level_may_rise(struct client *c, uint64_t until_ns)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_record_list_reply records;
    struct errmsg msg;

    return client_level(c) < LEVEL_NEWEST &&
           record_list_ask_leader(c, until_ns, &a, &records, &msg) == 0 &&
           !record_list_find(&records, LEVEL_HOLD_RECORD);
}

/* A node announces a new level ahead of its next answer. */
void embedded_await_level(struct client *c)
{
    const uint64_t until_ns = clock_deadline(LEVEL_MS);

    while (clock_mono_ns() < until_ns && level_may_rise(c, until_ns))
        g_usleep(10 * G_TIME_SPAN_MILLISECOND);
}

void embedded_end_predecessors(struct client *c, const char *name)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct counter *live;
    size_t n;

    int r = client_sessions(c, &a, &live, &n);
    if (r < 0)
        log_event(LOG_WARN, "cannot look for the session of a previous mount: %s", err_text(r));
    for (size_t i = 0; r == 0 && i < n; i++)
        if (live[i].value != client_session(c) && bytes_eq(live[i].name, bytes_str(name)))
            evict(c, live[i].value);
}
