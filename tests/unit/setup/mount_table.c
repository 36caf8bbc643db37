/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/setup/mount_table.h"

#include "tests/lib/t.h"

#define KV   "/c.conf /kv fuse.raftfs "
#define SAFE KV "nosuid,nodev\n"

static void becomes(const char *before, const char *after)
{
    g_autoptr(GPtrArray) table = mount_table_parse(before);
    for (guint i = 0; i < table->len; i++) {
        (void)mount_table_restrict(table, table->pdata[i]);
        assert_false(mount_table_restrict(table, table->pdata[i]));
    }
    g_autofree char *text = mount_table_format(table);
    assert_string_equal(text, after);
}

static void stays(const char *text)
{
    becomes(text, text);
}

TEST(a_clusters_line_gets_nosuid_and_nodev)
{
    becomes(KV "defaults,_netdev\t0  0 # x\n", KV "defaults,_netdev,nosuid,nodev\t0  0 # x\n");
    becomes(KV, KV "nosuid,nodev ");
    becomes("none /kv fuse.raftfs conf=/c", "none /kv fuse.raftfs conf=/c,nosuid,nodev");
}

TEST(an_explicit_suid_or_dev_stays)
{
    becomes(KV "suid", KV "suid,nodev");
    becomes(KV "dev,log=suid", KV "dev,log=suid,nosuid");
    stays(KV "dev,suid\n/kv/a /a none bind,ro");
}

TEST(other_lines_stay_as_they_are)
{
    stays("");
    stays(" #" KV "rw\n\n/dev/x\t/  ext4 rw\r\nbroken\\\nnone /p fuse.raftfs data=/d\n");
    stays(SAFE "/kv2/a /a none bind,ro");
    stays(SAFE "tmp /kv/t tmpfs rw\n/kv/t/a /a none bind,ro");
    stays("/a /b none bind,ro\n/b /a none bind,ro");
}

TEST(a_bind_mount_needs_them_only_if_it_has_flags_of_its_own)
{
    stays(SAFE "/kv/a /a none bind,_netdev");
    becomes(SAFE "/kv/a /a none bind\n/a/b /b none rbind,ro",
            SAFE "/kv/a /a none bind\n/a/b /b none rbind,ro,nosuid,nodev");
}

TEST(a_mount_point_is_found_without_its_escapes_and_slashes)
{
    g_autoptr(GPtrArray) table = mount_table_parse("/c /mnt//a\\0401/ fuse.raftfs rw");
    assert_true(mount_table_has_raftfs(table, "/mnt/a 1"));
}

T_MAIN(T(a_clusters_line_gets_nosuid_and_nodev), T(an_explicit_suid_or_dev_stays),
       T(other_lines_stay_as_they_are), T(a_bind_mount_needs_them_only_if_it_has_flags_of_its_own),
       T(a_mount_point_is_found_without_its_escapes_and_slashes))
