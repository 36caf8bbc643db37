/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inval_process.c - sends the notifications that wait for requests, without hanging when raftfs exits.
 *
 * Dropping pages waits for the READs in flight, and a thread that waits there cannot be killed. If raftfs
 * exits, nothing answers those READs: it would hang forever, and so would every program on the mount. A
 * helper process prevents that.
 * It is described in fs/fuse/restart/guard.h. A notifying thread has only the descriptors that it names for that.
 */
#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include <linux/close_range.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define POLL_NS 100000000
/* notify_grow sets the size at once. But it then waits for a page, whose write-back may wait for a truncation. */
#define RAISE_NS UINT64_C(1000000000)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t finished = PTHREAD_COND_INITIALIZER;
static pthread_cond_t raised = PTHREAD_COND_INITIALIZER;
static int device = -1; /* the second descriptor; -1: there is no helper */
static int wake = -1;   /* a byte activates the helper; -1: it is active, or there is none */
static int users = -1;  /* the helper stays while this is open */
static GSList *overdue; /* struct message whose sender has left */
static GSList *raising; /* struct message in notify_grow */

void inval_process_attach(int second_device, int wake_pipe, int users_pipe)
{
    device = second_device;
    wake = wake_pipe;
    users = users_pipe;
}

struct message {
    struct page_drop drop;
    bool sent, failed;  /* guarded by the lock */
    bool left;          /* its sender has stopped waiting */
    uint64_t raised_ns; /* while it is in `raising`: by then the size counts as set */
    size_t n;           /* bytes in `ready`: encoded messages to send instead */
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

/* Once the sender has left, nothing can say whether the file was truncated. */
static void raise_size(struct message *m)
{
    const struct page_drop *drop = &m->drop;

    pthread_mutex_lock(&lock);
    if (drop->size && !m->left && (!drop->is_size_current || drop->is_size_current(drop))) {
        m->raised_ns = clock_mono_ns() + RAISE_NS;
        raising = g_slist_prepend(raising, m);
        pthread_mutex_unlock(&lock);
        notify_grow(device, drop->ino, drop->size);
        pthread_mutex_lock(&lock);
        raising = g_slist_remove(raising, m);
        pthread_cond_broadcast(&raised);
    }
    pthread_mutex_unlock(&lock);
}

/* With the lock held. 0: no larger size is on its way. */
static uint64_t raises_end_ns(uint64_t ino, uint64_t size)
{
    uint64_t end_ns = 0;

    for (const GSList *l = raising; l; l = l->next) {
        const struct message *m = l->data;
        if (m->drop.ino == ino && m->drop.size > size)
            end_ns = MAX(end_ns, m->raised_ns);
    }
    return end_ns;
}

void inval_process_await_raises(uint64_t ino, uint64_t size)
{
    pthread_mutex_lock(&lock);
    const uint64_t until_ns = raises_end_ns(ino, size);
    while (raises_end_ns(ino, size) && cond_wait_until(&raised, &lock, until_ns))
        ;
    pthread_mutex_unlock(&lock);
}

static void send_drop(struct message *m)
{
    const struct page_drop *drop = &m->drop;

    (void)!notify_inval_pages(device, drop->ino, drop->from, drop->n);
    raise_size(m);
    /* The kernel learns a smaller size from a short read, unless this notification overtakes it.
     * The zeros past the end would then stay in its pages. */
    (void)!notify_inval_pages(device, drop->ino, drop->from, drop->n);
}

/* Gives the thread a table of its own with these two descriptors. */
static bool keep_only(unsigned low, unsigned high)
{
    return syscall(SYS_close_range, high + 1, ~0U, CLOSE_RANGE_UNSHARE) == 0 &&
           (low + 1 == high || syscall(SYS_close_range, low + 1, high - 1, 0U) == 0) &&
           syscall(SYS_close_range, 0U, low - 1, 0U) == 0;
}

bool inval_process_isolate(void)
{
    return device >= 0 && keep_only((unsigned)MIN(device, users), (unsigned)MAX(device, users));
}

void inval_process_launder(uint64_t ino)
{
    (void)!notify_inval_pages(device, ino, 0, 0);
}

static void *notifier_main(void *arg)
{
    struct message *m = arg;
    bool alone = inval_process_isolate();

    if (alone && m->n) {
        send_ready(m);
    } else if (alone) {
        send_drop(m);
    }
    pthread_mutex_lock(&lock);
    m->sent = alone;
    m->failed = !alone;
    bool left = m->left;
    overdue = g_slist_remove(overdue, m);
    pthread_cond_broadcast(&finished);
    pthread_mutex_unlock(&lock);
    if (left)
        g_free(m);
    return NULL;
}

/* With the lock held. */
static void take_over(void)
{
    if (wake >= 0)
        (void)!write(wake, "", 1);
    wake = -1;
    pthread_cond_broadcast(&finished);
}

/* With the lock held. After a signal raftfs waits for this worker, but no other worker answers the
 * READs that the notification waits for. Nothing wakes it for that signal, so it polls. */
static void await(struct fuse_session *session, const struct message *m)
{
    const uint64_t until_ns =
        m->drop.timeout_ns ? clock_mono_ns() + m->drop.timeout_ns : UINT64_MAX;

    while (!m->sent && !m->failed && wake >= 0 && clock_mono_ns() < until_ns) {
        cond_wait_until(&finished, &lock, MIN(until_ns, clock_mono_ns() + POLL_NS));
        if (fuse_session_exited(session))
            take_over();
    }
}

/* With the lock held. */
static bool has_overdue_drop(uint64_t ino)
{
    for (const GSList *l = overdue; l; l = l->next)
        if (((const struct message *)l->data)->drop.ino == ino)
            return true;
    return false;
}

/* Takes ownership of m. */
static bool deliver(struct fuse_session *session, struct message *m)
{
    pthread_t thread;

    pthread_mutex_lock(&lock);
    m->failed = wake < 0 || (m->drop.timeout_ns && has_overdue_drop(m->drop.ino)) ||
                pthread_create(&thread, NULL, notifier_main, m) != 0;
    if (!m->failed)
        (void)pthread_detach(thread);
    await(session, m);
    bool done = m->sent;
    m->left = !done && !m->failed;
    bool left = m->left;
    if (left)
        overdue = g_slist_prepend(overdue, m);
    pthread_mutex_unlock(&lock);
    if (!left)
        g_free(m);
    return done;
}

bool inval_process_drop_pages(struct fuse_session *session, struct page_drop drop)
{
    struct message *m = g_new0(struct message, 1);

    m->drop = drop;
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
