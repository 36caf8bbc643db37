/* SPDX-License-Identifier: Apache-2.0 */
/* Who is privileged; the test is /proc. */
#include <sys/stat.h>
#include <unistd.h>
#include "fs/acl/acl.h"
#include "tests/lib/t.h"

#define FIRST 100000 /* of the IDs that the nested namespace maps */
#define COUNT 65536

static const struct capabilities *shown;
static unsigned reads;

static const struct capabilities *read_shown(struct capability_source *self UNUSED)
{
    reads++;
    return shown;
}

static struct volume_caller process(uint32_t uid, const struct capabilities *c)
{
    static struct capability_source source = {read_shown};
    shown = c;
    reads = 0;
    return (struct volume_caller){.uid = uid, .gid = uid, .source = &source};
}

static const struct capabilities nested = {
    .effective = UINT64_MAX, .nested = true, {1, {{FIRST, COUNT}}}, {2, {{7, 1}, {FIRST, COUNT}}}};

TEST(root_without_capabilities_is_not_privileged)
{
    const struct volume_caller who = process(0, &(struct capabilities){0});
    assert_false(capable_on_mount(&who, CAP_SYS_ADMIN));
    assert_false(capable_on_inode(&who, CAP_FOWNER, 5, 5));
}

TEST(a_user_has_just_the_capabilities_that_it_was_given)
{
    const struct volume_caller who = process(9, &(struct capabilities){CAP_BIT(CAP_FOWNER)});
    assert_true(capable_on_inode(&who, CAP_FOWNER, 5, 5));
    assert_false(capable_on_inode(&who, CAP_FSETID, 5, 5));
}

TEST(a_nested_namespace_must_map_the_owner_and_the_group)
{
    const struct volume_caller who = process(FIRST, &nested);
    assert_true(capable_on_inode(&who, CAP_FOWNER, FIRST + COUNT - 1, 7));
    assert_false(capable_on_inode(&who, CAP_FOWNER, FIRST + COUNT, 7));
    assert_false(capable_on_inode(&who, CAP_FOWNER, FIRST - 1, 7));
    assert_false(capable_on_inode(&who, CAP_FOWNER, FIRST + 1, 8));
    assert_true(owner_or_capable(&who, FIRST + 1));
    assert_false(capable_on_mount(&who, CAP_SYS_ADMIN));
}

TEST(what_the_kernel_has_found_is_not_asked_again)
{
    struct volume_caller who = process(0, &nested);
    who.granted = CAP_BIT(CAP_FOWNER);
    who.refused = CAP_BIT(CAP_FSETID);
    assert_true(capable_on_mount(&who, CAP_FOWNER));
    assert_false(capable_on_inode(&who, CAP_FSETID, FIRST, FIRST));
    assert_int_equal(reads, 0);
}

TEST(a_capability_is_presumed_only_of_a_hidden_process)
{
    struct volume_caller who = process(0, NULL);
    who.presumed = CAP_BIT(CAP_FOWNER);
    assert_true(capable_on_mount(&who, CAP_FOWNER));
    assert_false(capable_on_mount(&who, CAP_SYS_ADMIN));
    shown = &(struct capabilities){0};
    assert_false(capable_on_mount(&who, CAP_FOWNER));
}

TEST(capabilities_are_not_read_if_the_mode_permits)
{
    const struct volume_caller who = process(9, &nested);
    assert_true(acl_permits(NULL, &(struct volume_attr){.mode = S_IFREG | 0644}, &who, R_OK));
    assert_true(acl_may_setgid(&who, 5, 9));
    assert_int_equal(reads, 0);
}

TEST(the_capability_to_read_neither_writes_nor_executes)
{
    const struct volume_attr file = {.mode = S_IFREG | 0700}, dir = {.mode = S_IFDIR};
    const struct volume_caller who =
        process(9, &(struct capabilities){CAP_BIT(CAP_DAC_READ_SEARCH)});
    assert_true(acl_permits(NULL, &file, &who, R_OK));
    assert_true(acl_permits(NULL, &dir, &who, R_OK | X_OK));
    assert_false(acl_permits(NULL, &file, &who, X_OK));
    assert_false(acl_permits(NULL, &dir, &who, W_OK));
}

T_MAIN()
