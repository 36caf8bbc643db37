# SPDX-License-Identifier: Apache-2.0
# machine_parts.sh - the files and the network of a throwaway machine. Sourced by machines.sh and rack.sh, under set -e.

# shellcheck shell=sh
system_path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
PATH=$system_path
umask 022

skip() {
    echo "skipped: $*"
    exit 77
}

# Every step changes mounts or the network, so none may run in the namespaces of the caller.
need_new_namespaces() { # NAMESPACES, those of the caller
    for kind in mnt net pid; do
        callers=$(echo "$1" | grep "^$kind:") && [ "$callers" != "$(readlink "/proc/self/ns/$kind")" ] || {
            echo "${0##*/}: not in a new $kind namespace; nothing was run" >&2
            exit 1
        }
    done
}

# What replaces files of this machine's /etc.
write_etc() { # DIR 'K...'
    mkdir "$1"
    : >"$1/fstab"
    echo "127.0.0.1 localhost" >"$1/hosts"
    for k in $2; do echo "10.0.0.$k host$k n$k"; done >>"$1/hosts"
    for file in passwd group; do awk -F : '$3 < 1000 || $3 == 65534' "/etc/$file" >"$1/$file"; done
    echo 'ann:x:1000:1000::/home/ann:/bin/sh' >>"$1/passwd"
    echo 'ann:x:1000:' >>"$1/group"
}

# Mounts the files of a machine on DIR/K. DIR/usr and DIR/etc are layers above this machine's /usr and /etc.
make_disk() { # DIR K
    root=$1/$2 layers=$1/$2.layers
    mkdir "$root"
    mount -t tmpfs -o "mode=755,size=${RAFTFS_DISK:-50%}" tmpfs "$root"
    env -C "$root" mkdir -p usr etc dev proc sys run mnt srv home/ann var/lib var/log
    mkdir -m 1777 "$root/tmp" "$root/var/tmp"
    mkdir -m 700 "$root/root"
    chown 1000:1000 "$root/home/ann"
    for link in /bin /sbin /lib*; do [ ! -L "$link" ] || cp -P "$link" "$root"; done
    ln -s /run "$root/var/run"
    for dir in usr etc; do
        mkdir -p "$layers/$dir" "$layers/$dir.work"
        mount -t overlay -o "lowerdir=$1/$dir:/$dir,upperdir=$layers/$dir,workdir=$layers/$dir.work" overlay "$root/$dir"
    done
}

# Gives this process's namespaces the name and address of machine K. The other end of its link is portK in NETWORK.
# The MAC address is fixed, so that its neighbours' ARP caches stay right across a reboot.
plug_in() { # K NETWORK, a process id or a namespace's file
    hostname "host$1"
    ip link add eth0 address "02:00:00:00:00:$(printf %02x "$1")" type veth peer name "port$1" netns "$2"
    printf '%s\n' "link set lo up" "address add 10.0.0.$1/24 dev eth0" "link set eth0 up" | ip -batch -
}

# Makes the working directory, a disk of make_disk, the root of this mount namespace.
enter_root() { # DIR, to be seen at /run/work
    mkdir run/work run/old
    mkdir -m 1777 dev/shm
    cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/fuse /dev/fd /dev/stdin /dev/stdout /dev/stderr dev
    chmod 666 dev/fuse
    mount -t proc proc proc
    mount --bind -o ro proc/sys proc/sys
    mount -t sysfs -o ro sysfs sys
    mount --bind -o ro "$1" run/work
    pivot_root . run/old
    umount -l run/old
}
