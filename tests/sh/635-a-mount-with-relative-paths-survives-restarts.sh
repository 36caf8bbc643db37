#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# Relative paths in a configuration count from the directory in which raftfs was run, also for later serving processes.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
mkdir etc && cp -p cluster/ca.crt cluster/client.* etc && sed -i "s,$T/cluster/,," etc/client.conf && cd etc || fail "copy"
mount_with "$T/m" -o conf=client.conf || fail "mount"
cd .. && echo hello >m/file || fail "write"

expect_restart
raftfs --restart m || fail "restart"
expect_restart
kill -KILL "$(server_pid "$T/m")"
wait_for 30 grep -q hello m/file || fail "no file after a crash"
has_left() { [ "$(readlink "/proc/$(server_pid "$T/m")/cwd")" = / ]; }
wait_for 30 has_left || fail "the serving process keeps the directory busy"
