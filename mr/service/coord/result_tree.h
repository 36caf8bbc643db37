/* SPDX-License-Identifier: Apache-2.0 */
/*
 * result_tree.h - fills a hidden directory with the files of a result, or turns an earlier result into a later one.
 *
 * Files are linked or copied in parallel, a batch at a time. EXTRA_LIST names every extra file that is there at any
 * moment, so a half-filled directory can be removed like a result. Errors are negative errnos.
 */
#pragma once

#include "mr/service/coord/result_files.h"

/* What the coordinator knows of a directory that it has filled. */
struct result_tree {
    fs_ino top;
    bool copies;                /* its files are copies (publish_copy.h), not hard links */
    struct result_files *files; /* NULL: it is not filled yet */
    bool sealed;                /* result_tree_is_intact can tell whether it was changed */
    uint64_t settings;          /* result_dir_settings of the top before it was filled; or 0 */
    /* Private: */
    GHashTable *dirs;
    uint64_t list_bytes;
};

struct result_tree *result_tree_create(fs_ino top, bool copies);
void result_tree_destroy(struct result_tree *t); /* accepts NULL; the directory stays */
DEFINE_CLEANUP(struct result_tree *, result_tree_destroy)

/* Makes the directory hold the result of the job's winners, by writing only what differs from t->files. Links that
 * an earlier try has made are accepted. last: a result whose unchanged copies may be linked, or 0.
 * -EBADMSG sets j->defect. After an error `t` can only be destroyed. */
NODISCARD int result_tree_fill(struct result_tree *t, struct coord *c, struct coord_job *j,
                               const struct volume_caller *who, fs_ino last);
/* True if no name in the tree has changed since it was filled, nor the size of a copied part. It reads the
 * attributes of the directories, but not their entries. */
bool result_tree_is_intact(const struct result_tree *t, struct coord *c, struct coord_job *j);

/* 1: the directory has the first file of the job's result, or both are empty. 0: it has not, or is no directory.
 * If the result has parts, result_tree_fill links that file before any other. */
NODISCARD int result_is_in(struct coord *c, struct coord_job *j, const struct volume_attr *dir);
