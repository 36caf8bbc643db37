/* SPDX-License-Identifier: Apache-2.0 */
/* Turns delay nobody here, so tests meet every race. But a mount must end each one that it asks for. */
#include "tests/unit/fs/fake_impl.h"

static _Thread_local bool has_turn;

/* A write-back mount may fetch a row for the write, but within a short time (fs/core/route.c). */
#define READ_IN_TURN_MS 25

void fake_note_turn(struct client *c, const struct txn *t, unsigned deadline_ms, int rc)
{
    ASSERT(!has_turn || t->m.n_writes > 0 || (deadline_ms > 0 && deadline_ms <= READ_IN_TURN_MS));
    if (t->turn.session) {
        has_turn = true;
        c->turns_asked++;
    } else if (has_turn && (rc == 0 || rc == -ERR_FAILED)) {
        has_turn = false;
        c->turns_used++;
    }
}

void client_end_turn(struct client *c, struct bytes key UNUSED, struct txn_turn turn UNUSED)
{
    c->turns_given_up += has_turn;
    has_turn = false;
}

struct fake_turns fake_turns(const struct client *c)
{
    return (struct fake_turns){c->turns_asked, c->turns_used, c->turns_given_up};
}
