/* SPDX-License-Identifier: Apache-2.0 */
/* Who may open a file that a CREATE finds, or change its attributes; the test is /proc and the volume. */
#include <errno.h>
#include <fcntl.h>
#include "fs/acl/acl.h"
#include "fs/fuse/daemon.h"
#include "tests/lib/t.h"

#define OWNER 1000
#define GROUP 100
#define OTHER 1001

static struct scene {
    bool hidden, capable, member, open, old_kernel;
    uint32_t dir_mode;
    uint32_t file_mode; /* unless 0, every inode is a file of OWNER */
    unsigned proc_reads, getattrs;
} scene;

static const struct capabilities *read_scene(struct capability_source *self UNUSED)
{
    static struct capabilities c;
    scene.proc_reads++;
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
    scene.getattrs++;
    *ret = (struct volume_attr){.ino = ino, .mode = S_IFDIR | scene.dir_mode};
    if (scene.file_mode)
        *ret = (struct volume_attr){.ino = ino, .mode = S_IFREG | scene.file_mode, .uid = OWNER};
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

bool channel_clears_setid(void)
{
    return !scene.old_kernel;
}

bool caller_shares_namespace(const struct volume_caller *who UNUSED)
{
    scene.proc_reads++;
    return true;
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

/* Sets the mode 0755, or OWNER, or times, on a file with the mode 04755. */
static int set(struct scene s, uint32_t uid, unsigned which)
{
    struct daemon d = {0};
    struct request r = {.d = &d, .who = {.uid = uid, .gid = uid, .source = &proc}};
    const struct volume_attr want = {.mode = S_IFREG | 0755, .uid = OWNER};
    scene = s;
    scene.file_mode = 04755;
    return permission_check_setattr(&r, 5, which, &want);
}

TEST(a_stranger_may_clear_setuid_only_where_the_kernel_does_that_for_a_write)
{
    assert_int_equal(set(plain, OTHER, VOLUME_MODE), -EPERM);
    assert_int_equal(set((struct scene){.old_kernel = true}, OTHER, VOLUME_MODE), 0);
}

TEST(the_owner_sets_attributes_without_a_read_of_proc)
{
    assert_int_equal(set(plain, OWNER, VOLUME_MODE | VOLUME_UID | VOLUME_ATIME | VOLUME_MTIME), 0);
    assert_int_equal(scene.proc_reads, 0);
}

TEST(root_sets_owners_and_times_without_any_read)
{
    assert_int_equal(set((struct scene){.open = true}, 0, VOLUME_UID | VOLUME_MTIME), 0);
    assert_int_equal(scene.proc_reads + scene.getattrs, 0);
}

TEST(root_needs_a_capability_for_the_mode_of_an_open_file)
{
    assert_int_equal(set((struct scene){.open = true}, 0, VOLUME_MODE), -EPERM);
    assert_int_equal(set((struct scene){.open = true, .capable = true}, 0, VOLUME_MODE), 0);
}

T_MAIN()
