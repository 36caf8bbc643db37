#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node cluster/store
# A node that shares no file with its leader misses the replacement of a tenth of the large files. At most a
# fifth of the data is sent, although the replaced files lay between others.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/transfer.sh"
need_fuse
if [ "${LEADER:-}" = released ]; then # the cluster runs the last release, and n3 is upgraded while it is away
    need_last_release
    # shellcheck disable=SC2034 # transfer.sh reads it
    PATH=$released newest=$its_level
fi
transfer_cluster 3 200
cluster_mount "$T/mnt" || fail "mount"
files=$(by_tier 150 1000)
save() { head -c 1M /dev/urandom | tee "copies/$1" >"mnt/$1" || fail "save $1"; }
mkdir copies
for i in $(seq "$files"); do save "$i"; done
all_equal

say "n3 misses every tenth file"
member() { ctl status --json | jq -e ".groups[0].members[] | select(.node == $1) | $2"; } # NODE FILTER
node_end 3
last=$(member 1 .last) || fail "status"
# A leader keeps its log for a member that has answered within an election time-out, and cuts it only after a flush.
wait_for 60 member 3 '.heard_ms > 1000' || fail "n1 does not miss n3"
for i in $(seq 10 10 "$files"); do save "$i"; done
sync mnt/* || fail "sync"
wait_for 60 member 1 ".first > $last + 1" || fail "n1 keeps the log that n3 lacks"
PATH=${present:-$PATH}
node_start 3
wait_for 60 grep -q snapshot-installed n3.log || fail "n3 gets no snapshot"
say "n3 was sent $(counter 3 snapshot_bytes_received) bytes for $files MiB"
! has_more 3 snapshot_bytes_received $((files / 5)) || fail "n3 was sent what it had"
all_equal

say "n3 serves all files"
wait_for 20 ctl leader move n3 || fail "n3 does not lead"
unmount "$T/mnt" || fail "unmount"
cluster_mount "$T/mnt" || fail "mount again"
for i in $(seq "$files"); do cmp "copies/$i" "mnt/$i" || fail "file $i differs"; done
