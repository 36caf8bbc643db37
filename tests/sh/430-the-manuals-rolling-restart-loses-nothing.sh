#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# The loop of raftfs-upgrade(7) restarts all nodes while a client writes. And whenever health says "well",
# any node may be killed.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount mnt || fail "mount"
ctl health --wait=60 >/dev/null || fail "not well"

write_until_stop() {
    n=0
    while keep_going stop; do
        n=$((n + 1))
        dd if=data of="mnt/f$((n % 8))" bs=1M conv=fsync status=none || fail "write"
    done
}
head -c 1M /dev/urandom >data
write_until_stop &
writer=$!

say "the loop of the manual"
sed -n '/^\$ ctl="raftfsctl/,/done$/p' "$top/man/raftfs-upgrade.7" | sed 's/^\$ //; s|/srv/raftfs|cluster|' >loop.sh
same "$(wc -l <loop.sh)" 3 "lines of the loop"
ssh() { node_end "${1#n}" && node_start "${1#n}" && echo "$1" >>restarted; }
# shellcheck disable=SC1091
. ./loop.sh >loop.log 2>&1
same "$(tr '\n' ' ' <restarted)" "n1 n2 n3 " "the nodes that were restarted"
same "$(ctl status --json | jq -c '.groups[0].drained_ids')" "[]" "drained nodes"

say "each node is killed at the first moment that health allows it"
for i in 1 2 3; do
    ctl health --wait=60 >/dev/null 2>&1 || fail "redundancy is not back"
    node_kill "$i"
    for k in 1 2 3 4 5 6 7 8; do
        timeout -s KILL 30 mkdir "mnt/without-$i-$k" || fail "no service without n$i"
    done
    node_start "$i"
done
touch stop
wait $writer || fail "the writer"
for f in mnt/f?; do cmp data "$f" || fail "$f differs"; done
