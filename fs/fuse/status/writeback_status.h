/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writeback_status.h - shows the state of `-o writeback` in .raftfs/ and in the metrics. It also takes the
 * command to resume after a loss. Any thread.
 */
#pragma once

#include "cluster/http/exposition.h"
#include "fs/volume.h"

/* The lines "NAME VALUE" of .raftfs/writeback. with_names: also the first names that were lost. */
void writeback_status_text(struct volume *v, bool with_names, GString *out);
/* It adds nothing for a mount without the option. */
void writeback_status_metrics(struct volume *v, struct exposition *e);
/* Adds a lost log, and on any mount the files that have lost writes. It may wait two seconds for the cluster. */
void writeback_status_judge(struct volume *v, const char *mount_point,
                            GArray *findings); /* of struct finding */

bool writeback_status_is_xattr(const char *name);
/* Sets that attribute. -EPERM unless `who` administers the mount, -EINVAL, or what data_resume gives. */
NODISCARD int writeback_status_command(struct volume *v, const struct volume_caller *who,
                                       struct bytes value);
