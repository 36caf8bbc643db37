/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Messages of raft as they come from other nodes, into a core with some log. The group's number,
 * which the core does not see, says who sends each and how many ticks pass before it.
 */
#include "cluster/node/link/wire.h"
#include "tests/fuzz/fuzz.h"

#define SELF 1u

static struct raft *make_core(struct rng *rng)
{
    const struct raft_config config = {
        .id = SELF,
        .conf = {.n_voters = 3, .voters = {SELF, 2, 3}},
        .election_ticks = 10,
        .heartbeat_ticks = 2,
        .apply_bytes_max = KIB(64),
        .rng = rng,
    };
    struct raft *r;

    rng_seed(rng, 1);
    ASSERT(raft_create(&config, NULL, &r) == 0);
    return r;
}

/* A host whose disk and state machine are at once. */
static void serve(struct raft *r)
{
    struct raft_ready ready;

    while (raft_has_ready(r)) {
        raft_ready(r, &ready);
        raft_index applied = ready.n_apply ? ready.apply[ready.n_apply - 1].index : 0;
        uint64_t ticket = ready.persist.ticket;
        if (ticket)
            raft_persisted(r, ticket);
        if (applied)
            raft_applied(r, applied);
    }
}

void fuzz_one(struct bytes in)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_raft_batch batch;
    struct rng rng;

    if (dec_raft_batch(in, &a, &batch) < 0)
        return;
    struct raft *r = make_core(&rng);
    for (uint32_t i = 0; i < batch.n_messages; i++) {
        const struct raft_wire *w = &batch.messages[i];
        struct raft_msg m;

        for (uint32_t ticks = w->gid >> 8 & 31; ticks; ticks--)
            raft_tick(r);
        serve(r);
        if (wire_get_raft(w, 2 + (w->gid & 3), SELF, NULL, &a, &m) < 0)
            continue;
        (void)raft_step(r, &m);
        wire_release(&m);
        serve(r);
    }
    raft_destroy(r);
}

/* --- seeds --- */

static void seed(const struct raft_wire *w, uint32_t n)
{
    struct enc e CLEANUP(enc_finish) = {0};

    enc_raft_batch(&e, &(struct msg_raft_batch){n, (struct raft_wire *)(uintptr_t)w});
    fuzz_seed(enc_view(&e));
}

void fuzz_seeds(void)
{
    struct raft_wire_entry noop = {.term = 1, .index = 1, .time = 5, .type = RAFT_ENTRY_NOOP};
    struct raft_wire_entry two[] = {
        {.term = 1, .index = 2, .time = 6, .type = RAFT_ENTRY_DATA, .data = bytes_str("x")},
        {.term = 1, .index = 3, .time = 7, .type = RAFT_ENTRY_DATA, .data = bytes_str("y")},
    };
    /* Follows a leader of term 1, which replaces the end of the log in term 2. */
    const struct raft_wire follow[] = {
        {.type = RAFT_VOTE, .term = 1},
        {.type = RAFT_APPEND, .term = 1, .n_entries = 1, .entries = &noop},
        {.type = RAFT_APPEND, .term = 1, .index = 1, .log_term = 1, .n_entries = 2, .entries = two},
        {.type = RAFT_HEARTBEAT, .term = 1, .commit = 2, .log_term = 1, .read_round = 3},
        {.type = RAFT_PREVOTE, .gid = 1 | 20 << 8, .term = 2, .index = 3, .log_term = 1},
        {.type = RAFT_VOTE, .gid = 1, .term = 2, .index = 3, .log_term = 1},
        {.type = RAFT_TIMEOUT_NOW, .gid = 1, .term = 2, .index = 3, .log_term = 1},
    };
    /* Is elected, and its entries are acknowledged. */
    const struct raft_wire lead[] = {
        {.type = RAFT_PREVOTE_RESP, .gid = 25 << 8, .term = 1},
        {.type = RAFT_VOTE_RESP, .term = 1},
        {.type = RAFT_APPEND_RESP, .term = 1, .index = 1},
        {.type = RAFT_READ, .gid = 1, .term = 1, .read_round = 9},
        {.type = RAFT_HEARTBEAT_RESP,
         .gid = 2 << 8,
         .term = 1,
         .index = 1,
         .hint = 1,
         .read_round = 1},
        {.type = RAFT_REPAIR, .gid = 1, .term = 1, .read_round = 4},
        {.type = RAFT_APPEND_RESP, .gid = 1, .term = 1, .flags = 1, .hint = 1},
    };

    seed(follow, ARRAY_LEN(follow));
    seed(lead, ARRAY_LEN(lead));
}
