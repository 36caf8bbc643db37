#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# An upgrade is refused if the new process could not serve. One that waits for the cluster after a crash ends with
# SIGTERM or umount.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 1
mount_kind signalled
mount_kind unmounted
echo text >signalled/f || fail "write"
expect_fail raftfs --restart -o ro signalled -- "nothing else"

say "a read-only certificate, by a relative path"
ctl cert add reader --read-only >said && ln -s reader.conf cluster/mine.conf || fail "cert add"
mkdir reader && mount_with "$T/reader" -o "conf=cluster/mine.conf,log=$T/reader.log" || fail "mount"
exec 5<reader/f
upgrade reader
crash "$T/reader"
same "$(cat <&5)" text "an open file"
exec 5<&-
same "$(ctl session list | grep -c "$T/reader")" 1 "its entries in the list of sessions"

say "a configuration that has changed"
ln -sf client.conf cluster/mine.conf
expect_fail raftfs --restart reader -- "kind of certificate"
rm cluster/mine.conf
expect_fail raftfs --restart reader -- "mine.conf"
crash "$T/reader"
wait_for 20 grep -q "waiting for the cluster.*mine.conf" reader.log || fail "it does not wait for its configuration"
ln -s reader.conf cluster/mine.conf
same "$(cat reader/f)" text "the file"

say "a private store whose new raftfsd does not run"
programs_for_all installed
PATH=$T/installed:$PATH
mount_kind private
rm installed/raftfsd && cp /bin/false installed/raftfsd
expect_fail raftfs --restart private -- "raftfsd does not run"
touch private/f || fail "the old store"

say "no cluster"
node_kill 1 STOP
crash "$T/signalled"
crash "$T/unmounted"
expect_fail raftfs --restart "$T/signalled" -- "still starting"
holders="$(mount_pid "$T/signalled") $(mount_pid "$T/unmounted")"
kill "${holders% *}" && timeout 30 umount "$T/unmounted" || fail "kill or unmount"
expect_fail raftfs --restart "$T/reader" -- "cannot reach the cluster"
has_ended() { ! grep -qs . "/proc/$1/cmdline"; }
for pid in $holders; do wait_for 30 has_ended "$pid" || fail "raftfs is left"; done
! is_mounted "$T/signalled" || fail "it is still mounted"
node_kill 1 CONT
same "$(cat reader/f)" text "the mount that was not restarted"
