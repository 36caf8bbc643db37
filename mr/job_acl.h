/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_acl.h - how POSIX ACLs bear on a job's specification and directory. Access checks need none of
 * this: volume_access follows ACLs.
 *
 * Errors are negative errnos. Nothing is written where there are no ACLs.
 */
#pragma once

#include "fs/acl/acl.h"

/* An ACL of a file; empty if it has none. */
NODISCARD int job_acl_read(struct volume *v, fs_ino ino, const char *xattr, struct acl *ret);
/* Who may write a file with this access ACL, besides its owner and others: a set of the tags ACL_USER,
 * ACL_GROUP_OBJ and ACL_GROUP. If the ACL is empty, the mode decides. */
unsigned job_acl_writers(const struct acl *acl, const struct volume_attr *a);

/* Opens the new directory of a job to those who may read its specification, and to no others.
 * spec: the access ACL of that file; if it is empty, `mode` says it all. Removes an inherited default ACL,
 * which could keep tasks from the job's files and would go along with the result. */
NODISCARD int job_acl_open_dir(struct volume *v, const struct volume_attr *dir, uint32_t mode,
                               const struct acl *spec, uint32_t spec_gid,
                               const struct volume_caller *who);
