/* SPDX-License-Identifier: Apache-2.0 */
/* namespaces.h - creates and joins namespaces. For a process with one thread. Errors are negative errnos. */
#pragma once

#include "cluster/base/defs.h"

/* Enters a new user namespace, in which the process keeps its uid and gid and has all capabilities. */
NODISCARD int namespaces_own_user(void);
/* Enters a copy of the mount namespace. Its changes never reach the original. `follows`: those of
 * the original reach it, where mounts are shared. */
NODISCARD int namespaces_own_mounts(bool follows);
/* Enters a new network namespace, which has only a loopback. */
NODISCARD int namespaces_own_network(void);
/* Joins such a namespace. A process that is not root also joins the user namespace that owns it. */
NODISCARD int namespaces_join_network(int network);
/* Gives up what a user namespace has granted. */
NODISCARD int namespaces_drop_capabilities(void);
