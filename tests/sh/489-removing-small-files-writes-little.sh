#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/store
# Of 6,000 files of 12 KB, 900 are removed here and there, in three rounds. The node writes less than ten times
# their size. When the others are removed too, the space comes back.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
cluster_mount mnt || fail "mount"
perl -e '
    open(my $random, "<", "/dev/urandom") or die "/dev/urandom: $!";
    for my $d (1 .. 15) {
        mkdir "mnt/$d" or die "mkdir: $!";
        for my $i (1 .. 400) {
            open(my $f, ">", "mnt/$d/$i") or die "open: $!";
            read($random, my $data, 12000);
            print $f $data;
            close $f or die "close: $!";
        }
    }' || fail "write"

flushes() { ctl status --json | jq -e '.nodes[0].counters.flushes'; }
has_flushed() { [ "$(flushes)" -gt "$count" ]; }
# The store is flushed after many deletions, and when it is idle.
await_flush() {
    count=$(flushes)
    "$@" || fail "$1"
    wait_for 60 has_flushed || fail "the store is not flushed"
}
written() { awk '/^wchar/ { print $2 }' "/proc/$(node_pid 1)/io"; }
remove_some() { for d in $(seq 15); do seq -f "mnt/$d/%g" "$1" 20 400; done | xargs rm; }
# A compaction of the new files may follow that flush, and is no cost of the removals.
has_settled() {
    now=$(written)
    if [ "$now" -gt $((before + 1000000)) ]; then before=$now calm=0; fi
    [ $((calm += 1)) -gt 50 ]
}

await_flush touch mnt/kept
before=0
wait_for 120 has_settled || fail "the node keeps writing"
for round in 1 2 3; do await_flush remove_some "$round"; done
await_flush touch mnt/kept
bytes=$(($(written) - before))
say "$((bytes / 1000000)) MB written for 11 MB"
[ "$bytes" -lt $((10 * 900 * 12000)) ] || fail "that is more than ten times as much"

rm -r mnt/[0-9]* || fail "rm"
size() { du -sm cluster/n1/groups 2>/dev/null | cut -f 1; }
small() { [ "$(size)" -le 12 ]; }
wait_for 60 small || fail "$(size) MiB are still taken"
unmount mnt || fail "unmount"
