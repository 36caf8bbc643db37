/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/roll.h"

#include <stdio.h>
#include "cluster/base/level.h"
#include "cluster/base/net/tls.h"
#include "cluster/client/await.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/drain.h"
#include "cluster/ctl/refused_guests.h"
#include "cluster/ctl/roll/claim.h"
#include "cluster/ctl/roll/clients.h"
#include "cluster/ctl/roll/guest_locks.h"
#include "cluster/ctl/roll/node_unit.h"
#include "cluster/ctl/roll/readiness.h"

#define TIMEOUT_S 300
#define LOCKS_S   5 /* before any change, it waits only so long for the locks of guests */
#define RETRY_US  200000

struct roll {
    const struct ctl *ctl;
    const struct roll_options *options;
    struct client *client;
    struct targets targets;
    struct clients *clients;
    struct claim claim; /* no owner until the first change */
    unsigned n_done;    /* nodes */
    int n_stuck;        /* mounts that did not restart */
    bool is_repetition; /* an earlier roll is unfinished */
    bool is_same_build; /* as that roll's */
    struct errmsg msg;
};

/* For the version and the level, which all archives share. */
static const struct archive *any_archive(const struct roll *r)
{
    return r->targets.archives->pdata[0];
}

static struct status_level ask_level(const struct roll *r)
{
    struct survey s;
    survey_take(r->client, ctl_survey_ms(r->ctl), &s);
    const struct status_level level = survey_level(&s);
    survey_finish(&s);
    return level;
}

static int await_guest_locks(struct roll *r, uint32_t node, unsigned seconds)
{
    return r->options->break_guest_locks
               ? 0
               : guest_locks_await(r->ctl, r->client, node, seconds, &r->msg);
}

/* --- before any change ------------------------------------------------------------------------ */

static int check_level(struct roll *r, unsigned level)
{
    const struct archive *a = any_archive(r);
    if (level == 0)
        return errmsg_set(&r->msg, -ERR_UNREACHABLE, "no node answers; see raftfsctl health");
    if (level < a->oldest)
        return errmsg_set(&r->msg, -ERR_FORMAT,
                          "the cluster is at feature level %u, and %s needs at least %u: first "
                          "roll to the release with that level, and run `raftfsctl upgrade "
                          "finish`; see raftfs-upgrade(7)",
                          level, a->build, a->oldest);
    if (a->level < level)
        return errmsg_set(
            &r->msg, -ERR_FORMAT,
            "the cluster is at feature level %u, and %s supports only %u: use a newer archive",
            level, a->build, a->level);
    return 0;
}

static int check_machines(struct roll *r, uint32_t claimed)
{
    struct survey s;
    survey_take(r->client, ctl_survey_ms(r->ctl), &s);
    int err = 0;
    if (s.members.reply.n_members == 0) /* the survey has met an election */
        err = members_ask(r->client, ctl_deadline(r->ctl), &s.members, &r->msg);
    if (err == 0)
        err = targets_probe(&r->targets, &s, r->options->user, claimed, &r->msg);
    survey_finish(&s);
    return err;
}

static bool has_changed(const struct roll *r, const struct claim *earlier)
{
    struct claim now;
    struct errmsg ignored = {""};
    return claim_read(r->client, &now, &ignored) == 0 && now.owner && now.index != earlier->index;
}

/* A cluster below LEVEL_OLDEST refuses this program, and its own words for that name no way forward. */
static int reach_cluster(struct roll *r)
{
    struct errmsg why = {""};
    const int err = client_probe(r->client, r->ctl->timeout_s * 1000, &why);
    if (err == 0)
        return 0;
    char *others = strstr(why.text, "; node ");
    if (err != -ERR_UNREACHABLE && others)
        *others = '\0'; /* all nodes say the same */
    if (strstr(why.text, FLOOR_NOTE))
        return errmsg_set(&r->msg, err, "%s", why.text);
    if (err != -ERR_FORMAT)
        return errmsg_set(&r->msg, err, "%s finds no leader: %s (raftfsctl status shows more)",
                          r->ctl->conf, why.text[0] ? why.text : err_text(err));
    (void)fprintf(stderr,
                  "This raftfsctl rolls only clusters at feature levels %u to %u. From a lower "
                  "level, either\n"
                  "  - upgrade to the release with level %u, run its `raftfsctl upgrade finish`, "
                  "and repeat this command; or\n"
                  "  - back up with the old raftfsctl, unmount everything, stop all nodes, "
                  "install, and start them.\n",
                  LEVEL_OLDEST, LEVEL_NEWEST, LEVEL_OLDEST);
    return errmsg_set(&r->msg, err, "%s", why.text);
}

static int prepare(struct roll *r)
{
    struct tls_ctx *tls = client_tls(r->client);
    struct claim earlier;
    if (tls && tls_ctx_self(tls)->role != ROLE_ADMIN)
        return errmsg_set(&r->msg, -ERR_DENIED,
                          "only an administrator may do that: use admin.conf");
    int err = check_level(r, ask_level(r).level);
    if (err == 0)
        err = claim_read(r->client, &earlier, &r->msg);
    if (err < 0)
        return err;
    r->is_repetition = earlier.owner != 0;
    r->is_same_build = claim_has_build(&earlier, any_archive(r)->build);
    /* From a machine that it has not reached yet, the same words would undo it. */
    if (earlier.owner && !r->targets.replace && !r->is_same_build)
        return errmsg_set(
            &r->msg, -ERR_CONFIG,
            "a roll to %s is unfinished, but this machine has %s: choose with --install=ARCHIVE",
            earlier.builds, any_archive(r)->build);
    err = readiness_check(r->ctl, r->client, &earlier, &r->msg);
    if (err == 0)
        err = check_machines(r, earlier.node);
    if (err == 0)
        err = clients_learn(r->clients, r->client, &r->msg);
    if (err == 0)
        err = targets_stage(&r->targets, &r->msg);
    if (err == 0 && r->targets.has_work && !r->is_repetition)
        err = await_guest_locks(r, 0, LOCKS_S);
    if (err < 0 &&
        has_changed(r, &earlier)) /* its node would look drained or stopped by somebody else */
        return errmsg_set(&r->msg, -ERR_LOCKED, "another roll is running: wait until it ends");
    return err;
}

/* --- one node --------------------------------------------------------------------------------- */

static int probe_node(struct roll *r, const struct target *t, uint32_t node,
                      enum node_unit_state *ret_state)
{
    const int err =
        node_unit_probe(t->destination, client_cluster(r->client), node, ret_state, &r->msg);
    return target_error(t, err, &r->msg);
}

static int resume_claimed(struct roll *r)
{
    const uint64_t deadline_ns = ctl_deadline(r->ctl);
    int err;
    do {
        err = claim_confirm(r->client, &r->claim, &r->msg);
        if (err == 0)
            err = members_change(r->client, MEMBER_RESUME, r->claim.node, "", deadline_ns, &r->msg);
    } while (err == -ERR_BUSY && await_again(deadline_ns, RETRY_US));
    return err;
}

/* A drain_staying_fn. -ERR_FORMAT: the node must stay as it is. */
static int judge_staying_guests(void *ctx, struct errmsg *msg)
{
    const struct roll *r = ctx;
    g_autoptr(GString) lines = g_string_new(NULL);
    const struct levels build = {.oldest = any_archive(r)->oldest, .newest = any_archive(r)->level};
    const unsigned n = refused_guests_stranded(r->ctl, r->client, r->claim.node, &build, lines);
    if (n == 0)
        return 0;
    printf("The upgraded nodes turn these guest mounts away, and only n%u still serves them:\n%s",
           r->claim.node, lines->str);
    if (!r->options->break_guest_locks)
        return errmsg_set(msg, -ERR_FORMAT,
                          "n%u is not upgraded, because that would cut off the guests above: "
                          "upgrade or unmount them first, as in raftfs-upgrade(7), or accept that "
                          "with --break-guest-locks",
                          r->claim.node);
    (void)puts("They will be cut off: unmount them, install the new version, and mount again.");
    return (int)n;
}

static int drain_claimed(struct roll *r, const struct target *t)
{
    int err = await_guest_locks(r, r->claim.node, r->ctl->timeout_s);
    if (err == 0)
        err = claim_confirm(r->client, &r->claim, &r->msg);
    if (err < 0)
        return err;
    printf("%s: draining n%u\n", t->name, r->claim.node);
    err = drain_for_roll(r->ctl, r->client, r->claim.node, judge_staying_guests, r, &r->msg);
    if (err != -ERR_FORMAT)
        return err;
    /* The guests' owners may take days, and a drained node is not healed. */
    const struct errmsg why = r->msg;
    if (resume_claimed(r) == 0)
        (void)!claim_set_node(r->client, &r->claim, 0, &r->msg);
    r->msg = why;
    return err;
}

static int restart_claimed(struct roll *r, const struct target *t, enum node_unit_state state)
{
    const uint32_t node = r->claim.node;
    int err = state == NODE_UNIT_OUTDATED ? drain_claimed(r, t) : 0;
    if (err == 0)
        err = claim_confirm(r->client, &r->claim, &r->msg);
    if (err < 0)
        return err;
    printf("%s: restarting n%u\n", t->name, node);
    return target_error(t, node_unit_restart(t->destination, node, t->archive->build, &r->msg),
                        &r->msg);
}

/* Continues from wherever an earlier roll has left the node. */
static int finish_claimed(struct roll *r, const struct target *t)
{
    enum node_unit_state state;
    int err = probe_node(r, t, r->claim.node, &state);
    if (err == 0 && state != NODE_UNIT_CURRENT)
        err = restart_claimed(r, t, state);
    if (err == 0)
        err = resume_claimed(r);
    if (err == 0)
        err = readiness_await(r->ctl, r->client, r->claim.node, &r->msg);
    return err < 0 ? err : claim_set_node(r->client, &r->claim, 0, &r->msg);
}

static int roll_node(struct roll *r, struct target *t, unsigned index)
{
    const uint32_t node = t->nodes[index];
    enum node_unit_state state;
    int err = probe_node(r, t, node, &state);
    if (err == 0 && state != NODE_UNIT_CURRENT) {
        err = readiness_await(r->ctl, r->client, 0, &r->msg);
        if (err == 0)
            err = claim_set_node(r->client, &r->claim, node, &r->msg);
        if (err == 0)
            err = finish_claimed(r, t);
    }
    if (err < 0)
        return err;
    t->runs_build[index] = true;
    r->n_done++;
    printf("%s: n%u runs %s\n", t->name, node, t->archive->build);
    return 0;
}

/* --- all machines ----------------------------------------------------------------------------- */

static int take_claim(struct roll *r)
{
    g_autoptr(GString) builds = g_string_new(NULL);
    for (guint i = 0; i < r->targets.archives->len; i++) {
        const struct archive *a = r->targets.archives->pdata[i];
        g_string_append_printf(builds, "%s%s", i ? "," : "", a->build);
    }
    return claim_take(r->client, builds->str, &r->claim, &r->msg);
}

/* Where the level cannot rise, a hold would only leave a notice in `health`. */
static int hold_level(struct roll *r)
{
    struct status_level l = ask_level(r);
    if (!l.held && r->targets.has_work && MAX(l.next, any_archive(r)->level) > l.level) {
        const int err = cmd_upgrade_hold(r->ctl, r->client, &r->msg);
        if (err < 0)
            return err;
        l = ask_level(r);
        printf("holding feature level %u\n", l.level);
    }
    return check_level(r, l.level); /* it may have risen while the archives were sent */
}

/* A bad build may also have ended nodes before or after their turn. */
static int revive_nodes(struct roll *r, const struct target *t)
{
    int err = 0;
    for (unsigned i = 0; i < t->n_nodes && err == 0; i++)
        err = node_unit_revive(t->destination, t->nodes[i], &r->msg);
    return target_error(t, err, &r->msg);
}

/* A node that is down must come first, because no other can be spared until it is back. */
static int claim_silent_node(struct roll *r)
{
    struct survey s;
    uint32_t node = 0;
    survey_take(r->client, ctl_survey_ms(r->ctl), &s);
    for (uint32_t i = 0; i < s.members.reply.n_members; i++) {
        const struct member *m = &s.members.reply.members[i];
        const struct status_node *seen = status_node(&s.groups, m->node);
        if (seen && !seen->reply && !(m->roles & MEMBER_DRAINED))
            node = m->node;
    }
    survey_finish(&s);
    return claim_set_node(r->client, &r->claim, node, &r->msg);
}

static int finish_inherited(struct roll *r)
{
    for (guint i = 0; i < r->targets.all->len; i++) {
        struct target *t = r->targets.all->pdata[i];
        for (unsigned k = 0; k < t->n_nodes; k++) {
            if (t->nodes[k] != r->claim.node)
                continue;
            printf("%s: continuing an earlier roll at n%u\n", t->name, r->claim.node);
            const int err = finish_claimed(r, t);
            t->runs_build[k] = err == 0;
            return err;
        }
    }
    return claim_set_node(r->client, &r->claim, 0, &r->msg); /* none, or it was removed since */
}

static int roll_machine(struct roll *r, struct target *t)
{
    int err = 0;
    for (unsigned i = 0; i < t->n_nodes && err == 0; i++)
        err = roll_node(r, t, i);
    if (err == 0)
        err = clients_learn(r->clients, r->client, &r->msg);
    if (err == 0)
        err = claim_confirm(r->client, &r->claim, &r->msg);
    if (err < 0)
        return err;
    const int n_stuck = clients_restart(r->clients, t, r->is_same_build, &r->msg);
    if (n_stuck < 0)
        return target_error(t, n_stuck, &r->msg);
    r->n_stuck += n_stuck;
    return target_error(t, target_prune(t, &r->msg), &r->msg);
}

static int run(struct roll *r)
{
    const GPtrArray *all = r->targets.all;
    int err = take_claim(r);
    if (err == 0)
        err = hold_level(r);
    for (guint i = 0; i < all->len && err == 0; i++) {
        err = claim_confirm(r->client, &r->claim, &r->msg);
        if (err == 0)
            err = targets_install(&r->targets, all->pdata[i], &r->msg);
        if (err == 0 && r->is_repetition)
            err = revive_nodes(r, all->pdata[i]);
    }
    if (err == 0 && r->is_repetition && r->claim.node == 0)
        err = claim_silent_node(r);
    if (err == 0)
        err = finish_inherited(r);
    for (guint i = 0; i < all->len && err == 0; i++)
        err = roll_machine(r, all->pdata[i]);
    if (err == 0)
        err = readiness_await(r->ctl, r->client, 0, &r->msg);
    return err < 0 ? err : claim_release(r->client, &r->claim, &r->msg);
}

/* --- the outcome ------------------------------------------------------------------------------ */

static void report_success(const struct roll *r)
{
    const struct status_level l = ask_level(r);
    printf("All %u nodes run raftfs %s.\n", r->n_done, any_archive(r)->version);
    clients_print_remaining(r->clients);
    if (l.held)
        printf("Feature level %u is held. When you need no way back: raftfsctl upgrade finish\n"
               "That confines the commands of jobs; first see job-access in raftfs-upgrade(7)\n",
               l.level);
}

static void describe_machine(const struct roll *r, const struct target *t, const struct survey *s,
                             GString *out)
{
    g_string_append_printf(out, "  %s: %s is %sinstalled", t->name, t->archive->build,
                           target_is_installed(t) ? "" : "not ");
    for (unsigned i = 0; i < t->n_nodes; i++) {
        const uint32_t node = t->nodes[i];
        const struct status_node *seen = status_node(&s->groups, node);
        const char *state = !seen || !seen->reply   ? "does not answer"
                            : node == r->claim.node ? "is unfinished"
                            : t->runs_build[i]      ? "runs it"
                                                    : "has not had its turn";
        g_string_append_printf(
            out, "; n%u %s%s", node, state,
            member_roles(&s->members.reply, node) & MEMBER_DRAINED ? ", and is drained" : "");
    }
    g_string_append_c(out, '\n');
}

static void report_state(const struct roll *r)
{
    g_autoptr(GString) out = g_string_new(NULL);
    struct survey s;
    survey_take(r->client, ctl_survey_ms(r->ctl), &s);
    g_string_append_printf(out, "The roll has stopped. The cluster %s%s.\n",
                           survey_well(&s) ? "serves" : "is unreachable or does not serve",
                           survey_level(&s).held ? ", and its feature level is held" : "");
    for (guint i = 0; i < r->targets.all->len; i++)
        describe_machine(r, r->targets.all->pdata[i], &s, out);
    survey_finish(&s);
    (void)fprintf(
        stderr,
        "%sTo continue, repeat the command. To go back, repeat it with --install=OLD_ARCHIVE.\n"
        "If the old version came from `meson install`, see \"If a roll stops\" in "
        "raftfs-upgrade(7).\n",
        out->str);
}

static int connect_and_run(struct roll *r, struct ctl *ctl)
{
    struct client *CLEANUP(client_destroy) client = ctl_connect(ctl, false);
    if (!client)
        return CTL_FAILED;
    r->client = client;
    int err = reach_cluster(r);
    if (!ctl->timeout_given)
        ctl->timeout_s = TIMEOUT_S;
    if (err == 0)
        err = prepare(r);
    if (err == 0)
        err = run(r);
    if (err == 0) {
        report_success(r);
        if (r->n_stuck > 0)
            return ctl_error("upgrade roll: %d mount%s did not restart; see above", r->n_stuck,
                             r->n_stuck == 1 ? "" : "s");
        return CTL_OK;
    }
    (void)ctl_error("upgrade roll: %s", r->msg.text);
    if (!r->claim.owner)
        (void)fputs("Nothing was changed.\n", stderr);
    else if (err != -ERR_LOCKED)
        report_state(r);
    return CTL_FAILED;
}

int roll_cluster(struct ctl *ctl, const struct roll_options *o)
{
    struct roll r = {.ctl = ctl, .options = o, .clients = clients_create()};
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* a log must show how far a killed roll has come */
    const int status = targets_init(&r.targets, o->install, &r.msg) < 0
                           ? ctl_error("upgrade roll: %s", r.msg.text)
                           : connect_and_run(&r, ctl);
    targets_finish(&r.targets);
    clients_destroy(r.clients);
    return status;
}
