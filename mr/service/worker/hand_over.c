/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A slot goes from one map task to the next without the coordinator, which needs a turn and several
 * writes to give it out. The transaction that records the win of a task begins an attempt of another
 * one, so at any moment the records say that this slot has one task. After TURN_MS the slot is left
 * to the coordinator, for others may wait for it.
 *
 * The inbox says later than the records what runs here. So the worker is told that all tasks which
 * this slot has had are here, and the one that it is about to get, too.
 */
#include "mr/service/worker/attempt_impl.h"

#include "cluster/base/clock.h"
#include "cluster/base/search.h"
#include "mr/base/hash.h"

#define TURN_MS 500
#define LOOK_AT 16 /* tasks */

struct had {
    uint32_t task, number;
};

struct hand_over {
    uint64_t until_ns;    /* then the slot goes on no more */
    bool taken;           /* it has the next task already */
    bool missed;          /* the worker must look at its inbox once more */
    pthread_mutex_t lock; /* of what follows */
    GArray *had;          /* of struct had: all attempts of this slot, the newest last */
    bool offered;         /* the newest has not begun, and may turn out to be another slot's */
    bool asked;           /* and the worker has left it to us */
};

struct hand_over *hand_over_create(uint32_t task, uint32_t number)
{
    struct hand_over *h = g_new0(struct hand_over, 1);
    struct had first = {task, number};
    pthread_mutex_init(&h->lock, NULL);
    h->had = g_array_new(FALSE, FALSE, sizeof(struct had));
    g_array_append_val(h->had, first);
    h->until_ns = clock_mono_ns() + TURN_MS * UINT64_C(1000000);
    return h;
}

void hand_over_destroy(struct hand_over *h)
{
    g_array_unref(h->had);
    pthread_mutex_destroy(&h->lock);
    g_free(h);
}

bool hand_over_had(struct hand_over *h, uint32_t task, uint32_t number, bool stopped)
{
    bool found = false;
    pthread_mutex_lock(&h->lock);
    for (guint i = 0; i < h->had->len && !found; i++) {
        const struct had *x = &g_array_index(h->had, struct had, i);
        bool to_come = h->offered && i == h->had->len - 1;
        found = x->task == task && x->number == number && !(to_come && stopped);
        h->asked |= found && to_come;
    }
    pthread_mutex_unlock(&h->lock);
    return found;
}

/* --- finding a task --------------------------------------------------------------------------- */

static bool is_near(const struct task_record *t, uint32_t node)
{
    return t->n_near == 0 || ids_have(t->near, t->n_near, node);
}

/* The coordinator gives out the first tasks that wait. A slot keeps out of its way: it goes to a
 * place of its own first. It never goes back: whoever reads all records, one after another, then
 * meets at least one that runs here. */
static bool find_task(struct attempt *a, struct state_task *ret)
{
    uint32_t from = a->task + 1;
    struct state_task *t;
    size_t n;
    if (from >= a->rec.maps)
        return false;
    if (a->over->had->len == 1)
        from += (uint32_t)(hash_mix(a->s->incarnation ^ MR_HASH_A, from ^ MR_HASH_B) %
                           (a->rec.maps - from));
    if (state_some_tasks(&a->state, &a->arena, attempt_job(a), a->epoch, TASK_MAP, from, LOOK_AT,
                         &t, &n) < 0)
        return false;
    for (size_t i = 0; i < n; i++) {
        if (t[i].rec.started || !is_near(&t[i].rec, a->s->o.node))
            continue;
        *ret = t[i];
        return true;
    }
    return false;
}

/* --- the change ------------------------------------------------------------------------------- */

bool hand_over_offer(struct attempt *a, struct state_task *ret)
{
    struct hand_over *h = a->over;
    struct had next;
    if (a->kind != TASK_MAP || a->end.state != ATTEMPT_WON || a->spec->in_order ||
        clock_mono_ns() > h->until_ns || !find_task(a, ret) ||
        task_assign(&ret->rec, a->s->o.node, a->s->incarnation, a->end.now_ns, &next.number) < 0)
        return false;
    next.task = ret->rec.index;
    pthread_mutex_lock(&h->lock);
    g_array_append_val(h->had, next);
    h->offered = true;
    h->asked = false;
    pthread_mutex_unlock(&h->lock);
    return true;
}

static void drop_newest(struct hand_over *h)
{
    pthread_mutex_lock(&h->lock);
    h->offered = false;
    g_array_set_size(h->had, h->had->len - 1);
    pthread_mutex_unlock(&h->lock);
}

void hand_over_settle(struct attempt *a, bool taken)
{
    a->over->taken = taken;
    if (taken)
        return;
    drop_newest(a->over);
    a->over->missed |= a->over->asked; /* nobody sets it now */
}

int hand_over_remind(struct attempt *a)
{
    struct bytes v, key = key_inbox(&a->arena, a->s->o.node);
    uint64_t version;
    if (!a->over->missed)
        return 0;
    int rc = state_get(&a->state, &a->arena, key, &v, &version);
    if (rc == 0)
        rc = state_replace(&a->state, key, version, v);
    if (rc < 0 && rc != -ERR_FAILED) /* changed since: then the worker looks anyway */
        return rc;
    a->over->missed = false;
    return 0;
}

bool hand_over_take(struct attempt *a)
{
    struct hand_over *h = a->over;
    if (!h->taken)
        return false;
    h->taken = false;
    if (attempt_stopped(a)) {
        drop_newest(h);
        return false;
    }
    const struct had *next = &g_array_index(h->had, struct had, h->had->len - 1);
    pthread_mutex_lock(&a->lock);
    a->task = next->task;
    a->number = next->number;
    a->status[0] = '\0';
    pthread_mutex_unlock(&a->lock);
    pthread_mutex_lock(&h->lock);
    h->offered = false;
    pthread_mutex_unlock(&h->lock);
    return true;
}
