/* SPDX-License-Identifier: Apache-2.0 */
/* print.h - the canonical text of a configuration: one line, without a newline. Pure. */
#pragma once

#include "cluster/raft/raft.h"

void raft_print_conf(GString *s, const struct raft_conf *c); /* voters=1,2 outgoing=1 learners=3 */
