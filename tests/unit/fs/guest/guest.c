/* SPDX-License-Identifier: Apache-2.0 */
/* What guests get to, and how long their mounts live. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

TEST(a_guest_writes_a_file_and_reads_it)
{
    struct node n = node_begin();
    uint64_t fh;
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    T_OK(k_write(&n.ann, (uint64_t)f, fh, "hello"));
    T_OK(k_flush(&n.ann, (uint64_t)f, fh, 1));
    T_OK(k_release(&n.ann, (uint64_t)f, fh));
    assert_string_equal(text_of(n.m.v, find(n.m.v, n.ann_ino, "f")), "hello");
    assert_int_equal(k_lookup(&n.ann, TOP, "f"), f);
    T_OK(k_open(&n.ann, (uint64_t)f, O_RDONLY, &fh));
    assert_string_equal(k_read(&n.ann, (uint64_t)f, fh), "hello");
    node_end(&n);
}

TEST(its_directory_is_the_top_of_the_mount)
{
    struct node n = node_begin();
    make_file(n.m.v, n.ann_ino, "a");
    make_file(n.m.v, n.ann_ino, "b");
    const char *names = k_list(&n.ann, TOP);
    assert_true(strcmp(names, ". .. a b") == 0 || strcmp(names, ". .. b a") == 0);
    struct fuse_attr a;
    T_OK(k_getattr(&n.ann, TOP, &a));
    assert_int_equal(a.uid, 1000);
    T_ERRNO(ENOENT, (int)k_lookup(&n.ann, TOP, "bob"));
    node_end(&n);
}

TEST(a_number_from_outside_opens_nothing)
{
    struct node n = node_begin();
    fs_ino inside = make_file(n.m.v, n.ann_ino, "f"), outside = make_file(n.m.v, n.bob_ino, "f");
    struct fuse_attr a;
    T_ERRNO(ESTALE, k_getattr(&n.ann, outside, &a));
    T_ERRNO(ESTALE, k_getattr(&n.ann, n.bob_ino, &a));
    T_ERRNO(ESTALE, k_getattr(&n.ann, n.home, &a));
    T_ERRNO(ESTALE, (int)k_lookup(&n.ann, n.bob_ino, "f"));
    T_OK(k_getattr(&n.ann, inside, &a));
    node_end(&n);
}

/* It may be the working directory of a process that was there when another node served the mount. */
TEST(a_directory_below_its_own_is_found_by_its_number)
{
    struct node n = node_begin();
    fs_ino d = make_dir(n.m.v, n.ann_ino, "d"), deep = make_dir(n.m.v, d, "deep");
    make_file(n.m.v, deep, "f");
    T_COUNT(k_lookup(&n.ann, deep, "f"));
    node_end(&n);
}

TEST(a_directory_below_one_that_it_may_not_search_is_not)
{
    struct node n = node_begin();
    struct volume_attr a = {.mode = 0700};
    fs_ino d = make_dir(n.m.v, n.ann_ino, "d"), deep = make_dir(n.m.v, d, "deep");
    T_OK(volume_setattr(n.m.v, d, &root, VOLUME_MODE, &a, &a));
    fs_ino f = make_file(n.m.v, deep, "f");
    struct fuse_attr seen;
    T_ERRNO(ESTALE, k_getattr(&n.ann, f, &seen));
    T_ERRNO(ESTALE, (int)k_lookup(&n.ann, deep, "f"));
    node_end(&n);
}

TEST(names_that_lead_elsewhere_are_refused)
{
    struct node n = node_begin();
    T_ERRNO(EINVAL, (int)k_lookup(&n.ann, TOP, ".."));
    T_ERRNO(EINVAL, (int)k_lookup(&n.ann, TOP, "."));
    T_ERRNO(EINVAL, (int)k_lookup(&n.ann, TOP, ""));
    T_ERRNO(EINVAL, (int)k_lookup(&n.ann, TOP, "../bob"));
    T_ERRNO(EINVAL, (int)k_lookup(&n.ann, TOP, "/home/bob"));
    T_ERRNO(EINVAL, (int)k_mkdir(&n.ann, TOP, "a/b", 0755));
    node_end(&n);
}

TEST(a_file_moves_within_the_mount_only)
{
    struct node n = node_begin();
    fs_ino d = make_dir(n.m.v, n.ann_ino, "d");
    make_file(n.m.v, n.ann_ino, "f");
    n.ann.rights.one_user = false;
    struct fuse_rename_in in = {.newdir = n.bob_ino};
    T_ERRNO(ESTALE, ASK(&n.ann, FUSE_RENAME, TOP, &in, "f", "f"));
    in.newdir = d;
    T_OK(ASK(&n.ann, FUSE_RENAME, TOP, &in, "f", "g"));
    assert_string_equal(names_in(n.m.v, d), "g");
    node_end(&n);
}

TEST(jobs_are_not_there_for_guests)
{
    struct node n = node_begin();
    struct kernel all = kernel_of(&n, "/", 3), jobs = kernel_of(&n, "/jobs", 4);
    struct fuse_attr a;
    fs_ino dir = make_dir(n.m.v, FS_ROOT, "jobs"), below = make_dir(n.m.v, dir, "wc");
    assert_string_equal(k_list(&all, TOP), ". .. home");
    T_ERRNO(ENOENT, (int)k_lookup(&all, TOP, "jobs"));
    T_ERRNO(ENOENT, ASK_OF(&all, FUSE_RMDIR, TOP, "jobs"));
    T_ERRNO(ESTALE, k_getattr(&all, dir, &a));
    T_ERRNO(ESTALE, k_getattr(&all, below, &a));
    T_ERRNO(EPERM, (int)k_mkdir(&all, TOP, ".raftfs", 0755));
    const struct fuse_rename_in in = {.newdir = TOP};
    T_ERRNO(EPERM, ASK(&all, FUSE_RENAME, TOP, &in, "home", ".raftfs"));
    T_ERRNO(ENOENT, ASK(&all, FUSE_RENAME, TOP, &in, "jobs", "mine"));
    T_ERRNO(ENOENT, k_getattr(&jobs, TOP, &a));
    kernel_end(&all);
    kernel_end(&jobs);
    node_end(&n);
}

TEST(a_directory_that_is_not_there_or_a_link_is_said_so)
{
    struct node n = node_begin();
    struct volume_attr made;
    T_OK(volume_mknod(n.m.v, n.home, "link", &root, S_IFLNK | 0777, 0, "/home/bob", &made));
    struct kernel none = kernel_of(&n, "/home/none", 3), link = kernel_of(&n, "/home/link", 4);
    struct fuse_attr a;
    T_ERRNO(ENOENT, k_getattr(&none, TOP, &a));
    T_ERRNO(ENOTDIR, k_getattr(&link, TOP, &a));
    make_dir(n.m.v, n.home, "none");
    T_OK(k_getattr(&none, TOP, &a)); /* made since: nobody has to mount anew */
    kernel_end(&none);
    kernel_end(&link);
    node_end(&n);
}

TEST(its_directory_may_be_removed_and_recreated)
{
    struct node n = node_begin();
    struct fuse_attr a;
    T_OK(k_getattr(&n.ann, TOP, &a));
    T_OK(volume_rmdir(n.m.v, n.home, "ann", &root));
    T_ERRNO(ENOENT, k_getattr(&n.ann, TOP, &a));
    fs_ino anew = make_dir(n.m.v, n.home, "ann");
    T_OK(k_getattr(&n.ann, TOP, &a));
    assert_int_equal(a.ino, anew);
    node_end(&n);
}

TEST(a_handle_of_another_mount_or_file_is_none)
{
    struct node n = node_begin();
    uint64_t fh, unused;
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    int64_t g = T_COUNT(k_create(&n.ann, TOP, "g", 0644, &unused));
    int64_t home = T_COUNT(k_lookup(&n.lab, TOP, "ann"));
    assert_int_equal(k_lookup(&n.lab, (uint64_t)home, "f"), f);
    T_ERRNO(EIO, k_write(&n.lab, (uint64_t)f, fh, "x"));
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)g, fh, "x"));
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)f, 1, "x"));
    T_OK(k_release(&n.lab, (uint64_t)f, fh)); /* closes nothing */
    T_OK(k_write(&n.ann, (uint64_t)f, fh, "x"));
    T_OK(k_release(&n.ann, (uint64_t)f, fh));
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)f, fh, "x"));
    node_end(&n);
}

TEST(a_handle_does_what_it_was_opened_for)
{
    struct node n = node_begin();
    uint64_t fh;
    make_file(n.m.v, n.home, "f");
    int64_t f = T_COUNT(k_lookup(&n.lab, TOP, "f"));
    const struct fuse_read_in in = {.size = 1};
    T_OK(k_open(&n.lab, (uint64_t)f, O_RDONLY, &fh));
    T_ERRNO(EBADF, k_write(&n.lab, (uint64_t)f, fh, "x"));
    struct fuse_read_in read = in;
    T_OK(k_open(&n.lab, (uint64_t)f, O_WRONLY, &read.fh));
    T_ERRNO(EBADF, ASK(&n.lab, FUSE_READ, (uint64_t)f, &read, NULL));
    node_end(&n);
}

TEST(a_guest_that_may_only_read_changes_nothing)
{
    struct node n = node_begin();
    uint64_t fh;
    make_file(n.m.v, n.home, "f");
    n.lab.rights.read_only = true;
    int64_t f = T_COUNT(k_lookup(&n.lab, TOP, "f"));
    T_ERRNO(EROFS, k_open(&n.lab, (uint64_t)f, O_WRONLY, &fh));
    T_ERRNO(EROFS, k_open(&n.lab, (uint64_t)f, O_RDONLY | O_TRUNC, &fh));
    T_OK(k_open(&n.lab, (uint64_t)f, O_RDONLY, &fh));
    T_ERRNO(EROFS, k_write(&n.lab, (uint64_t)f, fh, "x"));
    T_ERRNO(EROFS, k_chmod(&n.lab, (uint64_t)f, 0600));
    T_ERRNO(EROFS, (int)k_mkdir(&n.lab, TOP, "d", 0755));
    T_ERRNO(EROFS, ASK_OF(&n.lab, FUSE_UNLINK, TOP, "f"));
    T_ERRNO(ENOLCK, k_lock(&n.lab, FUSE_SETLK, (uint64_t)f, fh, 1, F_RDLCK));
    T_OK(k_lock(&n.lab, FUSE_SETLK, (uint64_t)f, fh, 1, F_UNLCK));
    node_end(&n);
}

/* Opens the directory at the top until that is refused. */
static int open_many(struct kernel *k)
{
    const struct fuse_open_in in = {0};
    int rc;
    do
        rc = ASK(k, FUSE_OPENDIR, TOP, &in, NULL);
    while (rc == 0);
    return rc;
}

TEST(one_certificate_leaves_open_files_to_others)
{
    struct node n = node_begin();
    for (unsigned i = 0; i < 10; i++) {
        struct kernel k = kernel_of(&n, "/home", 100 + i);
        T_ERRNO(ENFILE, open_many(&k));
        kernel_end(&k);
    }
    struct kernel second = kernel_of(&n, "/home", 1);
    second.key++;
    const struct fuse_open_in in = {0};
    T_OK(ASK(&second, FUSE_OPENDIR, TOP, &in, NULL));
    kernel_end(&second);
    node_end(&n);
}

/* --- how long a mount lives --------------------------------------------------------------------- */

TEST(a_silent_mount_loses_its_files)
{
    struct node n = node_begin();
    uint64_t fh, now = clock_mono_ns(), silence = GUEST_SILENCE_MS * UINT64_C(1000000);
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    guests_tick(n.guests, now + silence / 2);
    T_OK(k_write(&n.ann, (uint64_t)f, fh, "x"));
    guests_tick(n.guests, clock_mono_ns() + silence);
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)f, fh, "x"));
    assert_int_equal(k_lookup(&n.ann, TOP, "f"), f);
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)f, fh, "x"));
    assert_string_equal(text_of(n.m.v, (fs_ino)f), "x");
    node_end(&n);
}

TEST(an_empty_request_keeps_it_alive)
{
    struct node n = node_begin();
    uint64_t fh, silence = GUEST_SILENCE_MS * UINT64_C(1000000);
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    uint64_t before = clock_mono_ns();
    T_OK(ask_raw(&n.ann, BYTES_NONE, NULL));
    assert_int_equal(n.ann.out.n, 0);
    guests_tick(n.guests, before + silence);
    T_OK(k_write(&n.ann, (uint64_t)f, fh, "x"));
    node_end(&n);
}

TEST(an_unmounted_one_loses_them_at_once)
{
    struct node n = node_begin();
    uint64_t fh;
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    T_OK(ASK_OF(&n.ann, FUSE_DESTROY, 0, NULL));
    T_COUNT(k_lookup(&n.ann, TOP, "f"));
    T_ERRNO(EIO, k_write(&n.ann, (uint64_t)f, fh, "x"));
    node_end(&n);
}

TEST(a_removed_file_stays_until_the_kernel_forgets_it)
{
    struct node n = node_begin();
    struct fuse_attr a;
    make_file(n.m.v, n.ann_ino, "f");
    int64_t f = T_COUNT(k_lookup(&n.ann, TOP, "f"));
    assert_int_equal(k_lookup(&n.ann, TOP, "f"), f);
    T_OK(volume_unlink(n.m.v, n.ann_ino, "f", &root));
    const struct fuse_forget_in one = {.nlookup = 1};
    T_OK(ASK(&n.ann, FUSE_FORGET, (uint64_t)f, &one, NULL));
    assert_int_equal(n.ann.out.n, 0);
    T_OK(k_getattr(&n.ann, (uint64_t)f, &a));
    const struct fuse_batch_forget_in many = {.count = 2};
    const struct fuse_forget_one which[] = {{12345, 1}, {(uint64_t)f, 1}};
    T_OK(ASK(&n.ann, FUSE_BATCH_FORGET, 0, &many, NULL, NULL, bytes_of(which, sizeof(which))));
    T_ERRNO(ESTALE, k_getattr(&n.ann, (uint64_t)f, &a));
    node_end(&n);
}

TEST(an_open_file_outlives_what_the_kernel_forgets)
{
    struct node n = node_begin();
    struct fuse_attr a;
    uint64_t fh;
    int64_t f = T_COUNT(k_create(&n.ann, TOP, "f", 0644, &fh));
    T_OK(volume_unlink(n.m.v, n.ann_ino, "f", &root));
    const struct fuse_forget_in one = {.nlookup = 1};
    T_OK(ASK(&n.ann, FUSE_FORGET, (uint64_t)f, &one, NULL));
    T_OK(k_write(&n.ann, (uint64_t)f, fh, "x"));
    T_OK(k_release(&n.ann, (uint64_t)f, fh));
    T_ERRNO(ESTALE, k_getattr(&n.ann, (uint64_t)f, &a));
    node_end(&n);
}

/* Its own copy of a kernel, as a mount has several requests under way. */
static void *use_files(void *arg)
{
    struct kernel k = *(const struct kernel *)arg;
    k.out = (struct enc){0};
    for (unsigned i = 0; i < 100; i++) {
        uint64_t fh;
        int64_t f = k_create(&k, TOP, "f", 0644, &fh);
        if (f < 0) { /* another thread's; or its mount ended */
            assert_true(f == -ESTALE || f == -EINTR);
            continue;
        }
        int rc = k_write(&k, (uint64_t)f, fh, "x");
        assert_true(rc == 0 || rc == -EIO || rc == -ESTALE || rc == -EINTR);
        (void)k_release(&k, (uint64_t)f, fh);
        const struct fuse_forget_in one = {.nlookup = 1};
        (void)ASK(&k, FUSE_FORGET, (uint64_t)f, &one, NULL);
        (void)ASK_OF(&k, FUSE_UNLINK, TOP, "f");
    }
    kernel_end(&k);
    return NULL;
}

TEST(a_mount_may_end_while_it_is_used)
{
    struct node n = node_begin();
    pthread_t threads[4];
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, use_files, &n.ann), 0);
    for (unsigned i = 0; i < 50; i++) {
        T_OK(ASK_OF(&n.lab, FUSE_DESTROY, 0, NULL));
        guests_tick(n.guests, UINT64_MAX);
    }
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        pthread_join(threads[i], NULL);
    node_end(&n);
}

T_MAIN()
