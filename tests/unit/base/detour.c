/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/net/detour.h"
#include "tests/lib/t.h"

static const uint32_t others[] = {7, 3, 9, 4, 8, 5};
static struct detour d;
static uint64_t now;

static enum detour_step next(void)
{
    return detour_next(&d, now, others, ARRAY_LEN(others));
}

/* Returns the step's node. */
static uint32_t play(enum detour_step step, enum detour_result result)
{
    assert_int_equal(next(), step);
    assert_int_equal(next(), DETOUR_NONE); /* one at a time */
    uint32_t node = d.node;
    detour_done(&d, now, result);
    return node;
}

static void suspect_anew(void)
{
    d = (struct detour){0};
    detour_suspect(&d);
}

static uint32_t find_detour(enum detour_result connected)
{
    uint32_t third = play(DETOUR_ASK, DETOUR_WORKED);
    play(DETOUR_PROBE, DETOUR_BROKEN);
    assert_int_equal(play(DETOUR_CONNECT, connected), third);
    return third;
}

static void probe_later(enum detour_result result)
{
    assert_int_equal(next(), DETOUR_NONE);
    now += DETOUR_PROBE_MS;
    play(DETOUR_PROBE, result);
}

static void return_after(unsigned probes)
{
    for (unsigned i = 0; i < probes; i++)
        probe_later(DETOUR_WORKED);
    assert_int_equal(play(DETOUR_CONNECT, DETOUR_WORKED), 0);
    assert_true(detour_is_idle(&d));
}

TEST(a_path_that_tcp_does_not_blame_stays_direct)
{
    for (enum detour_result r = DETOUR_WORKED; r <= DETOUR_FAILED; r++) {
        suspect_anew();
        play(DETOUR_ASK, DETOUR_WORKED);
        play(DETOUR_PROBE, r);
        assert_true(detour_is_idle(&d));
    }
}

TEST(a_dead_target_costs_a_few_questions_and_the_next_search_asks_others)
{
    suspect_anew();
    for (unsigned i = 0; i < DETOUR_ASKS; i++)
        play(DETOUR_ASK, DETOUR_FAILED);
    assert_int_equal(next(), DETOUR_NONE);
    detour_suspect(&d);
    assert_int_equal(next(), DETOUR_NONE);
    now += DETOUR_PAUSE_MS;
    assert_int_equal(play(DETOUR_ASK, DETOUR_FAILED), 8);
    assert_int_equal(play(DETOUR_ASK, DETOUR_FAILED), 9);
    assert_int_equal(play(DETOUR_ASK, DETOUR_FAILED), 3);
}

TEST(a_search_without_other_nodes_ends_at_once)
{
    suspect_anew();
    assert_int_equal(detour_next(&d, now, NULL, 0), DETOUR_NONE);
    assert_true(detour_is_idle(&d));
}

TEST(a_third_node_that_fails_is_followed_by_the_next)
{
    suspect_anew();
    assert_int_equal(find_detour(DETOUR_FAILED), 3);
    assert_int_equal(d.via, 0);
    find_detour(DETOUR_WORKED);
    assert_int_equal(d.via, 4);
    detour_reset(&d);
    detour_suspect(&d);
    assert_int_equal(find_detour(DETOUR_WORKED), 5);
}

TEST(only_good_probes_in_a_row_end_a_detour)
{
    suspect_anew();
    find_detour(DETOUR_WORKED);
    probe_later(DETOUR_WORKED);
    probe_later(DETOUR_FAILED);
    return_after(DETOUR_GOOD_PROBES);
}

TEST(each_relapse_doubles_the_probes_until_the_path_has_lasted)
{
    static const unsigned probes[] = {3, 6, 12, 24, 48, 48, 3};
    suspect_anew();
    for (size_t i = 0; i < ARRAY_LEN(probes); i++) {
        now += probes[i] == DETOUR_GOOD_PROBES ? DETOUR_RELAPSE_MS : DETOUR_PAUSE_MS;
        detour_suspect(&d);
        find_detour(DETOUR_WORKED);
        return_after(probes[i]);
    }
}

T_MAIN()
