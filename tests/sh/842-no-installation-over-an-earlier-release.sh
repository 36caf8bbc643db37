#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/archive cluster/debian cluster/install
# The installer and the package's preinst refuse the nodes and mounts of each release before the last, and those of the last
# one until its upgrade is finished.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/guarded.sh"
releases=$(awk '!/^#/ { print $1 }' "$top/tests/data/releases")
last=$(echo "$releases" | tail -n 1) level=$(tail -n 1 "$top/tests/data/releases" | cut -d ' ' -f 2)
# shellcheck disable=SC2086 # a list
on_machine_with $releases
have_ended() { ! pgrep -r R,S,D '^raftfs'; }
mkdir mnt
mounts=$T/mnt

for release in $(echo "$releases" | sed '$d'); do
    say "a node and a mount of $release, whose files were replaced"
    umount mnt 2>/dev/null && node_end 1
    wait_for 60 have_ended && rm -rf cluster || fail "the programs do not end"
    install_release "$release"
    raftfsctl init "$T/cluster" --nodes 1 >/dev/null && node_start 1 && wait_for 60 ctl put 9:key value &&
        raftfs -o "conf=$T/cluster/client.conf" mnt || fail "start them"
    install_release "$last"
    refuses "a version before .*: raftfsd -c" "a version before .*: raftfs.* -o conf="
done

say "a node of the last release beside that mount"
held=$((level - 1))
wait_for 60 has_level cluster/admin.conf $held && ctl upgrade hold >/dev/null || fail "hold"
node_end 1
node_start 1
wait_for 60 ctl put 9:key value || fail "the node does not start"
refuses "at level $held: raftfsd -c" "a version before .*: raftfs-server"

say "both of the last release, while the level is held"
raftfs --restart mnt || fail "restart the mount"
refuses "at level $held: raftfsd -c" "at level $held: raftfs-server"

say "once the upgrade is finished they accept, although the mount's holder is of the earlier release"
ctl upgrade finish >/dev/null || fail "finish"
accepts
