/* SPDX-License-Identifier: Apache-2.0 */
/*
 * after.h - the jobs that a job waits for, which its key `after` names.
 *
 * They are jobs of the same user, and of each the newest run counts.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/spec/spec.h"
#include "mr/state.h"

struct after {
    const char *name; /* one that ended badly, or else one that has not ended; NULL: all are done */
    enum job_state state; /* its state; 0: this user has no such job */
};
NODISCARD int after_look(struct state *st, struct arena *a, const struct spec *s, uint32_t uid,
                         struct after *ret);

/* Does one of the jobs that this spec waits for wait for `name` itself, perhaps through others? */
NODISCARD int after_in_circle(struct state *st, const struct spec *s, const char *name, bool *ret);

/* Adds the names of the active jobs, and of those that they wait for, to a set that frees its strings. */
NODISCARD int after_add_needed(struct state *st, GHashTable *names);
