/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/write_queue.h"
#include "cluster/base/net/delay_window.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/node/flow/chain.h"
#include "cluster/node/flow/saturation.h"
#include "cluster/node/member/fitness.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/slow/slow_disk.h"

#define WINDOW_MOST (UNCOMMITTED_BYTES_MAX / 2)
/* Saving a small file takes several commits, each of which waits so long. */
#define DELAY_NS UINT64_C(50000000)
/* Syncs that vary are no queue, and a smaller window would not shorten them. So the target grows with them. */
#define DELAY_MAX_NS UINT64_C(500000000)

struct large_entry {
    raft_index index;
    uint64_t bytes, in_flight, arrived_ns, proposed_ns;
    bool is_alone; /* it found no queue on this node */
};

/* The parked writes are in fair-queueing order. The `value` of each is its virtual finish time: how many bytes each
 * busy session will have written by the end of that write. */
struct write_queue {
    uint64_t virtual_time; /* the virtual finish time of the last write that went on */
    GQueue entries;        /* struct large_entry that are not committed, by index */
    uint64_t in_flight;
    bool is_overtaken; /* since the last release, by an entry that need not wait */
    struct delay_window window;
};

static uint64_t now_ns(const struct node *n)
{
    return n->env.mono_ns(n->env.ctx);
}

static GQueue *waiting(const struct group *g)
{
    return &g->stages->parked[STAGE_WINDOW];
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
    q->is_overtaken |= !(r->released_by & 1U << STAGE_WINDOW) && waiting(g)->length > 0;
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
        q->window.target_ns = CLAMP(slow_disk_sync_delay_ns(g), DELAY_NS, DELAY_MAX_NS);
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

/* A write that was sent again removes its earlier copy, and keeps that one's place. */
static uint64_t take_finish_time(struct group *g, const struct write_request *w)
{
    uint64_t finish_time = g->stages->write_queue->virtual_time;
    for (GList *l = waiting(g)->head; l; l = l->next) {
        struct parked *p = l->data;
        if (p->session != w->txn.client)
            continue;
        finish_time = p->value;
        if (p->session != 0 && p->seq == w->txn.seq) {
            /* Under the same id, the client would take a refusal of the copy for the answer to the new request. */
            const bool same_id = p->request->token == w->conn->token && p->request->id == w->id;
            stage_cancel(p, same_id ? 0 : -ERR_BUSY);
            return finish_time;
        }
    }
    return finish_time + w->body.n;
}

static void sort_in(struct parked *p)
{
    GQueue *list = waiting(p->group);
    g_queue_unlink(list, &p->link);
    GList *before = list->tail;
    while (before && ((const struct parked *)before->data)->value > p->value)
        before = before->prev;
    g_queue_insert_after_link(list, before, &p->link);
}

int write_queue_admit(struct group *g, struct write_request *w)
{
    const struct write_queue *q = g->stages->write_queue;
    if (w->body.n < LARGE_WRITE_BYTES)
        return 0;
    chain_note_writer(g, w->txn.client, w->conn->machine);
    /* The batches of a delegation have an order, and a recall may wait for them. So they are never queued. */
    if (delegation_is_used(&w->txn))
        return fitness_holds_writes(g) ? -ERR_BUSY : 0;
    if (stage_has_released(g, STAGE_WINDOW) ||
        (waiting(g)->length == 0 && !is_held(g) && delay_window_is_open(&q->window, q->in_flight)))
        return 0;
    const uint64_t finish_time = take_finish_time(g, w);
    struct parked *p = stage_park(g, w, STAGE_WINDOW);
    if (!p)
        return STAGE_FULL;
    p->request->time = &g->node->times.write_queue;
    p->value = finish_time;
    sort_in(p);
    return STAGE_TAKEN;
}

/* Entries that need not wait could keep the window full, so each takes a waiting write along. During a hold
 * nothing is proposed, so all writes would leave the queue, and enter the log together afterwards. */
static bool may_release(const struct group *g)
{
    const struct write_queue *q = g->stages->write_queue;
    if (waiting(g)->length == 0)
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
        struct parked *p = g_queue_peek_head(waiting(g));
        q->virtual_time = p->value;
        q->is_overtaken = false;
        stage_resume(p);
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
    stage_cancel_all(g, STAGE_WINDOW, err);
    g_queue_clear_full(&q->entries, g_free);
    /* The first write goes alone, or the window's base would include a queue. */
    *q = (struct write_queue){.window = {.most = WINDOW_MOST, .target_ns = DELAY_NS}};
}

static void queue_create(struct group *g)
{
    g->stages->write_queue = g_new0(struct write_queue, 1);
    reset(g, 0);
}

static void queue_destroy(struct group *g)
{
    reset(g, 0);
    g_free(TAKE(g->stages->write_queue));
}

const struct replica_part write_queue_part = {
    .create = queue_create,
    .destroy = queue_destroy,
    .fail = reset,
    .has_work = may_release,
    .proposed = count_proposed,
    .applied = count_committed,
};
