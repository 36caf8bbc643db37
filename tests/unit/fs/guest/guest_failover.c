/* SPDX-License-Identifier: Apache-2.0 */
/* A mount leaves a node that may still store its changes. */
#include "tests/unit/fs/guest/failover_t.h"

/* -EINTR: it has to wait. */
static int change_mode(void)
{
    T_COUNT(k_lookup(&program, TOP, "f"));
    return k_chmod(&program, f, 0600);
}

static void abandon_unlink(void)
{
    (void)k_lookup(&program, TOP, "g"); /* as the kernel does */
    delays = true;
    T_ERRNO(EIO, ASK_OF(&program, FUSE_UNLINK, TOP, "g"));
}

static void expect_new_file_to_stay(void)
{
    const int64_t g = T_COUNT(k_create(&program, TOP, "g", 0644, &fh));
    resume();
    assert_int_equal(k_lookup(&observer.lab, TOP, "g"), g);
}

static void expect_new_data_to_stay(void)
{
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, O_RDWR, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    resume();
    T_COUNT(k_lookup(&observer.lab, TOP, "f"));
    T_OK(k_open(&observer.lab, f, O_RDONLY, &fh));
    assert_string_equal(k_read(&observer.lab, f, fh), "new");
}

static void stop_with_buffered_data(void)
{
    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = STOPPED;
}

/* --- nothing is overwritten --- */

TEST_WITH(a_node_that_lives_flushes_before_the_next_one_writes, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = HIDDEN;
    expect_new_data_to_stay();
}

TEST_WITH(it_also_flushes_a_buffer_that_another_guest_has_added_to, set_up, tear_down)
{
    struct volume_file *file = open_file(servers[1].m.v, f, O_RDWR);
    struct session_pin pin = {.session = client_session(servers[1].m.client)};

    T_OK(k_write(&program, f, fh, "old"));
    (void)volume_thread_pin(&pin);
    put(file, "O", 0);
    (void)volume_thread_pin(NULL);
    servers[1].state = HIDDEN;
    expect_new_data_to_stay();
    volume_file_close(file);
}

TEST_WITH(a_node_that_lives_refuses_a_late_change, set_up, tear_down)
{
    abandon_unlink();
    servers[1].state = HIDDEN;
    expect_new_file_to_stay();
}

TEST_WITH(a_node_that_has_forgotten_the_mount_refuses_a_late_change, set_up, tear_down)
{
    abandon_unlink();
    servers[1].state = HIDDEN;
    guests_tick(servers[1].guests, UINT64_MAX);
    expect_new_file_to_stay();
}

TEST_WITH(a_late_change_does_not_run_under_the_next_session, set_up, tear_down)
{
    abandon_unlink();
    servers[1].state = STOPPED;
    expire(NULL);
    expect_new_file_to_stay();
}

TEST_WITH(a_running_write_is_not_buffered_under_the_next_session, set_up, tear_down)
{
    struct volume *v = servers[1].m.v;
    struct session_pin pin = {.session = client_session(servers[1].m.client)};
    struct volume_file *file;

    T_OK(volume_file_open(v, f, O_RDWR, &root, &file));
    expire(NULL);
    (void)make_dir(v, FS_ROOT, "under the next session");
    (void)volume_thread_pin(&pin);
    const int64_t written = volume_write(file, "old", 3, 0, &root);
    (void)volume_thread_pin(NULL);
    volume_file_close(file);
    assert_int_equal(written, -EIO);
}

/* --- who waits --- */

TEST_WITH(changes_wait_for_the_session_of_a_stopped_node, set_up, tear_down)
{
    stop_with_buffered_data();
    T_ERRNO(EINTR, change_mode());
    expire(NULL);
    expect_new_data_to_stay();
}

TEST_WITH(changes_wait_for_a_transaction_that_the_old_node_has_given_up, set_up, tear_down)
{
    fake_fail_write(servers[1].m.client, 1, -ERR_CANCELED);
    T_ERRNO(EINTR, k_chmod(&program, f, 0666));
    servers[1].state = HIDDEN;
    T_ERRNO(EINTR, change_mode());
    fake_finish_write(servers[1].m.client);
    T_OK(change_mode());
}

TEST_WITH(the_old_node_answers_while_a_flush_is_stuck, set_up, tear_down)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(servers[1].m.v, f);

    T_OK(k_write(&program, f, fh, "old"));
    T_OK(vnode_claim(vn));
    servers[1].state = HIDDEN;
    T_ERRNO(EINTR, change_mode());
    vnode_release(vn);
    expect_new_data_to_stay();
}

TEST_WITH(the_wait_survives_a_second_failover, set_up, tear_down)
{
    stop_with_buffered_data();
    T_ERRNO(EINTR, change_mode());
    servers[2].state = STOPPED;
    T_ERRNO(EINTR, change_mode());
    expire(NULL);
    T_OK(change_mode());
}

TEST_WITH(the_wait_survives_a_restart, set_up, tear_down)
{
    stop_with_buffered_data();
    restart_process();
    T_ERRNO(EINTR, change_mode());
    restart_process();
    T_ERRNO(EINTR, change_mode());
    servers[1].state = UP;
    expect_new_data_to_stay();
}

TEST_WITH(a_reader_does_not_wait, set_up, tear_down)
{
    uint64_t created;

    T_COUNT(k_create(&program, TOP, "sound", 0644, &created));
    stop_with_buffered_data();
    f = (uint64_t)T_COUNT(k_lookup(&program, TOP, "sound"));
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    (void)k_read(&program, f, fh);
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
}

TEST_WITH(a_mount_that_has_flushed_does_not_wait, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = STOPPED;
    T_OK(change_mode());
}

TEST_WITH(an_earlier_reconnect_causes_no_wait, set_up, tear_down)
{
    abandon_unlink();
    relay_binding_resolve(nodes, 1, NULL);
    servers[1].state = STOPPED;
    expect_new_file_to_stay();
}

/* --- a full disk: new contents fit only once they are complete --- */

static void begin_rewrite(struct kernel *k)
{
    g_autofree char *before = large_text('o'), *after = large_text('n');

    f = (uint64_t)T_COUNT(k_create(k, TOP, "large", 0644, &fh));
    T_OK(k_write(k, f, fh, before));
    T_OK(k_flush(k, f, fh, 1));
    T_OK(k_open(k, f, O_WRONLY | O_TRUNC, &fh));
    T_OK(k_write(k, f, fh, after));
    servers[1].m.v->core->space_wait_ns = 0;
    fake_full(observer.cluster, true);
}

static void expect_rewrite_to_succeed(struct kernel *k)
{
    T_OK(k_flush(k, f, fh, 1));
    assert_true(holds(observer.m.v, f, KIB(200), 'n'));
}

TEST_WITH(a_failover_does_not_fail_the_rewrite_of_another_guest, set_up, tear_down)
{
    struct kernel neighbor = kernel_of(&observer, "/home", 12);

    neighbor.guests = servers[1].guests;
    begin_rewrite(&neighbor);
    abandon_unlink();
    servers[1].state = HIDDEN;
    T_ERRNO(ENOENT, ASK_OF(&program, FUSE_UNLINK, TOP, "g"));
    expect_rewrite_to_succeed(&neighbor);
    kernel_end(&neighbor);
}

TEST_WITH(a_reconnect_does_not_fail_a_rewrite, set_up, tear_down)
{
    begin_rewrite(&program);
    abandon_unlink();
    relay_binding_resolve(nodes, 1, NULL);
    expect_rewrite_to_succeed(&program);
}

/* --- a mount that stays --- */

TEST_WITH(a_change_succeeds_when_the_node_needs_a_new_session, set_up, tear_down)
{
    fake_before_write_by(servers[1].m.client, pthread_self(), expire, NULL);
    T_COUNT(k_mkdir(&program, TOP, "d", 0755));
}

/* --- an error is final --- */

static void expect_save_elsewhere_to_stay(void)
{
    T_COUNT(k_lookup(&observer.lab, TOP, "f"));
    T_OK(k_open(&observer.lab, f, O_RDWR, &fh));
    T_OK(k_write(&observer.lab, f, fh, "new"));
    T_OK(k_flush(&observer.lab, f, fh, 1));
    resume();
    assert_string_equal(k_read(&observer.lab, f, fh), "new");
}

TEST_WITH(the_data_of_a_failed_close_does_not_land_later, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, k_flush(&program, f, fh, 1));
    expect_save_elsewhere_to_stay();
}

TEST_WITH(the_data_of_a_failed_fsync_does_not_land_later, set_up, tear_down)
{
    const struct fuse_fsync_in in = {.fh = fh};

    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &in, NULL));
    expect_save_elsewhere_to_stay();
}

TEST_WITH(a_failed_write_does_not_land_later_after_a_reconnect, set_up, tear_down)
{
    delays = true;
    T_ERRNO(EIO, k_write(&program, f, fh, "old"));
    expect_save_elsewhere_to_stay();
}

TEST_WITH(a_failed_write_that_the_node_has_buffered_does_not_land_later, set_up, tear_down)
{
    delays = true;
    before_request = deliver_delayed;
    T_ERRNO(EIO, k_write(&program, f, fh, "old"));
    expect_save_elsewhere_to_stay();
}

TEST_WITH(a_signal_ends_the_wait_but_not_the_error, set_up, tear_down)
{
    stop_with_buffered_data();
    T_ERRNO(EIO, k_flush(&program, f, fh, 1));
    T_ERRNO(EINTR, change_mode());
}

TEST_WITH(the_failed_close_of_a_reader_does_not_wait, set_up, tear_down)
{
    uint64_t reader;

    T_OK(k_open(&program, f, O_RDONLY, &reader));
    T_OK(k_lock(&program, FUSE_SETLK, f, reader, 1, F_RDLCK));
    stop_with_buffered_data();
    T_ERRNO(EIO, k_flush(&program, f, reader, 1));
    assert_false(nodes->binding.waiting);
}

TEST_WITH(an_error_of_the_present_node_costs_no_message, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    const uint64_t before = messages;
    T_ERRNO(EIO, k_write(&program, f, fh + 1000, "new"));
    assert_int_equal(messages, before + 1);
}

static struct client_cancel no_signal = {.fd = -1};

static void ignore_signal(void)
{
    no_signal.fired = false;
    before_reply = ignore_signal;
}

TEST_WITH(an_error_does_not_wait_forever_for_the_rewrite_of_another_program, set_up, tear_down)
{
    begin_rewrite(&program);
    fake_full(observer.cluster, false);
    abandon_unlink();
    assert_true(nodes->binding.doubt);
    ignore_signal();
    const int r = relay_nodes_settle(nodes, true, &no_signal);
    before_reply = NULL;
    T_OK(r);
    assert_false(nodes->binding.record->outstanding);
    expect_rewrite_to_succeed(&program);
}

/* --- a return to a node that still has the mount --- */

TEST_WITH(a_lost_lock_that_was_closed_elsewhere_does_not_block_its_file, set_up, tear_down)
{
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    servers[1].state = STOPPED;
    expire(NULL);
    T_OK(k_release(&program, f, fh));
    (void)make_dir(servers[1].m.v, FS_ROOT, "under the next session");
    servers[1].state = UP;
    servers[2].state = STOPPED;
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, O_RDWR, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    assert_int_equal(relay_nodes_current(nodes), 1);
}

/* --- a rename whose answer is lost --- */

/* Node 1 has the request in its socket. `meanwhile` runs before the next message arrives. */
static int rename_unanswered(void (*meanwhile)(void))
{
    const struct fuse_rename_in in = {.newdir = TOP};

    T_COUNT(k_create(&observer.lab, TOP, "g", 0644, &(uint64_t){0}));
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_COUNT(k_lookup(&program, TOP, "g"));
    delays = true;
    before_request = meanwhile;
    return ASK(&program, FUSE_RENAME, TOP, &in, "f", "g");
}

static void hide(void)
{
    servers[1].state = HIDDEN;
}

static void execute_and_stop(void)
{
    resume();
    servers[1].state = STOPPED;
}

TEST_WITH(a_rename_that_the_lost_node_has_executed_succeeds, set_up, tear_down)
{
    T_OK(rename_unanswered(execute_and_stop));
    assert_int_equal(k_lookup(&observer.lab, TOP, "g"), f);
}

TEST_WITH(a_rename_that_has_failed_does_not_take_effect_later, set_up, tear_down)
{
    T_ERRNO(EIO, rename_unanswered(hide));
    resume();
    assert_int_equal(k_lookup(&observer.lab, TOP, "f"), f);
}

static void rival_renames(void)
{
    T_OK(volume_rename(observer.m.v, observer.home, "f", observer.home, "g", 0, &root));
}

TEST_WITH(a_rename_that_was_lost_fails_although_a_rival_has_made_the_same, set_up, tear_down)
{
    T_ERRNO(EIO, rename_unanswered(rival_renames));
}

static void execute_and_remove(void)
{
    deliver_delayed();
    T_OK(volume_unlink(observer.m.v, observer.home, "g", &root));
}

TEST_WITH(a_rename_that_was_executed_succeeds_although_its_names_have_changed, set_up, tear_down)
{
    T_OK(rename_unanswered(execute_and_remove));
}

T_MAIN()
