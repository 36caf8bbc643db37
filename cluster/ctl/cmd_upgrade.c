/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl upgrade: keeps the feature level from rising, so that older programs can come back, and ends that. */
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/proto/counters.h"
#include "cluster/client/query.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/roll/claim.h"
#include "cluster/ctl/roll/roll.h"
#include "cluster/survey/records.h"
#include "mr/jobs/old_runs.h"

#define POLL_US 200000
/* The session of an older program that was killed has to time out first. */
#define FINISH_TIMEOUT_S 60

#define ONLY_ADMINISTRATORS "only an administrator may do that: use admin.conf"

struct upgrade {
    struct client *client;
    unsigned survey_ms;
    uint64_t deadline_ns;
    struct survey survey;
    struct status_level level;
};

static void look(struct upgrade *u)
{
    survey_take(u->client, u->survey_ms, &u->survey);
    u->level = survey_level(&u->survey);
}

/* Surveys the cluster again after a pause. Returns false once the deadline has passed. */
static bool look_again(struct upgrade *u)
{
    g_usleep(POLL_US);
    survey_finish(&u->survey);
    look(u);
    return clock_mono_ns() < u->deadline_ns;
}

static int store_hold(struct upgrade *u, bool held, struct errmsg *msg)
{
    int err = record_put(u->client, LEVEL_HOLD_RECORD, held ? bytes_str("yes") : BYTES_NONE,
                         u->deadline_ns, msg);
    if (err == -ERR_DENIED)
        return errmsg_set(msg, err, ONLY_ADMINISTRATORS);
    if (err < 0)
        return err;
    for (bool has_time = true; has_time;) {
        has_time = look_again(u);
        if (u->survey.leader && u->level.held == held)
            return 0;
    }
    return errmsg_set(msg, -ERR_TIMEOUT, "no leader confirms the change; repeat the command");
}

/* --- hold ------------------------------------------------------------------------------------- */

static int hold(struct upgrade *u, struct errmsg *msg)
{
    const unsigned before = u->level.level;
    if (before < LEVEL_OLDEST)
        return errmsg_set(msg, -ERR_FORMAT,
                          "no hold can keep this version below feature level %u; see raftfsctl "
                          "health and raftfs-upgrade(7)",
                          LEVEL_OLDEST);
    int err = store_hold(u, true, msg);
    if (err < 0)
        return err;
    /* A level that precedes the hold in the log may not be in use yet. */
    const uint64_t due = counter_value(&u->survey.leader->answer->reply, COUNTER_level_due, 0);
    const unsigned now = MAX(u->level.level, (unsigned)due);
    if (now > before)
        return errmsg_set(msg, -ERR_FAILED,
                          "too late: the feature level has just risen from %u to %u, and is held "
                          "there; end that with: raftfsctl upgrade finish",
                          before, now);
    return 0;
}

int cmd_upgrade_hold(const struct ctl *ctl, struct client *c, struct errmsg *msg)
{
    struct upgrade u = {.client = c, .survey_ms = ctl_survey_ms(ctl)};
    look(&u);
    u.deadline_ns = ctl_deadline(ctl);
    const int err = hold(&u, msg);
    survey_finish(&u.survey);
    return err;
}

/* --- finish ----------------------------------------------------------------------------------- */

static bool has_risen(const struct upgrade *u)
{
    for (unsigned i = 0; i < u->survey.n; i++) {
        const struct msg_node_status_reply *r = u->survey.nodes[i].reply;
        if (r && counter_value(r, COUNTER_level, 0) < u->level.next)
            return false;
    }
    return u->level.level > 0;
}

static int remove_claim(struct upgrade *u, struct errmsg *msg)
{
    const int err = claim_remove_abandoned(u->client, msg);
    if (claim_find(&u->survey.records).owner) /* the report must not show it once it is gone */
        (void)look_again(u);
    return err;
}

/* The hold stays, so that the cluster can still go back to the last release. */
static int pass_floor(struct upgrade *u, struct errmsg *msg)
{
    for (bool has_time = true; has_time && u->level.level < LEVEL_OLDEST;) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct msg_status answer = {0};
        if (u->survey.leader)
            (void)CLIENT_QUERY(u->client, u->survey.leader->answer->node, u->survey_ms, level_floor,
                               &(struct msg_level_floor){0}, status, &a, &answer, NULL);
        if (answer.status == ERR_DENIED)
            return errmsg_set(msg, -ERR_DENIED, ONLY_ADMINISTRATORS);
        has_time = look_again(u);
    }
    if (u->level.level < LEVEL_OLDEST)
        return errmsg_set(
            msg, -ERR_TIMEOUT,
            "a majority of the nodes must run the new version first; see raftfs-upgrade(7)");
    (void)ctl_error("warning: older nodes and mounts are cut off now; raftfsctl health names them");
    return 0;
}

static int finish(struct upgrade *u, struct errmsg *msg)
{
    if (u->level.level < LEVEL_OLDEST)
        return pass_floor(u, msg);
    const bool was_held = u->level.held;
    int err = store_hold(u, false, msg);
    if (err < 0)
        return err;
    for (bool has_time = true; has_time && !has_risen(u) && u->level.n_older == 0;)
        has_time = look_again(u);
    if (has_risen(u))
        return remove_claim(u, msg);
    return errmsg_set(
        msg, -ERR_TIMEOUT,
        "%sthe level rises by itself once all nodes and mounts run the new version; to "
        "keep a way back: raftfsctl upgrade hold",
        was_held ? "the hold has ended, and " : "");
}

/* --- the command ------------------------------------------------------------------------------ */

static void print_json(const struct status_level *l)
{
    struct json j;
    json_init(&j);
    json_open(&j, NULL, '{');
    status_level_json(l, &j);
    json_close(&j, '}');
    printf("%s\n", j.text->str);
    json_finish(&j);
}

/* The administrator must set job-access for them before the level rises. */
static void print_jobs(const struct upgrade *u)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    const int err = old_runs_with_user_code(u->client, u->survey_ms, names);
    if (err < 0)
        printf("The jobs cannot be listed: %s\n", err_text(err));
    if (err < 0 || names->len == 0)
        return;
    printf("From level %u on, the commands of jobs are confined; see job-access in "
           "raftfs-upgrade(7).\n"
           "These unfinished or incremental jobs have commands:\n",
           LEVEL_11);
    for (guint i = 0; i < names->len; i++)
        printf("  %s\n", (const char *)names->pdata[i]);
}

static void print_text(const struct upgrade *u)
{
    g_autoptr(GString) line = g_string_new(NULL);
    g_autoptr(GArray) mounts = findings_new();
    status_level_text(&u->level, line);
    printf("%s", line->str);
    /* The line above only compares the nodes with each other, so it does not show if all of them
     * are older than this program. */
    for (unsigned i = 0; i < u->survey.n && u->level.n_older == 0; i++) {
        const struct status_node *n = &u->survey.nodes[i];
        if (n->reply && counter_value(n->reply, COUNTER_level_newest, 0) < LEVEL_NEWEST)
            printf("n%u runs an older version than this raftfsctl\n", n->node);
    }
    health_older_mounts(
        &(struct health_view){.level = &u->level, .older_mounts = &u->survey.older_mounts}, mounts);
    for (guint i = 0; i < mounts->len; i++)
        printf("%s\n", g_array_index(mounts, struct finding, i).text);
    const struct claim claim = claim_find(&u->survey.records);
    if (claim.owner)
        printf("A roll to %s is unfinished; if it has stopped, repeat `raftfsctl upgrade roll` "
               "with the same options\n",
               claim.builds);
    if (u->level.level < LEVEL_OLDEST)
        printf("The nodes serve nothing until the level is %u; see raftfsctl health\n",
               LEVEL_OLDEST);
    else if (u->level.held)
        printf("Programs can go back to a version of this level until: raftfsctl upgrade finish\n");
    if (u->level.level == LEVEL_OLDEST)
        print_jobs(u);
}

static struct {
    gboolean json, break_locks;
    char *ssh, **install;
} given;

static int run_roll(struct ctl *ctl, char **args)
{
    const char *ssh = given.ssh;
    if (!ssh || (ssh[0] && (ssh[0] == '@' || !g_str_has_suffix(ssh, "@"))))
        return ctl_usage(
            "upgrade roll: expected --ssh or --ssh=USER@; the hosts are those of the nodes");
    return roll_cluster(ctl, &(struct roll_options){ssh, given.install, given.break_locks});
}

/* A leader that waits below the floor will do. */
static bool reach_leader(const struct ctl *ctl, struct client *c)
{
    struct errmsg msg = {""};
    if (client_find_leader(c, ctl->timeout_s * 1000, &msg) == 0)
        return true;
    (void)ctl_error("upgrade: %s finds no leader: %s (raftfsctl status shows more)", ctl->conf,
                    msg.text);
    return false;
}

/* Takes the step, which is hold, finish or NULL, and prints the level. */
static int step_and_report(struct ctl *ctl, int (*step)(struct upgrade *u, struct errmsg *msg))
{
    const bool finishes = step == finish;
    if (!reach_leader(ctl, ctl->client))
        return CTL_FAILED;

    const unsigned timeout_s = finishes && !ctl->timeout_given ? FINISH_TIMEOUT_S : ctl->timeout_s;
    struct upgrade u = {.client = ctl->client, .survey_ms = ctl_survey_ms(ctl)};
    struct errmsg msg = {""};
    int err = 0;
    look(&u);
    u.deadline_ns = clock_mono_ns() + timeout_s * UINT64_C(1000000000);
    if (u.level.level == 0)
        err = errmsg_set(&msg, -ERR_UNREACHABLE, "no node answers; see raftfsctl health");
    else if (step)
        err = step(&u, &msg);
    if (step == hold && err == 0 && u.level.level == LEVEL_NEWEST)
        (void)ctl_error("warning: the cluster is at this version's feature level already, so the "
                        "hold only matters for the next upgrade");
    if (given.json)
        print_json(&u.level);
    else if (err == 0 || finishes)
        print_text(&u);
    survey_finish(&u.survey);
    (void)fflush(stdout);
    return err < 0 ? ctl_error("upgrade: %s", msg.text) : CTL_OK;
}

static int run_show(struct ctl *ctl, char **args)
{
    return step_and_report(ctl, NULL);
}

static int run_hold(struct ctl *ctl, char **args)
{
    return step_and_report(ctl, hold);
}

static int run_finish(struct ctl *ctl, char **args)
{
    return step_and_report(ctl, finish);
}

const struct ctl_command cmd_upgrade = {
    "upgrade",
    "upgrade the nodes, and keep a way back or end that",
    "Without a verb, shows the feature level and what keeps it from rising.",
    CTL_OPTIONS(
        CTL_JSON(&given.json),
        {"ssh", 0, G_OPTION_FLAG_OPTIONAL_ARG, G_OPTION_ARG_FILENAME, &given.ssh,
         "Log in to the nodes' machines; the value is optional", "USER@"},
        {"install", 0, G_OPTION_FLAG_OPTIONAL_ARG, G_OPTION_ARG_FILENAME_ARRAY, &given.install,
         "Install this archive (default: this machine's), even over meson's", "ARCHIVE"},
        CTL_FLAG("break-guest-locks", 0, &given.break_locks,
                 "Restart a node even if its guests then lose locks, or are too old for it")),
    CTL_VERBS({NULL, NULL, 0, 0, run_show, CTL_ANY_NODE, "--json"},
              {"roll", "--ssh[=USER@]", 0, 0, run_roll,
               .options = "--ssh --install --break-guest-locks",
               "install an archive on all nodes' machines, and restart one\n"
               "node at a time; run it again after an interruption;\n"
               "the default --timeout is 300"},
              {"hold", NULL, 0, 0, run_hold, CTL_ANY_NODE, "--json",
               "keep the level; best before the first node is upgraded"},
              {"finish", NULL, 0, 0, run_finish, CTL_ANY_NODE, "--json",
               "let it rise, and wait for that; the default --timeout is 60"}),
};
