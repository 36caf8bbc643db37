#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A node is away while more is written than the others keep in memory or in the segments in use.
# Although they are restarted meanwhile, it is sent those writes from their logs and little more.
# Then they give the old segments up.
groups=0
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount mnt || fail "mount"
mb=260

counter() { # NODE NAME
    ctl status --json | jq -er ".nodes[] | select(.node == $1) | .counters.$2"
}
sent() { echo $(($(counter 1 append_bytes_sent) + $(counter 2 append_bytes_sent))); }
has_archive() { ls "cluster/n$1/wal/"*.old; }
no_archives() { ! has_archive 1 && ! has_archive 2 && ! has_archive 3; }
write() { # NAME MB
    for _ in $(seq $(($2 / 10))); do cat random; done >"mnt/$1" && sync "mnt/$1"
}

head -c 10M /dev/urandom >random
write before 20 || fail "write"
say "n3 is away while $mb MiB are written"
node_end 3
write missed $mb || fail "write without n3"
wait_for 30 has_archive 1 && wait_for 30 has_archive 2 || fail "no segment was archived"

say "the others are restarted"
for i in 1 2; do
    node_kill $i
    node_start $i
    wait_for 60 ctl put 9:restarted $i || fail "no majority after the restart of n$i"
done

say "n3 returns"
before=$(sent)
node_start 3
wait_for 120 health || fail "the cluster does not become well"
wait_for 60 ctl check || fail "the replicas differ"
same "$(counter 3 snapshots_installed)" 0 "snapshots that n3 installed"
percent=$((($(sent) - before) * 100 / (mb * 1048576)))
say "it was sent $percent % of what was written"
[ $percent -ge 99 ] && [ $percent -le 120 ] || fail "that is not what it missed"
wait_for 30 no_archives || fail "old segments stay though nobody needs them"
