/* SPDX-License-Identifier: Apache-2.0 */
/*
 * status_dir.h - the directory .raftfs in the root of each mount: raftfsctl's reports, as files. It can be
 * looked up but is not listed, so programs that walk the whole mount never enter it.
 *
 * A file's contents are generated when it is opened. Each node gets STATUS_TIMEOUT_MS to reply, so this also
 * works while the cluster is unreachable. Root and the owner of the mount may read everything; other users
 * only what reveals nothing about other mounts and files.
 */
#pragma once

#include "fs/fuse/daemon.h"

#define STATUS_DIR_NAME   ".raftfs"
#define STATUS_TIMEOUT_MS 2000

/* Needs the daemon's client and volume. If the volume has a real file of this name, that is shown instead.
 * 0, -ETIMEDOUT or another negative errno. */
NODISCARD int status_dir_create(struct daemon *d, struct synth_overlay *ret, struct errmsg *msg);

/* The attributes of the root, like volume_stat. The kernel needs them to reach .raftfs. So while the cluster
 * is unreachable this returns the last known mode and owner with the current time, and sets *ret_old. */
NODISCARD int status_dir_root(struct daemon *d, struct volume_attr *ret, bool *ret_old);
/* The same for its access ACL, like volume_getxattr. */
NODISCARD int64_t status_dir_root_acl(struct daemon *d, void *value, size_t size);
