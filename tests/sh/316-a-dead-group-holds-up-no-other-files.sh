#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# One of two groups is dead, and a hundred processes wait to write there. Other files are made, written, synced and
# read meanwhile; processes that wait can be killed; and when the group is back all is written.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
[ -z "${RAFTFS_WRITEBACK:-}" ] || skip "write-back keeps one order, so a dead group holds up all changes of a mount; see 396"
groups=0 # they are made here
cluster_start 4
ctl --timeout 60 group create --gid 1 --members n1,n2,n3 >said || fail "group create: $(cat said)"
ctl --timeout 60 group create --gid 9 --members n4 >said || fail "group create: $(cat said)"
ctl --timeout 60 group join 1 >said || fail "group join 1: $(cat said)"
ctl --timeout 60 group join 9 >said || fail "group join 9: $(cat said)"
owner() { ctl config --json | jq -er ".owners[$1]"; }
[ "$(owner 0)" = 1 ] || ctl --timeout 60 shard move 0 1 >said || fail "shard move: $(cat said)" # the root's
port=$(free_port)
cluster_mount "$T/mnt" -o "http=127.0.0.1:$port" || fail "mount"
cluster_mount "$T/other" || fail "mount"
alive=
dead=
for i in $(seq 100); do
    mkdir "mnt/$i" || fail "mkdir"
    case $(owner $(($(stat -c %i "mnt/$i") >> 53))) in # files lie where their directory does
    1) alive=mnt/$i ;;
    9) dead=mnt/$i ;;
    esac
    [ -n "$alive" ] && [ -n "$dead" ] && break
done
[ -n "$alive" ] && [ -n "$dead" ] || fail "all directories lie in one group"

say "a hundred open their files, and the group dies"
mkdir opened && mkfifo gate
exec 9<>gate
seq 70000 | head -c 400000 >data
writers=
far=
for i in $(seq 100); do
    (
        exec >"$dead/$i" 9>&-
        : 3>"opened/$i"
        read -r _ <gate
        exec dd if=data bs=50000 status=none
    ) &
    writers="$writers $!"
done
all_open() { [ "$(find opened -type f | wc -l)" = 100 ]; }
wait_for 30 all_open || fail "they do not open their files"
node_kill 4

say "they wait in write and close"
yes '' | head -n 100 >&9
all_wait() {
    for pid in $writers; do grep -q '^\(1\|3\|33\|231\) ' "/proc/$pid/syscall" || return 1; done
}
[ "$(uname -m)" != x86_64 ] || wait_for 30 all_wait || fail "not all of them wait"

say "so do some whose files lie elsewhere, but for one block"
far() { dd if=data of="$alive/far$1" bs=4096 count=1 seek=$(($1 * 4096)) conv=notrunc,fsync status=none; }
for i in $(seq 20); do
    far "$i" 9>&- &
    far="$far $!"
done

say "their retries do not carry the data"
counter() { curl -sf "http://127.0.0.1:$port/metrics" | awk -v name="raftfs_cluster_$1_total" '$1 == name { printf "%.0f", $2 }'; }
retried() { [ "$(counter retries)" -ge 3000 ]; }
wait_for 120 retried || fail "only $(counter retries) retries"
per_retry=$(($(counter sent_bytes) / $(counter retries)))
[ $per_retry -lt 50000 ] || fail "a retry sends $per_retry bytes on average"

say "other files are made, written, synced and read"
cat >others <<'SH'
for i in $(seq 200); do
    echo "text $i" >"$1/f$i" || exit 1
    dd if=data of="$1/g$i" bs=20000 count=5 conv=fsync status=none || exit 1
    [ "$(cat "$1/f$i")" = "text $i" ] || exit 1
done
SH
timeout 240 sh others "$alive" || fail "other files are held up: $(find "$alive" | wc -l) made"

say "what nobody flushed is written back"
exec 8>"$alive/open"
for i in 1 2 3; do
    echo "line $i" >&8
    seen() { [ "$(tail -n 1 "other/${alive#mnt/}/open")" = "line $i" ]; }
    wait_for 10 seen || fail "line $i is not to be seen at the other mount"
done
exec 8>&-

say "processes that wait can be killed"
killed=0
for pid in $writers; do
    [ $killed = 80 ] && break
    kill -KILL "$pid"
    killed=$((killed + 1))
done
all_gone() { ! ps -o pid= -p "$(echo $writers | cut -d ' ' -f 1-80 | tr ' ' ,)" | grep -q .; }
wait_for 20 all_gone || fail "some of them do not end"
timeout 240 sh others "$alive" || fail "other files are held up after that"

say "the group comes back: all is written"
node_start 4
n=0
for pid in $writers; do
    wait "$pid"
    status=$?
    n=$((n + 1))
    [ $n -le 80 ] && continue
    same "$status" 0 "exit status of writer $n"
    cmp data "$dead/$n" || fail "what writer $n wrote"
done
for pid in $far; do wait "$pid" || fail "a write far into a file"; done
for i in $(seq 20); do
    tail -c 4096 "$alive/far$i" | cmp -n 4096 - data || fail "what was written far into file $i"
done
unmount "$T/mnt" || fail "unmount"
unmount "$T/other" || fail "unmount"
