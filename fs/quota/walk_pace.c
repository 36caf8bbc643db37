/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/quota/walk_pace.h"

#include <glib.h>

#define REST_MAX_NS (UINT64_C(250) * 1000 * 1000)

void walk_pace_init(struct walk_pace *p)
{
    *p = (struct walk_pace){.window = WALK_WINDOW_MIN};
}

/* Two threads that rest about as long as they read and commit load a link like one, and yet a commit that hangs does
 * not stop the walk. */
uint64_t walk_pace_note_commit(struct walk_pace *p, unsigned group, uint64_t took_ns)
{
    uint64_t *fastest_ns = &p->fastest_ns[group];
    *fastest_ns = *fastest_ns ? MIN(*fastest_ns, took_ns) : took_ns;
    const bool queued = took_ns / 2 > *fastest_ns, rests = queued && p->window == WALK_WINDOW_MIN;
    p->window = CLAMP(queued ? p->window - 1 : p->window + 1, WALK_WINDOW_MIN, WALK_WINDOW_MAX);
    return rests ? MIN(2 * took_ns, REST_MAX_NS) : 0;
}
