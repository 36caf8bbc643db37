/* SPDX-License-Identifier: Apache-2.0 */
/*
 * thrift.c - a busy leader hurries only the members that it needs for a majority.
 *
 * A small entry costs a follower a wake-up and a sync, and fifty together cost little more. So when
 * an entry is committed, the members that do not have it yet are *spared*: they get the next entries
 * together, with the next tick. From then on entries go to all again, until the first of them is
 * committed. So the fastest members are chosen anew with each tick, and a group that commits less than
 * an entry a tick spares nobody anything.
 *
 * Nothing but the time of sending changes, so no promise of Raft does. A member that fails while it is
 * needed holds up a commit until the next tick.
 */
#include "cluster/raft/core.h"

#define ENTRY_HEAD_BYTES 64 /* about what an entry costs beside its data */

void raft_be_thrifty(struct raft *r, bool thrifty)
{
    r->thrifty = thrifty;
}

void raft_thrift_committed(struct raft *r)
{
    for (unsigned i = 0; r->thrifty && i < r->n_members; i++)
        if (r->members[i].match < r->commit)
            progress_spare(&r->members[i], raftlog_last(&r->log));
        else
            progress_hurry(&r->members[i]);
}

void raft_thrift_tick(struct raft *r)
{
    for (unsigned i = 0; i < r->n_members; i++)
        progress_hurry(&r->members[i]);
}

/* Other entries than data may change which members are needed. */
void raft_thrift_added(struct raft *r, const struct raft_entry *e)
{
    for (unsigned i = 0; i < r->n_members; i++)
        if (e->type == RAFT_ENTRY_DATA)
            progress_withhold(&r->members[i], ENTRY_HEAD_BYTES + e->data->len);
        else
            progress_hurry(&r->members[i]);
}

bool raft_thrift_withholds(const struct raft *r, const struct progress *p)
{
    return progress_is_spared(p) && r->transfer.to == RAFT_NONE && r->relay.middle == RAFT_NONE;
}
