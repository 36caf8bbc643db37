#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install
# meson install makes a system that runs a node by its unit, mounts it from fstab, and computes. Only
# what was installed is used here; it lies below /usr/local, in a mount namespace of our own.
if [ "$(id -u)" = 0 ] && [ -z "${OWN_MOUNTS:-}" ] && unshare -m true 2>/dev/null; then
    OWN_MOUNTS=1 exec sh "$(dirname "$0")/../lib/own_mounts.sh" sh "$0"
fi
. "$(dirname "$0")/lib.sh"
need_fuse
[ -n "${OWN_MOUNTS:-}" ] || skip "run as root, to mount in a namespace of its own"
command -v systemd-analyze >/dev/null || skip "no systemd-analyze"
DESTDIR=$T/system meson install -C "$bin" --no-rebuild >install.log 2>&1 || fail "meson install: $(tail -n 5 install.log)"
mount --bind system/usr/local /usr/local || fail "bind mount"
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin

same "$(readlink system/sbin/umount.fuse.raftfs)" /usr/local/bin/raftfs "the helper of umount"

say "systemd takes what is meant for it"
systemd-analyze verify --man=no --recursive-errors=no raftfsd@n1.service raftfs-backup@kv.service raftfs-backup@kv.timer \
    raftfs-mount@mnt-kv.service >verified 2>&1 && [ ! -s verified ] || fail "the units: $(cat verified)"
mkdir system/etc
systemd-sysusers --root="$T/system" raftfs.conf || fail "sysusers.d"
grep -q '^raftfs:' system/etc/passwd || fail "no user raftfs"
systemd-tmpfiles --root="$T/system" --create raftfs.conf || fail "tmpfiles.d"
same "$(stat -c %a system/srv/raftfs)" 700 "mode of /srv/raftfs"

say "the unit's command starts a node, with no more rights than the unit leaves it"
unit=/usr/local/lib/systemd/system/raftfsd@.service
setting() { sed -n "s/^$1=//p" $unit; }
lost=$(setting CapabilityBoundingSet | tr -d '~' | tr 'A-Z ' 'a-z,' | sed 's/cap_/-/g')
[ -n "$lost" ] || fail "no capabilities in $unit"
raftfsd() { # -c DIR/n1.conf
    # shellcheck disable=SC2034 # the command of the unit names them
    DIR=$(dirname "$2") OPTIONS=
    command=$(setting ExecStart | sed "s/%i/n1/")
    eval "exec setpriv --no-new-privs --bounding-set $lost $command"
}
cluster_start 1

say "it is mounted from fstab, and computes for an ordinary user"
mkdir mnt && mounts="$mounts $T/mnt"
echo "$T/cluster/client.conf $T/mnt fuse.raftfs _netdev,nofail,x-systemd.automount 0 0" >fstab
timeout 60 mount -T fstab "$T/mnt" || fail "mount"
echo 'the cat and the dog' >mnt/pets.txt
printf 'input: /pets.txt\nmap: tr " " "\\n"\nreduce: @count\n' >wc.job
chmod 644 wc.job mnt/pets.txt
setpriv --reuid 1234 --regid 1234 --clear-groups cp wc.job mnt/jobs/ || fail "submit"
cat mnt/jobs/wc/wait || fail "the job failed: $(cat mnt/jobs/wc/status)"
same "$(sort mnt/jobs/wc/out/part-* | tr '\t\n' ' ,')" "and 1,cat 1,dog 1,the 2," "words"

say "bash completes commands"
# shellcheck disable=SC2016
same "$(bash -c '. /usr/local/share/bash-completion/completions/raftfsctl
    COMP_WORDS=(raftfsctl node re) COMP_CWORD=2; _raftfs raftfsctl; echo "${COMPREPLY[@]}"')" "remove replace resume" "completion"
unmount "$T/mnt" || fail "unmount"
