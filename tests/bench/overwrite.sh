#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# overwrite.sh - garbage collection under overwrites: disk use, bytes copied, stalls of the loop.
# Prints, asserts nothing.
#
#   [KIB=64] [ORDER=random|in-order] sh tests/bench/overwrite.sh [MIB [TIMES [NODES]]]     default 4096, 3 and 1
#
# Fills a file of MIB MiB through a mount, then overwrites TIMES as much in blocks of KIB KiB at full speed.
# Disk use is that of the stores of the fullest node, sampled five times a second; other figures are node 1's.
# The log does not grow with the data, and is shown apart. Random overwrites are the worst case: with a
# fifth of garbage, the best choice of files copies 1.7 bytes for each that it frees.
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
mib=${1:-4096}
times=${2:-3}
cluster_start "${3:-1}"
port=$(free_port)
echo "http 127.0.0.1:$port" >>cluster/n1.conf
node_end 1
node_start 1
cluster_mount mnt || fail "mount"

write_blocks() { # TIMES KIB in-order|random
    perl -MIO::Handle -e '
        my ($blocks, $times, $size, $order) = @ARGV;
        open(my $random, "<", "/dev/urandom") or die;
        read($random, my $block, $size);
        open(my $f, "+<", "mnt/file") or die "open: $!";
        for my $i (0 .. $blocks * $times - 1) {
            sysseek($f, $size * ($order eq "random" ? int(rand($blocks)) : $i % $blocks), 0);
            syswrite($f, $block) == $size or die "write: $!";
            $f->sync or die "sync: $!" if ($i + 1) * $size % 2 ** 24 == 0;
        }
        close($f) or die "close: $!"' $((mib * 1024 / $2)) "$1" $(($2 * 1024)) "$3"
}
used() { du -sm cluster/n*/"$1" 2>/dev/null | cut -f 1 | sort -n | tail -n 1; }
metric() { curl -fsS "http://127.0.0.1:$port/metrics" | awk -v name="$1" '$1 == name { print $2 }'; }

echo "load $(cut -d' ' -f1 /proc/loadavg)"
: >mnt/file
began=$(now)
write_blocks 1 64 in-order || fail "fill"
fill=$(since "$began")
stall_before=$(metric raftfs_loop_longest_stall_seconds)

while [ ! -e stop ] && [ -d cluster ]; do
    used groups
    sleep 0.2
done >samples &
sampler=$!
began=$(now)
write_blocks "$times" "${KIB:-64}" "${ORDER:-random}" || fail "overwrite"
took=$(since "$began")
touch stop
wait $sampler

awk -v mib="$mib" -v times="$times" -v fill="$fill" -v took="$took" -v most="$(sort -n samples | tail -n 1)" \
    -v end="$(used groups)" -v wal="$(used wal)" -v before="$stall_before" \
    -v copied="$(metric raftfs_store_gc_copied_bytes_total)" -v freed="$(metric raftfs_store_gc_freed_bytes_total)" \
    -v stall="$(metric raftfs_loop_longest_stall_seconds)" -v waits="$(metric raftfs_store_backpressure_total)" 'BEGIN {
    printf "fill %.0f MiB/s, overwrites %.0f MiB/s: %.2f times as fast\n", mib / fill, mib * times / took, times * fill / took
    printf "disk use: at most %.2f times the data (goal 1.3), %.2f at the end; the log has %d MiB\n", most / mib, end / mib, wal
    printf "copied %.0f MiB, freed %.0f MiB: %.2f bytes for each\n", copied / 2 ^ 20, freed / 2 ^ 20, freed ? copied / freed : 0
    printf "longest stall of the loop: %.0f ms (goal 100); %.0f ms before the overwrites\n", stall * 1000, before * 1000
    printf "writes put off by back-pressure: %d\n", waits
}'
unmount mnt || fail "unmount"
