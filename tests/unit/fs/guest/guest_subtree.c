/* SPDX-License-Identifier: Apache-2.0 */
/* Other mounts move, replace and remove what a guest has found. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP       FUSE_ROOT_ID
#define SECOND_NS UINT64_C(1000000000)

/* Ann's guest has /home/ann/d/f open. */
struct scene {
    struct node n;
    struct mount other;
    uint64_t d, f, fh;
};

static struct scene begin(void)
{
    struct scene s = {.n = node_begin()};
    s.other = mount_on(s.n.cluster);
    s.d = (uint64_t)T_COUNT(k_mkdir(&s.n.ann, TOP, "d", 0755));
    s.f = (uint64_t)T_COUNT(k_create(&s.n.ann, s.d, "f", 0644, &s.fh));
    return s;
}

static void end(struct scene *s)
{
    mount_end(&s->other);
    node_end(&s->n);
}

static void move(struct scene *s, fs_ino from, const char *name, fs_ino to, const char *new_name)
{
    T_OK(volume_rename(s->other.v, from, name, to, new_name, 0, &root));
}

static void assert_file_is_out_of_reach(struct scene *s)
{
    const struct fuse_read_in read = {.fh = s->fh, .size = 1};
    const struct fuse_link_in link = {.oldnodeid = s->f};
    uint64_t fh;
    T_ERRNO(EIO, k_write(&s->n.ann, s->f, s->fh, "x"));
    T_ERRNO(EIO, ASK(&s->n.ann, FUSE_READ, s->f, &read, NULL));
    T_ERRNO(ESTALE, k_open(&s->n.ann, s->f, O_RDONLY, &fh));
    T_ERRNO(ESTALE, k_chmod(&s->n.ann, s->f, 0666));
    T_ERRNO(ESTALE, ASK(&s->n.ann, FUSE_LINK, TOP, &link, "back"));
}

TEST(a_file_that_is_moved_out_is_out_of_reach)
{
    struct scene s = begin();
    move(&s, s.d, "f", s.n.bob_ino, "f");
    assert_file_is_out_of_reach(&s);
    end(&s);
}

TEST(so_is_one_whose_only_name_inside_is_removed)
{
    struct scene s = begin();
    struct volume_attr a;
    T_OK(volume_link(s.other.v, s.f, s.n.bob_ino, "f", &root, &a));
    T_OK(k_write(&s.n.ann, s.f, s.fh, "x"));
    T_OK(volume_unlink(s.other.v, s.d, "f", &root));
    assert_file_is_out_of_reach(&s);
    end(&s);
}

TEST(so_is_a_directory_with_all_that_is_in_it)
{
    struct scene s = begin();
    move(&s, s.n.ann_ino, "d", s.n.bob_ino, "d");
    T_ERRNO(ESTALE, (int)k_lookup(&s.n.ann, s.d, "f"));
    T_ERRNO(ESTALE, (int)k_mkdir(&s.n.ann, s.d, "new", 0755));
    assert_file_is_out_of_reach(&s);
    end(&s);
}

TEST(so_is_the_guests_own_directory_under_another_name)
{
    struct scene s = begin();
    move(&s, s.n.home, "ann", s.n.home, "archived");
    T_ERRNO(ENOENT, (int)k_lookup(&s.n.ann, TOP, "d"));
    make_dir(s.other.v, s.n.home, "ann");
    assert_string_equal(k_list(&s.n.ann, TOP), ". ..");
    T_ERRNO(EIO, k_write(&s.n.ann, s.f, s.fh, "x"));
    end(&s);
}

TEST(so_is_what_moves_into_jobs)
{
    struct scene s = begin();
    struct kernel all = kernel_of(&s.n, "/", 3);
    T_OK(k_chmod(&all, s.f, 0600));
    move(&s, s.d, "f", make_dir(s.other.v, FS_ROOT, "jobs"), "f.job");
    T_ERRNO(ESTALE, k_chmod(&all, s.f, 0666));
    kernel_end(&all);
    end(&s);
}

TEST(what_was_written_before_the_move_is_saved)
{
    struct scene s = begin();
    T_OK(k_write(&s.n.ann, s.f, s.fh, "before"));
    move(&s, s.d, "f", s.n.bob_ino, "f");
    T_OK(k_flush(&s.n.ann, s.f, s.fh, 1));
    assert_string_equal(text_of(s.other.v, s.f), "before");
    end(&s);
}

TEST(its_lock_ends_without_a_request_of_the_guest)
{
    struct scene s = begin();
    const struct volume_lock lock = {.owner = 1, .end = UINT64_MAX, .type = F_WRLCK};
    T_OK(k_lock(&s.n.ann, FUSE_SETLK, s.f, s.fh, 1, F_WRLCK));
    move(&s, s.d, "f", s.n.bob_ino, "f");
    guests_tick(s.n.guests, clock_mono_ns() + 10 * SECOND_NS);
    T_EVENTUALLY(volume_setlk(s.other.v, s.f, &lock, false) == 0);
    move(&s, s.n.bob_ino, "f", s.d, "f");
    T_COUNT(k_lookup(&s.n.ann, s.d, "f"));
    T_ERRNO(EIO, k_write(&s.n.ann, s.f, s.fh, "without the lock"));
    end(&s);
}

TEST(a_file_that_moves_within_the_subtree_stays_open)
{
    struct scene s = begin();
    fs_ino far = make_dir(s.other.v, make_dir(s.other.v, s.n.ann_ino, "old"), "logs");
    move(&s, s.d, "f", s.d, "f.1");
    T_OK(k_write(&s.n.ann, s.f, s.fh, "x"));
    move(&s, s.d, "f.1", far, "f.2");
    T_OK(k_write(&s.n.ann, s.f, s.fh, "y"));
    end(&s);
}

TEST(so_does_one_that_is_removed)
{
    struct scene s = begin();
    T_OK(volume_unlink(s.other.v, s.d, "f", &root));
    guests_tick(s.n.guests, clock_mono_ns() + 10 * SECOND_NS);
    T_OK(k_write(&s.n.ann, s.f, s.fh, "x"));
    assert_string_equal(k_read(&s.n.ann, s.f, s.fh), "x");
    end(&s);
}

TEST(a_file_that_is_replaced_after_its_lookup_opens)
{
    struct scene s = begin();
    uint64_t fh;
    make_file(s.other.v, s.d, "g");
    make_file(s.other.v, s.d, "new");
    uint64_t g = (uint64_t)T_COUNT(k_lookup(&s.n.lab, s.d, "g"));
    move(&s, s.d, "new", s.d, "g");
    T_OK(k_open(&s.n.lab, g, O_RDONLY, &fh));
    end(&s);
}

TEST(a_file_that_appears_before_its_creation_is_opened)
{
    struct scene s = begin();
    uint64_t fh;
    fs_ino g = make_file(s.other.v, s.n.home, "g");
    assert_int_equal(k_create(&s.n.lab, TOP, "g", 0644, &fh), g);
    T_OK(k_write(&s.n.lab, g, fh, "x"));
    s.n.lab.uid = s.n.lab.gid = 1000; /* whose kernel has to check that it may not */
    T_ERRNO(ESTALE, (int)k_create(&s.n.lab, TOP, "g", 0644, &fh));
    end(&s);
}

T_MAIN()
