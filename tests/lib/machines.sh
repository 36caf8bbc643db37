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
system_path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
PATH=$system_path
umask 022

skip() {
    echo "skipped: $*"
    exit 77
}

# Every step below changes mounts or the network, so none may run in the namespaces of the caller.
need_new_namespaces() { # NAMESPACES, those of the caller
    for kind in mnt net pid; do
        callers=$(echo "$1" | grep "^$kind:") && [ "$callers" != "$(readlink "/proc/self/ns/$kind")" ] || {
            echo "machines.sh: not in a new $kind namespace; nothing was run" >&2
            exit 1
        }
    done
}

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
    root=$work/machines/$1 layers=$work/machines/$1.layers
    mkdir "$root" "$layers" "$layers/usr" "$layers/usr.work" "$layers/etc" "$layers/etc.work"
    mount -t tmpfs -o "mode=755,size=${RAFTFS_DISK:-50%}" tmpfs "$root"
    cd "$root"
    mkdir -p usr etc dev/shm proc sys run/work run/machines run/old mnt srv/raftfs root home/ann tmp var/tmp var/lib var/log
    mkdir -p run/systemd/system # tells programs that systemctl works
    chmod 1777 tmp var/tmp dev/shm
    chmod 700 root srv/raftfs
    chown 1000:1000 home/ann
    for link in /bin /sbin /lib*; do [ ! -L "$link" ] || cp -P "$link" .; done
    ln -s /run var/run
    mount -t overlay -o "lowerdir=$work/machines/programs:/usr,upperdir=$layers/usr,workdir=$layers/usr.work" overlay usr
    mount -t overlay -o "lowerdir=$work/machines/etc:/etc,upperdir=$layers/etc,workdir=$layers/etc.work" overlay etc
    cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/fuse /dev/fd /dev/stdin /dev/stdout /dev/stderr dev
    chmod 666 dev/fuse
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount --bind -o ro "$work" run/work
    mount --bind -o ro "$work/machines/pids" run/machines
    readlink /proc/self/ns/mnt >run/machine
    hostname "host$1"
    ip link add eth0 type veth peer name "port$1" netns 1
    printf '%s\n' "link set lo up" "address add 10.0.0.$1/24 dev eth0" "link set eth0 up" | ip -batch -
    pivot_root . run/old
    umount -l run/old
    sleep infinity >/dev/null 2>&1 &
    echo $!
}

# What replaces files of this machine's /etc.
write_etc() { # DIR
    mkdir "$1"
    : >"$1/fstab"
    echo "127.0.0.1 localhost" >"$1/hosts"
    for k in $numbers; do echo "10.0.0.$k host$k n$k"; done >>"$1/hosts"
    for file in passwd group; do awk -F : '$3 < 1000 || $3 == 65534' "/etc/$file" >"$1/$file"; done
    echo 'ann:x:1000:1000::/home/ann:/bin/sh' >>"$1/passwd"
    echo 'ann:x:1000:' >>"$1/group"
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
    install_programs "$work/machines/programs"
    write_etc "$work/machines/etc"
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
