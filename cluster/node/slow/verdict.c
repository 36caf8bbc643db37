/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/verdict.h"
#include "cluster/node/link/peer.h"

#define HOLD_TICKS    TICKS(60000)
#define DOUBLINGS_MAX 5U

struct verdicts {
    struct {
        uint64_t own, others;
        uint64_t given_at, until; /* ticks; 0: never */
        unsigned doublings;
    } of[SLOW_PARTS];
};

static bool holds(const struct node *n, enum slow_part part)
{
    return n->slow_parts >> part & 1;
}

static struct slow_verdict describe(const struct node *n, enum slow_part part)
{
    const typeof(n->verdicts->of[0]) *v = &n->verdicts->of[part];
    return (struct slow_verdict){(uint8_t)part, v->own, v->others,
                                 (uint32_t)((n->now - v->given_at) / HOUSE_TICKS)};
}

void verdict_give(struct node *n, enum slow_part part, uint64_t own, uint64_t others)
{
    typeof(n->verdicts->of[0]) *v = &n->verdicts->of[part];
    v->own = MAX(own, 1); /* a counter of 0 means no verdict */
    v->others = others;
    v->given_at = n->now;
    if (!holds(n, part)) {
        const bool is_relapse = v->until > 0 && n->now - v->until < HOLD_TICKS << DOUBLINGS_MAX;
        const struct slow_verdict verdict = describe(n, part);
        g_autofree char *text = slow_verdict_text(&verdict);
        node_log(n, LOG_WARN, "slow part=%s: %s", slow_part_name(part), text);
        v->doublings = is_relapse ? MIN(v->doublings + 1, DOUBLINGS_MAX) : 0;
    }
    v->until = n->now + (HOLD_TICKS << v->doublings);
    n->slow_parts |= 1U << part;
}

void verdicts_tick(struct node *n)
{
    for (enum slow_part part = 0; part < SLOW_PARTS; part++) {
        if (!holds(n, part) || n->now < n->verdicts->of[part].until)
            continue;
        n->slow_parts &= ~(1U << part);
        node_log(n, LOG_INFO, "slow-ended part=%s", slow_part_name(part));
    }
}

uint32_t verdicts_list(const struct node *n, struct slow_verdict ret[SLOW_PARTS])
{
    uint32_t count = 0;
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        if (holds(n, part))
            ret[count++] = describe(n, part);
    return count;
}

static uint32_t add_counters(struct arena *a, const char *prefix, struct slow_verdict v,
                             struct counter *ret, uint32_t count, uint32_t max)
{
    const char *name = arena_printf(a, "%s%s", prefix, slow_part_name(v.part));
    if (count + 3 > max)
        return count;
    ret[count++] = (struct counter){bytes_str(name), v.own};
    ret[count++] = (struct counter){bytes_str(arena_printf(a, "%s_others", name)), v.others};
    ret[count++] = (struct counter){bytes_str(arena_printf(a, "%s_age_s", name)), v.age_s};
    return count;
}

uint32_t verdict_counters(struct node *n, struct counter *ret, uint32_t count, uint32_t max)
{
    struct arena *a = &n->scratch;
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        if (holds(n, part))
            count = add_counters(a, "", describe(n, part), ret, count, max);
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct report *r = report_latest(n->peers[i]);
        for (enum slow_part part = 0; part < SLOW_PARTS; part++) {
            struct slow_verdict v = r->verdicts[part];
            v.age_s += (uint32_t)((n->now - r->at) / HOUSE_TICKS);
            if (r->slow_parts >> part & 1)
                count =
                    add_counters(a, arena_printf(a, "n%u_", n->peers[i]->id), v, ret, count, max);
        }
    }
    return count;
}

void verdicts_init(struct node *n)
{
    n->verdicts = g_new0(struct verdicts, 1);
}

void verdicts_finish(struct node *n)
{
    g_free(TAKE(n->verdicts));
}
