/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch.c - the thread that ends the requests of interrupted and exiting programs.
 *
 * Only this machine knows a program's signals, so it decides what to abort (base/interrupt.h). The node is asked to
 * do so, since only it knows whether the request was executed. If it does not reply, the program is released anyway.
 */
#include <malloc.h>
#include "cluster/base/thread.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/relay_impl.h"

#define LOOK_MS  250
#define IDLE_MS  1000
#define TOLD_MAX 4 /* so often the node is asked to end a request */

#define PROGRESS_PERIOD_NS  UINT64_C(4000000000)
#define PROGRESS_TIMEOUT_MS 1000

_Static_assert(RELAY_THREADS <= GUEST_PROGRESS_MAX, "one request covers all flushes");

/* --- aborting requests; the lock is held --- */

struct due {
    uint32_t node;
    uint64_t unique;
};

static void abort_request(struct worker *w, GArray *due)
{
    const struct due d = {__atomic_load_n(&w->ask.node, __ATOMIC_RELAXED), w->h->unique};

    if (clock_mono_ns() < w->tell_ns)
        return;
    if (w->kind == REQUEST_FLUSHES && !w->tell_ns &&
        relay_unsynced_has_writes(w->relay->unsynced, w->flush.handle))
        interrupt_log_file((pid_t)w->h->pid, w->flush.nodeid);
    w->tell_ns = clock_deadline(LOOK_MS);
    if (d.node && w->told++ < TOLD_MAX)
        g_array_append_val(due, d);
    else
        withdrawal_force(&w->withdrawal);
}

static void look_at(struct worker *w, GArray *due)
{
    const struct relay *r = w->relay;
    const uint64_t now = clock_mono_ns();
    const struct caller_wait wait = {
        .pid = (pid_t)w->h->pid,
        .kind = w->kind,
        .ns = now - w->began_ns,
        .stalled_ns = now - w->flush.advanced_ns,
        .unbounded = w->ask.waits,
        .interrupted = w->interrupted || r->ending,
        .unread = r->threads.length >= r->threads_max && r->readers == 0,
        .crowded = r->threads.length - r->readers - r->resting >= r->threads_max / 5 * 4,
        .unmounting = r->ending};
    const enum verdict verdict = interrupt_judge(&wait);

    if (verdict >= VERDICT_ABORT && !w->tell_ns && w->kind != REQUEST_READS && !w->ask.waits)
        barrier_note_abandoned(r->barrier, w->h->pid);
    if (verdict == VERDICT_WITHDRAW)
        withdrawal_try(&w->withdrawal);
    else if (verdict == VERDICT_ABORT)
        abort_request(w, due);
    else if (verdict == VERDICT_LEAVE)
        withdrawal_force(&w->withdrawal);
}

/* Adds what the nodes shall end. Returns the milliseconds until the next look. */
static unsigned look_at_all(struct relay *r, GArray *due)
{
    bool soon = r->ending;

    for (GList *l = r->threads.head; l; l = l->next) {
        struct worker *w = l->data;
        if (!w->busy || (w->answered && !r->ending))
            continue;
        soon |= w->interrupted;
        look_at(w, due);
    }
    return interrupt_sweep() ? LEAVING_MS : soon ? LOOK_MS : IDLE_MS;
}

/* --- the progress of flushes; the lock is held, but not while the node is asked --- */

static bool is_long_flush(const struct worker *w)
{
    return w->busy && w->kind == REQUEST_FLUSHES &&
           clock_mono_ns() - w->began_ns > PROGRESS_PERIOD_NS;
}

static void note_progress(struct relay *r, uint64_t handle, uint64_t progress)
{
    for (GList *l = r->threads.head; l; l = l->next) {
        struct worker *w = l->data;
        if (!is_long_flush(w) || w->flush.handle != handle || w->flush.progress == progress)
            continue;
        w->flush.progress = progress;
        w->flush.advanced_ns = clock_mono_ns();
    }
}

static void ask_for_progress(struct relay *r)
{
    struct enc handles CLEANUP(enc_finish) = {0};

    for (const GList *l = r->threads.head; l; l = l->next) {
        const struct worker *w = l->data;
        if (is_long_flush(w))
            enc_raw(&handles, &w->flush.handle, sizeof(uint64_t));
    }
    if (handles.n == 0)
        return;
    struct relay_own q = {
        .opcode = GUEST_PROGRESS, .in = enc_view(&handles), .ms = PROGRESS_TIMEOUT_MS};
    pthread_mutex_unlock(&r->lock);
    const uint32_t node = relay_nodes_current(r->nodes);
    const bool told = node && relay_say(r->nodes, node, &q, NULL) == 0 && q.out.n == handles.n;
    pthread_mutex_lock(&r->lock);
    for (size_t at = 0; told && at < handles.n; at += sizeof(uint64_t))
        note_progress(r, get_le64(handles.p + at), get_le64(q.out.p + at));
    enc_finish(&q.out);
}

/* --- the thread --- */

/* A silent node costs one time-out, not one for each request. */
static void send_interrupts(struct relay *r, const GArray *due)
{
    uint32_t silent = 0;

    for (guint i = 0; i < due->len; i++) {
        const struct due d = g_array_index(due, struct due, i);
        if (d.node != silent && !relay_nodes_interrupt(r->nodes, d.node, d.unique))
            silent = d.node;
    }
}

void *relay_watch_main(void *relay)
{
    struct relay *r = relay;
    uint64_t asked_ns = 0;

    pthread_mutex_lock(&r->lock);
    while (!r->ending || r->threads.length) {
        if (clock_mono_ns() - asked_ns > PROGRESS_PERIOD_NS) {
            ask_for_progress(r);
            asked_ns = clock_mono_ns();
        }
        g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct due));
        const unsigned pause_ms = look_at_all(r, due);
        const bool trim = heap_trim_is_due(&r->trim, r->threads.length, clock_mono_ns());
        pthread_mutex_unlock(&r->lock);
        if (relay_cache_expire(r->cache) || trim)
            (void)malloc_trim(0);
        send_interrupts(r, due);
        relay_unsynced_expire(r->unsynced);
        pthread_mutex_lock(&r->lock);
        relay_send_forgets(r);
        cond_wait_until(&r->changed, &r->lock, clock_deadline(pause_ms));
    }
    pthread_mutex_unlock(&r->lock);
    return NULL;
}
