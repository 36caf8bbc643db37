/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/bandwidth.h"

#define SEGMENT_BYTES    UINT64_C(1448)
#define TIMEOUT          MS(200) /* Linux's least; it doubles with each further loss */
#define DOUBLINGS_MAX    4U
#define FAST_RETRANSMITS 2 /* of one segment; then the window is empty */

struct item {
    struct event *event;
    uint64_t bytes;
};

/* Bytes that have left at an even rate. */
struct burst {
    uint64_t began, ended, bytes, delay;
};

struct retry_event {
    struct event event;
    struct flow *flow;
};

/* One direction of a link, while it is being shared out. */
struct port {
    uint64_t rate_left;
    unsigned flows_left;
};

struct bandwidth {
    struct {
        struct lane out_lane, in_lane;
        struct port out, in;
        struct net_traffic traffic;
    } links[SIM_NODES + 1];
    GQueue moving; /* the flows that have items, and wait for nothing */
    struct rng rng;
    uint64_t advanced_at;
    const struct event *timer; /* earlier ones are void */
};

/* --- progress --------------------------------------------------------------------------------- */

static uint64_t bytes_of_first(const struct flow *f)
{
    const struct item *first = f->items.head->data;
    return first->bytes;
}

static uint64_t left_of_first(const struct flow *f)
{
    return f->stops_at * SEC(1) - f->progress;
}

static uint64_t bytes_out(const struct flow *f)
{
    return f->done_bytes + f->progress / SEC(1);
}

static uint32_t segments_of(uint64_t bytes)
{
    return (uint32_t)((bytes + SEGMENT_BYTES - 1) / SEGMENT_BYTES);
}

static void count_done(struct flow *f, uint64_t bytes)
{
    f->done_bytes += bytes;
    f->done_segments += segments_of(bytes);
}

static void add_burst(struct flow *f, const struct burst *latest)
{
    const struct burst *old;
    while ((old = g_queue_peek_head(&f->bursts)) && old->ended + 2 * old->delay <= latest->ended)
        g_free(g_queue_pop_head(&f->bursts));
    g_queue_push_tail(&f->bursts, g_memdup2(latest, sizeof(*latest)));
}

/* The bytes that have arrived (one way), or whose acknowledgement has (two). */
static uint64_t bytes_across(const struct sim *s, const struct flow *f, unsigned ways)
{
    uint64_t bytes = bytes_out(f);
    for (const GList *l = f->bursts.head; l; l = l->next) {
        const struct burst *b = l->data;
        const uint64_t due = b->ended + ways * b->delay, took = b->ended - b->began;
        if (due > s->now)
            bytes -= b->bytes * MIN(due - s->now, took) / took;
    }
    return bytes;
}

static void advance(struct sim *s)
{
    struct bandwidth *b = s->bandwidth;
    for (const GList *l = b->moving.head; l; l = l->next) {
        struct flow *f = l->data;
        const uint64_t before = bytes_out(f);
        f->progress += MIN(f->rate * (s->now - b->advanced_at), left_of_first(f));
        b->links[f->from].traffic.sent += bytes_out(f) - before;
        b->links[f->to].traffic.received += bytes_out(f) - before;
        if (bytes_out(f) > before)
            add_burst(f, &(struct burst){b->advanced_at, s->now, bytes_out(f) - before, f->delay});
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
    for (unsigned m = 0; m <= s->n; m++) {
        b->links[m].out = (struct port){b->links[m].out_lane.rate, 0};
        b->links[m].in = (struct port){b->links[m].in_lane.rate, 0};
    }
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
    if (f->items.length > 0 && !f->is_halted && !f->retry)
        g_queue_push_tail(&s->bandwidth->moving, f);
    share_out(s);
}

/* --- losses ----------------------------------------------------------------------------------- */

static bool draw_loss(struct bandwidth *b, const struct flow *f)
{
    const unsigned out = b->links[f->from].out_lane.loss, in = b->links[f->to].in_lane.loss;
    return (out > 0 && rng_chance(&b->rng, out)) || (in > 0 && rng_chance(&b->rng, in));
}

/* The segments of the first item before this offset get through. */
static void draw_stop(struct sim *s, struct flow *f, uint64_t offset)
{
    while (offset < bytes_of_first(f) && !draw_loss(s->bandwidth, f))
        offset += SEGMENT_BYTES;
    f->stops_at = MIN(offset, bytes_of_first(f));
    f->losses = 0;
}

static bool is_at_last_segment(const struct flow *f)
{
    return f->bytes == bytes_of_first(f) && f->bytes - f->stops_at <= SEGMENT_BYTES;
}

static void retry_run(struct sim *s, struct event *e);

static void post_retry(struct sim *s, struct flow *f)
{
    const unsigned fast = is_at_last_segment(f) ? 0 : FAST_RETRANSMITS;
    const uint64_t wait = f->losses <= fast ? SEC(SEGMENT_BYTES) / f->rate
                                            : TIMEOUT << MIN(f->losses - fast - 1, DOUBLINGS_MAX);
    struct retry_event *e = EVENT_NEW(struct retry_event, retry_run);
    e->flow = f;
    f->retry = &e->event;
    sim_post(s, &e->event, 2 * f->delay + wait);
}

static void lose_segment(struct sim *s, struct flow *f)
{
    s->counters.segments_lost++;
    f->losses++;
    post_retry(s, f);
}

static void retry_run(struct sim *s, struct event *e)
{
    struct flow *f = container_of(e, struct retry_event, event)->flow;
    if (e != f->retry)
        return;
    f->retransmitted++;
    if (draw_loss(s->bandwidth, f)) {
        lose_segment(s, f);
        return;
    }
    advance(s);
    f->retry = NULL;
    draw_stop(s, f, f->stops_at + SEGMENT_BYTES);
    update(s, f);
}

/* --- items ------------------------------------------------------------------------------------ */

static struct event *pop(struct flow *f)
{
    g_autofree struct item *first = g_queue_pop_head(&f->items);
    f->bytes -= first->bytes;
    count_done(f, f->progress / SEC(1));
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
        if (f->stops_at < bytes_of_first(f)) {
            lose_segment(s, f);
            update(s, f);
            return;
        }
        struct event *item = pop(f);
        if (f->items.length > 0)
            draw_stop(s, f, 0);
        update(s, f);
        f->on_sent(item);
        return;
    }
}

/* --- the interface ---------------------------------------------------------------------------- */

void bandwidth_init(struct sim *s)
{
    s->bandwidth = g_new0(struct bandwidth, 1);
    rng_seed(&s->bandwidth->rng, hash_u64(s->options.seed, SEGMENT_BYTES));
    for (unsigned m = 0; m <= SIM_NODES; m++)
        s->bandwidth->links[m].out_lane = s->bandwidth->links[m].in_lane =
            (struct lane){.rate = s->profile.link_rate};
}

void bandwidth_finish(struct sim *s)
{
    ASSERT(s->bandwidth->moving.length == 0);
    g_free(s->bandwidth);
}

void bandwidth_set_lanes(struct sim *s, unsigned machine, struct lane out, struct lane in)
{
    ASSERT(s->profile.link_rate > 0 && out.rate > 0 && in.rate > 0);
    advance(s);
    s->bandwidth->links[machine].out_lane = out;
    s->bandwidth->links[machine].in_lane = in;
    share_out(s);
}

void bandwidth_set(struct sim *s, unsigned machine, uint64_t rate)
{
    bandwidth_set_lanes(s, machine, (struct lane){.rate = rate}, (struct lane){.rate = rate});
}

struct net_traffic bandwidth_traffic(struct sim *s, unsigned machine)
{
    advance(s);
    return s->bandwidth->links[machine].traffic;
}

bool flow_is_limited(const struct sim *s, const struct flow *f)
{
    return s->profile.link_rate > 0 && f->from != f->to;
}

void flow_send(struct sim *s, struct flow *f, struct event *item, size_t bytes)
{
    if (!flow_is_limited(s, f)) {
        count_done(f, bytes);
        f->on_sent(item);
        return;
    }
    advance(s);
    const bool reveals_loss = f->retry && f->losses == 1 && is_at_last_segment(f);
    g_queue_push_tail(&f->items, g_memdup2(&(struct item){item, bytes}, sizeof(struct item)));
    f->bytes += bytes;
    if (reveals_loss)
        post_retry(s, f);
    if (f->items.length > 1)
        return;
    draw_stop(s, f, 0);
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
    advance(s);
    g_queue_clear_full(&f->bursts, g_free);
    if (f->items.length == 0)
        return;
    f->retry = NULL;
    while (f->items.length > 0)
        event_free(pop(f));
    update(s, f);
}

struct net_backlog flow_backlog(struct sim *s, const struct flow *f, const struct flow *back)
{
    advance(s);
    const uint64_t lost = f->retry ? MIN(SEGMENT_BYTES, bytes_of_first(f) - f->stops_at) : 0;
    const uint64_t acked = bytes_across(s, f, 2);
    return (struct net_backlog){
        .unsent = f->bytes - f->progress / SEC(1) - lost,
        .unacked = f->done_bytes + f->bytes - acked,
        .acked = acked,
        .received = bytes_across(s, back, 1),
        .segments = f->done_segments + segments_of(f->progress / SEC(1)) + f->retransmitted,
        .retransmitted = f->retransmitted,
    };
}
