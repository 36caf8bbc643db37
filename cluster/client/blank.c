/* SPDX-License-Identifier: Apache-2.0 */
/*
 * blank.c - a write that waits for another group does not hold up the shard that keeps its result.
 *
 * A write over several groups is decided where the lowest shard that it writes lies, when all have
 * agreed. While one of them has no leader it has no result, and its shard takes no more than
 * SESSION_WINDOW writes after it. So in time its name is used up by a request to this shard alone
 * that changes nothing. What is executed first is what the name stands for: if that is the blank,
 * the write was not executed, never will be under this name, and is sent again under another one.
 *
 * The same goes for a write that waits for another mount's delegation.
 */
#include "cluster/client/impl.h"

#define BLANK_MS 1000 /* then the write has its turn again */

/* Its compare never holds, and its result has one read more than the write's: so they are told
 * apart. */
static void encode_blank(struct client_call *blank, const struct client_call *call)
{
    uint8_t p[3] = {0};
    struct kv_read reads[TXN_READS_MAX + 1];

    put_be16(p, call->shard);
    struct bytes key = bytes_of(p, sizeof(p));
    struct kv_compare never = {.op = KV_VERSION, .key = key, .arg = UINT64_MAX};
    struct kv_write write = {.op = KV_DELETE, .key = key};
    const struct msg_txn m = {
        .client = call->client,
        .seq = call->seq,
        .acked_below = call->acked_below,
        .n_compares = 1,
        .compares = &never,
        .n_reads = call->n_reads + 1,
        .reads = reads,
        .n_writes = 1,
        .writes = &write,
    };
    for (uint32_t i = 0; i < m.n_reads; i++)
        reads[i] = (struct kv_read){.op = KV_GET, .key = key};
    FRAME(&blank->frame, txn, blank->ticket.id, &m);
}

/* The call's node has asked the other groups, and knows. One that is only slow is waited for: under
 * a new name the write would have to queue for its locks again. */
static bool waits_in_vain(struct client *c, const struct client_call *call, uint64_t deadline_ns,
                          struct client_cancel *cancel)
{
    if (!call->txn)
        return true; /* nobody wants it any more */
    const struct msg_txn *m = &call->txn->m;
    uint16_t last = call->shard;
    bool vain = false;

    for (uint32_t i = 0; i < m->n_compares + m->n_reads + m->n_writes && !vain; i++) {
        struct bytes key = i < m->n_compares ? m->compares[i].key
                           : i < m->n_compares + m->n_reads
                               ? m->reads[i - m->n_compares].key
                               : m->writes[i - m->n_compares - m->n_reads].key;
        uint16_t shard = key.n >= 2 ? get_be16(key.p) : last;
        if (shard != last && shard != call->shard)
            vain = leader_lacks(c, call, shard, deadline_ns, cancel);
        last = shard;
    }
    return vain;
}

int blank_send(struct client *c, struct client_call *call, uint64_t deadline_ns,
               struct client_cancel *cancel)
{
    struct client_call *blank CLEANUP(call_destroy) = call_create(c, MSG_txn_reply);

    blank->kind = CALL_SMALL;
    blank->answer_max = call->answer_max;
    blank->shard = call->shard;
    blank->client = call->client;
    blank->seq = call->seq;
    call_aim(c, blank);
    encode_blank(blank, call);
    call->blanked = true;
    int r = call_run(c, blank, deadline_first(deadline_ns, deadline_in(BLANK_MS)), cancel);
    if (r == -ERR_TIMEOUT && !deadline_over(deadline_ns))
        return 0;
    unsigned status = r == 0 ? call_status(blank) : 0;
    if (r < 0 || blank->reply_type != MSG_txn_reply ||
        (status != 0 && status != ERR_FAILED && status != ERR_TOO_BIG && status != ERR_STALE))
        return r;
    pool_quit(c, call, false);
    call->reply = TAKE(blank->reply);
    call->reply_type = blank->reply_type;
    return 0;
}

int blank_run(struct client *c, struct client_call *call, uint64_t deadline_ns,
              struct client_cancel *cancel)
{
    bool vain = waits_in_vain(c, call, deadline_ns, cancel);

    return vain ? blank_send(c, call, deadline_ns, cancel) : 0;
}

bool blank_won(const struct client_call *call)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_txn_reply reply;

    return call->reply_type == MSG_txn_reply && call_status(call) == ERR_FAILED &&
           dec_txn_reply(buf_bytes(call->reply), &a, &reply) == 0 &&
           reply.n_reads == call->n_reads + 1;
}
