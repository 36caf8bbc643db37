/* SPDX-License-Identifier: Apache-2.0 */
/*
 * eviction.h - a mount that an administrator has evicted changes nothing until it is resumed. Any thread.
 *
 * Group 0 records the eviction under the session (kv_evicted). Each later session of the mount inherits the record
 * before it is used, and an adopted one is asked about it. So the state outlives time-outs and processes.
 *
 * Meanwhile each write for which client_options.is_change holds fails with -ERR_IO, and is not sent.
 */
#pragma once

#include "cluster/base/err.h"

struct client;

/* It is true by the time that client_session returns the session after the evicted one. */
bool client_is_evicted(const struct client *c);
/* Ends that state, also if the client has not learned of it yet. -ERR_NO_SESSION: open a new session, and try again.
 * -ERR_TIMEOUT after some seconds, if the client knows that it is evicted. */
NODISCARD int client_lift_eviction(struct client *c);
