/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/snapshot_queue.h"

#include "cluster/client/snapshots.h"
#include "mr/own_snapshot.h"

struct waiter {
    char *job;
    uint64_t epoch;
    uint32_t uid;
    bool admitted;
    uint64_t first; /* then: the lowest number that its snapshot can have */
    bool asked;     /* in this turn */
};

struct snapshot_queue {
    GArray *waiters; /* struct waiter: at most one for each job of a turn */
    bool judged;     /* nothing has changed since the last admission of this turn */
    struct snapshot_catalog catalog;
};

static void waiter_clear(void *waiter)
{
    g_free(((struct waiter *)waiter)->job);
}

struct snapshot_queue *snapshot_queue_create(void)
{
    struct snapshot_queue *q = g_new0(struct snapshot_queue, 1);
    q->waiters = g_array_new(FALSE, FALSE, sizeof(struct waiter));
    g_array_set_clear_func(q->waiters, waiter_clear);
    return q;
}

void snapshot_queue_destroy(struct snapshot_queue *q)
{
    g_array_unref(q->waiters);
    g_free(q);
}

static struct waiter *waiter_at(const struct snapshot_queue *q, guint i)
{
    return &g_array_index(q->waiters, struct waiter, i);
}

/* The length of the queue if the job is not in it. */
static guint position(const struct snapshot_queue *q, const struct coord_job *j)
{
    guint i = 0;
    while (i < q->waiters->len && (waiter_at(q, i)->epoch != j->rec.epoch ||
                                   !bytes_eq(bytes_str(waiter_at(q, i)->job), j->name)))
        i++;
    return i;
}

/* Enters the job's snapshot into our copy of the catalog, unless the job has taken it already. Long names of jobs
 * may give the same prefix, so a snapshot loses its number there once it is matched. */
static void reserve(struct snapshot_catalog *c, const struct waiter *w)
{
    g_autofree char *prefix = own_snapshot_prefix(bytes_str(w->job), w->epoch, w->uid);
    struct snapshot_info s = {.kind = SNAPSHOT_JOB};
    for (struct snapshot_info *x = c->all; x < c->all + c->n; x++) {
        if (x->number && x->number >= w->first && g_str_has_prefix(x->name, prefix)) {
            x->number = 0;
            return;
        }
    }
    g_snprintf(s.name, sizeof s.name, "%s%08x", prefix, 0U);
    if (c->n < SNAPSHOTS_MAX)
        c->all[c->n++] = s;
}

static int admit(struct coord *c)
{
    struct snapshot_queue *q = c->snapshot_queue;
    int rc = snapshots_list(c->state.client, c->state.patience_ms, &c->cancel, &q->catalog, NULL);
    if (rc < 0)
        return rc;
    for (guint i = 0; i < q->waiters->len; i++)
        if (waiter_at(q, i)->admitted)
            reserve(&q->catalog, waiter_at(q, i));
    for (guint i = 0; i < q->waiters->len; i++) {
        struct waiter *w = waiter_at(q, i);
        if (w->admitted || snapshot_share_waits(own_snapshot_share(&q->catalog, w->uid)))
            continue;
        w->admitted = true;
        w->first = q->catalog.next;
        reserve(&q->catalog, w);
    }
    q->judged = true;
    return 0;
}

int snapshot_queue_ask(struct coord *c, const struct coord_job *j)
{
    struct snapshot_queue *q = c->snapshot_queue;
    guint i = position(q, j);
    if (i == q->waiters->len) {
        struct waiter w = {g_strndup((const char *)j->name.p, j->name.n), j->rec.epoch, j->rec.uid};
        g_array_append_val(q->waiters, w);
        q->judged = false;
    }
    waiter_at(q, i)->asked = true;
    int rc = waiter_at(q, i)->admitted || q->judged ? 0 : admit(c);
    return rc < 0 ? rc : waiter_at(q, i)->admitted;
}

bool snapshot_queue_has(const struct coord *c, const struct coord_job *j)
{
    return position(c->snapshot_queue, j) < c->snapshot_queue->waiters->len;
}

void snapshot_queue_leave(struct coord *c, const struct coord_job *j, bool retry)
{
    struct snapshot_queue *q = c->snapshot_queue;
    guint i = position(q, j);
    if (i == q->waiters->len)
        return;
    if (retry)
        waiter_at(q, i)->admitted = false;
    else
        g_array_remove_index(q->waiters, i);
    q->judged = false;
}

void snapshot_queue_turn(struct coord *c)
{
    struct snapshot_queue *q = c->snapshot_queue;
    for (guint i = q->waiters->len; i-- > 0;) {
        if (waiter_at(q, i)->asked)
            waiter_at(q, i)->asked = false;
        else
            g_array_remove_index(q->waiters, i);
    }
    q->judged = false;
}
