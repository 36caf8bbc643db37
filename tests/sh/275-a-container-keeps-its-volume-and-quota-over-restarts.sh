#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/quota man
# The manual's recipes for Podman: as root, without root, and with an ID mapping. A container writes while the
# serving process is upgraded and killed, and keeps to the quota of its volume.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
. "$top/tests/lib/recipe.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to run containers"
for tool in podman runc setpriv setfattr; do command -v $tool >/dev/null || skip "no $tool"; done
setpriv --reuid "$(id -u nobody)" unshare -U true 2>/dev/null || skip "no user namespaces"
need_own_mounts
user=$(id -u nobody) # instead of 1000: Podman needs a user with a name

# Podman keeps its state to this test, and needs no network or higher limits. crun does not support a
# machine that mixes both versions of control groups.
for dir in /run /dev/shm /var/lib; do mount -t tmpfs tmpfs $dir || fail "mount $dir"; done
cat >containers.conf <<END
[containers]
netns = "none"
cgroups = "no-conmon"
log_driver = "none"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
default_sysctls = []
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
END
export CONTAINERS_CONF="$T/containers.conf" STORAGE_DRIVER=vfs
install -d -o "$user" -m 700 home

cat >app <<'SH'
cd /data && exec 3>>log || exit
n=0
while [ -e /test/app ]; do
    n=$((n + 1))
    if echo $n >&3 && sync log; then echo $n; else echo failed; fi
done >/test/synced
[ "$(df --output=size -h . | tail -n 1 | tr -d ' ')" = 10M ] || exit 2
! setfattr -x raftfs.quota.bytes . 2>/dev/null || exit 3
dd if=/dev/zero of=big bs=1M count=11 conv=fsync 2>&1 | grep -q 'quota exceeded'
SH
# The host's /usr stands in for the image.
commands() { # RECIPE
    recipe raftfs-tasks.7 "$1" | sed "s/^\\$ //; s/\\b1000\\b/$user/g; s/10G/10M/; s|src=[^,]*\(.*\),idmap|src=$T/mapped\1|
        s|debian touch /data/hello|$cgroup -v /usr:/usr:ro -v $T/test:/test --rootfs $T/image sh /test/app|"
}
# runc can do this itself only from version 1.2 on.
map_volume() {
    mkdir mapped && mkfifo hold || return
    unshare -U cat "$T/hold" &
    {
        echo '0 100000 65536' | tee /proc/$!/uid_map >/proc/$!/gid_map &&
            python3 "$top/tests/lib/bind_idmapped.py" mnt/volumes/app mapped $! && mounts="$T/mapped $mounts"
    } 5>hold
}
has_synced() { [ "$(grep -cv failed test/synced)" -gt "$1" ]; }
await_writes() { wait_for 30 has_synced $(($(wc -l <test/synced) + 2)) || fail "the container does not write"; }

cluster_start 1
await_level cluster
for name in podman podman-rootless podman-idmap; do
    case $name in
    podman) options=rw root=0 as= ;;
    *-rootless) root=$user as="setpriv --reuid $user --regid $user --clear-groups env HOME=$T/home XDG_RUNTIME_DIR=$T/home" ;;
    *-idmap) options=idmap root=100000 as= ;;
    esac
    [ $options != idmap ] || printf '6.12\n%s\n' "$(uname -r)" | sort -CV || continue
    say "$name"
    cgroup=
    [ -n "$as" ] || cgroup=--cgroup-parent=/ # the default would be left behind
    cluster_mount "$T/mnt" -o $options && commands volume | sh -e || fail "a volume"
    [ $options != idmap ] || map_volume || fail "map the volume"
    install -d -o "$root" -g "$root" image image/etc image/usr && ln -s usr/bin usr/lib usr/lib64 image &&
        install -D app test/app && install -m 666 /dev/null test/synced || fail "an image"
    $as sh -c "$(commands $name)" 2>"$name.log" &
    container=$!
    await_writes
    kill_at_end "$(cat home/libpod/tmp/pause.pid 2>/dev/null)" # Podman leaves it running
    upgrade mnt
    await_writes
    ! grep failed test/synced || fail "a write has failed in the upgrade"
    crash "$T/mnt"
    await_writes
    rm test/app
    wait $container || fail "the container has ended with status $?"
    log=mnt/volumes/app/log
    sort -cnu $log || fail "a line is doubled"
    same "$(grep -vx -e failed -f $log test/synced)" "" "lost lines"
    same "$(stat -c %u $log)" "$user" "the owner"
    rm -r mnt/volumes image test && umount -i mnt || fail "clean up"
done
