/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/link_judge.h"
#include "cluster/base/limits.h"

#define CLIENT_RETEST_MS 300000
#define RETRIES_MAX      2       /* of tests without a clear result, within RETEST_MS */
#define RATE_MIN         KIB(64) /* below it, a few packets would decide a test */

#define LOSS_MIN_BUSY 30U /* in thousandths */
#define BUSY_RATE     MIB(1)
/* Against chance: the packets that a bad link must lose, and those that a good one would have lost at that rate. */
#define LOST_MIN     3
#define EXPECTED_MIN UINT64_C(16)
#define EMPTY_MAX    3 /* recent tests that find nothing, after which each is followed by a pause */

/* --- a slow link ------------------------------------------------------------------------------ */

struct rates {
    uint64_t own;                  /* of this machine */
    struct msg_link_sample others; /* the best between witnesses */
    unsigned n_full;               /* of this node's links to them */
    bool others_are_faster;
};

static struct rates compare_rates(const struct link_test *t, enum path path)
{
    struct rates r = {.own = MAX(path == INWARD ? t->machine.received : t->machine.sent, RATE_MIN)};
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
static void remember(struct rate_judge *j, const struct link_test *t, const struct rates *r)
{
    struct rate_memory *m = &j->memory;
    const bool others_have_more = !r->others.was_full || r->others.rate / 2 >= r->own;
    const bool is_unclear = others_have_more && (r->n_full > 0 || t->kind == FIRST_TEST);
    if (r->own > PADDED_RATE_MAX)
        m->capacity = MAX(m->capacity, r->own);
    if (j->padded_for == 0 || (is_unclear && m->retries++ < RETRIES_MAX))
        return;
    m->tested[j->symptom] = j->padded_for;
    if (r->others.was_full)
        m->capacity = MAX(r->others.rate, r->own);
}

/* A client behind a slow link is common, and may read for hours. */
static void forget(struct rate_memory *m, uint64_t now_ms)
{
    if (now_ms < m->until_ms)
        return;
    const bool keeps = now_ms < m->client_until_ms;
    *m = (struct rate_memory){
        .until_ms = now_ms + RETEST_MS,
        .client_until_ms = keeps ? m->client_until_ms : now_ms + CLIENT_RETEST_MS,
        .tested[TO_CLIENT] = keeps ? m->tested[TO_CLIENT] : 0,
    };
}

static bool may_pad(const struct rate_judge *j, uint64_t own)
{
    const uint64_t capacity = j->memory.capacity, tested = j->memory.tested[j->symptom];
    return own <= PADDED_RATE_MAX && (capacity == 0 || own <= capacity / SLOW_FACTOR) &&
           (tested == 0 || own < tested / 2);
}

struct link_plan link_judge_rate(struct rate_judge *j, const struct link_test *t, uint64_t now_ms)
{
    const enum path path = path_of(j->symptom);
    const struct rates r = compare_rates(t, path);
    const bool was_held_up = j->symptom == TO_CLIENT ? j->client_stays_full : r.n_full > 0;
    if (t->kind == CHECK_TEST)
        return (struct link_plan){
            {r.own / SLOW_FACTOR >= j->slow_rate ? FOUND_SOUND : FOUND_NOTHING}};
    forget(&j->memory, now_ms);
    if (r.others_are_faster && t->kind == SECOND_TEST && 2 * r.n_full > t->n_witnesses &&
        t->samples[path][NEAREST].was_full) {
        j->slow_symptom = j->symptom;
        j->slow_rate = r.own;
        return (struct link_plan){{FOUND_SLOW, r.own, r.others.rate}, .pause_ms = RETEST_MS / 2};
    }
    if (r.others_are_faster && t->kind == FIRST_TEST && was_held_up) {
        const bool pads = j->padded_for > 0 || may_pad(j, r.own);
        return (struct link_plan){.next = SECOND_TEST, .rate = pads ? r.own : 0};
    }
    remember(j, t, &r);
    if (was_held_up && j->padded_for == 0 && may_pad(j, r.own))
        return (struct link_plan){.next = FIRST_TEST, .rate = r.own};
    return (struct link_plan){0};
}

/* --- a lossy link ----------------------------------------------------------------------------- */

static uint64_t loss_of(const struct msg_link_sample *s)
{
    return s->lost < LOST_MIN ? 0 : UINT64_C(1000) * s->lost / s->segments;
}

static bool was_busy(const struct link_test *t, enum path path, uint64_t rate)
{
    for (unsigned i = 0; i < t->n_witnesses; i++)
        if (t->samples[path][i].was_full)
            return true;
    return rate >= BUSY_RATE;
}

/* The mean loss of the bad links to witnesses; 0 unless most are bad, and the nearest. */
static uint64_t own_loss(const struct link_test *t, bool others_are_as_busy)
{
    const bool sends = was_busy(t, OUTWARD, t->machine.sent),
               receives = was_busy(t, INWARD, t->machine.received);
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

/* Both directions of the link between witnesses that has lost least. */
static struct msg_link_sample least_lossy(const struct link_test *t)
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

static bool loses_much_less(const struct link_test *t, enum path path, uint64_t loss)
{
    uint64_t segments = 0, lost = 0;
    for (unsigned i = 0; i < t->n_witnesses; i++) {
        segments += t->samples[path][i].segments;
        lost += t->samples[path][i].lost;
    }
    const uint64_t expected = segments * loss / 1000;
    return expected >= EXPECTED_MIN && expected > SLOW_FACTOR * lost;
}

static bool is_sound(const struct loss_judge *j, const struct link_test *t)
{
    return MAX(t->machine.sent, t->machine.received) >= j->load / 2 &&
           loses_much_less(t, OUTWARD, j->loss) && loses_much_less(t, INWARD, j->loss);
}

/* A line between two sites, or a whole network, may lose packets for ever, and the test's own packets are among them.
 * Returns the pause. */
static unsigned count_empty_test(struct loss_judge *j, const struct link_test *t,
                                 const struct msg_link_sample *others, uint64_t now_ms)
{
    const uint64_t nearest =
        MAX(loss_of(&t->samples[OUTWARD][NEAREST]), loss_of(&t->samples[INWARD][NEAREST]));
    if (nearest >= LOSS_MIN && loss_of(others) < LOSS_MIN)
        return 0; /* it proves nothing, but points to this link */
    j->empty_tests = now_ms < j->empty_until_ms ? MIN(j->empty_tests + 1, EMPTY_MAX) : 1;
    j->empty_until_ms = now_ms + UINT64_C(2) * RETEST_MS;
    return j->empty_tests == EMPTY_MAX ? RETEST_MS : 0;
}

/* Each link carries at least a packet in each tick. */
uint64_t link_judge_loss_ms(uint64_t loss)
{
    return EXPECTED_MIN * 1000 * TICK_MS / MAX(loss, LOSS_MIN);
}

/* The second test rules out chance by its length, and congestion by loading the witnesses, too. */
struct link_plan link_judge_loss(struct loss_judge *j, const struct link_test *t, uint64_t now_ms)
{
    if (t->kind == CHECK_TEST)
        return (struct link_plan){{is_sound(j, t) ? FOUND_SOUND : FOUND_NOTHING}};
    const struct msg_link_sample others = least_lossy(t);
    const uint64_t certain = own_loss(t, others.rate >= t->machine.sent / SLOW_FACTOR);
    const uint64_t own = t->kind == SECOND_TEST ? certain : own_loss(t, true);
    const uint64_t expected = others.segments * own / 1000;
    if (expected <= SLOW_FACTOR * others.lost)
        return (struct link_plan){.pause_ms = count_empty_test(j, t, &others, now_ms)};
    if (t->kind == FIRST_TEST && certain == 0)
        return (struct link_plan){
            .next = SECOND_TEST, .rate = t->machine.sent, .pause_ms = RETEST_MS};
    if (t->kind == FIRST_TEST)
        return (struct link_plan){.next = SECOND_TEST, .ms = link_judge_loss_ms(own)};
    if (expected < EXPECTED_MIN)
        return (struct link_plan){0};
    j->empty_tests = 0;
    j->loss = own;
    j->load = j->padded_for;
    return (struct link_plan){{FOUND_SLOW, own, UINT64_C(1000) * others.lost / others.segments},
                              .pause_ms = RETEST_MS / 2};
}
