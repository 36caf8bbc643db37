#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/quota cluster/backup
# Replicas agree on what extended attributes count, a backup keeps it, and removing the files gives it back.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/quota.sh"
cluster_start 3
await_level cluster
cluster_mount a || fail "mount"
mkdir a/q a/q/dir && touch a/q/file && limit a/q bytes 1M
setfattr -n user.a -v 1234 a/q/dir && setfattr -n user.b -v "$(printf '%0994d' 0)" a/q/file || fail "setfattr"
counts() { [ "$(listed "$1" /q)" = "$2" ]; }
wait_for 30 counts a "1010 1048576 3 - ok" || fail "the usage is $(listed a /q)"
ctl check >/dev/null || fail "check"
ctl backup "$T/backup" >/dev/null && umount a || fail "backup"

for node in 1 2 3; do node_kill $node; done
rm -r cluster && cluster_start 1
ctl restore "$T/backup" >/dev/null && cluster_mount restored || fail "restore"
wait_for 30 counts restored "1010 1048576 3 - ok" || fail "after the restore the usage is $(listed restored /q)"
rm -r restored/q/dir restored/q/file || fail "rm"
wait_for 30 counts restored "0 1048576 1 - ok" || fail "after rm the usage is $(listed restored /q)"
