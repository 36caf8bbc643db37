#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node cluster/kv
# Removing files that a snapshot has frees nothing. Health says why, and no further snapshot is taken. After the snapshot
# is removed, the space is back on the disk and writes work. This is a private store.
. "$(dirname "$0")/lib.sh"
need_fuse
tmpfs_mount small 400m
embedded_mount "$T/mnt" -o data="$T/small/store,replicas=1" || fail "mount"
ctl() { raftfsctl -c "$T/small/store/admin.conf" "$@"; }
free_mib() { df --output=avail -B 1M small | tail -n 1 | tr -d ' '; }
fill_disk() { # again and again, for the node may still be freeing space
    spare=$(($(free_mib) - 30))
    [ $spare -le 0 ] || fallocate -l ${spare}M "small/other$(date +%N)"
}
health_has() { ctl health >health.out; grep -q -- "$1" health.out; }

head -c 64M /dev/urandom | dd of=mnt/old bs=1M iflag=fullblock conv=fsync status=none || fail "write"
ctl snapshot take before >/dev/null || fail "take"
rm mnt/old || fail "rm"
holds_it() { ctl snapshot list --json | jq -e '.held_bytes >= 64 * 1048576'; }
wait_for 30 holds_it || fail "the snapshot does not hold the file"

say "something else fills the disk up to 30 MB"
fill_disk || fail "fallocate"
# Not through the mount, which waits some seconds for space before it reports ENOSPC.
n=0
refused() {
    n=$((n + 1))
    fill_disk
    ! head -c 64k /dev/zero | ctl put "1:test$n" - 2>errors
}
wait_for 20 refused || fail "values are still written"
grep -qi "no space" errors || { cat errors; fail "not ENOSPC"; }
wait_for 20 health_has "1 snapshot holds 67 MB .* removing a file frees no space" || { cat health.out; fail "health"; }
expect_fail ctl snapshot take more -- "nearly full"
same "$(ctl snapshot usage --json | jq '.owners[0].bytes / 1000000 | round')" 67 "snapshot usage on a full disk"
ctl snapshot schedule daily=1 >/dev/null || fail "schedule"
wait_for 20 health_has "scheduled snapshots have been failing .* nearly full" || { cat health.out; fail "health"; }
ctl snapshot schedule off >/dev/null || fail "schedule off"

say "the snapshot is removed"
full=$(free_mib)
ctl snapshot remove before >/dev/null || fail "remove"
is_back() { [ "$(free_mib)" -ge $((full + 48)) ]; }
wait_for 120 is_back || fail "only $(($(free_mib) - full)) MiB came back"
wait_for 30 dd if=/dev/zero of=mnt/new bs=1M count=5 conv=fsync status=none || fail "writes are still refused"
is_forgotten() { ! health_has snapshot; }
wait_for 30 is_forgotten || { cat health.out; fail "health still names snapshots"; }
unmount "$T/mnt" || fail "unmount"
