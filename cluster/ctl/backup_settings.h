/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_settings.h - takes the settings (cluster/base/settings.h) and the snapshot schedule from a cluster for a
 * backup, and gives them to a restored one.
 */
#pragma once

#include "cluster/backup/settings_file.h"

/* *ret lives in the arena. */
NODISCARD int backup_settings_fetch(struct client *c, unsigned timeout_ms, struct arena *a,
                                    struct saved_settings *ret, struct errmsg *msg);

/* `jobs` and `job-access` must hold before the first job is restored. The schedule would take snapshots of
 * incomplete files. */
enum restore_phase { BEFORE_DATA, AFTER_DATA };

/* Sets those of this phase, unless the cluster has a value of its own. Standard error gets a line for each, so after
 * a failure the administrator can set the rest. */
NODISCARD int backup_settings_apply(struct client *c, struct saved_settings saved,
                                    enum restore_phase phase, unsigned timeout_ms,
                                    struct errmsg *msg);
