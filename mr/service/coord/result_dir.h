/* SPDX-License-Identifier: Apache-2.0 */
/*
 * result_dir.h - the top directory of a result at its destination: its permissions and settings, and what
 * becomes of the directory that it replaces.
 *
 * Publishing exchanges two directories, but must look like filling the old one. So the new one takes over the
 * old one's owner, mode, ACLs, extended attributes and quota. Errors are negative errnos.
 */
#pragma once

#include "mr/destination.h"

#define RESULT_TAG_XATTR "trusted.raftfs.result" /* publish_copy.h */

/* One delivery of a job's result. All is borrowed. */
struct result_place {
    struct volume *v;
    const struct volume_caller *who; /* the submitter, with the umask */
    const struct destination *to;
    fs_ino job_dir;
    bool update;  /* it replaces the last result of the same incremental job */
    fs_ino spare; /* a result that is hidden, not removed, when another becomes `replaced`; or 0 */
};

/* Makes the directory `name` in `parent`, which is the destination's parent or passes nothing on either. It gets
 * what the submitter's mkdir would, but without a default ACL it is no more open than the job's directory.
 * If the destination exists, it gets the settings of that instead. */
NODISCARD int result_dir_make(const struct result_place *p, fs_ino parent, const char *name,
                              struct volume_attr *ret);
/* The second half of that, which may be repeated. */
NODISCARD int result_dir_set_up(const struct result_place *p, fs_ino dir);
/* The submitter, as the creator of the result's files. */
NODISCARD int result_dir_creator(const struct result_place *p, struct volume_caller *ret);

/* How the directory is filled that is then renamed to the destination, and where: in the job's directory, or beside
 * the destination (publish_copy.h). */
enum result_staging {
    STAGE_LINKS_IN_JOB,
    STAGE_LINKS_BESIDE,  /* the job's directory would expose this result or the earlier one */
    STAGE_COPIES_BESIDE, /* files that are created at the destination differ from those in `out` */
};
/* One of these, or an error. */
NODISCARD int result_dir_choose_staging(const struct result_place *p);

/* Removes the directory's own quota, if it has one. Of two directories that were to be exchanged only one may
 * keep it. */
void result_dir_drop_quota(struct volume *v, fs_ino dir);

/* Renames an earlier result to `replaced` in the job's directory, where nobody gains access to it.
 * -EXDEV: it counts for another quota. -EEXIST: that name is taken. */
NODISCARD int result_dir_put_aside(const struct result_place *p, fs_ino parent, const char *name);
/* Renames the directory `dir`, which was put aside, to `name` in `parent`. False if it is not there now. */
bool result_dir_take_back(const struct result_place *p, fs_ino dir, fs_ino parent,
                          const char *name);
/* A hash of the directory's owner, mode, ACLs and extended attributes. 0: it has a quota, or cannot be read. */
uint64_t result_dir_settings(struct volume *v, fs_ino dir);

/* A new name in the job's directory for a result that is being changed or removed. g_free it. */
char *result_dir_scratch_name(void);
/* Removes the results that were left under such names, and with `ended` the hidden spare. Those that hold a
 * user's files stay. */
void result_dir_sweep(const struct result_place *p, bool ended);
