#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# rack.sh - the processes behind systemd_machines.sh. A rack is a set of namespaces that has the machines' disks and their
# switch. The PID namespace of each machine is inside the rack's, so all end with the rack's first process.
#
#   rack.sh keep PID N       makes a rack of N machines, and removes it when PID ends or on SIGTERM
#   rack.sh start K          boots machine K in the background
#   rack.sh stop K           removes its link, and then kills it
#   rack.sh run K COMMAND    runs a shell command on it; the status is 255 if it is off
#   rack.sh ip ARGUMENT...   runs ip(8) at the switch
#
# $RACK is a directory for the state, and $RACK/shared is what the machines see at /run/work. It is no argument, because
# sh/lib.sh kills all processes that name the test's directory, and `keep` has to clean up. $RACK/ready appears when machines
# can be started. The commands that begin with -- are later stages of these.
set -eu
lib=$(cd "$(dirname "$0")" && pwd)
. "$lib/machine_parts.sh"
disks=$RACK/disks cgroup=$RACK/cgroup

# These capabilities act on the whole kernel, whatever the namespace.
dropped=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-wake_alarm,-audit_control,-audit_read,-mac_admin
# All that starts at boot, until a test enables more.
boot_units='systemd-journald.service systemd-journal-flush.service systemd-sysusers.service systemd-tmpfiles-setup.service'

# /proc is still the test's, so this is the id by which the test knows this process.
record_pid() { read -r pid _ </proc/self/stat && echo "$pid" >"$RACK/$1.pid"; }
# An id alone may have passed to a process outside.
find_pid() { # NAME CGROUP
    read -r pid <"$RACK/$1.pid" && grep -qsx "$pid" "$cgroup/$2/cgroup.procs"
}
join_cgroup() { mkdir -p "$cgroup/$1" && echo 0 >"$cgroup/$1/cgroup.procs"; }
in_rack() { find_pid rack rack && nsenter --target "$pid" --mount --net --pid "$@"; }

remove_cgroup() { # DIR
    for _ in $(seq 1200); do
        [ -d "$1" ] || return 0
        echo 1 >"$1/cgroup.kill" && find "$1" -depth -type d -delete 2>/dev/null || sleep 0.05
    done
    echo "rack.sh: the processes in $1 do not end" >&2
    return 1
}

# A whiteout in the common layer hides a file or directory of this machine.
hide() { for path; do mkdir -p "$disks${path%/*}" && mknod "$disks$path" c 0 0; done; }

write_layers() { # 'K...'
    write_etc "$disks/etc" "$1"
    hide /usr/local /usr/sbin/umount.fuse.raftfs /usr/lib/tmpfiles.d /usr/lib/systemd/system/*.target.wants \
        /usr/lib/systemd/system-generators /etc/systemd /etc/init.d /etc/tmpfiles.d \
        /etc/ssh /etc/resolv.conf /etc/hostname /etc/machine-id
}

enable_units() { # TARGET UNIT...
    wants=etc/systemd/system/$1.wants
    shift
    mkdir -p "$wants"
    for unit; do [ ! -e "usr/lib/systemd/system/$unit" ] || ln -s "/usr/lib/systemd/system/$unit" "$wants"; done
}

install_system() ( # K
    cd "$disks/$1"
    mkdir usr/local usr/lib/systemd/system-generators var/log/journal
    cp /usr/lib/systemd/system-generators/systemd-fstab-generator usr/lib/systemd/system-generators
    tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
    echo "host$1" >etc/hostname
    # shellcheck disable=SC2086 # a list
    enable_units sysinit.target $boot_units
    enable_units multi-user.target remote-fs.target dbus.service
    cat >etc/systemd/system/ssh.service <<'END'
[Service]
Type=notify
ExecStart=/usr/sbin/sshd -D
KillMode=process
RuntimeDirectory=sshd

[Install]
WantedBy=multi-user.target
END
)

namespaces() { readlink /proc/self/ns/mnt /proc/self/ns/net /proc/self/ns/pid; }
isolate='unshare --mount --net --pid --ipc --uts --fork --kill-child --propagation private'

case $1 in
keep)
    # On a hybrid system, too, the machines get only the unified hierarchy.
    unified=$(findmnt -fn -t cgroup2 -o TARGET) || skip "no cgroup2"
    made=$(mktemp -d "$unified$(sed -n 's/^0:://p' /proc/self/cgroup)/raftfs-rack.XXXXXX") || skip "cannot make a control group"
    [ -e "$made/cgroup.kill" ] || { rmdir "$made" && skip "no cgroup.kill, which Linux 5.14 has added"; }
    trap 'trap "" HUP INT TERM; remove_cgroup "$made"' EXIT
    trap exit HUP INT TERM
    ln -s "$made" "$cgroup"
    $isolate --cgroup true || skip "cannot make namespaces"
    $isolate sh "$0" --rack "$(namespaces)" "$2" "$(seq "$3")" &
    wait $!
    ;;
--rack)
    need_new_namespaces "$2"
    exec 3<"/proc/$3" # unlike the id, this cannot pass to another process
    join_cgroup rack
    record_pid rack
    ip link add switch up type bridge || skip "no bridges"
    mkdir "$disks"
    mount -t tmpfs -o mode=755 tmpfs "$disks"
    mount -t overlay -o lowerdir=/usr:/etc overlay "$disks" && umount "$disks" || skip "no overlays"
    write_layers "$4"
    for k in $4; do
        make_disk "$disks" "$k"
        install_system "$k"
    done
    : >"$RACK/ready"
    while [ -e /proc/self/fd/3/exe ]; do sleep 0.5; done
    ;;
start)
    mkdir "$cgroup/$2"
    # shellcheck disable=SC2086 # a command
    in_rack setsid --fork $isolate sh "$0" --machine "$(namespaces)" "$2"
    ;;
--machine)
    need_new_namespaces "$2"
    join_cgroup "$3"
    exec unshare --cgroup sh "$0" --boot "$2" "$3"
    ;;
--boot)
    need_new_namespaces "$2"
    record_pid "$3"
    network=/proc/$(cat "$RACK/rack.pid")/ns/net
    plug_in "$3" "$network"
    nsenter --net="$network" ip link set "port$3" master switch up
    cd "$disks/$3"
    for dir in dev run; do mount -t tmpfs -o mode=755 tmpfs $dir; done
    enter_root "$RACK/shared"
    mkdir dev/pts
    mount -t devpts -o ptmxmode=666,mode=620,gid=5 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    mknod -m 666 dev/tty c 5 0
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    cat proc/sys/kernel/random/uuid >run/boot_id
    mount --bind -o ro run/boot_id proc/sys/kernel/random/boot_id
    # systemd does this itself, except in a container. No mount here has a peer outside.
    mount --make-rshared /
    exec setpriv --bounding-set $dropped env -i container=raftfs-test /usr/lib/systemd/systemd --unit=multi-user.target
    ;;
stop)
    # The link goes first, or the kernel would tell the peers that the sockets close. A machine that has shut down has none.
    in_rack ip link delete "port$2" 2>/dev/null || :
    remove_cgroup "$cgroup/$2"
    ;;
run)
    find_pid "$2" "$2/init.scope" || { echo "machine $2 is off" >&2 && exit 255; }
    # Only the command joins the control group: nsenter has to survive a power cut, to collect it.
    exec nsenter --target "$pid" --mount --net --pid --ipc --uts setpriv --bounding-set $dropped \
        env -i -C /root HOME=/root USER=root PATH="$PATH" \
        sh -c 'echo 0 >/sys/fs/cgroup/init.scope/cgroup.procs && exec nsenter --target 1 --cgroup sh -c "$0"' "$3"
    ;;
ip) in_rack "$@" ;;
*) echo "rack.sh: no command $1" >&2 && exit 2 ;;
esac
