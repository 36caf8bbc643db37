/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/replica/pace.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/settings.h"

#define MS_NS     UINT64_C(1000000)
#define PERIOD_NS (1000 * MS_NS)
/* From this percent of a period on, what was in flight when copying paused has drained. */
#define DRAINED     85U
#define TOLD_MS     1500 /* for which another node's share holds */
#define SLOW_LOG_MS 3000 /* without a share after a slow write of the log */
#define WRITERS_MS  100
/* The queueing delay at which a window shrinks. It must allow for a few syncs of a hard disk, and stay
 * far below an election time-out. */
#define DELAY_IDLE_NS    (150 * MS_NS)
#define DELAY_CLIENTS_NS (50 * MS_NS)

/* With fewer requests in a period, a node counts as idle. */
static const uint64_t requests_min[PACE_REQUESTS] = {[PACE_READ] = 8, [PACE_WRITE] = 2};

/* Counts the clients' requests of one kind: reads or writes. */
struct requests {
    uint64_t all; /* in this period */
    /* Before SHARE_LEAST, and after DRAINED. Each earlier period counts half as much as the next. */
    uint64_t copying, paused;
};

struct pace {
    uint64_t period;
    struct requests requests[PACE_REQUESTS];
    unsigned share;
    int64_t budget[PACE_COPIES]; /* bytes that may go in this tick; below 0: a debt */
    uint64_t written_at;         /* tick; 0: never */
};

void pace_init(struct node *n)
{
    n->pace = g_new0(struct pace, 1);
    n->pace->share = SHARE_ALL;
}

void pace_finish(struct node *n)
{
    g_free(TAKE(n->pace));
}

/* Unlike clocks_now, this also corrects a clock that is only slightly off. */
static uint64_t cluster_ns(const struct node *n)
{
    return n->env.mono_ns(n->env.ctx) + (uint64_t)n->clocks.distance;
}

static uint64_t percent_of_period(const struct node *n)
{
    return cluster_ns(n) % PERIOD_NS * 100 / PERIOD_NS;
}

/* --- shares ----------------------------------------------------------------------------------- */

void pace_count(struct node *n, enum pace_request kind)
{
    struct requests *r = &n->pace->requests[kind];
    const uint64_t at = percent_of_period(n);
    r->all++;
    r->copying += at < SHARE_LEAST;
    r->paused += at >= DRAINED;
    if (kind == PACE_WRITE)
        n->pace->written_at = n->now;
}

bool pace_has_writers(const struct node *n)
{
    return n->pace->written_at > 0 && n->now - n->pace->written_at < TICKS(WRITERS_MS);
}

/* Clients lose as much as they would if they stood still for SHARE_LEAST. */
static unsigned share_left_by(const struct requests *r)
{
    const uint64_t free_rate = r->paused * SHARE_LEAST, slowed_rate = r->copying * (100 - DRAINED);
    if (slowed_rate >= free_rate)
        return SHARE_MOST;
    return (unsigned)MIN(SHARE_LEAST * free_rate / (free_rate - slowed_rate), SHARE_MOST);
}

static void set_share(struct node *n, unsigned share)
{
    const struct msg_pace m = {(uint8_t)share};
    n->pace->share = share;
    for (unsigned i = 0; share < SHARE_ALL && i < n->n_peers; i++) {
        const struct conn *link = n->peers[i]->link;
        if (link)
            CONN_ANSWER(n, link->token, pace, 0, &m);
    }
}

int serve_pace(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_pace m;
    if (dec_pace(body, &c->node->scratch, &m) < 0 || m.percent > SHARE_ALL)
        return MALFORMED;
    c->peer->share = m.percent;
    c->peer->share_until = c->node->now + TICKS(TOLD_MS);
    return 0;
}

unsigned pace_share(struct node *n, const raft_id *ids, unsigned count)
{
    unsigned share = n->pace->share;
    for (unsigned i = 0; i < count; i++) {
        const struct peer *p = peer_find(n, ids[i]);
        if (p && n->now < p->share_until)
            share = MIN(share, p->share);
    }
    return share;
}

static bool has_fixed_rate(const struct node *n)
{
    return node_setting(n, SETTING_SNAPSHOT_RATE) > 0;
}

static void end_period(struct node *n)
{
    const bool is_slow = n->log_slow_at > 0 && n->now - n->log_slow_at < TICKS(SLOW_LOG_MS);
    unsigned share = is_slow ? SHARE_NONE : SHARE_ALL;
    for (unsigned kind = 0; kind < PACE_REQUESTS; kind++) {
        struct requests *r = &n->pace->requests[kind];
        if (r->all >= requests_min[kind])
            share = MIN(share, share_left_by(r));
        *r = (struct requests){.copying = r->copying / 2, .paused = r->paused / 2};
    }
    set_share(n, share);
    if (!has_fixed_rate(n))
        memset(n->pace->budget, 0, sizeof(n->pace->budget));
}

/* --- bytes ------------------------------------------------------------------------------------ */

uint64_t pace_tick_bytes(const struct node *n)
{
    const uint64_t rate = node_setting(n, SETTING_SNAPSHOT_RATE);
    return rate > 0 ? rate * TICK_MS / 1000 : PACE_TICK_BYTES;
}

void pace_tick(struct node *n)
{
    struct pace *p = n->pace;
    const uint64_t period = cluster_ns(n) / PERIOD_NS;
    if (period != p->period)
        end_period(n);
    p->period = period;
    for (unsigned kind = 0; kind < PACE_COPIES; kind++)
        p->budget[kind] = MIN(p->budget[kind], 0) + (int64_t)pace_tick_bytes(n);
}

bool pace_is_copy_time(const struct node *n, unsigned share)
{
    return percent_of_period(n) < MAX(share, SHARE_LEAST);
}

bool pace_allows(const struct node *n, enum pace_copy kind, unsigned share)
{
    const bool has_budget = n->pace->budget[kind] > 0;
    if (kind == PACE_STATE)
        return has_budget || (!has_fixed_rate(n) && percent_of_period(n) < share);
    return (has_budget || !has_fixed_rate(n)) && pace_is_copy_time(n, share);
}

void pace_charge(struct node *n, enum pace_copy kind, size_t bytes)
{
    n->pace->budget[kind] -= (int64_t)bytes;
}

/* --- windows ---------------------------------------------------------------------------------- */

void pace_window_init(struct delay_window *w, uint64_t least, uint64_t most)
{
    *w = (struct delay_window){.size = least, .least = least, .most = most};
}

struct pace_step pace_step_begin(const struct node *n, const struct delay_window *w,
                                 uint64_t amount)
{
    return (struct pace_step){amount, n->env.mono_ns(n->env.ctx), w->size == w->least};
}

/* The smallest window makes no queue of its own, so it measures the base again:
 * a disk or a link may have become slower. */
void pace_step_end(const struct node *n, struct delay_window *w, const struct pace_step *s,
                   unsigned share)
{
    w->target_ns = share == SHARE_ALL ? DELAY_IDLE_NS : DELAY_CLIENTS_NS;
    if (s->is_probe)
        delay_window_forget_base(w);
    delay_window_sample(w, s->amount, w->size, s->began_ns, n->env.mono_ns(n->env.ctx));
}
