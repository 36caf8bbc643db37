/* SPDX-License-Identifier: Apache-2.0 */
/* link(2) while the links of a file change; the test is the kernel, /proc and the volume. */
#include <errno.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/daemon.h"
#include "tests/lib/t.h"

#define USER 1000

static struct daemon mount;
static struct volume_attr named; /* what "f" leads to; no other file has links */
static unsigned runnable;        /* for so many more looks */

uint64_t clock_mono_ns(void)
{
    return 1;
}

struct caller_call caller_call(pid_t pid UNUSED)
{
    return (struct caller_call){CALL_CREATES, 1};
}

bool caller_is_runnable(pid_t pid UNUSED)
{
    return runnable > 0 && --runnable > 0;
}

bool volume_is_open(struct volume *v UNUSED, fs_ino ino UNUSED)
{
    return true;
}

int volume_lookup(struct volume *v UNUSED, fs_ino dir UNUSED, const char *name UNUSED,
                  struct volume_attr *ret)
{
    *ret = named;
    return 0;
}

int volume_getattr(struct volume *v UNUSED, fs_ino ino, struct volume_attr *ret)
{
    *ret = ino == named.ino ? named : (struct volume_attr){.ino = ino};
    return 0;
}

int volume_link(struct volume *v UNUSED, fs_ino ino, fs_ino dir UNUSED, const char *name UNUSED,
                const struct volume_caller *who UNUSED, struct volume_attr *ret)
{
    *ret = named;
    return ino == named.ino ? 0 : -ENOENT;
}

static struct request request_of(uint32_t pid)
{
    if (!mount.threads)
        mount.threads = threads_create();
    return (struct request){.d = &mount, .who = {.uid = USER, .pid = pid}};
}

static void replace(uint32_t mode)
{
    named = (struct volume_attr){.ino = named.ino + 1, .mode = S_IFREG | mode, .nlink = 2};
}

/* The name is looked up, and replaced by a file of this mode before the LINK comes. */
static int link_late(struct request *r, uint32_t mode, struct volume_attr *ret)
{
    fs_ino found = named.ino;
    link_race_found(r, FS_ROOT, "f", &named);
    replace(mode);
    return link_race_link(r, found, FS_ROOT, "g", ret);
}

TEST(a_name_that_is_replaced_at_both_tries_is_linked_as_it_is_then)
{
    struct request r = request_of(1);
    struct volume_attr a;
    replace(0666);
    assert_int_equal(link_late(&r, 0666, &a), -ESTALE);
    assert_int_equal(link_late(&r, 0666, &a), 0);
    assert_int_equal(a.ino, named.ino);
}

TEST(no_file_is_linked_that_the_kernel_might_have_refused)
{
    struct request r = request_of(2);
    struct volume_attr a;
    replace(0666);
    assert_int_equal(link_late(&r, 0666, &a), -ESTALE);
    assert_int_equal(link_late(&r, 0600, &a), -ENOENT);
}

TEST(a_descriptor_of_a_replaced_file_links_no_other_file)
{
    struct request r = request_of(3);
    struct volume_attr a;
    replace(0666);
    fs_ino open = named.ino;
    assert_int_equal(link_late(&r, 0666, &a), -ESTALE);
    assert_int_equal(link_race_link(&r, open, FS_ROOT, "g", &a), -ENOENT);
}

TEST(the_new_count_waits_until_the_unlinking_thread_has_run)
{
    struct request unlinker = request_of(4), reader = request_of(5);
    replace(0666);
    link_race_found(&unlinker, FS_ROOT, "f", &named);
    link_race_unlink_end(link_race_unlink_begin(&unlinker, FS_ROOT, "f"));
    runnable = 3;
    link_race_await(&reader, named.ino + 1);
    link_race_await(&unlinker, named.ino);
    assert_int_equal(runnable, 3);
    link_race_await(&reader, named.ino);
    assert_int_equal(runnable, 0);
}

T_MAIN()
