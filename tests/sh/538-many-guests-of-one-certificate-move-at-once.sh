#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse
# A node stops under more guests of one certificate than it lets say farewell at once. Each keeps its lock and its writes.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/desk.sh"
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home && ctl cert add guest --subtree /home >/dev/null || fail "prepare"
grep -v '^peer n[23] ' cluster/guest.conf >cluster/first.conf # they learn of the others
guests=$(seq 32) holders=
mkfifo go && exec 3<>go
for i in $guests; do
    mount_with "$T/g$i" -o "conf=$T/cluster/first.conf,log=$T/g$i.log" 3>&- || fail "mount"
    same "$(serving "g$i.log")" 1 "the node of guest $i"
    { flock 1 && echo before && : >"ready$i" && cat && echo after; } >"g$i/$i" <go 3>&- &
    holders="$holders $!"
done
for i in $guests; do wait_for 30 [ -e "ready$i" ] || fail "guest $i gets no lock"; done

node_end 1
for i in $guests; do
    ls "g$i" >/dev/null && same "$(moves "g$i.log")" 1 "the moves of guest $i with all files"
    ! flock -n "kv/home/$i" true || fail "the lock of guest $i is free"
done
exec 3>&-
for pid in $holders; do wait "$pid" || fail "a holder has failed"; done
same "$(cat kv/home/* | sort | uniq -c | xargs)" "32 after 32 before" "the lines"
