/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rewind.c - a replica whose disk has gone back in time.
 *
 * A *rewound* replica has an intact log, but an old one: it may have forgotten votes and
 * acknowledgements. So it is suspect, and a leader repairs it as repair.c says. Unlike a damaged
 * replica it keeps the log that it has found, because the others may have gone back even further.
 *
 * If too few voters are left to elect a leader, the host asks all of them for their terms and the
 * ends of their logs, and *vouches* for the replica with the highest of each: its *floor*. It then
 * counts as any other, but supports no candidate below the floor, not even itself. That makes up for
 * what it forgot:
 *
 *   An entry that it acknowledged is committed, or may yet be, only if the leader that sent it still
 *   has it, or another voter does. Either has answered since, so the floor is at or beyond it.
 *
 *   Whoever got its vote has answered with that term or a later one. The replica adopts the highest
 *   term, and so follows no older leader, and it gives no vote in that term.
 *
 * If all who had an entry have gone back, that entry is lost, and the most complete log wins.
 *
 * The floor is not stored. The host keeps its mark until the replica's own durable log says as much
 * as the floor did, and a restart before that begins again as a suspect.
 *
 * A majority may go back, and elect a leader before anybody tells it. The next term may have had a
 * leader in the lost time. Different entries would then have the same index and term, and replicas
 * would differ without noticing. So a candidate that cannot rule this out skips many terms.
 */
#include "cluster/raft/core.h"

#define SKIPPED_TERMS_MIN 1000 /* and up to ten times as many */

void raft_skip_terms(struct raft *r, bool skips)
{
    r->skips_terms = skips;
}

raft_term raft_next_term(struct raft *r)
{
    if (!r->skips_terms)
        return r->hard.term + 1;
    return r->hard.term + SKIPPED_TERMS_MIN + rng_below(r->rng, 9 * SKIPPED_TERMS_MIN);
}

void raft_rewind_step_down(struct raft *r)
{
    r->led = (struct led){r->hard.term, r->term_start - 1};
    for (unsigned i = 0; i < r->n_members; i++)
        if (r->members[i].id != r->id)
            r->led.shared = MAX(r->led.shared, r->members[i].match);
}

/* A process that was resumed with its memory may have led the same term in its lost time, and made
 * other entries with the same indices. Nothing could tell those from the ones that it has made since. */
static void drop_unshared(struct raft *r)
{
    const raft_index from = MAX(r->led.shared, r->commit) + 1;

    if (from > raftlog_last(&r->log) || raftlog_last_term(&r->log) != r->led.term)
        return;
    raft_log_truncated(r, from);
    raftlog_truncate(&r->log, from);
    raft_conf_truncated(r, from);
}

void raft_rewind(struct raft *r)
{
    if (r->role != RAFT_FOLLOWER)
        raft_become_follower(r, r->hard.term, RAFT_NONE);
    drop_unshared(r);
    raft_drop_held(r);
    g_array_set_size(r->out, 0);
    raft_promise(r);
    r->rewound = true;
    raft_suspect(r);
}

void raft_vouch(struct raft *r, const struct raft_floor *floor)
{
    if (!r->rewound || r->damaged || floor->term > RAFT_NUMBER_MAX)
        return;
    /* Later answers may show the term of an election that needs this very vote. */
    const raft_term term = r->suspect ? floor->term : MAX(r->floor.term, floor->log_term);
    r->floor = (struct raft_floor){term, floor->index, floor->log_term};
    r->suspect = false;
    r->repair_goal = 0;
    if (term > r->hard.term)
        raft_become_follower(r, term, RAFT_NONE);
    raft_rewind_check(r);
}

bool raft_reaches_floor(const struct raft *r, raft_index index, raft_term term)
{
    return term > r->floor.log_term || (term == r->floor.log_term && index >= r->floor.index);
}

/* With an entry of the floor's term, it refuses every candidate of that term by the usual rule. */
void raft_rewind_check(struct raft *r)
{
    if (!r->rewound || r->suspect)
        return;
    const raft_term term = raftlog_term_at(&r->log, r->persisted);
    if (term < r->floor.term || !raft_reaches_floor(r, r->persisted, term))
        return;
    r->rewound = false;
    r->floor = (struct raft_floor){0};
}

bool raft_is_electable(const struct raft *r)
{
    return !r->damaged && raft_conf_needs_us(r);
}
