/* SPDX-License-Identifier: Apache-2.0 */
/* relay.c - starts and ends a guest's mount. */
#include <errno.h>
#include <sys/resource.h>
#include <unistd.h>
#include "cluster/base/net.h"
#include "fs/fuse/kcache/kcache.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/relay_impl.h"
#include "fs/saved/resume.h"

#define POLL_MS 2000

static_assert(RELAY_HEAD <= SLOT_HEADROOM, "a request is sent from its slot");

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
    r->due = g_array_new(FALSE, FALSE, sizeof(struct relay_due));
    r->forgets = g_array_new(FALSE, FALSE, sizeof(struct fuse_forget_one));
    pthread_mutex_init(&r->lock, NULL);
    pthread_cond_init(&r->stored, NULL);
    r->poll_cancel.fd = -1;
    if (client_cancel_init(&r->poll_cancel) < 0) {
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
        "its certificate opens the directory %s: %s. The path counts from the volume's root, not "
        "from a mount point: create that directory on another mount, or a certificate for another",
        rights.directory, strerror(error));
}

int relay_probe(void *ctx, unsigned ms, struct errmsg *msg)
{
    struct relay *r = ctx;

    return relay_nodes_probe(r->nodes, ms, msg);
}

static unsigned poll_writes(void *relay)
{
    struct relay *r = relay;

    relay_unsynced_poll(r->unsynced, &r->poll_cancel);
    return POLL_MS;
}

/* Each has a descriptor, and connections need some, too. */
static unsigned most_workers(void)
{
    struct rlimit files = {.rlim_cur = RLIM_INFINITY};

    (void)getrlimit(RLIMIT_NOFILE, &files);
    return (unsigned)MIN(files.rlim_cur / 4 * 3, WORKERS_MAX);
}

int relay_run(struct relay *r, struct node_ids *ids, struct evictor *evictor, bool polls)
{
    static const struct back_end back_end = {.serve = relay_serve,
                                             .look = relay_look,
                                             .tend = relay_tend,
                                             .look_ms = RELAY_LOOK_MS,
                                             .forgets_wait = true,
                                             .needs_cancel = true};

    r->pool = (struct workers){.back_end = &back_end,
                               .ctx = r,
                               .session = r->session,
                               .slots = r->slots,
                               .barrier = r->barrier,
                               .max = most_workers(),
                               .polls = polls};
    r->names = relay_names_create(ids, r->saved);
    int err = relay_files_create(r->nodes, r->session, relay_unsynced_marks(r->unsynced), r->saved,
                                 &r->files);
    dirty_pages_attach(r->session, relay_files_may_be_dirty, r->files, false);
    if (err == 0)
        err = relay_nodes_watch(r->nodes, evictor_add, evictor);
    if (err == 0)
        err = periodic_start(&r->poller, poll_writes, r, POLL_MS);
    if (err == 0)
        err = err_from_errno(-workers_run(&r->pool));
    relay_cancel_stores(r);
    barrier_stop(r->barrier);
    dirty_pages_detach();
    client_cancel_fire(&r->poll_cancel);
    periodic_stop(&r->poller);
    inval_process_take_over();
    relay_files_destroy(TAKE(r->files));
    relay_nodes_unwatch(r->nodes);
    relay_names_destroy(TAKE(r->names));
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
    pthread_mutex_unlock(&r->lock);
    relay_cache_return_all(r->cache);
    return !fuse_session_exited(r->session) && relay_nodes_current(r->nodes);
}

void relay_destroy(struct relay *r)
{
    if (!r)
        return;
    client_cancel_finish(&r->poll_cancel);
    barrier_destroy(r->barrier);
    relay_unsynced_destroy(r->unsynced);
    relay_cache_destroy(r->cache);
    relay_nodes_destroy(r->nodes);
    g_array_free(r->forgets, TRUE);
    g_array_free(r->due, TRUE);
    pthread_cond_destroy(&r->stored);
    pthread_mutex_destroy(&r->lock);
    g_free(r);
}
