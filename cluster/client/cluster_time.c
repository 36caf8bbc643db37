/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_time.c - the newest time that this client was told, by any group.
 *
 * The clocks of nodes differ a little. What is written to one group after something of another one
 * was seen must be dated later all the same (make, rsync -u and tar go by it); so the node that the
 * write goes to is told first what time its client has seen, unless it has said a later one itself.
 */
#include "cluster/client/impl.h"

/* Dates may also come back from the future, see node/member/clocks.h. */
static void follow(volatile uint64_t *word, uint64_t time)
{
    uint64_t old = __atomic_load_n(word, __ATOMIC_RELAXED);

    if (time > old || old - time > CLOCK_SEEN_MS * UINT64_C(1000000))
        __atomic_store_n(word, time, __ATOMIC_RELAXED);
}

void cluster_time_learn(struct client *c, const struct client_call *call, uint64_t time)
{
    if (!time)
        return;
    client_note_time(c, time);
    follow(&c->nodes[call->node].seen, time);
}

void client_note_time(struct client *c, uint64_t time)
{
    follow(&c->seen, time);
    if (c->journal)
        follow(&c->journal->time, time);
}

uint64_t cluster_time_to_tell(const struct client_call *call)
{
    const struct client *c = call->owner;
    uint64_t seen = __atomic_load_n(&c->seen, __ATOMIC_RELAXED);

    if (!call->seq)
        return 0;
    return seen > __atomic_load_n(&c->nodes[call->node].seen, __ATOMIC_RELAXED) ? seen : 0;
}
