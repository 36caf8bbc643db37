/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/host_uv.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/raftfsd/sync_thread.h"

/* After a pause of the process (a stopped machine, a slow sync) at most so many ticks are made up
 * for at once; more would only cause elections for the past. Leases, which end in any case, go by
 * the node's clock, not by ticks. */
#define CATCH_UP_TICKS (HEARTBEAT_TICKS)
/* A sync goes to another thread if more bytes than this were written (a few small entries), or if
 * syncs take longer than this (why: cluster/raftfsd/README.md). To measure again, build with
 * -Dc_args=-DSYNC_INLINE_BYTES=0 (always) and =1e9 (never, with SYNC_INLINE_NS likewise), and
 * compare with tests/bench/builds.sh. */
#ifndef SYNC_INLINE_BYTES
#define SYNC_INLINE_BYTES KIB(4)
#endif
#ifndef SYNC_INLINE_NS
#define SYNC_INLINE_NS 1000000u
#endif
#define NET_TICKS    (200 / TICK_MS)
#define SECOND_TICKS (1000 / TICK_MS)
#define MUCH_WRITTEN MIB(4)
#define CALM_SECONDS 60
#define TICK_NS      (TICK_MS * 1000000ull)

struct post {
    host_fn *fn;
    void *arg;
};

struct host {
    uv_loop_t loop;
    uv_timer_t timer;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_idle_t idle; /* active: the loop does not sleep */
    uv_async_t door;
    uv_signal_t on_term, on_int, on_hup;
    bool has_terminal; /* at the start; one that was closed cannot be found any more */
    uv_poll_t parent;
    int parent_fd;
    bool parent_ended;
    struct net_uv *net;
    struct node *node;
    uint64_t next_tick_ns;
    unsigned ticks;
    host_fn *each_second; /* may be NULL */
    void *each_second_arg;
    bool input; /* a tick, a post or a wake: a round is due */
    bool stopping;
    uint64_t stop_at_ns; /* 0: never */
    int signal;

    pthread_mutex_t lock; /* guards posts */
    GArray *posts;        /* struct post */

    struct disk_ops disk_ops;
    int (*disk_write)(struct disk_file *f, const struct iovec *iov, int n, uint64_t off);
    void (*disk_sync)(struct disk_file *f, disk_done_fn *done, void *arg);
    size_t unsynced;          /* bytes written since the last sync */
    uint64_t written;         /* bytes, in this second */
    unsigned calm_in;         /* seconds until memory is given back; 0: it was */
    _Atomic uint64_t sync_ns; /* time of one sync, smoothed; set by the thread that syncs */
    struct histogram sync_times, stalls;
    _Atomic uint64_t longest_stall_ns;
    struct sync_thread *syncs; /* one thread, so they stay in order */
    struct sync_thread *sides; /* for the side files of the log: a batch's writes, and one job */
};

/* The disk has no place for a context; there is one host in a process. */
static struct host *the_host;

/* --- turns ------------------------------------------------------------------------------------ */

static void run_posts(struct host *h)
{
    pthread_mutex_lock(&h->lock);
    GArray *posts = h->posts;
    h->posts = g_array_new(FALSE, FALSE, sizeof(struct post));
    pthread_mutex_unlock(&h->lock);
    for (guint i = 0; i < posts->len; i++) {
        const struct post *p = &g_array_index(posts, struct post, i);
        p->fn(p->arg);
    }
    g_array_free(posts, TRUE);
}

static void on_idle(uv_idle_t *i)
{
    /* Nothing to do: while this handle is active, the poll does not wait. */
}

static void turn(struct host *h)
{
    net_uv_deliver(h->net);
    bool due = net_uv_was_active(h->net) || h->input;
    h->input = false;
    if (h->node && !h->stopping && (due || node_has_work(h->node)))
        node_round(h->node);
    net_uv_flush(h->net);

    bool busy = net_uv_has_work(h->net) || (h->node && node_has_work(h->node));
    if (h->stopping)
        uv_stop(&h->loop);
    else if (busy && !uv_is_active((uv_handle_t *)&h->idle))
        uv_idle_start(&h->idle, on_idle);
    else if (!busy && uv_is_active((uv_handle_t *)&h->idle))
        uv_idle_stop(&h->idle);
}

/* Before the poll: a turn for what timers and closed connections have brought. */
static void on_prepare(uv_prepare_t *p)
{
    struct host *h = p->data;
    if (h->input || net_uv_has_work(h->net))
        turn(h);
}

static void on_check(uv_check_t *c)
{
    turn(c->data);
}

/* Half a MiB of a file takes a buffer of its own on each of its ways through the node. malloc would
 * give each back to the kernel and have it cleared again for the next. */
static void keep_memory(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MIB(32));
    (void)mallopt(M_TRIM_THRESHOLD, MIB(16));
}

/* Each second. What large writes have left is given back when there were none for a while. */
static void return_memory(struct host *h)
{
    if (h->written >= MUCH_WRITTEN)
        h->calm_in = CALM_SECONDS;
    else if (h->calm_in > 0 && --h->calm_in == 0)
        (void)malloc_trim(0);
    h->written = 0;
}

static void count_stall(struct host *h, uint64_t ns)
{
    histogram_add(&h->stalls, ns);
    if (ns > h->longest_stall_ns)
        h->longest_stall_ns = ns;
}

const struct histogram *host_stalls(const struct host *h)
{
    return &h->stalls;
}

uint64_t host_longest_stall_ns(const struct host *h)
{
    return h->longest_stall_ns;
}

static void on_timer(uv_timer_t *t)
{
    struct host *h = t->data;
    uint64_t now = clock_mono_ns();
    if (now >= h->next_tick_ns)
        count_stall(h, now - h->next_tick_ns);
    if (now > h->next_tick_ns + CATCH_UP_TICKS * TICK_NS)
        h->next_tick_ns = now - CATCH_UP_TICKS * TICK_NS;
    while (h->next_tick_ns <= now) {
        h->next_tick_ns += TICK_NS;
        h->input = true;
        node_tick(h->node);
        if (++h->ticks % NET_TICKS == 0)
            net_uv_tick(h->net);
        if (h->ticks % SECOND_TICKS != 0)
            continue;
        return_memory(h);
        if (h->each_second)
            h->each_second(h->each_second_arg);
    }
    if (h->stop_at_ns && now >= h->stop_at_ns)
        h->stopping = true;
    uint64_t left_ms = (h->next_tick_ns - now) / 1000000u;
    uv_timer_start(t, on_timer, left_ms + 1, 0);
}

/* --- the door, signals, the parent ------------------------------------------------------------ */

static void on_door(uv_async_t *a)
{
    struct host *h = a->data;
    h->input = true;
    run_posts(h);
}

void host_wake(void *arg)
{
    struct host *h = arg;
    uv_async_send(&h->door);
}

void host_post(struct host *h, host_fn *fn, void *arg)
{
    const struct post p = {fn, arg};
    pthread_mutex_lock(&h->lock);
    g_array_append_val(h->posts, p);
    pthread_mutex_unlock(&h->lock);
    uv_async_send(&h->door);
}

void host_each_second(struct host *h, host_fn *fn, void *arg)
{
    h->each_second = fn;
    h->each_second_arg = arg;
}

static void stop_now(void *arg)
{
    struct host *h = arg;
    h->stopping = true;
}

void host_stop(struct host *h)
{
    host_post(h, stop_now, h);
}

void host_stop_within(struct host *h, unsigned ms)
{
    h->stop_at_ns = clock_mono_ns() + ms * UINT64_C(1000000);
}

static void on_signal(uv_signal_t *s, int number)
{
    struct host *h = s->data;
    h->signal = number;
    h->stopping = true;
}

/* SIGHUP comes once from the terminal and once from its shell, so it never counts as a second
 * signal. */
static void on_hangup(uv_signal_t *s, int number)
{
    struct host *h = s->data;
    if (h->signal)
        return;
    if (h->has_terminal && h->parent_fd < 0)
        on_signal(s, number);
    else
        log_event(LOG_INFO, "ignore signal=SIGHUP why=\"no terminal was closed; restart the node "
                            "to reload its configuration\"");
}

/* SIGHUP is watched also while the node is being opened, which may take a while. A process that
 * nohup(1) started goes on ignoring it. */
static void watch_terminal(struct host *h)
{
    struct sigaction old;
    int fd = open("/dev/tty", O_RDONLY | O_NOCTTY | O_CLOEXEC);
    h->has_terminal = fd >= 0;
    if (fd >= 0)
        close(fd);
    uv_signal_init(&h->loop, &h->on_hup);
    h->on_hup.data = h;
    if (sigaction(SIGHUP, NULL, &old) == 0 && old.sa_handler != SIG_IGN)
        uv_signal_start(&h->on_hup, on_hangup, SIGHUP);
}

static void on_parent(uv_poll_t *p, int status, int events)
{
    struct host *h = p->data;
    char waste[64];
    ssize_t n = read(h->parent_fd, waste, sizeof(waste));
    /* After an error libuv polls no more: it is an end, whatever was read. */
    if (status == 0 && (n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR))))
        return;
    uv_poll_stop(p);
    h->parent_ended = true;
    h->stopping = true;
}

int host_watch_parent(struct host *h, int fd, struct errmsg *msg)
{
    int flags = fcntl(fd, F_GETFL);
    if (flags < 0 || fcntl(fd, F_SETFL, flags | O_NONBLOCK) < 0 ||
        fcntl(fd, F_SETFD, FD_CLOEXEC) < 0)
        return errmsg_set(msg, -ERR_CONFIG, "--parent-fd %d: %s", fd, strerror(errno));
    int r = uv_poll_init(&h->loop, &h->parent, fd);
    if (r < 0)
        return errmsg_set(msg, -ERR_CONFIG, "--parent-fd %d: not a pipe: %s", fd, uv_strerror(r));
    h->parent.data = h;
    h->parent_fd = fd;
    return 0;
}

/* --- disk ------------------------------------------------------------------------------------- */

static void before_write(struct host *h, const struct iovec *iov, int n)
{
    net_uv_flush(h->net);
    for (int i = 0; i < n; i++) {
        h->unsynced += iov[i].iov_len;
        h->written += iov[i].iov_len;
    }
}

static int write_after_flush(struct disk_file *f, const struct iovec *iov, int n, uint64_t off)
{
    before_write(the_host, iov, n);
    return the_host->disk_write(f, iov, n, off);
}

static void note_result(void *result, int err)
{
    *(int *)result = err;
}

/* The real disk has synced when it returns. */
static int plain_sync(struct disk_file *f)
{
    int err = -ERR_IO;
    the_host->disk_sync(f, note_result, &err);
    return err;
}

/* There is one such sync at a time, so one thread that writes sync_ns. */
static int timed_sync(void *file)
{
    struct host *h = the_host;
    uint64_t began = clock_mono_ns(), mean = h->sync_ns;
    int err = plain_sync(file);
    uint64_t took = clock_mono_ns() - began;
    h->sync_ns = mean - mean / 8 + took / 8;
    histogram_add(&h->sync_times, took);
    return err;
}

/* A brief sync runs on this thread: a lone request waits for the disk anyway, and two hand-overs
 * would only add to that. A longer one runs on another thread. Meanwhile this one handles the input
 * and the answers of the other requests, and on a slow disk the heartbeats, the reads and the other
 * groups need not wait. */
static void sync_after_flush(struct disk_file *f, disk_done_fn *done, void *arg)
{
    struct host *h = the_host;
    bool brief = h->unsynced <= SYNC_INLINE_BYTES && h->sync_ns <= SYNC_INLINE_NS;
    h->unsynced = 0;
    net_uv_flush(h->net);
    if (brief || !h->node)
        done(arg, timed_sync(f));
    else
        sync_thread_submit(h->syncs, timed_sync, f, done, arg);
}

static void run_beside(struct disk *d, disk_work_fn *work, disk_done_fn *done, void *arg)
{
    if (the_host->node)
        sync_thread_submit(the_host->sides, work, arg, done, arg);
    else
        done(arg, work(arg));
}

struct synced_write {
    struct disk_file *file;
    const struct iovec *iov;
    int n;
    uint64_t off;
    disk_done_fn *done;
    void *arg;
};

static int write_and_sync(void *arg)
{
    const struct synced_write *w = arg;
    int err = the_host->disk_write(w->file, w->iov, w->n, w->off);
    return err < 0 ? err : plain_sync(w->file);
}

static void on_write_synced(void *arg, int err)
{
    g_autofree struct synced_write *w = arg;
    w->done(w->arg, err);
}

/* Its bytes count as unsynced, so the loop does not wait for the sync that runs beside this one. */
static void write_synced_beside(struct disk_file *f, const struct iovec *iov, int n, uint64_t off,
                                disk_done_fn *done, void *arg)
{
    struct synced_write *w = g_new(struct synced_write, 1);
    *w = (struct synced_write){f, iov, n, off, done, arg};
    before_write(the_host, iov, n);
    run_beside(f->disk, write_and_sync, on_write_synced, w);
}

struct disk *host_disk(struct host *h, struct disk *disk)
{
    h->disk_ops = *disk->ops;
    h->disk_sync = disk->ops->sync;
    h->disk_write = disk->ops->write;
    h->disk_ops.sync = sync_after_flush;
    h->disk_ops.write = write_after_flush;
    h->disk_ops.write_synced = write_synced_beside;
    h->disk_ops.run = run_beside;
    disk->ops = &h->disk_ops;
    return disk;
}

const struct histogram *host_sync_times(const struct host *h)
{
    return &h->sync_times;
}

/* --- life ------------------------------------------------------------------------------------- */

struct host *host_create(struct tls_ctx *tls)
{
    ASSERT(!the_host);
    struct host *h = g_new0(struct host, 1);
    the_host = h;
    keep_memory();
    int r = uv_loop_init(&h->loop);
    ASSERT(r == 0); /* fails for want of memory or descriptors only */
    uv_timer_init(&h->loop, &h->timer);
    uv_prepare_init(&h->loop, &h->prepare);
    uv_check_init(&h->loop, &h->check);
    uv_idle_init(&h->loop, &h->idle);
    r = uv_async_init(&h->loop, &h->door, on_door);
    ASSERT(r == 0);
    uv_signal_init(&h->loop, &h->on_term);
    uv_signal_init(&h->loop, &h->on_int);
    h->timer.data = h->prepare.data = h->check.data = h->idle.data = h;
    h->door.data = h->on_term.data = h->on_int.data = h;
    h->parent_fd = -1;
    watch_terminal(h);
    pthread_mutex_init(&h->lock, NULL);
    h->posts = g_array_new(FALSE, FALSE, sizeof(struct post));
    h->net = net_uv_create(&h->loop, tls);
    h->syncs = sync_thread_create(&h->loop, 1);
    h->sides = sync_thread_create(&h->loop, SYNC_THREADS_MAX);
    return h;
}

static void close_handle(uv_handle_t *handle, void *arg)
{
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

void host_destroy(struct host *h)
{
    if (!h)
        return;
    net_uv_destroy(h->net);
    sync_thread_destroy(h->syncs);
    sync_thread_destroy(h->sides);
    uv_walk(&h->loop, close_handle, NULL);
    uv_run(&h->loop, UV_RUN_DEFAULT);
    int r = uv_loop_close(&h->loop);
    ASSERT(r == 0);
    if (h->parent_fd >= 0)
        close(h->parent_fd);
    g_array_free(h->posts, TRUE);
    pthread_mutex_destroy(&h->lock);
    the_host = NULL;
    g_free(h);
}

struct net_uv *host_net(struct host *h)
{
    return h->net;
}

int host_run(struct host *h, struct node *node)
{
    h->node = node;
    h->input = true;
    h->stopping = false;
    h->next_tick_ns = clock_mono_ns() + TICK_NS;
    net_uv_set_handler(h->net, node_net_handler(node));
    uv_timer_start(&h->timer, on_timer, TICK_MS, 0);
    uv_prepare_start(&h->prepare, on_prepare);
    uv_check_start(&h->check, on_check);
    uv_signal_start(&h->on_term, on_signal, SIGTERM);
    uv_signal_start(&h->on_int, on_signal, SIGINT);
    if (h->parent_fd >= 0 && !h->parent_ended)
        uv_poll_start(&h->parent, UV_READABLE | UV_DISCONNECT, on_parent);
    uv_run(&h->loop, UV_RUN_DEFAULT);
    while (sync_thread_busy(h->syncs) || sync_thread_busy(h->sides))
        uv_run(&h->loop, UV_RUN_ONCE);
    net_uv_flush(h->net);
    net_uv_set_handler(h->net, NULL);
    h->node = NULL;
    h->stop_at_ns = 0;
    return h->signal;
}
