/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confine.h - starts the process of a task in what its user's code may see (../README.md, "Confinement").
 *
 * The worker decides what that is (mr/service/worker/confinement.h).
 */
#pragma once

#include <glib.h>
#include "mr/task/process/sandbox.h"

/* The lists end with NULL, or are NULL. */
struct confinement {
    gboolean is_on;               /* else the task sees the whole node, and the rest is not used */
    char **read_only, **writable; /* paths of the node */
    char **covered;               /* without symbolic links */
    char **tripwires, **tripwires_above; /* for tripwires_choose */
    gint network; /* the descriptor of a network namespace; 0: the node's network */
    gint64 shm_bytes;
};

/* As reaper_start, it returns only in the process that is to do the work. That can use the absolute path of
 * `dir`, which has no symbolic links, though it may lead through the node's closed data directory: Python,
 * SQLite and many others make their paths absolute. dir is NULL for a task that needs no path.
 * After an error, the process must only report it and exit. -ERR_DENIED: see root_replace. */
NODISCARD int confine_start(const struct confinement *c, const char *dir, const char *cgroup,
                            const struct sandbox *user, struct errmsg *msg);
/* The last step, after sandbox_enter. */
NODISCARD int confine_complete(struct errmsg *msg);

/* For the reason of a failed command: says if the job has tried to use a network that it does not have; or "". */
const char *confine_network_hint(void);
/* Empties the /tmp and /dev/shm of a confined task, but never a mount in them. */
void confine_empty_temporary(void);
