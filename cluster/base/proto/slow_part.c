/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/slow_part.h"

#define CHECK_DISK "check the disk of its data directory, and what else uses that disk"
#define CHECK_LINK "check its cable, network card and switch port"

static const struct {
    const char *name, *before, *unit, *after, *elsewhere, *advice;
    double divisor;
} parts[SLOW_PARTS] = {
    [SLOW_DISK] = {"slow_disk", "its disk takes", " ms", " for a log write", "on other nodes",
                   CHECK_DISK, 1000},
    [SLOW_READS] = {"slow_reads", "its disk takes", " ms", " for a read", "on other nodes",
                    CHECK_DISK, 1000},
    [SLOW_LINK] = {"slow_link", "its network link carries only", " Mbit/s", "",
                   "or more between other nodes", CHECK_LINK, 125000},
    [LOSSY_LINK] = {"lossy_link", "its network link loses", "%", " of the packets",
                    "between other nodes", CHECK_LINK, 10},
};

const char *slow_part_name(enum slow_part part)
{
    ASSERT(part < SLOW_PARTS);
    return parts[part].name;
}

char *slow_verdict_text(const struct slow_verdict *v)
{
    ASSERT(v->part < SLOW_PARTS);
    const typeof(parts[0]) *p = &parts[v->part];
    const double own = (double)v->own / p->divisor, others = (double)v->others / p->divisor;
    g_autofree char *age =
        v->age_s > 0 ? g_strdup_printf(" (measured %u s ago)", v->age_s) : g_strdup("");
    return g_strdup_printf("%s %.*f%s%s, against %.*f%s %s%s; %s", p->before, own < 10, own,
                           p->unit, p->after, others < 10, others, p->unit, p->elsewhere, age,
                           p->advice);
}
