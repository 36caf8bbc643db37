/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outcome.h - asks what became of a write whose session ended before the answer arrived
 * (cluster/kv/retained.h). Any thread; it needs no session, and executes nothing.
 */
#pragma once

#include "cluster/client/client.h"
#include "cluster/client/receipt.h"

/* For a write that has just failed with -ERR_NO_SESSION, and is not `undone`. It waits for group 0
 * and for the group that decides the write. cancel may be NULL.
 *
 *   0                 It has succeeded. t->reply is valid, but may be old, and promises nothing.
 *   -ERR_NOT_FOUND    It has changed nothing, and never will: it was not executed, or it failed.
 *   -ERR_NO_SESSION   The cluster cannot tell, for example after an eviction.
 *   -ERR_CANCELED */
NODISCARD int txn_ask_outcome(struct client *c, struct txn *t, struct client_cancel *cancel);
/* The same for a write that another process has sent under a session that has ended. */
NODISCARD int receipt_ask_outcome(struct client *c, const struct receipt *r);
