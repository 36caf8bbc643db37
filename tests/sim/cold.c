/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Stores whose caches are cold: a read that must not wait misses by chance, and the reader threads
 * take their time and end in any order. A read takes effect when it begins or when it ends, so
 * batches are written on both sides of it.
 */
#include "tests/sim/disk.h"

struct read_event {
    struct event event;
    struct store_job *job; /* NULL: it was forgotten */
    uint64_t number;
    bool worked;
    GQueue *among; /* its node's, while it has a job */
};

static struct store_job *take_job(struct read_event *e)
{
    if (e->job)
        g_queue_remove(e->among, e);
    return TAKE(e->job);
}

static void call_read_done(struct sim_node *sn, void *arg)
{
    struct read_event *e = arg;
    struct store_job *j = take_job(e);
    if (!j)
        return;
    if (!e->worked)
        j->work(j);
    j->done(j);
}

static void read_run(struct sim *s, struct event *e)
{
    trace_line(s, "n%u ends a cold read", e->node->id);
    host_enter(e->node, call_read_done, e);
}

static void read_drop(struct event *e)
{
    take_job((struct read_event *)e);
}

void cold_submit(struct sim_node *sn, struct store_job *j, bool urgent)
{
    struct sim *s = sn->sim;
    struct read_event *e = EVENT_NEW(struct read_event, read_run);
    s->counters.cold_applies += urgent;
    s->counters.cold_reads += !urgent;
    e->event.drop = read_drop;
    e->job = j;
    e->number = ++sn->cold.submitted;
    e->among = &sn->cold.reads;
    g_queue_push_tail(e->among, e);
    e->worked = rng_below(&sn->cold.rng, 2) == 0;
    if (e->worked)
        j->work(j);
    sim_post_node(sn, &e->event, sim_disk_read_latency(sn->disk));
}

uint64_t cold_oldest(struct sim_node *sn)
{
    const struct read_event *e = g_queue_peek_head(&sn->cold.reads);
    return e ? e->number : 0;
}

uint64_t cold_ended(struct sim_node *sn)
{
    return sn->cold.submitted - sn->cold.reads.length;
}

void cold_forget(struct sim_node *sn, struct store_job *j)
{
    for (GList *l = sn->cold.reads.head; l; l = l->next) {
        struct read_event *e = l->data;
        if (e->job == j) {
            sn->sim->counters.cold_forgotten++;
            take_job(e);
            return;
        }
    }
}

void cold_abandon(struct sim_node *sn)
{
    while (sn->cold.reads.head)
        take_job(sn->cold.reads.head->data);
}

static bool misses(void *arg)
{
    struct sim_node *sn = arg;
    return rng_below(&sn->cold.rng, sn->cold.miss_one_in) == 0;
}

void cold_miss_always(struct sim_node *sn)
{
    sn->cold.miss_one_in = 1;
    store_mem_disk_set_misses(sn->mem, misses, sn);
}

/* Each node's disk is different, so some followers apply more slowly than their leader. */
void cold_init(struct sim_node *sn)
{
    static const unsigned one_in[] = {1, 2, 5, 30};
    static const uint64_t times[] = {US(100), MS(1), MS(10)};
    uint64_t seed = sn->sim->options.seed;
    rng_seed(&sn->cold.rng, ~(seed * SIM_NODES + sn->id));
    sn->cold.miss_one_in = one_in[rng_below(&sn->cold.rng, ARRAY_LEN(one_in))];
    sn->cold.read_time = times[rng_below(&sn->cold.rng, ARRAY_LEN(times))];
    if (sn->sim->features & SIM_SEED_COLD) /* else only the first read of a page file misses */
        store_mem_disk_set_misses(sn->mem, misses, sn);
}
