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

#define POLL_NS (LEASE_PAUSE_NS + LEASE_HOLD_NS)
#define POLLS   (LEASE_BAR_NS / POLL_NS - 1) /* within a minute */

static void poll_and_write(unsigned i)
{
    age_files();
    list();
    stat_file(listed[i]);
    write_elsewhere(find(elsewhere, dir, listed[i]), listed[i]);
    pass_time(POLL_NS);
}

/* Whether a walk of a new guest of the node gets a lease on this entry of `dir`. */
static bool neighbour_leases(uint64_t mount, const char *name)
{
    struct kernel neighbour = kernel_of(&observer, "/home", mount);

    neighbour.guests = servers[1].guests;
    assert_int_equal(k_lookup(&neighbour, TOP, "d"), dir);
    T_OK(ASK(&neighbour, GUEST_WALK, dir, &(struct guest_walk_in){0}, name));
    const uint32_t flags = get_le32(answer_of(&neighbour).p + offsetof(struct guest_entry, flags));
    kernel_end(&neighbour);
    return flags & GUEST_LEASED;
}

/* Each delay also pauses the leases of all guests of the node. */
WALK(a_poller_that_lists_delays_the_writers_of_its_files_once_a_minute)
{
    for (unsigned i = 0; i < POLLS; i++)
        poll_and_write(i);
    assert_int_equal(take_slept_ns(), LEASE_HOLD_NS);
}

WALK(other_guests_keep_their_leases_meanwhile)
{
    for (unsigned i = 0; i < 3; i++)
        poll_and_write(i);
    stat_file(listed[3]);
    write_elsewhere(find(elsewhere, dir, listed[3]), listed[3]);
    assert_true(neighbour_leases(12, listed[4]));
}

WALK(the_poller_gets_its_own_back_after_that_minute)
{
    poll_and_write(0);
    pass_time(LEASE_BAR_NS);
    age_files();
    list();
    assert_in_range(messages_of_walk(stat_file), 1, FILES / 10);
}

WALK(any_number_of_pollers_delay_them_twice_a_minute)
{
    for (unsigned i = 0; i < POLLS; i++) {
        (void)neighbour_leases(12 + i, listed[i]);
        write_elsewhere(find(elsewhere, dir, listed[i]), listed[i]);
        pass_time(POLL_NS);
    }
    assert_int_equal(take_slept_ns(), 2 * LEASE_HOLD_NS);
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
