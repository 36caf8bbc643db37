/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/verdict.h"
#include "cluster/base/proto/counters.h"
#include "cluster/node/link/peer.h"

struct verdicts {
    struct verdict of[SLOW_PARTS];
};

bool verdict_holds(const struct node *n, enum slow_part part)
{
    return n->verdicts->of[part].holds;
}

static struct slow_verdict describe(const struct node *n, enum slow_part part)
{
    const struct verdict *v = &n->verdicts->of[part];
    return (struct slow_verdict){(uint8_t)part, v->own, v->others,
                                 (uint32_t)((n->now * TICK_MS - v->found_ms) / 1000)};
}

static void announce(struct node *n, enum slow_part part, enum verdict_change change)
{
    static const char *const reasons[] = {
        [VERDICT_EXPIRED] = "it has not been found slow again",
        [VERDICT_RECOVERED] = "it is like those of the other nodes again",
        [VERDICT_ONLY_BUSY] = "it was only busy",
        [VERDICT_OUTVOTED] = "other nodes have been found as slow",
    };
    if (change == VERDICT_GIVEN) {
        const struct slow_verdict verdict = describe(n, part);
        g_autofree char *text = slow_verdict_text(&verdict);
        n->slow_parts |= 1U << part;
        node_log(n, LOG_WARN, "slow part=%s: %s", slow_part_name(part), text);
    } else if (change != VERDICT_SAME) {
        n->slow_parts &= ~(1U << part);
        node_log(n, LOG_INFO, "slow-ended part=%s: %s", slow_part_name(part), reasons[change]);
    }
}

void verdict_take(struct node *n, enum slow_part part, struct finding f)
{
    announce(n, part, verdict_plan_finding(&n->verdicts->of[part], f, n->now * TICK_MS));
}

static struct verdict_peers count_peers(const struct node *n, enum slow_part part)
{
    struct verdict_peers peers = {0};
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct report *r = report_latest(n->peers[i]);
        peers.n += n->peers[i]->link != NULL;
        const uint64_t most_age_ms = (r->verdicts[part].age_s + UINT64_C(1)) * 1000;
        peers.n_later += (r->slow_parts >> part & 1) &&
                         n->verdicts->of[part].found_ms + most_age_ms < r->at * TICK_MS;
    }
    return peers;
}

void verdicts_tick(struct node *n)
{
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        if (verdict_holds(n, part))
            announce(n, part,
                     verdict_plan_review(&n->verdicts->of[part], count_peers(n, part),
                                         n->now * TICK_MS));
}

uint32_t verdicts_list(const struct node *n, struct slow_verdict ret[SLOW_PARTS])
{
    uint32_t count = 0;
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        if (verdict_holds(n, part))
            ret[count++] = describe(n, part);
    return count;
}

void verdict_counters(struct node *n, struct counter_list *list)
{
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        if (verdict_holds(n, part))
            counter_add_verdict(list, 0, describe(n, part));
    for (unsigned i = 0; i < n->n_peers; i++) {
        const struct report *r = report_latest(n->peers[i]);
        for (enum slow_part part = 0; part < SLOW_PARTS; part++) {
            struct slow_verdict v = r->verdicts[part];
            v.age_s += (uint32_t)((n->now - r->at) / HOUSE_TICKS);
            if (r->slow_parts >> part & 1)
                counter_add_verdict(list, n->peers[i]->id, v);
        }
    }
}

void verdicts_init(struct node *n)
{
    n->verdicts = g_new0(struct verdicts, 1);
    for (enum slow_part part = 0; part < SLOW_PARTS; part++)
        n->verdicts->of[part].part = part;
}

void verdicts_finish(struct node *n)
{
    g_free(TAKE(n->verdicts));
}
