/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/slow_link.h"

#include <inttypes.h>
#include "cluster/node/link/peer.h"
#include "cluster/node/slow/sampler.h"
#include "cluster/node/slow/verdict.h"

#define WITNESSES_MAX    4
#define NEAREST          0 /* the index of that witness */
#define LOOK_TICKS       TICKS(200)
#define ANSWER_MS        2000 /* for requests and samples to cross a bad link */
#define RETEST_MS        30000
#define CLIENT_RETEST_MS 300000

#define RATE_TEST_MS 300
#define RETRIES_MAX  2 /* of tests without a clear result, within RETEST_MS */
/* In bytes a second. Below the first, a few packets would decide a test. Above the second, it has no padding. */
#define RATE_MIN        KIB(64)
#define PADDED_RATE_MAX MIB(13)

/* In thousandths. */
#define LOSS_MIN      10U
#define LOSS_MIN_BUSY 30U
#define BUSY_RATE     MIB(1)
/* Against chance: the packets that a bad link must lose, and those that a good one would have lost at that rate. */
#define LOST_MIN     3
#define EXPECTED_MIN UINT64_C(16)
#define LOSS_TEST_MS 2000U
#define EMPTY_MAX    3 /* recent tests that find nothing, after which each is followed by a pause */

/* For witness i: from this node and to it; from witness i + 1 and to it. */
enum path { OUTWARD, INWARD, BACKWARD, ONWARD, PATHS };

struct test {
    uint64_t deadline; /* tick; 0: none is under way */
    uint64_t next_at;  /* tick before which none begins */
    bool is_second;    /* it is to confirm the one before */
    unsigned ms;
    uint32_t witnesses[WITNESSES_MAX];
    unsigned n_witnesses, n_awaited;
    uint64_t tickets[PATHS][WITNESSES_MAX]; /* 0: not awaited */
    struct msg_link_sample samples[PATHS][WITNESSES_MAX];
    struct machine_traffic began;
};

/* Which connection stays full. */
enum symptom { TO_NODE, FROM_NODE, TO_CLIENT, SYMPTOMS };

/* What tests have found lately, so that padding is rarely needed. Rates are in bytes a second; 0: not known. */
struct findings {
    uint64_t until;            /* tick */
    uint64_t client_until;     /* the same for tested[TO_CLIENT] */
    uint64_t capacity;         /* of a sound link: only a fraction of it is suspicious */
    uint64_t tested[SYMPTOMS]; /* this machine's rate before the last test with padding */
    unsigned retries;
};

struct slow_link {
    struct test rate_test, loss_test;
    unsigned turn; /* among the peers, as witnesses */

    bool has[SYMPTOMS];   /* at the last look */
    enum symptom symptom; /* of the rate test */
    uint64_t padded_for;  /* this machine's rate before that test; 0: it has no padding */
    struct findings findings;

    unsigned empty_loss_tests; /* since the last verdict */
    uint64_t empty_until;      /* tick: after that, they are forgotten */
};

/* --- tests ------------------------------------------------------------------------------------ */

static bool can_witness(struct node *n, const struct test *t, const struct peer *p)
{
    if (!meter_covers(p) || peer_has_bad_link(p))
        return false;
    for (unsigned i = 0; i < t->n_witnesses; i++)
        if (peer_find(n, t->witnesses[i])->link->machine == p->link->machine)
            return false;
    return true;
}

static void add_nearest_witness(struct node *n, struct test *t)
{
    uint64_t least_us = UINT64_MAX;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        const uint64_t us = can_witness(n, t, p) ? conn_backlog(p->link).round_trip_us : UINT64_MAX;
        if (us < least_us) {
            least_us = us;
            t->witnesses[NEAREST] = p->id;
        }
    }
    t->n_witnesses = least_us < UINT64_MAX;
}

/* False: there are too few witnesses. */
static bool test_begin(struct node *n, struct test *t, unsigned ms, bool is_second)
{
    *t = (struct test){.ms = ms, .is_second = is_second};
    add_nearest_witness(n, t);
    for (unsigned i = 0; i < n->n_peers && t->n_witnesses < WITNESSES_MAX; i++) {
        const struct peer *p = n->peers[n->slow_link->turn++ % n->n_peers];
        if (can_witness(n, t, p))
            t->witnesses[t->n_witnesses++] = p->id;
    }
    if (t->n_witnesses < 2)
        return false;
    t->deadline = n->now + TICKS(SAMPLE_WARM_UP_MS + ms + ANSWER_MS);
    t->began = meter_machine(n);
    return true;
}

static void test_sample(struct node *n, struct test *t, enum path path, uint64_t tick_bytes)
{
    const bool is_own = path == OUTWARD || path == INWARD;
    const bool witness_sends = path == INWARD || path == ONWARD;
    for (unsigned i = 0; i + !is_own < t->n_witnesses; i++) {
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
        for (unsigned i = 0; i < t->n_witnesses; i++)
            if (ticket != 0 && t->tickets[path][i] == ticket) {
                t->tickets[path][i] = 0;
                t->samples[path][i] = *sample;
                t->n_awaited--;
            }
}

static void on_sample(struct node *n, uint64_t ticket, const struct msg_link_sample *sample)
{
    test_store(&n->slow_link->rate_test, ticket, sample);
    test_store(&n->slow_link->loss_test, ticket, sample);
}

/* True: it has ended just now. *ret_rates are this machine's meanwhile. A missing sample is all zero. */
static bool test_ends(const struct node *n, struct test *t, struct net_traffic *ret_rates)
{
    if (t->deadline == 0 || (t->n_awaited > 0 && n->now < t->deadline))
        return false;
    const struct machine_traffic now = meter_machine(n);
    *ret_rates = meter_rates(&t->began, &now);
    t->deadline = 0;
    return true;
}

static bool test_may_begin(const struct node *n, const struct test *t)
{
    return t->deadline == 0 && n->now >= t->next_at;
}

/* --- a slow link ------------------------------------------------------------------------------ */

static enum path path_of(enum symptom symptom)
{
    return symptom == FROM_NODE ? INWARD : OUTWARD;
}

static uint64_t tick_bytes_for(uint64_t rate)
{
    return MIN(rate * TICK_MS / 1000, SAMPLE_TICK_BYTES_MAX);
}

/* rate: this machine's, or 0 for no padding. The witnesses are offered twice as much as a verdict needs. Padding
 * on this node's own links takes from its clients, so it waits until the witnesses have proved faster. */
static void begin_rate_test(struct node *n, uint64_t rate, bool is_second)
{
    struct slow_link *s = n->slow_link;
    struct test *t = &s->rate_test;
    s->padded_for = rate <= PADDED_RATE_MAX ? rate : 0;
    const uint64_t tick_bytes = tick_bytes_for(2 * SLOW_FACTOR * s->padded_for);
    if (!test_begin(n, t, RATE_TEST_MS, is_second))
        return;
    test_sample(n, t, path_of(s->symptom), is_second ? tick_bytes / t->n_witnesses : 0);
    test_sample(n, t, ONWARD, tick_bytes);
}

struct rates {
    uint64_t own;                  /* of this machine */
    struct msg_link_sample others; /* the best between witnesses */
    unsigned n_full;               /* of this node's links to them */
    bool others_are_faster;
};

static struct rates compare_rates(const struct test *t, enum path path, struct net_traffic machine)
{
    struct rates r = {.own = MAX(path == INWARD ? machine.received : machine.sent, RATE_MIN)};
    uint64_t sum = 0;
    for (unsigned i = 0; i < t->n_witnesses; i++) {
        sum += t->samples[path][i].rate;
        r.n_full += t->samples[path][i].was_full;
        if (t->samples[ONWARD][i].rate > r.others.rate)
            r.others = t->samples[ONWARD][i];
    }
    r.own = MAX(r.own, sum);
    /* A link that delivers nothing is broken, and may be as fast as ever in a moment. */
    r.others_are_faster = (sum > 0 || r.n_full == 0) && r.others.rate / SLOW_FACTOR >= r.own;
    return r;
}

/* Of a test that did not find this link slow. */
static void note_findings(struct slow_link *s, const struct rates *r)
{
    struct findings *f = &s->findings;
    const bool others_have_more = !r->others.was_full || r->others.rate / 2 >= r->own;
    const bool is_unclear = others_have_more && (r->n_full > 0 || !s->rate_test.is_second);
    if (r->own > PADDED_RATE_MAX)
        f->capacity = MAX(f->capacity, r->own);
    if (s->padded_for == 0 || (is_unclear && f->retries++ < RETRIES_MAX))
        return;
    f->tested[s->symptom] = s->padded_for;
    if (r->others.was_full)
        f->capacity = MAX(r->others.rate, r->own);
}

/* A client behind a slow link is common, and may read for hours. */
static void expire_findings(const struct node *n, struct findings *f)
{
    if (n->now < f->until)
        return;
    const bool keeps = n->now < f->client_until;
    *f = (struct findings){
        .until = n->now + TICKS(RETEST_MS),
        .client_until = keeps ? f->client_until : n->now + TICKS(CLIENT_RETEST_MS),
        .tested[TO_CLIENT] = keeps ? f->tested[TO_CLIENT] : 0,
    };
}

static bool may_pad(const struct slow_link *s, uint64_t own)
{
    const uint64_t capacity = s->findings.capacity, tested = s->findings.tested[s->symptom];
    return own <= PADDED_RATE_MAX && (capacity == 0 || own <= capacity / SLOW_FACTOR) &&
           (tested == 0 || own < tested / 2);
}

static void judge_rate(struct node *n, struct net_traffic machine)
{
    struct slow_link *s = n->slow_link;
    struct test *t = &s->rate_test;
    const struct rates r = compare_rates(t, path_of(s->symptom), machine);
    node_log(n, LOG_DEBUG,
             "link-test symptom=%u padded=%d own=%" PRIu64 " others=%" PRIu64 " full=%u/%u",
             s->symptom, s->padded_for > 0, r.own, r.others.rate, r.n_full, t->n_witnesses);
    const bool was_held_up = s->symptom == TO_CLIENT ? s->has[TO_CLIENT] : r.n_full > 0;
    expire_findings(n, &s->findings);
    if (r.others_are_faster && t->is_second && 2 * r.n_full > t->n_witnesses &&
        t->samples[path_of(s->symptom)][NEAREST].was_full) {
        verdict_give(n, SLOW_LINK, r.own, r.others.rate);
        t->next_at = n->now + TICKS(RETEST_MS / 2);
    } else if (r.others_are_faster && !t->is_second && was_held_up) {
        begin_rate_test(n, s->padded_for > 0 || may_pad(s, r.own) ? r.own : 0, true);
    } else {
        note_findings(s, &r);
        if (was_held_up && s->padded_for == 0 && may_pad(s, r.own))
            begin_rate_test(n, r.own, false);
    }
}

static void look_at_rates(struct node *n)
{
    struct slow_link *s = n->slow_link;
    s->has[TO_CLIENT] = meter_client_stays_full(n);
    s->has[TO_NODE] = s->has[FROM_NODE] = false;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        s->has[TO_NODE] |= p->meter.stays_full && !peer_has_bad_link(p);
        s->has[FROM_NODE] |= report_fresh(n, p)->link_is_full && !peer_has_bad_link(p);
    }
    for (unsigned i = 0; i < SYMPTOMS && test_may_begin(n, &s->rate_test); i++) {
        s->symptom = (s->symptom + 1) % SYMPTOMS; /* in turn, so that none hides another */
        if (s->has[s->symptom])
            begin_rate_test(n, 0, false);
    }
}

/* --- a lossy link ----------------------------------------------------------------------------- */

static uint64_t loss_of(const struct msg_link_sample *s)
{
    return s->lost < LOST_MIN ? 0 : UINT64_C(1000) * s->lost / s->segments;
}

static bool was_busy(const struct test *t, enum path path, uint64_t rate)
{
    for (unsigned i = 0; i < t->n_witnesses; i++)
        if (t->samples[path][i].was_full)
            return true;
    return rate >= BUSY_RATE;
}

/* The mean loss of the bad links to witnesses; 0 unless most are bad, and the nearest. */
static uint64_t own_loss(const struct test *t, struct net_traffic rates, bool others_are_as_busy)
{
    const bool sends = was_busy(t, OUTWARD, rates.sent),
               receives = was_busy(t, INWARD, rates.received);
    uint64_t sum = 0;
    unsigned n_bad = 0;
    for (unsigned i = 0; i < t->n_witnesses; i++) {
        const uint64_t out = loss_of(&t->samples[OUTWARD][i]), in = loss_of(&t->samples[INWARD][i]);
        uint64_t loss = MAX(sends ? 0 : out, receives ? 0 : in);
        if (others_are_as_busy && MIN(out, in) >= LOSS_MIN_BUSY)
            loss = (out + in) / 2;
        if (loss >= LOSS_MIN) {
            sum += loss;
            n_bad++;
        } else if (i == NEAREST) {
            return 0;
        }
    }
    return 2 * n_bad > t->n_witnesses ? sum / n_bad : 0;
}

/* Each link carries at least a packet in each tick, and those between witnesses are offered `rate`. */
static void begin_loss_test(struct node *n, uint64_t ms, uint64_t rate, bool is_second)
{
    struct test *t = &n->slow_link->loss_test;
    if (!test_begin(n, t, (unsigned)CLAMP(ms, LOSS_TEST_MS, SAMPLE_MS_MAX), is_second))
        return;
    for (enum path path = 0; path < PATHS; path++)
        test_sample(n, t, path, 1 + (path == ONWARD ? tick_bytes_for(rate) : 0));
    if (rate > 0)
        t->next_at = n->now + TICKS(RETEST_MS);
}

/* Both directions of the link between witnesses that has lost least. */
static struct msg_link_sample least_lossy(const struct test *t)
{
    struct msg_link_sample best = {0};
    for (unsigned i = 0; i + 1 < t->n_witnesses; i++) {
        const struct msg_link_sample *a = &t->samples[ONWARD][i], *b = &t->samples[BACKWARD][i];
        const struct msg_link_sample both = {.rate = a->rate + b->rate,
                                             .segments = a->segments + b->segments,
                                             .lost = a->lost + b->lost};
        if ((both.lost + UINT64_C(1)) * best.segments < (best.lost + UINT64_C(1)) * both.segments)
            best = both;
    }
    return best;
}

/* A line between two sites, or a whole network, may lose packets for ever, and the test's own packets are among them. */
static void note_empty_loss_test(struct node *n, const struct msg_link_sample *others)
{
    struct slow_link *s = n->slow_link;
    const struct test *t = &s->loss_test;
    const uint64_t nearest =
        MAX(loss_of(&t->samples[OUTWARD][NEAREST]), loss_of(&t->samples[INWARD][NEAREST]));
    if (nearest >= LOSS_MIN && loss_of(others) < LOSS_MIN)
        return; /* it proves nothing, but points to this link */
    s->empty_loss_tests = n->now < s->empty_until ? MIN(s->empty_loss_tests + 1, EMPTY_MAX) : 1;
    s->empty_until = n->now + TICKS(2 * RETEST_MS);
    if (s->empty_loss_tests == EMPTY_MAX)
        s->loss_test.next_at = n->now + TICKS(RETEST_MS);
}

/* The second test rules out chance by its length, and congestion by loading the witnesses, too. */
static void judge_loss(struct node *n, struct net_traffic machine)
{
    struct test *t = &n->slow_link->loss_test;
    const struct msg_link_sample others = least_lossy(t);
    const bool are_as_busy = others.rate >= machine.sent / SLOW_FACTOR;
    const uint64_t certain = own_loss(t, machine, are_as_busy);
    const uint64_t own = t->is_second ? certain : own_loss(t, machine, true);
    const uint64_t expected = others.segments * own / 1000;
    node_log(n, LOG_DEBUG, "loss-test own_permille=%" PRIu64 " others=%u/%u", own, others.lost,
             others.segments);
    if (expected <= SLOW_FACTOR * others.lost) {
        note_empty_loss_test(n, &others);
    } else if (!t->is_second && certain == 0) {
        begin_loss_test(n, LOSS_TEST_MS, machine.sent, true);
    } else if (!t->is_second) {
        begin_loss_test(n, EXPECTED_MIN * 1000 * TICK_MS / own, 0, true);
    } else if (expected >= EXPECTED_MIN) {
        verdict_give(n, LOSSY_LINK, own, UINT64_C(1000) * others.lost / others.segments);
        n->slow_link->empty_loss_tests = 0;
        t->next_at = n->now + TICKS(RETEST_MS / 2);
    }
}

static void look_at_losses(struct node *n)
{
    unsigned loss = 0;
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct peer *p = n->peers[i];
        if (!peer_has_bad_link(p))
            loss = MAX(loss, MAX(p->meter.loss, report_fresh(n, p)->link_loss));
    }
    if (loss >= LOSS_MIN && test_may_begin(n, &n->slow_link->loss_test))
        begin_loss_test(n, LOSS_TEST_MS, 0, false);
}

/* --- the node --------------------------------------------------------------------------------- */

void slow_link_tick(struct node *n)
{
    struct net_traffic rates;
    for (unsigned i = 0; i < n->n_peers; i++)
        meter_tick(n, n->peers[i]);
    if (test_ends(n, &n->slow_link->rate_test, &rates))
        judge_rate(n, rates);
    if (test_ends(n, &n->slow_link->loss_test, &rates))
        judge_loss(n, rates);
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
