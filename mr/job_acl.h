/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job_acl.h - how POSIX ACLs bear on a job's specification and directory. Access checks need none of
 * this: volume_access follows ACLs.
 *
 * The directory of a *private* job lets some users enter but not list it. They can watch the job, but whatever
 * else is made there is open only to those who may list it. No other state says that a job is private.
 *
 * Errors are negative errnos. Nothing is written where there are no ACLs.
 */
#pragma once

#include "fs/acl/acl.h"

/* An ACL of a file; empty if it has none. */
NODISCARD int job_acl_read(struct volume *v, fs_ino ino, const char *xattr, struct acl *ret);
/* Its access ACL, or else its mode as one. */
NODISCARD int job_acl_effective(struct volume *v, fs_ino ino, struct volume_attr *ret_attr,
                                struct acl *ret);
/* Who may write a file with this access ACL, besides its owner and others: a set of the tags ACL_USER,
 * ACL_GROUP_OBJ and ACL_GROUP. If the ACL is empty, the mode decides. */
unsigned job_acl_writers(const struct acl *acl, const struct volume_attr *a);
/* Whether an entry other than the owner's lacks one of these rights. */
bool job_acl_denies_some(const struct acl *acl, unsigned wanted);

/* Opens the new directory of a job to those who may read its specification, and to no others.
 * spec: the access ACL of that file; if it is empty, `mode` says it all. Removes an inherited default ACL,
 * which could keep tasks from the job's files and would go along with the result. */
NODISCARD int job_acl_open_dir(struct volume *v, const struct volume_attr *dir, uint32_t mode,
                               const struct acl *spec, uint32_t spec_gid,
                               const struct volume_caller *who);

/* Limits the directory that job_acl_open_dir has set up: only its owner, and the users and groups that its ACL
 * names, may still list it, or read what the owner has in it. Call it again after an error. */
NODISCARD int job_acl_make_private(struct volume *v, fs_ino dir);
/* 1, 0 or an error. */
NODISCARD int job_acl_is_private(struct volume *v, fs_ino dir);
/* Gives a file or directory of `who` the job directory's ACL, if that has one. Those who may only enter the job's
 * directory can read it if it is `published` elsewhere. */
NODISCARD int job_acl_pass_on(struct volume *v, fs_ino job_dir, fs_ino to, bool published,
                              const struct volume_caller *who);
/* Creates a file for writing in `dir`, with `mode` unless the job is private. */
NODISCARD int job_acl_create(struct volume *v, fs_ino job_dir, fs_ino dir, const char *name,
                             const struct volume_caller *who, uint32_t mode,
                             struct volume_file **ret);
