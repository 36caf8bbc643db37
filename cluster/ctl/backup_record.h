/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_record.h - notes in the cluster how a backup has ended, for health and the metrics.
 *
 *   backup/last   every attempt that reached the cluster
 *   backup/good   the last one that added a backup which can be restored
 *
 * A value is le64 seconds since 1970 at its end, u8 0 for success or 1 for failure, and a short reason in UTF-8.
 */
#pragma once

#include "cluster/client/client.h"

/* made: a backup was added. failure: why the command fails, or "". Takes some seconds at most. Below LEVEL_6
 * nothing is noted; any other error is printed, and is no failure of the backup. */
void backup_record(struct client *c, bool made, const char *failure);
