/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/clocks.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/replica/table.h"

#define MS_NS     INT64_C(1000000)
#define OFF_NS    (CLOCK_OFF_MS * MS_NS)
#define SEEN_NS   (uint64_t)(CLOCK_SEEN_MS * MS_NS)
#define ASK_TICKS TICKS(5000)
/* An answer that took longer says little. */
#define TRIP_NS (uint64_t)(1000 * MS_NS)
/* A member's clock is known for so long after its last answer: links come and go. */
#define KNOWN_TICKS TICKS(600000)

static uint64_t mono(const struct node *n)
{
    return n->env.mono_ns(n->env.ctx);
}

static int64_t own_distance(const struct node *n)
{
    return (int64_t)(n->env.wall_ns(n->env.ctx) - mono(n));
}

/* --- the time --------------------------------------------------------------------------------- */

static bool differ(int64_t a, int64_t b)
{
    return a - b > OFF_NS || b - a > OFF_NS;
}

uint64_t clocks_now(const struct node *n)
{
    int64_t own = own_distance(n);
    bool off = n->clocks.n_known > 1 && differ(own, n->clocks.distance);
    return mono(n) + (uint64_t)(off ? n->clocks.distance : own);
}

uint64_t clocks_entry_time(const struct group *g)
{
    uint64_t now = clocks_now(g->node), seen = g->node->clocks.seen;
    if (seen >= now && seen <= now + SEEN_NS)
        now = seen + 1;
    return now + (g->kv ? kv_ahead(g->kv) : 0);
}

void clocks_saw(struct node *n, uint64_t date)
{
    uint64_t *seen = &n->clocks.seen;
    if (date <= *seen && date + SEEN_NS > *seen)
        return;
    uint64_t last = clocks_now(n) + SEEN_NS;
    if (date <= last && (date > *seen || *seen > last))
        *seen = date;
}

int64_t clocks_off_ms(const struct node *n)
{
    return n->clocks.off_ns / MS_NS;
}

/* --- comparing -------------------------------------------------------------------------------- */

static bool is_known(const struct node *n, const struct peer *p)
{
    return p->clock.told_at > 0 && n->now - p->clock.told_at <= KNOWN_TICKS;
}

bool clocks_may_be_off(const struct node *n, const struct peer *p)
{
    return is_known(n, p) ? differ(p->clock.distance, n->clocks.distance) : n->clocks.off_ns != 0;
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static void note_off(struct node *n, int64_t off_ns)
{
    if (off_ns != 0 && n->clocks.off_ns == 0)
        node_log(n, LOG_WARN,
                 "clock-off ahead_ms=%" G_GINT64_FORMAT
                 " why=\"most members say so\": set this machine's "
                 "clock",
                 off_ns / MS_NS);
    else if (off_ns == 0 && n->clocks.off_ns != 0)
        node_log(n, LOG_INFO, "clock-right-again");
    n->clocks.off_ns = off_ns;
}

static void clocks_compare(struct node *n)
{
    int64_t all[NODES_MAX], own = own_distance(n);
    unsigned count = 0, agree = 0;
    all[count++] = own;
    for (unsigned i = 0; i < n->n_peers; i++)
        if (is_known(n, n->peers[i]))
            all[count++] = n->peers[i]->clock.distance;
    qsort(all, count, sizeof(all[0]), by_value);
    int64_t median = all[(count - 1) / 2];
    for (unsigned i = 0; i < count; i++)
        agree += !differ(all[i], median);
    n->clocks.n_known = count;
    n->clocks.distance = median;
    n->clocks.sure = agree > (n->n_peers + 1) / 2;
    note_off(n, differ(own, median) ? own - median : 0);
}

static void send_clock(struct conn *c, uint64_t asked, uint64_t wall)
{
    struct node *n = c->node;
    const struct msg_clock m = {asked, wall};
    enc_reset(&n->out);
    FRAME(&n->out, clock, 0, &m);
    (void)conn_send(c, enc_view(&n->out)); /* lost: it is asked again */
}

void clocks_tick(struct node *n)
{
    for (unsigned i = 0; i < n->n_peers; i++) {
        struct peer *p = n->peers[i];
        struct conn *link = p->link;
        bool due =
            link && (p->clock.link != link->token || n->now - p->clock.asked_at >= ASK_TICKS);
        if (!due)
            continue;
        p->clock.link = link->token;
        p->clock.asked_at = n->now;
        send_clock(link, mono(n), 0);
    }
}

int serve_clock(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    uint64_t now = mono(n);
    struct msg_clock m;
    if (dec_clock(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.wall == 0) {
        send_clock(c, m.asked, n->env.wall_ns(n->env.ctx));
        return 0;
    }
    if (m.asked > now || now - m.asked > TRIP_NS)
        return 0;
    c->peer->clock.distance = (int64_t)(m.wall - (m.asked + (now - m.asked) / 2));
    c->peer->clock.told_at = MAX(n->now, 1);
    clocks_compare(n);
    return 0;
}

int serve_clock_seen(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_clock_seen m;
    if (dec_clock_seen(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    clocks_saw(c->node, m.time);
    return 0;
}

/* --- leading ---------------------------------------------------------------------------------- */

/* Logs by how much this group's entries are ahead of the cluster's time, so that dates go back to
 * it. The times of the entries themselves go on from where they are. */
static void set_dates_right(struct group *g)
{
    struct node *n = g->node;
    uint64_t now = clocks_now(n), last = raft_last_time(g->raft);
    if (!g->leading || group_is_full(g) || !level_floor_is_passed(n) ||
        kv_date(g->kv) <= now + 2 * SEEN_NS || last < now)
        return;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_clock_ahead m = {last - now};
    node_log(n, LOG_WARN, "dates-set-back gid=%u by_s=%" G_GUINT64_FORMAT, g->gid,
             (kv_date(g->kv) - now) / (1000 * MS_NS));
    enc_clock_ahead(&e, &m);
    (void)group_propose(g, KV_CMD_CLOCK, enc_view(&e), NULL); /* if refused: again in a second */
}

void clocks_house(struct node *n)
{
    clocks_compare(n);
    if (n->clocks.sure)
        table_each(n, set_dates_right);
}
