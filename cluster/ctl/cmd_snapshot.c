/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl snapshot: take, list, usage, remove, schedule. Group 0's leader does the work. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/level.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/snapshots.h"
#include "cluster/ctl/activity_view.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/snapshot_owners.h"
#include "cluster/survey/records.h"
#include "cluster/survey/snapshot_list.h"

#define UNCHANGED UINT_MAX

static struct {
    gboolean json, dry_run;
} given;

/* One run of a verb. It fills `json` and `text`, and one of them is printed. */
struct job {
    struct ctl *ctl;
    char **args; /* behind the verb */
    int n_args;
    struct snapshot_list list;
    struct json json;
    GString *text;
};

/* Fetches the list of snapshots. On failure, prints the error and returns false. */
static bool fetch_list(struct job *j)
{
    struct errmsg msg;
    if (snapshots_list(j->ctl->client, j->ctl->timeout_s * 1000, NULL, &j->list.catalog, &msg) == 0)
        return true;
    (void)ctl_error("snapshot: %s", msg.text);
    return false;
}

static int job_take(struct job *j)
{
    struct snapshot_info s;
    struct errmsg msg;
    if (snapshot_name_check(bytes_str(j->args[0]), SNAPSHOT_MANUAL, &msg) < 0)
        return ctl_usage("snapshot take: %s", msg.text);
    if (!ctl_open(j->ctl))
        return CTL_FAILED;
    if (snapshots_take(j->ctl->client, j->args[0], SNAPSHOT_MANUAL, NULL, &s, &msg) < 0)
        return ctl_error("snapshot take: %s", msg.text);
    g_string_append_printf(j->text, "took snapshot %s\n", s.name);
    snapshot_json(&s, NULL, &j->json);
    return CTL_OK;
}

static int job_list(struct job *j)
{
    struct survey s;
    if (!fetch_list(j))
        return CTL_FAILED;
    survey_take(j->ctl->client, ctl_survey_ms(j->ctl), &s);
    j->list.held_bytes = snapshots_held_bytes(&s.groups);
    survey_finish(&s);
    snapshot_list_text(&j->list, j->text);
    snapshot_list_json(&j->list, NULL, &j->json);
    return CTL_OK;
}

/* --- usage ------------------------------------------------------------------------------------ */

static void add_owner(struct job *j, const struct snapshot_owner *o)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const char *snapshot = snapshot_by_number(&j->list.catalog, o->snapshot)->name;
    const bool is_known = o->uid != OWNER_UNKNOWN;
    const char *user = is_known ? actor_user(&a, &(struct actor){.uid = o->uid}) : "(no file)";
    char size[SIZE_TEXT];
    g_string_append_printf(j->text, "%-16s %9s  %s\n", user ? user : arena_printf(&a, "%u", o->uid),
                           size_text(o->bytes, size), snapshot);
    json_open(&j->json, NULL, '{');
    json_number_or_null(&j->json, "uid", is_known, o->uid);
    json_number(&j->json, "bytes", o->bytes);
    json_string(&j->json, "snapshot", snapshot);
    json_close(&j->json, '}');
}

static int job_usage(struct job *j)
{
    g_autoptr(GArray) owners = g_array_new(FALSE, FALSE, sizeof(struct snapshot_owner));
    struct errmsg msg;
    if (!fetch_list(j) || !ctl_has_level(j->ctl, j->ctl->client, LEVEL_11, "snapshot usage"))
        return CTL_FAILED;
    if (snapshot_owners(j->ctl->client, &j->list.catalog, owners, &msg) < 0)
        return ctl_error("snapshot usage: %s", msg.text);
    if (owners->len > 0)
        g_string_append_printf(j->text, "%-16s %9s  %s\n", "USER", "HELD", "MOST IN");
    else
        g_string_append(j->text, "no snapshot holds removed or overwritten data\n");
    json_open(&j->json, NULL, '{');
    json_open(&j->json, "owners", '[');
    for (guint i = 0; i < owners->len; i++)
        add_owner(j, &g_array_index(owners, struct snapshot_owner, i));
    json_close(&j->json, ']');
    json_close(&j->json, '}');
    return CTL_OK;
}

/* --- remove ----------------------------------------------------------------------------------- */

/* The numbers of the snapshots that are named, each once. 0: one is unknown, and that was printed. */
static unsigned choose(const struct job *j, uint64_t ret_numbers[SNAPSHOTS_MAX])
{
    const struct snapshot_catalog *c = &j->list.catalog;
    bool named[SNAPSHOTS_MAX] = {0};
    unsigned n = 0;
    for (int i = 0; i < j->n_args; i++) {
        const struct snapshot_info *s = snapshot_by_name(c, j->args[i]);
        if (!s) {
            (void)ctl_error("snapshot remove: there is no snapshot \"%s\", so nothing was removed; "
                            "see raftfsctl snapshot list",
                            j->args[i]);
            return 0;
        }
        if (!named[s - c->all])
            ret_numbers[n++] = s->number;
        named[s - c->all] = true;
    }
    return n;
}

static int job_remove(struct job *j)
{
    uint64_t numbers[SNAPSHOTS_MAX], bytes = 0;
    char size[SIZE_TEXT];
    struct errmsg msg;
    unsigned n = fetch_list(j) ? choose(j, numbers) : 0;
    if (n == 0)
        return CTL_FAILED;
    if (given.dry_run && snapshots_usage(j->ctl->client, numbers, n, NULL, &bytes, &msg) < 0)
        return ctl_error("snapshot remove: %s", msg.text);
    json_open(&j->json, NULL, '{');
    json_bool(&j->json, "dry_run", given.dry_run);
    json_open(&j->json, "snapshots", '[');
    for (unsigned i = 0; i < n; i++) {
        const struct snapshot_info *s = snapshot_by_number(&j->list.catalog, numbers[i]);
        if (!given.dry_run && snapshots_remove(j->ctl->client, s->number, NULL, &msg) < 0)
            return ctl_error("snapshot remove: %s: %s", s->name, msg.text);
        g_string_append_printf(j->text, "%s snapshot %s\n",
                               given.dry_run ? "would remove" : "removed", s->name);
        snapshot_json(s, NULL, &j->json);
    }
    json_close(&j->json, ']');
    if (given.dry_run) {
        g_string_append_printf(j->text, "that would free up to %s on each replica\n",
                               size_text(bytes, size));
        json_number(&j->json, "freed_bytes", bytes);
    }
    json_close(&j->json, '}');
    return CTL_OK;
}

/* --- schedule --------------------------------------------------------------------------------- */

/* Returns false if `word` does not have the form PERIOD=COUNT. */
static bool parse_count(const char *word, struct snapshot_schedule *change)
{
    g_auto(GStrv) halves = g_strsplit(word, "=", 2);
    guint64 count;
    if (g_strv_length(halves) != 2 ||
        !g_ascii_string_to_unsigned(halves[1], 10, 0, SNAPSHOT_SCHEDULED_MAX, &count, NULL))
        return false;
    for (enum snapshot_period p = PERIOD_HOUR; p < PERIODS; p++)
        if (strcmp(halves[0], snapshot_period_name(p)) == 0) {
            change->keep[p] = (unsigned)count;
            return true;
        }
    return false;
}

static int parse_schedule(const struct job *j, struct snapshot_schedule *ret_change)
{
    bool off = j->n_args == 1 && strcmp(j->args[0], "off") == 0;
    for (unsigned p = 0; p < PERIODS; p++)
        ret_change->keep[p] = off ? 0 : UNCHANGED;
    for (int i = 0; i < j->n_args && !off; i++)
        if (!parse_count(j->args[i], ret_change))
            return ctl_usage("snapshot schedule: \"%s\": expected hourly=N, daily=N, weekly=N or "
                             "monthly=N, with N from 0 to %d; or only \"off\"",
                             j->args[i], SNAPSHOT_SCHEDULED_MAX);
    return CTL_OK;
}

static int store_schedule(const struct job *j, const struct snapshot_schedule *s)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct errmsg msg;
    if (snapshot_schedule_sum(s) > SNAPSHOT_SCHEDULED_MAX)
        return ctl_error("snapshot schedule: that would keep %u snapshots; the limit is %d",
                         snapshot_schedule_sum(s), SNAPSHOT_SCHEDULED_MAX);
    snapshot_schedule_encode(&e, s);
    int err = record_put(j->ctl->client, SNAPSHOT_SCHEDULE_RECORD, enc_view(&e),
                         ctl_deadline(j->ctl), &msg);
    if (err == -ERR_DENIED)
        return ctl_error("snapshot schedule: only an administrator may change it: use admin.conf");
    return err < 0 ? ctl_error("snapshot schedule: %s", msg.text) : CTL_OK;
}

static int job_schedule(struct job *j)
{
    struct snapshot_schedule change, *s = &j->list.catalog.schedule;
    if (parse_schedule(j, &change) != CTL_OK)
        return CTL_USAGE;
    if (!ctl_open(j->ctl) || !fetch_list(j))
        return CTL_FAILED;
    for (unsigned p = 0; p < PERIODS; p++)
        if (change.keep[p] != UNCHANGED)
            s->keep[p] = change.keep[p];
    if (j->n_args > 0 && store_schedule(j, s) != CTL_OK)
        return CTL_FAILED;
    schedule_text(s, j->text);
    g_string_append_c(j->text, '\n');
    schedule_json(s, NULL, &j->json);
    return CTL_OK;
}

/* --- the command ------------------------------------------------------------------------------ */

static int run_job(struct ctl *ctl, char **args, int (*work)(struct job *j))
{
    g_autoptr(GString) text = g_string_new(NULL);
    struct job j = {ctl, args, (int)g_strv_length(args), .text = text};
    json_init(&j.json);
    int status = work(&j);
    if (!given.json)
        fputs(text->str, stdout);
    else if (status == CTL_OK)
        printf("%s\n", j.json.text->str);
    json_finish(&j.json);
    return status;
}

static int run_take(struct ctl *ctl, char **args)
{
    return run_job(ctl, args, job_take);
}

static int run_list(struct ctl *ctl, char **args)
{
    return run_job(ctl, args, job_list);
}

static int run_usage(struct ctl *ctl, char **args)
{
    return run_job(ctl, args, job_usage);
}

static int run_remove(struct ctl *ctl, char **args)
{
    return run_job(ctl, args, job_remove);
}

static int run_schedule(struct ctl *ctl, char **args)
{
    return run_job(ctl, args, job_schedule);
}

const struct ctl_command cmd_snapshot = {
    "snapshot",
    "take, list, remove and schedule snapshots",
    .options = CTL_OPTIONS(CTL_JSON(&given.json), CTL_FLAG("dry-run", 0, &given.dry_run,
                                                           "Only show how much it would free")),
    .verbs =
        CTL_VERBS({"take", "NAME", 1, 1, run_take, .options = "--json",
                   "take one of all files; users find it in DIR/.snap/NAME"},
                  {"list", NULL, 0, 0, run_list, CTL_LEADER, "--json",
                   "list them, and show how much space they hold together"},
                  {"usage", NULL, 0, 0, run_usage, CTL_LEADER, "--json",
                   "show whose removed or overwritten data they hold"},
                  {"remove", "NAME...", 1, INT_MAX, run_remove, CTL_LEADER, "--json --dry-run",
                   "remove them; none if a name is unknown"},
                  {"schedule", "[PERIOD=N... | off]", 0, PERIODS, run_schedule, .options = "--json",
                   "show the schedule, or keep the last N hourly, daily,\n"
                   "weekly or monthly snapshots; e.g. hourly=24 daily=30"}),
};
