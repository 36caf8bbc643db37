/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/cuts.h"

bool cuts_are_drawn(const struct sim *s)
{
    return !s->options.profile && s->profile.operators == 0 && s->options.seed % 3 == 0;
}

unsigned cuts_third_node(const struct sim *s, unsigned a, unsigned b)
{
    if (!s->cuts_stay || !net_is_cut(s, a, b))
        return 0;
    for (unsigned via = 1; via <= s->n; via++)
        if (!net_is_cut(s, a, via) && !net_is_cut(s, via, b))
            return via;
    return 0;
}

static bool all_can_meet(const struct sim *s)
{
    for (unsigned a = 0; a <= s->n; a++)
        for (unsigned b = a + 1; b <= s->n; b++)
            if (net_is_cut(s, a, b) && !cuts_third_node(s, a, b))
                return false;
    return true;
}

static void try_cut(struct sim *s, unsigned from, unsigned to, bool both_ways)
{
    if (net_is_cut(s, from, to))
        return;
    net_block(s, from, to, true);
    if (!all_can_meet(s)) {
        net_block(s, from, to, false);
        return;
    }
    net_block(s, to, from, both_ways);
    if (from == 0 || to == 0)
        net_break_between(s, 0, MAX(from, to));
    trace_line(s, "FAULT the link %u %s %u stays cut", from, both_ways ? "<->" : "->", to);
    s->counters.lasting_cuts++;
}

void cuts_begin(struct sim *s)
{
    struct rng *r = &s->net_rng;
    unsigned places = s->n + 1;
    s->cuts_stay = true;
    for (uint64_t tries = 1 + rng_below(r, (uint64_t)places * 2); tries > 0; tries--) {
        unsigned from = (unsigned)rng_below(r, places);
        unsigned to = (from + 1 + (unsigned)rng_below(r, places - 1)) % places;
        try_cut(s, from, to, rng_below(r, 2));
    }
}

void cuts_end(struct sim *s)
{
    if (!s->cuts_stay)
        return;
    trace_line(s, "the cut links are whole again");
    s->cuts_stay = false;
    for (unsigned a = 0; a <= s->n; a++)
        for (unsigned b = 0; b <= s->n; b++)
            net_block(s, a, b, false);
}
