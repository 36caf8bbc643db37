/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/mount_unit.h"

#include "tests/lib/t.h"

TEST(a_mount_unit_is_recognised_with_cgroups_v1_hybrid_and_v2)
{
    assert_true(is_in_mount_unit("2:cpu,cpuacct:/\n1:name=systemd:/system.slice/kv.mount\n"));
    assert_true(
        is_in_mount_unit("2:cpu:/\n1:name=systemd:/a.slice/kv.mount\n0::/a.slice/kv.mount\n"));
    assert_true(is_in_mount_unit("11:name=systemd:/system.slice/kv.mount\n0::/\n"));
    assert_true(is_in_mount_unit("0::/system.slice/mnt-a:b\\x20c.mount\n"));
}

TEST(other_control_groups_are_no_mount_units)
{
    assert_false(is_in_mount_unit(""));
    assert_false(is_in_mount_unit("0::/system.slice/kv.mount.service\n"));
    assert_false(is_in_mount_unit("2:cpu:/kv.mount\n0::/user.slice/session-1.scope\n"));
}

T_MAIN()
