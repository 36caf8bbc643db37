/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's programs read what they wrote, or get an error; and none goes on without its lock. */
#include "tests/unit/fs/quota/quota_t.h" /* first, for its variables would shadow `f` */
#include "tests/unit/fs/guest/failover_t.h"
#include "fs/data/data.h"
#include "fs/fuse/base/slots.h"
#include "fs/saved/marks.h"

static uint64_t reopen(int flags)
{
    uint64_t handle;

    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, flags, &handle));
    return handle;
}

static int read_start(uint64_t handle, uint32_t size)
{
    const struct fuse_read_in in = {.fh = handle, .size = size};

    return ASK(&program, FUSE_READ, f, &in, NULL);
}

static int write_at(uint64_t handle, uint64_t offset, uint32_t flags)
{
    const struct fuse_write_in in = {.fh = handle, .offset = offset, .size = 4, .flags = flags};

    return ASK(&program, FUSE_WRITE, f, &in, NULL, NULL, bytes_str("text"));
}

static int sync_handle(uint64_t handle)
{
    const struct fuse_fsync_in in = {.fh = handle};

    return ASK(&program, FUSE_FSYNC, f, &in, NULL);
}

static int rename_to(const char *name)
{
    const struct fuse_rename_in in = {.newdir = TOP};

    return ASK(&program, FUSE_RENAME, TOP, &in, "f", name);
}

static uint64_t shown_size(void)
{
    struct fuse_attr attr;

    T_OK(k_getattr(&program, f, &attr));
    return attr.size;
}

static bool is_reported(void)
{
    return marks_due_ns(relay_unsynced_marks(unsynced), f) != 0;
}

/* Four bytes are stored, and four more are buffered. */
static void write_twice(void)
{
    T_OK(write_at(fh, 0, 0));
    T_OK(sync_handle(fh));
    T_OK(write_at(fh, 4, 0));
}

static void fail_late_flush(void)
{
    fake_full(observer.cluster, true);
    T_ERRNO(ENOSPC, inode_flush(servers[1].m.v, f, FLUSH_TIMER));
    fake_full(observer.cluster, false);
}

static void end_session(void)
{
    static unsigned count;
    g_autofree char *name = g_strdup_printf("after session %u", ++count);

    expire(NULL);
    (void)make_dir(servers[1].m.v, FS_ROOT, name); /* so that the node notices */
}

static void expect_mark(uint64_t reader)
{
    const struct fuse_lseek_in seek = {.fh = reader, .offset = 4, .whence = SEEK_DATA};
    const struct fuse_link_in link = {.oldnodeid = f};

    T_ERRNO(EIO, read_start(reader, 5));
    T_OK(read_start(reader, 4));
    T_ERRNO(EIO, ASK(&program, FUSE_LSEEK, f, &seek, NULL));
    assert_int_equal(shown_size(), 8);
    T_ERRNO(EIO, rename_to("g"));
    T_ERRNO(EIO, ASK(&program, FUSE_LINK, TOP, &link, "g"));
}

static void stay_idle(void)
{
    struct client_cancel cancel = {.fd = -1};

    relay_unsynced_poll(unsynced, &cancel);
    relay_unsynced_poll(unsynced, &cancel);
}

/* The mount knows that the first four bytes of the new contents are stored. */
static void begin_rewrite(void)
{
    T_OK(k_write(&program, f, fh, "the old contents"));
    T_OK(k_release(&program, f, fh));
    T_OK(k_open(&program, f, O_RDWR | O_TRUNC, &fh));
    T_OK(write_at(fh, 0, 0));
    T_OK(inode_flush(servers[1].m.v, f, FLUSH_TIMER));
    T_OK(read_start(fh, 4));
}

/* --- causes --- */

TEST_WITH(a_failover_marks_a_file_also_across_restarts, set_up, tear_down)
{
    write_twice();
    restart_process();
    servers[1].state = HIDDEN;
    const uint64_t reader = reopen(O_RDONLY);
    restart_process();
    expect_mark(reader);
}

TEST_WITH(the_first_read_after_a_failed_flush_finds_the_mark, set_up, tear_down)
{
    write_twice();
    fail_late_flush();
    expect_mark(fh);
}

TEST_WITH(so_it_does_with_a_node_that_sends_no_states, set_up, tear_down)
{
    sends_no_states = true;
    write_twice();
    fail_late_flush();
    expect_mark(fh);
}

TEST_WITH(the_end_of_the_nodes_session_marks_a_file, set_up, tear_down)
{
    write_twice();
    end_session();
    expect_mark(fh);
}

TEST_WITH(a_refused_page_marks_a_file, set_up, tear_down)
{
    const struct fuse_write_in page = {
        .fh = fh, .offset = 4, .size = 4, .write_flags = FUSE_WRITE_CACHE};

    write_twice();
    T_OK(sync_handle(fh));
    servers[1].state = HIDDEN;
    T_OK(ASK(&program, FUSE_WRITE, f, &page, NULL, NULL, bytes_str("page")));
    expect_mark(reopen(O_RDONLY));
}

TEST_WITH(a_failover_between_lookup_and_rename_fails_the_rename, set_up, tear_down)
{
    write_twice();
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_ERRNO(ENOENT, (int)k_lookup(&program, TOP, "g"));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, rename_to("g"));
}

TEST_WITH(close_reports_a_page_that_never_reached_the_node_until_an_fsync_has, set_up, tear_down)
{
    const struct fuse_write_in page = {.fh = fh, .size = 4, .write_flags = FUSE_WRITE_CACHE};

    write_twice();
    delays = true;
    T_OK(ASK(&program, FUSE_WRITE, f, &page, NULL, NULL, bytes_str("page")));
    T_ERRNO(EIO, k_flush(&program, f, fh, 1));
    restart_process();
    T_ERRNO(EIO, k_flush(&program, f, fh, 1));
    T_ERRNO(EIO, sync_handle(fh));
    T_OK(k_flush(&program, f, fh, 1));
}

TEST_WITH(a_rollback_by_a_node_that_then_dies_marks_the_whole_file, set_up, tear_down)
{
    begin_rewrite();
    T_OK(write_at(fh, 4, 0));
    fail_late_flush();
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, read_start(reopen(O_RDONLY), 4));
}

TEST_WITH(so_does_a_rollback_by_a_node_that_sends_no_states, set_up, tear_down)
{
    sends_no_states = true;
    begin_rewrite();
    T_OK(write_at(fh, 4, 0));
    fail_late_flush();
    T_ERRNO(EIO, read_start(fh, 4));
}

TEST_WITH(so_does_its_rollback_within_a_write, set_up, tear_down)
{
    const fs_ino dir = limited_dir(observer.m.v, observer.home, "d", BYTES, "64K");
    g_autofree char *too_large = large_text('n');

    sends_no_states = true;
    T_COUNT(k_lookup(&program, TOP, "d"));
    f = (uint64_t)T_COUNT(k_create(&program, dir, "f", 0644, &fh));
    begin_rewrite();
    T_ERRNO(EDQUOT, k_write(&program, f, fh, too_large));
    T_ERRNO(EIO, read_start(fh, 4));
}

/* --- sound data --- */

static void expect_no_mark_after_idle_failover(void)
{
    write_twice();
    T_OK(inode_flush(servers[1].m.v, f, FLUSH_TIMER));
    stay_idle();
    const uint64_t before = messages;
    stay_idle();
    assert_int_equal(messages, before);
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, write_at(fh, 8, 0));
    T_OK(read_start(reopen(O_RDONLY), 100));
    T_OK(rename_to("g"));
}

TEST_WITH(a_failover_does_not_mark_the_file_of_an_idle_writer, set_up, tear_down)
{
    expect_no_mark_after_idle_failover();
}

TEST_WITH(nor_does_it_with_a_node_that_sends_no_states, set_up, tear_down)
{
    sends_no_states = true;
    expect_no_mark_after_idle_failover();
}

TEST_WITH(writes_that_the_node_has_stored_by_itself_stay_readable, set_up, tear_down)
{
    T_OK(write_at(fh, 0, 0));
    T_OK(inode_flush(servers[1].m.v, f, FLUSH_TIMER));
    T_OK(write_at(fh, 4, 0));
    servers[1].state = HIDDEN;
    expect_mark(reopen(O_RDONLY));
}

TEST_WITH(without_a_fault_each_request_is_one_message, set_up, tear_down)
{
    write_twice();
    const uint64_t extra = messages - program.unique;
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(read_start(reopen(O_RDONLY), 100));
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
    T_ERRNO(ENOENT, (int)k_lookup(&program, TOP, "g"));
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(ASK_OF(&program, FUSE_UNLINK, TOP, "f"));
    assert_int_equal(messages - program.unique, extra);
}

TEST_WITH(another_guest_neither_has_the_mark_nor_ends_it, set_up, tear_down)
{
    struct kernel neighbor = kernel_of(&observer, "/home", 12);
    struct fuse_fsync_in in = {0};

    neighbor.guests = servers[1].guests;
    write_twice();
    fail_late_flush();
    T_COUNT(k_lookup(&neighbor, TOP, "f"));
    T_OK(k_open(&neighbor, f, O_RDONLY, &in.fh));
    assert_string_equal(k_read(&neighbor, f, in.fh), "text");
    T_ERRNO(ENOSPC, ASK(&neighbor, FUSE_FSYNC, f, &in, NULL));
    kernel_end(&neighbor);
    expect_mark(fh);
}

/* --- the end of a mark --- */

TEST_WITH(an_updater_that_died_with_its_node_holds_the_mark_until_its_release, set_up, tear_down)
{
    write_twice();
    servers[1].state = STOPPED;
    T_ERRNO(EIO, sync_handle(reopen(O_RDONLY)));
    restart_process();
    const uint64_t reader = reopen(O_RDONLY); /* waits until the mark is due */
    T_ERRNO(EIO, read_start(reader, 100));
    T_OK(k_release(&program, f, fh));
    assert_string_equal(k_read(&program, f, reader), "text");
}

TEST_WITH(each_fsync_of_an_updater_fails_and_then_it_can_only_extend_the_file, set_up, tear_down)
{
    write_twice();
    fail_late_flush();
    T_ERRNO(ENOSPC, sync_handle(fh));
    T_ERRNO(EIO, sync_handle(fh));
    T_ERRNO(EIO, write_at(fh, 0, 0));
    T_OK(write_at(fh, 8, 0));
}

TEST_WITH(a_failed_append_is_a_report_and_the_log_goes_on, set_up, tear_down)
{
    const uint64_t log = reopen(O_WRONLY | O_APPEND);

    write_twice();
    fail_late_flush();
    T_ERRNO(ENOSPC, write_at(log, 8, O_APPEND));
    T_OK(write_at(log, 8, O_APPEND));
    T_OK(k_flush(&program, f, log, 1));
    assert_true(is_reported());
}

TEST_WITH(an_fsync_that_a_crash_has_failed_is_a_report, set_up, tear_down)
{
    write_twice();
    servers[1].state = HIDDEN;
    restart_process();
    relay_unsynced_inherit(
        unsynced, &(struct unfinished_request){.unique = 999, .fails_fsync = true, .handle = fh});
    T_COUNT(k_lookup(&program, TOP, "f"));
    assert_true(is_reported());
}

TEST_WITH(a_file_that_is_emptied_has_no_mark, set_up, tear_down)
{
    write_twice();
    fail_late_flush();
    assert_string_equal(k_read(&program, f, reopen(O_RDWR | O_TRUNC)), "");
}

TEST_WITH(the_mark_of_old_contents_ends_when_the_node_discards_them, set_up, tear_down)
{
    write_twice();
    end_session();
    const uint64_t log = reopen(O_WRONLY | O_TRUNC);
    for (uint64_t at = 0; at < 12; at += 4)
        T_OK(write_at(log, at, 0));
    T_OK(inode_flush(servers[1].m.v, f, FLUSH_BARRIER));
    T_OK(write_at(log, 12, 0));
    end_session();
    T_ERRNO(EIO, read_start(fh, 13));
    T_OK(read_start(fh, 12));
}

TEST_WITH(a_deleted_file_keeps_its_mark_until_its_last_close, set_up, tear_down)
{
    write_twice();
    fail_late_flush();
    T_OK(ASK_OF(&program, FUSE_UNLINK, TOP, "f"));
    T_ERRNO(EIO, read_start(fh, 100));
    T_OK(k_release(&program, f, fh));
    assert_false(marks_has(relay_unsynced_marks(unsynced), f));
}

TEST_WITH(old_contents_that_a_quota_brings_back_are_readable, set_up, tear_down)
{
    const fs_ino dir = limited_dir(observer.m.v, observer.home, "d", BYTES, "64K");
    g_autofree char *too_large = large_text('n');

    T_COUNT(k_lookup(&program, TOP, "d"));
    f = (uint64_t)T_COUNT(k_create(&program, dir, "f", 0644, &fh));
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_release(&program, f, fh));
    T_OK(k_open(&program, f, O_WRONLY | O_TRUNC, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    T_ERRNO(EDQUOT, k_write(&program, f, fh, too_large));
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    assert_string_equal(k_read(&program, f, fh), "old");
}

/* --- locks --- */

TEST_WITH(a_file_cannot_be_opened_until_the_holder_of_its_lost_lock_closes_it, set_up, tear_down)
{
    uint64_t second;

    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    restart_process();
    servers[1].state = HIDDEN;
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_ERRNO(EIO, k_open(&program, f, O_RDWR, &second));
    T_OK(k_release(&program, f, fh));
    T_OK(k_open(&program, f, O_RDWR, &second));
}

TEST_WITH(a_lock_stays_lost_when_the_mount_returns_to_its_node, set_up, tear_down)
{
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, read_start(fh, 1));
    servers[1].state = UP;
    servers[2].state = servers[3].state = HIDDEN;
    T_ERRNO(EIO, read_start(fh, 1));
    T_ERRNO(EIO, write_at(fh, 0, 0));
    T_ERRNO(EIO, k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
}

static void lose_lock_with_session(void)
{
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    end_session();
}

TEST_WITH(a_lock_that_ends_with_the_nodes_session_blocks_only_its_guest_until_the_holder_closes,
          set_up, tear_down)
{
    struct kernel neighbor = kernel_of(&observer, "/home", 12);
    uint64_t theirs, second;

    neighbor.guests = servers[1].guests;
    T_COUNT(k_lookup(&neighbor, TOP, "f"));
    T_OK(k_open(&neighbor, f, O_RDWR, &theirs));
    lose_lock_with_session();
    T_OK(k_write(&neighbor, f, theirs, "theirs"));
    T_ERRNO(EIO, write_at(fh, 0, 0));
    T_ERRNO(EIO, k_open(&program, f, O_RDWR, &second));
    T_OK(k_release(&program, f, fh));
    second = reopen(O_RDWR);
    T_OK(k_lock(&program, FUSE_SETLK, f, second, 1, F_WRLCK));
    assert_string_equal(k_read(&program, f, second), "theirs");
    kernel_end(&neighbor);
}

TEST_WITH(the_node_stops_the_holder_also_if_its_mount_gets_no_states, set_up, tear_down)
{
    sends_no_states = true;
    lose_lock_with_session();
    T_ERRNO(EIO, k_lock(&program, FUSE_SETLK, f, fh, 1, F_UNLCK));
    T_ERRNO(EIO, read_start(fh, 1));
    T_ERRNO(EIO, write_at(fh, 0, 0));
}

TEST_WITH(a_lock_that_was_released_in_time_is_not_lost, set_up, tear_down)
{
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_UNLCK));
    servers[1].state = HIDDEN;
    T_OK(read_start(reopen(O_RDWR), 1));
}

static void lock_tmpfile(void)
{
    const struct fuse_create_in in = {.flags = O_RDWR, .mode = S_IFREG | 0600};

    T_OK(ASK(&program, FUSE_TMPFILE, TOP, &in, "/"));
    f = get_le64(answer_of(&program).p);
    fh = get_le64(answer_of(&program).p + sizeof(struct fuse_entry_out));
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
}

TEST_WITH(the_lost_lock_of_a_file_that_never_had_a_name_fences_nobody, set_up, tear_down)
{
    lock_tmpfile();
    servers[1].state = HIDDEN;
    T_OK(rename_to("g"));
    T_ERRNO(EIO, read_start(fh, 1));
}

TEST_WITH(it_does_once_the_file_has_had_a_name, set_up, tear_down)
{
    lock_tmpfile();
    const struct fuse_link_in link = {.oldnodeid = f};
    T_OK(ASK(&program, FUSE_LINK, TOP, &link, "shared"));
    T_OK(ASK_OF(&program, FUSE_UNLINK, TOP, "shared"));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, rename_to("g"));
}

T_MAIN()
