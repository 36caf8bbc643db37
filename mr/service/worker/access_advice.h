/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_advice.h - advice for a confined command that has failed for want of a path or the network. It ends with the
 * command that sets `job-access` to the present list and what is lacking. Other failures get none.
 *
 * `errors` are the last lines of the task's standard error.
 */
#pragma once

#include <glib.h>

struct attempt;

/* The attempt has failed: appends REMEDY_MARK (mr/service/remedy.h) and the advice to the reason. */
void attempt_advise_access(struct attempt *a, const char *errors, GString *reason);
/* It has succeeded: warns if it has tried to use the network, or has skipped records for want of a path. */
void attempt_warn_of_access(struct attempt *a, const char *errors);
/* May the node have this canonical path, and would the advice offer it? It is not looked up. */
bool attempt_may_be_allowed(const struct attempt *a, const char *path);
