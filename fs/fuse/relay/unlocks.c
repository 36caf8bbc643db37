/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unlocks.c - applies base/unlock_barrier.h to a guest. Only the mount knows the processes, so it flushes their files
 * with requests of its own before it sends the unlock.
 */
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/relay_impl.h"
#include "fs/fuse/relay/unsynced_impl.h"

/* Also true of BARRIER_TRANSACTIONS, for which the node waits (fs/guest/locks.c). */
static bool is_stored(void *unsynced, uint64_t ino)
{
    struct relay_unsynced *u = unsynced;
    bool stored = true;

    pthread_mutex_lock(&u->lock);
    for (const GList *l = relay_handles_of(u, ino); l && stored; l = l->next)
        stored = !relay_handle_may_buffer(u, l->data);
    pthread_mutex_unlock(&u->lock);
    return stored;
}

/* An exit waits while the flush of this file advances. */
static void watch_file(struct worker *w, uint64_t nodeid, uint64_t handle)
{
    pthread_mutex_lock(&w->relay->lock);
    w->flush =
        (struct relay_flush){.nodeid = nodeid, .handle = handle, .advanced_ns = clock_mono_ns()};
    pthread_mutex_unlock(&w->relay->lock);
}

static int store(void *worker, uint64_t ino, uint64_t handle)
{
    struct worker *w = worker;
    struct relay_unsynced *u = w->relay->unsynced;
    const uint64_t own_node = w->flush.nodeid, own_handle = w->flush.handle;
    struct relay_call c CLEANUP(relay_call_finish) = {0};

    watch_file(w, ino, handle);
    pthread_mutex_lock(&u->lock);
    relay_call_init(&c, u, &w->ask);
    const int r = outcome_settle(&c, ino, true);
    pthread_mutex_unlock(&u->lock);
    watch_file(w, own_node, own_handle);
    return r == -ERR_CANCELED ? -EINTR : 0;
}

static bool is_cancelled(void *worker)
{
    return relay_is_cancelled(&((struct worker *)worker)->cancel);
}

struct unlock_barrier *relay_barrier_create(struct relay_unsynced *u)
{
    static const struct barrier_ops ops = {is_stored, store, is_cancelled};
    struct unlock_barrier *b = barrier_create(&ops, u);
    g_autoptr(GList) handles = g_hash_table_get_keys(u->handles);

    for (const GList *l = handles; l; l = l->next) {
        const struct saved_guest_handle *h = l->data;
        if (h->locked)
            barrier_inherit_locks(b, h->writer.ino, h->writer.handle);
    }
    for (const GList *l = handles; l; l = l->next) {
        const struct saved_guest_handle *h = l->data;
        if (h->writer.written)
            barrier_inherit_writes(b, h->writer.ino, h->writer.handle);
    }
    return b;
}

/* The caller may go, but the unlock must follow: no RELEASE comes while another process shares the open file. */
static void reply_early(struct worker *w)
{
    slot_owe_unlock(true);
    kernel_refuse(w->relay->device, w->h->unique, EINTR);
    pthread_mutex_lock(&w->relay->lock);
    w->answered = true;
    withdrawal_finish(&w->withdrawal);
    withdrawal_init(&w->withdrawal, &w->cancel);
    pthread_mutex_unlock(&w->relay->lock);
}

static int pass_barrier(struct worker *w, struct barrier_request *request)
{
    const int r = barrier_wait(request, w);

    if (r == 0 || w->kind != REQUEST_FLUSHES)
        return r;
    if (r == -EAGAIN) {
        ((struct fuse_flush_in *)(void *)(w->h + 1))->lock_owner = 0; /* which has no locks */
        return 0;
    }
    reply_early(w);
    return barrier_wait(request, w);
}

static void make_refusal(const struct worker *w, int error, struct buf **ret,
                         struct bytes *ret_answer)
{
    const struct fuse_out_header out = {.len = sizeof(out), .error = error, .unique = w->h->unique};

    *ret = buf_copy(bytes_of(&out, sizeof(out)));
    *ret_answer = buf_bytes(*ret);
}

int relay_barrier_ask(struct worker *w, struct buf **ret, struct bytes *ret_answer)
{
    struct barrier_request request;
    int r = 0;

    barrier_begin(w->relay->barrier, &request, w->h, w->kind);
    const int refusal = pass_barrier(w, &request);
    if (refusal)
        make_refusal(w, refusal, ret, ret_answer);
    else
        r = relay_unsynced_ask(w->relay->unsynced, &w->ask, ret, ret_answer);
    const int error = r < 0 ? EINTR : relay_error_of(*ret_answer);
    if (!error)
        barrier_note_grant(&request);
    barrier_end(&request, error == EINTR);
    return r;
}
