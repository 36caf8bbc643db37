/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's fsync reports the writes that were lost, and no others. */
#include "tests/unit/fs/quota/quota_t.h" /* first, for its variables would shadow `f` */
#include "tests/unit/fs/guest/failover_t.h"

/* --- fsync through another descriptor --- */

static int sync_handle(uint64_t handle)
{
    const struct fuse_fsync_in in = {.fh = handle};

    return ASK(&program, FUSE_FSYNC, f, &in, NULL);
}

static int open_and_sync(int flags)
{
    uint64_t second;

    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, flags, &second));
    return sync_handle(second);
}

static void write_and_lose_node(void)
{
    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = HIDDEN;
}

static void expect_one_report(void)
{
    T_ERRNO(EIO, open_and_sync(O_RDONLY));
    T_OK(open_and_sync(O_RDONLY));
}

TEST_WITH(fsync_reports_the_loss_of_a_file_that_is_still_open, set_up, tear_down)
{
    write_and_lose_node();
    restart_process();
    expect_one_report();
}

TEST_WITH(fsync_reports_the_loss_of_a_closed_file, set_up, tear_down)
{
    write_and_lose_node();
    assert_true(k_flush(&program, f, fh, 1) < 0);
    (void)k_release(&program, f, fh);
    restart_process();
    expect_one_report();
}

TEST_WITH(fsync_reports_the_loss_of_a_file_whose_close_was_interrupted, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    fake_full(observer.cluster, true);
    T_OK(k_release(&program, f, fh));
    servers[1].state = HIDDEN;
    expect_one_report();
}

/* As a loop device does. */
TEST_WITH(a_write_after_the_last_close_is_no_loss, set_up, tear_down)
{
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_release(&program, f, fh));
    T_OK(open_and_sync(O_RDONLY));
}

TEST_WITH(fsync_reports_the_loss_of_a_mapped_page, set_up, tear_down)
{
    const struct {
        struct fuse_write_in in;
        char data[8];
    } page = {{.fh = fh, .size = sizeof(page.data), .write_flags = FUSE_WRITE_CACHE}, "mapped"};

    T_OK(k_write(&program, f, fh, "12345678"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = HIDDEN;
    T_OK(ASK(&program, FUSE_WRITE, f, &page, NULL));
    expect_one_report();
}

TEST_WITH(the_fsync_of_a_lost_descriptor_covers_no_writes_at_the_next_node, set_up, tear_down)
{
    const struct fuse_fsync_in lost = {.fh = fh};

    write_and_lose_node();
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, O_WRONLY, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &lost, NULL));
    servers[2].state = HIDDEN;
    expect_one_report();
}

TEST_WITH(fsync_repeats_a_loss_that_the_old_node_has_reported_to_a_write, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    expire(NULL);
    (void)make_dir(servers[1].m.v, FS_ROOT, "under the next session");
    T_ERRNO(EIO, k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = HIDDEN;
    expect_one_report();
}

static void lose_write_on_a_full_disk(void)
{
    uint64_t second;

    T_OK(k_open(&program, f, O_WRONLY, &second));
    T_OK(k_write(&program, f, fh, "old"));
    fake_full(observer.cluster, true);
    T_ERRNO(ENOSPC, k_flush(&program, f, second, 2));
    fake_full(observer.cluster, false);
}

static void close_and_lose_node(void)
{
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
    servers[1].state = HIDDEN;
}

TEST_WITH(fsync_repeats_a_loss_that_a_write_has_reported_as_enospc, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    close_and_lose_node();
    expect_one_report();
}

TEST_WITH(fsync_repeats_a_loss_that_fallocate_has_reported, set_up, tear_down)
{
    const struct fuse_fallocate_in in = {.fh = fh, .length = 10};

    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, ASK(&program, FUSE_FALLOCATE, f, &in, NULL));
    close_and_lose_node();
    expect_one_report();
}

TEST_WITH(a_node_that_stays_reports_such_a_loss_once_with_its_own_error, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    assert_int_equal(program.out.n, sizeof(struct fuse_out_header)); /* the kernel takes no more */
    T_ERRNO(ENOSPC, open_and_sync(O_RDONLY));
    T_OK(open_and_sync(O_RDONLY));
}

TEST_WITH(the_fsync_of_another_guest_does_not_use_up_a_loss, set_up, tear_down)
{
    struct kernel neighbor = kernel_of(&observer, "/home", 12);
    uint64_t theirs;

    neighbor.guests = servers[1].guests;
    lose_write_on_a_full_disk();
    T_COUNT(k_lookup(&neighbor, TOP, "f"));
    T_OK(k_open(&neighbor, f, O_RDONLY, &theirs));
    const struct fuse_fsync_in in = {.fh = theirs};
    T_ERRNO(ENOSPC, ASK(&neighbor, FUSE_FSYNC, f, &in, NULL));
    kernel_end(&neighbor);
    expect_one_report();
}

TEST_WITH(a_log_that_stays_open_is_synced_again_after_a_loss, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    T_ERRNO(ENOSPC, open_and_sync(O_RDONLY));
    T_OK(k_write(&program, f, fh, "new"));
    T_OK(open_and_sync(O_RDONLY));
    T_OK(k_write(&program, f, fh, "newer"));
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(open_and_sync(O_RDONLY));
}

TEST_WITH(a_file_that_was_closed_in_time_has_lost_nothing, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    close_and_lose_node();
    T_OK(open_and_sync(O_RDONLY));
}

TEST_WITH(a_file_that_is_emptied_has_lost_nothing, set_up, tear_down)
{
    write_and_lose_node();
    T_OK(open_and_sync(O_WRONLY | O_TRUNC));
}

TEST_WITH(the_loss_returns_with_old_contents_that_a_quota_brings_back, set_up, tear_down)
{
    const fs_ino dir = limited_dir(observer.m.v, observer.home, "d", BYTES, "64K");
    g_autofree char *too_large = large_text('n');

    T_COUNT(k_lookup(&program, TOP, "d"));
    f = (uint64_t)T_COUNT(k_create(&program, dir, "f", 0644, &fh));
    T_OK(k_write(&program, f, fh, "s"));
    T_OK(k_flush(&program, f, fh, 1));
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_flush(&program, f, fh, 1));
    T_OK(k_open(&program, f, O_WRONLY | O_TRUNC, &fh));
    T_ERRNO(EDQUOT, k_write(&program, f, fh, too_large));
    close_and_lose_node();
    T_COUNT(k_lookup(&program, TOP, "d"));
    T_COUNT(k_lookup(&program, dir, "f"));
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    const struct fuse_read_in in = {.fh = fh, .size = 1};
    T_ERRNO(EIO, ASK(&program, FUSE_READ, f, &in, NULL));
    T_ERRNO(EIO, sync_handle(fh));
}

TEST_WITH(a_file_that_was_synced_through_another_descriptor_has_lost_nothing, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_open(&program, f, O_WRONLY, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    T_OK(open_and_sync(O_RDONLY));
    servers[1].state = HIDDEN;
    T_OK(open_and_sync(O_RDONLY));
}

/* --- replies that the mount misses --- */

static void abandon_fsync(void)
{
    holds_reply = true;
    T_ERRNO(EINTR, sync_handle(fh));
}

TEST_WITH(the_next_fsync_reports_the_loss_that_an_abandoned_one_has_found, set_up, tear_down)
{
    T_OK(k_open(&program, f, O_WRONLY, &fh)); /* each fsync of an updater would fail */
    lose_write_on_a_full_disk();
    abandon_fsync();
    restart_process();
    T_ERRNO(ENOSPC, sync_handle(fh));
    T_OK(sync_handle(fh));
}

TEST_WITH(so_does_an_fsync_through_another_descriptor, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    abandon_fsync();
    expect_one_report();
}

TEST_WITH(an_abandoned_fsync_that_has_succeeded_is_no_loss, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    abandon_fsync();
    T_OK(sync_handle(fh));
}

TEST_WITH(fsync_reports_the_loss_that_an_abandoned_close_was_told_of, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    holds_reply = true;
    T_ERRNO(EINTR, k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
    servers[1].state = HIDDEN;
    expect_one_report();
}

static void close_in_child(void)
{
    const uint64_t parents = program.unique;

    T_OK(k_flush(&program, f, fh, 2));
    program.unique = parents;
    enc_reset(&program.out);
}

TEST_WITH(a_close_that_overtakes_another_does_not_hide_its_loss, set_up, tear_down)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    before_reply = close_in_child;
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = HIDDEN;
    expect_one_report();
}

static void fail_fsync_in_child(void)
{
    const uint64_t parents = program.unique;

    T_ERRNO(ENOSPC, sync_handle(fh));
    program.unique = parents;
    enc_reset(&program.out);
}

TEST_WITH(an_fsync_that_overtakes_a_close_reports_what_an_abandoned_one_has_found, set_up,
          tear_down)
{
    lose_write_on_a_full_disk();
    abandon_fsync();
    before_request = fail_fsync_in_child;
    (void)k_flush(&program, f, fh, 1);
    assert_null(before_request);
}

TEST_WITH(an_abandoned_fsync_does_not_bring_back_a_loss_from_before_a_successful_one, set_up,
          tear_down)
{
    T_OK(k_open(&program, f, O_WRONLY, &fh)); /* each fsync of an updater would fail */
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, sync_handle(fh));
    T_OK(sync_handle(fh));
    T_OK(k_write(&program, f, fh, "new"));
    abandon_fsync();
    T_OK(k_flush(&program, f, fh, 1));
}

TEST_WITH(a_repeated_fsync_reports_the_same_loss, set_up, tear_down)
{
    T_OK(k_open(&program, f, O_WRONLY, &fh)); /* each fsync of an updater would fail */
    const struct fuse_fsync_in in = {.fh = fh};
    T_OK(k_write(&program, f, fh, "old"));
    expire(NULL);
    (void)make_dir(servers[1].m.v, FS_ROOT, "under the next session");
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &in, NULL));
    program.unique--;
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &in, NULL));
    T_OK(ASK(&program, FUSE_FSYNC, f, &in, NULL));
}

T_MAIN()
