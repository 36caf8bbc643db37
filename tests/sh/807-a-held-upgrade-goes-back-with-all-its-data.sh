#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/store cluster/ctl
# A cluster of the last release is held and upgraded. The present programs then store all that they can: an incarnation,
# slices of ballast, page files that are punched or adopted, and moved shards. All nodes are killed, and the release must
# find everything intact. Then the upgrade is repeated and finished.
: "${RAFTFS_FS:=ext4}"
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/disks.sh"
. "$top/tests/lib/restart.sh"
expect_damage
need_fuse
need_last_release

level_is() { same "$(ctl status --json | jq .level)" "$1" "the level"; }
write() { # NAME KIB
    head -c "$2K" /dev/urandom >"want/$1" && dd if="want/$1" of="mnt/files/$1" bs=2M conv=fsync status=none || fail "write $1"
}
run_job() {
    printf 'input: /words\nmap: @words\nreduce: @count\n' >"mnt/jobs/$1.job" &&
        timeout 120 cat "mnt/jobs/$1/wait" | grep '^done' || fail "job $1: $(cat "mnt/jobs/$1/status")"
}
replicas_agree() { await_level cluster && wait_for 30 ctl check || fail "check: $(ctl check)"; }
files_are_intact() { cluster_mount fresh && diff -r want fresh/files && unmount fresh || fail "the files differ"; }
page_files() { find "$1/groups/1" -maxdepth 1 -name '*.pages' -printf '%s %b %p\n' | sort -n; }
has_holes() { page_files disk3/n3 | awk '$1 - $2 * 512 > 1000000' | grep .; }
has_table() { find "$1/groups/1" -name '*.sst' -size +16k | grep .; }
restart_mount() { ln -sf "$1/fs/fuse/raftfs" installed/raftfs && upgrade "$T/mnt"; }

say "the last release, and a hold"
PATH=$released
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 1 >init.log || fail "raftfsctl init"
node_disk 3 1100 # large enough for side files
nodes_start 3
await_level cluster
await_shards
mkdir want installed && ln -s "$release_bin/fs/fuse/raftfs" installed || fail "prepare"
PATH=$T/installed:$released
cluster_mount mnt && mkdir mnt/files && echo a b a >mnt/words && chmod 644 mnt/words || fail "mount"
write old 2048
PATH=$present
ctl upgrade hold | grep "level $its_level (held)" || fail "upgrade hold"

say "everything is upgraded, and the cluster stays well at its level"
for i in 1 2 3; do node_end $i && node_start_and_meet $i; done
wait_for 60 health && health | grep "upgrade finish" || fail "health beside an older mount: $(ctl health)"
restart_mount "$bin"
expect_fail sh -c "raftfsctl -c cluster/admin.conf session evict '$(hostname):$T/mnt' && false" -- "the mount is not fenced"
wait_for 30 touch mnt/words || fail "an eviction below level 11 has fenced the mount"
write moved 4096
ctl group create --gid 2 && ctl --timeout 120 group join 2 && ctl --timeout 120 group leave 2 || fail "move shards"
for i in $(seq 16); do write "large$i" 2048 && write "small$i" $((i * 20)); done
for i in 1 2; do wait_for 60 has_table cluster/n$i || fail "n$i has flushed nothing"; done
run_job new

say "n2 loses its tables, and adopts its page files"
node_kill 2
for f in cluster/n2/groups/1/MANIFEST-*; do echo rubbish >"$f"; done
node_start 2
wait_for 90 grep ' repaired gid=1' n2.log || fail "n2 is not refilled"
grep 'pages-kept gid=1 bytes=[1-9]' n2.log || fail "n2 has adopted nothing"
replicas_agree

say "a new node, and a backup"
node_come 4 add "n4=127.0.0.1:$(free_port)" --learner
ctl backup "$T/backups" >/dev/null || fail "backup"
[ -e cluster/n4/incarnation ] && [ -d disk3/n3/ballast.d ] || fail "the new files are missing"

say "n3 punches holes on its full disk"
is_nearly_full() { # the node takes and gives up space meanwhile
    sync -f disk3 && spare=$(($(mib_available disk3) - 40))
    [ $spare -le 0 ] || { fallocate -l ${spare}M "$(mktemp -p disk3)" && false; }
}
wait_for 60 is_nearly_full || fail "fill the disk"
node_end 3 && node_start 3 # or its log keeps a link to the last page file for a minute
is_stopped_with_holes() { has_holes && node_kill 3 STOP && { has_holes || { node_kill 3 CONT && false; }; }; }
# The node frees space of its log at times. It then has room to copy a punched file, and the holes are gone.
for i in 6 10 8 12 4 14 7 11; do
    wait_for 60 is_nearly_full || fail "fill the disk again"
    rm "want/large$i" "mnt/files/large$i" || fail "rm"
    ! wait_for 10 is_stopped_with_holes || break
done
has_holes || fail "no holes: $(page_files disk3/n3)"
node_kill 3
rm disk3/tmp.* && sync -f disk3
write last 2048
level_is "$its_level"

say "back to the release"
restart_mount "$release_bin"
for i in 1 2 4; do node_kill $i; done
has_holes || fail "the holes are gone"
PATH=$released
for i in 1 2 3 4; do mv n$i.log n$i-before.log && node_start $i; done
replicas_agree
files_are_intact
write large1 1024
run_job old
same "$(cat mnt/jobs/new/out/*)" "$(cat mnt/jobs/old/out/*)" "the jobs' results"
ctl backup verify "$T/backups" >/dev/null || fail "the release cannot read the backup"
! grep -E 'damaged|page-(repaired|lost)|snapshot-receive' n?.log || fail "the release has not accepted all that was stored"

say "finish names what is older, and raises the level once nothing is"
PATH=$present
for i in 1 2 3; do node_end $i && node_start_and_meet $i; done
await_level cluster
! ctl upgrade finish >said 2>&1 && grep "older raftfsd runs on n4" said && grep "upgrade hold" said ||
    fail "finish beside an older node: $(cat said)"
ctl upgrade hold || fail "upgrade hold"
node_end 4 && node_start 4
restart_mount "$bin"
ctl --timeout 180 upgrade finish || fail "upgrade finish"
level_is $((its_level + 1))
replicas_agree
files_are_intact
