/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/drain.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/net/tls.h"
#include "cluster/base/proto/counters.h"
#include "cluster/client/await.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/refused_guests.h"
#include "cluster/ctl/roll/claim.h"
#include "cluster/survey/session_list.h"
#include "cluster/survey/health/unready.h"

#define GUESTS_LEAVE_NS UINT64_C(10000000000)
#define RETRY_US        200000
#define ASK_MS          3000

struct drain {
    const struct ctl *ctl;
    struct client *client;
    uint32_t node;
    bool force;
    bool marked; /* the cluster has recorded it as drained */
    uint64_t deadline_ns;
    struct wait_report report;
    GArray *trends; /* for unready_gains */
    /* As of the last survey. */
    enum outlook outlook; /* the worst of all groups */
    struct errmsg why;    /* of that group, unless it is safe */
    bool leads;           /* a group that it is going to hand over */
    bool keeps_lead;      /* of a group whose other disks are full */
    struct errmsg silent; /* why the node does not answer; empty: it does */
};

static void set_deadline(struct drain *d)
{
    d->deadline_ns = ctl_deadline(d->ctl);
}

/* --- what a survey says ----------------------------------------------------------------------- */

static bool is_drained(const struct survey *s, uint32_t node)
{
    return member_roles(&s->members.reply, node) & MEMBER_DRAINED;
}

/* NULL: it counts. */
static const char *obstacle(const struct survey *s, const struct replica_view *r)
{
    if (is_drained(s, r->is.node))
        return "is drained";
    if (!r->answers)
        return "does not answer";
    switch (r->is.state) {
    case REPLICA_READY:
        return NULL;
    case REPLICA_DOWN:
        return "is disconnected";
    case REPLICA_SUSPECT:
    case REPLICA_DAMAGED:
    case REPLICA_HALTED:
    case REPLICA_REFILLING:
        return "is damaged";
    case REPLICA_DISK_FULL:
        return "has a full disk";
    case REPLICA_DISK_HUNG:
        return "has a disk that hangs";
    default:
        return "is catching up";
    }
}

static void explain(struct drain *d, const struct survey *s, const struct group_view *g)
{
    struct replica_view all[NODES_MAX];
    g_autoptr(GString) list = g_string_new(NULL);
    unsigned n = redundancy_members(&s->groups, g, all), voters = g->status->n_voters;
    if (!g->leader) {
        (void)errmsg_set(&d->why, 0, "group %u has no leader (raftfsctl health)", g->gid);
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        const char *what = obstacle(s, &all[i]);
        if (what && all[i].is.node != d->node && replica_votes(&all[i].is))
            g_string_append_printf(list, "%s n%u %s", list->len ? "," : ", of which",
                                   all[i].is.node, what);
    }
    if (list->len == 0 && d->outlook == OUTLOOK_LATER)
        g_string_append(list, ", of which some have no connection to each other");
    (void)errmsg_set(&d->why, 0, "group %u would stop without n%u: it has %u voter%s%s", g->gid,
                     d->node, voters, voters == 1 ? "" : "s", list->str);
}

/* A group that does without the node anyway is no reason to keep it running. */
static bool depends_on(const struct survey *s, const struct group_view *g, uint32_t node)
{
    struct replica_view all[NODES_MAX];
    unsigned n = redundancy_members(&s->groups, g, all);
    for (unsigned i = 0; i < n; i++)
        if (all[i].is.node == node)
            return replica_votes(&all[i].is) && status_group_in_use(&s->groups, g->gid);
    return false;
}

/* A node hands over to one with a full disk only when it stops. */
static bool others_are_full(const struct survey *s, const struct group_view *g, uint32_t node)
{
    struct replica_view all[NODES_MAX];
    const unsigned n = redundancy_members(&s->groups, g, all);
    bool any = false;
    for (unsigned i = 0; i < n; i++) {
        const struct status_node *other = status_node(&s->groups, all[i].is.node);
        if (all[i].is.node == node || !replica_votes(&all[i].is) || !other || !other->reply ||
            is_drained(s, other->node))
            continue;
        const bool has_no_room = counter_value(other->reply, COUNTER_disk_room, UINT64_MAX) == 0;
        if (!counter_value(other->reply, COUNTER_disk_low, has_no_room))
            return false;
        any = true;
    }
    return any;
}

static void judge(struct drain *d, const struct survey *s)
{
    uint32_t absent[NODES_MAX + 1] = {d->node};
    unsigned n = 1;
    for (uint32_t i = 0; i < s->members.reply.n_members; i++)
        if (s->members.reply.members[i].roles & MEMBER_DRAINED)
            absent[n++] = s->members.reply.members[i].node;
    d->leads = d->keeps_lead = false;
    d->outlook = OUTLOOK_SAFE;
    /* Only the leader's list is sure to have all marks up to ours. */
    if (s->members.reply.n_members == 0 || (d->marked && !is_drained(s, d->node))) {
        d->outlook = OUTLOOK_LATER;
        (void)errmsg_set(&d->why, 0, "%s",
                         s->members.reply.n_members ? "it was resumed meanwhile"
                                                    : "group 0 has no leader (raftfsctl health)");
    }
    for (guint i = 0; i < s->groups.all->len; i++) {
        const struct group_view *g = &g_array_index(s->groups.all, struct group_view, i);
        enum outlook o = depends_on(s, g, d->node) ? redundancy_without(&s->groups, g, absent, n)
                                                   : OUTLOOK_SAFE;
        if (g->leader == d->node && others_are_full(s, g, d->node))
            d->keeps_lead = true;
        else if (g->leader == d->node)
            d->leads = true;
        if (o > d->outlook) {
            d->outlook = o;
            explain(d, s, g);
        }
    }
    if (d->outlook != OUTLOOK_BLOCKED && detours_need(&s->detours, &s->groups, d->node, &d->why))
        d->outlook = OUTLOOK_LATER;
    (void)errmsg_set(&d->silent, 0, "its address is not known here");
    for (unsigned i = 0; i < s->n; i++)
        if (s->seen[i].answer->node == d->node)
            d->silent = s->seen[i].answer->error ? s->seen[i].answer->msg : (struct errmsg){""};
}

static void look(struct drain *d)
{
    struct survey s;
    survey_take(d->client, ASK_MS, &s);
    judge(d, &s);
    if (d->outlook == OUTLOOK_LATER && !d->force) {
        g_autoptr(GArray) findings = findings_new();
        survey_judge(&s, findings);
        wait_report_show(&d->report, findings, stdout);
        if (!d->ctl->timeout_given && ctl_survey_gains(&s, d->trends))
            set_deadline(d);
    }
    survey_finish(&s);
}

/* --- the steps -------------------------------------------------------------------------------- */

/* Until the other replicas are enough; once the node is marked, also until it leads nothing. */
static int await_others(struct drain *d)
{
    const char *but = d->marked ? "it is drained, but must not be stopped: " : "";
    for (;;) {
        look(d);
        bool safe = d->outlook == OUTLOOK_SAFE || d->force;
        if (safe && !(d->marked && d->leads))
            return CTL_OK;
        if (!safe && d->outlook == OUTLOOK_BLOCKED)
            return ctl_error("node drain n%u: %s%s", d->node, but, d->why.text);
        if (await_again(d->deadline_ns, RETRY_US))
            continue;
        if (safe)
            return ctl_error("node drain n%u: it is drained, but still leads groups whose other "
                             "replicas lag, are damaged or have full disks (see raftfsctl health); "
                             "it hands over all the same when it is stopped",
                             d->node);
        return ctl_error(
            "node drain n%u: not finished within %u s: %s%s; run the same command to keep waiting",
            d->node, d->ctl->timeout_s, but, d->why.text);
    }
}

static int mark(struct drain *d)
{
    for (;;) {
        struct errmsg msg = {""};
        /* The wait before may have used up the time. */
        uint64_t until_ns = MAX(d->deadline_ns, clock_mono_ns() + ASK_MS * UINT64_C(1000000));
        int err = members_change(d->client, MEMBER_DRAIN, d->node, "", until_ns, &msg);
        d->marked = err == 0;
        if (err == 0)
            return CTL_OK;
        if (err != -ERR_BUSY || !await_again(d->deadline_ns, RETRY_US))
            return ctl_error("node drain n%u: %s", d->node, msg.text[0] ? msg.text : err_text(err));
    }
}

bool drain_is_down(struct client *c, uint32_t node)
{
    struct survey s;
    bool down = false;
    survey_take(c, ASK_MS, &s);
    for (guint i = 0; i < s.groups.all->len; i++) {
        const struct group_view *g = &g_array_index(s.groups.all, struct group_view, i);
        struct replica_view all[NODES_MAX];
        const unsigned n = g->gid == 0 && g->leader ? redundancy_members(&s.groups, g, all) : 0;
        for (unsigned k = 0; k < n; k++)
            down |= all[k].is.node == node && !all[k].answers && all[k].is.state == REPLICA_DOWN;
    }
    survey_finish(&s);
    return down;
}

/* Returns how many guests the node still serves at that time, or an error if it runs but does not say. */
static int await_guests(const struct drain *d, uint64_t until_ns)
{
    for (;;) {
        const int guests = session_list_guests(d->client, d->node, ASK_MS);
        if (guests == 0 || (guests < 0 && drain_is_down(d->client, d->node)))
            return 0;
        if (!await_again(until_ns, RETRY_US))
            return guests;
    }
}

/* The node is probably drained for its upgrade, which would end the service of guests that the others refuse. */
static int check_old_guests(const struct drain *d)
{
    const struct levels ours = {.oldest = LEVEL_OLDEST, .newest = LEVEL_NEWEST};
    g_autoptr(GString) lines = g_string_new(NULL);
    if (refused_guests_stranded(d->ctl, d->client, d->node, &ours, lines) == 0)
        return CTL_OK;
    printf("The upgraded nodes turn these guest mounts away, and only n%u still serves them:\n%s",
           d->node, lines->str);
    (void)fflush(stdout);
    return ctl_error("node drain n%u: it is drained, but must not be stopped: upgrade or unmount "
                     "the guests above, as in raftfs-upgrade(7), and repeat the command. If that "
                     "takes long: raftfsctl node resume n%u",
                     d->node, d->node);
}

int drain_node(const struct ctl *ctl, struct client *c, uint32_t node, bool force)
{
    g_autoptr(GArray) trends = unready_trends_new();
    struct drain d = {.ctl = ctl, .client = c, .node = node, .force = force, .trends = trends};
    set_deadline(&d);
    /* Without the right to drain, the nodes' refusal is the reason to give, and at once. */
    struct tls_ctx *tls = client_tls(c);
    int status = tls && tls_ctx_self(tls)->role != ROLE_ADMIN ? CTL_OK : await_others(&d);
    if (status == CTL_OK)
        status = mark(&d);
    struct errmsg msg = {""};
    if (status == CTL_OK && claim_revoke(c, node, &msg) < 0)
        status = ctl_error("node drain n%u: it is drained, but must not be stopped: %s", node, msg.text);
    if (status == CTL_OK)
        status = await_others(&d);
    if (status != CTL_OK)
        return status;
    uint64_t until_ns = MIN(d.deadline_ns, clock_mono_ns() + GUESTS_LEAVE_NS);
    int guests = d.silent.text[0] ? 0 : await_guests(&d, until_ns);
    if (guests > 0 && !force && check_old_guests(&d) != CTL_OK)
        return CTL_FAILED;
    if (d.silent.text[0])
        printf("n%u is drained. It does not answer: %s.\n", node, d.silent.text);
    else if (d.outlook != OUTLOOK_SAFE)
        printf("n%u is drained%s, but %s.\n", node, d.keeps_lead ? "" : " and leads nothing",
               d.why.text);
    else if (d.keeps_lead)
        printf("n%u is drained and can be stopped. Until then it leads the groups whose other "
               "disks are full. It keeps its data.\n",
               node);
    else
        printf("n%u is drained: it leads nothing and can be stopped. It keeps its data.\n", node);
    if (guests < 0)
        printf("It does not say whether it still serves guest mounts (raftfsctl session list).\n");
    if (guests > 0)
        printf("It still serves %d guest mount%s (raftfsctl session list). Open files that cannot "
               "move fail with EIO as soon as their guest leaves, or else when the node stops.\n",
               guests, guests == 1 ? "" : "s");
    printf("Once it runs again: raftfsctl node resume n%u\n", node);
    return CTL_OK;
}

static int await_guests_for_roll(const struct drain *d, drain_staying_fn *staying, void *ctx,
                                 struct errmsg *msg)
{
    if (await_guests(d, 0) == 0)
        return 0;
    printf("waiting for the guest mounts of n%u to leave\n", d->node);
    for (;;) {
        const int guests = await_guests(d, MIN(d->deadline_ns, clock_mono_ns() + GUESTS_LEAVE_NS));
        const int excused = guests > 0 ? staying(ctx, msg) : 0;
        if (excused < 0)
            return excused;
        if (guests >= 0 && guests <= excused)
            return 0;
        if (clock_mono_ns() >= d->deadline_ns)
            return errmsg_set(msg, -ERR_BUSY,
                              "n%u %s guest mounts (raftfsctl session list), whose open files "
                              "could fail: unmount them, or restart raftfsd@n%u yourself",
                              d->node,
                              guests > 0 ? "still serves" : "does not answer, and may serve",
                              d->node);
    }
}

int drain_for_roll(const struct ctl *ctl, struct client *c, uint32_t node,
                   drain_staying_fn *staying, void *ctx, struct errmsg *msg)
{
    g_autoptr(GArray) trends = unready_trends_new();
    const struct ctl patient = {.timeout_s = ctl->timeout_s};
    struct drain d = {.ctl = &patient, .client = c, .node = node, .trends = trends};
    set_deadline(&d);
    if (await_others(&d) != CTL_OK || mark(&d) != CTL_OK || await_others(&d) != CTL_OK)
        return errmsg_set(msg, -ERR_BUSY, "n%u cannot be stopped now; see above", node);
    set_deadline(&d);
    const int err = await_guests_for_roll(&d, staying, ctx, msg);
    if (err < 0)
        return err;
    set_deadline(&d);
    if (await_others(&d) != CTL_OK) /* Another node may have failed meanwhile. */
        return errmsg_set(msg, -ERR_BUSY, "n%u cannot be stopped now; see above", node);
    return 0;
}
