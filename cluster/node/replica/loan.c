/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/loan.h"

#include <pthread.h>
#include "cluster/kv/view.h"
#include "cluster/node/link/request.h"
#include "cluster/node/link/route.h"

struct loan {
    node_lend_fn *lent;
    void *arg;
    pthread_mutex_t lock;    /* for what follows, once the borrower has the loan */
    struct store *store;     /* NULL: it was not lent, or is recalled */
    struct store_view *view; /* of that */
    bool ended;              /* by the borrower; the later one of the two frees it */
};

static void loan_destroy(struct loan *l)
{
    pthread_mutex_destroy(&l->lock);
    g_free(l);
}

/* --- the borrower's thread -------------------------------------------------------------------- */

int loan_read(struct loan *l, struct near_read *read)
{
    pthread_mutex_lock(&l->lock);
    int err = l->store ? view_read(l->store, l->view, read) : -ERR_CLOSED;
    pthread_mutex_unlock(&l->lock);
    return err;
}

void loan_end(struct loan *l)
{
    if (!l)
        return;
    pthread_mutex_lock(&l->lock);
    bool recalled = !l->store;
    l->ended = true;
    pthread_mutex_unlock(&l->lock);
    if (recalled)
        loan_destroy(l);
}

/* --- the node's thread ------------------------------------------------------------------------ */

static void recall(struct loan *l)
{
    pthread_mutex_lock(&l->lock);
    l->store->ops->view_close(l->store, l->view);
    l->store = NULL;
    bool ended = l->ended;
    pthread_mutex_unlock(&l->lock);
    if (ended)
        loan_destroy(l);
}

/* One that is being read has not ended, and its disk may be slow. */
static bool has_ended(struct loan *l)
{
    if (pthread_mutex_trylock(&l->lock) != 0)
        return false;
    bool ended = l->ended;
    pthread_mutex_unlock(&l->lock);
    return ended;
}

void loans_house(struct group *g)
{
    for (GList *at = g->loans.head, *next; at; at = next) {
        next = at->next;
        if (has_ended(at->data)) {
            recall(at->data);
            g_queue_delete_link(&g->loans, at);
        }
    }
}

void loans_recall(struct group *g)
{
    struct loan *l;

    while ((l = g_queue_pop_head(&g->loans)) != NULL)
        recall(l);
}

/* However the request has ended. */
static void tell_borrower(void *own)
{
    struct loan *l = own;
    bool lent = l->store != NULL;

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
    loans_house(g);
    if (dec_txn(buf_bytes(r->body), &g->node->scratch, &t) == 0 && kv_may_read(g->kv, &t) == 0 &&
        kv_settle(g->kv) == 0) {
        l->store = g->store;
        l->view = g->store->ops->view_open(g->store);
        g_queue_push_tail(&g->loans, l);
    }
    request_destroy(r);
}

void node_lend(struct node *n, unsigned shard, struct bytes txn, node_lend_fn *lent, void *arg)
{
    struct group *g = n->removed ? NULL : route_shard_group(n, shard);

    if (!g) {
        lent(arg, NULL);
        return;
    }
    struct loan *l = g_new0(struct loan, 1);
    struct request *r = request_create(n, NULL, 0, MSG_txn, txn);
    *l = (struct loan){.lent = lent, .arg = arg, .lock = PTHREAD_MUTEX_INITIALIZER};
    r->anywhere = true;
    r->own = l;
    r->on_end = tell_borrower;
    group_read(g, r);
}
