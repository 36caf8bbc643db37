/* SPDX-License-Identifier: Apache-2.0 */
/*
 * root.h - builds the root that a task sees, in a mount namespace that the caller has made for it.
 *
 * The caller has the rights to mount. It looks up and creates paths with the rights of the task's user
 * (sandbox_act_as_user), who thus gets to nothing that is closed on the node.
 */
#pragma once

#include "mr/task/confine/view.h"
#include "mr/task/process/sandbox.h"

/* Replaces the root by an empty one with a new /proc, and lets go of the node's mounts.
 * -ERR_DENIED: the system refuses that /proc. */
NODISCARD int root_replace(struct errmsg *msg);
/* Attaches a settled view to the present root. A directory on the way that the user may not pass is
 * covered by an empty one. */
NODISCARD int root_attach(const GPtrArray *view, const struct sandbox *user, struct errmsg *msg);
/* Lets the node's name mean the loopback. Java and others look it up. */
NODISCARD int root_add_host_name(struct errmsg *msg);
/* Makes what root_replace has created read-only. */
NODISCARD int root_seal(struct errmsg *msg);
