#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/node
# Bytes flip on the disks of running nodes: in a leader's page file, then in its table and a follower's. A scrub finds and
# repairs each, and no process ends. Two damaged replicas it only reports, and they repair themselves.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip.sh"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 1 --shards 16 >init.log || fail "raftfsctl init"
for i in 1 2 3; do printf 'scrub-rate 500\nlog-share 0\n' >>"cluster/n$i.conf"; done # repairs go by snapshots
nodes_start 3
head -c 1000000 /dev/urandom >million
owned() { ctl status --json | jq -e '.groups[] | select(.gid == 1) | .shards == 16'; }
wait_for 60 owned || fail "group 1 does not get the shards"
await_level cluster
for i in $(seq 18); do value "$i" | ctl put "7:k$i" - || fail "put"; done # so many that they are flushed

store() { echo "$T/cluster/n$1/groups/1"; }
flip_pages() { for f in "$(store "$1")"/*.pages; do flip "$f" 500000; done; }
leader_of_1() { ctl status --json | jq -er '.groups[] | select(.gid == 1) | .leader | select(. > 0)'; }
has() { grep -q -- "$2" "$1" || { cat "$1"; fail "no \"$2\" in $1"; }; }
well() { health >health.out; }
all_run() { for i in 1 2 3; do kill -0 "$(node_pid $i)" || fail "n$i has ended"; done; }
for i in 1 2 3; do wait_for 30 has_maps "$(store $i)" || fail "n$i has flushed nothing"; done

say "intact replicas"
same "$(ctl scrub status)" "no scrub has run yet" "before the first"
ctl scrub --json >scrub.out || { cat scrub.out; fail "scrub"; }
jq -e '.last.result == "ok" and .last.bytes > 18000000 and .issues == []' scrub.out >/dev/null || { cat scrub.out; fail "its result"; }
wait_for 20 well || { cat health.out; fail "health"; }
same "$(head -n 1 health.out)" well "the first line"
has health.out "the last scrub ended .* ago.*all replicas are intact"

say "a page file of the leader"
wait_for 20 leader_of_1 || fail "no leader"
first=$(leader_of_1)
flip_pages "$first"
ctl scrub >scrub.out || { cat scrub.out; fail "scrub"; }
has "n$first.log" "page-repaired gid=1 shard=7"

say "a table of the leader"
flip_maps "$(store "$first")"
ctl scrub >scrub.out || { cat scrub.out; fail "scrub"; }
has scrub.out "n$first: .* group 1 unreadable in .*; it was repaired"
all_run

say "a table of a follower, in a part that no read of rows meets"
second=$((first % 3 + 1))
for f in "$(store $second)"/*.sst; do flip "$f" $(($(stat -c %s "$f") - 8)); done
ctl scrub >scrub.out || { cat scrub.out; fail "scrub"; }
has scrub.out "n$second: .* group 1 unreadable in .*; it was repaired"
all_run

say "a file that came with a snapshot, and that the next snapshot must not reuse"
has "n$second.log" "snapshot-verified gid=1"
flip_maps "$(store $second)"
ctl scrub >scrub.out || { cat scrub.out; fail "scrub"; }
has scrub.out "n$second: .* unreadable in .*; it was repaired"
same "$(grep -c "rebuild gid=1" "n$second.log")" 2 "its repairs"
ctl check >check.out || { cat check.out; fail "the replicas differ"; }

say "two replicas"
third=$((second % 3 + 1))
for i in $second $third; do
    wait_for 30 has_maps "$(store "$i")" || fail "n$i has flushed nothing"
    flip_maps "$(store "$i")"
done
ctl scrub >scrub.out && fail "it ends with status 0"
has scrub.out "n$third: .* it was not repaired, as the group has more damage"
health >health.out
same $? 1 "the exit status of health"
has health.out "n$second: .* unreadable in .*"
all_run
repaired() { [ "$(grep -c "repaired gid=1: has a sound state" "n$1.log")" -ge "$2" ]; }
wait_for 90 repaired $second 3 && wait_for 90 repaired $third 1 || { ctl status; fail "they are not refilled"; }
all_run
ctl scrub >scrub.out || { cat scrub.out; fail "scrub after the repair"; }
for i in $(seq 18); do has_value "$i" "7:k$i" || fail "k$i"; done
