/* SPDX-License-Identifier: Apache-2.0 */
/* Who may open a file that a CREATE finds; the test is /proc and the volume. */
#include <errno.h>
#include <fcntl.h>
#include "fs/acl/acl.h"
#include "fs/fuse/daemon.h"
#include "tests/lib/t.h"

#define OWNER 1000
#define GROUP 100
#define OTHER 1001

static struct scene {
    bool hidden, capable, member, open;
    uint32_t dir_mode;
} scene;

static const struct capabilities *read_scene(struct capability_source *self UNUSED)
{
    static struct capabilities c;
    c.effective = scene.capable ? UINT64_MAX : 0;
    return scene.hidden ? NULL : &c;
}
static struct capability_source proc = {read_scene};

void request_groups(struct request *r)
{
    static const uint32_t group = GROUP;
    r->who.groups = &group;
    r->who.n_groups = scene.member && !scene.hidden;
}

bool volume_is_open(struct volume *v UNUSED, fs_ino ino UNUSED)
{
    return scene.open;
}

int volume_getattr(struct volume *v UNUSED, fs_ino ino, struct volume_attr *ret)
{
    *ret = (struct volume_attr){.ino = ino, .mode = S_IFDIR | scene.dir_mode};
    return 0;
}

int volume_access(struct volume *v UNUSED, const struct volume_attr *a,
                  const struct volume_caller *who, int mask)
{
    return acl_permits(NULL, a, who, mask) ? 0 : -EACCES;
}

bool attr_cache_has(struct kcache *k UNUSED, fs_ino ino UNUSED)
{
    return false;
}

static int check(struct scene s, uint32_t uid, uint32_t mode, int flags)
{
    struct daemon d = {0};
    struct request r = {.d = &d, .who = {.uid = uid, .gid = uid, .source = &proc}};
    const struct volume_attr a = {
        .ino = 5, .mode = mode & S_IFMT ? mode : S_IFREG | mode, .uid = OWNER, .gid = GROUP};
    scene = s;
    return permission_check_existing(&r, FS_ROOT, &a, flags | O_CREAT);
}

static const struct scene plain;

TEST(the_mode_of_the_file_decides)
{
    assert_int_equal(check(plain, OWNER, 0644, O_RDWR), 0);
    assert_int_equal(check(plain, OWNER, 0444, O_WRONLY), -EACCES);
    assert_int_equal(check(plain, OTHER, 0644, O_RDONLY), 0);
    assert_int_equal(check(plain, OTHER, 0644, O_RDONLY | O_TRUNC), -EACCES);
    assert_int_equal(check(plain, OTHER, 0660, O_RDWR), -EACCES);
    assert_int_equal(check((struct scene){.member = true}, OTHER, 0660, O_RDWR), 0);
}

TEST(capabilities_count_whatever_the_uid)
{
    assert_int_equal(check((struct scene){.capable = true}, 0, 0600, O_RDWR), 0);
    assert_int_equal(check(plain, 0, 0600, O_RDWR), -EACCES);
    assert_int_equal(check((struct scene){.capable = true}, OTHER, 0600, O_RDWR), 0);
    assert_int_equal(check((struct scene){.hidden = true}, 0, 0600, O_RDWR), -ESTALE);
}

TEST(the_kernel_decides_where_unknown_groups_matter)
{
    assert_int_equal(check((struct scene){.hidden = true}, OTHER, 0606, O_RDWR), -ESTALE);
    assert_int_equal(check((struct scene){.hidden = true}, OTHER, 0666, O_RDWR), 0);
}

TEST(a_program_that_may_be_running_is_not_truncated)
{
    assert_int_equal(check((struct scene){.open = true}, OWNER, 0755, O_RDWR | O_TRUNC), -ESTALE);
}

TEST(nothing_but_a_regular_file_is_opened)
{
    assert_int_equal(check(plain, OWNER, S_IFDIR | 0777, O_RDONLY), -EISDIR);
    assert_int_equal(check(plain, OWNER, S_IFLNK | 0777, O_RDONLY), -ESTALE);
}

TEST(a_sticky_directory_protects_as_this_kernel_is_set_to)
{
    char *level;
    assert_true(g_file_get_contents("/proc/sys/fs/protected_regular", &level, NULL, NULL));
    assert_int_equal(check((struct scene){.dir_mode = 01777}, OTHER, 0666, O_RDWR),
                     *level == '0' ? 0 : -EACCES);
    assert_int_equal(check((struct scene){.dir_mode = 01777}, OWNER, 0666, O_RDWR), 0);
    g_free(level);
}

TEST(a_former_owner_changes_no_acl)
{
    struct daemon d = {0};
    struct request r = {.d = &d, .who = {.uid = OTHER, .gid = OTHER, .source = &proc}};
    scene = plain;
    assert_int_equal(permission_check_acl(&r, 5, ACL_XATTR_DEFAULT), -EPERM);
    assert_int_equal(permission_check_acl(&r, 5, "user.a"), 0);
    scene.capable = true;
    assert_int_equal(permission_check_acl(&r, 5, ACL_XATTR_ACCESS), 0);
}

T_MAIN()
