/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/bandwidth.h"

struct item {
    struct event *event;
    uint64_t bytes;
};

/* One direction of a link, while it is being shared out. */
struct port {
    uint64_t rate_left;
    unsigned flows_left;
};

struct bandwidth {
    struct {
        uint64_t rate;
        struct port out, in;
    } links[SIM_NODES + 1];
    GQueue moving; /* the flows that have items and are not halted */
    uint64_t advanced_at;
    const struct event *timer; /* earlier ones are void */
};

static uint64_t left_of_first(const struct flow *f)
{
    const struct item *first = f->items.head->data;
    return first->bytes * SEC(1) - f->progress;
}

static void advance(struct sim *s)
{
    struct bandwidth *b = s->bandwidth;
    for (const GList *l = b->moving.head; l; l = l->next) {
        struct flow *f = l->data;
        f->progress += MIN(f->rate * (s->now - b->advanced_at), left_of_first(f));
    }
    b->advanced_at = s->now;
}

/* --- shares ----------------------------------------------------------------------------------- */

static uint64_t fair_share(const struct bandwidth *b, const struct flow *f)
{
    const struct port *out = &b->links[f->from].out, *in = &b->links[f->to].in;
    return MIN(out->rate_left / out->flows_left, in->rate_left / in->flows_left);
}

/* Of the flows that have no rate yet; NULL: there is none. */
static struct flow *most_limited(const struct bandwidth *b)
{
    struct flow *found = NULL;
    for (const GList *l = b->moving.head; l; l = l->next) {
        struct flow *f = l->data;
        if (f->rate == 0 && (!found || fair_share(b, f) < fair_share(b, found)))
            found = f;
    }
    return found;
}

static void take_share(struct port *p, uint64_t rate)
{
    p->rate_left -= rate;
    p->flows_left--;
}

static void timer_run(struct sim *s, struct event *e);

/* What a flow cannot use, because its other link is fuller, is left to the other flows. */
static void share_out(struct sim *s)
{
    struct bandwidth *b = s->bandwidth;
    uint64_t next = UINT64_MAX;
    for (unsigned m = 0; m <= s->n; m++)
        b->links[m].out = b->links[m].in = (struct port){b->links[m].rate, 0};
    for (const GList *l = b->moving.head; l; l = l->next) {
        struct flow *f = l->data;
        f->rate = 0;
        b->links[f->from].out.flows_left++;
        b->links[f->to].in.flows_left++;
    }
    for (struct flow *f; (f = most_limited(b)) != NULL;) {
        f->rate = fair_share(b, f);
        take_share(&b->links[f->from].out, f->rate);
        take_share(&b->links[f->to].in, f->rate);
        next = MIN(next, (left_of_first(f) + f->rate - 1) / f->rate);
    }
    if (next == UINT64_MAX)
        return;
    struct event *timer = EVENT_NEW(struct event, timer_run);
    b->timer = timer;
    sim_post(s, timer, next);
}

/* Call it after each change of a flow. */
static void update(struct sim *s, struct flow *f)
{
    g_queue_remove(&s->bandwidth->moving, f);
    if (f->items.length > 0 && !f->is_halted)
        g_queue_push_tail(&s->bandwidth->moving, f);
    share_out(s);
}

static struct event *pop(struct flow *f)
{
    g_autofree struct item *first = g_queue_pop_head(&f->items);
    f->bytes -= first->bytes;
    f->progress = 0;
    return first->event;
}

static void timer_run(struct sim *s, struct event *e)
{
    if (e != s->bandwidth->timer)
        return;
    advance(s);
    for (const GList *l = s->bandwidth->moving.head; l; l = l->next) {
        struct flow *f = l->data;
        if (left_of_first(f) > 0)
            continue;
        struct event *item = pop(f);
        update(s, f);
        f->on_sent(item);
        return;
    }
}

/* --- the interface ---------------------------------------------------------------------------- */

void bandwidth_init(struct sim *s)
{
    s->bandwidth = g_new0(struct bandwidth, 1);
    for (unsigned m = 0; m <= SIM_NODES; m++)
        s->bandwidth->links[m].rate = s->profile.link_rate;
}

void bandwidth_finish(struct sim *s)
{
    ASSERT(s->bandwidth->moving.length == 0);
    g_free(s->bandwidth);
}

void bandwidth_set(struct sim *s, unsigned machine, uint64_t rate)
{
    ASSERT(s->profile.link_rate > 0 && rate > 0);
    advance(s);
    s->bandwidth->links[machine].rate = rate;
    share_out(s);
}

bool flow_is_limited(const struct sim *s, const struct flow *f)
{
    return s->profile.link_rate > 0 && f->from != f->to;
}

void flow_send(struct sim *s, struct flow *f, struct event *item, size_t bytes)
{
    if (!flow_is_limited(s, f)) {
        f->on_sent(item);
        return;
    }
    advance(s);
    g_queue_push_tail(&f->items, g_memdup2(&(struct item){item, bytes}, sizeof(struct item)));
    f->bytes += bytes;
    if (f->items.length == 1)
        update(s, f);
}

void flow_halt(struct sim *s, struct flow *f, bool is_halted)
{
    if (f->is_halted == is_halted || !flow_is_limited(s, f))
        return;
    advance(s);
    f->is_halted = is_halted;
    update(s, f);
}

void flow_clear(struct sim *s, struct flow *f)
{
    if (f->items.length == 0)
        return;
    advance(s);
    while (f->items.length > 0)
        event_free(pop(f));
    update(s, f);
}

uint64_t flow_unsent(struct sim *s, const struct flow *f)
{
    advance(s);
    return f->bytes - f->progress / SEC(1);
}
