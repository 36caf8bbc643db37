/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/loan.h"

#include <pthread.h>
#include "cluster/kv/view.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/route.h"
#include "cluster/node/replica/pace.h"

#define LOAN_TICKS (10000 / TICK_MS)

struct loan {
    node_lend_fn *lent;
    void *arg;
    uint64_t until;        /* tick */
    pthread_mutex_t lock;  /* for what follows, once the borrower has the loan */
    bool open;             /* it was lent, and is not recalled */
    struct view_walk walk; /* of a view that the loan owns */
    bool ended;            /* by the borrower; the later one of the two frees it */
};

static void loan_destroy(struct loan *l)
{
    pthread_mutex_destroy(&l->lock);
    g_free(l);
}

/* --- the borrower's thread -------------------------------------------------------------------- */

int loan_read(struct loan *l, struct local_read *read)
{
    pthread_mutex_lock(&l->lock);
    int err = l->open ? view_walk_read(&l->walk, read) : -ERR_CLOSED;
    pthread_mutex_unlock(&l->lock);
    return store_is_value_damage(err) ? -ERR_BUSY : err; /* a request can wait for the repair */
}

void loan_end(struct loan *l)
{
    if (!l)
        return;
    pthread_mutex_lock(&l->lock);
    bool recalled = !l->open;
    l->ended = true;
    pthread_mutex_unlock(&l->lock);
    if (recalled)
        loan_destroy(l);
}

/* --- the node's thread ------------------------------------------------------------------------ */

/* With l->lock held, which it gives up. */
static void recall(struct loan *l)
{
    bool ended = l->ended;

    view_walk_finish(&l->walk);
    l->walk.store->ops->view_close(l->walk.store, l->walk.view);
    l->open = false;
    pthread_mutex_unlock(&l->lock);
    if (ended)
        loan_destroy(l);
}

/* Passes over a loan that is being read, for its disk may be slow. */
void loans_house(struct group *g)
{
    for (GList *at = g->loans.head, *next; at; at = next) {
        struct loan *l = at->data;
        next = at->next;
        if (pthread_mutex_trylock(&l->lock) != 0)
            continue;
        if (l->ended || g->node->now >= l->until) {
            recall(l);
            g_queue_delete_link(&g->loans, at);
        } else {
            pthread_mutex_unlock(&l->lock);
        }
    }
}

void loans_recall(struct group *g)
{
    struct loan *l;

    while ((l = g_queue_pop_head(&g->loans)) != NULL) {
        pthread_mutex_lock(&l->lock);
        recall(l);
    }
}

/* Runs when the request ends, for whatever reason. The borrower gets NULL if no loan was opened. */
static void tell_borrower(void *own)
{
    struct loan *l = own;
    bool lent = l->open;

    l->lent(l->arg, lent ? l : NULL);
    if (!lent)
        loan_destroy(l);
}

void loan_serve(struct group *g, struct request *r, const struct raft_read *read)
{
    struct loan *l = r->own;
    struct msg_txn t;

    if (!group_read_holds(g, read, r))
        return;
    pace_count(g->node, PACE_READ);
    loans_house(g);
    if (dec_txn(buf_bytes(r->body), &g->node->scratch, &t) == 0 && kv_may_read(g->kv, &t) == 0 &&
        kv_settle(g->kv) == 0) {
        struct store_view *view = g->store->ops->view_open(g->store);
        view_walk_init(&l->walk, g->store, view, t.reads[0].key, t.reads[0].hi);
        l->until = g->node->now + LOAN_TICKS;
        l->open = true;
        g_queue_push_tail(&g->loans, l);
    }
    request_destroy(r);
}

void node_lend(struct node *n, struct bytes lo, struct bytes hi, node_lend_fn *lent, void *arg)
{
    struct group *g = n->removed ? NULL : route_shard_group(n, get_be16(lo.p));
    struct kv_read scan = {.op = KV_SCAN, .key = lo, .hi = hi};
    struct enc txn CLEANUP(enc_finish) = {0};

    if (!g) {
        lent(arg, NULL);
        return;
    }
    enc_txn(&txn, &(struct msg_txn){.reads = &scan, .n_reads = 1});
    struct loan *l = g_new0(struct loan, 1);
    struct request *r = request_create(n, NULL, 0, MSG_txn, enc_view(&txn));
    *l = (struct loan){.lent = lent, .arg = arg, .lock = PTHREAD_MUTEX_INITIALIZER};
    r->anywhere = group_offers_reads(g);
    r->own = l;
    r->on_end = tell_borrower;
    group_read(g, r);
}
