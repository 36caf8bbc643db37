/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's serving process is replaced while the node still has requests of it. */
#include "fs/guest/impl.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

/* Two processes of one mount, which has "f" open. */
static struct node node;
static struct kernel before, after;
static uint64_t f, fh;

/* One request on another thread. */
static pthread_t thread;
static _Atomic int result;
#define PENDING 1

static int set_up(void **state UNUSED)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    node = node_begin();
    before = after = kernel_of(&node, "/home", 11);
    before.generation = UINT16_MAX; /* the next one is 0 */
    f = (uint64_t)T_COUNT(k_create(&before, TOP, "f", 0644, &fh));
    result = PENDING;
    return 0;
}

static int tear_down(void **state UNUSED)
{
    kernel_end(&before);
    kernel_end(&after);
    node_end(&node);
    return 0;
}

static unsigned count(const unsigned *counter)
{
    pthread_mutex_lock(&node.guests->lock);
    const unsigned n = *counter;
    pthread_mutex_unlock(&node.guests->lock);
    return n;
}

static int await_result(void)
{
    T_EVENTUALLY(result != PENDING);
    T_OK(pthread_join(thread, NULL));
    return result;
}

static void check_node(void)
{
    struct fuse_attr a;
    T_OK(k_getattr(&after, TOP, &a));
}

static void *write_new(void *arg UNUSED)
{
    result = k_write(&after, f, fh, "new");
    return NULL;
}

static void restart_and_write(void *arg UNUSED)
{
    check_node();
    T_OK(pthread_create(&thread, NULL, write_new, NULL));
    T_EVENTUALLY(result != PENDING || count(&node.guests->fenced) == 1);
}

static void restart_and_stat_root(void *flags)
{
    const struct guest_lease_in in = {.wants_leases = true};
    const struct guest_lease_item item[2] = {{.nodeid = TOP}};

    T_OK(ASK(&after, GUEST_LEASE, TOP, &in, .data = bytes_of(item, sizeof(*item) + 1)));
    *(uint32_t *)flags = get_le32(answer_of(&after).p);
}

TEST_WITH(a_stat_of_the_root_overtakes_a_running_change_but_gets_no_lease, set_up, tear_down)
{
    uint32_t flags = 0;

    fake_before_write(node.m.client, 1, restart_and_stat_root, &flags);
    T_OK(k_chmod(&before, f, 0600));
    assert_int_equal(flags, GUEST_FOUND);
}

/* Another mount changes the directory, so that a write must read its file's name again. The hook runs then. */
static void during_next_write(void (*hook)(void *))
{
    struct mount second = mount_on(node.cluster);
    (void)make_dir(second.v, node.home, "other");
    mount_end(&second);
    fake_after_read(node.m.client, hook, NULL);
}

TEST_WITH(a_running_write_does_not_overwrite_a_newer_one, set_up, tear_down)
{
    during_next_write(restart_and_write);
    T_OK(k_write(&before, f, fh, "old"));
    T_OK(await_result());
    assert_string_equal(k_read(&after, f, fh), "new");
}

static void restart_write_and_interrupt(void *arg UNUSED)
{
    struct kernel k = kernel_of(&node, "/home", after.mount);
    restart_and_write(NULL);
    const struct fuse_interrupt_in in = {after.unique};
    T_OK(ASK(&k, FUSE_INTERRUPT, TOP, &in, NULL));
    kernel_end(&k);
    (void)await_result();
}

TEST_WITH(a_request_that_waits_for_an_old_one_can_be_interrupted, set_up, tear_down)
{
    after.unique = 100;
    during_next_write(restart_write_and_interrupt);
    T_OK(k_write(&before, f, fh, "old"));
    T_ERRNO(EINTR, result);
}

static int sync_file(struct kernel *k)
{
    const struct fuse_fsync_in in = {.fh = fh};
    return ASK(k, FUSE_FSYNC, f, &in, NULL);
}

static void *make_directory(void *arg UNUSED)
{
    result = k_mkdir(&after, TOP, "d", 0755) < 0 ? -EIO : 0;
    return NULL;
}

static void restart_and_make_directory(void *ret_waits)
{
    T_OK(pthread_create(&thread, NULL, make_directory, NULL));
    T_EVENTUALLY(result != PENDING || count(&node.guests->fenced) == 1);
    *(bool *)ret_waits = result == PENDING;
}

/* Its group may be unavailable, and its caller was killed for that reason. */
TEST_WITH(an_old_fsync_does_not_hold_up_other_files, set_up, tear_down)
{
    bool waits = true;

    T_OK(k_write(&before, f, fh, "old"));
    fake_before_write_by(node.m.client, pthread_self(), restart_and_make_directory, &waits);
    T_OK(sync_file(&before));
    T_OK(await_result());
    assert_false(waits);
}

static void interrupt_and_expire(void *arg UNUSED)
{
    const struct fuse_interrupt_in in = {before.unique};
    T_OK(ASK(&after, FUSE_INTERRUPT, TOP, &in, NULL));
    fake_expire(node.m.client);
}

/* The program has got EINTR from the mount, and never sees this reply. */
static void lose_data_in_interrupted_fsync(void)
{
    after.unique = 100;
    T_OK(k_write(&before, f, fh, "old"));
    fake_before_write_by(node.m.client, pthread_self(), interrupt_and_expire, NULL);
    T_ERRNO(EIO, sync_file(&before));
}

TEST_WITH(the_next_fsync_reports_the_error_of_an_interrupted_one, set_up, tear_down)
{
    lose_data_in_interrupted_fsync();
    T_ERRNO(EIO, sync_file(&after));
    T_OK(sync_file(&after));
}

TEST_WITH(close_reports_the_error_of_an_interrupted_fsync, set_up, tear_down)
{
    lose_data_in_interrupted_fsync();
    T_ERRNO(EIO, k_flush(&after, f, fh, 1));
    T_ERRNO(EIO, sync_file(&after));
    T_OK(k_flush(&after, f, fh, 1));
}

TEST_WITH(close_reports_the_loss_that_an_interrupted_write_has_found, set_up, tear_down)
{
    const struct fuse_write_in in = {
        .fh = fh, .size = sizeof("new"), .flags = guest_flags_encode(O_RDWR | O_DIRECT)};

    after.unique = 100;
    T_OK(k_write(&before, f, fh, "old"));
    fake_before_write_by(node.m.client, pthread_self(), interrupt_and_expire, NULL);
    T_ERRNO(EIO, ASK(&before, FUSE_WRITE, f, &in, "new"));
    T_ERRNO(EIO, k_flush(&after, f, fh, 1));
}

TEST_WITH(a_file_with_such_an_error_is_not_handed_over, set_up, tear_down)
{
    const struct guest_leave_in in = {0};

    lose_data_in_interrupted_fsync();
    T_OK(ASK(&after, GUEST_LEAVE, TOP, &in, NULL));
    assert_int_equal(answer_of(&after).n, 0);
}

TEST_WITH(a_late_unlock_does_not_release_a_newer_lock, set_up, tear_down)
{
    T_OK(k_lock(&after, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_ERRNO(GUEST_FENCED, k_lock(&before, FUSE_SETLK, f, fh, 1, F_UNLCK));
    T_ERRNO(EAGAIN, k_lock(&after, FUSE_SETLK, f, fh, 2, F_WRLCK));
}

static void *wait_for_lock(void *arg UNUSED)
{
    result = k_lock(&before, FUSE_SETLKW, f, fh, 2, F_WRLCK);
    return NULL;
}

TEST_WITH(an_old_wait_for_a_lock_is_cancelled, set_up, tear_down)
{
    T_OK(k_lock(&before, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(pthread_create(&thread, NULL, wait_for_lock, NULL));
    T_EVENTUALLY(count(&node.guests->waiting) == 1);
    check_node();
    T_ERRNO(GUEST_FENCED, await_result());
}

TEST_WITH(a_destroy_of_any_generation_ends_the_mount, set_up, tear_down)
{
    check_node();
    T_OK(ASK_OF(&before, FUSE_DESTROY, TOP, NULL));
    T_ERRNO(EIO, k_write(&after, f, fh, "x"));
}

T_MAIN()
