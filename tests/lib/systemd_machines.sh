# SPDX-License-Identifier: Apache-2.0
# systemd_machines.sh - throwaway containers with real systemd, journald, sshd and sudo, and without raftfs. Sourced after
# sh/lib.sh. The test itself stays outside, and cannot reach their network. They end with it, also if it is killed.
#
#   boot_machines N     machines 1 to N; K is 10.0.0.K, hostK and nK. Root may log in from each to each as root, or as ann,
#                       who may sudo with RHEL's secure_path, which lacks /usr/local
#   on K COMMAND...     runs a shell command as root on machine K, without ssh; the status is 255 if K is off
#   power_off K         silences its address and kills all its processes at once. Unsynced writes are not lost
#   power_on K          boots it again with its files, and waits for its sshd, but not for other units
#   link_down K | link_up K
#   $shared             a directory that all see, read-only, at /run/work; `keys` and `sshd.tar` in it are taken
#   $three              the options of init for nodes on machines 1 to 3
#
# Their files are those of machines.sh, with an empty /usr/local. Their control groups have no controllers, so units and jobs
# have no memory or CPU limits. They have no udev and no logind. A test that fails prints the end of each journal.

# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
. "$top/tests/lib/sshd.sh"
shared=$T/rack/shared
mkdir -p "$shared" || fail "make $shared"

rack() { RACK=$T/rack sh "$top/tests/lib/rack.sh" "$@"; }
on() (k=$1 && shift && rack run "$k" "$*")
link_down() { rack ip link set "port$1" down || fail "cut the link of machine $1"; }
link_up() { rack ip link set "port$1" up || fail "restore the link of machine $1"; }
power_off() { rack stop "$1" || fail "power off machine $1"; }
power_on() { start_machine "$1" && await_unit "$1" ssh.service; }

start_machine() { rack start "$1" </dev/null >>"$T/rack/boot.log" 2>&1 || fail "start machine $1"; }
await_unit() { wait_for 90 on "$1" systemctl is-active "$2" || fail "$2 does not start on machine $1"; }
rack_is_gone() { [ ! -e "/proc/$rack_keeper/exe" ]; }
rack_is_ready_or_gone() { [ -e "$T/rack/ready" ] || rack_is_gone; }

end_machines() { # STATUS, which it returns
    [ "$1" = 0 ] || for machine in $machines; do
        on "$machine" timeout 10 journalctl --no-pager -n 25 >"$T/rack/host$machine.log" 2>&1
    done
    kill "$rack_keeper" && wait_for 90 rack_is_gone
    [ ! -d "$T/rack/cgroup" ] || { echo "FAILED: the machines do not end" && return 1; }
    return "$1"
}

boot_machines() {
    need_own_network
    need_fuse
    [ -x /usr/lib/systemd/systemd ] || skip "no systemd"
    [ ! -e /usr/sbin/raftfsd ] || skip "the package raftfs is installed, so the machines would have it"
    pack_ssh "$shared"
    machines=$(seq "$1")
    # In a session of its own it survives a kill of the test's process group. It is no child of this shell, whose `wait`
    # would never return.
    rack_keeper=$(
        RACK=$T/rack setsid sh "$top/tests/lib/rack.sh" keep $$ "$1" </dev/null >"$T/rack/rack.log" 2>&1 &
        echo $!
    )
    wait_for 90 rack_is_ready_or_gone
    ! grep '^skipped: ' "$T/rack/rack.log" || exit 77
    [ -e "$T/rack/ready" ] || fail "make the machines"
    trap 'end_machines $?; cleanup' EXIT
    for machine in $machines; do start_machine "$machine"; done
    for machine in $machines; do
        await_unit "$machine" multi-user.target
        install_ssh "$machine" /sbin:/bin:/usr/sbin:/usr/bin
        on "$machine" systemctl --quiet --no-reload enable --now ssh || fail "start sshd on machine $machine"
    done
}
