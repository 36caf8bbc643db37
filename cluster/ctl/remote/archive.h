/* SPDX-License-Identifier: Apache-2.0 */
/* archive.h - a file raftfs-VERSION-ARCH.tar.gz on this machine (raftfs-install(8)). */
#pragma once

#include <glib.h>
#include "cluster/base/err.h"

#define ARCHIVE_PREFIX "/usr/local" /* where every archive installs itself */

struct archive {
    char *path;
    char *sha256; /* of the file, in hexadecimal */
    char *build;  /* equal only for archives with the same contents */
    char *version;
    char *arch;      /* as `uname -m` prints it */
    char *glibc;     /* the oldest that runs it */
    unsigned level;  /* the highest feature level of its programs */
    unsigned oldest; /* the lowest; 0: the archive does not say */
    uint64_t packed; /* Unix time; 0: unknown */
};

/* An empty set, which owns its archives and has at most one for each architecture; g_ptr_array_unref it. */
GPtrArray *archives_create(void);
/* Appends one. The path "" means the archive that this program was installed from: -ERR_NOT_FOUND if there is none, or
 * if the installed programs differ from it. -ERR_FORMAT: the file is damaged, or no such archive. -ERR_CONFIG: the set
 * has its architecture already. */
NODISCARD int archives_add(GPtrArray *archives, const char *path, struct errmsg *msg);
const struct archive *archives_find(const GPtrArray *archives, const char *arch); /* or NULL */
