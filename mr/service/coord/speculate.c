/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/speculate.h"

#include <stdlib.h>
#include "cluster/base/search.h"

#define LATE_NS    UINT64_C(1000000000) /* beyond twice the time of the others */
#define ONE_OF     10                   /* tasks of a phase has a backup at a time */
#define TRIES_LEFT 2                    /* for when the backup has failed, too */

struct attempt_record *speculative_attempt(struct task_record *t)
{
    struct attempt_record *first = task_running(t), *end = t->attempts + t->n_attempts;
    for (struct attempt_record *a = first ? first + 1 : end; a < end; a++)
        if (a->state == ATTEMPT_RUNNING)
            return a;
    return NULL;
}

/* The run time after which a task is late. UINT64_MAX if too few have ended, or some are
 * waiting. */
static uint64_t late_after(struct state_task *t, uint32_t n)
{
    uint64_t *took = g_new(uint64_t, n), late = UINT64_MAX;
    uint32_t done = 0, waiting = 0;
    for (uint32_t i = 0; i < n; i++) {
        const struct attempt_record *won = task_attempt(&t[i].rec, t[i].rec.winner);
        if (won)
            took[done++] = won->ended_ns - MIN(won->ended_ns, won->started_ns);
        waiting += task_waiting(&t[i].rec);
    }
    if (!waiting && done && 2 * done >= n) {
        qsort(took, done, sizeof *took, compare_u64);
        late = 2 * took[done / 2] + LATE_NS;
    }
    g_free(took);
    return late;
}

/* The worker with the most free slots where the task neither runs nor has failed; NULL: none. */
static struct assign_worker *choose(const struct task_record *t, struct assign_worker *w,
                                    unsigned n)
{
    struct assign_worker *best = NULL;
    for (unsigned i = 0; i < n; i++) {
        bool fresh = w[i].free && !w[i].bad;
        for (uint32_t k = 0; k < t->n_attempts; k++)
            fresh &= t->attempts[k].node != w[i].node || t->attempts[k].state == ATTEMPT_LOST;
        if (fresh && (!best || w[i].free > best->free))
            best = &w[i];
    }
    return best;
}

static bool begin(struct state_task *t, struct assign_worker *w, unsigned n, uint64_t now_ns)
{
    struct task_record *r = &t->rec;
    struct assign_worker *to = r->n_attempts < ATTEMPTS_KEPT ? choose(r, w, n) : NULL;
    if (!to)
        return false;
    struct attempt_record *a = &r->attempts[r->n_attempts++];
    *a = *task_running(r);
    a->number = ++r->started;
    a->node = to->node;
    a->incarnation = to->incarnation;
    a->started_ns = now_ns;
    t->changed = t->begun = true;
    to->free--;
    to->running++;
    return true;
}

void speculate_tasks(struct state_task *t, uint32_t n, unsigned tries, struct assign_worker *w,
                     unsigned n_workers, uint64_t now_ns)
{
    uint64_t late = late_after(t, n);
    uint32_t most = n / ONE_OF + 1, backups = 0;
    if (late == UINT64_MAX)
        return;
    assign_judge(t, n, w, n_workers);
    for (uint32_t i = 0; i < n; i++)
        backups += speculative_attempt(&t[i].rec) != NULL;
    for (uint32_t i = 0; i < n && backups < most; i++) {
        struct task_record *r = &t[i].rec;
        const struct attempt_record *a = task_running(r);
        if (a && !speculative_attempt(r) && now_ns - MIN(now_ns, a->started_ns) > late &&
            r->failures + TRIES_LEFT < tries && begin(&t[i], w, n_workers, now_ns))
            backups++;
    }
}

void speculate_end_losers(struct state_task *t, uint32_t n, uint64_t now_ns)
{
    for (uint32_t i = 0; i < n; i++) {
        struct attempt_record *a;
        while (t[i].rec.winner && (a = task_running(&t[i].rec))) {
            a->state = ATTEMPT_KILLED;
            a->ended_ns = now_ns;
            a->text = bytes_str("another attempt was faster");
            t[i].changed = true;
        }
    }
}
