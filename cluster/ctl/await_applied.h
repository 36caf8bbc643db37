/* SPDX-License-Identifier: Apache-2.0 */
/* await_applied.h - waits until each node acts on a change that the leader of group 0 has confirmed. */
#pragma once

#include "cluster/client/client.h"

/* Waits until the deadline for the members that answer, and names those that take a while. Prints a warning for each of
 * the others, and for each that is still behind. `change` and `consequence` are parts of that sentence. */
void await_applied(struct client *c, uint64_t deadline_ns, const char *change,
                   const char *consequence);
