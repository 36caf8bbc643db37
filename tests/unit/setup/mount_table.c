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

TEST(every_form_of_a_clusters_line_is_restricted)
{
    static const char *const forms[] = {
        "raftfs#/c /kv fuse rw",      "/opt/raftfs#/c /kv fuse3 rw",
        "raftfs /kv fuse conf=/c",    "raftfs# /kv ext4,fuse conf=/c",
        "/c /kv fuse./opt/raftfs rw", "/c /kv raftfs rw",
        "c.conf /kv fuse.raftfs rw",  "/c /kv fuse.raftfs x-note=\"a,suid,nodev,data,b\"",
    };
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        g_autofree char *restricted = g_strconcat(forms[i], ",nosuid,nodev", NULL);
        becomes(forms[i], restricted);
    }
    stays("raftfs /p fuse rw\nraftfs#mine /q fuse replicas=3\nsshfs#h:/raftfs /s fuse rw");
}

TEST(the_last_of_two_opposite_options_counts)
{
    becomes(KV "suid,nosuid,nodev,dev\n/kv/a /a none bind,ro",
            KV "suid,nosuid,nodev,dev\n/kv/a /a none bind,ro,nosuid");
}

static bool is_doubtful(const char *text, bool is_mounted)
{
    g_autoptr(GPtrArray) table = mount_table_parse(text);
    return mount_table_is_doubtful(table, table->pdata[0], is_mounted);
}

TEST(an_unknown_line_is_doubtful_if_it_may_give_an_unsafe_raftfs)
{
    assert_true(is_doubtful("wrapper#/c /kv fuse rw", true));
    assert_true(is_doubtful("/link/a /a none bind,ro", true));
    assert_false(is_doubtful("wrapper#/c /kv fuse rw", false));
    assert_false(is_doubtful("wrapper#/c /kv fuse nosuid,dev", true));
    assert_false(is_doubtful("/p/a /a none bind,ro\nnone /p fuse.raftfs data=/d", true));
}

static void retries_are(const char *options, bool present, bool from_boot)
{
    g_autofree char *text = g_strconcat(KV "_netdev,", options, NULL);
    g_autoptr(GPtrArray) table = mount_table_parse(text);
    assert_int_equal(mount_line_has_retries(table->pdata[0]), present);
    assert_int_equal(mount_line_is_retried(table->pdata[0]), from_boot);
}

TEST(a_line_that_names_units_is_retried_from_the_boot_only_if_every_boot_starts_one)
{
    retries_are("nofail", true, true);
    retries_are("x-systemd.wanted-by=a.service", true, false);
    retries_are("x-systemd.required-by=a.service", true, false);
    retries_are("x-systemd.wanted-by=multi-user.target,x-systemd.wanted-by=a.service", true, true);
}

TEST(a_named_unit_overrides_noauto_except_for_an_automount)
{
    retries_are("noauto", false, false);
    retries_are("noauto,x-systemd.wanted-by=a.service", true, false);
    retries_are("noauto,x-systemd.automount,x-systemd.wanted-by=a.service", false, false);
}

T_MAIN()
