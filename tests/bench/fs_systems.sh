# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=sh disable=SC2154 # $top and $bin come from lib.sh
# fs_systems.sh - the filesystems that fs.sh compares, and their network. Sourced after lib/bench.sh.
#
# There are four machines, each a network namespace: three servers and a client. All packets between them pass through
# slowlan, which delays them, for not every kernel has netem. They have no route to anywhere else. The mount is $at.
# MBIT=200 limits each machine's link to so many Mbit/s in each direction. CLIENT=1 puts the mount on the first server.
# On such links TCP uses CUBIC, the default of the distributions, or what CONGESTION names. A switch port queues 10 ms.
# Below 80 Mbit/s a sender's burst overflows that, and many packets are lost; MTU=1500 BURST=24k avoids it.
#
#   null         a FUSE daemon that keeps everything in memory, and uses no network
#   raftfs       the cluster that `raftfsctl init` makes by default
#   writeback    the same, mounted with -o writeback
#   guest        the same, mounted as a guest whose directory is the root
#   colocated    the same cluster, with its third node on the client
#   private      a private store on the client
#   image        a copy of the stopped cluster in the directory $IMAGE, as snapshots.sh makes them
#   ...@DIR      one of these six from another build directory
#   ceph         one monitor, one MDS and three OSDs, with three copies; mounted by ceph-fuse
#   moosefs      one master and three chunk servers, with three copies
#
# Debian's packages: ceph-mon ceph-osd ceph-mds ceph-fuse; moosefs-master moosefs-chunkserver moosefs-client.
# Only their programs are used, not their services or configuration. With CEPH_SECURE=1, Ceph encrypts its traffic as
# raftfs does. MooseFS cannot.
#
#   lan_start RTT_US | lan_stop
#   lan_degrade MACHINE MBIT | lan_repair MACHINE           slows one link down in both directions; needs $MBIT
#   lan_sent                                                prints the bytes that all machines have sent
#   system_is_installed SYSTEM
#   system_start SYSTEM | system_remount | system_stop      after the last, $peak_kb is the mount's peak memory
#   system_mount_on MACHINE DIR                             a further mount, at an absolute path, until system_stop

at=$T/mnt
data=$T/data
subnet=10.77.0
machines=4
client=$machines
further_mounts=
mkdir "$at"
tmpfs="$tmpfs $at" # lib.sh unmounts these, whatever their type

# --- the network ---

machine() { echo "rf$$m$1"; } # its namespace and its device
on() {                        # MACHINE COMMAND...; `ip netns exec` would hide the mount from others
    on_namespace=/run/netns/$(machine "$1")
    shift
    nsenter --net="$on_namespace" "$@"
}

limit_sending() { # NAME; with smaller packets, or a queue would hold only a few
    ip -n "$1" link set "$1" mtu "${MTU:-9000}" &&
        tc -n "$1" qdisc replace dev "$1" root tbf rate "${MBIT}mbit" burst "${BURST:-96k}" latency 10ms &&
        ip -n "$1" route change "$subnet.0/24" dev "$1" congctl "${CONGESTION:-cubic}"
}
lan_start() {
    [ "$(id -u)" = 0 ] || skip "needs root for network namespaces"
    nice -n -15 slowlan "$(machine '')" $machines $(($1 / 2)) "${MBIT:-0}" &
    slowlan=$!
    wait_for 5 ip link show "$(machine $machines)" || fail "slowlan makes no devices"
    for m in $(seq $machines); do
        name=$(machine "$m")
        namespaces="$namespaces $name"
        ip netns add "$name" && ip link set "$name" netns "$name" && ip -n "$name" link set lo up &&
            ip -n "$name" address add "$subnet.$m/24" dev "$name" &&
            ip -n "$name" link set "$name" mtu 65000 txqueuelen 5000 up || fail "cannot make machine $m"
        [ "${MBIT:-0}" = 0 ] || limit_sending "$name" || fail "cannot limit the link of machine $m"
    done
}
lan_stop() {
    kill "$slowlan"
    wait "$slowlan" 2>/dev/null
    for name in $namespaces; do ip netns del "$name"; done
    namespaces=
}
# Only packets that leave a device can be queued, so those that arrive make a detour through a second one.
lan_degrade() {
    name=$(machine "$1")
    ip -n "$name" link add detour mtu "${MTU:-9000}" up type ifb && tc -n "$name" qdisc add dev "$name" ingress &&
        tc -n "$name" filter add dev "$name" ingress u32 match u32 0 0 action mirred egress redirect dev detour || return
    for device in "$name" detour; do
        tc -n "$name" qdisc replace dev "$device" root tbf rate "$2mbit" burst 64k latency 20ms || return
    done
}
lan_repair() {
    name=$(machine "$1")
    tc -n "$name" qdisc del dev "$name" ingress && ip -n "$name" link del detour && limit_sending "$name"
}
lan_sent() {
    for m in $(seq $machines); do ip -n "$(machine "$m")" -json -stats link show "$(machine "$m")"; done |
        jq -s 'map(.[0].stats64.tx.bytes) | add'
}

processes() { for m; do ip netns pids "$(machine "$m")"; done; } # MACHINE...
is_idle() { [ -z "$(processes "$@")" ]; }

# --- each system has KIND_servers and KIND_mount ---

null_servers() { :; }
null_mount() { on "$client" nullfs "$at"; }

raftfs_ctl() { on "$client" "$build/cluster/ctl/raftfsctl" -c "$data/cluster/admin.conf" "$@"; }
raftfs_servers() { # [MACHINE OF THE THIRD NODE]
    third=${1:-3}
    "$build/cluster/ctl/raftfsctl" init "$data/cluster" \
        --node "n1=$subnet.1:7000" --node "n2=$subnet.2:7000" --node "n3=$subnet.$third:7000" || return
    for n in 1 2 3; do echo "${NODE_CONF:-}" >>"$data/cluster/n$n.conf"; done
    for n in 1 2 3; do [ -z "${metrics_port:-}" ] || echo "http 127.0.0.1:$metrics_port" >>"$data/cluster/n$n.conf"; done
    raftfs_nodes
}
raftfs_metric() { # NAME; its sum over nodes that were started with $metrics_port
    for m in 1 2 "$third"; do on "$m" curl -s --noproxy '*' "http://127.0.0.1:$metrics_port/metrics"; done |
        awk -v name="$1" '$1 == name { sum += $2 } END { print sum + 0 }'
}
raftfs_nodes() {
    for n in 1 2 3; do (on $((n == 3 ? third : n)) "$build/raftfsd" -c "$data/cluster/n$n.conf" >"$T/n$n.log" 2>&1 &); done
    wait_for 120 raftfs_ctl rebalance --dry-run # fails until the groups have their shards
}
raftfs_mount() { on "$client" "$build/fs/fuse/raftfs" -o log="$T/mounts.log" -o "conf=$data/cluster/client.conf" "$@" "$at"; }

writeback_servers() { raftfs_servers; }
writeback_mount() { raftfs_mount -o writeback; }

guest_servers() { raftfs_servers && raftfs_ctl cert add guest --subtree /; }
guest_mount() { on "$client" "$build/fs/fuse/raftfs" -o log="$T/mounts.log" -o "conf=$data/cluster/guest.conf" "$at"; }

colocated_servers() { raftfs_servers "$client" && client_node=$(processes "$client"); }
colocated_mount() { raftfs_mount; }

image_servers() { # its configuration names the directory in which it was made
    third=3
    cp -a "${IMAGE:?}" "$data/cluster" && sed -i "s|/.*/data/cluster/|$data/cluster/|" "$data"/cluster/*.conf && raftfs_nodes
}
image_mount() { raftfs_mount; }

private_servers() { :; }
private_mount() { on "$client" "$build/fs/fuse/raftfs" -o "data=$data/store" "$at"; }

ceph_ctl() { on "$client" timeout 60 ceph -c "$data/ceph.conf" "$@"; }
ceph_is_active() { ceph_ctl mds stat | grep -q up:active; }
ceph_security() { # prints lines for ceph.conf
    if [ "${CEPH_SECURE:-0}" = 0 ]; then
        printf 'auth_%s_required = none\n' cluster service client
        return
    fi
    echo "keyring = $data/keyring"
    printf 'ms_%s_mode = secure\n' cluster service client mon_cluster mon_service mon_client
    ceph-authtool --create-keyring "$data/keyring" >&2 || return
    for entity in mon. client.admin mds.a osd.0 osd.1 osd.2; do
        ceph-authtool "$data/keyring" --gen-key -n "$entity" \
            --cap mon 'allow *' --cap osd 'allow *' --cap mds 'allow *' --cap mgr 'allow *' >&2 || return
    done
}
ceph_servers() {
    conf=$data/ceph.conf
    fsid=$(cat /proc/sys/kernel/random/uuid)
    mkdir "$data/mon.a" "$data/mds.a" "$data/osd.0" "$data/osd.1" "$data/osd.2"
    cat >"$conf" <<END
[global]
fsid = $fsid
mon_host = v2:$subnet.1:3300
run_dir = $data
log_file = $data/\$name.log
mon_cluster_log_file = $data/cluster.log
crash_dir = $data
mon_data = $data/mon.a
mds_data = $data/mds.a
osd_data = $data/osd.\$id
bluestore_block_size = 10G
mon_data_avail_crit = 2
osd_crush_chooseleaf_type = 0
osd_pool_default_size = 3
osd_pool_default_pg_autoscale_mode = off
END
    ceph_security >>"$conf" && monmaptool --create --fsid "$fsid" --addv a "[v2:$subnet.1:3300]" "$data/monmap" &&
        on 1 ceph-mon -c "$conf" -i a --mkfs --monmap "$data/monmap" && on 1 ceph-mon -c "$conf" -i a || return
    for m in 1 2 3; do
        uuid=$(cat /proc/sys/kernel/random/uuid)
        osd=$(ceph_ctl osd new "$uuid") && on $m ceph-osd -c "$conf" -i "$osd" --osd-uuid "$uuid" --mkfs &&
            on $m ceph-osd -c "$conf" -i "$osd" --public-addr "$subnet.$m" || return
    done
    ceph_ctl osd pool create metadata 16 && ceph_ctl osd pool create data 16 && ceph_ctl fs new bench metadata data &&
        on 1 ceph-mds -c "$conf" -i a --public-addr "$subnet.1" && wait_for 30 ceph_is_active
}
ceph_mount() { on "$client" timeout 120 ceph-fuse -c "$data/ceph.conf" "$at"; }

moosefs_conf() { # DIR LINE...
    dir=$1
    shift
    printf '%s\n' 'WORKING_USER = root' 'WORKING_GROUP = root' 'NICE_LEVEL = 0' "DATA_PATH = $dir" "$@" >"$dir/conf"
}
moosefs_has_three_copies() { echo >"$at/probe" && on "$client" mfsfileinfo "$at/probe" | grep -q 'copy 3'; }
moosefs_servers() {
    master=$data/master
    mkdir "$master"
    printf 'MFSM NEW' >"$master/metadata.mfs"
    echo '* / rw,alldirs,admin,maproot=0:0' >"$master/exports"
    moosefs_conf "$master" "EXPORTS_FILENAME = $master/exports" 'TOPOLOGY_FILENAME = /dev/null'
    on 1 mfsmaster -c "$master/conf" start || return
    for m in 1 2 3; do
        mkdir -p "$data/$m/disk"
        echo "$data/$m/disk" >"$data/$m/disks"
        moosefs_conf "$data/$m" "HDD_CONF_FILENAME = $data/$m/disks" "MASTER_HOST = $subnet.1"
        on $m mfschunkserver -c "$data/$m/conf" start || return
    done
    moosefs_mount && on "$client" mfssetgoal 3 "$at" && on "$client" mfssettrashtime 0 "$at" &&
        wait_for 60 moosefs_has_three_copies && umount "$at"
}
moosefs_mount() { on "$client" mfsmount "$at" -H "$subnet.1" -o mfsnice=0; }

# --- any system ---

system_is_installed() {
    system_select "$1"
    [ -x "$build/fs/fuse/raftfs" ] || fail "no raftfs in $build"
    case $kind in
    null | raftfs | guest | colocated | image | private) ;;
    writeback) "$build/fs/fuse/raftfs" --help 2>&1 | grep -qw writeback ;;
    ceph) which ceph ceph-mon ceph-osd ceph-mds ceph-fuse >/dev/null ;;
    moosefs) which mfsmaster mfschunkserver mfsmount >/dev/null ;;
    *) fail "unknown system: $1" ;;
    esac
}

system_start() {
    system_select "$1"
    peak_kb=0 client=$machines client_node=
    mkdir "$data" && "${kind}_servers" >"$T/start.log" 2>&1 || return
    [ "${CLIENT:-$client}" = "$client" ] || client=$CLIENT client_node=$(processes "$CLIENT")
    "${kind}_mount" >>"$T/start.log" 2>&1
}
system_mount_on() {
    further_mounts="$further_mounts $2" tmpfs="$tmpfs $2"
    mkdir -p "$2" && (client=$1 at=$2 "${kind}_mount") >>"$T/start.log" 2>&1
}

mount_has_exited() { [ "$(processes "$client")" = "$client_node" ]; }
mount_peak_kb() { # [AT LEAST]
    for pid in $(processes "$client" | grep -vxF "${client_node:-}"); do cat "/proc/$pid/status"; done |
        awk -v peak="${1:-0}" '/^Name/ { name = $2 } /^VmHWM/ && name != "raftfsd" && $2 > peak { peak = $2 } END { print peak }'
}
system_unmount() {
    peak_kb=$(mount_peak_kb "$peak_kb")
    umount "$at" && wait_for 60 mount_has_exited
}

# The null daemon would lose its files, and lets the kernel cache nothing anyway.
system_remount() { [ "$kind" = null ] || { system_unmount && "${kind}_mount" >>"$T/start.log" 2>&1; }; }

servers_stop() {
    processes 1 2 3 $machines | xargs -r kill -KILL
    wait_for 60 is_idle 1 2 3 $machines && rm -r "$data"
}
system_stop() {
    for dir in $further_mounts; do umount "$dir" || return; done
    further_mounts=
    system_unmount && servers_stop
}
