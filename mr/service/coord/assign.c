/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/assign.h"

#include <stdlib.h>
#include "cluster/base/search.h"
#include "mr/failing_nodes.h"
#include "mr/service/task_state.h"

#define BAD_AFTER 3 /* tasks that failed */

static bool is_near(const struct task_record *t, uint32_t node)
{
    return ids_have(t->near, t->n_near, node);
}

/* Has an attempt of the task failed there, or was it so slow that a later one has won? */
static bool failed_on(const struct task_record *t, uint32_t node)
{
    for (uint32_t i = 0; i < t->n_attempts; i++) {
        const struct attempt_record *a = &t->attempts[i];
        bool slow = a->state == ATTEMPT_KILLED && a->number < t->winner;
        if (a->node == node && (a->state == ATTEMPT_FAILED || slow))
            return true;
    }
    return false;
}

/* Deferring alone says nothing against a node, because the items may be bad. */
static bool has_failed_sound_items(const struct task_record *t, uint32_t node)
{
    char name[FAILING_NODE_COUNTER_MAX];
    return task_deferrals(t, node) &&
           counters_get(t->counters, t->n_counters, failing_node_counter(name, node), 0);
}

/* Have more of these tasks failed there than succeeded, and not just a few? */
static bool is_bad(const struct state_task *t, uint32_t n, uint32_t node)
{
    uint32_t failed = 0, won = 0;
    for (uint32_t i = 0; i < n; i++) {
        const struct task_record *r = &t[i].rec;
        failed += failed_on(r, node) || has_failed_sound_items(r, node);
        for (uint32_t k = 0; k < r->n_attempts; k++)
            won += r->attempts[k].state == ATTEMPT_WON && r->attempts[k].node == node;
    }
    return failed >= BAD_AFTER && failed > won;
}

/* Of the workers near the task's input, the one with the most free slots. */
static struct assign_worker *choose_near(const struct task_record *t, struct assign_worker *w,
                                         unsigned n)
{
    struct assign_worker *best = NULL;
    for (unsigned i = 0; i < n; i++)
        if (w[i].free && !w[i].bad && is_near(t, w[i].node) && !failed_on(t, w[i].node) &&
            (!best || w[i].free > best->free))
            best = &w[i];
    return best;
}

/* The worker with the most free slots. A bad one, or one where the task has failed, is taken only if
 * there are no others. NULL: the task waits for one that is busy, or for one near its input that was
 * called. */
static struct assign_worker *choose_any(const struct task_record *t, struct assign_worker *w,
                                        unsigned n)
{
    struct assign_worker *best = NULL, *last = NULL;
    bool others = false;
    for (unsigned i = 0; i < n; i++) {
        if (w[i].called && is_near(t, w[i].node))
            return NULL;
        bool good = !w[i].silent && !w[i].bad && !failed_on(t, w[i].node);
        struct assign_worker **slot = good ? &best : &last;
        if (w[i].free && (!*slot || w[i].free > (*slot)->free))
            *slot = &w[i];
        others |= good;
    }
    return others ? best : last;
}

/* For a task that has deferred items; the first is the best. */
enum prospect { UNTRIED, UNTRIED_BUT_FAILING, TRIED, HOPELESS };

static enum prospect prospect_of(const struct task_record *t, const struct assign_worker *w)
{
    bool deferred = false;
    for (const struct attempt_record *a = t->attempts; a < t->attempts + t->n_attempts; a++) {
        deferred |= a->state == ATTEMPT_DEFERRED;
        if (a->node == w->node && a->state == ATTEMPT_FAILED && (deferred || a->fatal))
            return HOPELESS;
    }
    if (task_deferrals(t, w->node))
        return TRIED;
    return w->bad || failed_on(t, w->node) ? UNTRIED_BUT_FAILING : UNTRIED;
}

/* NULL: it waits, because those with the best prospect are busy. */
static struct assign_worker *choose_for_deferred(const struct task_record *t, struct assign_worker *w,
                                                 unsigned n)
{
    struct assign_worker *best = w;
    for (unsigned i = 1; i < n; i++) {
        const enum prospect own = prospect_of(t, &w[i]), other = prospect_of(t, best);
        if (own < other || (own == other && w[i].free > best->free))
            best = &w[i];
    }
    return best->free ? best : NULL;
}

void assign_judge(const struct state_task *t, uint32_t n, struct assign_worker *w,
                  unsigned n_workers)
{
    for (unsigned i = 0; i < n_workers; i++)
        w[i].bad = is_bad(t, n, w[i].node);
}

uint32_t assign_tasks(struct state_task *t, uint32_t n, struct assign_worker *w, unsigned n_workers,
                      uint32_t most, uint64_t now_ns)
{
    uint32_t slots = 0, begun = 0;
    assign_judge(t, n, w, n_workers);
    for (unsigned i = 0; i < n_workers; i++)
        slots += w[i].free;
    slots = MIN(slots, most);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < n && slots; i++) {
            struct task_record *r = &t[i].rec;
            uint32_t number;
            if (!task_waiting(r))
                continue;
            struct assign_worker *to = task_deferrals(r, 0) ? choose_for_deferred(r, w, n_workers)
                                       : round              ? choose_any(r, w, n_workers)
                                                            : choose_near(r, w, n_workers);
            if (!to || task_assign(r, to->node, to->incarnation, now_ns, &number) < 0)
                continue;
            t[i].changed = t[i].begun = true;
            to->free--;
            to->running++;
            slots--;
            begun++;
        }
    }
    return begun;
}

static int most_first(const void *a, const void *b)
{
    const struct volume_holder *x = a, *y = b;
    return (x->bytes < y->bytes) - (x->bytes > y->bytes);
}

void assign_near(struct task_record *t, const struct volume_holders *h)
{
    struct volume_holders sorted = *h;
    qsort(sorted.at, sorted.n, sizeof sorted.at[0], most_first);
    t->n_near = 0;
    for (unsigned i = 0; i < sorted.n && t->n_near < NEAR_MAX; i++)
        if (sorted.at[i].bytes > t->input_bytes / 2)
            t->near[t->n_near++] = sorted.at[i].node;
}
