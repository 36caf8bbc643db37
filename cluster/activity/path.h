/* SPDX-License-Identifier: Apache-2.0 */
/*
 * path.h - the paths in records. Pure.
 *
 * A path starts at the filesystem's root, or with "?" if its beginning is unknown or too long. It has no
 * "." or "..", and only the root ends with a slash.
 */
#pragma once

#include "cluster/base/bytes.h"

#define REMOVED_PATH_MAX 1024

/* Builds a path from its last component to its first. */
struct path_builder {
    size_t start;
    char text[REMOVED_PATH_MAX];
};

static inline void path_builder_init(struct path_builder *b)
{
    b->start = sizeof(b->text);
}

/* Puts a slash and `name` in front. False: they do not fit. */
static inline bool path_builder_prepend(struct path_builder *b, const char *name)
{
    const struct bytes part = bytes_str(name);
    if (part.n + strlen("?/") > b->start)
        return false;
    b->start -= part.n + 1;
    b->text[b->start] = '/';
    memcpy(b->text + b->start + 1, part.p, part.n);
    return true;
}

/* The last call. whole: the path has reached the root. The result points into b. */
static inline struct bytes path_builder_end(struct path_builder *b, bool whole)
{
    if (!whole)
        b->text[--b->start] = '?';
    return bytes_of(b->text + b->start, sizeof(b->text) - b->start);
}

/* Whether `path` is known to be `dir`, or to lie below it. */
static inline bool path_is_within(struct bytes path, struct bytes dir)
{
    return dir.n > 0 && dir.p[0] == '/' && bytes_has_prefix(path, dir) &&
           (dir.n == 1 || path.n == dir.n || path.p[dir.n] == '/');
}

static inline struct bytes path_last_name(struct bytes path)
{
    size_t start = path.n;
    while (start > 0 && path.p[start - 1] != '/')
        start--;
    return bytes_of(path.p + start, path.n - start);
}

/* The root is its own parent, and that of "?". */
static inline struct bytes path_parent(struct bytes path)
{
    const size_t n = path.n - path_last_name(path).n;
    return n > 1 ? bytes_of(path.p, n - 1) : bytes_str("/");
}
