/* SPDX-License-Identifier: Apache-2.0 */
/* roll.h - raftfsctl upgrade roll: installs an archive on the nodes' machines, and restarts one node at a time. */
#pragma once

#include "cluster/ctl/ctl.h"

struct roll_options {
    const char *user;     /* "USER@" or "" */
    char *const *install; /* the values of --install, with "" for a bare one; or NULL */
    bool break_guest_locks;
};

/* Prints progress and errors, and returns the exit status. */
int roll_cluster(struct ctl *ctl, const struct roll_options *o);
