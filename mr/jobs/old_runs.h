/* SPDX-License-Identifier: Apache-2.0 */
/* old_runs.h - the jobs that confinement may affect once they have the new rules (mr/rules.h), for raftfsctl upgrade. */
#pragma once

#include <glib.h>
#include "cluster/base/err.h"

struct client;

/* Appends a line for each active job with a command or a native function, in the order of their names; g_free each.
 * Waits at most patience_ms for each answer. Errors are the codes of err.h. */
NODISCARD int old_runs_with_user_code(struct client *c, unsigned patience_ms, GPtrArray *lines);
