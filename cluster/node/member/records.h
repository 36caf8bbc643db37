/* SPDX-License-Identifier: Apache-2.0 */
/*
 * records.h - requests for the records of group 0 (cluster/kv/meta/records.h).
 *
 * A node reads them from its own replica, with kv_record_table(). To set one it sends RECORD_SET to group 0
 * with ask_group(). A full disk does not refuse that: the table is bounded.
 */
#pragma once

#include "cluster/node/link/conn.h"

/* RECORD_SET and RECORD_LIST, for the table of serve.c. */
NODISCARD int serve_record_set(struct conn *c, uint64_t id, struct bytes body);
NODISCARD int serve_record_list(struct conn *c, uint64_t id, struct bytes body);
