/* SPDX-License-Identifier: Apache-2.0 */
/* Requests that no kernel sends. */
#include "tests/unit/fs/guest/guest_t.h"

#define TOP FUSE_ROOT_ID

/* Each kind, as it should be. */
static const struct kind {
    uint32_t opcode;
    size_t fixed;
    struct texts more;
} kinds[] = {
    {FUSE_LOOKUP, 0, {"f"}},
    {FUSE_GETATTR, sizeof(struct fuse_getattr_in)},
    {FUSE_SETATTR, sizeof(struct fuse_setattr_in)},
    {FUSE_SYMLINK, 0, {"s", "to"}},
    {FUSE_MKNOD, sizeof(struct fuse_mknod_in), {"n"}},
    {FUSE_MKDIR, sizeof(struct fuse_mkdir_in), {"d"}},
    {FUSE_UNLINK, 0, {"f"}},
    {FUSE_RMDIR, 0, {"f"}},
    {FUSE_RENAME, sizeof(struct fuse_rename_in), {"f", "g"}},
    {FUSE_RENAME2, sizeof(struct fuse_rename2_in), {"f", "g"}},
    {FUSE_LINK, sizeof(struct fuse_link_in), {"f"}},
    {FUSE_OPEN, sizeof(struct fuse_open_in)},
    {FUSE_READ, sizeof(struct fuse_read_in)},
    {FUSE_WRITE, sizeof(struct fuse_write_in)},
    {FUSE_RELEASE, sizeof(struct fuse_release_in)},
    {FUSE_FSYNC, sizeof(struct fuse_fsync_in)},
    {FUSE_SETXATTR, FUSE_COMPAT_SETXATTR_IN_SIZE, {"user.a"}},
    {FUSE_GETXATTR, sizeof(struct fuse_getxattr_in), {"user.a"}},
    {FUSE_LISTXATTR, sizeof(struct fuse_getxattr_in)},
    {FUSE_REMOVEXATTR, 0, {"user.a"}},
    {FUSE_FLUSH, sizeof(struct fuse_flush_in)},
    {FUSE_OPENDIR, sizeof(struct fuse_open_in)},
    {FUSE_READDIR, sizeof(struct fuse_read_in)},
    {FUSE_RELEASEDIR, sizeof(struct fuse_release_in)},
    {FUSE_FSYNCDIR, sizeof(struct fuse_fsync_in)},
    {FUSE_GETLK, sizeof(struct fuse_lk_in)},
    {FUSE_SETLK, sizeof(struct fuse_lk_in)},
    {FUSE_SETLKW, sizeof(struct fuse_lk_in)},
    {FUSE_ACCESS, sizeof(struct fuse_access_in)},
    {FUSE_CREATE, sizeof(struct fuse_create_in), {"f"}},
    {FUSE_TMPFILE, sizeof(struct fuse_create_in), {"/"}},
    {FUSE_FALLOCATE, sizeof(struct fuse_fallocate_in)},
    {FUSE_LSEEK, sizeof(struct fuse_lseek_in)},
};

static void build(const struct kind *k, struct enc *e)
{
    struct fuse_in_header h = {.opcode = k->opcode, .unique = 5, .nodeid = TOP};
    enc_raw(e, &h, sizeof(h));
    memset(enc_room(e, k->fixed), 0, k->fixed);
    if (k->more.name)
        enc_raw(e, k->more.name, strlen(k->more.name) + 1);
    if (k->more.other)
        enc_raw(e, k->more.other, strlen(k->more.other) + 1);
}

/* The first n bytes, in a block of their own, for ASan; `says` is the length that it tells. */
static int send(struct kernel *k, const struct enc *e, size_t n, size_t says)
{
    uint8_t *p = g_memdup2(e->p, n);
    const uint32_t len = (uint32_t)says;
    if (n >= sizeof(len))
        memcpy(p, &len, sizeof(len));
    int rc = ask_raw(k, bytes_of(p, n), NULL);
    g_free(p);
    return rc;
}

TEST(a_request_that_is_cut_short_is_refused)
{
    struct node n = node_begin();
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct enc e CLEANUP(enc_finish) = {0};
        build(&kinds[i], &e);
        for (size_t cut = 1; cut < e.n; cut++)
            T_ERRNO(EINVAL, send(&n.lab, &e, cut, cut));
    }
    assert_string_equal(names_in(n.m.v, n.home), "ann bob");
    node_end(&n);
}

TEST(one_with_more_than_belongs_to_it_is_refused)
{
    struct node n = node_begin();
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct enc e CLEANUP(enc_finish) = {0};
        build(&kinds[i], &e);
        enc_u8(&e, 'x');
        T_ERRNO(EINVAL, send(&n.lab, &e, e.n, e.n));
    }
    assert_string_equal(names_in(n.m.v, n.home), "ann bob");
    node_end(&n);
}

TEST(one_that_is_wrong_about_its_length_is_refused)
{
    struct node n = node_begin();
    struct enc e CLEANUP(enc_finish) = {0};
    build(&kinds[0], &e);
    T_ERRNO(EINVAL, send(&n.lab, &e, e.n, e.n + 1));
    T_ERRNO(EINVAL, send(&n.lab, &e, e.n, 0));
    T_ERRNO(ENOENT, send(&n.lab, &e, e.n, e.n));
    node_end(&n);
}

TEST(one_that_is_not_known_is_said_so)
{
    struct node n = node_begin();
    static const uint32_t others[] = {0,           FUSE_INIT,        FUSE_IOCTL, FUSE_READDIRPLUS,
                                      FUSE_SYNCFS, STATX_OPCODE + 1, 64,         UINT32_MAX};
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        T_ERRNO(ENOSYS, ASK_OF(&n.lab, others[i], TOP, NULL));
    node_end(&n);
}

TEST(a_long_name_is_said_to_be_so)
{
    struct node n = node_begin();
    char name[FS_NAME_MAX + 2] = "";
    memset(name, 'a', FS_NAME_MAX + 1);
    T_ERRNO(ENAMETOOLONG, (int)k_lookup(&n.lab, TOP, name));
    T_ERRNO(ENAMETOOLONG, (int)k_mkdir(&n.lab, TOP, name, 0755));
    name[FS_NAME_MAX] = '\0';
    T_COUNT(k_mkdir(&n.lab, TOP, name, 0755));
    node_end(&n);
}

TEST(sizes_and_places_have_their_bounds)
{
    struct node n = node_begin();
    struct fuse_read_in read = {.size = UINT32_MAX};
    int64_t f = T_COUNT(k_create(&n.lab, TOP, "f", 0644, &read.fh));
    struct fuse_write_in write = {.fh = read.fh, .size = 5};
    T_OK(k_write(&n.lab, (uint64_t)f, read.fh, "x"));
    T_OK(ASK(&n.lab, FUSE_READ, (uint64_t)f, &read, NULL));
    assert_int_equal(answer_of(&n.lab).n, 1);
    read.offset = UINT64_MAX;
    T_OK(ASK(&n.lab, FUSE_READ, (uint64_t)f, &read, NULL));
    assert_int_equal(answer_of(&n.lab).n, 0);
    T_ERRNO(EINVAL, ASK(&n.lab, FUSE_WRITE, (uint64_t)f, &write, NULL, NULL, bytes_str("four")));
    write = (struct fuse_write_in){.fh = read.fh, .size = 1, .offset = UINT64_MAX};
    T_ERRNO(EFBIG, ASK(&n.lab, FUSE_WRITE, (uint64_t)f, &write, NULL, NULL, bytes_str("x")));
    const struct fuse_fallocate_in room = {.fh = read.fh, .offset = UINT64_MAX, .length = 2};
    T_ERRNO(EFBIG, ASK(&n.lab, FUSE_FALLOCATE, (uint64_t)f, &room, NULL));
    const struct fuse_lk_in lock = {.fh = read.fh, .lk = {.start = 9, .end = 8}};
    T_ERRNO(EINVAL, ASK(&n.lab, FUSE_SETLK, (uint64_t)f, &lock, NULL));
    node_end(&n);
}

TEST(one_certificate_has_so_many_mounts)
{
    struct node n = node_begin();
    struct fuse_attr a;
    for (uint64_t i = 0; i < GUESTS_MAX_OF_KEY; i++) {
        struct kernel k = kernel_of(&n, "/", 100 + i);
        T_OK(k_getattr(&k, TOP, &a));
        kernel_end(&k);
    }
    T_ERRNO(EUSERS, k_getattr(&n.lab, TOP, &a));
    n.lab.key++;
    T_OK(k_getattr(&n.lab, TOP, &a));
    node_end(&n);
}

TEST(one_mount_has_so_many_open_files)
{
    struct node n = node_begin();
    uint64_t fh = 0;
    int rc = 0;
    unsigned opened = 0;
    for (; rc == 0 && opened < 100000; opened += rc == 0)
        rc = k_open(&n.lab, TOP, O_DIRECTORY, &fh);
    T_ERRNO(ENFILE, rc);
    uint64_t others;
    T_OK(k_open(&n.ann, TOP, O_DIRECTORY, &others));
    const struct fuse_release_in in = {.fh = fh};
    T_OK(ASK(&n.lab, FUSE_RELEASEDIR, TOP, &in, NULL));
    T_OK(k_open(&n.lab, TOP, O_DIRECTORY, &fh));
    node_end(&n);
}

T_MAIN()
