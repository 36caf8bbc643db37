/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/slow/verdict_plan.h"

#define HOLD_MS       UINT64_C(60000)
#define DOUBLINGS_MAX 5U

static bool is_much_worse(const struct verdict *v, uint64_t figure)
{
    return v->part == SLOW_LINK ? figure <= v->own / SLOW_FACTOR : figure / SLOW_FACTOR >= v->own;
}

static enum verdict_change give(struct verdict *v, struct finding f, uint64_t now_ms)
{
    if (v->is_excused && now_ms < v->until_ms && !is_much_worse(v, f.own))
        return VERDICT_SAME;
    const bool is_new = !v->holds;
    const bool is_relapse = v->until_ms > 0 && now_ms < v->until_ms + (HOLD_MS << DOUBLINGS_MAX);
    const unsigned doublings = is_relapse ? MIN(v->doublings + is_new, DOUBLINGS_MAX) : 0;
    *v = (struct verdict){
        .part = v->part,
        .holds = true,
        .own = MAX(f.own, 1), /* a counter of 0 means no verdict */
        .others = f.others,
        .found_ms = now_ms,
        .until_ms = now_ms + (HOLD_MS << doublings),
        .doublings = doublings,
        .was_renewed = !is_new,
    };
    return is_new ? VERDICT_GIVEN : VERDICT_SAME;
}

static enum verdict_change end(struct verdict *v, enum verdict_change why, bool is_excused)
{
    v->holds = false;
    v->is_excused = is_excused;
    return why;
}

enum verdict_change verdict_plan_finding(struct verdict *v, struct finding f, uint64_t now_ms)
{
    if (f.kind == FOUND_SLOW)
        return give(v, f, now_ms);
    if (v->holds && f.kind == FOUND_BUSY)
        return end(v, VERDICT_ONLY_BUSY, true);
    if (v->holds && f.kind == FOUND_SOUND && ++v->times_sound >= 1U << v->doublings)
        return end(v, VERDICT_RECOVERED, false);
    return VERDICT_SAME;
}

enum verdict_change verdict_plan_review(struct verdict *v, struct verdict_peers peers,
                                        uint64_t now_ms)
{
    if (v->holds && now_ms >= v->until_ms)
        return end(v, VERDICT_EXPIRED, false);
    if (v->holds && peers.n_later > 0 && 2 * (peers.n_later + 1) > peers.n + 1)
        return end(v, VERDICT_OUTVOTED, !v->was_renewed && v->part != SLOW_READS);
    return VERDICT_SAME;
}
