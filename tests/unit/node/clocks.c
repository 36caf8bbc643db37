/* SPDX-License-Identifier: Apache-2.0 */
/* Clocks that are wrong, and the dates that files get (clocks.h). */
#include "cluster/node/member/level_floor.h"
#include "tests/unit/node/cluster.h"

#define SECOND_NS UINT64_C(1000000000)
#define YEAR_S    (365 * 86400)
#define FINE_NS   (5 * SECOND_NS) /* nobody minds */

static void set_clock(struct cluster *c, unsigned id, int64_t ahead_s)
{
    c->nodes[id - 1].set_back = (uint64_t)(-ahead_s * 1000 / TICK_MS);
}

static void set_clocks(struct cluster *c, int64_t ahead_s)
{
    for (unsigned id = 1; id <= c->n; id++)
        set_clock(c, id, ahead_s);
}

/* As the host's own clock has it, which is never set. */
static uint64_t truth(struct cluster *c)
{
    return c->now * TICK_MS * 1000000 + 1700000000 * SECOND_NS;
}

static struct cluster *cluster_of(unsigned n)
{
    struct cluster *c = cluster_create(&(struct cluster_options){.n = n});
    EVENTUALLY(c, level_floor_is_passed(c->nodes[0].node));
    return c;
}

/* What a file would be dated that is written now, by a client that has seen `seen`. */
static uint64_t date_after(struct cluster *c, uint64_t seen)
{
    struct msg_txn_reply reply = {.status = ERR_NOT_LEADER};
    while (reply.status == ERR_NOT_LEADER) {
        struct test_client *k = client_at_leader(c, ROLE_CLIENT);
        const struct msg_clock_seen m = {seen};
        uint64_t client = client_open_session(k);
        CLIENT_ASK(k, clock_seen, &m);
        uint64_t id = client_ask_put(k, client, 1, "k", bytes_str("v"));
        reply.status = (uint16_t)frame_status(c, client_wait(k, id), &reply);
        client_hang_up(k);
    }
    assert_int_equal(reply.status, 0);
    return reply.time;
}

static uint64_t date(struct cluster *c)
{
    return date_after(c, 0);
}

static bool is_right(struct cluster *c, uint64_t date)
{
    uint64_t now = truth(c);
    return date < now + FINE_NS && now < date + FINE_NS;
}

#define RIGHT(c) assert_true(is_right((c), date(c)))

static void let_them_compare(struct cluster *c)
{
    cluster_run(c, 6000 / TICK_MS);
}

TEST(a_leader_whose_clock_jumps_ahead_dates_no_file_with_it_and_gives_way)
{
    struct cluster *c = cluster_of(3);
    unsigned old = cluster_leader(c);
    let_them_compare(c);
    set_clock(c, old, YEAR_S);
    RIGHT(c);
    EVENTUALLY(c, cluster_leader(c) != 0 && cluster_leader(c) != old);
    RIGHT(c);
    assert_true(cluster_logged(c, old, "clock-off ahead_ms=3153"));
    assert_in_range(cluster_counter(c, old, "clock_ahead_ms"), YEAR_S * UINT64_C(1000) - 5000,
                    YEAR_S * UINT64_C(1000) + 5000);
    set_clock(c, old, 0);
    EVENTUALLY(c, cluster_counter(c, old, "clock_ahead_ms") == 0);
    cluster_destroy(c);
}

/* Node 3 is the only one left that has all, when its clock is off. */
TEST(a_node_whose_clock_is_off_leads_only_until_another_one_has_all)
{
    struct cluster *c = cluster_of(3);
    set_clock(c, 3, YEAR_S);
    let_them_compare(c);
    EVENTUALLY(c, cluster_leader(c) == 1 || cluster_leader(c) == 2);
    unsigned leads = cluster_leader(c), lacks = 3 - leads;
    cluster_kill(c, lacks);
    RIGHT(c); /* it is written without that one */
    cluster_kill(c, leads);
    cluster_start(c, lacks);
    EVENTUALLY(c, cluster_logged(c, 3, "lead gid=0"));
    EVENTUALLY(c, cluster_leader(c) == lacks);
    RIGHT(c);
    cluster_destroy(c);
}

TEST(the_only_right_clock_of_three_is_found)
{
    struct cluster *c = cluster_of(3);
    set_clock(c, 1, -1800);
    set_clock(c, 3, 40 * 86400);
    let_them_compare(c);
    EVENTUALLY(c, cluster_leader(c) == 2);
    RIGHT(c);
    cluster_destroy(c);
}

TEST(dates_come_back_from_the_future_when_clocks_are_set_right)
{
    struct cluster *c = cluster_of(3);
    set_clocks(c, YEAR_S);
    let_them_compare(c);
    assert_true(date(c) > truth(c) + (YEAR_S - 100) * SECOND_NS);
    set_clocks(c, 0);
    let_them_compare(c);
    RIGHT(c);
    cluster_restart(c);
    RIGHT(c);
    uint64_t before = date(c);
    assert_true(date(c) > before);
    cluster_destroy(c);
}

TEST(a_lone_nodes_clock_is_the_truth)
{
    struct cluster *c = cluster_of(1);
    set_clock(c, 1, 3600);
    assert_true(date(c) > truth(c) + 3590 * SECOND_NS);
    set_clock(c, 1, 0);
    let_them_compare(c);
    RIGHT(c);
    cluster_destroy(c);
}

TEST(of_two_clocks_that_differ_the_earlier_is_believed)
{
    struct cluster *c = cluster_of(2);
    set_clock(c, 1, 86400);
    let_them_compare(c);
    EVENTUALLY(c, cluster_leader(c) == 2);
    cluster_run(c, 100);
    set_clock(c, 1, 0);
    set_clock(c, 2, 86400);
    let_them_compare(c);
    EVENTUALLY(c, cluster_leader(c) == 1);
    RIGHT(c);
    cluster_destroy(c);
}

TEST(a_file_is_newer_than_what_its_client_saw_elsewhere)
{
    struct cluster *c = cluster_of(1);
    uint64_t seen = truth(c) + 2 * SECOND_NS;
    assert_in_range(date_after(c, seen), seen + 1, seen + 1000);
    assert_true(date(c) > seen);
    cluster_destroy(c);
}

TEST(what_a_client_claims_to_have_seen_leads_no_date_far_astray)
{
    struct cluster *c = cluster_of(1);
    assert_true(is_right(c, date_after(c, truth(c) + YEAR_S * SECOND_NS)));
    assert_true(is_right(c, date_after(c, UINT64_MAX)));
    cluster_destroy(c);
}

T_MAIN()
