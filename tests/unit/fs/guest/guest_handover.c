/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's open files move to another node; and what else a mount and a node must agree on. */
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

/* Ann's guest has "f" open at the first of two nodes. */
struct scene {
    struct node n;
    struct mount second;
    struct guests *next;
    uint64_t f, fh;
};

static struct scene begin(void)
{
    struct scene s = {.n = node_begin()};
    s.second = mount_on(s.n.cluster);
    T_OK(guests_create(s.second.v, &s.next));
    s.f = (uint64_t)T_COUNT(k_create(&s.n.ann, TOP, "f", 0444, &s.fh));
    return s;
}

static void end(struct scene *s)
{
    guests_destroy(s->next);
    mount_end(&s->second);
    node_end(&s->n);
}

static int leave(struct kernel *k, bool force)
{
    const struct guest_leave_in in = {.force = force};
    return ASK(k, GUEST_LEAVE, TOP, &in, NULL);
}

static void hand_over(struct scene *s, bool force)
{
    struct kernel *k = &s->n.ann;
    T_OK(leave(k, force));
    k->guests = s->next;
    T_OK(ASK_OF(k, GUEST_REOPEN, TOP, NULL, NULL, answer_of(k)));
}

/* The guest claims that it had this file open. */
static int claim(struct kernel *k, fs_ino ino, fs_ino dir, const char *name, int flags)
{
    const struct guest_open_file file = {77, ino, dir, (uint32_t)flags, (uint32_t)strlen(name)};
    return ASK(k, GUEST_REOPEN, TOP, &file, NULL, NULL, bytes_str(name));
}

TEST(an_open_file_is_flushed_and_goes_on)
{
    struct scene s = begin();
    T_OK(k_write(&s.n.ann, s.f, s.fh, "before"));
    hand_over(&s, false);
    assert_string_equal(k_read(&s.n.ann, s.f, s.fh), "before");
    T_OK(k_write(&s.n.ann, s.f, s.fh, "after!"));
    T_OK(k_flush(&s.n.ann, s.f, s.fh, 1));
    assert_string_equal(text_of(s.n.m.v, s.f), "after!");
    end(&s);
}

TEST(so_does_an_open_directory)
{
    struct scene s = begin();
    struct fuse_read_in in = {.size = 4096};
    T_OK(k_open(&s.n.ann, TOP, O_DIRECTORY, &in.fh));
    hand_over(&s, false);
    T_OK(k_chmod(&s.n.ann, TOP, 0300)); /* now only the handle allows it */
    T_OK(ASK(&s.n.ann, FUSE_READDIR, TOP, &in, NULL));
    end(&s);
}

TEST(without_its_handle_a_directory_is_listed_only_if_it_could_be_opened)
{
    struct scene s = begin();
    struct kernel *k = &s.n.ann;
    const struct fuse_read_in in = {.fh = 77, .size = 4096};
    uint64_t readable = (uint64_t)T_COUNT(k_mkdir(k, TOP, "readable", 0700));
    uint64_t unreadable = (uint64_t)T_COUNT(k_mkdir(k, TOP, "unreadable", 0300));
    T_ERRNO(ENOTDIR, ASK(k, FUSE_READDIR, s.f, &in, NULL));
    k->guests = s.next;
    T_OK(ASK(k, FUSE_READDIR, readable, &in, NULL));
    T_ERRNO(EACCES, ASK(k, FUSE_READDIR, unreadable, &in, NULL));
    T_ERRNO(ESTALE, ASK(k, FUSE_READDIR, s.n.bob_ino, &in, NULL));
    end(&s);
}

TEST(a_file_that_may_only_be_written_is_not_readable_as_one_that_was_opened_ahead)
{
    struct scene s = begin();
    const struct fuse_read_in in = {.fh = 77, .size = 4096};
    struct volume_attr a = {.mode = 0622};
    T_OK(volume_setattr(s.n.m.v, s.f, &root, VOLUME_UID | VOLUME_MODE, &a, &a));
    s.n.ann.guests = s.next;
    T_OK(claim(&s.n.ann, s.f, s.n.ann_ino, "f", O_WRONLY | GUEST_IS_UNCLAIMED));
    T_ERRNO(EBADF, ASK(&s.n.ann, FUSE_READ, s.f, &in, NULL));
    end(&s);
}

TEST(a_listing_fails_once_the_guests_directory_is_renamed_or_replaced)
{
    struct scene s = begin();
    uint64_t sub = (uint64_t)T_COUNT(k_mkdir(&s.n.ann, TOP, "sub", 0700));
    struct fuse_read_in in = {.size = 4096};
    T_OK(k_open(&s.n.ann, TOP, O_DIRECTORY, &in.fh));
    T_OK(volume_rename(s.n.m.v, s.n.home, "ann", s.n.home, "old", 0, &root));
    T_ERRNO(ESTALE, ASK(&s.n.ann, FUSE_READDIR, sub, &in, NULL));
    T_ERRNO(EIO, ASK(&s.n.ann, FUSE_READDIR, TOP, &in, NULL));
    T_OK(volume_rename(s.n.m.v, s.n.home, "bob", s.n.home, "ann", 0, &root));
    T_ERRNO(EIO, ASK(&s.n.ann, FUSE_READDIR, TOP, &in, NULL));
    end(&s);
}

TEST(a_file_with_a_lock_gives_eio_through_all_its_handles)
{
    struct scene s = begin();
    const struct volume_lock lock = {.owner = 1, .end = UINT64_MAX, .type = F_WRLCK};
    uint64_t reader;
    T_OK(k_open(&s.n.ann, s.f, O_RDONLY, &reader));
    T_OK(k_lock(&s.n.ann, FUSE_SETLK, s.f, reader, 1, F_RDLCK));
    T_OK(k_write(&s.n.ann, s.f, s.fh, "locked"));
    T_ERRNO(EBUSY, leave(&s.n.ann, false));
    hand_over(&s, true);
    T_ERRNO(EIO, k_write(&s.n.ann, s.f, s.fh, "x"));
    T_ERRNO(EIO, k_flush(&s.n.ann, s.f, reader, 1));
    assert_string_equal(text_of(s.second.v, s.f), "locked");
    T_EVENTUALLY(volume_setlk(s.second.v, s.f, &lock, false) == 0);
    end(&s);
}

TEST(one_that_was_unlocked_goes_on)
{
    struct scene s = begin();
    T_OK(k_lock(&s.n.ann, FUSE_SETLK, s.f, s.fh, 1, F_WRLCK));
    T_OK(k_lock(&s.n.ann, FUSE_SETLK, s.f, s.fh, 1, F_UNLCK));
    hand_over(&s, false);
    T_OK(k_write(&s.n.ann, s.f, s.fh, "x"));
    end(&s);
}

TEST(a_file_without_a_name_gives_eio)
{
    struct scene s = begin();
    T_OK(ASK_OF(&s.n.ann, FUSE_UNLINK, TOP, "f"));
    hand_over(&s, false);
    T_ERRNO(EIO, k_write(&s.n.ann, s.f, s.fh, "x"));
    end(&s);
}

static int sync_file(struct scene *s)
{
    const struct fuse_fsync_in in = {.fh = s->fh};
    return ASK(&s->n.ann, FUSE_FSYNC, s->f, &in, NULL);
}

static void fail_fsync(struct scene *s)
{
    T_OK(k_write(&s->n.ann, s->f, s->fh, "lost"));
    fake_full(s->n.cluster, true);
    T_ERRNO(ENOSPC, sync_file(s));
    fake_full(s->n.cluster, false);
}

/* The mount may have missed that reply. */
TEST(a_file_whose_last_fsync_has_failed_gives_eio)
{
    struct scene s = begin();
    fail_fsync(&s);
    hand_over(&s, false);
    T_ERRNO(EIO, sync_file(&s));
    end(&s);
}

TEST(one_that_was_synced_since_goes_on)
{
    struct scene s = begin();
    fail_fsync(&s);
    T_OK(sync_file(&s));
    hand_over(&s, false);
    T_OK(sync_file(&s));
    end(&s);
}

TEST(the_next_node_opens_nothing_that_the_guest_may_not)
{
    struct scene s = begin();
    struct kernel *k = &s.n.ann;
    fs_ino outside = make_file(s.n.m.v, s.n.bob_ino, "f"),
           roots = make_file(s.n.m.v, s.n.ann_ino, "roots");
    T_OK(claim(k, outside, s.n.bob_ino, "f", O_RDONLY));
    T_OK(claim(k, outside, s.n.ann_ino, "f", O_RDONLY));
    T_ERRNO(EIO, k_flush(k, outside, 77, 1));
    T_OK(claim(k, roots, s.n.ann_ino, "roots", O_RDWR));
    T_ERRNO(EIO, k_flush(k, roots, 77, 1));
    T_OK(claim(k, roots, s.n.ann_ino, "roots", O_RDONLY));
    T_OK(k_flush(k, roots, 77, 1));
    end(&s);
}

TEST(a_list_that_is_cut_short_is_refused)
{
    struct scene s = begin();
    const struct guest_open_file file = {.handle = 77, .ino = s.f, .name_len = 1};
    T_ERRNO(EINVAL, ASK(&s.n.ann, GUEST_REOPEN, TOP, &file, NULL));
    T_ERRNO(EINVAL, ASK(&s.n.ann, GUEST_REOPEN, TOP, &file.handle, NULL));
    end(&s);
}

static uint64_t stamp_of(struct scene *s)
{
    struct guest_stamp out;
    T_OK(ASK(&s->n.ann, GUEST_STAMPS, TOP, &s->f, NULL));
    memcpy(&out, answer_of(&s->n.ann).p, sizeof(out));
    return out.stamp;
}

TEST(a_stamp_changes_with_the_contents)
{
    struct scene s = begin();
    uint64_t before = stamp_of(&s);
    assert_int_equal(stamp_of(&s), before);
    resize(s.second.v, s.f, 1);
    assert_int_not_equal(stamp_of(&s), before);
    end(&s);
}

TEST(o_direct_of_arm64_and_x86_mean_the_same)
{
    const uint32_t arm_direct = 0200000, arm_directory = 040000, x86_direct = 040000;
    assert_int_equal(guest_flags_convert(O_RDWR | arm_direct, arm_direct, GUEST_O_DIRECT),
                     O_RDWR | x86_direct);
    assert_int_equal(guest_flags_convert(O_RDWR | arm_directory, arm_direct, GUEST_O_DIRECT),
                     O_RDWR);
    assert_int_equal(guest_flags_convert(O_APPEND | x86_direct, GUEST_O_DIRECT, arm_direct),
                     O_APPEND | arm_direct);
}

T_MAIN()
