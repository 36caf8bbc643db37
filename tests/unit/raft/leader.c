/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/raft/leader.h"
#include "tests/lib/t.h"

raft_index sent[4];
raft_id sent_via[4];

unsigned appends(struct raft *r)
{
    unsigned to = 0;

    while (raft_has_ready(r)) {
        struct raft_ready rd;
        raft_ready(r, &rd);
        for (const struct raft_msg *m = rd.send; m < rd.send + rd.n_send; m++)
            if (m->type == RAFT_APPEND) {
                to |= TO(m->to);
                sent[m->to] = m->index + m->n_entries;
                sent_via[m->to] = m->via;
            }
        if (rd.n_apply > 0)
            raft_applied(r, rd.apply[rd.n_apply - 1].index);
        if (rd.persist.ticket)
            raft_persisted(r, rd.persist.ticket);
    }
    return to;
}

void hear(struct raft *r, struct raft_msg m)
{
    m.to = 2;
    m.term = 1;
    T_OK(raft_step(r, &m));
}

void acknowledge(struct raft *r, raft_id from)
{
    hear(r, (struct raft_msg){.type = RAFT_APPEND_RESP, .from = from, .index = sent[from]});
}

unsigned propose(struct raft *r, size_t bytes)
{
    g_autofree uint8_t *zeroes = g_malloc0(bytes);
    struct buf *data = buf_copy(bytes_of(zeroes, bytes));
    raft_index index;
    raft_term term;

    T_OK(raft_propose(r, data, 5, &index, &term));
    buf_unref(data);
    return appends(r);
}

struct raft *busy_leader(void)
{
    const struct raft_config c = {
        .id = 2,
        .conf = {.n_voters = 3, .voters = {1, 2, 3}},
        .election_ticks = 10,
        .heartbeat_ticks = 3,
        .apply_bytes_max = MIB(1),
        .rng = &lone_rng,
    };
    struct raft *r;

    rng_seed(&lone_rng, 1);
    T_OK(raft_create(&c, NULL, &r));
    raft_be_thrifty(r, true);
    raft_campaign(r);
    hear(r, (struct raft_msg){.type = RAFT_PREVOTE_RESP, .from = 1});
    (void)appends(r);
    hear(r, (struct raft_msg){.type = RAFT_VOTE_RESP, .from = 1});
    (void)appends(r);
    acknowledge(r, 1);
    acknowledge(r, 3);
    assert_int_equal(propose(r, 1), BOTH);
    acknowledge(r, 1);
    acknowledge(r, 3);
    return r;
}
