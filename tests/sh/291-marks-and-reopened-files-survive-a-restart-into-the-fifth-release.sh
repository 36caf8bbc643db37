#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/saved fs/fuse fs/guest
# Mounts restart into 0.5.0 and back, beside a node of that release. Each program honors the other's marks, and serves
# the files that a guest has reopened after a crash of its node.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
need_release 6b41d847

install_from() { ln -sf "$1/fs/fuse/raftfs" installed/raftfs; }
is_served_by() { [ "$(readlink "/proc/$(server_pid "$T/$kind")/exe")" = "$(realpath "$1/fs/fuse/raftfs")" ]; }
restart_into() { # BUILD
    install_from "$1"
    upgrade "$T/$kind"
    wait_for 20 is_served_by "$1" || fail "$kind does not run the program in $1"
}
exceed_quota() { expect_fail dd if=/dev/zero of="$1" bs=64k count=64 -- "quota exceeded"; }
expect_marks() { for name; do expect_fail cat "$d/$name" -- "Input/output error"; done; }
expect_line() { echo >&5 && read -r line <&6 && [ "$line" = "$1" ] || fail "the reader does not get line $1"; }

PATH=$T/installed:$released
cluster_start 1
await_level cluster
mkdir installed && install_from "$bin" || fail "prepare"

for kind in plain guest; do
    say "$kind: an open updater keeps the mark of a restored file"
    mount_kind $kind
    d=$kind/of-$kind
    mkdir plain/of-$kind && setfattr -n raftfs.quota.bytes -v 1M plain/of-$kind || fail "set a quota"
    for name in ours theirs target; do echo $name >$d/$name || fail "write"; done
    exec 5<>$d/ours 6<>$d/theirs
    exceed_quota $d/ours
    restart_into "$release_bin"
    exceed_quota $d/theirs
    expect_marks ours theirs
    restart_into "$bin"
    expect_marks ours theirs
    exec 5<&- 6<&-
    for name in ours theirs; do wait_for 20 grep -qx $name $d/$name || fail "the mark of $name does not end"; done

    say "$kind: only the present program takes EDQUOT for a confirmation"
    expect_fail mv $d/theirs $d/target -- "Input/output error"
    mv $d/ours $d/target || fail "the restored file replaces no other"
done

say "a guest's reader outlives its node"
seq 9 >guest/lines || fail "write"
mkfifo orders answers
(while read -r _; do read -r line <&3; echo "$line"; done) 3<guest/lines <orders >answers &
kill_at_end $!
exec 5>orders 6<answers
node_kill 1
node_start 1
expect_line 1
restart_into "$release_bin"
expect_line 2
restart_into "$bin"
expect_line 3
