/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's reader goes on after a failover, unless its file has lost something. */
#include "tests/unit/fs/guest/failover_t.h"

static uint64_t reader;

static int read_through(uint64_t handle)
{
    const struct fuse_read_in in = {.fh = handle, .size = 4};

    return ASK(&program, FUSE_READ, f, &in, NULL);
}

static int lock(uint64_t handle, int type)
{
    return k_lock(&program, FUSE_SETLK, f, handle, 1, type);
}

static void fail_over_to(unsigned node)
{
    for (unsigned i = 1; i <= NODES; i++)
        servers[i].state = i == node ? UP : HIDDEN;
}

static int set_up_reader(void **state)
{
    (void)set_up(state);
    T_OK(k_write(&program, f, fh, "text"));
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_open(&program, f, O_RDONLY, &reader));
    return 0;
}

TEST_WITH(a_reader_goes_on_after_each_failover_but_a_writer_does_not, set_up_reader, tear_down)
{
    for (unsigned node = 2; node <= NODES; node++) {
        restart_process();
        fail_over_to(node);
        assert_string_equal(k_read(&program, f, reader), "text");
        T_ERRNO(EIO, read_through(fh));
    }
}

TEST_WITH(it_goes_on_after_its_node_has_dropped_the_silent_mount, set_up_reader, tear_down)
{
    resume();
    T_OK(read_through(reader));
}

TEST_WITH(its_first_call_may_be_a_close_or_a_lock, set_up_reader, tear_down)
{
    fail_over_to(2);
    T_OK(k_flush(&program, f, reader, 1));
    fail_over_to(3);
    T_OK(lock(reader, F_RDLCK));
    T_OK(read_through(reader));
    T_OK(lock(reader, F_UNLCK));
}

TEST_WITH(its_close_needs_the_node_only_to_release_a_lock, set_up_reader, tear_down)
{
    const uint64_t before = messages;

    T_OK(k_flush(&program, f, reader, 1));
    assert_int_equal(messages, before);
    T_OK(lock(fh, F_WRLCK));
    T_OK(k_flush(&program, f, reader, 1));
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 2, F_WRLCK));
}

static unsigned replies_left;

static void count_down_to_failover(void)
{
    if (--replies_left)
        before_reply = count_down_to_failover;
    else
        fail_over_to(3);
}

TEST_WITH(it_goes_on_if_the_next_node_fails_right_after_the_reopen, set_up_reader, tear_down)
{
    fail_over_to(2);
    T_COUNT(k_lookup(&program, TOP, "f"));
    replies_left = 2;
    before_reply = count_down_to_failover;
    T_OK(read_through(reader));
    assert_int_equal(replies_left, 0);
}

static void release_all(void)
{
    struct kernel other_thread = program;

    other_thread.out = (struct enc){0};
    T_OK(k_release(&other_thread, f, fh));
    T_OK(k_release(&other_thread, f, reader));
    kernel_end(&other_thread);
}

static void release_before_next_request(void)
{
    before_request = release_all;
}

TEST_WITH(a_handle_that_is_released_during_its_reopen_does_not_stay_open_on_the_node, set_up_reader,
          tear_down)
{
    fail_over_to(2);
    T_COUNT(k_lookup(&program, TOP, "f"));
    before_reply = release_before_next_request;
    T_ERRNO(EIO, read_through(reader));
    T_ERRNO(EIO, read_through(reader));
}

TEST_WITH(a_file_that_has_left_the_subtree_is_searched_for_once, set_up_reader, tear_down)
{
    T_OK(volume_rename(observer.m.v, observer.home, "f", FS_ROOT, "f", 0, &root));
    fail_over_to(2);
    T_ERRNO(EIO, read_through(reader));
    const uint64_t before = messages;
    T_ERRNO(EIO, read_through(reader));
    assert_int_equal(messages, before + 1);
}

TEST_WITH(a_reader_does_not_get_the_file_that_has_replaced_its_own, set_up_reader, tear_down)
{
    T_OK(volume_unlink(observer.m.v, observer.home, "f", &root));
    (void)make_file(observer.m.v, observer.home, "f");
    fail_over_to(2);
    T_ERRNO(EIO, read_through(reader));
}

/* Neither the close of the handle that had the loss, nor a restart, nor a second failover revives the reader. */
static void expect_dead_reader(void)
{
    fail_over_to(2);
    T_ERRNO(EIO, read_through(reader));
    T_ERRNO(EIO, k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
    T_ERRNO(EIO, read_through(reader));
    restart_process();
    fail_over_to(3);
    T_ERRNO(EIO, read_through(reader));
}

TEST_WITH(a_reader_stays_dead_if_its_file_has_lost_a_lock, set_up_reader, tear_down)
{
    T_OK(lock(fh, F_RDLCK));
    expect_dead_reader();
}

TEST_WITH(a_reader_stays_dead_if_its_file_has_lost_a_write, set_up_reader, tear_down)
{
    const struct fuse_write_in in = {.fh = fh, .offset = 4, .size = 4};

    T_OK(ASK(&program, FUSE_WRITE, f, &in, NULL, NULL, bytes_str("more")));
    expect_dead_reader();
}

TEST_WITH(a_reader_stays_dead_if_its_file_has_lost_a_rewrite, set_up_reader, tear_down)
{
    T_OK(k_open(&program, f, O_WRONLY | O_TRUNC, &fh));
    expect_dead_reader();
}

/* The first node still has the handle, but knows nothing of its lock. */
static void lock_elsewhere_and_return(void)
{
    fail_over_to(2);
    T_OK(lock(reader, F_RDLCK));
    restart_process();
    fail_over_to(1);
}

TEST_WITH(a_reopened_reader_loses_its_lock_when_the_mount_returns_to_the_first_node, set_up_reader,
          tear_down)
{
    lock_elsewhere_and_return();
    T_ERRNO(EIO, read_through(reader));
}

TEST_WITH(another_lock_does_not_hide_that_loss, set_up_reader, tear_down)
{
    lock_elsewhere_and_return();
    T_ERRNO(EIO, lock(reader, F_RDLCK));
}

/* Node 1 gets the request, but does not answer. */
static int wait_for_lock(uint64_t handle, int type)
{
    delays = true;
    return k_lock(&program, FUSE_SETLKW, f, handle, 1, type);
}

static int fail_over_at_wait(uint32_t node, uint32_t opcode)
{
    if (node == 1 && opcode == FUSE_SETLKW)
        fail_over_to(2);
    return 0;
}

TEST_WITH(the_wait_of_a_reader_for_a_lock_goes_on_at_the_next_node, set_up_reader, tear_down)
{
    intercept = fail_over_at_wait;
    T_OK(wait_for_lock(reader, F_RDLCK));
    assert_int_equal(relay_nodes_current(nodes), 2);
    T_OK(read_through(reader));
}

TEST_WITH(the_wait_of_a_writer_does_not, set_up_reader, tear_down)
{
    intercept = fail_over_at_wait;
    T_ERRNO(EIO, wait_for_lock(fh, F_WRLCK));
}

TEST_WITH(a_wait_goes_on_if_only_the_connection_breaks, set_up_reader, tear_down)
{
    T_OK(wait_for_lock(fh, F_WRLCK));
    T_OK(lock(fh, F_UNLCK));
    deliver_delayed();
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 2, F_WRLCK));
}

TEST_WITH(a_wait_that_may_have_changed_a_lock_is_not_repeated, set_up_reader, tear_down)
{
    T_OK(lock(fh, F_WRLCK));
    T_ERRNO(EIO, wait_for_lock(fh, F_RDLCK));
}

T_MAIN()
