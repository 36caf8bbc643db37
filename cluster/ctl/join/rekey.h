/* SPDX-License-Identifier: Apache-2.0 */
/* rekey.h - a mount keeps the key that it started with, and hangs if that is revoked. A restart in place cures that. */
#pragma once

#include "cluster/base/err.h"

/* Restarts this machine's mounts of DIR/client.conf, or only tells how. It enters none of them. Appends a line for
 * each to `report`; one that does not restart gets a warning. */
void rekey_mounts(const char *dir, bool only_tell, GString *report);
