/* SPDX-License-Identifier: Apache-2.0 */
/* ctl_survey.h - how a command without arguments but --json looks at the whole cluster. */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/survey/survey.h"

/* Connects, and surveys whatever answers. Else the exit status is to be returned. */
NODISCARD int ctl_survey(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv,
                         gboolean *ret_json, struct survey *ret);
void ctl_survey_end(struct survey *s);

/* How long a survey waits for each node. */
unsigned ctl_survey_ms(const struct ctl *ctl);

/* Does a replica that is needed catch up? `trends` is from unready_trends_new, and remembers earlier surveys. */
bool ctl_survey_gains(const struct survey *s, GArray *trends);

/* The progress of a command that waits for redundancy. Begins zeroed. */
struct wait_report {
    uint64_t next_ns; /* nothing is printed before */
    guint hash;       /* of what was printed last */
};
/* Prints the awaited findings, if they have changed, every few seconds at most. */
void wait_report_show(struct wait_report *r, const GArray *findings, FILE *out);
