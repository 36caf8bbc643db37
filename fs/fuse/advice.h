/* SPDX-License-Identifier: Apache-2.0 */
/*
 * advice.h - what to tell a user whose command line follows the habits of another system, such as an address as the
 * source or `raftfs mount DIR`.
 *
 * It rejects nothing that could be mounted: a file may be named "mount" or "host:1". Paths count from the working
 * directory, so only advice_for_option is of use in the serving process. Main thread.
 */
#pragma once

#include "fs/fuse/options.h"

/* What to do instead of an option that does not exist. Static text. */
const char *advice_for_option(const char *option);
/* -ERR_CONFIG with text if `word` is a command of some other program, and names no file. */
NODISCARD int advice_check_verb(const char *word, struct errmsg *msg);
/* -ERR_CONFIG with text if the source or the mount point is a known mistake. */
NODISCARD int advice_check_operands(const struct options *o, struct errmsg *msg);
/* Warns on stderr if this mounts a private store where the user seems to expect a cluster. */
void advice_warn_of_private_store(const struct options *o);
