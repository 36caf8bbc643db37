# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets $bin
# slow_disk.sh - sourced after sh/lib.sh: nodes that start from now on have their stores on the disk of
# slow_disk.c, which is controlled by files in $T/disk and is fast at first.
#
# Each of these replaces the last one for node I, and lasts until that node ends:
#
#   slow_syncs I MS [MOST]   each sync takes MS longer, or between MS and MOST
#   limit_disk I KIB         reads and writes share so many KiB/s, and nothing is cached
#   limit_reads I KIB        the same for reads alone
#   heal_disk I

slow_disk=$bin/tests/lib/libslow_disk.so
[ -e "$slow_disk" ] || skip "no $slow_disk"
! ldd "$bin/raftfsd" | grep -q 'lib[at]san' || skip "a sanitizer wants to be loaded first"
mkdir "$T/disk" && : >"$T/disk/reads" || fail "make $T/disk"
# In place of lib.sh's, which says what to put before a node's command.
ns_exec() {
    [ -z "$namespaces" ] || echo "nsenter --net=/run/netns/$net_tag.$1"
    [ "$1" = c ] || echo "env LD_PRELOAD=$slow_disk SLOW_DISK=$T/disk"
}

set_speed() { echo "$2" >"$T/disk/speed-$(node_pid "$1")"; }
slow_syncs() { set_speed "$1" "$2 ${3:-$2} 0 0"; }
limit_disk() { set_speed "$1" "0 0 $2 $2"; }
limit_reads() { set_speed "$1" "0 0 $2 0"; }
heal_disk() { set_speed "$1" '0 0 0 0'; }
