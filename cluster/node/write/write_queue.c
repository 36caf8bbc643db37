/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/write_queue.h"
#include "cluster/base/net/delay_window.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/node/flow/chain.h"
#include "cluster/node/flow/saturation.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/slow/slow_disk.h"

#define WINDOW_MOST (UNCOMMITTED_BYTES_MAX / 2)
/* Saving a small file takes several commits, each of which waits so long. */
#define DELAY_NS UINT64_C(50000000)
/* Syncs that vary are no queue, and a smaller window would not shorten them. So the target grows with their time. */
#define DELAY_SYNCS  4
#define DELAY_MAX_NS UINT64_C(500000000)

struct queued_write {
    struct request *request; /* without a body, which has a budget of its own here */
    struct buf *body;
    uint64_t session, seq;
    uint64_t turn; /* how many bytes each busy session will have written by the end of this one */
};

struct large_entry {
    raft_index index;
    uint64_t bytes, in_flight, arrived_ns, proposed_ns;
    bool is_alone; /* it found no queue on this node */
};

struct write_queue {
    GQueue waiting; /* struct queued_write, by turn */
    uint64_t turn;  /* of the last one that went on */
    GQueue entries; /* struct large_entry that are not committed, by index */
    uint64_t in_flight;
    bool is_overtaken; /* since the last release, by an entry that need not wait */
    struct delay_window window;
};

static uint64_t now_ns(const struct node *n)
{
    return n->env.mono_ns(n->env.ctx);
}

/* --- the window ------------------------------------------------------------------------------- */

static void count_proposed(struct group *g, struct request *r, raft_index index)
{
    struct write_queue *q = g->stages->write_queue;
    unsigned count;
    const uint64_t bytes = raft_entries(g->raft, index, index, UINT64_MAX, &count)->data->len;
    if (bytes < LARGE_WRITE_BYTES)
        return;
    q->in_flight += bytes;
    const struct large_entry e = {
        .index = index,
        .bytes = bytes,
        .in_flight = q->in_flight,
        .arrived_ns = r->began_ns,
        .proposed_ns = now_ns(g->node),
        .is_alone = q->in_flight == bytes && !saturation_delays(g),
    };
    q->is_overtaken |= !(r->released_by & 1U << STAGE_WINDOW) && q->waiting.length > 0;
    g_queue_push_tail(&q->entries, g_memdup2(&e, sizeof(e)));
}

/* An entry also has to be on this node's disk, which could else fall ever further behind. */
static void count_committed(struct group *g)
{
    struct write_queue *q = g->stages->write_queue;
    const struct large_entry *e;
    struct raft_status s;
    if (q->in_flight == 0)
        return;
    raft_get_status(g->raft, &s);
    while ((e = g_queue_peek_head(&q->entries)) != NULL && e->index <= MIN(s.commit, s.persisted)) {
        const uint64_t now = now_ns(g->node);
        q->window.target_ns = CLAMP(DELAY_SYNCS * slow_disk_sync_ns(g), DELAY_NS, DELAY_MAX_NS);
        delay_window_sample(&q->window, e->bytes, e->in_flight, e->proposed_ns, now);
        if (e->is_alone)
            delay_window_raise_floor(&q->window);
        saturation_count_write(g->node, now - e->arrived_ns);
        q->in_flight -= e->bytes;
        g_free(g_queue_pop_head(&q->entries));
    }
}

/* --- the queue -------------------------------------------------------------------------------- */

static bool is_held(const struct group *g)
{
    return g->hold || fitness_holds_writes(g);
}

/* Returns the write's request, which has its body again. */
static struct request *dequeue(struct group *g, GList *link)
{
    g_autofree struct queued_write *w = link->data;
    g_queue_delete_link(&g->stages->write_queue->waiting, link);
    g->node->queued_write_bytes -= w->body->len;
    g->node->request_bytes += w->body->len;
    w->request->body = w->body;
    return w->request;
}

static gint by_turn(gconstpointer queued, gconstpointer added, gpointer unused)
{
    const struct queued_write *a = queued, *b = added;
    return a->turn <= b->turn ? -1 : 1;
}

/* Under the same id, the client would take a refusal of the copy for the answer to the new request. */
static void drop_copy(struct request *copy, const struct conn *c, uint64_t id)
{
    if (copy->token == c->token && copy->id == id)
        request_destroy(copy);
    else
        request_fail(copy, -ERR_BUSY, 0, NULL);
}

/* A write that was sent again removes its earlier copy, and keeps that one's turn. */
static uint64_t take_turn(struct group *g, const struct conn *c, uint64_t id,
                          const struct msg_txn *t, size_t bytes)
{
    uint64_t turn = g->stages->write_queue->turn;
    for (GList *l = g->stages->write_queue->waiting.head; l; l = l->next) {
        const struct queued_write *w = l->data;
        if (w->session != t->client)
            continue;
        turn = w->turn;
        if (w->session != 0 && w->seq == t->seq) {
            drop_copy(dequeue(g, l), c, id);
            return turn;
        }
    }
    return turn + bytes;
}

int write_queue_admit(struct group *g, struct conn *c, uint64_t id, const struct msg_txn *t,
                      struct bytes body)
{
    struct node *n = g->node;
    struct write_queue *q = g->stages->write_queue;
    if (body.n < LARGE_WRITE_BYTES)
        return 0;
    chain_note_writer(g, t->client, c->machine);
    /* The batches of a delegation have an order, and a recall may wait for them. So they are never queued. */
    if (delegation_is_used(t))
        return fitness_holds_writes(g) ? -ERR_BUSY : 0;
    if (stage_has_released(g, STAGE_WINDOW) ||
        (q->waiting.length == 0 && !is_held(g) && delay_window_is_open(&q->window, q->in_flight)))
        return 0;
    struct queued_write w = {
        .session = t->client, .seq = t->seq, .turn = take_turn(g, c, id, t, body.n)};
    if (n->queued_write_bytes + body.n <= WRITE_QUEUE_BYTES_MAX)
        w.request = request_create(n, c, id, MSG_txn, BYTES_NONE);
    if (!w.request)
        return -ERR_BUSY;
    w.request->gid = g->gid;
    w.request->released_by |= 1U << STAGE_WINDOW;
    w.request->time = &n->times.write_queue;
    w.body = buf_copy(body);
    n->queued_write_bytes += body.n;
    n->counters.stages[STAGE_WINDOW].waits++;
    g_queue_insert_sorted(&q->waiting, g_memdup2(&w, sizeof(w)), by_turn, NULL);
    return WRITE_QUEUED;
}

/* Entries that need not wait could keep the window full, so each takes a waiting write along. During a hold
 * nothing is proposed, so all writes would leave the queue, and enter the log together afterwards. */
static bool may_release(const struct group *g)
{
    const struct write_queue *q = g->stages->write_queue;
    if (q->waiting.length == 0)
        return false;
    if (!group_is_leader(g)) /* its disk is full; they go on, to be refused */
        return true;
    return !is_held(g) && (q->is_overtaken || delay_window_is_open(&q->window, q->in_flight));
}

static void release(struct group *g)
{
    struct write_queue *q = g->stages->write_queue;
    count_committed(g);
    while (may_release(g)) {
        q->turn = ((const struct queued_write *)q->waiting.head->data)->turn;
        q->is_overtaken = false;
        request_serve(dequeue(g, q->waiting.head));
    }
}

void write_queues_release(struct node *n)
{
    if (n->queued_write_bytes > 0)
        table_each(n, release);
}

/* --- the part --------------------------------------------------------------------------------- */

static void reset(struct group *g, int err)
{
    struct write_queue *q = g->stages->write_queue;
    while (q->waiting.head)
        request_fail(dequeue(g, q->waiting.head), err, group_hint(g), NULL);
    g_queue_clear_full(&q->entries, g_free);
    /* The first write goes alone, or the window's base would include a queue. */
    *q = (struct write_queue){.window = {.most = WINDOW_MOST, .target_ns = DELAY_NS}};
}

static void drop_of_conn(struct group *g, uint64_t token)
{
    for (GList *l = g->stages->write_queue->waiting.head, *next; l; l = next) {
        next = l->next;
        if (((const struct queued_write *)l->data)->request->token == token)
            request_destroy(dequeue(g, l));
    }
}

static void queue_create(struct group *g)
{
    g->stages->write_queue = g_new0(struct write_queue, 1);
    reset(g, 0);
}

static void queue_destroy(struct group *g)
{
    while (g->stages->write_queue->waiting.head)
        request_destroy(dequeue(g, g->stages->write_queue->waiting.head));
    reset(g, 0);
    g_free(TAKE(g->stages->write_queue));
}

const struct replica_part write_queue_part = {
    .create = queue_create,
    .destroy = queue_destroy,
    .fail = reset,
    .conn_gone = drop_of_conn,
    .has_work = may_release,
    .proposed = count_proposed,
    .applied = count_committed,
};
