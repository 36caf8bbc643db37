/* SPDX-License-Identifier: Apache-2.0 */
/*
 * standby.h - a thread that attends to the kernel while a new server waits for the cluster.
 *
 * Without a reader, programs on the mount could not even be killed. If the mount is unmounted or gets a signal, and
 * the server is still not ready some seconds later, the thread ends the process.
 * Errors are the codes of err.h.
 */
#pragma once

#include "fs/fuse/base/slots.h"

struct fuse_session;
struct standby;

/* Both are borrowed, and nothing else may read from them until standby_destroy. */
NODISCARD int standby_create(struct slots *slots, struct fuse_session *session,
                             struct standby **ret);
void standby_destroy(struct standby *s); /* leaves the device blocking; accepts NULL */
