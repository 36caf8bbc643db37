/* SPDX-License-Identifier: Apache-2.0 */
/*
 * boot_mounts.h - looks after the lines of /etc/fstab that mount a cluster or bind a part of one.
 *
 * `point` is an absolute path. It selects its line and those that bind a part of it; NULL selects all.
 * Each function can be repeated, needs no cluster, and appends lines for the user to `report`. The caller
 * holds fstab_lock.
 */
#pragma once

#include "cluster/base/err.h"

/* Forbids setuid programs and devices, also in running mounts, and protects the mount points. One that
 * cannot be protected only gives a warning. */
NODISCARD int boot_mounts_secure(const char *point, GString *report, struct errmsg *msg);
/* Appends a message for each line that boot_mounts_secure cannot handle; g_free them. */
NODISCARD int boot_mounts_check(GPtrArray *problems, struct errmsg *msg);
/* Lets systemd, which must run, mount in the background. `at_once` first waits for one attempt. */
NODISCARD int boot_mounts_start(const char *point, bool at_once, GString *report,
                                struct errmsg *msg);
/* Unmounts, and undoes all of the above and the lines. The directories stay. */
NODISCARD int boot_mounts_remove(const char *point, GString *report, struct errmsg *msg);
