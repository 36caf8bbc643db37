/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spares.h - lets an update of an incremental job reuse the directory that the last update has replaced, so that it
 * writes only the files that differ. `out` and `output` each alternate between two directories.
 *
 * Links and unlinks are not fenced: those of a deposed coordinator, or ones that have timed out, can arrive late. So
 * a directory is reused only by the coordinator that has filled it alone and without an error, and only if nobody has
 * changed it since. That knowledge is in memory. Without it an update builds a new directory.
 *
 * j->spares belongs to the thread that works on the job (background.h). All functions accept a job without it.
 */
#pragma once

#include "mr/service/coord/result_dir.h"
#include "mr/service/coord/result_tree.h"

enum result_target { TARGET_OUT, TARGET_OUTPUT, TARGETS };

struct spares {
    uint64_t coordinator;
    fs_ino job_dir;
    struct result_tree *published[TARGETS], *replaced[TARGETS]; /* NULL: unknown */
    uint64_t cleaned_attempts; /* superseded ones whose files incremental_cleanup has removed */
};

/* These four are for the coordinator's thread. The table is c->spares. */
GHashTable *spares_table(void);
/* Called before the job becomes `committing`, so no earlier coordinator has worked on that result. */
void spares_begin(struct coord *c, const struct coord_job *j);
struct spares *spares_find(struct coord *c, const struct coord_job *j); /* or NULL */
void spares_forget(struct coord *c, struct bytes job);

/* Notes that *tree is at the target now, and takes it over. *tree NULL: an unknown directory is. */
void spares_published(struct coord_job *j, enum result_target target, struct result_tree **tree);
/* True if `dir` is the result that was last published at the target, and is intact. */
bool spares_is_published(struct coord *c, struct coord_job *j, enum result_target target,
                         fs_ino dir);
/* Renames the target's spare to `name` in `parent`, and returns it. NULL: there is none that fits the place;
 * something else may have got that name. */
struct result_tree *spares_take(struct coord *c, struct coord_job *j, enum result_target target,
                                const struct result_place *p, bool copies, fs_ino parent,
                                const char *name);
/* The spare that must survive when a result of `target` becomes `replaced`: that of the other one. 0: none. */
fs_ino spares_other(struct coord *c, struct coord_job *j, enum result_target target);
/* True if a known directory has the files of this attempt. Their list is needed to remove them from it. */
bool spares_hold(const struct coord_job *j, enum task_kind kind, uint32_t task, uint32_t attempt);
