/* SPDX-License-Identifier: Apache-2.0 */
/*
 * start_check.h - finds what would keep a node from starting. The node may be running, so nothing here
 * takes a port or a lock, or writes.
 */
#pragma once

#include "cluster/raftfsd/daemon_conf.h"

/* For every start: recovery would do without some files that it may not read, such as old parts of the
 * log and markers. Errors of lack.h. */
NODISCARD int start_check_readable(const struct daemon_conf *c, struct errmsg *msg);
/* For every start: is an address to listen on not this machine's, or its name unknown? Both may pass.
 * It may wait for the DNS. */
bool start_check_lacks_address(const struct daemon_conf *c, struct errmsg *why);
/* For --check: what a start finds out by trying. Root may use all files, so for root a file with
 * another owner than the data directory only gives a `warning`, which is otherwise untouched. */
NODISCARD int start_check_rest(const struct daemon_conf *c, struct errmsg *warning,
                               struct errmsg *msg);
