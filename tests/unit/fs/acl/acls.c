/* SPDX-License-Identifier: Apache-2.0 */
/* POSIX ACLs on two mounts: storing, inheriting and checking them. */
#include <sys/fsuid.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "tests/unit/fs/acl/acl_t.h"
#include "tests/unit/fs/writeback/writeback_t.h"

#define ACCESS  ACL_XATTR_ACCESS
#define DEFAULT ACL_XATTR_DEFAULT
#define SHARED  "u::6 u:1000:6 g::0 m::6 o::0"
#define TEAM    "u::7 u:1000:7 g::5 m::7 o::0"
#define RIVALS  "u::7 u:1001:7 g::5 m::7 o::0"

static uint32_t mode_of(struct volume *v, fs_ino ino)
{
    return attr_of(v, ino).mode & 07777;
}

static int may(struct volume *v, fs_ino ino, const struct volume_caller *who, int mask)
{
    const struct volume_attr a = attr_of(v, ino);
    return volume_access(v, &a, who, mask);
}

/* With umask 077. */
static fs_ino make(struct volume *v, fs_ino dir, const char *name, uint32_t mode)
{
    const struct volume_caller who = {.umask = 077, .capable = true};
    struct volume_attr a;
    T_OK(volume_mknod(v, dir, name, &who, mode, 0, S_ISLNK(mode) ? "target" : NULL, &a));
    assert_int_equal(a.mode, attr_of(v, a.ino).mode);
    return a.ino;
}

/* --- storing ---------------------------------------------------------------------------------- */

TEST(an_acl_sets_the_mode_and_a_chmod_sets_its_mask)
{
    struct pair p = pair_begin();
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    T_OK(set_acl(p.a.v, ino, ACCESS, SHARED));
    assert_int_equal(mode_of(p.b.v, ino), 0660);
    T_OK(may(p.b.v, ino, &user, R_OK | W_OK));
    T_OK(try_chmod(p.a.v, ino, 0741));
    assert_string_equal(get_acl(p.b.v, ino, ACCESS), "u::7 u:1000:6 g::0 m::4 o::1");
    T_ERRNO(EACCES, may(p.b.v, ino, &user, W_OK));
    T_OK(volume_removexattr(p.a.v, ino, ACCESS, &root));
    assert_string_equal(get_acl(p.b.v, ino, ACCESS), "");
    assert_int_equal(mode_of(p.b.v, ino), 0741);
    pair_end(&p);
}

TEST(an_acl_that_the_mode_can_express_is_not_stored)
{
    struct pair p = pair_begin();
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    T_OK(set_acl(p.a.v, ino, ACCESS, SHARED));
    T_OK(set_acl(p.b.v, ino, ACCESS, "u::7 g::5 o::1"));
    assert_int_equal(mode_of(p.a.v, ino), 0751);
    assert_int_equal(volume_listxattr(p.a.v, ino, NULL, 0), 0);
    pair_end(&p);
}

TEST(the_two_acls_of_a_directory_change_independently)
{
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    char names[100];
    T_OK(set_acl(p.a.v, dir, ACCESS, TEAM));
    T_OK(set_acl(p.b.v, dir, DEFAULT, "u::7 g::0 o::0"));
    assert_string_equal(get_acl(p.a.v, dir, ACCESS), TEAM);
    T_OK(set_acl(p.a.v, dir, ACCESS, "u::7 g::5 m::1 o::0"));
    assert_string_equal(get_acl(p.b.v, dir, DEFAULT), "u::7 g::0 o::0");
    assert_int_equal(volume_listxattr(p.b.v, dir, names, 100), sizeof(ACCESS "\0" DEFAULT));
    assert_memory_equal(names, ACCESS "\0" DEFAULT, sizeof(ACCESS "\0" DEFAULT));
    T_OK(volume_removexattr(p.b.v, dir, DEFAULT, &root));
    assert_string_equal(get_acl(p.a.v, dir, DEFAULT), "");
    assert_string_equal(get_acl(p.a.v, dir, ACCESS), "u::7 g::5 m::1 o::0");
    pair_end(&p);
}

TEST(an_acl_survives_each_change_of_the_contents)
{
    struct pair p = pair_with_file(O_RDWR);
    put(p.f, "buffered", 0);
    T_OK(set_acl(p.a.v, p.ino, ACCESS, SHARED));
    static const int flags[] = {O_WRONLY, O_WRONLY | O_APPEND, O_WRONLY | O_TRUNC};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        struct volume_file *f = open_file(p.a.v, p.ino, flags[i]);
        put(f, "more", 8);
        T_OK(volume_flush(f));
        volume_file_close(f);
        assert_string_equal(get_acl(p.a.v, p.ino, ACCESS), SHARED);
        assert_string_equal(get_acl(p.b.v, p.ino, ACCESS), SHARED);
    }
    pair_end(&p);
}

TEST(an_acl_leaves_file_capabilities_alone)
{
    struct pair p = pair_begin();
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    T_OK(volume_setxattr(p.a.v, ino, FS_CAPABILITY, "x", 1, 0, &root));
    T_OK(set_acl(p.a.v, ino, ACCESS, SHARED));
    assert_int_equal(volume_getxattr(p.b.v, ino, FS_CAPABILITY, NULL, 0), 1);
    pair_end(&p);
}

TEST(an_acl_clears_setgid_unless_the_caller_is_in_the_group)
{
    struct pair p = pair_begin();
    const uint32_t group = 0;
    const struct volume_caller member = {.uid = 5, .gid = 5, .groups = &group, .n_groups = 1};
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    T_OK(try_chmod(p.a.v, dir, 03755));
    T_OK(set_acl_as(p.a.v, dir, ACCESS, TEAM, &member));
    assert_int_equal(mode_of(p.b.v, dir), 03770);
    T_OK(set_acl_as(p.a.v, dir, ACCESS, TEAM, &user));
    assert_int_equal(mode_of(p.b.v, dir), 01770);
    pair_end(&p);
}

TEST(a_bad_acl_is_refused_and_changes_nothing)
{
    static const char *const bad[] = {
        "u::6 g::0",                          /* no entry for others */
        "u::6 u:5:4 g::0 o::0",               /* no mask */
        "g::0 u::6 o::0",                     /* out of order */
        "u::6 g::0 u:5:4 m::4 o::0",          /* the same */
        "u::6 u::6 g::0 o::0",                /* two owners */
        "u::8 g::0 o::0",                     /* unknown permission */
        "u::6 x::0 g::0 o::0",                /* unknown tag */
        "u::6 g::0 g:4294967295:4 m::4 o::0", /* no id */
    };
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    T_OK(set_acl(p.a.v, dir, ACCESS, TEAM));
    const uint64_t ctime = attr_of(p.b.v, dir).ctime_ns;
    uint8_t value[ACL_XATTR_MAX + ACL_ENTRY_SIZE] = {2};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        T_ERRNO(EINVAL, set_acl(p.a.v, dir, ACCESS, bad[i]));
        T_ERRNO(EINVAL, set_acl(p.a.v, dir, DEFAULT, bad[i]));
    }
    T_ERRNO(EINVAL, volume_setxattr(p.a.v, dir, ACCESS, value, 3, 0, &root));
    T_ERRNO(EINVAL, volume_setxattr(p.a.v, dir, ACCESS, value, 9, 0, &root));
    T_ERRNO(E2BIG, volume_setxattr(p.a.v, dir, ACCESS, value, sizeof(value), 0, &root));
    T_ERRNO(EOPNOTSUPP, volume_setxattr(p.a.v, dir, ACCESS, "\1\0\0\0", 4, 0, &root));
    assert_int_equal(attr_of(p.b.v, dir).ctime_ns, ctime);
    assert_string_equal(get_acl(p.b.v, dir, ACCESS), TEAM);
    assert_string_equal(get_acl(p.b.v, dir, DEFAULT), "");
    pair_end(&p);
}

TEST(only_directories_have_a_default_acl_and_symlinks_have_none_at_all)
{
    struct pair p = pair_begin();
    fs_ino link = make(p.a.v, FS_ROOT, "l", S_IFLNK), file = make_file(p.a.v, FS_ROOT, "f");
    char target[FS_SYMLINK_MAX + 1];
    T_ERRNO(EACCES, set_acl(p.a.v, file, DEFAULT, TEAM));
    T_ERRNO(EOPNOTSUPP, set_acl(p.a.v, link, DEFAULT, TEAM));
    T_ERRNO(EOPNOTSUPP, set_acl(p.a.v, link, ACCESS, TEAM));
    T_ERRNO(EOPNOTSUPP, volume_removexattr(p.a.v, link, ACCESS, &root));
    T_OK(volume_readlink(p.b.v, link, target));
    assert_string_equal(target, "target");
    pair_end(&p);
}

TEST(a_directory_gets_a_new_stamp_when_this_mount_changes_only_its_acl)
{
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    struct inode n;
    uint64_t before = 0, after = 0;
    T_OK(set_acl(p.a.v, dir, ACCESS, TEAM));
    T_EVENTUALLY(attr_of(p.a.v, dir).ino &&
                 cache_valid_until(p.a.cache, clock_boot_ns(), dir, &n, &before));
    T_OK(set_acl(p.a.v, dir, ACCESS, RIVALS));
    (void)cache_valid_until(p.a.cache, clock_boot_ns(), dir, &n, &after);
    assert_int_not_equal(before, after);
    pair_end(&p);
}

/* --- inheriting ------------------------------------------------------------------------------- */

TEST(a_default_acl_takes_the_place_of_the_umask)
{
    struct pair p = pair_begin();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    T_OK(set_acl(p.b.v, dir, DEFAULT, TEAM));
    fs_ino file = make(p.a.v, dir, "f", S_IFREG | 0666),
           sub = make(p.a.v, dir, "s", S_IFDIR | 0757);
    assert_string_equal(get_acl(p.b.v, file, ACCESS), "u::6 u:1000:7 g::5 m::6 o::0");
    assert_string_equal(get_acl(p.b.v, file, DEFAULT), "");
    assert_string_equal(get_acl(p.b.v, sub, ACCESS), "u::7 u:1000:7 g::5 m::5 o::0");
    assert_string_equal(get_acl(p.b.v, sub, DEFAULT), TEAM);
    assert_false(attr_of(p.b.v, make(p.a.v, dir, "l", S_IFLNK)).has_acl);
    T_OK(set_acl(p.b.v, dir, DEFAULT, "u::7 g::7 o::4"));
    file = make(p.a.v, dir, "plain", S_IFREG | 0666);
    assert_int_equal(mode_of(p.b.v, file), 0664);
    assert_false(attr_of(p.b.v, file).has_acl);
    pair_end(&p);
}

TEST(a_file_without_a_name_inherits_too)
{
    struct pair p = pair_begin();
    struct volume_attr a;
    T_OK(set_acl(p.b.v, FS_ROOT, DEFAULT, TEAM));
    T_OK(volume_tmpfile(p.a.v, FS_ROOT, &root, 0640, O_RDWR, &p.f, &a));
    assert_string_equal(get_acl(p.a.v, a.ino, ACCESS), "u::6 u:1000:7 g::5 m::4 o::0");
    pair_end(&p);
}

TEST(a_create_inherits_the_present_default_acl_whatever_its_mount_has_cached)
{
    struct pair p = pair_unpromised();
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    static const char *const acls[] = {TEAM, RIVALS, "u::7 g::5 m::7 o::0", TEAM, ""};
    for (unsigned i = 0; i < ARRAY_LEN(acls); i++) {
        T_OK(set_acl(p.b.v, dir, DEFAULT, acls[i]));
        fs_ino ino = make(p.a.v, dir, numbered(i), S_IFREG | 0777);
        assert_string_equal(get_acl(p.b.v, ino, ACCESS), acls[i]);
    }
    pair_end(&p);
}

TEST(with_write_back_inheriting_and_changing_acls_is_logged)
{
    struct pair p = writeback_pair();
    T_OK(set_acl(p.a.v, p.ino, DEFAULT, TEAM));
    (void)make(p.a.v, p.ino, "first", S_IFDIR | 0777);
    const struct writeback_stats was = stats_of(&p.a);
    fs_ino sub = make(p.a.v, p.ino, "s", S_IFDIR | 0777),
           file = make(p.a.v, sub, "f", S_IFREG | 0777);
    T_OK(set_acl(p.a.v, sub, ACCESS, RIVALS));
    T_OK(set_acl(p.a.v, sub, DEFAULT, SHARED));
    assert_int_equal(stats_of(&p.a).logged, was.logged + 4);
    assert_string_equal(get_acl(p.b.v, file, ACCESS), TEAM);
    assert_string_equal(get_acl(p.b.v, sub, ACCESS), RIVALS);
    assert_string_equal(get_acl(p.b.v, sub, DEFAULT), SHARED);
    pair_end(&p);
}

/* --- checking --------------------------------------------------------------------------------- */

TEST(the_first_class_that_matches_decides_within_the_mask)
{
    static const struct {
        const char *acl;
        int mask;
        bool permits;
    } cases[] = {
        {"u::0 u:1:7 g::0 m::4 o::0", R_OK, true},
        {"u::0 u:1:7 g::0 m::4 o::7", W_OK, false},
        {"u::0 u:1:0 g::7 g:2:7 m::7 o::7", R_OK, false},
        {"u::0 g::0 g:2:7 m::4 o::7", W_OK, false},
        {"u::0 g::0 g:2:4 g:3:2 m::7 o::7", W_OK, true},
        {"u::0 g::0 g:2:4 g:3:2 m::7 o::7", R_OK | W_OK, false},
        {"u::0 u:4:0 g::0 g:4:0 m::1 o::6", R_OK | W_OK, true},
    };
    const uint32_t groups[] = {2, 3};
    const struct volume_caller who = {.uid = 1, .gid = 1, .groups = groups, .n_groups = 2};
    struct pair p = pair_begin();
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        T_OK(set_acl(p.a.v, ino, ACCESS, cases[i].acl));
        assert_int_equal(may(p.b.v, ino, &who, cases[i].mask), cases[i].permits ? 0 : -EACCES);
    }
    pair_end(&p);
}

#define IDS 4 /* users and groups are 1 to this */

static void append_entries(GString *text, struct rng *r, char tag)
{
    g_string_append_printf(text, "%c::%u ", tag, (unsigned)rng_below(r, 8));
    for (unsigned id = 1; id <= IDS; id++)
        if (rng_below(r, 3) == 0)
            g_string_append_printf(text, "%c:%u:%u ", tag, id, (unsigned)rng_below(r, 8));
}

static char *random_acl(struct rng *r)
{
    GString *text = g_string_new(NULL);
    append_entries(text, r, 'u');
    append_entries(text, r, 'g');
    g_string_append_printf(text, "m::%u ", (unsigned)rng_below(r, 8));
    g_string_append_printf(text, "o::%u", (unsigned)rng_below(r, 8));
    return g_string_free(text, FALSE);
}

/* The raw system calls change only this thread. */
static int kernel_access(int fd, const struct volume_caller *who, int mask)
{
    assert_int_equal(syscall(SYS_setgroups, who->n_groups, who->groups), 0);
    (void)setfsgid(who->gid);
    (void)setfsuid(who->uid);
    int rc = syscall(SYS_faccessat2, fd, "", mask, AT_EACCESS | AT_EMPTY_PATH) ? -errno : 0;
    (void)setfsuid(0);
    (void)setfsgid(0);
    return rc;
}

static int set_local_acl(int fd, const char *text)
{
    const struct acl acl = acl_of(text);
    uint8_t value[ACL_XATTR_MAX];
    return fsetxattr(fd, ACCESS, value, acl_to_xattr(&acl, value), 0);
}

TEST(random_acls_modes_and_callers_get_the_kernels_answer)
{
    int fd = open(t_path(t_tmpdir(), "f"), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    if (geteuid() != 0 || fchown(fd, 1, 1) || set_local_acl(fd, SHARED) ||
        kernel_access(fd, &root, R_OK)) {
        (void)close(fd);
        print_message("needs root, ACLs in TMPDIR and Linux 5.8\n");
        skip();
    }
    struct pair p = pair_begin();
    struct rng r = t_rng();
    struct volume_attr a = {.uid = 1, .gid = 1};
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    T_OK(volume_setattr(p.a.v, ino, &root, VOLUME_UID | VOLUME_GID, &a, &a));
    for (unsigned round = 0; round < 200; round++) {
        g_autofree char *text = random_acl(&r);
        T_OK(set_local_acl(fd, text));
        T_OK(set_acl(p.a.v, ino, ACCESS, text));
        if (round % 2) {
            uint32_t mode = (uint32_t)rng_below(&r, 01000);
            T_OK(fchmod(fd, mode));
            T_OK(try_chmod(p.a.v, ino, mode));
        }
        for (unsigned i = 0; i < 50; i++) {
            uint32_t ids[4];
            for (size_t k = 0; k < ARRAY_LEN(ids); k++)
                ids[k] = (uint32_t)rng_below(&r, IDS + 2);
            const struct volume_caller who = {.uid = ids[0],
                                              .gid = ids[1],
                                              .groups = ids + 2,
                                              .n_groups = i % 3,
                                              .capable = ids[0] == 0};
            int mask = 1 + (int)rng_below(&r, 7);
            assert_int_equal(may(p.b.v, ino, &who, mask), kernel_access(fd, &who, mask));
        }
    }
    (void)close(fd);
    pair_end(&p);
}

T_MAIN()
