#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# booted.sh [NUMBER...] - what boot.sh runs in its virtual machine, at each boot. Status 0 reboots it.
set -u
here=$(dirname "$0")
. "$here/booted_backup.sh"
. "$here/booted_outage.sh"
say() { echo "-- $*"; }
fail() {
    echo "FAILED: $*"
    journalctl -b --no-pager -n 30 | cat
    exit 1
}
mounted() { grep -q " $1 fuse.raftfs " /proc/self/mounts; }
as_ann() { runuser -u ann -- "$@"; }
await() { # CONDITION...
    for _ in $(seq 150); do
        if "$@"; then return; else sleep 2; fi
    done
    fail "waiting for: $*"
}
retries_have_ended() { [ -z "$(systemctl list-units --no-legend --state=active,activating 'raftfs-mount@*')" ]; }
await_leaders() {
    timeout 300 sh -c 'until raftfsctl -c /srv/raftfs/admin.conf scan >/dev/null 2>&1; do :; done' || fail "no leaders"
}

# The second mount point needs escapes, in fstab and in the names of its units.
client_mount='/mnt/web-1 files'
set_up() {
    say "init --ssh starts the nodes and an automount, and can be repeated"
    systemctl start ssh || fail "sshd"
    for ssh in --ssh=root@127.0.0.1 --ssh; do
        raftfsctl init /srv/raftfs --nodes 3 $ssh --mount /mnt/joined >/tmp/init.log 2>&1 || fail "$(cat /tmp/init.log)"
    done
    [ "$(grep ' /mnt/joined ' /etc/fstab | sed s/joined/kv/)" = "$(grep ' /mnt/kv ' /etc/fstab)" ] ||
        fail "the line is not that of raftfs(1): $(cat /etc/fstab)"
    await retries_have_ended
    mounted /mnt/joined && umount /mnt/joined || fail "the node's mount"

    say "cert add --ssh mounts at once"
    raftfsctl cert add web1 --ssh=127.0.0.1 --mount "$client_mount" || fail "cert add"
    await retries_have_ended
    mounted '/mnt/web-1.040files' && umount "$client_mount" || fail "the client's mount"
}

automount() {
    say "the nodes run, and the cluster is mounted again at its next use"
    for unit in raftfsd@n1 raftfsd@n2 raftfsd@n3 mnt-kv.automount; do
        systemctl -q is-active $unit || fail "$unit is not active"
    done
    mounted /mnt/kv && umount /mnt/kv || fail "the line of raftfs(1) was not retried"
    await_leaders
    timeout 60 ls /mnt/kv/jobs >/dev/null || fail "the next use"
    sh "$here/count.sh" /mnt/kv >/tmp/count.log 2>&1 || fail "counting words: $(tail /tmp/count.log)"

    say "a job's command finds an automount that is idle"
    echo found >/mnt/kv/idle && chmod 644 /mnt/kv/idle && umount /mnt/kv || fail "the file"
    printf 'input: /idle\nmap: cat /mnt/kv/idle\n' >/mnt/joined/jobs/idle.job || fail "submit"
    timeout 300 cat /mnt/joined/jobs/idle/wait && [ "$(cat /mnt/joined/jobs/idle/out/part-*)" = found ] || fail "the job"
    await mounted '/mnt/web-1.040files'
    umount /mnt/joined "$client_mount" || fail "the other automounts"

    say "umount waits for raftfs"
    umount /mnt/kv || fail "umount"
    for name in raftfs raftfs-server; do ! pgrep -x -r R,S,D $name || fail "$name still runs"; done

    say "a mount that fails with too few nodes is tried again at the next use"
    systemctl stop raftfsd@n2 raftfsd@n3 || fail "stop"
    ! timeout 80 ls /mnt/kv/jobs 2>/dev/null || fail "mounted without a majority"
    systemctl start raftfsd@n2 raftfsd@n3 || fail "start"
    await_leaders
    echo shared >/mnt/kv/kept || fail "the next use"
}

private_store() {
    say "a user mounts a private store, and umount waits for it"
    as_ann mount /home/ann/kv && mounted /home/ann/kv || fail "mount"
    as_ann sh -c 'echo private >/home/ann/kv/kept' || fail "write"
    as_ann umount /home/ann/kv || fail "umount"
    ! pgrep -u ann -r R,S,D raftfs || fail "raftfs or its store still runs"
}

after_reboot() {
    say "at shutdown the mount has ended before the nodes"
    order=$(journalctl -b -1 --no-pager -o cat | grep -o '^unmounted\|^stop' | uniq | tail -n 2 | tr '\n' ' ')
    [ "$order" = 'unmounted stop ' ] || fail "the order was: $order"

    say "the files are there after the reboot"
    await_leaders
    [ "$(timeout 60 cat /mnt/kv/kept)" = shared ] || fail "the cluster's file"
    for dir in /mnt/joined "$client_mount"; do
        [ "$(timeout 60 cat "$dir/kept")" = shared ] && umount "$dir" || fail "the file in $dir"
    done
    as_ann mount /home/ann/kv && [ "$(as_ann cat /home/ann/kv/kept)" = private ] || fail "the private file"
    as_ann umount /home/ann/kv || fail "umount"
}

# None may be skipped: a kernel of Debian has all that they need, except that Debian 12 must refuse ID mappings.
shell_tests() { # NUMBER...
    systemctl stop 'raftfs-mount@*' 'mnt-*.automount' mnt-kv.mount 'raftfsd@*' || fail "stop"
    mkdir -p /opt/build/sh
    restarts=10 # an emulator is too slow for more
    [ "$(systemd-detect-virt)" != kvm ] || restarts=100
    for number; do
        kinds=
        [ "$number" != 274 ] || kinds=plain
        RAFTFS_KINDS=$kinds RAFTFS_RESTARTS=$restarts RAFTFS_SH_TIMEOUT=900 \
            sh "$here/shell_test.sh" /opt/build/gcc /opt/build/sh "$here/../sh/$number"-*.sh
    done
    for number; do
        grep -qx 0 "/opt/build/sh/$number"-*.status ||
            tail -n 1 "/opt/build/sh/$number"-*.log | grep -q '^skipped: the rest: ID mappings' || exit 1
    done
}

say "Linux $(uname -r), $(systemctl --version | head -n 1), on $(systemd-detect-virt)"
echo >>/var/tmp/boots
boot=$(wc -l </var/tmp/boots)
if [ $# -gt 0 ]; then
    shell_tests "$@"
elif [ "$boot" = 1 ]; then
    set_up
    automount
    private_store
    backup_timer_set_up
    exit 0
elif [ "$boot" = 2 ]; then
    after_reboot
    backup_timer_after_reboot
    outage_set_up
    say "the power fails"
    sync && echo b >/proc/sysrq-trigger
    fail "the power is still on"
elif [ "$boot" = 3 ]; then
    outage_boot
    exit 0
elif [ "$boot" = 4 ]; then
    outage_end
    exit 0
else
    without_autofs
    say "control groups of tasks"
    RAFTFS_TASK=/opt/build/gcc/mr/raftfs-task /opt/build/gcc/tests/unit/mr/test_mr_cgroup >/tmp/cgroup.log 2>&1 &&
        ! grep -q 'skipped: no control groups' /tmp/cgroup.log || fail "$(grep -v ' RUN \| OK ' /tmp/cgroup.log)"
fi
echo "booted: all good"
exit 3 # anything but 0 powers off
