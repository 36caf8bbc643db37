/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confinement.h - decides whether an attempt is confined, and what it sees then (mr/task/README.md,
 * "Confinement"). For the attempt's thread.
 */
#pragma once

#include "mr/service/worker/shown_paths.h"

struct attempt;

bool attempt_runs_user_code(const struct attempt *a);
/* The directory in which its own is to be made; g_free. */
char *attempt_scratch_parent(const struct attempt *a);
/* Decides, once the scratch directory exists. The user must not own that yet. */
NODISCARD int attempt_confine(struct attempt *a);
void attempt_forget_confinement(struct attempt *a);

/* These are valid between the two. */
bool attempt_is_confined(const struct attempt *a);
bool attempt_has_network(const struct attempt *a);
/* Has a task of its job tried to use a network that it does not have? */
bool attempt_tried_network(const struct attempt *a);
/* Does it see the node's file at this absolute path? Its /tmp is not the node's. */
enum shown attempt_shows(const struct attempt *a, const char *path);
/* The setting `job-access` that a confined attempt follows. */
const struct job_access *attempt_access(const struct attempt *a);

/* Adds to the arguments of its process, and at most one descriptor to the *n in fds. */
void attempt_pass_confinement(const struct attempt *a, GPtrArray *argv, int *fds, unsigned *n);
