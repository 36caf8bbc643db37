/* SPDX-License-Identifier: Apache-2.0 */
/* A mount leaves a node that may still store its changes. Both are the real code; the test is the network. */
#include <sys/mman.h>
#include <unistd.h>
#include "fs/core/core.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/unsynced.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP   FUSE_ROOT_ID
#define NODES 3

static struct node observer; /* serves no mount */
static struct {
    struct mount m;
    struct guests *guests;
    enum { UP, HIDDEN /* from the guest */, STOPPED } state;
} servers[NODES + 1];
static struct relay_nodes *nodes;
static struct relay_unsynced *unsynced;
static struct saved *records;
static int saved_fd;
static struct kernel program; /* has "f" open, at node 1 */
static uint64_t f, fh;

/* --- the network --- */

static bool delays;        /* the next message fails, and stays in the socket of node 1 */
static struct enc delayed; /* that message */
static bool ignores_flush_flags;

unsigned client_nodes(struct client *c UNUSED, uint32_t *ret_ids, unsigned max UNUSED)
{
    for (unsigned i = 0; i < NODES; i++)
        ret_ids[i] = i + 1;
    return NODES;
}

const char *client_name(const struct client *c UNUSED)
{
    return "raftfs laptop:/mnt";
}

/* As raftfsd does. */
static void forward(struct bytes request, struct enc *answer)
{
    struct guest_settle_in in;

    memcpy(&in, request.p + sizeof(struct fuse_in_header), sizeof(in));
    if (servers[in.node].state == STOPPED)
        return;
    enc_reset(answer);
    guests_serve(servers[in.node].guests, 0, 0, &program.rights, request, answer);
}

/* A program that has to wait is interrupted. */
static struct buf *deliver(uint32_t node, struct bytes message, struct client_cancel *cancel)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct msg_files m;

    T_OK(dec_files(message, &a, &m));
    if (ignores_flush_flags &&
        get_le32(m.request.p + offsetof(struct fuse_in_header, opcode)) == FUSE_FLUSH)
        put_le32((uint8_t *)m.request.p + sizeof(struct fuse_in_header) +
                     offsetof(struct fuse_flush_in, unused),
                 0);
    guests_serve(servers[node].guests, program.key, m.mount, &program.rights, m.request, &answer);
    if (relay_error_of(enc_view(&answer)) == EREMOTE)
        forward(m.request, &answer);
    const int error = relay_error_of(enc_view(&answer));
    if (cancel && (error == EREMOTE || error == EAGAIN))
        cancel->fired = true;
    enc_files_reply(&e, &(struct msg_files_reply){.answer = enc_view(&answer)});
    return buf_copy(enc_view(&e));
}

int client_ask_once(struct client *c UNUSED, struct client_once *o, unsigned *ret_type,
                    struct buf **ret, struct errmsg *msg UNUSED)
{
    o->sent = servers[o->node].state == UP;
    if (!o->sent)
        return -ERR_UNREACHABLE;
    if (delays) {
        delays = false;
        enc_raw(&delayed, o->body.p, o->body.n);
        return -ERR_CLOSED;
    }
    *ret_type = MSG_files_reply;
    *ret = deliver(o->node, o->body, o->cancel);
    return 0;
}

/* Node 1 executes and flushes all that it has. */
static void resume(void)
{
    if (delayed.n)
        buf_unref(deliver(1, enc_view(&delayed), NULL));
    guests_tick(servers[1].guests, UINT64_MAX);
}

/* --- the mount --- */

static int relay(struct bytes request, struct enc *ret)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct client_cancel cancel = {.fd = -1};
    struct buf *reply;
    struct bytes answer;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, request.p, request.n);
    struct relay_ask a = {.body = body.p, .len = request.n, .cancel = &cancel};
    int r = relay_unsynced_ask(unsynced, &a, &reply, &answer);
    if (r < 0)
        return -err_errno(r);
    enc_raw(ret, answer.p, answer.n);
    buf_unref(reply);
    return 0;
}

static void start_process(int fd)
{
    saved_fd = fd;
    T_OK(saved_open(fd, &records, NULL));
    nodes = relay_nodes_create(NULL, records);
    unsynced = relay_unsynced_create(nodes, records);
}

static void end_process(void)
{
    nodes->node = 0; /* it tells no node */
    relay_unsynced_destroy(unsynced);
    relay_nodes_destroy(nodes);
    saved_close(records);
    (void)close(saved_fd);
}

static void restart_process(void)
{
    const int copy = memfd_create("saved", MFD_CLOEXEC);
    char page[4096];
    ssize_t n;

    for (off_t at = 0; (n = pread(saved_fd, page, sizeof(page), at)) > 0; at += n)
        assert_int_equal(write(copy, page, (size_t)n), n);
    end_process();
    start_process(copy);
}

static int set_up(void **state UNUSED)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    ignores_flush_flags = false;
    observer = node_begin();
    for (unsigned i = 1; i <= NODES; i++) {
        servers[i].m = mount_on(observer.cluster);
        servers[i].state = UP;
        T_OK(guests_create(servers[i].m.v, &servers[i].guests));
    }
    start_process(memfd_create("saved", MFD_CLOEXEC));
    nodes->last = 1;
    program = kernel_of(&observer, "/home", 11);
    program.relay = relay;
    f = (uint64_t)T_COUNT(k_create(&program, TOP, "f", 0644, &fh));
    return 0;
}

static int tear_down(void **state UNUSED)
{
    end_process();
    enc_finish(&delayed);
    kernel_end(&program);
    for (unsigned i = 1; i <= NODES; i++) {
        guests_destroy(servers[i].guests);
        mount_end(&servers[i].m);
    }
    node_end(&observer);
    return 0;
}

/* -EINTR: it has to wait. */
static int change_mode(void)
{
    T_COUNT(k_lookup(&program, TOP, "f"));
    return k_chmod(&program, f, 0600);
}

static void abandon_unlink(void)
{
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

static void expire(void *arg UNUSED)
{
    fake_expire(servers[1].m.client);
}

/* --- nothing is overwritten --- */

TEST(a_node_that_lives_flushes_before_the_next_one_writes)
{
    T_OK(k_write(&program, f, fh, "old"));
    servers[1].state = HIDDEN;
    expect_new_data_to_stay();
}

TEST(it_also_flushes_a_buffer_that_another_guest_has_added_to)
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

TEST(a_node_that_lives_refuses_a_late_change)
{
    abandon_unlink();
    servers[1].state = HIDDEN;
    expect_new_file_to_stay();
}

TEST(a_node_that_has_forgotten_the_mount_refuses_a_late_change)
{
    abandon_unlink();
    servers[1].state = HIDDEN;
    guests_tick(servers[1].guests, UINT64_MAX);
    expect_new_file_to_stay();
}

TEST(a_late_change_does_not_run_under_the_next_session)
{
    abandon_unlink();
    servers[1].state = STOPPED;
    expire(NULL);
    expect_new_file_to_stay();
}

TEST(a_running_write_is_not_buffered_under_the_next_session)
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

TEST(changes_wait_for_the_session_of_a_stopped_node)
{
    stop_with_buffered_data();
    T_ERRNO(EINTR, change_mode());
    expire(NULL);
    expect_new_data_to_stay();
}

TEST(changes_wait_for_a_transaction_that_the_old_node_has_given_up)
{
    fake_fail_write(servers[1].m.client, 1, -ERR_CANCELED);
    T_ERRNO(EINTR, k_chmod(&program, f, 0666));
    servers[1].state = HIDDEN;
    T_ERRNO(EINTR, change_mode());
    fake_finish_write(servers[1].m.client);
    T_OK(change_mode());
}

TEST(the_old_node_answers_while_a_flush_is_stuck)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(servers[1].m.v, f);

    T_OK(k_write(&program, f, fh, "old"));
    T_OK(vnode_claim(vn));
    servers[1].state = HIDDEN;
    T_ERRNO(EINTR, change_mode());
    vnode_release(vn);
    expect_new_data_to_stay();
}

TEST(the_wait_survives_a_second_failover)
{
    stop_with_buffered_data();
    T_ERRNO(EINTR, change_mode());
    servers[2].state = STOPPED;
    T_ERRNO(EINTR, change_mode());
    expire(NULL);
    T_OK(change_mode());
}

TEST(the_wait_survives_a_restart)
{
    stop_with_buffered_data();
    restart_process();
    T_ERRNO(EINTR, change_mode());
    restart_process();
    T_ERRNO(EINTR, change_mode());
    servers[1].state = UP;
    expect_new_data_to_stay();
}

TEST(a_reader_does_not_wait)
{
    stop_with_buffered_data();
    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    (void)k_read(&program, f, fh);
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
}

TEST(a_mount_that_has_flushed_does_not_wait)
{
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = STOPPED;
    T_OK(change_mode());
}

TEST(an_earlier_reconnect_causes_no_wait)
{
    abandon_unlink();
    relay_binding_resolve(nodes, 1, NULL);
    servers[1].state = STOPPED;
    expect_new_file_to_stay();
}

/* --- a full disk: new contents fit only once they are complete --- */

static char *large_text(char c)
{
    return g_strnfill(KIB(200), c);
}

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

TEST(a_failover_does_not_fail_the_rewrite_of_another_guest)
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

TEST(a_reconnect_does_not_fail_a_rewrite)
{
    begin_rewrite(&program);
    abandon_unlink();
    relay_binding_resolve(nodes, 1, NULL);
    expect_rewrite_to_succeed(&program);
}

/* --- fsync through another descriptor --- */

static int open_and_sync(int flags)
{
    uint64_t second;

    T_COUNT(k_lookup(&program, TOP, "f"));
    T_OK(k_open(&program, f, flags, &second));
    const struct fuse_fsync_in in = {.fh = second};
    return ASK(&program, FUSE_FSYNC, f, &in, NULL);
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

TEST(fsync_reports_the_loss_of_a_file_that_is_still_open)
{
    write_and_lose_node();
    restart_process();
    expect_one_report();
}

TEST(fsync_reports_the_loss_of_a_closed_file)
{
    write_and_lose_node();
    assert_true(k_flush(&program, f, fh, 1) < 0);
    (void)k_release(&program, f, fh);
    restart_process();
    expect_one_report();
}

TEST(fsync_reports_the_loss_of_a_file_whose_close_was_interrupted)
{
    T_OK(k_write(&program, f, fh, "old"));
    fake_full(observer.cluster, true);
    T_OK(k_release(&program, f, fh));
    servers[1].state = HIDDEN;
    expect_one_report();
}

/* As a loop device does. */
TEST(a_write_after_the_last_close_is_no_loss)
{
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_release(&program, f, fh));
    T_OK(open_and_sync(O_RDONLY));
}

TEST(fsync_reports_the_loss_of_a_mapped_page)
{
    const struct {
        struct fuse_write_in in;
        char data[8];
    } page = {{.fh = fh, .size = sizeof(page.data), .write_flags = FUSE_WRITE_CACHE}, "mapped"};

    T_OK(k_write(&program, f, fh, "12345678"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = HIDDEN;
    T_ERRNO(EIO, ASK(&program, FUSE_WRITE, f, &page, NULL));
    expect_one_report();
}

TEST(the_fsync_of_a_lost_descriptor_covers_no_writes_at_the_next_node)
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

static void expect_fsync_to_repeat_eio(void)
{
    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(k_write(&program, f, fh, "old"));
    expire(NULL);
    (void)make_dir(servers[1].m.v, FS_ROOT, "under the next session");
    T_ERRNO(EIO, k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    servers[1].state = HIDDEN;
    expect_one_report();
}

TEST(fsync_repeats_a_loss_that_the_old_node_has_reported_to_a_write)
{
    expect_fsync_to_repeat_eio();
}

TEST(fsync_repeats_a_loss_that_a_node_of_an_earlier_release_has_reported)
{
    ignores_flush_flags = true;
    expect_fsync_to_repeat_eio();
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

TEST(fsync_repeats_a_loss_that_a_write_has_reported_as_enospc)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    close_and_lose_node();
    expect_one_report();
}

TEST(fsync_repeats_a_loss_that_fallocate_has_reported)
{
    const struct fuse_fallocate_in in = {.fh = fh, .length = 10};

    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, ASK(&program, FUSE_FALLOCATE, f, &in, NULL));
    close_and_lose_node();
    expect_one_report();
}

TEST(a_node_that_stays_reports_such_a_loss_once_with_its_own_error)
{
    lose_write_on_a_full_disk();
    T_ERRNO(ENOSPC, k_write(&program, f, fh, "new"));
    T_OK(k_flush(&program, f, fh, 1));
    assert_int_equal(program.out.n, sizeof(struct fuse_out_header)); /* the kernel takes no more */
    T_ERRNO(ENOSPC, open_and_sync(O_RDONLY));
    T_OK(open_and_sync(O_RDONLY));
}

TEST(the_fsync_of_another_guest_does_not_use_up_a_loss)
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

TEST(a_log_that_stays_open_is_synced_again_after_a_loss)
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

TEST(a_file_that_was_closed_in_time_has_lost_nothing)
{
    T_OK(k_write(&program, f, fh, "old"));
    close_and_lose_node();
    T_OK(open_and_sync(O_RDONLY));
}

TEST(a_file_that_is_emptied_has_lost_nothing)
{
    write_and_lose_node();
    T_OK(open_and_sync(O_WRONLY | O_TRUNC));
}

TEST(a_file_that_was_synced_through_another_descriptor_has_lost_nothing)
{
    T_OK(k_write(&program, f, fh, "old"));
    T_OK(k_open(&program, f, O_WRONLY, &fh));
    T_OK(k_write(&program, f, fh, "new"));
    T_OK(open_and_sync(O_RDONLY));
    servers[1].state = HIDDEN;
    T_OK(open_and_sync(O_RDONLY));
}

/* --- a mount that stays --- */

TEST(a_change_succeeds_when_the_node_needs_a_new_session)
{
    fake_before_write_by(servers[1].m.client, pthread_self(), expire, NULL);
    T_COUNT(k_mkdir(&program, TOP, "d", 0755));
}

TEST(a_repeated_fsync_reports_the_same_loss)
{
    const struct fuse_fsync_in in = {.fh = fh};

    T_OK(k_lock(&program, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(k_write(&program, f, fh, "old"));
    expire(NULL);
    (void)make_dir(servers[1].m.v, FS_ROOT, "under the next session");
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &in, NULL));
    program.unique--;
    T_ERRNO(EIO, ASK(&program, FUSE_FSYNC, f, &in, NULL));
    T_OK(ASK(&program, FUSE_FSYNC, f, &in, NULL));
}

#define MOUNTED(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
T_MAIN(MOUNTED(a_node_that_lives_flushes_before_the_next_one_writes),
       MOUNTED(a_node_that_lives_refuses_a_late_change),
       MOUNTED(a_node_that_has_forgotten_the_mount_refuses_a_late_change),
       MOUNTED(a_late_change_does_not_run_under_the_next_session),
       MOUNTED(a_running_write_is_not_buffered_under_the_next_session),
       MOUNTED(changes_wait_for_the_session_of_a_stopped_node),
       MOUNTED(changes_wait_for_a_transaction_that_the_old_node_has_given_up),
       MOUNTED(the_wait_survives_a_second_failover), MOUNTED(the_wait_survives_a_restart),
       MOUNTED(a_reader_does_not_wait), MOUNTED(a_mount_that_has_flushed_does_not_wait),
       MOUNTED(an_earlier_reconnect_causes_no_wait),
       MOUNTED(it_also_flushes_a_buffer_that_another_guest_has_added_to),
       MOUNTED(a_failover_does_not_fail_the_rewrite_of_another_guest),
       MOUNTED(a_reconnect_does_not_fail_a_rewrite),
       MOUNTED(the_old_node_answers_while_a_flush_is_stuck),
       MOUNTED(fsync_reports_the_loss_of_a_file_that_is_still_open),
       MOUNTED(fsync_reports_the_loss_of_a_closed_file),
       MOUNTED(fsync_reports_the_loss_of_a_file_whose_close_was_interrupted),
       MOUNTED(the_fsync_of_a_lost_descriptor_covers_no_writes_at_the_next_node),
       MOUNTED(fsync_repeats_a_loss_that_the_old_node_has_reported_to_a_write),
       MOUNTED(fsync_repeats_a_loss_that_a_write_has_reported_as_enospc),
       MOUNTED(fsync_repeats_a_loss_that_fallocate_has_reported),
       MOUNTED(a_node_that_stays_reports_such_a_loss_once_with_its_own_error),
       MOUNTED(the_fsync_of_another_guest_does_not_use_up_a_loss),
       MOUNTED(a_write_after_the_last_close_is_no_loss),
       MOUNTED(fsync_reports_the_loss_of_a_mapped_page),
       MOUNTED(fsync_repeats_a_loss_that_a_node_of_an_earlier_release_has_reported),
       MOUNTED(a_log_that_stays_open_is_synced_again_after_a_loss),
       MOUNTED(a_file_that_was_closed_in_time_has_lost_nothing),
       MOUNTED(a_file_that_is_emptied_has_lost_nothing),
       MOUNTED(a_file_that_was_synced_through_another_descriptor_has_lost_nothing),
       MOUNTED(a_change_succeeds_when_the_node_needs_a_new_session),
       MOUNTED(a_repeated_fsync_reports_the_same_loss))
