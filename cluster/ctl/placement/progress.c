/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/progress.h"

#include <inttypes.h>
#include "cluster/ctl/placement/config_text.h"
#include "cluster/base/text/key_text.h"

#define COST_MIN KIB(64)
/* How fast to expect a move to go before anything has moved. Three nodes with two cores and one
 * disk together are that fast; separate machines are faster. */
#define BYTES_S 20e6
#define BAR     24

void progress_begin(struct progress *p, const struct msg_config_reply *now,
                    const struct msg_config_reply *next, const struct status_groups *g)
{
    *p = (struct progress){.what = "shard", .average = true, .num = next->num};
    for (uint32_t i = 0; i < now->n_owners && i < next->n_owners; i++) {
        if (now->owners[i].gid == next->owners[i].gid)
            continue;
        uint64_t bytes = status_shard_bytes(g, now->owners[i].gid);
        p->cost[i] = p->planned[i] = bytes + COST_MIN;
        p->total += p->cost[i];
        p->bytes += bytes;
        p->moving++;
    }
}

static const struct shard_take *take_of(const struct status_groups *g, unsigned shard)
{
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_status *s = g_array_index(g->all, struct group_view, i).status;
        for (uint32_t k = 0; k < s->n_takes; k++)
            if (s->takes[k].shard == shard)
                return &s->takes[k];
    }
    return NULL;
}

/* A shard that is larger than most counts for more as soon as its size is known. */
static void weigh(struct progress *p, const struct shard_take *t)
{
    uint64_t was = p->cost[t->shard];
    p->cost[t->shard] = MAX(p->planned[t->shard], t->expected + COST_MIN);
    p->total += p->cost[t->shard] - was;
    p->bytes += p->cost[t->shard] - was;
}

/* How much of the cost of a shard on its way is done; 0 before its size is known. */
static uint64_t pay(struct progress *p, const struct shard_take *t)
{
    if (t->expected > 0)
        weigh(p, t);
    if (t->phase != TAKE_COPIES)
        return p->cost[t->shard];
    double part = (double)MIN(t->bytes, t->expected) / (double)MAX(t->expected, 1);
    return (uint64_t)((double)p->cost[t->shard] * part);
}

/* A number that changes whenever anything gets on. It counts log entries, too: `done` stands still
 * while the old owner deletes its copy, entry by entry. */
uint64_t progress_pulse(const struct status_groups *g)
{
    uint64_t sum = 0;
    for (guint i = 0; i < g->all->len; i++) {
        const struct group_status *s = g_array_index(g->all, struct group_view, i).status;
        for (uint32_t k = 0; k < s->n_takes; k++) {
            const struct shard_take *t = &s->takes[k];
            const struct group_view *from = status_group(g, t->from);
            sum += t->bytes + t->phase;
            if (t->phase == TAKE_DELETES_OLD && from)
                sum += from->status->applied;
        }
    }
    return sum;
}

void progress_see(struct progress *p, const struct msg_config_reply *latest,
                  const struct status_groups *g)
{
    uint64_t left = 0;
    unsigned n = 0;
    /* If there is a later configuration already, all shards have arrived. */
    for (uint32_t i = 0; i < latest->n_pending && latest->num == p->num; i++) {
        unsigned shard = latest->pending[i].shard;
        const struct shard_take *t = take_of(g, shard);
        uint64_t paid = t ? pay(p, t) : 0;
        left += p->cost[shard] - paid;
        n++;
    }
    p->arrived = p->moving - MIN(n, p->moving);
    p->pulse = progress_pulse(g) + n;
    /* Estimates do not go back, unless there is more to do than was known. */
    p->done = MIN(MAX(p->done, p->total - MIN(left, p->total)), p->total);
}

void progress_begin_replicas(struct progress *p)
{
    *p = (struct progress){.what = "replica"};
}

void progress_add(struct progress *p, uint64_t bytes)
{
    p->total += bytes + COST_MIN;
    p->bytes += bytes;
    p->moving++;
}

void progress_see_replicas(struct progress *p, unsigned arrived, uint64_t bytes, uint64_t received)
{
    uint64_t paid = bytes + arrived * COST_MIN, left = (p->moving - arrived) * COST_MIN;
    p->arrived = arrived;
    p->pulse = received + arrived;
    p->done = MAX(p->done, MIN(MAX(paid, received), p->total - left));
}

void progress_plan_text(const struct progress *p, GString *out)
{
    char size[SIZE_TEXT];
    g_string_append_printf(out, "%u %s%s, ", p->moving, p->what, plural(p->moving));
    g_string_append_printf(out, p->average ? "%s if of average size" : "about %s",
                           size_text(p->bytes, size));
    g_string_append_printf(out, ": some %.0f s", (double)p->total / BYTES_S + 1);
}

void progress_text(const struct progress *p, uint64_t elapsed_ns, GString *out)
{
    uint64_t percent = MIN(p->done * 100 / MAX(p->total, 1u), p->arrived < p->moving ? 99 : 100);
    g_string_append_printf(out, "%u of %u %s%s moved, %" PRIu64 " %%", p->arrived, p->moving,
                           p->what, p->moving == 1 ? " has" : "s have", percent);
    if (p->done == 0 || p->done == p->total)
        return;
    double left = (double)elapsed_ns / 1e9 / (double)p->done * (double)(p->total - p->done);
    g_string_append_printf(out, ", about %.0f s left", MAX(left, 1.0));
}

void progress_bar(const struct progress *p, GString *out)
{
    uint64_t filled = p->done * BAR / MAX(p->total, 1u);
    g_string_append_c(out, '[');
    for (unsigned i = 0; i < BAR; i++)
        g_string_append_c(out, i < filled ? '#' : '.');
    g_string_append_c(out, ']');
}
