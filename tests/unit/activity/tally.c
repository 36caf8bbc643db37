/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/tally.h"
#include "tests/lib/t.h"

static struct arena arena;

static void add(struct tally *t, uint32_t uid, uint32_t pid, const char *command, uint64_t calls)
{
    tally_add(t, &(struct activity_row){uid, pid, bytes_str(command), calls});
}

/* Also checks that a second report is empty. */
static struct msg_activity_report take_and_destroy(struct tally *t)
{
    struct msg_activity_report m = {0}, next = {0};
    tally_take(t, &arena, &m);
    tally_take(t, &arena, &next);
    assert_int_equal(next.n_rows, 0);
    tally_destroy(t);
    return m;
}

TEST(ten_thousand_short_processes_add_up_to_their_user)
{
    struct tally *t = tally_create();
    uint64_t calls = 0;
    for (uint32_t pid = 1; pid <= 10000; pid++)
        add(t, 7, pid, "cc", 3);
    const struct msg_activity_report m = take_and_destroy(t);
    assert_int_equal(m.n_rows, TALLY_REPORTED + 1);
    for (uint32_t i = 0; i < m.n_rows; i++)
        calls += m.rows[i].uid == 7 ? m.rows[i].calls : 0;
    assert_int_equal(calls, 30000);
}

TEST(a_thousand_users_add_up_to_their_mount)
{
    struct tally *t = tally_create();
    uint64_t calls = 0;
    for (uint32_t uid = 1; uid <= 1000; uid++)
        add(t, uid, uid, "ls", 1);
    const struct msg_activity_report m = take_and_destroy(t);
    for (uint32_t i = 0; i < m.n_rows; i++)
        calls += m.rows[i].calls;
    assert_int_equal(calls, 1000);
    assert_int_equal(m.rows[m.n_rows - 1].uid, ACTIVITY_NO_UID);
}

TEST(many_bytes_outweigh_a_few_calls)
{
    struct tally *t = tally_create();
    for (uint32_t pid = 1; pid < 100; pid++)
        add(t, 7, pid, "ls", 50);
    tally_add(t, &(struct activity_row){.pid = 100, .calls = 10, .written = MIB(10)});
    assert_int_equal(take_and_destroy(t).rows[0].pid, 100);
}

TEST(a_process_keeps_its_last_known_command)
{
    struct tally *t = tally_create();
    add(t, 7, 1, "bash", 1);
    add(t, 7, 1, "dd", 1);
    add(t, 7, 1, "", 1);
    const struct msg_activity_report m = take_and_destroy(t);
    assert_int_equal(m.rows[0].calls, 3);
    assert_true(bytes_eq(m.rows[0].command, bytes_str("dd")));
}

TEST(jobs_are_told_apart_by_name)
{
    struct tally *t = tally_create();
    add(t, 7, 0, "wc", 1);
    add(t, 7, 0, "grep", 1);
    add(t, 7, 0, "wc", 1);
    assert_int_equal(take_and_destroy(t).n_rows, 2);
}

T_MAIN()
