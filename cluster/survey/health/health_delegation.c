/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_delegation.h"

#include <inttypes.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/delegation_list.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/health/health_evicted.h"
#include "cluster/survey/records.h"

/* A recall may take a lease (1.2 s) without anything being wrong. */
#define WAITED_MS_MAX 2000
#define LOSS_SHOWN_S  (UINT64_C(24) * 3600)

static char *session_text(uint64_t client, struct bytes name)
{
    if (name.n == 0)
        return g_strdup_printf("the mount with session %" PRIu64, client);
    return g_strdup_printf("%.*s (session %" PRIu64 ")", (int)name.n, (const char *)name.p, client);
}

/* Why a group may keep a holder waiting. The later ones explain more. */
enum obstacle { NOT_AWAITED, NO_ANSWER, NO_SPACE, NO_MAJORITY };

static enum obstacle obstacle_of(const struct health_view *v, const struct group_view *g)
{
    if (!g->leader || !g->quorum)
        return NO_MAJORITY;
    for (unsigned i = 0; i < v->n; i++) {
        const struct status_node *n = &v->nodes[i];
        if (status_replica(n, g->gid) &&
            counter_value(n->reply, COUNTER_disk_room, UINT64_MAX) < TXN_BYTES_MAX)
            return NO_SPACE;
    }
    return NO_ANSWER;
}

/* A batch may span groups, and the holder cannot tell which of them it waits for. So this appends those
 * that are worst off, and returns their obstacle. */
static enum obstacle name_awaited(const struct health_view *v, uint64_t client, GString *out)
{
    enum obstacle worst = NOT_AWAITED;
    for (guint i = 0; v->delegations->n_awaited > 0 && i < v->groups->all->len; i++) {
        const struct group_view *g = &g_array_index(v->groups->all, struct group_view, i);
        if (!delegation_list_awaits(v->delegations, client, g->gid))
            continue;
        enum obstacle o = obstacle_of(v, g);
        if (o > worst)
            g_string_printf(out, "group %u", g->gid);
        else if (o == worst)
            g_string_append_printf(out, " or group %u", g->gid);
        worst = MAX(worst, o);
    }
    return worst;
}

static void judge_holder(const struct health_view *v, const struct delegation_holder *h,
                         GArray *ret)
{
    static const char *const advice[] = {
        [NO_ANSWER] = "from which it gets no answer. Check its network",
        [NO_SPACE] = "which has no space. Remove other files through another mount, or enlarge "
                     "the disk",
        [NO_MAJORITY] = "which has no majority. Bring that group's nodes back",
    };
    if (h->waited_ms < WAITED_MS_MAX)
        return;
    g_autofree char *mount = session_text(h->client, h->name);
    g_autoptr(GString) groups = g_string_new(NULL);
    enum obstacle o = name_awaited(v, h->client, groups);
    g_autofree char *outlook =
        o == NOT_AWAITED
            ? g_strdup_printf("its session ends after %d s. If it is dead, run",
                              DELEGATION_RECALL_MS / 1000)
            : g_strdup_printf("that mount waits for %s, %s. Or end its session, which loses those "
                              "changes",
                              groups->str, advice[o]);
    findings_add(ret, HEALTH_DEGRADED, "delegation-wait", 0,
                 "others have waited for %u s for files that %s has changed and not written back; "
                 "%s: raftfsctl session evict --continue %" PRIu64,
                 h->waited_ms / 1000, mount, outlook, h->client);
}

static void judge_loss(const struct health_view *v, const struct session_event *loss, GArray *ret)
{
    const struct kv_record *dismissed = record_list_find(v->records, LOSS_DISMISSED_RECORD);
    uint64_t age_s = age_of(loss->time / 1000000000, v->now_s);
    char age[AGE_TEXT_MAX];
    if (age_s >= LOSS_SHOWN_S ||
        (dismissed && dismissed->value.n == 8 && loss->time <= get_le64(dismissed->value.p)))
        return;
    g_autofree char *mount = session_text(loss->client, loss->name);
    findings_add(ret, HEALTH_DEGRADED, "possible-loss", 0,
                 "%s may have lost its last second of changes: it crashed or its session ended %s "
                 "ago with write-back in use. Check what ran there. If it refuses changes, run "
                 "there: " RESUME_COMMAND ". This report ends after a day, or with: "
                 "raftfsctl session dismiss",
                 mount, age_text(age_s, age));
}

void health_delegation(const struct health_view *v, GArray *ret)
{
    const struct delegation_list *l = v->delegations;
    for (size_t i = 0; l && i < l->n_holders; i++)
        judge_holder(v, &l->holders[i], ret);
    for (size_t i = 0; l && i < l->n_losses; i++)
        judge_loss(v, &l->losses[i], ret);
}
