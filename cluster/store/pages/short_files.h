/* SPDX-License-Identifier: Apache-2.0 */
/* short_files.h - the page files that keep a store from being opened for writing. */
#pragma once

#include "cluster/store/pages/pages.h"

/* Calls `each` for every needed file that is absent or too short, with the size that it should have, until
 * that gives an error. For a store that is open only to be read. */
typedef int short_file_fn(void *arg, const char *path, uint64_t bytes);
NODISCARD int pages_each_short_file(struct pages *p, short_file_fn *each, void *arg);
