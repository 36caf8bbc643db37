#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/ctl
# The way back of raftfs-upgrade(7) to a release without an archive. sh/822 is the short form.
# shellcheck disable=SC2016,SC2154,SC2086
. "$(dirname "$0")/lib.sh"
need_own_network
need_release bffc5595
. "$top/tests/lib/roll.sh"
flock "$release_bin.lock" ninja -C "$release_bin" mr/local/raftfs-run >>setup.log || fail "build the rest of the release"
boot_machines 3
tar -cPhf "$shared/release.tar" --exclude='*.[oa]' --exclude='*.gch' "$release_bin" "$release_bin.source" || fail "pack the release"
install_release="meson install --no-rebuild -C '$release_bin' && systemctl daemon-reload"
for k in 1 2 3; do
    on $k "tar -xPf /run/work/release.tar && $install_release && systemd-sysusers" >>setup.log 2>&1 || fail "install the release"
done
init_cluster
start_writer 1

say "a failed roll names the way back"
break_next_on 2
roll_ctl=/run/work/next/sbin/raftfsctl
roll_fails "n2 does not start" 1 $next
roll_said "meson install"

say "that way leads to a cluster that is well, and runs nothing of the archive"
for k in 1 2 3; do on $k "$install_release" >>setup.log 2>&1 || fail "install the release again"; done
on 2 'systemctl reset-failed raftfsd@n2 && systemctl restart raftfsd@n2' && on 1 raftfsctl node resume n2 || fail "repair n2"
await_well
on 1 'raftfsctl node drain n1 && systemctl restart raftfsd@n1 && raftfsctl node resume n1 && raftfs --restart /mnt/kv' ||
    fail "restart n1 and its mount"
await_well
for k in 1 2 3; do
    on $k 'for p in $(pgrep -x "raftfsd|raftfs-server"); do ! grep -q /lib/raftfs/ /proc/$p/maps || exit; done' ||
        fail "machine $k runs the archive"
done
verify_writer 1 3

say "the archive's raftfsctl ends the roll, and the level stays"
on 1 $roll_ctl upgrade | grep -q unfinished || fail "the roll has left no claim"
on 1 $roll_ctl upgrade finish >finish.log && ! grep unfinished finish.log || fail "finish"
same "$(on 1 raftfsctl upgrade --json | jq .level)" "$its_level" "the level"
