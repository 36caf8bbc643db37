/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/near_node.h"

#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/msg.h"

#define PATIENCE_NS UINT64_C(500000000)
#define REST_NS     UINT64_C(3000000000)

struct near_node {
    struct near near;
    struct host *host;
    struct node *node;
    _Atomic uint64_t rests_until_ns;
};

/* A reader's question to the loop. The later one of the two frees it, for the reader may give up. */
struct asking {
    struct node *node;
    unsigned shard;
    struct enc txn;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    struct loan *loan;
    bool answered, given_up;
};

static struct asking *asking_create(struct node *node, const struct near_read *reads, unsigned n)
{
    struct asking *a = g_new0(struct asking, 1);
    struct kv_read gets[TXN_READS_MAX];

    ASSERT(n > 0 && n <= TXN_READS_MAX && reads[0].key.n >= 2);
    for (unsigned i = 0; i < n; i++)
        gets[i] = (struct kv_read){.op = KV_GET, .key = reads[i].key};
    enc_txn(&a->txn, &(struct msg_txn){.reads = gets, .n_reads = n});
    a->node = node;
    a->shard = get_be16(reads[0].key.p);
    pthread_mutex_init(&a->lock, NULL);
    pthread_cond_init(&a->changed, NULL);
    return a;
}

static void asking_destroy(struct asking *a)
{
    loan_end(a->loan);
    enc_finish(&a->txn);
    pthread_cond_destroy(&a->changed);
    pthread_mutex_destroy(&a->lock);
    g_free(a);
}

/* --- the loop's thread ------------------------------------------------------------------------ */

static void on_lent(void *arg, struct loan *loan)
{
    struct asking *a = arg;

    pthread_mutex_lock(&a->lock);
    bool given_up = a->given_up;
    a->loan = loan;
    a->answered = true;
    pthread_cond_signal(&a->changed);
    pthread_mutex_unlock(&a->lock);
    if (given_up)
        asking_destroy(a);
}

static void ask(void *arg)
{
    struct asking *a = arg;

    node_lend(a->node, a->shard, enc_view(&a->txn), on_lent, a);
}

/* --- a reader's thread ------------------------------------------------------------------------ */

/* False: given up, and `a` is the loop's. */
static bool await_answer(struct asking *a)
{
    const struct timespec until = clock_timespec(clock_mono_ns() + PATIENCE_NS);

    pthread_mutex_lock(&a->lock);
    while (!a->answered &&
           pthread_cond_clockwait(&a->changed, &a->lock, CLOCK_MONOTONIC, &until) == 0)
        ;
    bool answered = a->answered;
    a->given_up = !answered;
    pthread_mutex_unlock(&a->lock);
    return answered;
}

static bool read_near(struct near *near, struct near_read *reads, unsigned n)
{
    struct near_node *s = container_of(near, struct near_node, near);

    if (clock_mono_ns() < s->rests_until_ns)
        return false;
    struct asking *a = asking_create(s->node, reads, n);
    host_post(s->host, ask, a);
    if (!await_answer(a)) {
        s->rests_until_ns = clock_mono_ns() + REST_NS;
        return false;
    }
    bool done = a->loan != NULL;
    for (unsigned i = 0; done && i < n; i++)
        done = loan_read(a->loan, &reads[i]) == 0;
    asking_destroy(a);
    return done;
}

struct near *near_node_create(struct host *host, struct node *node)
{
    struct near_node *s = g_new(struct near_node, 1);

    *s = (struct near_node){.near = {read_near}, .host = host, .node = node};
    return &s->near;
}

void near_node_destroy(struct near *near)
{
    if (near)
        g_free(container_of(near, struct near_node, near));
}
