/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl status: what a survey has found, for people and for programs. */
#include <stdio.h>
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"

static gboolean json_given;

static int run_status(struct ctl *ctl, char **args)
{
    struct survey s;
    survey_take(ctl->client, ctl_survey_ms(ctl), &s);
    struct json j;
    json_init(&j);
    if (json_given)
        survey_json(&s, &j);
    else
        survey_text(&s, j.text);
    printf(json_given ? "%s\n" : "%s", j.text->str);
    json_finish(&j);
    const int status = survey_well(&s) ? CTL_OK : CTL_FAILED;
    survey_finish(&s);
    return status;
}

const struct ctl_command cmd_status = {
    "status", "show members, leader, terms, indexes and lag",
    "Queries every node. The exit status is 0 only if each group has a leader with a quorum.",
    CTL_OPTIONS(CTL_JSON(&json_given)),
    CTL_VERBS({.run = run_status, .connection = CTL_ANY_NODE}),
};
