/* SPDX-License-Identifier: Apache-2.0 */
/* For which mounts of fstab an attempt waits, and for how long. The tables are files, so no autofs is needed. */
#include "mr/service/worker/late_mounts.h"
#include "tests/lib/t.h"

#include <glib.h>
#include <stdlib.h>
#include <unistd.h>

#define LINE   "/c.conf /no/kv fuse.raftfs _netdev,x-systemd.automount 0 0\n"
#define ROOT   "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
#define AUTOFS ROOT "2 1 0:40 / /no/kv rw - autofs systemd-1 rw\n"
#define RAFTFS AUTOFS "3 2 0:41 / /no/kv rw - fuse.raftfs /c.conf rw,user_id=0\n"
#define NAMES  "sh /no/kv/s.sh"

static void take_table(struct late_mounts *l, const char *fstab, const char *mountinfo)
{
    g_autofree char *path = g_build_filename(t_tmpdir(), "table", NULL);
    assert_true(g_file_set_contents(path, mountinfo, -1, NULL));
    struct libmnt_table *mounts = mnt_new_table_from_file(path);
    assert_true(g_file_set_contents(path, fstab, -1, NULL));
    T_OK(setenv("LIBMOUNT_FSTAB", path, 1));
    late_mounts_take_table(l, mounts);
    mnt_unref_table(mounts);
}

static struct late_mounts *create(const char *fstab, const char *mountinfo)
{
    struct late_mounts *l = late_mounts_create();
    take_table(l, fstab, mountinfo);
    return l;
}

static bool waits(const char *fstab, const char *mountinfo, const char *commands)
{
    struct late_mounts *l = create(fstab, mountinfo);
    const bool found = late_mounts_find_missing(l, commands, 1);
    late_mounts_destroy(l);
    return found;
}

TEST(without_autofs_only_commands_that_name_the_mount_point_wait)
{
    assert_true(waits(LINE, ROOT, NAMES));
    assert_true(waits(LINE, ROOT, "cd '/no/kv'"));
    assert_true(waits(LINE, ROOT, "perl -I/no/kv/lib"));
    assert_false(waits(LINE, ROOT, "cat /no/kv2 /old/no/kv/x"));
}

TEST(only_a_mount_of_a_cluster_that_can_come_is_waited_for)
{
    static const char noauto[] = "raftfs#/c.conf /no/kv/ fuse noauto,x-systemd.automount\n";
    assert_true(waits(noauto, AUTOFS, NAMES));
    assert_false(waits(noauto, ROOT, NAMES));
    assert_false(waits(LINE, RAFTFS, NAMES));
    assert_false(waits("server:/ /no/kv nfs x-systemd.automount\n", AUTOFS, NAMES));
    assert_false(waits("none /no/kv fuse.raftfs data=/store\n", AUTOFS, NAMES));
}

TEST(a_mount_point_behind_a_symbolic_link_is_not_missed)
{
    g_autofree char *link = g_build_filename(t_tmpdir(), "link", NULL);
    g_autofree char *line = g_strdup_printf("/c.conf %s/kv fuse.raftfs _netdev 0 0\n", link);
    g_autofree char *commands = g_strdup_printf("sh %s/kv/s.sh", link);
    assert_true(waits(line, RAFTFS, commands));
    T_OK(symlink("/no", link));
    assert_false(waits(line, RAFTFS, commands));
}

TEST(all_attempts_share_one_wait_which_is_longer_if_they_name_the_automount)
{
    struct late_mounts *l = create(LINE, AUTOFS);
    assert_string_equal(late_mounts_find_missing(l, "./s.sh", 0), "/no/kv");
    assert_null(late_mounts_find_missing(l, "./s.sh", LATE_UNNAMED_MS));
    assert_non_null(late_mounts_find_missing(l, NAMES, LATE_NAMED_MS - 1));
    assert_null(late_mounts_find_missing(l, NAMES, LATE_NAMED_MS));
    assert_null(late_mounts_find_missing(l, NAMES, 2 * LATE_NAMED_MS));
    late_mounts_destroy(l);
}

TEST(long_tasks_do_not_wait_again_for_a_mount_that_stays_away)
{
    struct late_mounts *l = create(LINE, ROOT);
    assert_non_null(late_mounts_find_missing(l, NAMES, 0));
    assert_null(late_mounts_find_missing(l, NAMES, 3 * LATE_NAMED_MS));
    late_mounts_destroy(l);
}

TEST(the_wait_begins_anew_if_the_mount_has_answered_or_may_have_been_there)
{
    struct late_mounts *l = create(LINE, AUTOFS);
    assert_non_null(late_mounts_find_missing(l, NAMES, 0));
    late_mounts_forget(l, "/no/kv");
    assert_non_null(late_mounts_find_missing(l, NAMES, LATE_NAMED_MS));
    take_table(l, LINE, AUTOFS);
    assert_non_null(late_mounts_find_missing(l, NAMES, 2 * LATE_NAMED_MS + 1));
    late_mounts_destroy(l);
}

T_MAIN(T(without_autofs_only_commands_that_name_the_mount_point_wait),
       T(only_a_mount_of_a_cluster_that_can_come_is_waited_for),
       T(a_mount_point_behind_a_symbolic_link_is_not_missed),
       T(all_attempts_share_one_wait_which_is_longer_if_they_name_the_automount),
       T(long_tasks_do_not_wait_again_for_a_mount_that_stays_away),
       T(the_wait_begins_anew_if_the_mount_has_answered_or_may_have_been_there))
