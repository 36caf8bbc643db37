/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verdict_plan.h - when the verdict on one part begins and ends, as a pure function of what was found.
 *
 * The rules:
 *   - A node that leads nothing has little load, and so may look well. Therefore a verdict outlasts its evidence by
 *     a minute. Each relapse doubles that, up to 32 minutes.
 *   - A part that is found sound loses its verdict at once. Each relapse doubles how often it must be found so.
 *   - Most nodes cannot be worse than most. So a verdict is withdrawn once later ones of other nodes make a majority
 *     with it. Of three nodes, that takes only the successor's.
 *   - If the load has caused a verdict, the same figure gives no other for as long as that one would have lasted.
 *     Else the leadership would go round in circles. The load also counts as the cause if a verdict is withdrawn
 *     before it was ever renewed; but not for reads, which are probed to find that out.
 */
#pragma once

#include "cluster/base/proto/slow_part.h"

enum finding_kind {
    FOUND_NOTHING,
    FOUND_SLOW,
    FOUND_SOUND, /* under a load like the one that has shown it slow */
    FOUND_BUSY,  /* it was slow only because of its load */
};

/* The result of comparing a part with those of the other nodes (disk_judge.h, link_judge.h). */
struct finding {
    enum finding_kind kind;
    uint64_t own, others; /* FOUND_SLOW: the figures, in the part's unit */
};

/* All zero but `part` at first. */
struct verdict {
    enum slow_part part;
    bool holds;
    uint64_t own, others; /* of the last FOUND_SLOW */
    uint64_t found_ms, until_ms;
    unsigned doublings;
    unsigned times_sound; /* since then */
    bool was_renewed;
    bool is_excused; /* until until_ms */
};

/* What the other nodes that are linked say of the same part. */
struct verdict_peers {
    unsigned n;
    unsigned n_later; /* that have a verdict with later evidence than ours */
};

enum verdict_change {
    VERDICT_SAME,
    VERDICT_GIVEN,
    VERDICT_EXPIRED,
    VERDICT_RECOVERED,
    VERDICT_ONLY_BUSY,
    VERDICT_OUTVOTED,
};

enum verdict_change verdict_plan_finding(struct verdict *v, struct finding f, uint64_t now_ms);
enum verdict_change verdict_plan_review(struct verdict *v, struct verdict_peers peers,
                                        uint64_t now_ms);
