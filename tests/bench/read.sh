#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# read.sh - one program reads a large file from end to end, beside the disk that it lies on. Prints, asserts
# nothing.
#
#   sh tests/bench/read.sh [MIB [ROUNDS]]      default 512 and 3; three TLS nodes
#
#   disk     dd of the files of the node that leads, past the page cache
#   cold     another mount reads it for the first time, and no node has its files in the page cache
#   nodes    the same, but the nodes have just read it
#   kept     the same mount reads it again: the kernel has the pages
#
# All in MB/s. Compare within one run only.
. "$(dirname "$0")/../lib/bench.sh"
mib=${1:-512}
rounds=${2:-3}

stored() { find "$T/cluster/n$1" -name '*.pages' -o -name '*.sst'; }
forget() { # what the page cache has of the nodes' files
    sync -f "$T"
    find "$T/cluster" -type f -exec dd if={} iflag=nocache count=0 status=none \;
}
rate() { # NAME BYTES COMMAND...
    name=$1
    bytes=$2
    shift 2
    begin=$(now)
    "$@" >/dev/null || fail "$name"
    since "$begin" | awk -v n="$bytes" '{ print n / $1 / 1e6 }' >>"$name"
}
straight() { stored "$lead" | while read -r file; do dd if="$file" bs=1M iflag=direct status=none; done; }
through() { dd if=reader/file bs=1M status=none; }
again() {
    unmount reader || fail "umount"
    cluster_mount reader || fail "mount"
}

cluster_start 3
cluster_mount writer || fail "mount"
cluster_mount reader || fail "mount"
openssl enc -aes-128-ctr -pass pass:x -nosalt </dev/zero 2>/dev/null | head -c "${mib}M" >writer/file || fail "write"
lead=$(leader)
for _ in $(seq "$rounds"); do
    rate disk "$(stored "$lead" | xargs cat | wc -c)" straight
    again
    forget
    rate cold $((mib * 1048576)) through
    again
    rate nodes $((mib * 1048576)) through
    rate kept $((mib * 1048576)) through
done
for name in disk cold nodes kept; do printf '%s\t%.0f MB/s\n' "$name" "$(median <"$name")"; done
