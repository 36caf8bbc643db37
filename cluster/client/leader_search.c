/* SPDX-License-Identifier: Apache-2.0 */
/*
 * leader_search.c - a small read looks for the leader in place of a large write.
 *
 * A call without a leader goes to every node several times a second, for as long as its group is
 * down or its shard is frozen. A few dozen blocks sent that way would fill the network. Nodes route
 * a read of the same shard as they route the write, so the write waits until one serves the read.
 */
#include "cluster/client/impl.h"

#define SEARCH_FRAME_MIN KIB(4) /* a smaller write costs little more than the read */
#define SEARCH_MS        10000  /* then the write is tried once, in case only the read is held up */

/* The key is too short to be part of a file, so no delegation covers it. */
void encode_probe_read(struct client_call *search)
{
    uint8_t key[3] = {0};

    put_be16(key, search->shard);
    struct kv_read read = {.op = KV_GET, .key = bytes_of(key, sizeof(key)), .len = 1};
    const struct msg_txn m = {.n_reads = 1, .reads = &read};
    FRAME(&search->frame, txn, search->ticket.id, &m);
}

int leader_search(struct client *c, struct client_call *call, uint64_t deadline_ns,
                  struct client_cancel *cancel)
{
    if (!call->seq || call->frame.n < SEARCH_FRAME_MIN)
        return 0;
    struct client_call *search CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);

    call_is_small(search);
    search->searches = search->of_leader = true;
    search->shard = call->shard;
    search->group = call->group;
    search->node = call->node;
    search->failed = call->failed;
    encode_probe_read(search);
    int r = call_run(c, search, deadline_first(deadline_ns, deadline_in(SEARCH_MS)), cancel);

    call->group = search->group;
    call->node = search->node;
    call->failed = search->failed;
    /* The search counts as a round of all other nodes: if this one refuses, the write pauses. */
    call->tried = client_known(c) - 1;
    return r == -ERR_TIMEOUT && !deadline_over(deadline_ns) ? 0 : r;
}
