/* SPDX-License-Identifier: Apache-2.0 */
/* When a leader begins a chain (flow/chain.h). tests/sim/full_links.c tests chains under load and faults. */
#include "cluster/node/impl.h"
#include "cluster/node/write/write_queue.h"
#include "tests/unit/node/cluster.h"

/* Bytes that each link delivers in a tick. */
#define FAST_BYTES KIB(128)
#define SLOW_BYTES KIB(100)

/* One tick sees the bytes wait, the next finds them still there, and the third acts on that. */
#define FIRST_CHANCE 3
#define NEVER        40 /* ticks; one large write makes a writer for longer */

struct scene {
    struct cluster *c;
    struct test_client *k;
    uint64_t session, seq;
    unsigned leader;
};

/* The bytes queue below TCP, where they count as sent. */
static struct scene with_busy_links(uint64_t tick_bytes)
{
    struct scene s = {.c = cluster_create(&(struct cluster_options){.n = 3})};
    s.k = client_at_leader(s.c, ROLE_CLIENT);
    s.session = client_open_session(s.k);
    cluster_run(s.c, HOUSE_TICKS);
    s.leader = cluster_leader(s.c);
    s.c->acked_per_tick = tick_bytes;
    s.c->unacked = 8 * tick_bytes;
    return s;
}

static uint64_t relayed_bytes(const struct cluster *c)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < c->n; i++)
        sum += c->nodes[i].node->counters.relayed_bytes;
    return sum;
}

/* No time passes. True: it has gone through a chain. */
static bool write_large(struct scene *s)
{
    static const uint8_t value[LARGE_WRITE_BYTES];
    const uint64_t before = relayed_bytes(s->c);
    client_ask_put(s->k, s->session, ++s->seq, "k", bytes_of(value, sizeof(value)));
    cluster_run(s->c, 0);
    return relayed_bytes(s->c) > before;
}

static void ends_with_a_chain_after(struct scene *s, unsigned expected)
{
    unsigned ticks = 0;
    for (; ticks < NEVER && !write_large(s); ticks++)
        cluster_run(s->c, 1);
    assert_int_equal(ticks, expected);
    cluster_destroy(s->c);
}

/* The leader stands still for so many ticks, and then makes them all at once, as raftfsd does. */
static void stall(struct scene *s, unsigned ticks)
{
    for (unsigned left = ticks; left-- > 0;) {
        s->c->nodes[s->leader - 1].slept = left;
        cluster_tick(s->c);
    }
}

TEST(one_busy_tick_of_fast_links_begins_a_chain)
{
    struct scene s = with_busy_links(FAST_BYTES);
    ends_with_a_chain_after(&s, FIRST_CHANCE);
}

TEST(slower_links_must_be_busy_for_three_ticks)
{
    struct scene s = with_busy_links(SLOW_BYTES);
    ends_with_a_chain_after(&s, FIRST_CHANCE + 2);
}

TEST(links_that_deliver_all_within_a_tick_get_no_chain)
{
    struct scene s = with_busy_links(FAST_BYTES);
    s.c->unacked = FAST_BYTES;
    ends_with_a_chain_after(&s, NEVER);
}

TEST(bytes_on_their_way_to_distant_followers_begin_no_chain)
{
    struct scene s = with_busy_links(FAST_BYTES);
    s.c->round_trip_us = 8 * TICK_MS * 1000;
    ends_with_a_chain_after(&s, NEVER);
}

TEST(unsent_bytes_for_distant_followers_begin_a_chain)
{
    struct scene s = with_busy_links(FAST_BYTES);
    s.c->round_trip_us = 8 * TICK_MS * 1000;
    s.c->unsent = FAST_BYTES;
    ends_with_a_chain_after(&s, FIRST_CHANCE);
}

/* Beside the bytes of three ticks, the middle follower would seem slow. */
TEST(a_late_tick_is_not_taken_for_the_rate_of_the_links)
{
    struct scene s = with_busy_links(FAST_BYTES);
    s.c->unsent = FAST_BYTES;
    assert_false(write_large(&s));
    cluster_run(s.c, 1);
    stall(&s, 3);
    cluster_run(s.c, NEVER);
    assert_false(cluster_logged(s.c, s.leader, "unchain"));
    assert_true(write_large(&s));
    cluster_destroy(s.c);
}

T_MAIN()
