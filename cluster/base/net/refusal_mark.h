/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refusal_mark.h - how a mount tells the nodes on its machine that the cluster refuses it.
 *
 * It cannot connect to them, and a look into it might hang. So it binds an abstract Unix socket, which needs no
 * privilege and ends with the process. No data passes. Any local user can forge a mark, so it is only good for a notice.
 *
 * `mount_point` is the real path. Nothing waits. Any thread.
 */
#pragma once

#include <stdint.h>

/* Returns a descriptor, or -1. Closing it removes the mark. */
int refusal_mark_open(uint64_t cluster, const char *mount_point);
bool refusal_mark_exists(uint64_t cluster, const char *mount_point);
