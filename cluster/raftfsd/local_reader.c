/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raftfsd/local_reader.h"

#include <pthread.h>
#include "cluster/base/arena.h"
#include "cluster/base/thread.h"

#define TIMEOUT_NS UINT64_C(500000000)
#define BACKOFF_NS UINT64_C(3000000000)

struct node_reader {
    struct local_reader reader;
    struct host *host;
    struct node *node;
    _Atomic uint64_t backoff_until_ns;
};

/* A request to the loop. The reader may time out, so the side that finishes last frees it. */
struct request {
    struct node *node;
    struct arena memory;
    struct bytes lo, hi;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    struct loan *loan;
    bool answered, given_up;
};

static struct request *request_create(struct node *node, struct bytes lo, struct bytes hi)
{
    struct request *a = g_new0(struct request, 1);

    ASSERT(lo.n >= 2);
    a->node = node;
    a->lo = arena_copy(&a->memory, lo);
    a->hi = arena_copy(&a->memory, hi);
    pthread_mutex_init(&a->lock, NULL);
    pthread_cond_init(&a->changed, NULL);
    return a;
}

static void request_destroy(struct request *a)
{
    loan_end(a->loan);
    arena_finish(&a->memory);
    pthread_cond_destroy(&a->changed);
    pthread_mutex_destroy(&a->lock);
    g_free(a);
}

/* --- the loop's thread ------------------------------------------------------------------------ */

static void on_lent(void *arg, struct loan *loan)
{
    struct request *a = arg;

    pthread_mutex_lock(&a->lock);
    bool given_up = a->given_up;
    a->loan = loan;
    a->answered = true;
    pthread_cond_signal(&a->changed);
    pthread_mutex_unlock(&a->lock);
    if (given_up)
        request_destroy(a);
}

static void ask(void *arg)
{
    struct request *a = arg;

    node_lend(a->node, a->lo, a->hi, on_lent, a);
}

/* --- a reader's thread ------------------------------------------------------------------------ */

/* False: timed out, and the loop now owns `a`. */
static bool await_answer(struct request *a)
{
    const uint64_t until_ns = clock_mono_ns() + TIMEOUT_NS;

    pthread_mutex_lock(&a->lock);
    while (!a->answered && cond_wait_until(&a->changed, &a->lock, until_ns))
        ;
    bool answered = a->answered;
    a->given_up = !answered;
    pthread_mutex_unlock(&a->lock);
    return answered;
}

static struct loan *borrow(struct local_reader *reader, struct bytes lo, struct bytes hi)
{
    struct node_reader *s = container_of(reader, struct node_reader, reader);

    if (clock_mono_ns() < s->backoff_until_ns)
        return NULL;
    struct request *a = request_create(s->node, lo, hi);
    host_post(s->host, ask, a);
    if (!await_answer(a)) {
        s->backoff_until_ns = clock_mono_ns() + BACKOFF_NS;
        return NULL;
    }
    struct loan *l = TAKE(a->loan);
    request_destroy(a);
    return l;
}

struct local_reader *local_reader_create(struct host *host, struct node *node)
{
    struct node_reader *s = g_new(struct node_reader, 1);

    *s = (struct node_reader){.reader = {borrow, loan_read, loan_end}, .host = host, .node = node};
    return &s->reader;
}

void local_reader_destroy(struct local_reader *reader)
{
    if (reader)
        g_free(container_of(reader, struct node_reader, reader));
}
