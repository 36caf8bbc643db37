/* SPDX-License-Identifier: Apache-2.0 */
/* task_digest.h - `raftfs-task digest`: the digest of what a compressed file expands to (mr/base/content_digest.h). */
#pragma once

#include "cluster/base/err.h"

NODISCARD int task_digest(struct errmsg *msg);
