/* SPDX-License-Identifier: Apache-2.0 */
/* The LOOKUPs of a rename(2), as one thread sends them; the test is the volume and the clock. */
#include <errno.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/daemon.h"
#include "tests/lib/t.h"

#define THREAD 77

static uint64_t now_ns = 1000000000;
static bool both;  /* names lead to the inode at one moment */
static bool moved; /* the kernel relied on another name of the directory */

static struct caller_call call;
static bool apart; /* the last answer has an alias */

struct caller_call caller_call(pid_t pid UNUSED)
{
    return call;
}

void volume_unref(struct volume *v UNUSED, fs_ino ino UNUSED, uint64_t count UNUSED)
{
}

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

bool dentry_cache_moved(struct kcache *k UNUSED, fs_ino dir UNUSED, const char *name UNUSED,
                        fs_ino ino UNUSED, uint64_t at_ns)
{
    assert_in_range(at_ns, 0, now_ns - KERNEL_DELAY_NS / 2);
    return moved;
}

int volume_same(struct volume *v UNUSED, const struct volume_attr *a UNUSED, fs_ino dir UNUSED,
                const char *name UNUSED, fs_ino other_dir UNUSED, const char *other UNUSED)
{
    return !both;
}

static struct volume_attr found;

int volume_lookup_ref(struct volume *v UNUSED, fs_ino dir UNUSED, const char *name UNUSED,
                      struct volume_attr *ret)
{
    *ret = found;
    return 0;
}

/* The answer to a LOOKUP that took so long. */
static int look(const char *name, fs_ino ino, uint32_t type, uint64_t took_ns)
{
    static struct daemon d;
    if (!d.threads)
        d.threads = threads_create();
    struct request r = {.d = &d, .who = {.pid = THREAD}, .began_ns = now_ns};
    struct volume_attr a = {.ino = ino, .mode = type};
    now_ns += took_ns;
    found = a;
    int rc = rename_lookup_check(&r, FS_ROOT, name, &a);
    apart = r.apart;
    return rc;
}

TEST(two_names_of_a_file_that_it_never_had_at_one_moment_are_looked_for_again)
{
    assert_int_equal(look("old", 5, S_IFREG, 0), 0);
    assert_int_equal(look("new", 5, S_IFREG, 0), -ESTALE);
    assert_int_equal(look("new", 5, S_IFREG, 0), 0);
}

TEST(two_links_of_a_file_are_found)
{
    both = true;
    assert_int_equal(look("f", 6, S_IFREG, 0), 0);
    assert_int_equal(look("g", 6, S_IFREG, 0), 0);
}

/* The kernel may have taken the old name from its memory, and this is where the directory is now. */
TEST(a_directory_that_was_moved_and_is_found_late_gets_an_alias)
{
    moved = true;
    assert_int_equal(look("new", 7, S_IFDIR, 0), 0);
    assert_false(apart);
    assert_int_equal(look("new", 7, S_IFDIR, KERNEL_DELAY_NS), 0);
    assert_true(apart);
}

/* An alias would detach what is mounted below it. */
TEST(a_directory_that_is_found_late_where_it_was_is_found)
{
    moved = false;
    assert_int_equal(look("slow", 9, S_IFDIR, KERNEL_DELAY_NS), 0);
    assert_false(apart);
}

TEST(a_call_that_is_known_to_rename_gets_an_alias_and_no_error)
{
    both = false;
    call.kind = CALL_RENAMES;
    assert_int_equal(look("old", 10, S_IFREG, 0), 0);
    assert_false(apart);
    assert_int_equal(look("new", 10, S_IFREG, 0), 0);
    assert_true(apart);
}

TEST(a_call_that_is_known_not_to_rename_finds_the_file)
{
    both = false;
    call.kind = CALL_CREATES;
    assert_int_equal(look("old", 11, S_IFREG, 0), 0);
    assert_int_equal(look("new", 11, S_IFREG, 0), 0);
    assert_false(apart);
}

T_MAIN()
