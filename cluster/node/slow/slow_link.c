/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/slow_link.h"

#include "cluster/node/link/peer.h"
#include "cluster/node/slow/link_judge.h"
#include "cluster/node/slow/sampler.h"
#include "cluster/node/slow/verdict.h"

#define LOOK_TICKS   TICKS(200)
#define CHECK_TICKS  TICKS(RETEST_MS / 2)
#define ANSWER_MS    2000 /* for requests and samples to cross a bad link */
#define RATE_TEST_MS 300

struct test {
    struct link_test result;
    uint64_t deadline; /* tick; 0: none is under way */
    unsigned ms;
    uint32_t witnesses[WITNESSES_MAX];
    unsigned n_awaited;
    uint64_t tickets[PATHS][WITNESSES_MAX]; /* 0: not awaited */
    struct machine_traffic began;
};

/* Ticks before which no first test begins, and no check. */
struct pause {
    uint64_t next_at, check_at;
};

struct slow_link {
    struct test rate_test, loss_test;
    struct pause rate_pause, loss_pause;
    struct rate_judge rate;
    struct loss_judge loss;
    unsigned turn; /* among the peers, as witnesses */
};

/* --- tests ------------------------------------------------------------------------------------ */

static bool can_witness(struct node *n, const struct test *t, const struct peer *p, bool needs_all)
{
    if (!meter_covers(p) || (peer_has_bad_link(p) && !needs_all))
        return false;
    for (unsigned i = 0; i < t->result.n_witnesses; i++)
        if (peer_find(n, t->witnesses[i])->link->machine == p->link->machine)
            return false;
    return true;
}

static void add_nearest_witness(struct node *n, struct test *t)
{
    uint64_t least_us = UINT64_MAX;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        const uint64_t us =
            can_witness(n, t, p, false) ? conn_backlog(p->link).round_trip_us : UINT64_MAX;
        if (us < least_us) {
            least_us = us;
            t->witnesses[NEAREST] = p->id;
        }
    }
    t->result.n_witnesses = least_us < UINT64_MAX;
}

static void add_witnesses(struct node *n, struct test *t, unsigned most, bool needs_all)
{
    for (unsigned i = 0; i < n->n_peers && t->result.n_witnesses < most; i++) {
        const struct peer *p = n->peers[n->slow_link->turn++ % n->n_peers];
        if (can_witness(n, t, p, needs_all))
            t->witnesses[t->result.n_witnesses++] = p->id;
    }
}

/* False: there are too few witnesses. A node with a verdict is the last choice: it may have been repaired, and if
 * not, the test finds nothing. */
static bool test_begin(struct node *n, struct test *t, unsigned ms, enum test_kind kind)
{
    *t = (struct test){.result.kind = kind, .ms = ms};
    add_nearest_witness(n, t);
    add_witnesses(n, t, WITNESSES_MAX, false);
    if (t->result.n_witnesses == 1)
        add_witnesses(n, t, 2, true);
    if (t->result.n_witnesses < 2)
        return false;
    t->deadline = n->now + TICKS(SAMPLE_WARM_UP_MS + ms + ANSWER_MS);
    t->began = meter_machine(n);
    return true;
}

static void test_sample(struct node *n, struct test *t, enum path path, uint64_t tick_bytes)
{
    const bool is_own = path == OUTWARD || path == INWARD;
    const bool witness_sends = path == INWARD || path == ONWARD;
    for (unsigned i = 0; i + !is_own < t->result.n_witnesses; i++) {
        const uint32_t witness = t->witnesses[i],
                       other = is_own ? n->config.id : t->witnesses[i + 1];
        const struct msg_link_measure m = {witness_sends ? other : witness, t->ms,
                                           (uint32_t)tick_bytes};
        t->tickets[path][i] = sampler_ask(n, witness_sends ? witness : other, &m);
        t->n_awaited++;
    }
}

static void test_store(struct test *t, uint64_t ticket, const struct msg_link_sample *sample)
{
    for (enum path path = 0; path < PATHS; path++)
        for (unsigned i = 0; i < t->result.n_witnesses; i++)
            if (ticket != 0 && t->tickets[path][i] == ticket) {
                t->tickets[path][i] = 0;
                t->result.samples[path][i] = *sample;
                t->n_awaited--;
            }
}

static void on_sample(struct node *n, uint64_t ticket, const struct msg_link_sample *sample)
{
    test_store(&n->slow_link->rate_test, ticket, sample);
    test_store(&n->slow_link->loss_test, ticket, sample);
}

/* True: it has ended just now. */
static bool test_ends(const struct node *n, struct test *t)
{
    if (t->deadline == 0 || (t->n_awaited > 0 && n->now < t->deadline))
        return false;
    const struct machine_traffic now = meter_machine(n);
    t->result.machine = meter_rates(&t->began, &now);
    t->deadline = 0;
    return true;
}

static void take_plan(struct node *n, enum slow_part part, const struct link_plan *plan,
                      struct pause *pause)
{
    node_log(n, LOG_DEBUG, "link-test part=%s found=%u next=%u", slow_part_name(part),
             plan->finding.kind, plan->next);
    verdict_take(n, part, plan->finding);
    if (plan->pause_ms > 0)
        pause->next_at = n->now + TICKS(plan->pause_ms);
    if (plan->finding.kind == FOUND_SLOW)
        pause->check_at = n->now + CHECK_TICKS;
}

static bool take_check(const struct node *n, enum slow_part part, struct pause *pause)
{
    if (!verdict_holds(n, part) || n->now < pause->check_at)
        return false;
    pause->check_at = n->now + CHECK_TICKS;
    return true;
}

static uint64_t tick_bytes_for(uint64_t rate)
{
    return MIN(rate * TICK_MS / 1000, SAMPLE_TICK_BYTES_MAX);
}

/* --- a slow link ------------------------------------------------------------------------------ */

/* rate: this machine's, or 0 for no padding. The witnesses are offered twice as much as a verdict needs. Padding
 * on this node's own links takes from its clients, so it waits until the witnesses have proved faster. */
static void begin_rate_test(struct node *n, enum symptom symptom, uint64_t rate,
                            enum test_kind kind)
{
    struct slow_link *s = n->slow_link;
    struct test *t = &s->rate_test;
    s->rate.symptom = symptom;
    s->rate.padded_for = rate <= PADDED_RATE_MAX ? rate : 0;
    const uint64_t tick_bytes = tick_bytes_for(2 * SLOW_FACTOR * s->rate.padded_for);
    if (!test_begin(n, t, RATE_TEST_MS, kind))
        return;
    test_sample(n, t, path_of(symptom),
                kind == FIRST_TEST ? 0 : tick_bytes / t->result.n_witnesses);
    if (kind != CHECK_TEST)
        test_sample(n, t, ONWARD, tick_bytes);
}

static void end_rate_test(struct node *n)
{
    struct slow_link *s = n->slow_link;
    const struct link_plan plan = link_judge_rate(&s->rate, &s->rate_test.result, n->now * TICK_MS);
    take_plan(n, SLOW_LINK, &plan, &s->rate_pause);
    if (plan.next != NO_TEST)
        begin_rate_test(n, s->rate.symptom, plan.rate, plan.next);
}

static void look_at_rates(struct node *n)
{
    struct slow_link *s = n->slow_link;
    bool has[SYMPTOMS] = {[TO_CLIENT] = meter_client_stays_full(n)};
    s->rate.client_stays_full = has[TO_CLIENT];
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        has[TO_NODE] |= p->meter.stays_full && !peer_has_bad_link(p);
        has[FROM_NODE] |= report_fresh(n, p)->link_is_full && !peer_has_bad_link(p);
    }
    if (s->rate_test.deadline == 0 && take_check(n, SLOW_LINK, &s->rate_pause))
        begin_rate_test(n, s->rate.slow_symptom, s->rate.slow_rate, CHECK_TEST);
    /* A lossy link is often full. Padding would only hold up the nodes that now lead, for no new insight. */
    if (s->rate_test.deadline != 0 || n->now < s->rate_pause.next_at ||
        verdict_holds(n, LOSSY_LINK))
        return;
    for (unsigned i = 1; i <= SYMPTOMS; i++) { /* in turn, so that none hides another */
        const enum symptom symptom = (s->rate.symptom + i) % SYMPTOMS;
        if (has[symptom]) {
            begin_rate_test(n, symptom, 0, FIRST_TEST);
            return;
        }
    }
}

/* --- a lossy link ----------------------------------------------------------------------------- */

/* Each link carries at least a packet in each tick, and those between witnesses are offered `rate`. */
static void begin_loss_test(struct node *n, uint64_t ms, uint64_t rate, enum test_kind kind)
{
    struct test *t = &n->slow_link->loss_test;
    n->slow_link->loss.padded_for = rate;
    if (!test_begin(n, t, (unsigned)CLAMP(ms, LOSS_TEST_MS, SAMPLE_MS_MAX), kind))
        return;
    for (enum path path = 0; path < PATHS; path++)
        test_sample(n, t, path, 1 + (path == ONWARD ? tick_bytes_for(rate) : 0));
}

static void end_loss_test(struct node *n)
{
    struct slow_link *s = n->slow_link;
    const struct link_plan plan = link_judge_loss(&s->loss, &s->loss_test.result, n->now * TICK_MS);
    take_plan(n, LOSSY_LINK, &plan, &s->loss_pause);
    if (plan.next != NO_TEST)
        begin_loss_test(n, plan.ms, plan.rate, plan.next);
}

static void look_at_losses(struct node *n)
{
    struct slow_link *s = n->slow_link;
    unsigned loss = 0;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        if (!peer_has_bad_link(p))
            loss = MAX(loss, MAX(p->meter.loss, report_fresh(n, p)->link_loss));
    }
    if (s->loss_test.deadline != 0)
        return;
    if (loss >= LOSS_MIN && n->now >= s->loss_pause.next_at)
        begin_loss_test(n, LOSS_TEST_MS, 0, FIRST_TEST);
    else if (loss < LOSS_MIN && take_check(n, LOSSY_LINK, &s->loss_pause))
        begin_loss_test(n, link_judge_loss_ms(s->loss.loss), 0, CHECK_TEST);
}

/* --- the node --------------------------------------------------------------------------------- */

void slow_link_tick(struct node *n)
{
    for (unsigned i = 0; i < n->n_peers; i++)
        meter_tick(n, n->peers[i]);
    if (test_ends(n, &n->slow_link->rate_test))
        end_rate_test(n);
    if (test_ends(n, &n->slow_link->loss_test))
        end_loss_test(n);
    if (n->now % LOOK_TICKS == 0 && n->n_peers >= 2) {
        look_at_rates(n);
        look_at_losses(n);
    }
    sampler_tick(n);
}

void slow_link_init(struct node *n)
{
    n->slow_link = g_new0(struct slow_link, 1);
    n->slow_link->turn = n->config.id;
    sampler_init(n, on_sample);
}

void slow_link_finish(struct node *n)
{
    sampler_finish(n);
    g_free(TAKE(n->slow_link));
}
