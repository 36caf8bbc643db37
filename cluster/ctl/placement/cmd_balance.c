/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl balance: shows how full the disks are, and switches between automatic and manual placement. */
#include <stdio.h>
#include "cluster/ctl/commands.h"
#include "cluster/ctl/placement/cmd_group.h"
#include "cluster/ctl/placement/manual_mode.h"
#include "cluster/survey/records.h"
#include "cluster/survey/survey.h"

#define SURVEY_MS 2000

static int show(struct client *c, const struct balance_status *asked, bool as_json)
{
    g_autofree struct survey *s = g_new(struct survey, 1);
    g_autoptr(GString) text = g_string_new(NULL);
    struct json j;
    survey_take(c, SURVEY_MS, s);
    const struct balance_status *newest = s->balance ? s->balance : asked;
    balance_status_text(newest, &s->groups, text);
    json_init(&j);
    json_open(&j, NULL, '{');
    balance_status_json(newest, &s->groups, &j);
    json_close(&j, '}');
    if (as_json)
        puts(j.text->str);
    else
        fputs(text->str, stdout);
    json_finish(&j);
    survey_finish(s);
    return CTL_OK;
}

static int balance(struct ctl *ctl, struct client *c, const char *mode, bool as_json)
{
    uint64_t deadline_ns = ctl_deadline(ctl);
    const bool to_auto = g_strcmp0(mode, BALANCE_AUTO) == 0;
    g_autofree struct balance_status *s = NULL;
    struct errmsg msg = {""};
    int err = balance_status_ask(c, false, deadline_ns, &s, &msg);
    if (err < 0)
        return ctl_error("balance: %s", msg.text[0] ? msg.text : err_text(err));
    const bool lacks_groups = s->now.n_groups == 0 && !s->automatic;
    if (lacks_groups && !mode)
        return ctl_error("balance: all data is in group 0, and so on every node; "
                         "`raftfsctl balance auto` spreads it, with at most %d copies",
                         PLACEMENT_REPLICAS);
    if (lacks_groups && to_auto && group_add_first(ctl, c) != CTL_OK)
        return CTL_FAILED;
    deadline_ns = ctl_deadline(ctl);
    if (mode)
        err = record_put(c, BALANCE_LEAVING_RECORD, BYTES_NONE, deadline_ns, &msg);
    if (err == 0 && to_auto)
        err = record_put(c, BALANCE_MODE_RECORD, bytes_str(BALANCE_AUTO), deadline_ns, &msg);
    else if (err == 0 && mode && manual_mode_enter(ctl, c, "balance", false) != CTL_OK)
        return CTL_FAILED;
    if (err < 0)
        return ctl_error("balance: %s", msg.text[0] ? msg.text : err_text(err));
    s->automatic = mode ? to_auto : s->automatic;
    return show(c, s, as_json);
}

static gboolean json_given;

static int run_balance(struct ctl *ctl, char **args)
{
    const char *mode = args[0];
    if (mode && !g_str_equal(mode, BALANCE_AUTO) && !g_str_equal(mode, BALANCE_MANUAL))
        return ctl_usage("balance: unknown mode \"%s\"; expected auto or manual", mode);
    return ctl_open(ctl) ? balance(ctl, ctl->client, mode, json_given) : CTL_FAILED;
}

const struct ctl_command cmd_balance = {
    "balance",
    "show how full the disks are, or choose who places the data",
    "auto: the cluster moves data by itself, so that all disks fill evenly.\n"
    "manual: only commands and healing move data. group and shard commands switch to it.",
    CTL_OPTIONS(CTL_JSON(&json_given)),
    CTL_VERBS({NULL, "[auto|manual]", 0, 1, run_balance}),
};
