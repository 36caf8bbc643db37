/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_record.h - records in the cluster that a backup has begun and how it has ended, for health
 * and the metrics (cluster/base/proto/backup_outcome.h).
 *
 * Each call takes some seconds at most. Nothing is recorded without an administrator's certificate.
 * No error here is a failure of the backup.
 */
#pragma once

#include "cluster/client/client.h"

/* Opens a session, by whose end the cluster notices if this process dies. */
void backup_record_begin(struct client *c);
/* True if an attempt is recorded as begun and not ended. False also if the cluster does not say. */
bool backup_record_has_begun(struct client *c);
enum backup_result {
    BACKUP_FAILED,
    BACKUP_IN_CLUSTER, /* it would be lost with the cluster, so it does not count as the last good one */
    BACKUP_GOOD,
};
/* text: why it has failed; or a warning, or "". */
void backup_record_end(struct client *c, enum backup_result result, const char *text);
/* After a restore: earlier backups of this cluster have none of its files. */
void backup_record_clear(struct client *c);
