/* SPDX-License-Identifier: Apache-2.0 */
/* tree_stamp.h - tells whether anything was written below a local directory. Blocks; any thread. */
#pragma once

#include <stdint.h>

/* A number that changes when a file below `path` is created, written or removed. The tree may belong to
 * a user and may change meanwhile: no symbolic link is followed, and no file is opened. What cannot be
 * read, or lies very deep, is left out. */
uint64_t tree_stamp(const char *path);
