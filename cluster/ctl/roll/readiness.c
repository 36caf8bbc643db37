/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/readiness.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/client/await.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/survey/health/unready.h"

#define POLL_US  500000
#define QUIET_MS 2000 /* a shorter wait is not reported */
/* Under load a replica may lag for a moment, which is no reason to refuse. */
#define SETTLE_S 10u
/* The fewest voters that keep a majority without one of them. */
#define VOTERS_MIN 3

static int check_drained(const struct survey *s, uint32_t claimed, struct errmsg *msg)
{
    for (uint32_t i = 0; i < s->members.reply.n_members; i++) {
        const struct member *m = &s->members.reply.members[i];
        if ((m->roles & MEMBER_DRAINED) && m->node != claimed)
            return errmsg_set(
                msg, -ERR_CONFIG,
                "n%u is drained for maintenance; when that is over: raftfsctl node resume n%u",
                m->node, m->node);
    }
    return 0;
}

static int check_voters(const struct survey *s, struct errmsg *msg)
{
    for (guint i = 0; i < s->groups.all->len; i++) {
        const struct group_view *g = &g_array_index(s->groups.all, struct group_view, i);
        const unsigned voters = g->status->n_voters;
        if (g->leader && status_group_in_use(&s->groups, g->gid) && voters < VOTERS_MIN)
            return errmsg_set(
                msg, -ERR_CONFIG,
                "group %u cannot spare a node, because it has %u voter%s: give it three, or accept "
                "a pause and upgrade by hand, as in raftfs-upgrade(7)",
                g->gid, voters, voters == 1 ? "" : "s");
    }
    return 0;
}

static bool is_obstacle(const struct finding *f)
{
    /* A roll cures the first two, and the third only makes it take longer. */
    static const char *const harmless[] = {"upgrade", "older-mount", "slow-disk", NULL};
    return f->awaited || (f->how != HEALTH_WELL && !g_strv_contains(harmless, f->kind));
}

int readiness_check(const struct ctl *ctl, struct client *c, const struct claim *earlier,
                    struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(MIN(ctl->timeout_s, SETTLE_S) * UINT64_C(1000));
    for (;;) {
        g_autoptr(GArray) findings = findings_new();
        g_autoptr(GString) obstacles = g_string_new(NULL);
        struct survey s;
        survey_take(c, ctl_survey_ms(ctl), &s);
        survey_judge(&s, findings);
        int err = check_drained(&s, earlier->node, msg);
        if (err == 0)
            err = check_voters(&s, msg);
        survey_finish(&s);
        for (guint i = 0; i < findings->len; i++) {
            const struct finding *f = &g_array_index(findings, struct finding, i);
            if (is_obstacle(f))
                g_string_append_printf(obstacles, "%s\n", f->text);
        }
        if (err < 0 || earlier->owner || obstacles->len == 0)
            return err;
        if (!findings_awaited(findings) || !await_again(deadline_ns, POLL_US)) {
            (void)fputs(obstacles->str, stderr);
            return errmsg_set(msg, -ERR_BUSY, "the cluster is not well; see above");
        }
    }
}

/* Health does not wait for a learner, but a build that ends one would end the voters too. */
static void await_silent_nodes(GArray *findings)
{
    for (guint i = 0; i < findings->len; i++) {
        struct finding *f = &g_array_index(findings, struct finding, i);
        f->awaited |= g_str_equal(f->kind, "node-down");
    }
}

int readiness_await(const struct ctl *ctl, struct client *c, uint32_t claimed, struct errmsg *msg)
{
    g_autoptr(GArray) trends = unready_trends_new();
    struct wait_report report = {.next_ns = clock_deadline(QUIET_MS)};
    uint64_t deadline_ns = ctl_deadline(ctl);
    do {
        g_autoptr(GArray) findings = findings_new();
        struct survey s;
        survey_take(c, ctl_survey_ms(ctl), &s);
        survey_judge(&s, findings);
        await_silent_nodes(findings);
        const int err = check_drained(&s, claimed, msg);
        const bool is_ready = s.members.reply.n_members > 0 && !findings_awaited(findings);
        if (ctl_survey_gains(&s, trends))
            deadline_ns = ctl_deadline(ctl);
        survey_finish(&s);
        if (err < 0 || is_ready)
            return err;
        wait_report_show(&report, findings, stdout);
    } while (await_again(deadline_ns, POLL_US));
    return errmsg_set(
        msg, -ERR_TIMEOUT,
        "the cluster is not well, and has made no progress for %u s; see raftfsctl health",
        ctl->timeout_s);
}
