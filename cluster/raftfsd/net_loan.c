/* SPDX-License-Identifier: Apache-2.0 */
/* The loop's side of link_thread.h: when a connection is lent, its frames meanwhile, and its return.
 * Loans begin and end only in net_uv_deliver, where no callback is using a connection's buffers. */
#include "cluster/base/clock.h"
#include "cluster/raftfsd/link_thread.h"

/* A connection is lent after BUSY_BYTES of large frames within BUSY_MS. It is recalled at the first
 * tick after QUIET_MS without any, if it has had QUIET_FRAMES small ones since: those are faster on the
 * loop. Otherwise it stays for IDLE_MS, because the stripes of a file use their links in turn. */
#define BUSY_BYTES   MIB(1)
#define BUSY_MS      1000
#define QUIET_MS     100
#define QUIET_FRAMES 64
#define IDLE_MS      1000

/* --- lending ---------------------------------------------------------------------------------- */

void net_loan_count_frame(struct uv_conn *c, size_t bytes)
{
    c->large.n_small_since = bytes < LARGE ? c->large.n_small_since + 1 : 0;
    if (bytes < LARGE || !c->tls)
        return;
    c->large.last_ms = clock_mono_ms();
    if (c->large.last_ms - c->large.since_ms > BUSY_MS) {
        c->large.since_ms = c->large.last_ms;
        c->large.bytes = 0;
    }
    c->large.bytes += bytes;
    if (c->large.bytes >= BUSY_BYTES && !c->loan && !c->watched) {
        c->wants_loan = true;
        stream_read_later(c);
    }
}

static unsigned count_loans(const struct net_uv *n, const struct link_thread *t)
{
    unsigned count = 0;
    for (const GList *at = n->loans.head; at; at = at->next)
        count += ((const struct net_loan *)at->data)->thread == t;
    return count;
}

/* The thread with the fewest loans, or NULL. Clients never share a thread with heartbeats. */
static struct link_thread *choose_thread(struct net_uv *n, bool for_node)
{
    struct link_thread **threads = for_node ? n->node_threads : n->client_threads, *best = NULL;
    unsigned fewest = UINT_MAX;
    for (unsigned i = 0; i < LINK_THREADS_MAX && fewest > 0; i++) {
        if (!threads[i])
            threads[i] = link_thread_create(n->notify);
        if (!threads[i])
            break;
        unsigned count = count_loans(n, threads[i]);
        if (count < fewest) {
            fewest = count;
            best = threads[i];
        }
    }
    return best;
}

bool net_loan_begin(struct uv_conn *c)
{
    ASSERT(c->stage == STAGE_OPEN && c->tls && !c->loan);
    c->wants_loan = false;
    c->large.bytes = 0;
    struct link_thread *t = choose_thread(c->net, c->carries_raft);
    if (!t)
        return false;
    uv_poll_stop(c->poll);
    c->events = 0;
    c->want_write = false;
    c->loan = g_new(struct net_loan, 1);
    *c->loan = (struct net_loan){
        .conn = c, .thread = t, .unsent = c->out.n, .lock = PTHREAD_MUTEX_INITIALIZER};
    g_queue_push_tail(&c->net->loans, c->loan);
    link_thread_add(t, c->loan);
    return true;
}

/* --- output ----------------------------------------------------------------------------------- */

void net_loan_send(struct net_loan *l, struct bytes frame)
{
    l->unsent += frame.n;
    queue_push(&l->staged, frame.p, frame.n);
    if (l->staged.n >= LARGE)
        net_loan_flush(l);
}

void net_loan_hand_over(struct net_loan *l, struct enc *frame)
{
    net_loan_flush(l);
    queue_finish(&l->staged);
    l->unsent += frame->n;
    l->staged = (struct queue){.p = frame->p, .n = frame->n, .cap = frame->cap};
    *frame = (struct enc){0};
    net_loan_flush(l);
}

void net_loan_flush(struct net_loan *l)
{
    if (l->staged.n == 0)
        return;
    pthread_mutex_lock(&l->lock);
    /* Small batches are joined, or a peer that does not read would cost a buffer for each. */
    struct queue *last = g_queue_peek_tail(&l->outbox);
    if (last && last->n < LARGE && l->staged.n < LARGE) {
        queue_push(last, l->staged.p, l->staged.n);
        l->staged.n = 0;
    } else {
        g_queue_push_tail(&l->outbox, g_memdup2(&l->staged, sizeof(l->staged)));
        l->staged = (struct queue){0};
    }
    pthread_mutex_unlock(&l->lock);
    link_thread_wake(l->thread);
}

/* --- the return ------------------------------------------------------------------------------- */

void net_loan_recall(struct net_loan *l)
{
    pthread_mutex_lock(&l->lock);
    l->recalled = true;
    pthread_mutex_unlock(&l->lock);
    link_thread_wake(l->thread);
}

void net_loans_recall_quiet(struct net_uv *n, uint64_t now_ms)
{
    for (GList *at = n->loans.head; at; at = at->next) {
        struct net_loan *l = at->data;
        uint64_t stay_ms = l->conn->large.n_small_since >= QUIET_FRAMES ? QUIET_MS : IDLE_MS;
        if (now_ms - l->conn->large.last_ms >= stay_ms && l->unsent < LARGE)
            net_loan_recall(l);
    }
}

static void received_destroy(void *arg)
{
    struct received *r = arg;
    buf_unref(r->memory);
    g_free(r);
}

static void take_output_back(struct uv_conn *c, struct queue *q)
{
    if (q->n > 0)
        queue_push(&c->out, q->p, q->n);
    queue_finish(q);
}

static void loan_end(struct uv_conn *c)
{
    g_autofree struct net_loan *l = TAKE(c->loan);
    g_queue_remove(&c->net->loans, l);
    g_queue_clear_full(&l->inbox, received_destroy);
    pthread_mutex_destroy(&l->lock);
    while (l->outbox.head) {
        g_autofree struct queue *q = g_queue_pop_head(&l->outbox);
        take_output_back(c, q);
    }
    take_output_back(c, &l->staged);
    if (c->stage == STAGE_DEAD) {
        if (l->owes_goodbye && !l->unverified)
            stream_goodbye(c);
        conn_detach(c);
        g_queue_unlink(&c->net->dying, &c->life_link);
        g_queue_push_tail_link(&c->net->dead, &c->life_link);
    } else if (l->error < 0) {
        stream_refused(c, l->error);
    } else {
        stream_read_later(c); /* no poll shows what OpenSSL already holds */
        stream_flush(c);
    }
}

/* --- input ------------------------------------------------------------------------------------ */

static struct received *next_frame(struct net_loan *l)
{
    pthread_mutex_lock(&l->lock);
    bool was_full = l->inbox_bytes >= INBOX_BYTES_MAX;
    struct received *r = g_queue_pop_head(&l->inbox);
    l->inbox_bytes -= r ? r->bytes : 0;
    pthread_mutex_unlock(&l->lock);
    if (was_full)
        link_thread_wake(l->thread);
    return r;
}

/* Returns whether the inbox was emptied. */
static bool deliver_frames(struct net_loan *l)
{
    struct uv_conn *c = l->conn;
    for (size_t done = 0; done < READ_BUDGET && c->stage == STAGE_OPEN && !l->unverified;) {
        struct received *r = next_frame(l);
        if (!r)
            return true;
        done += r->bytes;
        stream_deliver(c, &r->frame, r->memory);
        received_destroy(r);
    }
    return false;
}

static void loan_deliver(struct net_loan *l)
{
    struct uv_conn *c = l->conn;
    pthread_mutex_lock(&l->lock);
    bool returned = l->returned;
    pthread_mutex_unlock(&l->lock);
    if (!returned && (l->unverified || c->stage == STAGE_DEAD))
        return;
    if (l->unverified && tls_still_holds(c->tls, c->net->tls))
        l->unverified = false;
    else if (l->unverified)
        conn_die(c, -ERR_TLS);
    if (!deliver_frames(l) && c->stage == STAGE_OPEN)
        c->net->loans_have_more = true;
    else if (returned)
        loan_end(c);
}

void net_loans_deliver(struct net_uv *n)
{
    n->loans_have_more = false;
    for (GList *at = n->loans.head, *next; at; at = next) {
        next = at->next;
        loan_deliver(at->data);
    }
}

void net_loans_finish(struct net_uv *n)
{
    for (unsigned i = 0; i < LINK_THREADS_MAX; i++) {
        link_thread_destroy(n->node_threads[i]);
        link_thread_destroy(n->client_threads[i]);
    }
    net_loans_deliver(n);
    ASSERT(n->loans.length == 0);
}
