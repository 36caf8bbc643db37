/* SPDX-License-Identifier: Apache-2.0 */
/* pages_audit.h - checks the bookkeeping of a page store. */
#pragma once

#include "cluster/store/pages/pages.h"

/* Recomputes the counts and lists of all page files from the maps. Returns -ERR_CORRUPT, with a text,
 * if they differ from the stored ones. */
NODISCARD int pages_audit(struct pages *p, struct errmsg *msg);
