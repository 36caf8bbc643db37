# SPDX-License-Identifier: Apache-2.0
# booted_outage.sh - the part of booted.sh that checks boots and shutdowns without a cluster. The nodes also listen on an
# address that the machine lacks after each boot, until the test plays DHCP.

# shellcheck shell=sh disable=SC2154 # booted.sh sets variables
give_address() { ip address add 192.0.2.1/32 dev lo || fail "ip"; }
is_active() { systemctl -q is-active "$1"; }
is_safe() { grep -q " $2 fuse.raftfs rw,nosuid,nodev" "/proc/$1/mounts"; } # PID DIR
has_notice() { raftfsctl health --json | grep -q "\"$1\""; }
lacks_notice() { ! has_notice "$1"; }
has_retried() { [ "$(systemctl show --value -p NRestarts raftfs-mount@mnt-kv)" -ge "$1" ]; }
locker_runs() { pgrep -fx 'sleep 99d' >/dev/null; }
root_logs_in() { timeout 20 ssh -n -tt 127.0.0.1 'bash -lc true' >/dev/null 2>&1 || fail "root's login"; }
task() { # RECIPE of raftfs-tasks(7)
    zcat /usr/share/man/man7/raftfs-tasks.7.gz | sed -n "/recipe: $1\$/,/^\\.Ed/p" | sed '/^\./d; s/^\$ //; s/\\e/\\/g'
}
add_service() { # NAME DIR
    printf '%s\n' '[Service]' Type=oneshot RemainAfterExit=yes "ExecStart=cp /proc/sys/kernel/random/boot_id $2/$1" \
        '[Install]' WantedBy=multi-user.target >"/etc/systemd/system/$1.service"
    task service | sed "s/app/$1/; s|/mnt/kv|$2|" | sh -e || fail "the recipe for a service"
}
last_shutdown_was_clean() {
    say "the shutdown has waited for no time-out"
    journalctl -b -1 -o cat _PID=1 >/tmp/last-boot && grep -q 'Reached target.*Shutdown' /tmp/last-boot || fail "no shutdown"
    ! grep -i 'timed out' /tmp/last-boot || fail "the shutdown"
}

outage_set_up() {
    say "a machine as 0.5.0 left it, with /home bound and with services"
    systemctl stop mnt-kv.mount && systemctl stop mnt-kv.automount && chattr -i /mnt/kv || fail "stop"
    sed -i '/ .mnt.kv /s/,nosuid,nodev//; /home.ann/d' /etc/fstab && rm -r /home/ann || fail "fstab"
    mkdir /mnt/joined/home /mnt/joined/my-projects || fail "mkdir"
    echo '/mnt/kv/home /home none bind,_netdev,nofail,x-systemd.requires=/mnt/kv 0 0' >>/etc/fstab
    add_service app /mnt/kv && add_service standby /mnt/kv && add_service mail /home
    systemctl start mnt-kv.automount home.mount && systemctl -q enable --now app mail && systemctl stop app || fail "start"
    await has_notice mount-unsafe

    say "one command secures it, also for the nodes' jobs, and leaves a stopped service alone"
    raftfsctl fstab update >/tmp/update.log 2>&1 && ! grep warning /tmp/update.log || fail "$(cat /tmp/update.log)"
    for process in 1 $(pgrep -x raftfsd); do
        is_safe "$process" /mnt/kv && is_safe "$process" /home || fail "$(grep raftfs "/proc/$process/mounts")"
    done
    await lacks_notice mount-unsafe
    task bind | sed 's|/projects|/my-projects|g; s|projects.mount|/my-projects|' | sh -e >/dev/null && mounted /my-projects ||
        fail "the recipe for a bind mount"
    await retries_have_ended
    ! is_active app || fail "app was started"
    printf '%s\n' '[Unit]' RequiresMountsFor=/mnt/kv '[Service]' 'ExecStart=flock -nF /mnt/kv/lock sleep 99d' \
        '[Install]' WantedBy=multi-user.target >/etc/systemd/system/locker.service
    systemctl -q enable --now locker || fail "a service that holds a lock"
    await locker_runs
    for k in 1 2 3; do echo "listen 192.0.2.1:700$k" >>/srv/raftfs/n$k.conf; done
}

outage_boot() {
    say "without an address the boot ends, root logs in, and no write reaches the local disk"
    systemctl show -p StatusText raftfsd@n1 | grep -q 'waits for the network' && is_active raftfsd@n1 || fail "n1"
    is_active multi-user.target && [ ! -e /run/nologin ] && ! is_active app || fail "the boot"
    root_logs_in
    ! mkdir /mnt/kv/local 2>/dev/null && systemctl stop mnt-kv.automount || fail "a write to the automount"
    for dir in /mnt/kv /home /my-projects; do ! mkdir $dir/local 2>/dev/null || fail "a write to $dir"; done
}

outage_end() {
    last_shutdown_was_clean
    say "a removal stops the retries"
    raftfsctl fstab remove /mnt/joined && rmdir /mnt/joined || fail "fstab remove"
    ! systemctl list-units --state=active,activating | grep mnt-joined || fail "units are left"

    say "when the address comes, nodes, mounts, bind mounts and enabled services start by themselves"
    for attempts in 1 2 3 4 5 6; do await has_retried $attempts; done
    give_address
    await is_active app
    await is_active mail
    await locker_runs
    await mounted /my-projects
    await mounted '/mnt/web-1.040files'
    for file in app home/mail; do cmp "$client_mount/$file" /proc/sys/kernel/random/boot_id || fail "$file"; done
    await retries_have_ended
    ! is_active standby || fail "a disabled service was started"

    say "root logs in while /home is bound and the cluster is gone"
    systemctl stop 'raftfsd@*' || fail "stop"
    root_logs_in
}

without_autofs() {
    last_shutdown_was_clean
    say "without autofs a node's machine mounts when it can, and a client at once"
    for dir in /mnt/kv "$client_mount"; do raftfsctl fstab remove "$dir" || fail "fstab remove"; done
    mv /dev/autofs /dev/autofs.away && systemctl daemon-reexec || fail "hiding autofs"
    raftfsctl bundle n1 --mount /mnt/kv | raftfsctl join || fail "the node's join"
    ! raftfsctl cert add web1 --ssh=127.0.0.1 --mount /mnt/web 2>/dev/null || fail "a client joins without a cluster"
    give_address
    await mounted /mnt/kv
    raftfsctl cert add web1 --ssh=127.0.0.1 --mount /mnt/web && mounted /mnt/web || fail "the client's join"
    raftfsctl fstab remove /mnt/web && mv /dev/autofs.away /dev/autofs || fail "fstab remove"
}
