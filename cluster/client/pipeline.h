/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pipeline.h - the transactions that a thread has started, and has not finished waiting for.
 *
 * Each write among them keeps a slot in its shard's window until this thread receives its reply. Other threads need
 * those slots, so a thread that waits for long must also receive the replies that it is not waiting for.
 *
 * Threads: each has its own pipeline, which borrows its calls. Deadlines and errors are those of call_run.
 */
#pragma once

#include "cluster/client/impl.h"

void pipeline_add(struct client_call *call);
void pipeline_remove(struct client_call *call);

/* Waits for the call's reply, unless it has one, and frees its slot. */
NODISCARD int pipeline_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
                           struct client_cancel *cancel);
/* The same for all writes. A thread does this before it waits for a slot, or it might wait for itself. */
NODISCARD int pipeline_drain(struct client *c, uint64_t deadline_ns, struct client_cancel *cancel);
/* Called whenever `awaited` pauses or meets silence. For up to 1.5 s, runs the writes that have been left alone for 2 s
 * and are about to block their shards. It skips the shard of `awaited`, which may be one of them or stand in for one.
 * Does nothing if the deadline of `awaited` is near. Errors show when each is waited for. */
void pipeline_collect(const struct client_call *awaited, uint64_t deadline_ns,
                      struct client_cancel *cancel);
/* `answered` had to look for its leader. The other requests to that group follow it now, or each would do so only
 * when it is waited for, one commit after the other. */
void pipeline_redirect(struct client *c, const struct client_call *answered, uint64_t deadline_ns,
                       struct client_cancel *cancel);
