/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_end.h - asks group 0 how a session has ended. Any thread; it needs no session.
 *
 * An administrator may evict a session after it has timed out, so TIMED_OUT can turn into FENCED. A caller that
 * goes on with the work of an old session must open its new one before it asks. Then `raftfsctl session evict`
 * either comes in time, or finds the new session.
 */
#pragma once

#include "cluster/base/err.h"

struct client;

enum session_end {
    /* It is still listed, so a write of it may still land in some group. */
    SESSION_END_PENDING,
    /* All groups refuse it, and it has ended only by silence. An unanswered recall is silence. */
    SESSION_END_TIMED_OUT,
    /* It was evicted or closed, or the cluster does not remember. */
    SESSION_END_FENCED,
};

/* Linearizable. -ERR_TIMEOUT after some seconds. */
NODISCARD int client_session_end(struct client *c, uint64_t session, enum session_end *ret);
