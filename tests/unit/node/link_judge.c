/* SPDX-License-Identifier: Apache-2.0 */
/* What a test of a link shows (link_judge.h). Each has two witnesses. */
#include "cluster/node/slow/link_judge.h"

#include "tests/lib/t.h"

#define NOW_MS 1000

/* Rates are in MiB/s. A negative one is that of a full link. */
struct rate_case {
    const char *name;
    enum test_kind kind;
    int nearest, other, between; /* to the witnesses, and between them */
    unsigned machine;
    enum finding_kind found;
    enum test_kind next;
    bool is_padded; /* the next test */
};

static const struct rate_case rate_cases[] = {
    {"a bad cable beside a busy link is tested again", FIRST_TEST, -1, -1, 20, 2,
     .next = SECOND_TEST, true},
    {"a second such test finds it slow", SECOND_TEST, -1, -1, 20, 2, FOUND_SLOW},
    {"a full link is not compared with an idle one, which gets padding", FIRST_TEST, -1, -1, 0, 2,
     .next = FIRST_TEST, true},
    {"a full link above 100 Mbit/s gets none", FIRST_TEST, -10, -10, 0, 20},
    {"equal links under unequal load are not slow", SECOND_TEST, -1, -1, -2, 2},
    {"three times slower is not slow", SECOND_TEST, -1, -1, 7, 2},
    {"a link that clients fill is not slow", SECOND_TEST, -1, -1, 20, 18},
    {"one slow witness is not this link", SECOND_TEST, -1, 1, 20, 2},
    {"a thin line to another site is not this link", SECOND_TEST, 1, -1, 20, 2},
    {"a check that carries four times as much finds it sound", CHECK_TEST, 4, 4, 0, 8, FOUND_SOUND},
    {"one that carries less finds nothing", CHECK_TEST, -3, -3, 0, 6},
};

static struct msg_link_sample at_rate(int mib)
{
    return (struct msg_link_sample){.rate = MIB(ABS(mib)), .was_full = mib < 0};
}

static struct link_test rate_test(const struct rate_case *c)
{
    return (struct link_test){
        .kind = c->kind,
        .n_witnesses = 2,
        .samples = {[OUTWARD] = {at_rate(c->nearest), at_rate(c->other)},
                    [ONWARD] = {at_rate(c->between)}},
        .machine.sent = MIB(c->machine),
    };
}

TEST(each_test_of_rates_shows_what_its_table_says)
{
    for (const struct rate_case *c = rate_cases; c < rate_cases + ARRAY_LEN(rate_cases); c++) {
        struct rate_judge j = {.padded_for = c->kind == FIRST_TEST ? 0 : MIB(2),
                               .slow_rate = MIB(2)};
        const struct link_test t = rate_test(c);
        const struct link_plan plan = link_judge_rate(&j, &t, NOW_MS);
        if (plan.finding.kind != c->found || plan.next != c->next ||
            (plan.rate > 0) != c->is_padded)
            fail_msg("%s: found %u, next %u", c->name, plan.finding.kind, plan.next);
    }
}

TEST(a_network_that_is_slow_everywhere_is_padded_once_in_half_a_minute)
{
    const struct link_test padded = rate_test(&(struct rate_case){"", FIRST_TEST, -1, -1, -2, 2});
    const struct link_test watched = rate_test(&(struct rate_case){"", FIRST_TEST, -1, -1, 0, 2});
    struct rate_judge j = {.padded_for = MIB(2)};
    assert_int_equal(link_judge_rate(&j, &padded, NOW_MS).next, NO_TEST);
    j.padded_for = 0;
    assert_int_equal(link_judge_rate(&j, &watched, NOW_MS + RETEST_MS - 1).next, NO_TEST);
    assert_int_equal(link_judge_rate(&j, &watched, NOW_MS + RETEST_MS).next, FIRST_TEST);
}

/* Losses are of a thousand packets. Before a check, the link has lost a hundred under a load of `slow_at`. */
struct loss_case {
    const char *name;
    enum test_kind kind;
    uint32_t out, in, between;
    enum finding_kind found;
    enum test_kind next;
    unsigned sent, between_rate, slow_at; /* MiB/s */
};

static const struct loss_case loss_cases[] = {
    {"a lossy link is tested again", FIRST_TEST, 100, 100, 0, .next = SECOND_TEST},
    {"a second such test finds it slow", SECOND_TEST, 100, 100, 0, FOUND_SLOW},
    {"so it does if only one direction loses", SECOND_TEST, 0, 100, 0, FOUND_SLOW},
    {"less than a percent does not matter", SECOND_TEST, 9, 9, 0},
    {"equally lossy links are not slow", SECOND_TEST, 100, 100, 100},
    {"loss in the direction of the load is congestion", SECOND_TEST, 100, 0, 0, .sent = 20, 20},
    {"a busy link is not compared with an idle one", SECOND_TEST, 100, 0, 0, .sent = 20},
    {"a busy link that loses both ways, beside one as busy, is slow", SECOND_TEST, 100, 100, 0,
     FOUND_SLOW, .sent = 20, 20},
    {"a check without loss finds it sound", CHECK_TEST, 0, 0, 0, FOUND_SOUND},
    {"not if one direction still loses", CHECK_TEST, 0, 30, 0},
    {"not without the load under which it has lost", CHECK_TEST, 0, 0, 0, .sent = 1, .slow_at = 20},
};

static struct link_test loss_test(const struct loss_case *c)
{
    const struct msg_link_sample out = {.segments = 1000, .lost = c->out},
                                 in = {.segments = 1000, .lost = c->in},
                                 between = {MIB(c->between_rate), .segments = 1000,
                                            .lost = c->between};
    return (struct link_test){
        .kind = c->kind,
        .n_witnesses = 2,
        .samples = {[OUTWARD] = {out, out},
                    [INWARD] = {in, in},
                    [BACKWARD] = {between},
                    [ONWARD] = {between}},
        .machine.sent = MIB(c->sent),
    };
}

TEST(each_test_of_losses_shows_what_its_table_says)
{
    for (const struct loss_case *c = loss_cases; c < loss_cases + ARRAY_LEN(loss_cases); c++) {
        struct loss_judge j = {.loss = 100, .load = MIB(c->slow_at)};
        const struct link_test t = loss_test(c);
        const struct link_plan plan = link_judge_loss(&j, &t, NOW_MS);
        if (plan.finding.kind != c->found || plan.next != c->next)
            fail_msg("%s: found %u, next %u", c->name, plan.finding.kind, plan.next);
    }
}

TEST(the_third_test_that_finds_loss_everywhere_is_followed_by_a_pause)
{
    const struct link_test t = loss_test(&(struct loss_case){"", FIRST_TEST, 100, 100, 100});
    struct loss_judge j = {0};
    assert_int_equal(link_judge_loss(&j, &t, NOW_MS).pause_ms, 0);
    assert_int_equal(link_judge_loss(&j, &t, NOW_MS).pause_ms, 0);
    assert_int_equal(link_judge_loss(&j, &t, NOW_MS).pause_ms, RETEST_MS);
}

T_MAIN()
