/* SPDX-License-Identifier: Apache-2.0 */
/* quota_wait.h - for a caller that removes files to make room for another machine, as a job's submitter does. */
#pragma once

#include "fs/volume.h"

/* Removed files count for their quota until they are reclaimed, and only the volume that removed them waits for that
 * before it gives -EDQUOT. This waits likewise if the quota of `dir`, or its limit for `uid`, is more than half full:
 * for 10 s at most, since it waits for all of the volume's removed files, and one may still be open. Errors end the
 * wait. Any thread. */
void volume_await_quota(struct volume *v, fs_ino dir, uint32_t uid);
