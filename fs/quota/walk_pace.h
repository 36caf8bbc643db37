/* SPDX-License-Identifier: Apache-2.0 */
/* walk_pace.h - how many threads of a walk may work, judged by the times of its commits. README.md has the rules. */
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
