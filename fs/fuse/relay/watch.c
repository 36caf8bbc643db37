/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch.c - what the watcher of base/workers.h does for a guest.
 *
 * Only this machine knows a program's signals, so it decides what to abort (base/interrupt.h). The node is asked to
 * do so, since only it knows whether the request was executed. If it does not reply, the program is released anyway.
 */
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/relay_impl.h"

#define TOLD_MAX 4 /* so often the node is asked to end a request */

#define PROGRESS_PERIOD_NS  UINT64_C(4000000000)
#define PROGRESS_TIMEOUT_MS 1000

static_assert(WORKERS_MAX <= GUEST_PROGRESS_MAX, "one request covers all flushes");

/* --- aborting requests; the pool's lock is held --- */

static void abort_request(struct worker *w)
{
    struct relay_request *q = w->request;
    const struct relay_due d = {__atomic_load_n(&q->ask.node, __ATOMIC_RELAXED), w->h->unique};

    if (clock_mono_ns() < q->tell_ns)
        return;
    if (w->kind == REQUEST_FLUSHES && !w->aborted_ns &&
        relay_unsynced_has_writes(q->relay->unsynced, q->flush.handle))
        interrupt_log_file((pid_t)w->h->pid, q->flush.nodeid);
    w->aborted_ns = clock_mono_ns();
    q->tell_ns = clock_deadline(RELAY_LOOK_MS);
    if (d.node && q->told++ < TOLD_MAX)
        g_array_append_val(q->relay->due, d);
    else
        withdrawal_force(&w->withdrawal);
}

void relay_look(struct worker *w)
{
    const bool is_ending = fuse_session_exited(w->pool->session);

    if (w->answered && !is_ending)
        return;
    w->interrupted |= is_ending;
    const enum verdict verdict = worker_judge(w);
    if (verdict == VERDICT_ABORT)
        abort_request(w);
    else if (verdict == VERDICT_LEAVE)
        withdrawal_force(&w->withdrawal);
}

/* --- the progress of flushes --- */

/* The handle of its file; NULL if it is no flush, or has not taken long. The pool's lock is held. */
static const uint64_t *long_flush(const struct worker *w)
{
    const struct relay_request *q = w->request;

    return q && w->kind == REQUEST_FLUSHES && clock_mono_ns() - w->began_ns > PROGRESS_PERIOD_NS
               ? &q->flush.handle
               : NULL;
}

static void note_progress(struct workers *pool, uint64_t handle, uint64_t progress)
{
    pthread_mutex_lock(&pool->lock);
    for (const GList *l = pool->busy.head; l; l = l->next) {
        const uint64_t *own = long_flush(l->data);
        if (own && *own == handle)
            worker_note_progress(l->data, progress);
    }
    pthread_mutex_unlock(&pool->lock);
}

static void ask_for_progress(struct relay *r)
{
    struct enc handles CLEANUP(enc_finish) = {0};

    pthread_mutex_lock(&r->pool.lock);
    for (const GList *l = r->pool.busy.head; l; l = l->next) {
        const uint64_t *handle = long_flush(l->data);
        if (handle)
            enc_raw(&handles, handle, sizeof(*handle));
    }
    pthread_mutex_unlock(&r->pool.lock);
    if (handles.n == 0)
        return;
    struct relay_own q = {
        .opcode = GUEST_PROGRESS, .in = enc_view(&handles), .ms = PROGRESS_TIMEOUT_MS};
    const uint32_t node = relay_nodes_current(r->nodes);
    const bool told = node && relay_say(r->nodes, node, &q, NULL) == 0 && q.out.n == handles.n;
    for (size_t at = 0; told && at < handles.n; at += sizeof(uint64_t))
        note_progress(&r->pool, get_le64(handles.p + at), get_le64(q.out.p + at));
    enc_finish(&q.out);
}

/* --- after each look --- */

/* A silent node costs one time-out, not one for each request. */
static void send_interrupts(struct relay *r)
{
    uint32_t silent = 0;

    for (guint i = 0; i < r->due->len; i++) {
        const struct relay_due d = g_array_index(r->due, struct relay_due, i);
        if (d.node != silent && !relay_nodes_interrupt(r->nodes, d.node, d.unique))
            silent = d.node;
    }
    g_array_set_size(r->due, 0);
}

bool relay_tend(void *relay)
{
    struct relay *r = relay;

    if (fuse_session_exited(r->session))
        relay_cancel_stores(r);
    send_interrupts(r);
    relay_unsynced_expire(r->unsynced);
    pthread_mutex_lock(&r->lock);
    relay_send_forgets(r);
    pthread_mutex_unlock(&r->lock);
    relay_cache_return_unused(r->cache);
    if (clock_mono_ns() - r->asked_ns > PROGRESS_PERIOD_NS) {
        ask_for_progress(r);
        r->asked_ns = clock_mono_ns();
    }
    return relay_cache_expire(r->cache);
}
