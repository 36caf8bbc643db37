/* SPDX-License-Identifier: Apache-2.0 */
/* units.h - systemd's units on this machine, by way of systemctl. Errors are -ERR_IO. */
#pragma once

#include "cluster/base/err.h"

bool units_exist(void); /* does systemd run? */
/* `unit` may be NULL. */
NODISCARD int units_run(const char *verb, const char *unit, struct errmsg *msg);
/* The words of a property, for all units that match. Empty after an error; g_strfreev it. */
char **units_show(const char *pattern, const char *property);

/* The rest is for the units of a line in fstab, by its absolute mount point. */

/* Does nothing without autofs, as in a container. */
NODISCARD int units_start_automount(const char *path, struct errmsg *msg);
/* Waits about as long as `raftfs CONF DIR` would. */
NODISCARD int units_mount(const char *path, struct errmsg *msg);
/* Returns at once; raftfs-mount@.service goes on until it has mounted. */
NODISCARD int units_start_retries(const char *path, struct errmsg *msg);
/* Also stops the retries, the automount and all units that require the mount. */
NODISCARD int units_unmount(const char *path, struct errmsg *msg);
