/* SPDX-License-Identifier: Apache-2.0 */
/*
 * await.h - polls the cluster until something has happened, or a limit is reached.
 *
 * Both functions block the calling thread. A signal does not shorten a pause.
 */
#pragma once

#include "cluster/base/err.h"

/* The condition of a loop that polls until a deadline, by clock_mono_ns. Once that has passed it returns false at
 * once; otherwise true, after the pause. So the last attempt may begin up to one pause after the deadline.
 *
 *     do
 *         err = attempt();
 *     while (err == -ERR_BUSY && await_again(deadline_ns, RETRY_US));
 */
NODISCARD bool await_again(uint64_t deadline_ns, unsigned pause_us);

enum await_state { AWAIT_DONE, AWAIT_ADVANCED, AWAIT_STALLED };

/* Returns an enum await_state, compared with the last call; or a negative error, with text.
 * last_chance: AWAIT_STALLED ends the wait, so a costly check for progress is due. */
typedef int await_step_fn(void *ctx, bool last_chance, struct errmsg *msg);

/* For work that may take longer than any time-out, so that only the time without progress is limited. Calls `step` at
 * once, and then after each pause. Returns AWAIT_DONE, which is 0; AWAIT_STALLED if nothing has advanced for limit_s;
 * or the error of `step`. */
NODISCARD int await(await_step_fn *step, void *ctx, unsigned limit_s, unsigned pause_us,
                    struct errmsg *msg);
