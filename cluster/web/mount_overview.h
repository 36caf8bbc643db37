/* SPDX-License-Identifier: Apache-2.0 */
/* mount_overview.h - the mounts of `raftfsctl session list`, for the status page. */
#pragma once

#include "cluster/web/page_reader.h"

/* A page_reader: their number, and the first few hundred. It leaves out addresses and guests' directories. */
bool mount_overview_read(void *client, const struct page_visit *v, struct json *j);
