/* SPDX-License-Identifier: Apache-2.0 */
/* The group's hosts read compacted entries back: from the history, which has all committed ones. */
#include "tests/unit/raft/group_impl.h"

static raft_term term_at(const struct group *g, raft_index index)
{
    return index > 0 ? history_at(g, index)->term : 0;
}

bool group_fetch(struct group *g, struct member *m, unsigned most)
{
    g_autofree struct raft_fetch *f = g_queue_pop_head(&m->fetches);
    struct raft_status st;

    if (f == NULL)
        return false;
    raft_get_status(m->r, &st);
    raft_index after = f->after;
    while (f->term_max > 0 && term_at(g, after) > f->term_max)
        after--;
    unsigned n = (unsigned)MIN(most, st.first - 1 - after);
    g_autofree struct raft_entry *entries = g_new(struct raft_entry, n + 1);
    for (unsigned i = 0; i < n; i++)
        entries[i] = history_at(g, after + 1 + i)->entry;
    if (n > 0)
        raft_fetched(m->r, f, term_at(g, after), entries, n);
    else
        raft_fetch_failed(m->r, f);
    return true;
}
