/* SPDX-License-Identifier: Apache-2.0 */
/*
 * holder.h - the process that the user starts. It mounts, holds what must outlive a serving process, and replaces
 * that after a crash or for an upgrade. It has no threads, no network and no knowledge of the saved state.
 */
#pragma once

#include "fs/fuse/options.h"

/* Runs until the mount has ended, and returns the exit status. If a signal has ended the last server, the same one
 * ends this process. args: what options_parse has left; argv: the whole command line. All are borrowed. */
int holder_main(struct options *o, struct fuse_args *args, char **argv);
