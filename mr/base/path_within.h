/* SPDX-License-Identifier: Apache-2.0 */
/* path_within.h - compares absolute paths that have no "." or "..", and no needless slash. Pure. */
#pragma once

#include <string.h>

/* Is `path` that directory, or below it? */
static inline bool path_is_within(const char *path, const char *dir)
{
    const size_t n = strlen(dir);
    return strncmp(path, dir, n) == 0 && (n == 1 || !path[n] || path[n] == '/');
}
