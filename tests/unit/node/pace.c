/* SPDX-License-Identifier: Apache-2.0 */
/* The pace of moves (pace.h), on a node that has only a clock. */
#include "cluster/node/replica/pace.h"
#include "cluster/node/member/settings.h"
#include "tests/lib/t.h"

#define MS_NS      UINT64_C(1000000)
#define LINK_BYTES MIB(10) /* that a copy can move in a tick */

static uint64_t now_ns;

static uint64_t read_clock(void *ctx)
{
    return now_ns;
}

struct load {
    enum pace_copy copy;
    unsigned rate; /* snapshot_tick_bytes */
    enum pace_request kind;
    unsigned free, slowed; /* requests in a tick without copying, and in one with it */
    bool has_slow_log;
};

struct second {
    uint64_t bytes, requests;
};

static void run_tick(struct node *n, const struct load *l, struct second *s)
{
    uint64_t bytes = 0;
    now_ns = n->now * TICK_MS * MS_NS;
    n->log_slow_at = l->has_slow_log ? n->now : 0;
    pace_tick(n);
    for (; bytes < LINK_BYTES && pace_allows(n, l->copy, pace_share(n, NULL, 0)); bytes += KIB(64))
        pace_charge(n, l->copy, KIB(64));
    for (unsigned i = bytes > 0 ? l->slowed : l->free; i > 0; i--, s->requests++)
        pace_count(n, l->kind);
    s->bytes += bytes;
}

static struct second tenth_second(struct load l)
{
    struct node n = {.env.mono_ns = read_clock, .config.snapshot_tick_bytes = l.rate};
    struct second s = {0};
    settings_init(&n);
    pace_init(&n);
    for (; n.now < TICKS(10000); n.now++) {
        if (n.now % HOUSE_TICKS == 0)
            s = (struct second){0};
        run_tick(&n, &l, &s);
    }
    pace_finish(&n);
    settings_finish(&n);
    return s;
}

static uint64_t percent_copied(struct load l)
{
    return tenth_second(l).bytes * 100 / (LINK_BYTES * HOUSE_TICKS);
}

TEST(without_clients_nothing_limits_a_copy)
{
    assert_int_equal(percent_copied((struct load){PACE_STATE}), 100);
    assert_int_equal(percent_copied((struct load){PACE_SHARD}), 100);
}

TEST(clients_that_do_not_suffer_leave_most_of_the_time)
{
    assert_int_equal(percent_copied((struct load){.free = 10, .slowed = 9}), SHARE_MOST);
}

TEST(readers_and_writers_keep_more_than_half_of_their_speed)
{
    for (enum pace_copy copy = 0; copy < PACE_COPIES; copy++)
        for (enum pace_request kind = 0; kind < PACE_REQUESTS; kind++)
            for (unsigned slowed = 1; slowed < 100; slowed += 7) {
                const struct load l = {copy, .kind = kind, .free = 100, .slowed = slowed};
                assert_true(tenth_second(l).requests > 55 * TICKS(1000));
                assert_true(percent_copied(l) >= SHARE_LEAST);
            }
}

TEST(beside_a_slow_log_a_state_gets_just_the_least_rate)
{
    assert_int_equal(tenth_second((struct load){PACE_STATE, .has_slow_log = true}).bytes, MIB(50));
}

TEST(a_configured_rate_is_kept)
{
    assert_int_equal(tenth_second((struct load){PACE_SHARD, MIB(2)}).bytes, MIB(100));
    assert_int_equal(tenth_second((struct load){PACE_STATE, MIB(2)}).bytes, MIB(100));
    assert_int_equal(tenth_second((struct load){PACE_STATE, MIB(2), .free = 10}).bytes, MIB(100));
}

/* Keeps the window full on a link that takes unit_ms for each unit. Returns the longest delay in ms. */
static uint64_t fill_window(struct delay_window *w, uint64_t round_trip_ms, uint64_t unit_ms)
{
    const struct node n = {.env.mono_ns = read_clock};
    struct pace_step steps[2000] = {0};
    uint64_t longest = 0;
    for (size_t done = 0, sent = 0; done < 1000; done++) {
        while (sent - done < w->size)
            steps[sent++] = pace_step_begin(&n, w, 1);
        now_ns = MAX(now_ns, steps[done].began_ns + round_trip_ms * MS_NS) + unit_ms * MS_NS;
        longest = MAX(longest, now_ns - steps[done].began_ns);
        pace_step_end(&n, w, &steps[done], SHARE_ALL);
    }
    return longest / MS_NS;
}

TEST(a_window_keeps_the_queue_of_a_slow_link_below_an_election_time_out)
{
    struct delay_window w;
    pace_window_init(&w, 1, 240);
    assert_in_range(fill_window(&w, 1, 20), 100, 400);
}

TEST(a_window_opens_again_after_the_round_trip_has_grown)
{
    struct delay_window w;
    pace_window_init(&w, 1, 240);
    fill_window(&w, 1, 0);
    fill_window(&w, 300, 0);
    assert_int_equal(w.size, w.most);
}

T_MAIN(T(without_clients_nothing_limits_a_copy),
       T(clients_that_do_not_suffer_leave_most_of_the_time),
       T(readers_and_writers_keep_more_than_half_of_their_speed),
       T(beside_a_slow_log_a_state_gets_just_the_least_rate), T(a_configured_rate_is_kept),
       T(a_window_keeps_the_queue_of_a_slow_link_below_an_election_time_out),
       T(a_window_opens_again_after_the_round_trip_has_grown))
