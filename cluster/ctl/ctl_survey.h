/* SPDX-License-Identifier: Apache-2.0 */
/* ctl_survey.h - how a command looks at the whole cluster. */
#pragma once

#include "cluster/ctl/ctl.h"
#include "cluster/survey/survey.h"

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
