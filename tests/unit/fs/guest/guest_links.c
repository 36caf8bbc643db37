/* SPDX-License-Identifier: Apache-2.0 */
/* An open file loses one of its hard links. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

/* Ann's guest has /home/ann/d/f open, which is also /home/bob/f. */
static struct node node;
static struct kernel *const guest = &node.ann;
static struct mount second;
static uint64_t d, f, fh;

static void link_by_other(fs_ino dir, const char *name)
{
    struct volume_attr a;
    T_OK(volume_link(second.v, f, dir, name, &root, &a));
}

static void move_by_other(fs_ino from, const char *name, fs_ino to, const char *new_name)
{
    T_OK(volume_rename(second.v, from, name, to, new_name, 0, &root));
}

static int set_up(void **state UNUSED)
{
    node = node_begin();
    second = mount_on(node.cluster);
    d = (uint64_t)T_COUNT(k_mkdir(guest, TOP, "d", 0755));
    f = (uint64_t)T_COUNT(k_create(guest, d, "f", 0644, &fh));
    T_OK(k_write(guest, f, fh, "old"));
    link_by_other(node.bob_ino, "f");
    return 0;
}

static int tear_down(void **state UNUSED)
{
    mount_end(&second);
    node_end(&node);
    return 0;
}

static void remove_link(uint64_t dir, const char *name)
{
    T_COUNT(k_lookup(guest, dir, name));
    T_OK(ASK_OF(guest, FUSE_UNLINK, dir, name));
}

static int try_read(void)
{
    const struct fuse_read_in in = {.fh = fh, .size = 3};
    return ASK(guest, FUSE_READ, f, &in, NULL);
}

static int try_link(void)
{
    const struct fuse_link_in in = {.oldnodeid = f};
    return ASK(guest, FUSE_LINK, TOP, &in, "again");
}

static void reopen_to_read(void)
{
    T_OK(k_flush(guest, f, fh, 1));
    T_OK(k_release(guest, f, fh));
    T_OK(k_open(guest, f, O_RDONLY, &fh));
}

#define CROWD 250

/* A directory that only a full search reaches. */
static fs_ino make_far_dir(void)
{
    fs_ino dir = 0;
    for (unsigned i = 0; i < CROWD; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        dir = make_dir(second.v, node.ann_ino, name);
    }
    return make_dir(second.v, dir, "far");
}

/* --- what keeps it open --- */

TEST_WITH(it_survives_the_removal_of_its_directory_by_the_guest, set_up, tear_down)
{
    remove_link(d, "f");
    T_OK(ASK_OF(guest, FUSE_RMDIR, TOP, "d"));
    guests_tick(node.guests, clock_deadline(10000));
    assert_string_equal(k_read(guest, f, fh), "old");
}

TEST_WITH(it_survives_a_rename_over_its_name, set_up, tear_down)
{
    const struct fuse_rename_in in = {.newdir = d};
    make_file(second.v, d, "new");
    T_OK(ASK(guest, FUSE_RENAME, d, &in, "new", "f"));
    assert_string_equal(k_read(guest, f, fh), "old");
}

TEST_WITH(it_survives_the_guests_own_changes, set_up, tear_down)
{
    remove_link(d, "f");
    T_OK(k_lock(guest, FUSE_SETLK, f, fh, 1, F_WRLCK));
    T_OK(k_write(guest, f, fh, "new"));
    T_OK(k_flush(guest, f, fh, 1));
    T_OK(k_chmod(guest, f, 0600));
    assert_string_equal(k_read(guest, f, fh), "new");
    assert_string_equal(text_of(second.v, f), "new");
}

TEST_WITH(it_survives_a_new_link_by_another_mount, set_up, tear_down)
{
    remove_link(d, "f");
    link_by_other(node.bob_ino, "g");
    T_OK(try_read());
}

static _Atomic bool stops;
static _Atomic unsigned writes, failures;

static void *write_until_stopped(void *kernel)
{
    for (; !stops; writes++)
        failures += k_write(kernel, f, fh, "new") < 0;
    return NULL;
}

TEST_WITH(writers_get_no_error_while_links_are_removed, set_up, tear_down)
{
    struct kernel writers[2];
    pthread_t threads[ARRAY_LEN(writers)];
    link_by_other(d, "g");
    fake_shuffle(node.cluster, true);
    for (size_t i = 0; i < ARRAY_LEN(writers); i++) {
        writers[i] = *guest;
        writers[i].out = (struct enc){0};
        T_OK(pthread_create(&threads[i], NULL, write_until_stopped, &writers[i]));
    }
    T_EVENTUALLY(writes > 10);
    remove_link(d, "f");
    remove_link(d, "g");
    writes = 0;
    T_EVENTUALLY(writes > 10);
    stops = true;
    for (size_t i = 0; i < ARRAY_LEN(writers); i++) {
        T_OK(pthread_join(threads[i], NULL));
        kernel_end(&writers[i]);
    }
    assert_int_equal(failures, 0);
}

TEST_WITH(the_name_under_which_it_was_opened_needs_no_search, set_up, tear_down)
{
    const fs_ino far = make_far_dir();
    link_by_other(far, "f");
    T_COUNT(k_lookup(guest, far, "f"));
    reopen_to_read();
    T_COUNT(k_lookup(guest, d, "f"));
    T_OK(volume_unlink(second.v, d, "f", &root));
    const unsigned reads = fake_reads(node.m.client);
    T_OK(try_read());
    assert_true(fake_reads(node.m.client) - reads < CROWD);
}

TEST_WITH(a_writers_unlink_and_close_need_no_full_search, set_up, tear_down)
{
    const fs_ino far = make_far_dir();
    link_by_other(far, "f");
    remove_link(d, "f");
    T_OK(k_flush(guest, f, fh, 1));
    T_OK(k_release(guest, f, fh));
    const unsigned reads = fake_reads(node.m.client);
    struct volume_attr a;
    T_OK(volume_getattr(node.m.v, far, &a));
    assert_true(fake_reads(node.m.client) > reads); /* a search would have cached it */
}

TEST_WITH(a_writer_with_a_far_link_survives_an_immediate_handover, set_up, tear_down)
{
    const struct guest_leave_in in = {0};
    link_by_other(make_far_dir(), "f");
    remove_link(d, "f");
    T_OK(ASK(guest, GUEST_LEAVE, TOP, &in, NULL));
    T_OK(guests_create(second.v, &guest->guests));
    T_OK(ASK_OF(guest, GUEST_REOPEN, TOP, NULL, NULL, answer_of(guest)));
    T_OK(k_write(guest, f, fh, "new"));
    guests_destroy(guest->guests);
}

TEST_WITH(it_can_be_linked_if_it_has_another_link_inside, set_up, tear_down)
{
    link_by_other(make_far_dir(), "f");
    reopen_to_read();
    remove_link(d, "f");
    T_OK(try_link());
}

/* --- what the guest does not gain --- */

TEST_WITH(it_cannot_be_linked_from_outside, set_up, tear_down)
{
    remove_link(d, "f");
    T_ERRNO(ENOENT, try_link());
    T_OK(try_read());
}

TEST_WITH(access_ends_with_the_last_close, set_up, tear_down)
{
    remove_link(d, "f");
    T_OK(k_release(guest, f, fh));
    T_ERRNO(ESTALE, k_open(guest, f, O_RDONLY, &fh));
}

TEST_WITH(access_ends_when_the_guests_directory_is_replaced, set_up, tear_down)
{
    remove_link(d, "f");
    move_by_other(node.home, "ann", node.home, "archived");
    make_dir(second.v, node.home, "ann");
    T_ERRNO(EIO, try_read());
}

TEST_WITH(access_ends_when_another_mount_renames_it, set_up, tear_down)
{
    remove_link(d, "f");
    T_OK(k_write(guest, f, fh, "new"));
    move_by_other(node.bob_ino, "f", node.bob_ino, "private");
    T_ERRNO(EIO, k_write(guest, f, fh, "bad"));
}

static uint64_t begin_rewrite(void)
{
    g_autofree char *text = g_strnfill(KIB(200), 'x');
    uint64_t rewriter;
    T_OK(k_flush(guest, f, fh, 1));
    T_OK(k_open(guest, f, O_WRONLY | O_TRUNC, &rewriter));
    remove_link(d, "f");
    T_OK(k_write(guest, f, rewriter, text));
    return rewriter;
}

TEST_WITH(a_rewrite_does_not_hide_a_rename, set_up, tear_down)
{
    begin_rewrite();
    move_by_other(node.bob_ino, "f", node.bob_ino, "private");
    T_ERRNO(EIO, try_read());
}

TEST_WITH(the_end_of_a_rewrite_is_not_taken_for_one, set_up, tear_down)
{
    const uint64_t rewriter = begin_rewrite();
    T_OK(k_flush(guest, f, rewriter, 1));
    T_OK(k_release(guest, f, rewriter));
    T_OK(try_read());
}

TEST_WITH(access_ends_when_another_mount_unlinks_it, set_up, tear_down)
{
    link_by_other(node.bob_ino, "g");
    remove_link(d, "f");
    T_OK(volume_unlink(second.v, node.bob_ino, "g", &root));
    T_ERRNO(EIO, try_read());
}

TEST_WITH(access_ends_when_another_guest_of_the_node_renames_it, set_up, tear_down)
{
    const struct fuse_rename_in in = {.newdir = TOP};
    remove_link(d, "f");
    T_OK(ASK(&node.lab, FUSE_RENAME, node.bob_ino, &in, "f", "private"));
    T_ERRNO(EIO, try_read());
}

TEST_WITH(access_ends_when_the_directory_of_a_nearby_link_is_moved_out, set_up, tear_down)
{
    link_by_other(make_dir(second.v, node.ann_ino, "e"), "f");
    reopen_to_read();
    remove_link(d, "f");
    move_by_other(node.ann_ino, "e", node.bob_ino, "e");
    T_ERRNO(EIO, try_read());
}

TEST_WITH(the_sweep_ties_an_idle_writer_to_its_far_link, set_up, tear_down)
{
    const fs_ino far = make_far_dir();
    link_by_other(make_dir(second.v, far, "e"), "f");
    remove_link(d, "f");
    guests_tick(node.guests, clock_deadline(10000));
    move_by_other(far, "e", node.bob_ino, "e");
    T_ERRNO(EIO, k_write(guest, f, fh, "bad"));
}

static void swap_for_another_file(void *arg UNUSED)
{
    move_by_other(d, "f", node.bob_ino, "private");
    make_file(second.v, d, "f");
}

TEST_WITH(an_unlink_that_a_move_overtakes_keeps_nothing, set_up, tear_down)
{
    reopen_to_read();
    fake_before_write_by(node.m.client, pthread_self(), swap_for_another_file, NULL);
    remove_link(d, "f");
    T_ERRNO(EIO, try_read());
}

T_MAIN()
