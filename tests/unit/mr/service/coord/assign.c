/* SPDX-License-Identifier: Apache-2.0 */
/* Which worker gets which task. */
#include "tests/lib/t.h"
#include "mr/service/coord/speculate.h"
#include "mr/service/coord/fair_share.h"
#include "mr/service/task_state.h"

/* Map tasks near these nodes (0: nobody knows). */
static struct state_task near(uint32_t a, uint32_t b)
{
    return (struct state_task){.rec = {.kind = TASK_MAP,
                                       .n_near = b   ? 2
                                                 : a ? 1
                                                     : 0,
                                       .near = {a, b}}};
}

/* The node each task runs on, as digits; 0: it waits. */
static const char *places(struct state_task *t, unsigned n)
{
    static char text[80];
    for (unsigned i = 0; i < n; i++) {
        const struct attempt_record *a = task_running(&t[i].rec);
        text[i] = (char)('0' + (a ? a->node : 0));
        assert_int_equal(t[i].changed, a != NULL);
    }
    text[n] = '\0';
    return text;
}

static void fail_on(struct state_task *t, uint32_t node)
{
    struct attempt_end failed = {.state = ATTEMPT_FAILED};
    uint32_t n;
    T_OK(task_assign(&t->rec, node, 1, 0, &n));
    T_OK(task_end(&t->rec, n, &failed));
}

TEST(tasks_run_where_their_input_lies)
{
    struct state_task t[] = {near(3, 0), near(3, 0), near(1, 0), near(2, 0)};
    struct assign_worker w[] = {
        {.node = 1, .free = 2}, {.node = 2, .free = 2}, {.node = 3, .free = 2}};
    assign_tasks(t, 4, w, 3, UINT32_MAX, 0);
    assert_string_equal(places(t, 4), "3312");
    assert_int_equal(w[2].free, 0);
}

TEST(no_slot_stays_free_while_a_task_waits)
{
    struct state_task t[] = {near(3, 0), near(3, 0), near(3, 0), near(3, 0)};
    struct assign_worker w[] = {
        {.node = 1, .free = 1}, {.node = 2, .free = 1}, {.node = 3, .free = 1}};
    assign_tasks(t, 4, w, 3, UINT32_MAX, 0);
    assert_string_equal(places(t, 4), "3120");
}

TEST(a_task_without_a_place_goes_to_the_worker_with_the_most_free_slots)
{
    struct state_task t[] = {near(0, 0), near(0, 0), near(0, 0)};
    struct assign_worker w[] = {{.node = 1, .free = 1}, {.node = 2, .free = 3}};
    assign_tasks(t, 3, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(t, 3), "221");
}

TEST(a_task_does_not_return_to_where_it_failed_unless_there_is_no_other)
{
    struct state_task t = near(1, 0);
    struct assign_worker w[] = {{.node = 1, .free = 2}, {.node = 2, .free = 1}};
    fail_on(&t, 1);
    assign_tasks(&t, 1, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(&t, 1), "2");
    t = near(1, 0);
    fail_on(&t, 1);
    assign_tasks(&t, 1, w, 1, UINT32_MAX, 0);
    assert_string_equal(places(&t, 1), "1");
}

TEST(a_task_rather_waits_for_a_busy_node_than_fail_again_where_it_did)
{
    struct state_task t = near(1, 0);
    struct assign_worker w[] = {{.node = 1, .free = 2}, {.node = 2}};
    fail_on(&t, 1);
    assign_tasks(&t, 1, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(&t, 1), "0");
}

TEST(a_node_where_three_tasks_failed_and_none_succeeded_gets_no_more_of_the_job)
{
    struct state_task t[] = {near(1, 0), near(1, 0), near(1, 0), near(1, 0)};
    struct assign_worker w[] = {{.node = 1, .free = 4}, {.node = 2, .free = 1}};
    for (unsigned i = 0; i < 3; i++)
        fail_on(&t[i], 1);
    assign_tasks(t, 4, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(t, 4), "2000");
    assign_tasks(&t[1], 3, w, 1, UINT32_MAX, 0); /* it is the last one */
    assert_string_equal(places(t, 4), "2111");
}

TEST(the_first_worker_to_answer_leaves_the_others_what_is_near_them)
{
    struct state_task t[] = {near(2, 0), near(1, 2), near(0, 0)};
    struct assign_worker w[] = {{.node = 1, .free = 3}, {.node = 2, .called = true}};
    assign_tasks(t, 3, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(t, 3), "011");
    w[1].called = false; /* it does not come */
    assign_tasks(t, 3, w, 2, UINT32_MAX, 0);
    assert_string_equal(places(t, 3), "111");
}

TEST(near_a_task_is_who_holds_more_than_half_of_it)
{
    struct volume_holders h = {.n = 4, .at = {{1, 10}, {2, 51}, {3, 50}, {4, 90}}};
    struct task_record t = {.input_bytes = 100};
    assign_near(&t, &h);
    assert_int_equal(t.n_near, 2);
    assert_int_equal(t.near[0], 4);
    assert_int_equal(t.near[1], 2);
}

/* --- backups ---------------------------------------------------------------------------------- */

#define SECOND UINT64_C(1000000000)

/* On node 1, begun at time 0; still running if length is 0. */
static struct state_task begun(uint64_t length)
{
    struct state_task t = near(1, 0);
    struct attempt_end won = {.state = ATTEMPT_WON, .now_ns = length};
    uint32_t n;
    T_OK(task_assign(&t.rec, 1, 1, 0, &n));
    if (length)
        T_OK(task_end(&t.rec, n, &won));
    return t;
}

/* The node of each task's second attempt at that time, as digits. */
static const char *backups(struct state_task *t, unsigned n, unsigned tries, uint64_t now)
{
    static char text[80];
    struct assign_worker w[] = {{.node = 1, .free = 2}, {.node = 2, .free = 2}};
    speculate_tasks(t, n, tries, w, 2, now);
    for (unsigned i = 0; i < n; i++) {
        const struct attempt_record *a = speculative_attempt(&t[i].rec);
        text[i] = (char)('0' + (a ? a->node : 0));
    }
    text[n] = '\0';
    return text;
}

TEST(a_task_that_takes_far_longer_than_the_others_begins_once_more_elsewhere)
{
    struct state_task t[] = {begun(10 * SECOND), begun(0), begun(12 * SECOND)};
    assert_string_equal(backups(t, 3, 4, 20 * SECOND), "000");
    assert_string_equal(backups(t, 3, 4, 30 * SECOND), "020");
    assert_string_equal(backups(t, 3, 4, 90 * SECOND), "020");
    assert_int_equal(t[1].rec.n_attempts, 2);
}

TEST(there_is_no_backup_while_a_task_waits_or_most_still_run)
{
    struct state_task t[] = {begun(SECOND), begun(SECOND), begun(0), near(0, 0)};
    assert_string_equal(backups(t, 4, 4, 90 * SECOND), "0000");
    struct state_task most[] = {begun(SECOND), begun(0), begun(0)};
    assert_string_equal(backups(most, 3, 4, 90 * SECOND), "000");
}

TEST(a_backup_that_fails_leaves_the_task_another_try)
{
    struct state_task t[] = {begun(SECOND), begun(0)};
    assert_string_equal(backups(t, 2, 2, 90 * SECOND), "00");
    assert_string_equal(backups(t, 2, 3, 90 * SECOND), "02");
}

TEST(when_one_attempt_has_won_the_other_ends)
{
    struct state_task t[] = {begun(SECOND), begun(0)};
    struct attempt_end won = {.state = ATTEMPT_WON};
    assert_string_equal(backups(t, 2, 4, 90 * SECOND), "02");
    T_OK(task_end(&t[1].rec, 2, &won));
    assert_int_equal(task_end(&t[1].rec, 1, &won), -ERR_FAILED);
    speculate_end_losers(t, 2, 0);
    assert_null(task_running(&t[1].rec));
    assert_int_equal(t[1].rec.winner, 2);
}

/* --- whose task it is ------------------------------------------------------------------------- */

TEST(users_share_the_slots_and_then_their_jobs)
{
    struct fair_share_job j[] = {
        {.uid = 1, .waiting = 9}, {.uid = 1, .waiting = 9}, {.uid = 2, .waiting = 9}};
    uint64_t clock = 0;
    fair_share_slots(j, 3, SLOT_FOR_ALL, 8, &clock);
    assert_int_equal(j[0].given, 2);
    assert_int_equal(j[1].given, 2);
    assert_int_equal(j[2].given, 4);
}

TEST(what_one_does_not_want_goes_to_the_others)
{
    struct fair_share_job j[] = {{.uid = 1, .waiting = 9}, {.uid = 2, .waiting = 1}};
    uint64_t clock = 0;
    fair_share_slots(j, 2, SLOT_FOR_ALL, 8, &clock);
    assert_int_equal(j[0].given, 7);
    assert_int_equal(j[1].given, 1);
    fair_share_slots(j, 2, SLOT_FOR_ALL, 8, &clock);
    assert_int_equal(j[0].given, 2);
}

TEST(a_user_with_running_tasks_waits_for_one_without)
{
    struct fair_share_job j[] = {{.uid = 1, .running = 5, .waiting = 9}, {.uid = 2, .waiting = 9}};
    uint64_t clock = 0;
    fair_share_slots(j, 2, SLOT_FOR_ALL, 3, &clock);
    assert_int_equal(j[0].given, 0);
    assert_int_equal(j[1].given, 3);
}

TEST(where_there_are_more_jobs_than_slots_each_has_its_turn)
{
    struct fair_share_job j[5];
    uint64_t clock = 0;
    for (unsigned i = 0; i < 5; i++)
        j[i] = (struct fair_share_job){.uid = i / 2, .waiting = 9};
    for (unsigned i = 0; i < 30; i++) {
        fair_share_slots(j, 5, SLOT_FOR_ALL, 1, &clock);
        for (unsigned k = 0; k < 5; k++) /* it ends at once */
            j[k].running = 0;
    }
    assert_in_range(j[0].waiting, 0, 4); /* 9 less 5 */
    for (unsigned i = 0; i < 5; i++)
        assert_true(j[i].waiting < 9);
}

TEST(where_all_slots_are_taken_a_job_that_runs_nothing_gets_an_extra_one)
{
    struct fair_share_job j[] = {{.uid = 1, .running = 5, .waiting = 9}, {.uid = 1, .waiting = 9}};
    uint64_t clock = 0;
    fair_share_slots(j, 2, SLOT_FOR_NEW_JOBS, 3, &clock);
    assert_int_equal(j[0].given, 0);
    assert_int_equal(j[1].given, 1);
}

TEST(where_a_users_jobs_have_taken_those_too_another_user_still_gets_one)
{
    struct fair_share_job j[] = {
        {.uid = 1, .running = 5, .waiting = 9}, {.uid = 1, .waiting = 9}, {.uid = 2, .waiting = 9}};
    uint64_t clock = 0;
    fair_share_slots(j, 3, SLOT_FOR_NEW_USERS, 3, &clock);
    assert_int_equal(j[0].given + j[1].given, 0);
    assert_int_equal(j[2].given, 1);
}

TEST(a_users_jobs_of_higher_priority_come_first_and_take_nothing_from_others)
{
    struct fair_share_job j[] = {{.uid = 1, .waiting = 9},
                                 {.uid = 1, .running = 2, .waiting = 3, .priority = 1},
                                 {.uid = 2, .running = 2, .waiting = 9, .priority = -1}};
    uint64_t clock = 0;
    fair_share_slots(j, 3, SLOT_FOR_NEW_JOBS, 1, &clock);
    assert_int_equal(j[0].given, 0);
    fair_share_slots(j, 3, SLOT_FOR_ALL, 8, &clock);
    assert_int_equal(j[0].given, 1);
    assert_int_equal(j[1].given, 3);
    assert_int_equal(j[2].given, 4);
}

T_MAIN(T(tasks_run_where_their_input_lies), T(no_slot_stays_free_while_a_task_waits),
       T(a_task_without_a_place_goes_to_the_worker_with_the_most_free_slots),
       T(a_task_does_not_return_to_where_it_failed_unless_there_is_no_other),
       T(a_task_rather_waits_for_a_busy_node_than_fail_again_where_it_did),
       T(a_node_where_three_tasks_failed_and_none_succeeded_gets_no_more_of_the_job),
       T(the_first_worker_to_answer_leaves_the_others_what_is_near_them),
       T(near_a_task_is_who_holds_more_than_half_of_it),
       T(a_task_that_takes_far_longer_than_the_others_begins_once_more_elsewhere),
       T(there_is_no_backup_while_a_task_waits_or_most_still_run),
       T(a_backup_that_fails_leaves_the_task_another_try),
       T(when_one_attempt_has_won_the_other_ends), T(users_share_the_slots_and_then_their_jobs),
       T(what_one_does_not_want_goes_to_the_others),
       T(a_user_with_running_tasks_waits_for_one_without),
       T(where_there_are_more_jobs_than_slots_each_has_its_turn),
       T(where_all_slots_are_taken_a_job_that_runs_nothing_gets_an_extra_one),
       T(where_a_users_jobs_have_taken_those_too_another_user_still_gets_one),
       T(a_users_jobs_of_higher_priority_come_first_and_take_nothing_from_others))
