/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_slow.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/proto/slow_part.h"
#include "cluster/survey/health/redundancy.h"

#define SLOW_LOG_MS 100
/* A large write takes its time, above all while the stores write the same data. */
#define SLOW_BYTES_PER_MS 2000

/* Behind a bad link, the node itself may not answer in time. `own` is 0 if there is no verdict. */
static struct slow_verdict find_verdict(const struct health_view *v, const struct status_node *n,
                                        enum slow_part part)
{
    struct slow_verdict found = counter_verdict(n->reply, 0, part);
    for (unsigned i = 0; !n->reply && found.own == 0 && i < v->n; i++)
        found = counter_verdict(v->nodes[i].reply, n->node, part);
    return found;
}

static void add_verdict(GArray *findings, enum health how, uint32_t node,
                        const struct slow_verdict *verdict, const char *effect)
{
    g_autofree char *text = slow_verdict_text(verdict);
    findings_add(findings, how, SLOW_DISK_PARTS >> verdict->part & 1 ? "slow-disk" : "slow-link",
                 node, "n%u: %s%s", node, text, effect);
}

static uint64_t log_us_of(const struct status_node *n)
{
    return counter_value(n->reply, COUNTER_log_sync_us, 0);
}

static bool logs_slowly(const struct status_node *n)
{
    return n->reply &&
           log_us_of(n) / 1000 >=
               SLOW_LOG_MS + counter_value(n->reply, COUNTER_log_sync_bytes, 0) / SLOW_BYTES_PER_MS;
}

/* Whether half of some group's voters have slow disks, and this node is one of them. */
static bool holds_up_a_group(const struct health_view *v, uint32_t node)
{
    for (guint i = 0; i < v->groups->all->len; i++) {
        const struct group_view *g = &g_array_index(v->groups->all, struct group_view, i);
        struct replica_view all[NODES_MAX];
        const unsigned n = redundancy_members(v->groups, g, all);
        unsigned slow = 0;
        bool is_among = false;
        for (const struct replica_view *r = all; r < all + n; r++)
            if (r->answers && replica_votes(&r->is) &&
                logs_slowly(status_node(v->groups, r->is.node))) {
                slow++;
                is_among |= r->is.node == node;
            }
        if (is_among && 2 * slow >= g->status->n_voters && status_group_in_use(v->groups, g->gid))
            return true;
    }
    return false;
}

/* The longest log write among the nodes that are much faster than n; 0: there is none. */
static uint64_t faster_log_us(const struct health_view *v, const struct status_node *n)
{
    uint64_t longest = 0;
    for (const struct status_node *other = v->nodes; other < v->nodes + v->n; other++)
        if (log_us_of(other) <= log_us_of(n) / SLOW_FACTOR && !logs_slowly(other))
            longest = MAX(longest, log_us_of(other));
    return longest;
}

static const char *effect_of(const struct health_view *v, uint32_t node, enum slow_part part)
{
    if (SLOW_DISK_PARTS >> part & 1 || member_roles(v->members, node) & MEMBER_DRAINED)
        return ". Meanwhile it lets other nodes lead";
    return ". Meanwhile it lets other nodes lead; to move its guests and tasks too: raftfsctl node "
           "drain";
}

static void judge_part(const struct health_view *v, const struct status_node *n,
                       enum slow_part part, GArray *notices, GArray *rest)
{
    const struct slow_verdict verdict = find_verdict(v, n, part);
    /* For a node without a verdict, which may be idle. */
    const struct slow_verdict log = {
        .part = SLOW_DISK, .own = log_us_of(n), .others = faster_log_us(v, n)};
    const bool log_is_slow = part == SLOW_DISK && logs_slowly(n);
    const bool holds_up = log_is_slow && holds_up_a_group(v, n->node);
    if (verdict.own > 0 && holds_up)
        add_verdict(rest, HEALTH_DEGRADED, n->node, &verdict, "");
    else if (verdict.own > 0)
        add_verdict(notices, HEALTH_WELL, n->node, &verdict, effect_of(v, n->node, part));
    else if (log_is_slow && !holds_up && log.others > 0)
        add_verdict(notices, HEALTH_WELL, n->node, &log, "");
    else if (log_is_slow)
        findings_add(rest, HEALTH_DEGRADED, "slow-disk", n->node,
                     "n%u: its disk takes %" PRIu64 " ms for a log write; check the disk", n->node,
                     log.own / 1000);
}

void health_slow(const struct health_view *v, GArray *notices, GArray *rest)
{
    for (const struct status_node *n = v->nodes; n < v->nodes + v->n; n++)
        for (enum slow_part part = 0; part < SLOW_PARTS; part++)
            judge_part(v, n, part, notices, rest);
}
