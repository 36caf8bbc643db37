/* SPDX-License-Identifier: Apache-2.0 */
/* What the walks of a guest cost writers and other guests. */
#include "tests/unit/fs/guest/walk_t.h"

WALK(a_file_that_was_not_listed_delays_no_writer)
{
    const fs_ino polled = make_file(elsewhere, dir, "polled");

    age_files();
    (void)stat_of("polled");
    chmod_elsewhere(polled, 0600);
    assert_int_equal(take_slept_ns(), 0);
}

WALK(nor_does_one_that_has_just_changed)
{
    chmod_elsewhere(second, 0600);
    (void)messages_of_walk(stat_file);
    chmod_elsewhere(second, 0644);
    assert_int_equal(take_slept_ns(), 0);
}

WALK(nor_one_that_has_changed_by_a_clock_that_is_ahead)
{
    chmod_elsewhere(second, 0600);
    behind_ns = 5000 * MS;
    (void)messages_of_walk(stat_file);
    behind_ns = 0;
    chmod_elsewhere(second, 0644);
    assert_int_equal(take_slept_ns(), 0);
}

WALK(a_poller_that_lists_delays_the_writer_of_a_file_once_a_minute)
{
    const uint64_t period_ns = LEASE_PAUSE_NS + LEASE_HOLD_NS;

    for (uint64_t ns = 0; ns + period_ns < LEASE_BAR_NS; ns += period_ns) {
        age_files();
        list();
        stat_file(listed[0]);
        stat_file(listed[1]);
        write_elsewhere(second, listed[1]);
        pass_time(period_ns);
    }
    assert_int_equal(take_slept_ns(), LEASE_HOLD_NS);
}

WALK(a_guess_recalls_no_delegation)
{
    const struct guest_walk_in in = {.directories = 2};

    mounts_writeback = WRITEBACK_ALL;
    struct mount builder = mount_on(observer.cluster);
    mounts_writeback = WRITEBACK_NONE;
    const fs_ino build = make_dir(elsewhere, dir, "build");
    (void)make_file(builder.v, build, "object");
    age_files();
    const unsigned before = fake_delegations(observer.cluster, false);
    assert_true(before > 0);
    T_OK(ASK(&program, GUEST_WALK, dir, &in, listed[0], "build"));
    const unsigned after = fake_delegations(observer.cluster, false);
    mount_end(&builder);
    assert_int_equal(after, before);
}

WALK(a_writer_of_all_files_waits_for_one_lease)
{
    for (unsigned i = 0; i + 1 < FILES; i++) {
        stat_file(listed[i]);
        chmod_elsewhere(find(elsewhere, dir, listed[i + 1]), 0600);
    }
    assert_int_equal(take_slept_ns(), LEASE_HOLD_NS);
}

T_MAIN()
