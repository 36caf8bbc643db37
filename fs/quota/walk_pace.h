/* SPDX-License-Identifier: Apache-2.0 */
/*
 * walk_pace.h - how many threads of a walk may work, judged by the times of its commits.
 *
 * A commit is *slow* if it takes more than twice as long as the walk's fastest in the same group.
 * It has probably waited in a queue, as those of programs then do. A slow commit stops one thread,
 * and any other starts one. If only two are left, the thread rests twice as long as its slow commit
 * took, 250 ms at most. Commits that fail, or that write-back only logs, are not timed.
 */
#pragma once

#include <stdint.h>
#include "cluster/base/limits.h"

#define WALK_WINDOW_MIN 2
#define WALK_WINDOW_MAX 16

struct walk_pace {
    unsigned window;                     /* threads that may work */
    uint64_t fastest_ns[GROUPS_MAX + 1]; /* of a commit, by client_group; 0: none yet */
};

void walk_pace_init(struct walk_pace *p);
/* Adapts the window. Returns for how many nanoseconds the thread that has committed is to rest. */
uint64_t walk_pace_note_commit(struct walk_pace *p, unsigned group, uint64_t took_ns);
