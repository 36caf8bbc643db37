/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Scheduling, at the end of each turn: distributes the free slots among the running jobs
 * (fair_share.h), places their tasks (assign.h), and stores the task records.
 */
#include "mr/service/coord/coord_impl.h"
#include "mr/service/coord/fair_share.h"
#include "mr/service/coord/speculate.h"

#include "cluster/base/clock.h"

#define CALL_MS 500 /* for a worker that was called to answer */

/* --- free slots ------------------------------------------------------------------------------- */

/* The workers that may run tasks, with no free slots yet. */
static struct assign_worker *find_workers(struct coord *c, unsigned *ret_n)
{
    struct assign_worker *w = arena_array(&c->arena, c->workers->len, sizeof *w);
    const bool allowed = service_starts_tasks(c->s); /* a worker whose node lags may not know */
    unsigned n = 0;
    for (guint i = 0; allowed && i < c->workers->len; i++) {
        const struct coord_worker *from = c->workers->pdata[i];
        enum worker_life life = coord_worker_life(c, from);
        if (!from->slots) /* no task waits for a node that is drained */
            continue;
        w[n] = (struct assign_worker){
            .node = from->node,
            .incarnation = from->incarnation,
            .called = life == WORKER_UNKNOWN && coord_silent_ms(c, from) < CALL_MS,
        };
        for (guint k = 0; k < c->attempts->len; k++)
            w[n].running += g_array_index(c->attempts, struct coord_attempt, k).node == from->node;
        w[n].silent = life == WORKER_UNKNOWN && !w[n].called;
        n += life != WORKER_DEAD;
    }
    *ret_n = n;
    return w;
}

/* How many tasks may run on a node before it has no free slot of this kind. */
static uint32_t most_running(uint32_t slots, enum slot_kind kind)
{
    switch (kind) {
    case SLOT_FOR_ALL:
        return slots;
    case SLOT_FOR_NEW_JOBS:
        return 2 * slots;
    case SLOT_FOR_NEW_USERS:
        break;
    }
    return 2 * slots + (slots + 1) / 2;
}

/* Returns how many slots of this kind are free. */
static uint64_t open_slots(const struct coord *c, struct assign_worker *w, unsigned n,
                           enum slot_kind kind)
{
    uint64_t all = 0;
    for (unsigned i = 0; i < n; i++) {
        uint32_t most = most_running(coord_worker_of(c, w[i].node)->slots, kind);
        w[i].free = w[i].called || w[i].silent ? 0 : most - MIN(most, w[i].running);
        all += w[i].free;
    }
    return all;
}

/* --- claims ----------------------------------------------------------------------------------- */

static struct fair_share_job claim_of(struct coord *c, const struct coord_claim *x)
{
    char *name = arena_printf(&c->arena, "%.*s", (int)x->job.name.n, (const char *)x->job.name.p);
    struct fair_share_job s = {
        .uid = x->job.rec.uid,
        .priority = x->priority,
        .last = GPOINTER_TO_SIZE(g_hash_table_lookup(c->served, name)),
    };
    for (uint32_t i = 0; i < x->n; i++) {
        s.running += task_running(&x->tasks[i].rec) != NULL;
        s.running += speculative_attempt(&x->tasks[i].rec) != NULL;
        s.waiting += task_waiting(&x->tasks[i].rec);
    }
    return s;
}

/* Gives out the free slots of one kind. A job whose tasks wait for a worker that was called cannot use
 * its slots, and leaves them to the others. */
static void share_kind(struct coord *c, struct coord_claim *claims, struct fair_share_job *s,
                       guint n, struct assign_worker *w, unsigned n_workers, enum slot_kind kind)
{
    bool more = true;
    while (more) {
        fair_share_slots(s, n, kind, open_slots(c, w, n_workers, kind), &c->clock);
        more = false;
        for (guint i = 0; i < n; i++) {
            if (!s[i].given)
                continue;
            uint32_t got = assign_tasks(claims[i].tasks, claims[i].n, w, n_workers, s[i].given,
                                        clock_wall_ns());
            more = true;
            s[i].running -= s[i].given - got;
            if (got < s[i].given)
                s[i].waiting = 0;
        }
    }
}

/* --- the end of a turn ------------------------------------------------------------------------ */

static void note_begun(struct coord *c, const struct coord_job *j, const struct coord_claim *x)
{
    for (uint32_t i = 0; i < x->n; i++) {
        const struct task_record *t = &x->tasks[i].rec;
        if (x->tasks[i].begun)
            coord_note_attempt(c, j, t, &t->attempts[t->n_attempts - 1]);
    }
}

int coord_schedule(struct coord *c)
{
    struct coord_claim *claims = (struct coord_claim *)(void *)c->claims->data;
    guint n = c->claims->len;
    struct fair_share_job *s = arena_array(&c->arena, n, sizeof *s);
    unsigned n_workers;
    struct assign_worker *w = find_workers(c, &n_workers);
    int rc = 0;
    for (guint i = 0; i < n; i++)
        s[i] = claim_of(c, &claims[i]);
    for (enum slot_kind kind = SLOT_FOR_ALL; kind <= SLOT_FOR_NEW_USERS; kind++)
        share_kind(c, claims, s, n, w, n_workers, kind);
    for (guint i = 0; i < n; i++)
        if (claims[i].tries && open_slots(c, w, n_workers, SLOT_FOR_ALL))
            speculate_tasks(claims[i].tasks, claims[i].n, claims[i].tries, w, n_workers,
                            clock_wall_ns());
    g_hash_table_remove_all(c->served);
    for (guint i = 0; i < n && rc == 0; i++) {
        struct coord_job *j = &claims[i].job;
        g_hash_table_insert(c->served, g_strndup((const char *)j->name.p, j->name.n),
                            GSIZE_TO_POINTER(s[i].last));
        rc = coord_store_tasks(c, j);
        if (rc == 0)
            note_begun(c, j, &claims[i]);
        else /* -ERR_FAILED: whatever changed a record first rings for the next turn */
            rc = rc == -ERR_FAILED ? 0 : coord_waits(c, j->name, rc);
    }
    return rc;
}
