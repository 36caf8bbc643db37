/* SPDX-License-Identifier: Apache-2.0 */
/*
 * preview.h - checks a spec's columns against the heads of its input files, and describes them.
 *
 * The caller only reads the files. `raftfs-task check` decompresses and parses them, as the user, so no
 * daemon does. This is a courtesy: if that cannot be done, the check passes, and the tasks will report
 * what is wrong. Blocks for some milliseconds, and at most ten seconds.
 */
#pragma once

#include "mr/glob.h"
#include "mr/spec/spec.h"

#define PREVIEW_FILE "preview" /* in the directory of a job with `mode: check` */
#define PREVIEW_MAX  KIB(256)

struct preview {
    struct volume *v;
    const struct volume_caller *who;
    const char *program; /* raftfs-task; NULL: there is none */
    const struct spec *spec;
    struct bytes text; /* of the spec */
    GArray *files;     /* of struct glob_file; some of them are read */
};

/* Appends the description to `out`. -ERR_CONFIG with msg: a column is unknown or misplaced, a side
 * of a join has no file, or spec_check_item_path fails. */
NODISCARD int preview_input(const struct preview *p, GString *out, struct errmsg *msg);
/* Only the latter, from the paths. Does not block. */
NODISCARD int preview_sides(const struct spec *s, const GArray *files, struct errmsg *msg);
/* The first fault in such a description, at which the job would fail; g_free. NULL: there is none. */
char *preview_error(const char *description);
