# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets $bin
# slow_disk.sh - sourced after sh/lib.sh: nodes that start from now on have their stores on the disk of
# slow_disk.c, which is controlled by files in $T/disk and is fast at first.

slow_disk=$bin/tests/lib/libslow_disk.so
[ -e "$slow_disk" ] || skip "no $slow_disk"
! ldd "$bin/raftfsd" | grep -q 'lib[at]san' || skip "a sanitizer wants to be loaded first"
mkdir "$T/disk" && : >"$T/disk/reads" || fail "make $T/disk"
# In place of lib.sh's, which says what to put before a node's command.
ns_exec() { [ "$1" = c ] || echo "env LD_PRELOAD=$slow_disk SLOW_DISK=$T/disk"; }
