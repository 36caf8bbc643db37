#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/data cluster/kv
# cp of a large file makes a clone, also from a snapshot and over an existing file. Other mounts, jobs and an
# incremental backup see an ordinary file. What cannot be cloned is copied, as is everything for a guest.
# RAFTFS_CP names another cp, such as that of a newer Debian.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v curl >/dev/null || skip "no curl"
cp=${RAFTFS_CP:-cp}
groups=2
cluster_start 1
ctl health --wait >/dev/null || fail "health"
port=$(free_port)
cluster_mount a -o "http=127.0.0.1:$port" && cluster_mount b || fail "mount"
written() { curl -sf "http://127.0.0.1:$port/metrics" | awk '/^raftfs_written_bytes_total/ { printf "%d\n", $2 }'; }
clones() { # ARGUMENTS of cp
    before=$(written)
    $cp "$@" || fail "cp $*"
    same "$(written)" "${before:?}" "bytes written after cp $*"
}
equal() { for m in a b; do cmp "$1" "$m/d/$2" || fail "$m/d/$2 is not $1"; done; }

seq 400000 >large && head -c 2M /dev/urandom >other && mkdir a/d backups && cp large other a/d || fail "write"
ctl backup backups >/dev/null || fail "backup"

say "a new file, and one that another mount has cached"
clones a/d/large a/d/copy
equal large copy
equal other other
mkdir a/.snap/before || fail "no snapshot"
clones a/d/large a/d/other
equal large other

say "from a snapshot"
clones -a a/d/.snap/before/other a/d/restored
rmdir a/.snap/before && rm a/d/large || fail "remove the sources"
equal other restored
same "$(stat -c '%b %s' b/d/copy)" "$((($(wc -c <large) + 511) / 512)) $(wc -c <large)" "blocks and size"

say "a sparse file"
dd if=other of=sparse bs=1M seek=1 status=none && dd if=other of=sparse bs=1M seek=17 status=none &&
    truncate -s 21M sparse && cp sparse a/d || fail "write"
case $($cp --version | head -n 1) in
*' 9.'[01]) $cp a/d/sparse a/d/holes || fail "cp" ;; # these read and write a file that has holes
*) clones a/d/sparse a/d/holes ;;
esac
equal sparse holes
same "$(du -k b/d/holes | cut -f 1)" 4096 "KiB of the sparse copy"

say "what cannot be cloned is copied"
echo small >small && cp small a/d && $cp a/d/small a/d/small2 && $cp a/d/copy b/d/across || fail "cp"
equal small small2
equal large across
cat a/d/small a/d/copy >a/d/joined && cat small large >joined || fail "cat"
equal joined joined
expect_fail "$cp" --reflink=always a/d/copy a/d/never -- "not supported"
clones a/d/copy a/d/still
RAFTFS_GUESTS=guest cluster_mount guest && $cp guest/d/copy guest/d/by-guest || fail "cp by a guest"
equal large by-guest

say "a job reads a clone"
printf 'input: /d/copy\nmap: wc -l | sed "s/^/lines\\\\t/"\nreduce: @sum\n' >a/jobs/lines.job
timeout 60 cat a/jobs/lines/wait | grep -q "done" || fail "the job: $(cat a/jobs/last-error a/jobs/lines/error)"
same "$(cut -f 2 a/jobs/lines/out/part-*)" 400000 "its lines"

say "an incremental backup has the clones"
sync a && ctl backup --json backups | jq -e '.since != null' >/dev/null || fail "incremental backup"
for m in guest b a; do unmount "$T/$m" || fail "unmount"; done
node_end 1
mv cluster old-cluster
cluster_start 1
ctl restore backups >/dev/null && cluster_mount a && cluster_mount b || fail "restore"
equal large copy
equal large other
equal other restored
equal sparse holes
for m in b a; do unmount "$T/$m" || fail "unmount"; done
