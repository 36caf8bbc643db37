#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# machines.sh BUILD WORK 'K...' COMMAND... - runs a command as root on the first of some throwaway machines. Needs root.
#
# Machine K has the address 10.0.0.K and the names hostK and nK, on a network that leads nowhere else. Its files are in
# memory: /usr and /etc are overlays of this machine's, with the programs of BUILD installed, and all other directories
# begin empty. It has the user ann, and the commands of stand-ins/. The directory WORK is seen, read-only, at /run/work.
# The machines share one PID namespace, so all their processes and mounts end with the command.
# RAFTFS_DISK, such as 1G, is the size of the disk of each.
#
# The exit status is the command's, or 77 if this kernel cannot make the machines. The command is not run then.
set -eu
lib=$(cd "$(dirname "$0")" && pwd)
. "$lib/machine_parts.sh"

install_programs() { # PREFIX
    install -D -t "$1/local/bin" "$build/fs/fuse/raftfs" "$lib"/stand-ins/*
    install -D -t "$1/local/sbin" "$build/raftfsd" "$build/cluster/ctl/raftfsctl"
    install -D -t "$1/local/libexec/raftfs" "$build/mr/raftfs-task"
    [ ! -e "$build/mr/local/raftfs-run" ] || install -t "$1/local/bin" "$build/mr/local/raftfs-run"
    install -D -m 644 -t "$1/local/include/raftfs" "$lib/../../mr/include/raftfs/mapreduce.h"
    install -D -m 644 -t "$1/local/lib/pkgconfig" "$build/meson-private/raftfs.pc"
    install -D -m 644 -t "$1/local/share/raftfs" "$lib/../../cluster/install/alerts.yml"
    # Where PostgreSQL is not installed, unpack.sh has put it here. It is too large to copy for every test.
    unpacked=$build/../postgresql/usr
    if [ -d "$unpacked" ] && grep -qs /usr/lib/postgresql "$work/examples"; then
        cp -r "$unpacked/lib" "$unpacked/share" "$1"
    fi
    mkdir "$1/sbin"
    ln -s ../local/bin/raftfs "$1/sbin/umount.fuse.raftfs"
}

# Makes this process's namespaces a machine. Prints the id of a process that stays in them.
boot() { # K
    make_disk "$work/machines" "$1"
    cd "$work/machines/$1"
    mkdir -m 700 srv/raftfs
    mkdir -p run/machines run/systemd/system # the latter tells programs that systemctl works
    mount --bind -o ro "$work/machines/pids" run/machines
    readlink /proc/self/ns/mnt >run/machine
    plug_in "$1" 1
    enter_root "$work"
    sleep infinity >/dev/null 2>&1 &
    echo $!
}

case $1 in
--boot)
    need_new_namespaces "$2"
    work=$3
    boot "$4"
    ;;
--inside)
    need_new_namespaces "$2"
    outer=$2 build=$3 work=$4 numbers=$5
    shift 5
    mount -t tmpfs -o mode=755 tmpfs "$work/machines"
    mkdir "$work/machines/pids"
    install_programs "$work/machines/usr"
    write_etc "$work/machines/etc" "$numbers"
    ip link add switch up type bridge || skip "no bridges"
    for k in $numbers; do
        unshare --mount --net --uts sh "$0" --boot "$outer" "$work" "$k" >"$work/machines/pids/$k" ||
            skip "cannot make a machine"
        ip link set "port$k" master switch up
    done
    # No exec: this shell stays as the first process, which has to collect orphans.
    status=0 first=$(cat "$work/machines/pids/1")
    nsenter --target "$first" --mount --net --uts \
        env -i -C /root HOME=/root USER=root PATH=$system_path RAFTFS_NETWORK="$(readlink "/proc/$first/ns/net")" "$@" || status=$?
    [ $status -ne 77 ] || status=1
    [ $status -eq 0 ] || for k in $numbers; do
        nsenter --target "$(cat "$work/machines/pids/$k")" --mount find /var/log -name 'raftfsd@*' \
            -printf "== host$k:%p\n" -exec tail -n 8 {} \;
    done
    exit $status
    ;;
*)
    [ "$(id -u)" = 0 ] || skip "needs root for namespaces"
    [ -e /dev/fuse ] || skip "no /dev/fuse"
    isolate='unshare --mount --net --pid --ipc --uts --fork --kill-child --mount-proc --propagation private'
    $isolate true || skip "cannot make namespaces"
    mkdir -p "$2/machines"
    exec $isolate sh "$lib/machines.sh" --inside "$(readlink /proc/self/ns/mnt /proc/self/ns/net /proc/self/ns/pid)" "$@"
    ;;
esac
