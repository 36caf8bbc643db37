/* SPDX-License-Identifier: Apache-2.0 */
/*
 * moves_await.h - waits for moves for as long as they advance. A large move takes longer than any
 * time-out, so only the time without progress is limited. It blocks the calling thread.
 */
#pragma once

#include "cluster/base/err.h"

enum moves_state { MOVES_DONE, MOVES_ADVANCED, MOVES_STALLED };

/* Returns an enum moves_state, compared with the last call; or a negative error, with text.
 * last_chance: MOVES_STALLED ends the wait, so a costly check for progress is due now. */
typedef int moves_look_fn(void *arg, bool last_chance, struct errmsg *msg);

/* Calls `look` at once, and then a few times a second. Returns MOVES_DONE, which is 0; MOVES_STALLED
 * if nothing has advanced for patience_s; or the error of `look`. */
NODISCARD int moves_await(moves_look_fn *look, void *arg, unsigned patience_s, struct errmsg *msg);
