/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dump_entry.h - what an entry of the log says, in words. Pure; the bytes may be anything.
 */
#pragma once

#include "cluster/store/wal/record.h"

/* "noop", "data", "conf" or "?": the record's kind, as cluster/raft numbers it. */
const char *entry_kind(const struct record *r);
/* The entry's command and message, in one line. */
void entry_text(GString *s, const struct record *r);
/* Does the entry concern the shard? It does if it is a step of the shard's move, or a request that
 * names a key there, or a part of such a request or the decision on it. */
bool entry_touches(const struct record *r, unsigned shard);
