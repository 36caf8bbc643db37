/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_slow.h"

#include <inttypes.h>
#include "cluster/base/proto/slow_part.h"

#define SLOW_LOG_MS 100
/* A large write takes its time, above all while the stores write the same data. */
#define SLOW_BYTES_PER_MS 2000

static uint64_t counter_of(const struct status_node *n, const char *prefix, enum slow_part part,
                           const char *suffix)
{
    g_autofree char *name = g_strconcat(prefix, slow_part_name(part), suffix, NULL);
    return n->reply ? status_counter(n->reply, name, 0) : 0;
}

static struct slow_verdict verdict_at(const struct status_node *n, const char *prefix,
                                      enum slow_part part)
{
    return (struct slow_verdict){
        .part = (uint8_t)part,
        .own = counter_of(n, prefix, part, ""),
        .others = counter_of(n, prefix, part, "_others"),
        .age_s = (uint32_t)counter_of(n, prefix, part, "_age_s"),
    };
}

/* Behind a bad link, the node itself may not answer in time. `own` is 0 if there is no verdict. */
static struct slow_verdict find_verdict(const struct health_view *v, const struct status_node *n,
                                        enum slow_part part)
{
    g_autofree char *prefix = g_strdup_printf("n%u_", n->node);
    struct slow_verdict found = verdict_at(n, "", part);
    for (unsigned i = 0; !n->reply && found.own == 0 && i < v->n; i++)
        found = verdict_at(&v->nodes[i], prefix, part);
    return found;
}

static void add_notice(GArray *notices, uint32_t node, const struct slow_verdict *verdict,
                       const char *effect)
{
    g_autofree char *text = slow_verdict_text(verdict);
    findings_add(notices, HEALTH_WELL,
                 SLOW_DISK_PARTS >> verdict->part & 1 ? "slow-disk" : "slow-link", node,
                 "n%u: %s%s", node, text, effect);
}

static uint64_t log_us_of(const struct status_node *n)
{
    return n->reply ? status_counter(n->reply, "log_sync_us", 0) : 0;
}

static bool logs_slowly(const struct status_node *n)
{
    return n->reply &&
           log_us_of(n) / 1000 >=
               SLOW_LOG_MS + status_counter(n->reply, "log_sync_bytes", 0) / SLOW_BYTES_PER_MS;
}

/* Without a verdict: the node is idle, or of an older release, or the others are slow, too. */
static void judge_log(const struct health_view *v, const struct status_node *n, GArray *notices,
                      GArray *rest)
{
    struct slow_verdict verdict = {.part = SLOW_DISK, .own = log_us_of(n)};
    unsigned faster = 0, slow = 0;
    for (const struct status_node *other = v->nodes; other < v->nodes + v->n; other++) {
        slow += logs_slowly(other);
        if (log_us_of(other) == 0 || log_us_of(other) > verdict.own / SLOW_FACTOR ||
            logs_slowly(other))
            continue;
        faster++;
        verdict.others = MAX(verdict.others, log_us_of(other));
    }
    if (faster > 0 && 2 * slow <= v->n)
        add_notice(notices, n->node, &verdict, "");
    else
        findings_add(rest, HEALTH_DEGRADED, "slow-disk", n->node,
                     "n%u: its disk takes %" PRIu64 " ms for a log write; check the disk", n->node,
                     verdict.own / 1000);
}

void health_slow(const struct health_view *v, GArray *notices, GArray *rest)
{
    for (const struct status_node *n = v->nodes; n < v->nodes + v->n; n++)
        for (enum slow_part part = 0; part < SLOW_PARTS; part++) {
            const struct slow_verdict verdict = find_verdict(v, n, part);
            if (verdict.own > 0)
                add_notice(notices, n->node, &verdict, ". Meanwhile it lets other nodes lead");
            else if (part == SLOW_DISK && logs_slowly(n))
                judge_log(v, n, notices, rest);
        }
}
