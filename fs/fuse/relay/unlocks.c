/* SPDX-License-Identifier: Apache-2.0 */
/*
 * unlocks.c - applies base/unlock_barrier.h to a guest. Only the mount knows the processes, so it flushes their files
 * with requests of its own before it sends the unlock.
 */
#include "fs/fuse/base/held_locks.h"
#include "cluster/base/thread.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/relay_impl.h"
#include "fs/fuse/relay/unsynced_impl.h"

#define CANCEL_POLL_MS 50
#define FLUSH_THREADS  8 /* well below the node's threads for one certificate */

/* 0 for BARRIER_TRANSACTIONS, for which the node waits (fs/guest/locks.c). No file counts as an upload, because its
 * data has crossed the guest's link already. */
static uint64_t unstored(void *relay, uint64_t ino, uint64_t written_ns UNUSED)
{
    struct relay_unsynced *u = ((struct relay *)relay)->unsynced;
    bool may_buffer = false;

    pthread_mutex_lock(&u->lock);
    for (const GList *l = relay_handles_of(u, ino); l && !may_buffer; l = l->next)
        may_buffer = relay_handle_may_buffer(u, l->data);
    pthread_mutex_unlock(&u->lock);
    return may_buffer;
}

/* An exit waits while the flush of this file advances. */
static void watch_file(struct relay_request *q, uint64_t nodeid, uint64_t handle)
{
    pthread_mutex_lock(&q->worker->pool->lock);
    q->flush = (struct relay_flush){nodeid, handle};
    q->worker->progress = 0;
    q->worker->advanced_ns = clock_mono_ns();
    pthread_mutex_unlock(&q->worker->pool->lock);
}

/* --- a node has few threads for one guest, so the barrier sends one flush of a file at a time --- */

/* The lock is held. */
static bool is_being_sent(const struct relay *r, uint64_t ino)
{
    for (const GList *l = r->stores.head; l; l = l->next) {
        const struct relay_store *s = l->data;
        if (s->ino == ino && s->sent_ns)
            return true;
    }
    return false;
}

/* True: the caller has to send it. store_end must follow in any case. */
static bool store_begin(struct relay *r, struct relay_store *s)
{
    const bool waits = !s->is_ahead;

    pthread_mutex_lock(&r->lock);
    s->link.data = s;
    s->asked_ns = clock_mono_ns();
    g_queue_push_tail_link(&r->stores, &s->link);
    while (waits && !s->is_done && is_being_sent(r, s->ino) && !relay_is_cancelled(s->cancel))
        cond_wait_until(&r->stored, &r->lock, clock_deadline(CANCEL_POLL_MS));
    if (!s->is_done && !is_being_sent(r, s->ino) && (waits || !fuse_session_exited(r->session)))
        s->sent_ns = clock_mono_ns();
    pthread_mutex_unlock(&r->lock);
    return s->sent_ns != 0;
}

/* A flush also serves all who had asked before it was sent. Returns whether one has served s. */
static bool store_end(struct relay *r, struct relay_store *s, bool has_flushed)
{
    pthread_mutex_lock(&r->lock);
    for (const GList *l = r->stores.head; l && has_flushed; l = l->next) {
        struct relay_store *other = l->data;
        other->is_done |= other->ino == s->ino && other->asked_ns <= s->sent_ns;
    }
    g_queue_unlink(&r->stores, &s->link);
    if (s->sent_ns)
        pthread_cond_broadcast(&r->stored);
    pthread_mutex_unlock(&r->lock);
    return s->is_done;
}

static bool flush_for(struct relay_request *q, uint64_t ino, enum barrier_store how)
{
    struct relay_unsynced *u = q->relay->unsynced;
    struct relay_call c CLEANUP(relay_call_finish) = {0};

    pthread_mutex_lock(&u->lock);
    relay_call_init(&c, u, &q->ask);
    const int r = how == STORE_FINAL ? outcome_settle(&c, ino, true) : outcome_store(&c, ino);
    pthread_mutex_unlock(&u->lock);
    return r != -ERR_CANCELED;
}

static int store_for(struct relay_request *q, uint64_t ino, uint64_t handle, enum barrier_store how)
{
    const uint64_t own_node = q->flush.nodeid, own_handle = q->flush.handle;
    struct relay_store s = {.ino = ino, .cancel = q->ask.cancel};

    watch_file(q, ino, handle);
    const bool has_flushed = store_begin(q->relay, &s) && flush_for(q, ino, how);
    const bool is_stored = store_end(q->relay, &s, has_flushed);
    watch_file(q, own_node, own_handle);
    return is_stored ? 0 : -EINTR;
}

/* On a thread of the barrier. It only comes ahead of a store_for, so it may give up. */
static void store_ahead(struct relay *r, uint64_t ino)
{
    struct client_cancel cancel;
    struct relay_store s = {.ino = ino, .cancel = &cancel, .is_ahead = true};

    if (client_cancel_init(&cancel) < 0)
        return;
    if (store_begin(r, &s))
        relay_unsynced_try_store(r->unsynced, ino, &cancel);
    (void)store_end(r, &s, false);
    client_cancel_finish(&cancel);
}

void relay_cancel_stores(struct relay *r)
{
    pthread_mutex_lock(&r->lock);
    for (const GList *l = r->stores.head; l; l = l->next) {
        const struct relay_store *s = l->data;
        if (s->is_ahead)
            client_cancel_fire(s->cancel);
    }
    pthread_mutex_unlock(&r->lock);
}

/* --- the barrier --- */

static int store(void *relay, void *request, uint64_t ino, uint64_t handle, enum barrier_store how)
{
    if (request)
        return store_for(request, ino, handle, how);
    store_ahead(relay, ino);
    return 0;
}

static bool is_cancelled(void *request)
{
    return relay_is_cancelled(((struct relay_request *)request)->ask.cancel);
}

static int settle_pages(void *relay UNUSED, void *request, const struct fuse_in_header *h)
{
    return dirty_pages_owe(h->nodeid, h->pid)
               ? dirty_pages_write_back(h->nodeid, is_cancelled, request)
               : 0;
}

struct unlock_barrier *relay_barrier_create(struct relay *r)
{
    static const struct barrier_ops ops = {.unstored = unstored,
                                           .store = store,
                                           .is_cancelled = is_cancelled,
                                           .settle_pages = settle_pages};
    struct unlock_barrier *b = barrier_create(&ops, r, FLUSH_THREADS);
    g_autoptr(GList) handles = g_hash_table_get_keys(r->unsynced->handles);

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
static void reply_early(struct relay_request *q)
{
    slot_owe_unlock(true);
    kernel_refuse(q->relay->device, q->h->unique, EINTR);
    pthread_mutex_lock(&q->worker->pool->lock);
    q->worker->answered = true;
    withdrawal_finish(&q->worker->withdrawal);
    withdrawal_init(&q->worker->withdrawal, q->ask.cancel);
    pthread_mutex_unlock(&q->worker->pool->lock);
}

static int pass_barrier(struct relay_request *q, struct barrier_request *request)
{
    const int r = barrier_wait(request, q);

    if (r == 0 || q->worker->kind != REQUEST_FLUSHES)
        return r;
    if (r == -EAGAIN) {
        ((struct fuse_flush_in *)(void *)(q->h + 1))->lock_owner = 0; /* which has no locks */
        return 0;
    }
    reply_early(q);
    return barrier_wait(request, q);
}

static void make_refusal(const struct relay_request *q, int error, struct buf **ret,
                         struct bytes *ret_answer)
{
    const struct fuse_out_header out = {.len = sizeof(out), .error = error, .unique = q->h->unique};

    *ret = buf_copy(bytes_of(&out, sizeof(out)));
    *ret_answer = buf_bytes(*ret);
}

static void note_success(struct relay_request *q, const struct barrier_request *request,
                         struct bytes answer)
{
    const uint32_t opcode = q->h->opcode;
    const uint64_t handle = kernel_handle_opened(q->h, answer);

    if (request_takes_lock(q->h) && barrier_may_guard_pages(request))
        relay_files_locked(q->relay->files, q->h->nodeid, q->ask.cancel);
    if (opcode == GUEST_RELINK)
        q->h->opcode = FUSE_LINK;
    if (handle)
        barrier_note_open(request, kernel_opened_by(q->h, answer), handle);
    else if (opcode == FUSE_LOOKUP)
        barrier_note_entry(request, kernel_size_shown(q->h, answer).ino);
    else
        barrier_note_success(request);
    if (opcode == GUEST_RELINK) /* other threads in the barrier read it meanwhile */
        q->h->opcode = opcode;
}

int relay_barrier_ask(struct relay_request *q, struct buf **ret, struct bytes *ret_answer)
{
    struct barrier_request request;
    int r = 0;

    barrier_begin(q->relay->barrier, &request, q->h, q->worker->kind);
    const int refusal = pass_barrier(q, &request);
    if (refusal)
        make_refusal(q, refusal, ret, ret_answer);
    else
        r = relay_unsynced_ask(q->relay->unsynced, &q->ask, ret, ret_answer);
    const int error = r < 0 ? EINTR : relay_error_of(*ret_answer);
    if (!error)
        note_success(q, &request, *ret_answer);
    barrier_end(&request, error == EINTR);
    return r;
}
