/* SPDX-License-Identifier: Apache-2.0 */
/* quota_status.h - the contents of .raftfs/quotas. */
#pragma once

#include "fs/volume.h"

/* A table of all quotas; with `only`, of the directories that this user owns. Asks the cluster. */
void quota_status_text(struct volume *v, const struct volume_caller *only, GString *out);
