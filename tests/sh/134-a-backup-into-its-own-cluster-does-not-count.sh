#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/ctl
# A backup that lies in the cluster itself gets a warning and does not satisfy backup-max-age, however it got there.
. "$(dirname "$0")/lib.sh"
cluster_start 1
await_level cluster
ctl set backup-max-age 1d >/dev/null && ctl cert add guest --subtree /sub >/dev/null || fail "prepare"
cluster_mount m && mkdir m/sub && ln -s m/sub link && guest_mount guest || fail "mount"
mount_with buffered -o "conf=$T/cluster/client.conf,writeback" && mkdir buffered/own || fail "mount"
does_not_count() { # DIR
    ctl backup "$1/backups" >/dev/null 2>said && grep -q "mount of this very cluster" said || fail "$1: $(cat said)"
    ctl backup - >"$1/piped" 2>said && grep -q "mount of this very cluster" said || fail "$1/piped: $(cat said)"
    ! ctl backup status >status && grep -q "within backup-max-age" status || fail "$1 counts: $(cat status)"
    grep -q "with a warning: .*mount of this very cluster" status || fail "$1: $(cat status)"
}
for dir in m link guest buffered/own; do does_not_count $dir; done

if mkdir bound && mount --bind m/sub bound 2>/dev/null; then
    say "a part that is bound elsewhere, after its mount has gone"
    mounts="$mounts $T/bound"
    umount -i -l m || fail "umount"
    does_not_count bound
fi

say "a backup into another cluster counts, although that has the same inode numbers"
embedded_mount other || fail "mount"
ctl backup other/backups >/dev/null 2>said && [ ! -s said ] && ctl backup status >status || fail "$(cat said status)"
