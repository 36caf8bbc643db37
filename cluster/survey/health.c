/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health.h"

#include <inttypes.h>
#include <stdarg.h>
#include "cluster/survey/finding.h"
#include "cluster/survey/health_heal.h"
#include "cluster/survey/health_backup.h"
#include "cluster/survey/health_scrub.h"

#define REPLICAS       3
#define ROOM_PERCENT   10 /* of a disk, that should be left for data */
#define CERT_DAYS      30
#define SLOW_LOG_MS    100
#define BEHIND_ENTRIES 100000 /* a follower this far back is not about to catch up */
#define DAY_S          86400

const char *health_name(enum health how)
{
    static const char *const names[] = {"well", "degraded", "not serving"};
    ASSERT(how < ARRAY_LEN(names));
    return names[how];
}

static void finding_clear(void *p)
{
    struct finding *f = p;
    g_free(f->text);
}

GArray *findings_new(void)
{
    GArray *a = g_array_new(FALSE, FALSE, sizeof(struct finding));
    g_array_set_clear_func(a, finding_clear);
    return a;
}

void findings_add(GArray *to, enum health how, const char *kind, uint32_t node, const char *fmt,
                  ...)
{
    struct finding f = {.how = how, .kind = kind, .node = node};
    va_list ap;
    va_start(ap, fmt);
    f.text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    g_array_append_val(to, f);
}

void findings_set_result(GArray *to, const char *result, uint64_t age_s)
{
    struct finding *f = &g_array_index(to, struct finding, to->len - 1);
    f->result = result;
    f->age_s = age_s;
}

/* --- nodes ------------------------------------------------------------------------------------ */

static bool leads(const struct status_node *n)
{
    for (uint32_t i = 0; i < n->reply->n_groups; i++)
        if (n->reply->groups[i].role == ROLE_LEADER)
            return true;
    return false;
}

/* A node without room gives way to others as a leader, if these have some. */
static void judge_disk(const struct status_node *n, GArray *ret)
{
    uint64_t total = status_counter(n->reply, "disk_total", 0),
             room = status_counter(n->reply, "disk_room", 0);
    if (total == 0 || room > total / 100 * ROOM_PERCENT)
        return;
    if (room == 0)
        findings_add(
            ret, leads(n) ? HEALTH_DOWN : HEALTH_DEGRADED, "disk-full", n->node,
            "n%u: its disk is full, it takes no writes; remove files, or give it more room",
            n->node);
    else
        findings_add(ret, HEALTH_DEGRADED, "disk-nearly-full", n->node,
                     "n%u: its disk has room for %" PRIu64 " MiB more, %" PRIu64
                     "%%; remove files, give it more room, or add a node",
                     n->node, room >> 20, room * 100 / total);
}

static void judge_certificate(const struct status_node *n, uint64_t now_s, GArray *ret)
{
    uint64_t ends = status_counter(n->reply, "certificate_ends", 0);
    if (ends == 0 || ends > now_s + (uint64_t)CERT_DAYS * DAY_S)
        return;
    if (ends <= now_s)
        findings_add(ret, HEALTH_DEGRADED, "certificate", n->node,
                     "n%u: its certificate has ended, so no new connection is made; renew it "
                     "(raftfsctl cert)",
                     n->node);
    else
        findings_add(ret, HEALTH_DEGRADED, "certificate", n->node,
                     "n%u: its certificate ends in %" PRIu64 " days; renew it (raftfsctl cert)",
                     n->node, (ends - now_s) / DAY_S);
}

static bool is_drained(const struct health_view *v, uint32_t node)
{
    for (uint32_t i = 0; i < v->members->n_members; i++)
        if (v->members->members[i].node == node)
            return v->members->members[i].roles & MEMBER_DRAINED;
    return false;
}

static void judge_node(const struct health_view *v, unsigned i, GArray *ret)
{
    const struct status_node *n = &v->nodes[i];
    if (is_drained(v, n->node))
        findings_add(
            ret, HEALTH_DEGRADED, "drained", n->node,
            "n%u is drained: it leads nothing; when its maintenance is over%s: raftfsctl node "
            "resume n%u",
            n->node, n->reply ? "" : ", start raftfsd there, then", n->node);
    else if (!n->reply)
        findings_add(
            ret, HEALTH_DEGRADED, "node-down", n->node,
            "n%u does not answer (%s); start raftfsd there, or if it is lost: raftfsctl node "
            "replace",
            n->node, v->errors[i]);
    if (!n->reply)
        return;
    if (n->reply->note.n)
        findings_add(ret, HEALTH_DEGRADED, "note", n->node, "n%u: %.*s", n->node,
                     (int)MIN(n->reply->note.n, 400u), (const char *)n->reply->note.p);
    judge_disk(n, ret);
    judge_certificate(n, v->now_s, ret);
    uint64_t log_ms = status_counter(n->reply, "log_sync_us", 0) / 1000;
    if (log_ms >= SLOW_LOG_MS)
        findings_add(ret, HEALTH_DEGRADED, "slow-disk", n->node,
                     "n%u: its disk takes %" PRIu64
                     " ms to write a piece of the log; look at the disk",
                     n->node, log_ms);
}

/* --- groups ----------------------------------------------------------------------------------- */

/* "n1, n3", those that the group needs; the leader knows them, or else group 0. */
static char *list_silent(const struct health_view *v, const struct group_view *g)
{
    GString *out = g_string_new(NULL);
    const struct group_place *p = status_place(v->groups, g->gid);
    for (unsigned i = 0; i < v->n; i++) {
        bool member = g->gid == 0 || !p;
        for (uint32_t k = 0; p && k < p->n_home; k++)
            member |= p->home[k].node == v->nodes[i].node;
        if (member && !v->nodes[i].reply)
            g_string_append_printf(out, "%sn%u", out->len ? ", " : "", v->nodes[i].node);
    }
    return g_string_free(out, FALSE);
}

static void judge_behind(const struct group_view *g, GArray *ret)
{
    for (uint32_t i = 0; g->leader && i < g->status->n_members; i++) {
        const struct member_status *m = &g->status->members[i];
        if (m->node != g->leader && m->match + BEHIND_ENTRIES < g->status->last &&
            m->heard_ms < 3000)
            findings_add(ret, HEALTH_DEGRADED, "behind", m->node,
                         "n%u lacks %" PRIu64
                         " entries of group %u; it is catching up, or too slow",
                         m->node, g->status->last - m->match, g->gid);
    }
}

static void judge_group(const struct health_view *v, const struct group_view *g, GArray *ret)
{
    unsigned voters = g->status->n_voters;
    if (!g->quorum) {
        g_autofree char *silent = list_silent(v, g);
        if (silent[0])
            findings_add(ret, HEALTH_DOWN, "no-quorum", 0,
                         "group %u does not serve: too few of its nodes are up; start %s", g->gid,
                         silent);
        else
            findings_add(ret, HEALTH_DOWN, "no-leader", 0,
                         "group %u has no leader; an election should end this in a few seconds",
                         g->gid);
        return;
    }
    if (g->n_up < voters && (g->n_up - 1) * 2 <= voters)
        findings_add(ret, HEALTH_DEGRADED, "last-majority", 0,
                     "group %u stops if one more of its nodes fails", g->gid);
    if (g->gid != 0 && voters < REPLICAS && v->n >= REPLICAS)
        findings_add(ret, HEALTH_DEGRADED, "few-replicas", 0,
                     "group %u has %u replica%s and not %u; run: raftfsctl rebalance", g->gid,
                     voters, voters == 1 ? "" : "s", REPLICAS);
    judge_behind(g, ret);
}

/* --- all -------------------------------------------------------------------------------------- */

static int worst_first(const void *a, const void *b)
{
    const struct finding *x = a, *y = b;
    return (int)y->how - (int)x->how;
}

void health_judge(const struct health_view *v, GArray *ret)
{
    for (guint i = 0; i < v->groups->all->len; i++)
        judge_group(v, &g_array_index(v->groups->all, struct group_view, i), ret);
    if (v->groups->all->len == 0)
        findings_add(ret, HEALTH_DOWN, "no-quorum", 0, "no node answers; start raftfsd on them");
    for (unsigned i = 0; i < v->n; i++)
        judge_node(v, i, ret);
    if (v->level->level < v->level->next) {
        g_autoptr(GString) line = g_string_new(NULL);
        status_level_text(v->level, line);
        g_string_truncate(line, line->len - 1);
        findings_add(ret, HEALTH_DEGRADED, "upgrade", 0, "an upgrade is half done: %s", line->str);
    }
    health_judge_healing(v, ret);
    health_scrub(v, ret);
    health_backup(v, ret);
    g_array_sort(ret, worst_first);
}

enum health findings_worst(const GArray *findings)
{
    return findings->len ? g_array_index(findings, struct finding, 0).how : HEALTH_WELL;
}

void findings_text(const GArray *findings, GString *out)
{
    g_string_append_printf(out, "%s\n", health_name(findings_worst(findings)));
    for (guint i = 0; i < findings->len; i++)
        g_string_append_printf(out, "%s\n", g_array_index(findings, struct finding, i).text);
}

void findings_json(const GArray *findings, struct json *j)
{
    json_open(j, NULL, '{');
    json_string(j, "health", health_name(findings_worst(findings)));
    json_open(j, "findings", '[');
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        json_open(j, NULL, '{');
        json_string(j, "health", health_name(f->how));
        json_string(j, "kind", f->kind);
        if (f->node)
            json_number(j, "node", f->node);
        else
            json_null(j, "node");
        json_string(j, "text", f->text);
        if (f->result) {
            json_string(j, "result", f->result);
            json_number(j, "age_seconds", f->age_s);
        }
        json_close(j, '}');
    }
    json_close(j, ']');
    json_close(j, '}');
}
