/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ssh.h - runs a fixed shell script as root on a machine.
 *
 * A destination is "[USER@]HOST", reached by $RAFTFS_SSH or ssh, with `sudo -n` if USER is not root. NULL is this
 * machine, to which nobody logs in. The calls block, and the script shares our standard error.
 * It has /usr/local in its PATH and the C locale, and must print less than 60 KiB. The calls for one destination share a
 * login (ssh_master.h), unless the user's configuration has a ControlPath. Main thread only.
 *
 * Where that configuration sets no timeouts, ours give up on a silent machine, while a slow
 * transfer may take any time. Only a program named ssh is asked for its settings and given ours.
 */
#pragma once

#include "cluster/ctl/join/subprocess.h"

#define SSH_LOGIN_ADVICE                                                                           \
    "log in as root, or by --ssh=USER@ as a user who may sudo without a password"

/* `script` is a constant for sh. `args` ends with NULL; they arrive as $1, $2, ... and stay text, whatever they
 * contain. Standard output is appended to `output` unless that is NULL. Returns the script's exit status, which must
 * not be 255; -ERR_UNREACHABLE if the login fails or the connection is lost or falls silent; -ERR_DENIED if the
 * script cannot run as root; -ERR_CONFIG or -ERR_IO if ssh cannot be started. */
NODISCARD int ssh_run_script(const char *destination, const char *script, const char *const *args,
                             GString *output, struct errmsg *msg);
/* The same, for a script that reads `input`. A lost connection looks to it like the end of that. */
NODISCARD int ssh_feed_script(const char *destination, const char *script, const char *const *args,
                              struct bytes input, GString *output, struct errmsg *msg);

/* Runs a plain command, which a rule of sudoers can name, on another machine. An unknown login shell reads its words, so
 * they must be constants, and may add to the output. Returns as above, but a refusal by sudo is a status. */
NODISCARD int ssh_run_command(const char *destination, const char *const *command,
                              const struct subprocess_io *io, struct errmsg *msg);
