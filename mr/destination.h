/* SPDX-License-Identifier: Apache-2.0 */
/*
 * destination.h - the directory named by the key `output`, where a job's result is published in
 * addition to /jobs/NAME/out.
 */
#pragma once

#include "cluster/base/arena.h"
#include "cluster/base/err.h"
#include "fs/volume.h"

/* Lists the extra output files of a result, as NUL-terminated paths. Absent if it has none. */
#define EXTRA_LIST ".extra-files"
/* Its name while it is rewritten. destination_check takes that for a part. */
#define EXTRA_NEW_LIST  "part-" EXTRA_LIST
#define EXTRA_DEPTH_MAX 40 /* directories above an extra file */
/* Of a task and of a job. destination_check needs 8 bytes of memory for each. */
#define EXTRA_MAX 10000000

struct destination {
    const char *path;
    fs_ino dir;                  /* the parent directory */
    const char *name;            /* its name in `dir` */
    struct volume_attr existing; /* what has this name now; ino 0: nothing */
    bool sticky;                 /* only its owner may rename it */
    bool is_result;              /* the caller knows that `existing` holds nothing but a result */
};

/* Resolves `path`. The strings in *ret point into `path` and the arena. -ERR_CONFIG: `who`
 * cannot create anything there. The volume's errors become codes of err.h. All set msg. */
NODISCARD int destination_find(struct volume *v, const struct volume_caller *who, const char *path,
                               struct arena *a, struct destination *ret, struct errmsg *msg);

/* Checks that a result may be published here: the name is unused, or `overwrite` is set and it
 * holds nothing but an earlier result. Otherwise -ERR_CONFIG with msg. */
NODISCARD int destination_check(struct volume *v, const struct volume_caller *who,
                                const struct destination *p, bool overwrite, struct errmsg *msg);

/* Whether some user who can reach /jobs could not read a result here, if it is created with this umask: 1, 0 or a
 * negative errno. */
NODISCARD int destination_is_closed(struct volume *v, const struct destination *p, uint32_t umask);
