/* SPDX-License-Identifier: Apache-2.0 */
/*
 * remote_join.h - runs `raftfsctl join` on another machine, and brings raftfs along if that has none.
 *
 * A check at most stages an archive; only the join installs it. Both print what they install. They append join's
 * report to `report`, and return the errors of remote/ssh.h, or another if the machine does not fit.
 */
#pragma once

#include "cluster/setup/bundle.h"

struct remote_join;

/* `destination` is borrowed. `archives` has the values of --install, "" for our own archive, and ends with NULL. If it
 * is NULL itself, no installation is replaced. Reads the archives, but does not log in. */
NODISCARD int remote_join_create(const char *destination, char *const *archives,
                                 struct remote_join **ret_join, struct errmsg *msg);
/* Logs in if there is something staged to discard. */
void remote_join_destroy(struct remote_join *r);
DEFINE_CLEANUP(struct remote_join *, remote_join_destroy)

NODISCARD int remote_join_check(struct remote_join *r, const struct bundle *plan, GString *report,
                                struct errmsg *msg);
/* Only after a check has passed. */
NODISCARD int remote_join_start(struct remote_join *r, const struct bundle *b, GString *report,
                                struct errmsg *msg);
