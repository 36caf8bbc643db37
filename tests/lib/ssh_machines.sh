# SPDX-License-Identifier: Apache-2.0
# ssh_machines.sh - the machines of machines.sh, with Debian's real ssh, sshd and sudo. Sourced after sh/lib.sh.
#
#   on_machines N       runs the rest of the test as root on the first of N machines. They have keys of their own; root
#                       may log in on each as root, or as ann, who may sudo. systemctl is the stand-in
#   on K COMMAND...     runs a shell command on machine K, without ssh
#   sshd_start K | sshd_stop K
#   erase K             stops the nodes of machine K, and empties its /srv/raftfs
#   await_mount K DIR   waits for the stand-in's retries
#   $three              the options of init for nodes on machines 1 to 3

# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
. "$top/tests/lib/sshd.sh"

on() (k=$1 && shift && sh "$top/tests/lib/stand-ins/ssh" "n$k" "$@")
sshd_listens() { on "$1" ss -Hltn sport = 22 | grep -q .; }
sshd_is_gone() { ! sshd_listens "$1"; }
sshd_start() {
    on "$1" 'rm -f /run/sshd.pid && /usr/sbin/sshd -E /var/log/sshd' && wait_for 30 on "$1" test -s /run/sshd.pid ||
        fail "sshd: $(on "$1" cat /var/log/sshd)"
}
sshd_stop() { kill "$(on "$1" cat /run/sshd.pid)" && wait_for 30 sshd_is_gone "$1" || fail "sshd does not stop"; }
erase() { on "$1" 'rm -f /run/units/enabled/* && systemctl poweroff && rm -rf /srv/raftfs/*' || fail "erase machine $1"; }
await_mount() { wait_for 90 on "$1" "test -d '$2/jobs'" || fail "$2 is not mounted on machine $1"; }

# Runs the whole test again on the first machine, which sees a copy of what it needs in /run/work.
enter_machines() { # N
    work=$T/work
    pack_ssh "$work"
    mkdir -p "$work/tests/sh" "$work/tests/lib" "$work/build/gcc/fs/fuse" &&
        cp "$top/tests/sh/lib.sh" "$top/tests/sh/${0##*/}" "$work/tests/sh" &&
        cp -r "$top/tests/lib/ssh_machines.sh" "$top/tests/lib/sshd.sh" "$top/tests/lib/stand-ins" "$work/tests/lib" &&
        ln -s /usr/local/bin/raftfs "$work/build/gcc/fs/fuse" || fail "prepare the machines"
    sh "$top/tests/lib/machines.sh" "$bin" "$work" "$(seq "$1")" sh "/run/work/tests/sh/${0##*/}" </dev/null
    exit
}

on_machines() {
    [ "$(readlink /proc/self/ns/mnt)" = "$(cat /run/machine 2>/dev/null)" ] || enter_machines "$1"
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    for machine in $(seq "$1"); do
        on "$machine" rm /usr/local/bin/ssh /usr/local/bin/scp /usr/local/bin/sudo || fail "remove the stand-ins"
        install_ssh "$machine" "$PATH" && sshd_start "$machine"
    done
}
