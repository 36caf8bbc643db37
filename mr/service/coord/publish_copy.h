/* SPDX-License-Identifier: Apache-2.0 */
/*
 * publish_copy.h - copies a result to a destination that gives its files another group, mode, ACL or quota than
 * they have in the job's directory. The submitter creates each file there, so the file system's own rules apply.
 * A result that only must not pass through the job's directory takes the same way, but its copy consists of hard links.
 *
 * The copy is made under a hidden name beside the destination, and then renamed. It carries the delivery's tag
 * in an extended attribute, by which a later coordinator knows it, until the job's record says that it is
 * published. All return 0 or a negative errno.
 */
#pragma once

#include "mr/service/coord/result_dir.h"

struct result_copy {
    struct result_place at;
    const char *delivery; /* the same in each try of one delivery, and in no other of the job */
    char name[FS_NAME_MAX + 1]; /* the hidden one, after result_copy_name */
    fs_ino made;                /* its inode; 0: none yet */
};

/* 1: to->existing is the copy of this delivery. */
NODISCARD int result_copy_is_published(const struct result_copy *c);
/* Removes the tag of any delivery of this job from to->existing, if it can. */
void result_copy_untag(const struct result_place *at);
/* Takes away the job's hidden directories beside the destination: unfinished copies, and results that a copy has
 * replaced. A rename of one that an earlier coordinator has requested fails from then on. */
NODISCARD int result_copy_clean(const struct result_copy *c);
/* Chooses a new hidden name. */
void result_copy_name(struct result_copy *c);
/* Makes the directory of that name, unless `spare` has been given it, and tags it. */
NODISCARD int result_copy_begin(struct result_copy *c, fs_ino spare);
/* Copies a file to `name` in `dir`, with the permissions of `who`. If the directory `last` (0: none) has an
 * unchanged copy under that name, that is linked instead. Any thread. */
NODISCARD int result_copy_file(struct volume *v, const struct volume_caller *who, fs_ino file,
                               fs_ino dir, const char *name, fs_ino last);
/* Renames it to the destination, or exchanges the two. -EEXIST, -ENOENT: the destination has changed. */
NODISCARD int result_copy_publish(const struct result_copy *c);
