#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# Two of three nodes of a release below level 10, built from git, come back with the present program, while the third node
# or a mount still runs the old one. The cluster waits and says for what, and the two nodes can go back.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
if [ $# = 0 ]; then
    older_releases | sed 's/.*/& node\n& mount/' >runs
    run_each 4 <runs
    exit
fi

waits() { ctl --timeout 2 status 2>&1 | grep -q 'stop all older nodes'; }
need_release "$1"
start_old_cluster "$1"
cluster_mount "$T/mnt" && echo before >mnt/file && sync mnt/file || fail "write"
if [ "$2" = node ]; then unmount "$T/mnt" || fail "unmount"; else node_end 3; fi
for i in 1 2; do
    node_end $i
    start_as "$present" $i
done
wait_for 60 waits || fail "the cluster does not say that it waits: $(ctl status 2>&1)"
# That outlasts the time for which a leader listens.
! ctl --timeout 20 put 9:key value 2>/dev/null || fail "the cluster serves"
waits && ! is_migrated >/dev/null || fail "the cluster no longer waits: $(ctl status 2>&1)"

say "the nodes go back"
node_end 1
node_end 2
start_as "$released" 1 2
if [ "$2" = node ]; then cluster_mount "$T/mnt" || fail "mount"; else node_start 3; fi
wait_for 60 old_level || fail "the level has changed: $(ctl status 2>&1)"
echo after >>mnt/file && sync mnt/file || fail "write"
same "$(paste -sd ' ' mnt/file)" 'before after' "the file"
replicas_agree
