/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The holder's event loop. A server has ended when its socket closes: from then on none of its threads reads a
 * request or changes the saved state, although it may not be reaped yet (guard.h).
 */
#include "fs/fuse/restart/holder.h"

#include <errno.h>
#include <glib.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/log.h"
#include "fs/fuse/restart/child.h"
#include "fs/fuse/restart/command.h"
#include "fs/fuse/restart/resources.h"

#define STABLE_NS  UINT64_C(10000000000) /* a server that lives longer ends a series of crashes */
#define CHECK_MS   15000
#define QUIESCE_MS 10000
#define EXIT_MS    15000 /* after that: it stops a private store */
#define START_MS   30000
#define STATUS_MS  50
#define DEFER_MS   3000 /* a request waits so long for a server that is starting */

enum phase {
    MOUNTING, /* the first server starts */
    SERVING,
    QUIESCED,   /* it exits for an upgrade */
    RESTARTING, /* its successor starts */
    STOPPING,   /* it exits, and the mount is gone */
};

struct holder {
    struct resources held;
    char **argv;
    char *installed; /* the path of the program */
    int program;     /* that has served last, and so is started after a crash */
    int candidate;   /* the program of an upgrade, until it serves; or -1 */
    struct child server, checker;
    enum phase phase;
    bool mounted;           /* the user was told so */
    struct errmsg failure;  /* why the server cannot start */
    unsigned quick_crashes; /* in a row */
    int signals;            /* a signalfd */
    int ending_signal;      /* that was passed on; or 0 */
    bool expects_signal;    /* the server has got one that may be on its way here, too */
    int requester;          /* the connection of `raftfs --restart`; or -1 */
    uint64_t deadline_ns;   /* for its present step */
};

static int start(struct holder *h, struct child *c, enum ipc_type type, struct errmsg *msg)
{
    h->held.told.type = type;
    return child_start(c, h->candidate >= 0 ? h->candidate : h->program, h->argv, &h->held.told,
                       msg);
}

/* --- upgrades --- */

static void answer_requester(struct holder *h, enum ipc_type type, const char *text)
{
    if (h->requester < 0)
        return;
    if (type == IPC_FAILED)
        log_event(LOG_WARN, "restart failed: %s", text);
    ipc_say(h->requester, type, text);
    close_fd(&h->requester);
}

static void give_up_upgrade(struct holder *h, const char *why)
{
    child_close(&h->checker);
    close_fd(&h->candidate);
    answer_requester(h, IPC_FAILED, why);
}

static int start_check(struct holder *h, struct errmsg *msg)
{
    g_autofree char *below = g_strconcat(h->held.told.mount_point, "/", NULL);

    if (g_str_has_prefix(h->installed, below) || g_str_has_prefix(h->held.told.store, below))
        return errmsg_set(msg, -ERR_INVALID, "the mount hides its own program or configuration");
    h->candidate = program_open(h->installed);
    if (h->candidate < 0)
        return errmsg_set(msg, -ERR_NOT_FOUND, "%s: %s; install it there", h->installed,
                          strerror(errno));
    return start(h, &h->checker, IPC_CHECK, msg);
}

static void on_request(struct holder *h)
{
    struct errmsg msg;

    h->requester = restart_accept(h->held.listener);
    h->deadline_ns = clock_deadline(CHECK_MS);
    if (h->requester < 0)
        return;
    if (h->phase == STOPPING || h->ending_signal)
        answer_requester(h, IPC_FAILED, "the mount is ending");
    else if (h->phase != SERVING)
        answer_requester(h, IPC_FAILED, "a serving process is still starting; try again");
    else if (start_check(h, &msg) < 0)
        give_up_upgrade(h, msg.text);
}

static void on_checker(struct holder *h)
{
    struct ipc_message m = {0};
    struct errmsg msg;

    if (!ipc_receive(h->checker.socket, &m) || m.type != IPC_READY) {
        (void)errmsg_set(&msg, -ERR_FAILED, "%s is no raftfs that can take over a mount",
                         h->installed);
        give_up_upgrade(h, m.type == IPC_FAILED ? m.text : msg.text);
        return;
    }
    child_close(&h->checker);
    m = (struct ipc_message){.type = IPC_HAND_OVER, .deadline_ns = clock_deadline(QUIESCE_MS)};
    ipc_send(h->server.socket, &m);
    h->deadline_ns = clock_deadline(QUIESCE_MS + EXIT_MS);
}

static void on_deadline(struct holder *h)
{
    if (h->phase == RESTARTING)
        answer_requester(h, IPC_FAILED,
                         "the new process is waiting for the cluster, and serves when it answers");
    else
        give_up_upgrade(h, h->checker.socket >= 0 ? "the new program does not finish its check"
                                                  : "the serving process does not answer");
}

/* --- the server's messages --- */

static void on_mount(struct holder *h, uint32_t certificate)
{
    h->held.told.type = IPC_MOUNTED;
    if (resources_mount(&h->held, certificate, &h->failure) == 0)
        ipc_send(h->server.socket, &h->held.told);
    else
        (void)shutdown(h->server.socket, SHUT_WR);
}

static void on_ready(struct holder *h)
{
    if (h->phase == MOUNTING && resources_announce(&h->held, &h->failure) < 0) {
        child_signal(&h->server, SIGTERM);
        return;
    }
    h->mounted = true;
    h->phase = SERVING;
    if (h->candidate >= 0) {
        close_fd(&h->program);
        h->program = h->candidate;
        h->candidate = -1;
    }
    answer_requester(h, IPC_READY, "");
}

static void on_message(struct holder *h, const struct ipc_message *m)
{
    switch (m->type) {
    case IPC_MOUNT:
        h->held.told.cluster = m->cluster;
        if (m->store[0] && !h->held.options->fsname)
            h->held.options->fsname = g_strdup(m->store);
        on_mount(h, m->flags);
        break;
    case IPC_READY:
        on_ready(h);
        break;
    case IPC_FAILED:
        if (h->phase == SERVING)
            give_up_upgrade(h, m->text);
        else if (!h->failure.text[0])
            (void)errmsg_set(&h->failure, -ERR_FAILED, "%s", m->text);
        break;
    case IPC_QUIESCED:
        if (h->checker.socket >= 0) /* for a request that was given up */
            give_up_upgrade(h, "an earlier restart has only just begun; try again");
        h->phase = QUIESCED;
        break;
    case IPC_UNMOUNT:
        h->phase = STOPPING;
        h->expects_signal = !h->ending_signal && resources_are_connected(&h->held);
        give_up_upgrade(h, "the mount is ending");
        resources_release(&h->held, true);
        break;
    default: /* of a later release */
        break;
    }
}

/* --- its end --- */

/* False: there shall be no successor. */
static bool note_crash(struct holder *h)
{
    struct child *c = &h->server;
    struct errmsg why = h->failure;
    const bool falls_back = h->phase == RESTARTING && h->candidate >= 0;

    child_await(c, STATUS_MS);
    if (why.text[0])
        (void)errmsg_prefix(&why, -ERR_FAILED, "the serving process cannot start");
    else if (c->pid)
        (void)errmsg_set(&why, -ERR_FAILED, "the serving process has crashed");
    else
        (void)errmsg_set(&why, -ERR_FAILED, "the serving process has crashed: %s=%d",
                         WIFSIGNALED(c->status) ? "signal" : "status",
                         WIFSIGNALED(c->status) ? WTERMSIG(c->status) : WEXITSTATUS(c->status));
    log_event(LOG_ERROR, "%s", why.text);
    give_up_upgrade(h, why.text);
    h->held.told.crashes++;
    /* One that has never served may have been slow to fail. */
    if (h->phase == SERVING && clock_mono_ns() - c->started_ns > STABLE_NS)
        h->quick_crashes = 0;
    if (h->ending_signal || guard_is_awake(&h->held.guard) || !resources_are_connected(&h->held))
        return false;
    if (falls_back || ++h->quick_crashes < h->held.options->max_crashes)
        return true;
    log_event(LOG_ERROR, "giving up after %u crashes in a row: mount %s again", h->quick_crashes,
              h->held.told.mount_point);
    return false;
}

/* False: the mount ends. */
static bool replace_server(struct holder *h)
{
    const bool upgrades = h->phase == QUIESCED;
    struct errmsg msg;

    child_close(&h->server);
    if (!h->mounted || h->phase == STOPPING || (!upgrades && !note_crash(h)))
        return false;
    if (!h->ending_signal && guard_is_awake(&h->held.guard)) /* it got one while it quiesced */
        h->ending_signal = SIGTERM;
    h->held.told.upgrades += upgrades;
    h->phase = RESTARTING;
    h->failure.text[0] = '\0';
    h->deadline_ns = clock_deadline(START_MS);
    if (start(h, &h->server, IPC_START, &msg) < 0) {
        log_event(LOG_ERROR, "the serving process cannot start: %s", msg.text);
        return false;
    }
    log_event(upgrades ? LOG_INFO : LOG_WARN, "serving process restarted: cause=%s pid=%d at=%s",
              upgrades ? "upgrade" : "crash", (int)h->server.pid, h->held.told.mount_point);
    if (h->ending_signal)
        child_signal(&h->server, h->ending_signal);
    return true;
}

/* --- signals --- */

static void die_of(int number)
{
    sigset_t none;

    (void)prctl(PR_SET_DUMPABLE, 0); /* a core of this process would replace the server's */
    (void)signal(number, SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)raise(number);
}

/* As with any FUSE daemon, they unmount; before and after the mount they kill. */
static void on_signal(struct holder *h)
{
    struct signalfd_siginfo info;

    if (read(h->signals, &info, sizeof(info)) != sizeof(info))
        return;
    if (info.ssi_signo == SIGCHLD) {
        children_reap(&h->server, &h->checker);
        return;
    }
    h->ending_signal = (int)info.ssi_signo;
    if (!h->held.session && !h->expects_signal)
        die_of(h->ending_signal);
    h->expects_signal = false;
    child_signal(&h->server, h->ending_signal);
}

/* Those that the caller ignores, as nohup(1) does, stay ignored. */
static int take_signals(void)
{
    static const int numbers[] = {SIGCHLD, SIGHUP, SIGINT, SIGTERM};
    struct sigaction now;
    sigset_t set;

    (void)sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (sigaction(numbers[i], NULL, &now) == 0 && now.sa_handler != SIG_IGN)
            (void)sigaddset(&set, numbers[i]);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* --- the loop --- */

static int ms_until(uint64_t ns)
{
    const uint64_t now_ns = clock_mono_ns();

    return (int)((MAX(ns, now_ns) - now_ns) / 1000000);
}

/* Handles one event. False: the mount ends. */
static bool step(struct holder *h)
{
    enum { SIGNALS, SERVER, CHECKER, LISTENER };
    const int defer_ms =
        h->phase == RESTARTING ? ms_until(h->server.started_ns + DEFER_MS * UINT64_C(1000000)) : 0;
    const bool listens = h->requester < 0 && defer_ms == 0;
    const int wait_ms = h->requester >= 0 ? ms_until(h->deadline_ns) : defer_ms;
    struct pollfd events[] = {[SIGNALS] = {h->signals, POLLIN, 0},
                              [SERVER] = {h->server.socket, POLLIN, 0},
                              [CHECKER] = {h->checker.socket, POLLIN, 0},
                              [LISTENER] = {listens ? h->held.listener : -1, POLLIN, 0}};
    struct ipc_message m;

    if (poll(events, ARRAY_LEN(events), listens ? -1 : wait_ms) == 0 && h->requester >= 0)
        on_deadline(h);
    else if (events[SIGNALS].revents)
        on_signal(h);
    else if (events[SERVER].revents && ipc_receive(h->server.socket, &m))
        on_message(h, &m);
    else if (events[SERVER].revents)
        return replace_server(h);
    else if (events[CHECKER].revents)
        on_checker(h);
    else if (events[LISTENER].revents)
        on_request(h);
    return true;
}

static int start_first(struct holder *h)
{
    h->program = program_open("/proc/self/exe");
    if (h->program < 0)
        h->program = program_open(h->installed);
    h->signals = h->program < 0 ? -1 : take_signals();
    if (h->signals < 0)
        return errmsg_set(&h->failure, -ERR_IO, "cannot start the serving process: %s",
                          strerror(errno));
    return start(h, &h->server, IPC_START, &h->failure);
}

int holder_main(struct options *o, struct fuse_args *args, char **argv)
{
    g_autofree char *installed = program_installed_path();
    struct holder h = {.argv = argv,
                       .installed = installed,
                       .candidate = -1,
                       .server.socket = -1,
                       .checker.socket = -1,
                       .requester = -1};

    if (resources_init(&h.held, o, args, &h.failure) == 0 && start_first(&h) == 0)
        while (step(&h))
            ;
    resources_release(&h.held, !h.mounted || h.ending_signal);
    child_await(&h.server, -1);
    if (!h.mounted)
        resources_report_failure(&h.held, h.failure.text[0] ? h.failure.text
                                                            : "exited before it was mounted");
    if (WIFSIGNALED(h.server.status))
        die_of(WTERMSIG(h.server.status));
    return h.mounted && h.phase == STOPPING ? WEXITSTATUS(h.server.status) : 1;
}
