/* SPDX-License-Identifier: Apache-2.0 */
/* When a verdict begins and ends (verdict_plan.h). */
#include "cluster/node/slow/verdict_plan.h"

#include "tests/lib/t.h"

/* One letter is one event. A number after it is a figure, or for `w` seconds, or for `o` nodes:
 *   s  found slow     g  found sound     b  found only busy     w  wait     o  others have a later verdict
 * `+` expects that the verdict holds, and `-` that it does not. */
struct history {
    const char *name, *events;
    enum slow_part part;
    unsigned nodes; /* 0: three */
};

static const struct history histories[] = {
    {"a verdict outlasts its evidence by a minute", "- s400 + w59 + w1 -"},
    {"new evidence renews it", "s400 w50 s400 w59 + w1 -"},
    {"a relapse doubles its time", "s400 w60 s400 w119 + w1 - s400 w239 + w1 -"},
    {"it lasts 32 minutes at most",
     "s400 w60 s400 w120 s400 w240 s400 w480 s400 w960 s400 w1920 s400 w1919 + w1 -"},
    {"a relapse after a long time is none", "s400 w1980 s400 w60 -"},
    {"good figures end it", "s400 g -"},
    {"a relapse doubles the good figures that end it", "s400 g s400 g + g - s400 g g g + g -"},
    {"a bad figure cancels the good ones before it", "s400 g s400 g s400 g +"},
    {"a part that has recovered gets the next verdict at once", "s400 g s400 +"},
    {"a disk that was only busy loses it", "s400 b -", SLOW_READS},
    {"the same load then gives no other for a while", "s400 b w59 s400 - w1 s400 +", SLOW_READS},
    {"a much worse figure does", "s400 b s1599 - s1600 +", SLOW_READS},
    {"of three nodes, the successor's verdict withdraws it", "s400 o1 -"},
    {"of five, it takes two", "s400 o1 + o2 -", .nodes = 5},
    {"a node without peers keeps it", "s400 o0 +", .nodes = 1},
    {"a verdict that follows the leadership does not return", "s400 o1 s400 - s101 - s100 +",
     SLOW_LINK},
    {"a slow link that has moved on may return", "s400 w15 s400 o1 - s400 +", SLOW_LINK},
    {"so may slow reads", "s400 o1 - s400 +", SLOW_READS},
};

static void play(const struct history *h)
{
    struct verdict v = {.part = h->part};
    uint64_t now_ms = 1000;
    g_auto(GStrv) events = g_strsplit(h->events, " ", 0);
    for (unsigned i = 0; events[i]; i++) {
        const char kind = events[i][0];
        const uint64_t number = g_ascii_strtoull(events[i] + 1, NULL, 10);
        const struct verdict_peers peers = {(h->nodes ? h->nodes : 3) - 1,
                                            kind == 'o' ? (unsigned)number : 0};
        const struct finding f = {kind == 's'   ? FOUND_SLOW
                                  : kind == 'g' ? FOUND_SOUND
                                  : kind == 'b' ? FOUND_BUSY
                                                : FOUND_NOTHING,
                                  number, 1};
        now_ms += kind == 'w' ? number * 1000 : 0;
        verdict_plan_finding(&v, f, now_ms);
        verdict_plan_review(&v, peers, now_ms);
        if ((kind == '+' && !v.holds) || (kind == '-' && v.holds))
            fail_msg("%s: event %u of \"%s\"", h->name, i + 1, h->events);
    }
}

TEST(each_history_leaves_the_verdict_as_its_table_says)
{
    for (size_t i = 0; i < ARRAY_LEN(histories); i++)
        play(&histories[i]);
}

T_MAIN()
