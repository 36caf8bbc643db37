/* SPDX-License-Identifier: Apache-2.0 */
/*
 * records.h - requests for the records of group 0 (cluster/kv/meta/records.h).
 *
 * A node reads them from its own replica, with kv_record_table(). To set one it sends RECORD_SET to group 0
 * with ask_group(). A full disk does not refuse that: the table is bounded.
 */
#pragma once

#include "cluster/node/link/conn.h"
#include "cluster/node/replica/group.h"

/* As this node has applied it; empty: absent. Borrowed until the next entry is applied. */
struct bytes record_applied(const struct group *g0, const char *name);
/* Whether placement is automatic (base/placement/capacity.h). */
bool record_says_auto(const struct group *g0);
/* At group 0's leader. 1: proposed. 0: that is the applied value. Errors of records_judge and
 * group_propose. */
NODISCARD int record_propose(struct group *g0, const char *name, struct bytes value);

/* RECORD_SET and RECORD_LIST, for the table of serve.c. */
NODISCARD int serve_record_set(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_record_list(struct conn *c, uint64_t id, struct bytes body);
