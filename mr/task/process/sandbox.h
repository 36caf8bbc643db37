/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sandbox.h - gives up rights: what raftfs-task does before it touches a byte of input.
 *
 * Core dumps off, descriptor and file-size limits, no_new_privs, no ambient capabilities, then an
 * empty session keyring, and groups, gid and uid of the job. uid 0 is refused: no task runs as
 * root. The process is killed when the thread that started it ends.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/err.h"

struct sandbox {
    bool change_identity; /* else keep our own user (an unprivileged raftfsd) */
    uid_t uid;
    gid_t gid;
    const gid_t *groups;
    size_t n_groups;
};

NODISCARD int sandbox_enter(const struct sandbox *s, struct errmsg *msg);

/* Before that, the process can use files with the user's rights for a while. It keeps its other
 * privileges, but loses its parent-death signal. */
void sandbox_act_as_user(const struct sandbox *s);
void sandbox_act_as_node(const struct sandbox *s);
