/* SPDX-License-Identifier: Apache-2.0 */
/*
 * resources.h - what a holder owns: the mount, the log, the lock of a private store and the file of the saved state.
 *
 * Call the functions in their order. Errors are one line for the user in msg.
 * Errors are the codes of err.h.
 */
#pragma once

#include "fs/fuse/options.h"
#include "fs/fuse/restart/guard.h"
#include "fs/fuse/restart/ipc.h"

struct resources {
    struct options *options; /* borrowed, like args */
    struct fuse_args *args;
    struct ipc_message told;      /* what each server gets */
    struct fuse_session *session; /* while it is mounted; it never serves a request */
    struct guard guard;
    int ready_fd; /* to the process that waits for the mount; -1: none does */
    int listener; /* for `raftfs --restart`; or -1 */
    bool logs;    /* elsewhere than on stderr */
};

/* Checks the mount point and goes to the background, unless it shall stay. The descriptors stay open until exit. */
NODISCARD int resources_init(struct resources *res, struct options *o, struct fuse_args *args,
                             struct errmsg *msg);
NODISCARD int resources_mount(struct resources *res, uint32_t certificate, struct errmsg *msg);
/* When INIT is answered: completes the mount, and tells the user. */
NODISCARD int resources_announce(struct resources *res, struct errmsg *msg);
void resources_report_failure(const struct resources *res, const char *why); /* instead */
/* False once the kernel has ended the connection. */
bool resources_are_connected(const struct resources *res);
/* Closes the device, if it is open. Without `unmount` programs get ENOTCONN from then on. */
void resources_release(struct resources *res, bool unmount);
