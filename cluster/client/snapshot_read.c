/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_read.c - a snapshot's read of several shards. A snapshot never changes, so its shards can be read
 * apart. The split is by shard, not by group, because that stays right while shards move.
 */
#include "cluster/client/impl.h"

#define ITEMS_MAX (TXN_COMPARES_MAX + TXN_READS_MAX)

struct txn_parts {
    unsigned n;
    uint16_t shards[ITEMS_MAX];
    uint8_t part_of[ITEMS_MAX]; /* by item: the compares, then the reads */
    struct txn *txns;
};

static struct bytes key_of(const struct msg_txn *m, uint32_t item)
{
    return item < m->n_compares ? m->compares[item].key : m->reads[item - m->n_compares].key;
}

static void assign(struct txn_parts *p, const struct msg_txn *m)
{
    for (uint32_t i = 0; i < m->n_compares + m->n_reads; i++) {
        struct bytes key = key_of(m, i);
        uint16_t shard = key.n >= 2 ? get_be16(key.p) : 0;
        unsigned at = 0;

        while (at < p->n && p->shards[at] != shard)
            at++;
        p->shards[at] = shard;
        p->n = MAX(p->n, at + 1);
        p->part_of[i] = (uint8_t)at;
    }
}

/* Fills `part` with its share of `t`. The keys are not copied, so `t` must outlive the part. */
static void fill(struct txn *part, const struct txn *t, const struct txn_parts *p, unsigned at)
{
    const struct msg_txn *m = &t->m;

    part->snapshot = t->snapshot;
    part->m.compares = arena_array(&part->arena, m->n_compares, sizeof(*m->compares));
    part->m.reads = arena_array(&part->arena, m->n_reads, sizeof(*m->reads));
    for (uint32_t i = 0; i < m->n_compares; i++) {
        if (p->part_of[i] == at)
            part->m.compares[part->m.n_compares++] = m->compares[i];
    }
    for (uint32_t i = 0; i < m->n_reads; i++) {
        if (p->part_of[m->n_compares + i] == at)
            part->m.reads[part->m.n_reads++] = m->reads[i];
    }
}

bool snapshot_read_start(struct client *c, struct txn *t)
{
    struct txn_parts p = {0};

    ASSERT(t->m.n_compares <= TXN_COMPARES_MAX && t->m.n_reads <= TXN_READS_MAX);
    assign(&p, &t->m);
    if (p.n == 1)
        return false;
    p.txns = g_new0(struct txn, p.n);
    for (unsigned i = 0; i < p.n; i++) {
        fill(&p.txns[i], t, &p, i);
        int r = txn_start(c, &p.txns[i]);
        ASSERT(r == 0); /* only writes can be refused here */
    }
    t->parts = g_memdup2(&p, sizeof(p));
    return true;
}

/* Copies a part's answer into the whole, and returns its status. */
static int merge(struct txn *t, const struct txn_parts *p, unsigned at)
{
    const struct msg_txn *m = &t->m;
    struct bytes body = arena_copy(&t->arena, buf_bytes(p->txns[at].reply_buf));
    struct msg_txn_reply reply;

    if (dec_txn_reply(body, &t->arena, &reply) < 0 || reply.n_reads != p->txns[at].m.n_reads)
        return -ERR_INVALID;
    for (uint32_t i = 0, n = 0; i < m->n_reads; i++) {
        if (p->part_of[m->n_compares + i] == at)
            t->reply.reads[i] = reply.reads[n++];
    }
    for (uint32_t i = 0, n = 0; reply.status == ERR_FAILED && i < m->n_compares; i++) {
        if (p->part_of[i] != at || n++ != reply.failed)
            continue;
        t->reply.failed = t->reply.status ? MIN(t->reply.failed, i) : i;
        t->reply.status = ERR_FAILED;
    }
    t->reply.time = MAX(t->reply.time, reply.time);
    t->near &= p->txns[at].near;
    return -(int)reply.status;
}

/* Never 0, which means no deadline, if there is one. */
static unsigned ms_until(uint64_t deadline_ns)
{
    uint64_t now = clock_mono_ns();

    return !deadline_ns ? 0 : deadline_ns > now ? (unsigned)((deadline_ns - now) / 1000000) + 1 : 1;
}

int snapshot_read_wait(struct client *c, struct txn *t, uint64_t deadline_ns,
                       struct client_cancel *cancel)
{
    struct txn_parts *p = TAKE(t->parts);
    int result = 0;

    t->near = true;
    t->promise = (struct promise){0};
    t->reply = (struct msg_txn_reply){
        .n_reads = t->m.n_reads,
        .reads = arena_array(&t->arena, t->m.n_reads, sizeof(*t->reply.reads)),
    };
    for (unsigned i = 0; i < p->n; i++) {
        bool given_up = result < 0 && result != -ERR_FAILED;
        int r = txn_wait(c, &p->txns[i], given_up ? 1 : ms_until(deadline_ns), cancel);

        if (r == 0 || r == -ERR_FAILED)
            r = merge(t, p, i);
        if (r < 0 && !given_up)
            result = r;
        txn_finish(&p->txns[i]);
    }
    g_free(p->txns);
    g_free(p);
    return result;
}
