/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/survey/detours.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/health_backup.h"
#include "cluster/survey/health/health_balance.h"
#include "cluster/survey/health/health_certs.h"
#include "cluster/survey/health/health_delegation.h"
#include "cluster/survey/health/health_evicted.h"
#include "cluster/survey/health/health_heal.h"
#include "cluster/survey/health/health_jobs.h"
#include "cluster/survey/health/health_mounts.h"
#include "cluster/survey/health/health_pages.h"
#include "cluster/survey/health/health_redundancy.h"
#include "cluster/survey/health/health_refused.h"
#include "cluster/survey/health/health_scrub.h"
#include "cluster/survey/health/health_settings.h"
#include "cluster/survey/health/health_slow.h"
#include "cluster/survey/health/health_zones.h"
#include "cluster/survey/older_mounts.h"
#include "cluster/survey/health/redundancy.h"
#include "cluster/survey/refused_programs.h"
#include "cluster/survey/snapshot_list.h"

#define ROOM_PERCENT 10 /* of a disk, that should be left for data */
#define BACKLOG_MAX  MIB(32)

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

static bool disk_is_full(const struct status_node *n)
{
    return n && n->reply && counter_value(n->reply, COUNTER_disk_total, 0) > 0 &&
           counter_value(n->reply, COUNTER_disk_room, 0) == 0;
}

/* A leader without room hands over. It may pick any voter that is ready, so all of them need room. */
static bool has_successor(const struct status_groups *groups, const struct group_view *g)
{
    struct replica_view all[NODES_MAX];
    unsigned n = redundancy_members(groups, g, all), ready = 0;
    for (unsigned i = 0; i < n; i++) {
        if (all[i].is.node == g->leader || !replica_counts(&all[i].is))
            continue;
        if (disk_is_full(status_node(groups, all[i].is.node)))
            return false;
        ready++;
    }
    return ready > 0;
}

static bool stops_writes(const struct status_groups *groups, const struct status_node *n)
{
    for (guint i = 0; disk_is_full(n) && i < groups->all->len; i++) {
        const struct group_view *g = &g_array_index(groups->all, struct group_view, i);
        if (g->leader == n->node && g->status->shards > 0 && !has_successor(groups, g))
            return true;
    }
    return false;
}

static bool disk_is_short(const struct status_node *n)
{
    uint64_t total = counter_value(n->reply, COUNTER_disk_total, 0);
    return total > 0 && counter_value(n->reply, COUNTER_disk_room, 0) <= total / 100 * ROOM_PERCENT;
}

static void judge_disk(const struct status_node *n, bool stops, GArray *ret)
{
    uint64_t total = counter_value(n->reply, COUNTER_disk_total, 0),
             room = counter_value(n->reply, COUNTER_disk_room, 0);
    if (!disk_is_short(n))
        return;
    if (room == 0)
        findings_add(ret, stops ? HEALTH_DOWN : HEALTH_DEGRADED, "disk-full", n->node,
                     "n%u: its disk is full, so it accepts no writes; remove files, enlarge the "
                     "disk, or add "
                     "a node",
                     n->node);
    else
        findings_add(ret, HEALTH_DEGRADED, "disk-nearly-full", n->node,
                     "n%u: its disk has only %" PRIu64 " MiB left (%" PRIu64
                     "%%); remove files, enlarge the disk, or add a node",
                     n->node, room >> 20, room * 100 / total);
}

static bool has_finding(const GArray *findings, uint32_t node, const char *kind)
{
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        if (f->node == node && strcmp(f->kind, kind) == 0)
            return true;
    }
    return false;
}

/* A node's note (cluster/node/status.c) that only repeats what other findings say of all groups. */
static bool is_said_elsewhere(const struct status_node *n)
{
    static const char *const notes[] = {
        "no quorum:",
        "no leader:",
        "the new leader's",
        "damaged:",
        "damaged store",
        "went back in time:",
        "receiving a snapshot",
        "the disk is nearly full",
        "the disk is full",
        "a log write has been",
        "receiving a state transfer",
    };
    for (size_t i = 0; i < ARRAY_LEN(notes); i++)
        if (bytes_has_prefix(n->reply->note, bytes_str(notes[i])))
            return true;
    return false;
}

static void judge_node(const struct health_view *v, const struct status_node *n,
                       const GArray *causes, GArray *ret)
{
    if (n->reply->note.n && !is_said_elsewhere(n))
        findings_add(ret, HEALTH_DEGRADED, "note", n->node, "n%u: %.*s", n->node,
                     (int)MIN(n->reply->note.n, 400u), (const char *)n->reply->note.p);
    bool stops = stops_writes(v->groups, n);
    if (stops || !has_finding(causes, n->node, "disk-full"))
        judge_disk(n, stops, ret);
    const uint64_t hang_s = counter_value(n->reply, COUNTER_read_hang_ms, 0) / 1000;
    if (hang_s > 0)
        findings_add(
            ret, HEALTH_DEGRADED, "reads-hang", n->node,
            "n%u: its disk has not answered a read for %" PRIu64
            " s; check the disk of its data directory, and if that is broken, kill raftfsd",
            n->node, hang_s);
}

/* --- all -------------------------------------------------------------------------------------- */

/* A new cluster begins at the lowest level, too. That is no upgrade. */
static void judge_level(const struct health_view *v, GArray *ret)
{
    const struct status_level *l = v->level;
    const struct group_view *zero = status_group(v->groups, 0);
    bool older = l->n_older + l->sessions + l->clients > 0;
    const bool can_rise = l->n_away == 0 && zero && zero->leader;
    if (!l->held && (l->level >= l->next || (!older && !can_rise)))
        return;
    g_autoptr(GString) line = g_string_new(NULL);
    status_level_text(l, line);
    g_string_truncate(line, line->len - 1);
    if (l->held) {
        findings_add(ret, HEALTH_WELL, "upgrade-held", 0,
                     "%s; when you need no way back: raftfsctl upgrade finish", line->str);
        return;
    }
    findings_add(ret, HEALTH_DEGRADED, "upgrade", 0, "%s: %s",
                 older ? "an upgrade is half done" : "the level is about to rise", line->str);
    /* The level rises in a moment. Wait for that, because a script's next command may need the new
     * level. */
    g_array_index(ret, struct finding, ret->len - 1).awaited = !older;
}

/* Group 0 serves alone until then, so nothing is known yet of the groups that will hold the files. */
static void judge_bootstrap(const struct health_view *v, GArray *first)
{
    const struct group_view *zero = status_group(v->groups, 0);
    const struct status_node *leader = zero ? status_node(v->groups, zero->leader) : NULL;
    if (leader && leader->reply && counter_value(leader->reply, COUNTER_bootstrap_pending, 0))
        findings_add(first, HEALTH_DEGRADED, "new-cluster", 0,
                     "the cluster is new, and is still creating its groups; once all nodes run, "
                     "that takes a few seconds");
}

/* The nodes answer nothing else to such a client, so every other finding would blame them wrongly. */
static bool judge_revoked(const struct health_view *v, GArray *ret)
{
    bool revoked = false;
    for (unsigned i = 0; i < v->n; i++) {
        if (v->nodes[i].reply)
            return false;
        revoked |= v->nodes[i].error == -ERR_REMOVED && strstr(v->errors[i], "revoked");
    }
    if (!revoked || !v->cert_name)
        return false;
    findings_add(ret, HEALTH_DOWN, "certificate-revoked", 0,
                 "the certificate \"%s\" was revoked, so the nodes refuse this client; they may "
                 "well serve others. Use another configuration file, or get a new certificate: "
                 "raftfsctl cert add",
                 v->cert_name);
    return true;
}

static bool waits_at_floor(const struct status_node *n)
{
    return n->reply && bytes_has_prefix(n->reply->note, bytes_str(FLOOR_NOTE));
}

static bool is_of_other_version(const struct status_node *n)
{
    return n->error == -ERR_FORMAT;
}

static void judge_unasked(const struct health_view *v, unsigned i, GArray *ret)
{
    const struct status_node *n = &v->nodes[i];
    if (is_of_other_version(n))
        findings_add(ret, HEALTH_DOWN, "other-version", n->node,
                     "n%u cannot be asked (%s); it may well serve, as a raftfsctl of its version "
                     "would show",
                     n->node, v->errors[i]);
    else if (!n->reply)
        findings_add(ret, HEALTH_DEGRADED, "node-down", n->node, "n%u does not answer (%s)",
                     n->node, v->errors[i]);
}

/* No group but 0 runs below the floor, and what the nodes of other versions do is unknown. So every other finding
 * would blame the nodes wrongly. */
static bool judge_floor(const struct health_view *v, GArray *ret)
{
    bool is_explained = false;
    for (unsigned i = 0; i < v->n; i++)
        is_explained |= waits_at_floor(&v->nodes[i]) || is_of_other_version(&v->nodes[i]);
    if (!is_explained || v->level->level >= LEVEL_OLDEST)
        return false;
    for (unsigned i = 0; i < v->n; i++) {
        const struct status_node *n = &v->nodes[i];
        if (waits_at_floor(n))
            findings_add(ret, HEALTH_DOWN, "upgrade-waits", n->node, "n%u: %.*s", n->node,
                         (int)MIN(n->reply->note.n, 400u), (const char *)n->reply->note.p);
    }
    for (unsigned i = 0; i < v->n; i++)
        judge_unasked(v, i, ret);
    health_refused_programs(v, ret);
    return true;
}

static int worst_first(const void *a, const void *b)
{
    const struct finding *x = a, *y = b;
    return (int)y->how - (int)x->how;
}

static void judge_all(const struct health_view *v, GArray *ret)
{
    if (judge_revoked(v, ret) || health_refused_majority(v, ret) || judge_floor(v, ret))
        return;
    /* These arrays have no clear function, because their elements move to `ret`. */
    g_autoptr(GArray) first = g_array_new(FALSE, FALSE, sizeof(struct finding));
    g_autoptr(GArray) slow = g_array_new(FALSE, FALSE, sizeof(struct finding));
    health_detours(v, first, ret);
    health_redundancy(v, first, ret);
    judge_bootstrap(v, first);
    health_zones(v, first, ret);
    if (v->restoring)
        findings_add(ret, HEALTH_DOWN, "restoring", 0,
                     "the cluster is being restored from a backup, and cannot be mounted yet; if "
                     "raftfsctl restore was interrupted, repeat it");
    bool any_short = false;
    for (unsigned i = 0; i < v->n; i++)
        if (v->nodes[i].reply) {
            judge_node(v, &v->nodes[i], first, ret);
            any_short |= disk_is_short(&v->nodes[i]);
        }
    health_slow(v, slow, ret);
    health_pages(v->nodes, v->n, ret);
    health_snapshots(v, any_short, ret);
    health_certs(v, ret);
    judge_level(v, ret);
    if (!v->level->held)
        health_older_mounts(v, ret);
    health_refused_programs(v, ret);
    health_judge_healing(v, ret);
    health_balance(v, ret);
    health_scrub(v, ret);
    health_backup(v, ret);
    health_delegation(v, ret);
    health_evicted(v, ret);
    health_jobs(v, ret);
    health_settings(v, ret);
    health_mounts(v, ret);
    g_array_sort(ret, worst_first);
    for (guint i = 0; i < first->len; i++)
        g_array_index(first, struct finding, i).awaited = true;
    g_array_prepend_vals(ret, first->data, first->len);
    g_array_prepend_vals(ret, slow->data, slow->len);
}

enum health findings_worst(const GArray *findings)
{
    enum health worst = HEALTH_WELL;
    for (guint i = 0; i < findings->len; i++)
        worst = MAX(worst, g_array_index(findings, struct finding, i).how);
    return worst;
}

bool findings_awaited(const GArray *findings)
{
    for (guint i = 0; i < findings->len; i++)
        if (g_array_index(findings, struct finding, i).awaited)
            return true;
    return findings_worst(findings) == HEALTH_DOWN;
}

bool findings_hopeless(const GArray *findings)
{
    return has_finding(findings, 0, "certificate-revoked");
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
        json_number_or_null(j, "node", f->node != 0, f->node);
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

/* On full links one follower is always a little behind. A drain waits for it, but it needs no attention. */
void health_judge(const struct health_view *v, GArray *ret)
{
    struct status_groups groups = *v->groups;
    struct health_view tolerant = *v;
    groups.backlog_max = BACKLOG_MAX;
    tolerant.groups = &groups;
    judge_all(&tolerant, ret);
}
