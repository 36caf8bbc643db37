/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inval_process.c - sends the notifications that wait for requests, without hanging when raftfs exits.
 *
 * Dropping pages waits for the READs in flight, and a thread that waits there cannot be killed. If raftfs
 * exits, nothing answers those READs: it would hang forever, and so would every program on the mount. A
 * helper process prevents that. It is started with the first such notification.
 *
 * The connection to the kernel has two descriptors. raftfs reads requests from the first. When it exits,
 * that one closes, and the kernel aborts the requests that were read. A notifying thread has only the
 * second, so it does not keep the first open. The helper has the second too, and fails the unread requests
 * until the last thread of raftfs is gone. Then it exits, which ends the connection.
 */
#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <linux/fuse.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define POLL_NS 100000000

enum { DEVICE, ALIVE, RAFTFS, HELPER_FDS }; /* the helper's descriptors */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t finished = PTHREAD_COND_INITIALIZER;
static bool started;
static int device = -1; /* the second descriptor; -1: there is no helper */
static int alive = -1;  /* write end of a pipe; closing it activates the helper */

/* --- the helper --------------------------------------------------------------------------------- */

/* False: the connection has ended. */
static bool fail_next_request(void *buf, size_t n)
{
    const struct fuse_in_header *in = buf;
    ssize_t got = read(DEVICE, buf, n);

    if (got < 0)
        return errno != ENODEV && errno != ECONNABORTED;
    struct fuse_out_header out = {.len = sizeof(out), .error = -ENOTCONN, .unique = in->unique};
    (void)!write(DEVICE, &out, sizeof(out));
    return true;
}

int inval_process_main(void)
{
    struct pollfd wait = {.fd = ALIVE}, next[] = {{DEVICE, POLLIN, 0}, {RAFTFS, POLLIN, 0}};
    size_t n = KERNEL_IO_MAX + KIB(64);
    void *buf = g_malloc(n);

    (void)prctl(PR_SET_NAME, INVAL_PROCESS_NAME);
    while (poll(&wait, 1, -1) < 0)
        ;
    while (poll(next, 2, -1) < 0 || (!next[1].revents && fail_next_request(buf, n)))
        ;
    g_free(buf);
    return 0;
}

/* --- raftfs ------------------------------------------------------------------------------------- */

static int spawn_helper(const int fds[HELPER_FDS])
{
    char name[] = INVAL_PROCESS_NAME, *argv[] = {name, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t all;
    pid_t pid;

    (void)sigfillset(&all); /* it must outlive raftfs, even if both get a signal */
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigmask(&attr, &all);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSID);
    posix_spawn_file_actions_init(&actions);
    for (int i = 0; i < HELPER_FDS; i++)
        posix_spawn_file_actions_adddup2(&actions, fds[i], i);
    posix_spawn_file_actions_addclosefrom_np(&actions, HELPER_FDS);
    int err = posix_spawn(&pid, "/proc/self/exe", &actions, &attr, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    return err;
}

static void start(int session)
{
    uint32_t first = (uint32_t)session;
    int ends[2] = {-1, -1};
    int fds[HELPER_FDS] = {[DEVICE] = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC),
                           [RAFTFS] = (int)syscall(SYS_pidfd_open, getpid(), 0)};
    bool ok = fds[DEVICE] >= 0 && fds[RAFTFS] >= 0 && pipe2(ends, O_CLOEXEC) == 0 &&
              ioctl(fds[DEVICE], FUSE_DEV_IOC_CLONE, &first) == 0;

    fds[ALIVE] = ends[0];
    int err = ok ? spawn_helper(fds) : errno;
    if (err == 0) {
        device = fds[DEVICE];
        alive = ends[1];
        fds[DEVICE] = ends[1] = -1;
    } else {
        log_event(LOG_WARN,
                  "cannot start " INVAL_PROCESS_NAME ": open files may show other mounts' writes "
                  "late, and removed files may keep their space: %s",
                  strerror(err));
    }
    const int left[] = {fds[DEVICE], fds[ALIVE], fds[RAFTFS], ends[1]};
    for (size_t i = 0; i < ARRAY_LEN(left); i++)
        if (left[i] >= 0)
            (void)close(left[i]);
}

struct message {
    uint64_t ino;
    uint64_t size;
    bool sent, failed; /* guarded by the lock */
    bool left;         /* its sender has stopped waiting */
    size_t n;          /* bytes in `ready`: encoded messages to send instead */
    uint8_t ready[];
};

static void send_ready(const struct message *m)
{
    struct fuse_out_header h;

    for (size_t at = 0; at < m->n; at += h.len) {
        memcpy(&h, m->ready + at, sizeof(h));
        (void)!write(device, m->ready + at, h.len);
    }
}

static void *notifier_main(void *arg)
{
    struct message *m = arg;
    bool alone = syscall(SYS_close_range, (unsigned)device + 1, ~0u, CLOSE_RANGE_UNSHARE) == 0 &&
                 syscall(SYS_close_range, 0u, (unsigned)device - 1, 0u) == 0;

    if (alone && m->n) {
        send_ready(m);
    } else if (alone) {
        (void)!notify_inval_pages(device, m->ino);
        notify_grow(device, m->ino, m->size);
        /* The kernel learns a smaller size from a short read, unless this notification overtakes it.
         * The zeros past the end would then stay in its pages. */
        (void)!notify_inval_pages(device, m->ino);
    }
    pthread_mutex_lock(&lock);
    m->sent = alone;
    m->failed = !alone;
    bool left = m->left;
    pthread_cond_broadcast(&finished);
    pthread_mutex_unlock(&lock);
    if (left)
        g_free(m);
    return NULL;
}

/* With the lock held. */
static void take_over(void)
{
    started = true;
    if (alive >= 0)
        (void)close(alive);
    alive = -1;
    pthread_cond_broadcast(&finished);
}

/* With the lock held. After a signal raftfs waits for this worker, but no other worker answers the
 * READs that the notification waits for. Nothing wakes it for that signal, so it polls. */
static void await(struct fuse_session *session, const struct message *m)
{
    while (!m->sent && !m->failed && alive >= 0) {
        cond_wait_until(&finished, &lock, clock_mono_ns() + POLL_NS);
        if (fuse_session_exited(session))
            take_over();
    }
}

/* Takes ownership of m. */
static bool deliver(struct fuse_session *session, struct message *m)
{
    pthread_t thread;

    pthread_mutex_lock(&lock);
    if (!started)
        start(fuse_session_fd(session));
    started = true;
    m->failed = alive < 0 || pthread_create(&thread, NULL, notifier_main, m) != 0;
    if (!m->failed)
        (void)pthread_detach(thread);
    await(session, m);
    bool done = m->sent;
    m->left = !done && !m->failed;
    bool left = m->left;
    pthread_mutex_unlock(&lock);
    if (!left)
        g_free(m);
    return done;
}

bool inval_process_drop_pages(struct fuse_session *session, uint64_t ino, uint64_t size)
{
    struct message *m = g_new0(struct message, 1);

    m->ino = ino;
    m->size = size;
    return deliver(session, m);
}

bool inval_process_notify(struct fuse_session *session, const void *messages, size_t n)
{
    struct message *m = g_malloc0(sizeof(*m) + n);

    m->n = n;
    memcpy(m->ready, messages, n);
    return deliver(session, m);
}

void inval_process_take_over(void)
{
    pthread_mutex_lock(&lock);
    take_over();
    pthread_mutex_unlock(&lock);
}
