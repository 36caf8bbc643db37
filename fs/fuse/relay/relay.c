/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay.c - the threads between /dev/fuse and a node.
 *
 * READERS threads read while the mount is idle, so sequential requests wake no further thread. When the last
 * reader takes a request, another thread is woken or created. A thread that finds enough readers sleeps.
 */
#include <errno.h>
#include <linux/fuse.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>
#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>
#include "cluster/base/net.h"
#include "cluster/base/thread.h"
#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/relay_impl.h"
#include "fs/saved/resume.h"

#define READERS 2
#define RESTING 8       /* further threads end */
#define KICK    SIGUSR1 /* ends a read(2) */
#define KICK_MS 25
#define POLL_MS 2000

_Static_assert(RELAY_HEAD <= SLOT_HEADROOM, "a request is sent from its slot");

int relay_greet(struct fuse_session *session, bool checks, unsigned readahead_kib,
                uint64_t *ret_features, struct errmsg *msg)
{
    struct fuse_in_header *h = g_malloc(KERNEL_REQUEST_MAX);
    const int device = fuse_session_fd(session);
    ssize_t n;

    do
        n = read(device, h, KERNEL_REQUEST_MAX);
    while (n < 0 && errno == EINTR && !fuse_session_exited(session));
    int error =
        n < 0 ? errno : kernel_greet(device, h, (size_t)n, checks, readahead_kib, ret_features);
    g_free(h);
    return error ? errmsg_set(msg, -ERR_IO, "FUSE handshake with the kernel: %s", strerror(error))
                 : 0;
}

void relay_attach(struct relay *r, struct fuse_session *session, struct slots *slots,
                  uint64_t features, unsigned readahead_kib)
{
    const GArray *unfinished = slots_unfinished(slots);

    r->session = session;
    r->device = fuse_session_fd(session);
    r->slots = slots;
    r->features = features;
    if (features & FUSE_DIRECT_IO_ALLOW_MMAP)
        relay_cache_keep_data(r->cache, (size_t)readahead_kib * KIB(1));
    for (guint i = 0; i < unfinished->len; i++)
        relay_unsynced_inherit(r->unsynced,
                               &g_array_index(unfinished, struct unfinished_request, i));
}

/* --- threads --- */

static void *worker_main(void *arg);

static void worker_free(struct worker *w)
{
    client_cancel_finish(&w->cancel);
    enc_finish(&w->caller);
    g_free(w);
}

/* The lock is held. */
static int add_worker(struct relay *r)
{
    struct worker *w = g_new0(struct worker, 1);
    pthread_attr_t detached;

    w->relay = r;
    w->link.data = w;
    if (client_cancel_init(&w->cancel) < 0) {
        w->cancel.fd = -1;
        worker_free(w);
        return -ERR_NO_MEMORY;
    }
    pthread_attr_init(&detached);
    pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    int err = pthread_create(&w->thread, &detached, worker_main, w);
    pthread_attr_destroy(&detached);
    if (err) {
        worker_free(w);
        return -ERR_NO_MEMORY;
    }
    g_queue_push_tail_link(&r->threads, &w->link);
    heap_trim_note(&r->trim, r->threads.length);
    return 0;
}

/* Nobody reads any more. False: nobody will, until a request is done. The lock is held. */
static bool replace_reader(struct relay *r)
{
    if (!r->resting)
        return r->threads.length < r->threads_max + r->parked && add_worker(r) == 0;
    pthread_cond_signal(&r->wanted);
    return true;
}

static void on_park(void *relay, bool on)
{
    struct relay *r = relay;

    pthread_mutex_lock(&r->lock);
    r->parked = on ? r->parked + 1 : r->parked - 1;
    if (on && r->readers == 0)
        (void)replace_reader(r);
    pthread_mutex_unlock(&r->lock);
}

/* Each has a descriptor, and connections need some, too. */
static unsigned most_threads(void)
{
    struct rlimit files = {.rlim_cur = RLIM_INFINITY};

    (void)getrlimit(RLIMIT_NOFILE, &files);
    return (unsigned)MIN(files.rlim_cur / 4 * 3, RELAY_THREADS);
}

/* The node has the usual limits. This one keeps threads for the unlock where they are short. */
static bool has_too_many_waiters(const struct relay *r, bool has_reader)
{
    return r->waiters > r->threads_max * 7 / 8 || (!has_reader && r->waiters == r->threads.length);
}

/* The lock is held, but not while it is served. */
static void take_request(struct worker *w)
{
    struct relay *r = w->relay;

    if (w->h->opcode == FUSE_SETXATTR && (r->features & FUSE_SETXATTR_EXT))
        kernel_shorten_setxattr(w->h);
    withdrawal_init(&w->withdrawal, &w->cancel);
    w->ask = (struct relay_ask){.body = (uint8_t *)w->h - RELAY_HEAD,
                                .len = w->h->len,
                                .again = kernel_may_repeat(w->h),
                                .waits = kernel_waits_for_lock(w->h),
                                .small = kernel_asks_small(w->h),
                                .unique = w->h->unique,
                                .cancel = &w->cancel};
    w->began_ns = clock_mono_ns();
    w->told = 0;
    w->tell_ns = 0;
    w->kind = slot_kind();
    w->flush = (struct relay_flush){.nodeid = w->h->nodeid, .advanced_ns = w->began_ns};
    if (w->kind == REQUEST_FLUSHES)
        w->flush.handle = ((const struct fuse_flush_in *)(const void *)(w->h + 1))->fh;
    w->interrupted = w->answered = false;
    w->busy = !kernel_wants_no_answer(w->h->opcode);
    const bool has_reader = r->readers > 0 || replace_reader(r);
    const bool waits = w->ask.waits;
    r->waiters += waits;
    const bool is_refused = waits && has_too_many_waiters(r, has_reader);
    pthread_mutex_unlock(&r->lock);
    slot_await_unlocks();
    if (is_refused)
        kernel_refuse(r->device, w->h->unique, ENOLCK);
    else
        relay_serve(w);
    pthread_mutex_lock(&r->lock);
    r->waiters -= waits;
    w->busy = false;
    withdrawal_finish(&w->withdrawal);
}

/* Reads one. The lock is held, but not meanwhile. */
static void read_request(struct worker *w)
{
    struct relay *r = w->relay;

    r->readers++;
    pthread_mutex_unlock(&r->lock);
    struct slot *slot = NULL;
    int error = -slots_read(r->slots, &slot);
    struct fuse_in_header *h = error ? NULL : slot_start(slot);
    pthread_mutex_lock(&r->lock);
    r->readers--;
    w->h = h;
    if (h)
        take_request(w);
    if (!error)
        slot_end(slot);
    else if (error != EINTR && error != ENOENT && error != EAGAIN) { /* ENODEV: unmounted */
        r->ending = true;
        (void)eventfd_write(r->over, 1);
    }
}

static void *worker_main(void *arg)
{
    struct worker *w = arg;
    struct relay *r = w->relay;

    pthread_mutex_lock(&r->lock);
    while (!r->ending) {
        if (r->readers < READERS) {
            read_request(w);
            continue;
        }
        if (r->resting >= RESTING)
            break;
        r->resting++;
        pthread_cond_wait(&r->wanted, &r->lock);
        r->resting--;
    }
    g_queue_unlink(&r->threads, &w->link);
    pthread_cond_broadcast(&r->changed);
    pthread_mutex_unlock(&r->lock);
    worker_free(w);
    return NULL;
}

/* --- life --- */

static void on_kick(int signal UNUSED)
{
}

int relay_create(struct client *client, struct saved *saved, bool debug, struct relay **ret)
{
    struct relay *r = g_new0(struct relay, 1);

    r->client = client;
    r->saved = saved;
    r->nodes = relay_nodes_create(client, saved);
    r->cache = relay_cache_create(r->nodes);
    r->unsynced = relay_unsynced_create(r->nodes, r->cache, saved);
    r->barrier = relay_barrier_create(r);
    r->debug = debug;
    r->threads_max = most_threads();
    r->forgets = g_array_new(FALSE, FALSE, sizeof(struct fuse_forget_one));
    g_queue_init(&r->threads);
    pthread_mutex_init(&r->lock, NULL);
    pthread_cond_init(&r->wanted, NULL);
    pthread_cond_init(&r->changed, NULL);
    pthread_cond_init(&r->stored, NULL);
    r->over = eventfd(0, EFD_CLOEXEC);
    r->poll_cancel.fd = -1;
    if (r->over < 0 || client_cancel_init(&r->poll_cancel) < 0) {
        relay_destroy(r);
        return -ERR_NO_MEMORY;
    }
    *ret = r;
    return 0;
}

int relay_find(struct relay *r, unsigned ms, struct errmsg *msg)
{
    int error = 0, err = relay_nodes_find(r->nodes, ms, &error, msg);
    struct guest_rights rights = {.directory = "/"};

    if (err < 0 || error == 0)
        return err;
    (void)client_guest(r->client, &rights);
    return errmsg_set(
        msg, -ERR_NOT_FOUND,
        "its certificate opens the directory %s: %s; create that directory on another "
        "mount, or a certificate for another directory",
        rights.directory, strerror(error));
}

int relay_probe(void *ctx, unsigned ms, struct errmsg *msg)
{
    struct relay *r = ctx;

    return relay_nodes_probe(r->nodes, ms, msg);
}

/* Signals that end raftfs are the main thread's, and only while it waits: none is missed. */
static void hold_signals(struct relay *r)
{
    const struct sigaction kick = {.sa_handler = on_kick};
    sigset_t ending;

    (void)sigemptyset(&ending);
    (void)sigaddset(&ending, SIGHUP);
    (void)sigaddset(&ending, SIGINT);
    (void)sigaddset(&ending, SIGTERM);
    (void)pthread_sigmask(SIG_BLOCK, &ending, &r->usual);
    (void)sigaction(KICK, &kick, NULL);
}

/* Those who read hear of it by a signal, which may come just before the read: so again and again. */
static void end_threads(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    r->ending = true;
    while (r->threads.length || r->stores.length) {
        pthread_cond_broadcast(&r->wanted);
        for (const GList *l = r->stores.head; l; l = l->next) {
            const struct relay_store *s = l->data;
            if (s->is_ahead)
                client_cancel_fire(s->cancel);
        }
        for (GList *l = r->threads.head; l; l = l->next) {
            struct worker *w = l->data;
            if (!w->busy)
                (void)pthread_kill(w->thread, KICK);
        }
        cond_wait_until(&r->changed, &r->lock, clock_deadline(KICK_MS));
    }
    pthread_mutex_unlock(&r->lock);
    if (r->watching)
        (void)pthread_join(r->watch, NULL);
}

static unsigned poll_writes(void *relay)
{
    struct relay *r = relay;

    relay_unsynced_poll(r->unsynced, &r->poll_cancel);
    return POLL_MS;
}

static int start_threads(struct relay *r, struct evictor *evictor)
{
    int err = relay_files_create(r->nodes, r->session, relay_unsynced_marks(r->unsynced), r->saved,
                                 &r->files);

    slots_on_park(r->slots, on_park, r);
    dirty_pages_attach(r->session, relay_files_may_be_dirty, r->files, false);
    if (err == 0)
        err = relay_nodes_watch(r->nodes, evictor_add, evictor);
    if (err == 0)
        err = periodic_start(&r->poller, poll_writes, r, POLL_MS);
    if (err)
        return err;
    pthread_mutex_lock(&r->lock);
    err = add_worker(r);
    pthread_mutex_unlock(&r->lock);
    r->watching = err == 0 && pthread_create(&r->watch, NULL, relay_watch_main, r) == 0;
    return r->watching ? 0 : -ERR_NO_MEMORY;
}

int relay_run(struct relay *r, struct node_ids *ids, struct evictor *evictor)
{
    struct pollfd p = {.fd = r->over, .events = POLLIN};

    hold_signals(r);
    r->names = relay_names_create(ids, r->saved);
    int err = start_threads(r, evictor);
    while (err == 0 && !fuse_session_exited(r->session) && ppoll(&p, 1, NULL, &r->usual) <= 0)
        ;
    end_threads(r);
    dirty_pages_detach();
    barrier_stop(r->barrier);
    client_cancel_fire(&r->poll_cancel);
    periodic_stop(&r->poller);
    inval_process_take_over();
    relay_files_destroy(TAKE(r->files));
    relay_nodes_unwatch(r->nodes);
    relay_names_destroy(TAKE(r->names));
    (void)pthread_sigmask(SIG_SETMASK, &r->usual, NULL);
    return err;
}

void relay_pin(struct relay *r, bool on)
{
    relay_nodes_pin(r->nodes, on);
}

bool relay_drain(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    relay_send_forgets(r);
    bool ending = r->ending;
    pthread_mutex_unlock(&r->lock);
    return !ending && relay_nodes_current(r->nodes);
}

void relay_destroy(struct relay *r)
{
    if (!r)
        return;
    if (r->over >= 0)
        (void)close(r->over);
    client_cancel_finish(&r->poll_cancel);
    barrier_destroy(r->barrier);
    relay_unsynced_destroy(r->unsynced);
    relay_cache_destroy(r->cache);
    relay_nodes_destroy(r->nodes);
    g_array_free(r->forgets, TRUE);
    pthread_cond_destroy(&r->wanted);
    pthread_cond_destroy(&r->changed);
    pthread_cond_destroy(&r->stored);
    pthread_mutex_destroy(&r->lock);
    g_free(r);
}
