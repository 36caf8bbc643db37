#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node/link cluster/client cluster/raftfsd cluster/survey
# Links between nodes, and of a mount, are cut and stay so. Everything goes on through a third node, also when that one
# dies, and the monitors name the links.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
groups=3
net_make 4
net_cluster_init 4
echo "http 127.0.0.1:7100" >>cluster/n1.conf
nodes_start 4
await_shards
net_mount "$T/mnt" || fail "mount"
for d in $(seq 0 19); do mkdir "mnt/d$d" || fail "mkdir"; done
seq 200000 | tee want >mnt/d0/f || fail "write"

tour() { for d in $(seq 0 19); do timeout 60 mv "$1/d$d/f" "$1/d$(((d + 1) % 20))/f" || fail "rename in $1"; done; }
health_says() { ctl health >said; grep -q "$1" said; }
http_says() { $(ns_exec n1) curl -s --noproxy '*' "http://127.0.0.1:7100/$1" | grep -q "$2"; }
# The mount needs n1 only while n1 leads, and a busy machine causes elections.
mount_takes_detour() { ctl leader move n1 && touch mnt/d* && health_says "$T/mnt.* reaches n1 only through n[34];"; }
# An attempt that has timed out may have succeeded.
has_snapshot() { ctl snapshot take cut || [ -d new/.snap/cut ]; }
all_are_zero() { ctl status --json | jq -e "[.. | .$1? | numbers] == [0, 0, 0, 0]"; }

say "a node that is stopped, or restarts, causes no detour"
node_kill 2 STOP
tour mnt
ctl --timeout 2 status >/dev/null 2>&1
node_kill 2 CONT
node_kill 2
tour mnt
node_start_and_meet 2
wait_for 20 all_are_zero forwarded_bytes || fail "something was forwarded"

say "n1 loses its links to n2 and to the mount"
drop_way n2 n1
cut_way c n1
tour mnt
wait_for 60 health_says "^n1 reaches n2 only through n[34];" || fail "health: $(cat said)"
wait_for 60 mount_takes_detour || fail "health: $(cat said)"
wait_for 60 http_says health.json "n1 reaches n2 only" || fail "the page does not name the link"
wait_for 60 http_says metrics '^raftfs_detour{from="n2",to="n1",via="n[34]"} 1' || fail "no metric names the link"

say "new mounts, locks, snapshots and jobs work"
net_mount "$T/new" || fail "a new mount"
timeout 60 flock new/d0/f cmp new/d0/f want || fail "lock and read"
wait_for 60 has_snapshot || fail "snapshot"
printf 'input: /d0/f\nmap: cat\nreduce: cat\nsplit: 128K\n' >new/jobs/copy.job || fail "submit"
timeout 90 grep -q "done" new/jobs/copy/wait || fail "the job: $(cat new/jobs/copy/error)"
same "$(cat new/jobs/copy/out/part-* | wc -l)" 200000 "lines of the job"

say "the third node dies"
wait_for 60 health_says "^n1 reaches n2 only through n[34];" || fail "health: $(cat said)"
third=$(sed -n 's/^n1 reaches n2 only through n\(.\).*/\1/p' said)
node_kill "$third"
tour mnt
wait_for 60 health_says "^n1 reaches n2 only through n$((7 - third));" || fail "health: $(cat said)"

say "the links are mended"
net_heal
node_start "$third"
wait_for 90 all_are_zero detours || fail "detours stay: $(ctl health)"
tour new
cmp mnt/d0/f want || fail "the file has changed"
