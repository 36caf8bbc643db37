/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/txn/lock_queue.h"
#include "cluster/kv/delegations.h"
#include "cluster/kv/two_phase/locks.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/part.h"
#include "cluster/node/recall.h"
#include "cluster/node/replica/table.h"
#include "cluster/node/snapshot/reclaim.h"

/* So many wait in one group at once; beyond that they are BUSY. */
#define LOCK_WAITS_MAX 4096
/* So long waits a PREPARE that holds nothing elsewhere; then its coordinator sends it again. */
#define PREPARE_PATIENCE_MS 800
/* A holder may be silent for long. Those that wait for it leave most of the queue and of the node's
 * memory to others. */
#define DELEGATION_WAITS_MAX      (LOCK_WAITS_MAX / 2)
#define DELEGATION_WAIT_BYTES_MAX (REQUEST_BYTES_MAX / 4)

enum lock_wait_kind {
    /* What happens when the lock is gone: */
    LOCK_WAIT_TXN,     /* it is proposed */
    LOCK_WAIT_READ,    /* it gets another read point */
    LOCK_WAIT_PREPARE, /* it is proposed, and stays in `proposed` until its entry is applied */
    LOCK_WAIT_ATTEMPT, /* its coordinator is told */
};

struct lock_wait {
    struct lock_queue *queue;
    enum lock_wait_kind kind;
    struct request *request; /* NULL for an attempt; no longer owned once it is proposed */
    struct buf *body;        /* what t points into */
    struct bytes command;    /* of a PREPARE; in body */
    struct arena arena;
    struct msg_txn t;
    struct txid id; /* of a PREPARE or an attempt; else zero */
    struct txid by; /* the transaction whose lock it met */
    uint64_t age, until;
    bool holds; /* locks elsewhere */
    bool waits; /* a PREPARE that may */
    bool due;   /* the lock is gone already: it is tried in the next round */
    bool delegated; /* it met a delegation, and `by` says nothing */
    lock_queue_go *go;
    void *ctx;
    struct parked *parked; /* while it is in `waiting` or `trying` */
    GQueue *in; /* the list that it is in */
    GList link;
};

struct aged {
    struct txid id;
    uint64_t age;
};

struct lock_queue {
    struct group *group;
    GQueue waiting;     /* by age, the oldest first */
    GQueue trying;      /* what lock_queue_propose took from `waiting`; empty outside of it */
    GQueue proposed;    /* PREPAREs in the log that are not applied yet, by index */
    struct locks locks; /* of `proposed`; the owner is the struct lock_wait */
    GHashTable *ages;   /* struct aged, owned: of PREPAREs that are proposed or prepared */
    GHashTable *freed;  /* struct txid, owned: their locks went since lock_queue_propose */
    bool marked;        /* lock_queue_propose has something to try */
    bool all;           /* it must try all that wait */
    bool held;
    uint64_t delegation_changes; /* of kv_delegations, as last seen */
};

static guint txid_hash(gconstpointer p)
{
    const struct txid *id = p;
    return (guint)((id->n * 0x9e3779b1u) ^ (id->term * 31) ^ ((uint64_t)id->gid << 16));
}

static gboolean txid_equal(gconstpointer a, gconstpointer b)
{
    return txid_order(a, b) == 0;
}

static void lock_queue_create(struct group *g)
{
    struct lock_queue *q = g_new0(struct lock_queue, 1);
    q->group = g;
    g_queue_init(&q->waiting);
    g_queue_init(&q->trying);
    g_queue_init(&q->proposed);
    locks_init(&q->locks);
    /* The key is the head of a struct aged. */
    q->ages = g_hash_table_new_full(txid_hash, txid_equal, g_free, NULL);
    q->freed = g_hash_table_new_full(txid_hash, txid_equal, g_free, NULL);
    g->stages->lock_queue = q;
}

/* --- the lists -------------------------------------------------------------------------------- */

/* The new entry refers to the body; the caller keeps its own reference. */
static struct lock_wait *lock_wait_new(struct lock_queue *q, enum lock_wait_kind kind,
                                       struct buf *body, struct request *r)
{
    struct lock_wait *h = g_new0(struct lock_wait, 1);
    h->queue = q;
    h->kind = kind;
    h->body = buf_ref(body);
    h->request = r;
    h->link.data = h;
    return h;
}

static void take_out(struct lock_wait *h)
{
    if (h->in)
        g_queue_unlink(h->in, &h->link);
    h->in = NULL;
}

static void put_by_age(struct lock_wait *h)
{
    GQueue *list = &h->queue->waiting;
    GList *l = list->tail;
    while (l && ((const struct lock_wait *)l->data)->age > h->age)
        l = l->prev;
    if (l)
        g_queue_insert_after_link(list, l, &h->link);
    else
        g_queue_push_head_link(list, &h->link);
    h->in = list;
}

static void unpark(struct lock_wait *h)
{
    if (h->parked)
        (void)stage_unpark(TAKE(h->parked));
}

/* Leaves the request to the caller. */
static void lock_wait_free(struct lock_wait *h)
{
    unpark(h);
    take_out(h);
    buf_unref(h->body);
    arena_finish(&h->arena);
    g_free(h);
}

static void on_cancel(void *record)
{
    struct lock_wait *h = record;
    h->parked = NULL;
    lock_wait_free(h);
}

static void park(struct lock_wait *h)
{
    const struct write_request w = {.kind = h->kind == LOCK_WAIT_READ ? WRITE_NONE : WRITE_TXN,
                                    .request = h->request};
    h->parked = stage_park(h->queue->group, &w, STAGE_LOCK);
    ASSERT(h->parked); /* the request has its body already */
    h->parked->on_cancel = on_cancel;
    h->parked->record = h;
}

/* Forgets the PREPAREs that are in the log and not applied, and all ages. */
static void forget_proposed(struct lock_queue *q)
{
    while (q->proposed.head) {
        struct lock_wait *h = q->proposed.head->data;
        locks_release(&q->locks, &h->t, h);
        lock_wait_free(h);
    }
    g_hash_table_remove_all(q->ages);
}

static void lock_queue_destroy(struct group *g)
{
    struct lock_queue *q = g->stages->lock_queue;
    if (!q)
        return;
    stage_cancel_all(g, STAGE_LOCK, 0);
    forget_proposed(q);
    locks_finish(&q->locks);
    g_hash_table_destroy(q->ages);
    g_hash_table_destroy(q->freed);
    g_free(q);
}

size_t lock_queue_count(const struct lock_queue *q)
{
    return q->waiting.length;
}

/* --- locks that are in the way ---------------------------------------------------------------- */

static bool no_locks(const struct lock_queue *q)
{
    return kv_prepared(q->group->kv) == 0 && q->locks.n == 0;
}

/* Does t meet a lock of another transaction than `self`? A PREPARE may come twice, and then meets
 * its own locks; they do not count. */
static bool meets(const struct lock_queue *q, const struct msg_txn *t, const struct txid *self,
                  struct txid *ret_by)
{
    struct bytes key;
    if (no_locks(q))
        return false;
    if (kv_conflict(q->group->kv, t, ret_by, &key))
        return txid_order(ret_by, self) != 0;
    const struct lock_wait *owner = locks_conflict(&q->locks, t, &key);
    if (owner)
        *ret_by = owner->id;
    return owner && txid_order(ret_by, self) != 0;
}

/* A delegation or a lock is in its way; or a hold of the queue, which stops all that would begin. */
static bool is_stopped(struct lock_wait *h)
{
    const struct lock_queue *q = h->queue;
    bool begins = h->kind != LOCK_WAIT_READ && !(h->kind == LOCK_WAIT_ATTEMPT && h->holds);
    h->delegated = recall_for(q->group, &h->t);
    if (h->delegated || delegation_is_take(&h->t))
        h->until = MIN(h->until, q->group->node->now + TICKS(DELEGATION_PATIENCE_MS));
    return h->delegated || (q->held && begins) || meets(q, &h->t, &h->id, &h->by);
}

static bool may_wait(const struct lock_wait *h)
{
    const struct lock_queue *q = h->queue;
    if (h->delegated) /* the holder's batch may need the locks that this one holds */
        return !h->holds && lock_queue_count(q) < DELEGATION_WAITS_MAX &&
               q->group->node->request_bytes < DELEGATION_WAIT_BYTES_MAX;
    if (!h->holds)
        return true;
    const struct aged *by = g_hash_table_lookup(h->queue->ages, &h->by);
    if (!by)
        return false;
    return h->age != by->age ? h->age < by->age : txid_order(&h->id, &by->id) < 0;
}

static void remember_age(struct lock_queue *q, const struct lock_wait *h)
{
    struct aged *a = g_new(struct aged, 1);
    *a = (struct aged){h->id, h->age};
    g_hash_table_replace(q->ages, a, a);
}

/* --- in and out ------------------------------------------------------------------------------- */

/* As group_propose. */
static int propose(struct group *g, enum kv_command cmd, struct bytes body, struct request *r)
{
    if (!reclaim_mark_overtakes(g, r))
        return group_propose(g, cmd, body, r);
    request_fail(r, -ERR_BUSY, 0, NULL);
    return -ERR_BUSY;
}

static void propose_prepare(struct lock_wait *h)
{
    struct lock_queue *q = h->queue;
    if (propose(q->group, KV_CMD_PREPARE, h->command, h->request) < 0) {
        lock_wait_free(h); /* propose answered the request */
        return;
    }
    locks_take(&q->locks, &h->t, h);
    remember_age(q, h);
    h->in = &q->proposed;
    g_queue_push_tail_link(h->in, &h->link);
}

/* Nothing is in its way any more. It must be in no list. */
static void lock_wait_go_on(struct lock_wait *h)
{
    struct group *g = h->queue->group;
    struct request *r = h->request;
    lock_queue_go *go = h->go;
    void *ctx = h->ctx;
    unpark(h);
    switch (h->kind) {
    case LOCK_WAIT_PREPARE:
        propose_prepare(h);
        return;
    case LOCK_WAIT_TXN:
        if (!kv_serves(g->kv, &h->t)) /* its shard has left this group */
            request_fail(r, -ERR_WRONG_GROUP, 0, NULL);
        else if (r->change)
            (void)propose(g, KV_CMD_TXN, buf_bytes(h->body), r);
        else /* it was taken back: its change ended with its first entry */
            stages_continue(g, r, STAGE_INVALIDATION);
        lock_wait_free(h);
        return;
    case LOCK_WAIT_READ:
        lock_wait_free(h);
        group_read(g, r);
        return;
    case LOCK_WAIT_ATTEMPT:
        lock_wait_free(h);
        go(ctx, 0);
        return;
    }
}

static int refusal_of(const struct lock_wait *h)
{
    return h->delegated ? -ERR_DELEGATED : -ERR_BUSY;
}

static void lock_wait_refuse(struct lock_wait *h)
{
    struct request *r = h->request;
    lock_queue_go *go = h->go;
    void *ctx = h->ctx;
    int err = refusal_of(h);
    h->queue->group->node->counters.lock_refusals += !h->delegated;
    lock_wait_free(h);
    if (go)
        go(ctx, err);
    else
        request_fail(r, err, 0, NULL);
}

/* For an entry that is new here and has met a lock. False: it may not wait. */
static bool lock_wait_enter(struct lock_wait *h)
{
    struct lock_queue *q = h->queue;
    if (lock_queue_count(q) >= LOCK_WAITS_MAX || !may_wait(h))
        return false;
    q->group->node->counters.lock_waits += !h->delegated;
    park(h);
    put_by_age(h);
    return true;
}

static void lock_wait_try(struct lock_wait *h)
{
    struct lock_queue *q = h->queue;
    bool refused = q->held && h->kind == LOCK_WAIT_PREPARE;
    h->due = false;
    if (!refused && (!kv_serves(q->group->kv, &h->t) || !is_stopped(h)))
        lock_wait_go_on(h);
    else if (!refused && may_wait(h))
        put_by_age(h);
    else
        lock_wait_refuse(h);
}

/* --- transactions and reads ------------------------------------------------------------------- */

static uint64_t age_now(const struct lock_queue *q)
{
    const struct node *n = q->group->node;
    return clocks_now(n);
}

/* An entry for a client's request. Its patience began when it first met a lock. */
static struct lock_wait *lock_wait_of(struct lock_queue *q, enum lock_wait_kind kind,
                                      struct request *r)
{
    struct lock_wait *h = lock_wait_new(q, kind, r->body, r);
    if (r->lock_until == 0)
        r->lock_until = q->group->node->now + TICKS(LOCK_PATIENCE_MS);
    h->until = r->lock_until;
    h->age = age_now(q);
    return h;
}

/* Decodes the body into h->t. It cannot fail, for the same bytes were decoded before. */
static void lock_wait_decode(struct lock_wait *h)
{
    int err = dec_txn(buf_bytes(h->body), &h->arena, &h->t);
    ASSERT(err == 0);
}

void lock_queue_txn(struct group *g, struct request *r, const struct msg_txn *t, struct bytes body)
{
    struct lock_queue *q = g->stages->lock_queue;
    const struct txid nobody = {0};
    struct txid by;
    if (!q->held && !meets(q, t, &nobody, &by) && !recall_for(q->group, t)) {
        (void)propose(g, KV_CMD_TXN, body, r);
        return;
    }
    if (!request_keep(r, body)) {
        request_fail(r, -ERR_BUSY, 0, NULL);
        return;
    }
    struct lock_wait *h = lock_wait_of(q, LOCK_WAIT_TXN, r);
    lock_wait_decode(h);
    (void)is_stopped(h); /* notes by what */
    if (!lock_wait_enter(h))
        lock_wait_refuse(h);
}

void lock_queue_read(struct lock_queue *q, struct request *r, const struct msg_txn *t)
{
    if (recall_refuses_read(q->group, r, t))
        return;
    struct lock_wait *h = lock_wait_of(q, LOCK_WAIT_READ, r);
    CLEANUP(enc_finish) struct enc e = {0};
    enc_txn(&e, t);
    buf_unref(h->body);
    h->body = buf_copy(enc_view(&e));
    lock_wait_decode(h);
    /* The lock may have gone since the read: then the request is tried in the next round. */
    h->due = !is_stopped(h);
    q->marked |= h->due;
    if (q->group->node->now >= h->until || !lock_wait_enter(h))
        lock_wait_refuse(h);
}

/* --- PREPARE ---------------------------------------------------------------------------------- */

static struct lock_wait *find_prepare(const struct lock_queue *q, const struct txid *id)
{
    for (GList *l = q->waiting.head; l; l = l->next) {
        struct lock_wait *h = l->data;
        if (h->kind == LOCK_WAIT_PREPARE && txid_order(&h->id, id) == 0)
            return h;
    }
    return NULL;
}

/* Decodes the PREPARE from h's own bytes: what serve_frame decoded lives for one frame only. */
static int decode_prepare(struct lock_wait *h)
{
    struct msg_group_command m;
    struct msg_prepare p;
    if (dec_group_command(buf_bytes(h->body), &h->arena, &m) < 0 ||
        dec_prepare(m.body, &h->arena, &p) < 0 || dec_txn(p.part, &h->arena, &h->t) < 0)
        return -ERR_INVALID;
    h->command = m.body;
    h->id = (struct txid){p.gid, p.term, p.n};
    h->age = m.age;
    unsigned wait = m.wait & ~(unsigned)PREPARE_OF_BATCH;
    h->holds = wait != PREPARE_WAITS;
    h->waits = wait != PREPARE_WAITS_NOT;
    unsigned ms = h->holds ? HOLDER_PATIENCE_MS : PREPARE_PATIENCE_MS;
    h->until = h->queue->group->node->now + TICKS(ms);
    return kv_check(h->queue->group->kv, &h->t);
}

void lock_queue_prepare(struct group *g, struct request *r)
{
    struct lock_queue *q = g->stages->lock_queue;
    struct lock_wait *h = lock_wait_new(q, LOCK_WAIT_PREPARE, r->body, r);
    int err = decode_prepare(h);
    if (err < 0) {
        request_fail(r, err, 0, NULL);
        lock_wait_free(h);
        return;
    }
    struct lock_wait *same = find_prepare(q, &h->id);
    if (same) { /* the coordinator sent it again: the new request gets the answer */
        unpark(same);
        request_destroy(same->request);
        same->request = r;
        park(same);
        lock_wait_free(h);
        return;
    }
    if (!is_stopped(h))
        propose_prepare(h);
    else if (q->held || !h->waits || !lock_wait_enter(h))
        lock_wait_refuse(h);
}

void lock_queue_outcome(struct lock_queue *q, struct bytes outcome)
{
    struct msg_outcome m;
    if (q->waiting.length == 0 || dec_outcome(outcome, &q->group->node->scratch, &m) < 0)
        return;
    const struct txid id = {m.gid, m.term, m.n};
    struct lock_wait *h = find_prepare(q, &id);
    if (h)
        stage_cancel(h->parked, -ERR_STALE);
}

/* --- attempts --------------------------------------------------------------------------------- */

int lock_queue_await(struct lock_queue *q, const struct msg_txn *t, const struct lock_claim *claim,
                     struct lock_wait **ret)
{
    uint64_t holder_until = q->group->node->now + TICKS(HOLDER_PATIENCE_MS);
    struct txid by;
    if ((!q->held || claim->holds) && !meets(q, t, &claim->id, &by) && !recall_for(q->group, t))
        return 0;
    CLEANUP(enc_finish) struct enc e = {0};
    enc_txn(&e, t);
    struct buf *body = buf_copy(enc_view(&e));
    struct lock_wait *h = lock_wait_new(q, LOCK_WAIT_ATTEMPT, body, NULL);
    buf_unref(body);
    lock_wait_decode(h);
    h->id = claim->id;
    h->age = claim->age;
    h->holds = claim->holds;
    h->until = claim->holds ? MIN(claim->until, holder_until) : claim->until;
    h->go = claim->go;
    h->ctx = claim->ctx;
    (void)is_stopped(h); /* notes by what */
    if (!lock_wait_enter(h)) {
        int err = refusal_of(h);
        lock_wait_free(h);
        return err;
    }
    *ret = h;
    return 1;
}

void lock_queue_leave(struct lock_wait *h)
{
    if (h)
        lock_wait_free(h);
}

/* --- a hold ----------------------------------------------------------------------------------- */

void lock_queue_hold(struct lock_queue *q, bool held)
{
    q->held = held;
    q->all = q->marked = lock_queue_count(q) > 0;
    group_touch(q->group);
}

bool lock_queue_quiet(const struct lock_queue *q)
{
    return kv_prepared(q->group->kv) == 0 && q->proposed.length == 0;
}

/* --- what the state machine tells ------------------------------------------------------------- */

static void lock_queue_released(struct group *g, const struct txid *id)
{
    struct lock_queue *q = g->stages->lock_queue;
    g_hash_table_remove(q->ages, id);
    if (lock_queue_count(q) == 0)
        return;
    g_hash_table_add(q->freed, g_memdup2(id, sizeof(*id)));
    q->marked = true;
}

static void lock_queue_shard_changed(struct group *g, unsigned shard)
{
    struct lock_queue *q = g->stages->lock_queue;
    q->all = q->marked = lock_queue_count(q) > 0;
}

static void lock_queue_applied(struct group *g)
{
    struct lock_queue *q = g->stages->lock_queue;
    uint64_t changes = kv_delegations(g->kv)->changes;
    if (q->delegation_changes == changes)
        return;
    q->delegation_changes = changes;
    for (GList *l = q->waiting.head; l; l = l->next) {
        struct lock_wait *h = l->data;
        h->due |= h->delegated;
        q->marked |= h->delegated;
    }
}

static bool has_status(unsigned type, struct bytes body, uint16_t *ret)
{
    struct dec d = dec_of(body);
    *ret = dec_u16(&d);
    return type == MSG_txn_reply && dec_ok(&d);
}

/* The oldest proposed PREPARE is applied. Either it is prepared, and the state machine has its
 * locks now; or it was refused, and its locks are gone. */
static void prepare_answered(struct lock_queue *q, unsigned type, struct bytes body)
{
    struct lock_wait *h = g_queue_peek_head(&q->proposed);
    uint16_t status;
    struct txid id = h->id;
    bool prepared = has_status(type, body, &status) &&
                    (status == 0 || status == ERR_FAILED || status == ERR_TOO_BIG);
    locks_release(&q->locks, &h->t, h);
    if (prepared)
        remember_age(q, h);
    lock_wait_free(h);
    if (!prepared)
        lock_queue_released(q->group, &id);
}

/* An entry was BUSY when it was applied: its request waits here after all. False: it cannot.
 * BUSY may also have a reason that waiting does not mend. So a request with no lock in sight is
 * tried again at most once: its lock may have come and gone within one apply. */
static bool take_back(struct lock_queue *q, struct request *r, struct bytes txn)
{
    struct node *n = q->group->node;
    bool waited = r->lock_until > 0;
    if (lock_queue_count(q) >= LOCK_WAITS_MAX || (waited && n->now >= r->lock_until))
        return false;
    if (!request_keep(r, txn))
        return false;
    struct lock_wait *h = lock_wait_of(q, LOCK_WAIT_TXN, r);
    lock_wait_decode(h);
    h->due = !is_stopped(h);
    if ((h->due && waited) || !lock_wait_enter(h)) {
        lock_wait_free(h);
        return false;
    }
    q->marked |= h->due;
    return true;
}

static bool lock_queue_answered(struct group *g, struct request *r,
                                const struct entry_result *result)
{
    struct bytes data = result->data;
    struct lock_queue *q = g->stages->lock_queue;
    const struct lock_wait *first = g_queue_peek_head(&q->proposed);
    uint16_t status;
    if (first && first->request == r) {
        prepare_answered(q, result->type, result->body);
        return false;
    }
    if (data.n == 0 || data.p[0] != KV_CMD_TXN ||
        !has_status(result->type, result->body, &status) || status != ERR_BUSY)
        return false;
    return take_back(q, r, bytes_of(data.p + 1, data.n - 1));
}

/* --- rounds and time -------------------------------------------------------------------------- */

static bool lock_queue_has_work(const struct group *g)
{
    return g->stages->lock_queue->marked;
}

static void lock_queue_propose(struct group *g)
{
    struct lock_queue *q = g->stages->lock_queue;
    if (!q->marked)
        return;
    for (GList *l = q->waiting.head, *next; l; l = next) {
        struct lock_wait *h = l->data;
        next = l->next;
        if (!h->due && !q->all && !g_hash_table_contains(q->freed, &h->by))
            continue;
        take_out(h);
        h->in = &q->trying;
        g_queue_push_tail_link(h->in, &h->link);
    }
    g_hash_table_remove_all(q->freed);
    q->marked = q->all = false;
    for (GList *l; (l = g_queue_pop_head_link(&q->trying));) {
        struct lock_wait *h = l->data;
        h->in = NULL;
        lock_wait_try(h);
    }
}

static void lock_queue_tick(struct group *g)
{
    struct lock_queue *q = g->stages->lock_queue;
    uint64_t now = g->node->now;
    for (GList *l = q->waiting.head, *next; l; l = next) {
        struct lock_wait *h = l->data;
        next = l->next;
        if (now < h->until)
            continue;
        if (delegation_is_take(&h->t) && !q->held) { /* it fails there, and that is its result */
            take_out(h);
            lock_wait_go_on(h);
        } else {
            lock_wait_refuse(h);
        }
    }
}

/* Fails all but the coordinator's attempts: the coordinator takes those out itself. */
static void lock_queue_fail(struct group *g, int err)
{
    struct lock_queue *q = g->stages->lock_queue;
    for (GList *l = q->waiting.head, *next; l; l = next) {
        struct lock_wait *h = l->data;
        next = l->next;
        if (h->request)
            stage_cancel(h->parked, err);
    }
    forget_proposed(q);
}

const struct replica_part lock_queue_part = {
    .create = lock_queue_create,
    .destroy = lock_queue_destroy,
    .tick = lock_queue_tick,
    .fail = lock_queue_fail,
    .has_work = lock_queue_has_work,
    .propose = lock_queue_propose,
    .applied = lock_queue_applied,
    .shard_changed = lock_queue_shard_changed,
    .released = lock_queue_released,
    .answered = lock_queue_answered,
};
