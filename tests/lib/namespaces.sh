# SPDX-License-Identifier: Apache-2.0
# namespaces.sh - a network of the test's own: sourced after sh/lib.sh, needs root.
#
# Each node lives in a network namespace with one link to a switch, and so does the client; lib.sh's
# words (node_start, ctl, ...) then run there. Everything is deleted when the test ends.
#
#   net_make N            namespaces n1 .. nN and c; addresses 10.77.0.1 .. N and .100
#   net_cluster_init [N]  its cluster's files in $T/cluster, for nodes_start. N: so many nodes at first;
#                         the other namespaces are for nodes to come
#   net_mount DIR [CERT]  the cluster on DIR, as the client c; to be seen from everywhere
#   net_mount_on X DIR [CERT]   the same in the namespace X
#   net_node I            what raftfsctl calls node I: nI=ADDRESS
#   cut_way A B           A's packets to B are lost; B's still arrive
#   drop_way A B          the same, but A gets no error when it sends or dials
#   cut_link X            nothing reaches X, nothing leaves it
#   cut_off X             nothing of other nodes reaches X, nor X's them; clients reach it
#   net_heal              all links work again
#   net_limit MBIT        each link carries so many Mbit/s in each direction
#   net_unlimit           removes these limits
#   limit_link X MBIT | unlimit_link X     the same for one link. It queues $queue_ms, 30 by default
#   lose_packets X PERCENT | keep_packets X   its link loses so many at random, in each direction
#   net_sent              prints the bytes that all have sent
#   limit_device MBIT DEVICE [NAMESPACE]   limits what any device sends; needs no net_make

net_tag=rf$$
net_node() { echo "n$1=$(net_address "n$1"):7000"; }
net_address() { case $1 in c) echo 10.77.0.100 ;; *) echo "10.77.0.${1#n}" ;; esac; }

net_make() {
    [ "$(id -u)" = 0 ] || skip "needs root for network namespaces"
    net_size=$1
    net_names="c $(seq -f 'n%g' "$net_size" | tr '\n' ' ')"
    namespaces=$net_tag.s
    ip netns add "$net_tag.s" 2>"$T/.err" || skip "no network namespaces: $(cat "$T/.err")"
    ip -n "$net_tag.s" link add br0 type bridge 2>"$T/.err" ||
        skip "no bridges: $(cat "$T/.err")"
    ip -n "$net_tag.s" link set br0 up
    for x in $net_names; do
        ip netns add "$net_tag.$x" || fail "netns $x"
        namespaces="$namespaces $net_tag.$x"
        ip -n "$net_tag.s" link add "p$x" type veth peer name eth0 netns "$net_tag.$x" ||
            skip "no veth"
        ip -n "$net_tag.s" link set "p$x" master br0 up
        ip -n "$net_tag.$x" addr add "$(net_address "$x")/24" dev eth0
        ip -n "$net_tag.$x" link set eth0 up
        ip -n "$net_tag.$x" link set lo up
    done
}

net_cluster_init() {
    members=
    for i in $(seq "${1:-$net_size}"); do members="$members --node $(net_node "$i")"; done
    # shellcheck disable=SC2086
    raftfsctl init "$T/cluster" $members ${groups:+--groups $groups} >"$T/init.log" || fail "raftfsctl init"
}

net_mount() { net_mount_on c "$@"; }
net_mount_on() {
    x=$1
    shift
    mkdir -p "$1"
    mounts="$mounts $(realpath "$1")"
    # ip netns exec would mount it where only X sees it.
    nsenter --net="/run/netns/$net_tag.$x" raftfs -o log="$T/mounts.log" -o conf="$T/cluster/${2:-client}.conf" "$1"
}

cut_way() { ip -n "$net_tag.$1" route add blackhole "$(net_address "$2")/32"; }
drop_way() { ip -n "$net_tag.$1" neigh replace "$(net_address "$2")" lladdr 02:00:00:00:00:01 dev eth0; }
cut_link() { ip -n "$net_tag.s" link set "p$1" down; }
cut_off() {
    for x in $net_names; do
        case $x in c | "$1") continue ;; esac
        cut_way "$x" "$1"
        cut_way "$1" "$x"
    done
}
net_heal() {
    for x in $net_names; do
        ip -n "$net_tag.s" link set "p$x" up
        ip -n "$net_tag.$x" route flush type blackhole 2>/dev/null
        ip -n "$net_tag.$x" neigh flush dev eth0 nud permanent
    done
    :
}

limit_device() { tc ${3:+-n "$3"} qdisc replace dev "$2" root tbf rate "${1}mbit" burst 64k latency "${queue_ms:-30}ms"; }
limit_link() { limit_device "$2" eth0 "$net_tag.$1" && limit_device "$2" "p$1" "$net_tag.s" || skip "cannot limit a link"; }
unlimit_link() { tc -n "$net_tag.$1" qdisc del dev eth0 root && tc -n "$net_tag.s" qdisc del dev "p$1" root || fail "tc"; }
net_limit() { for x in $net_names; do limit_link "$x" "$1"; done; }
net_unlimit() { for x in $net_names; do unlimit_link "$x"; done; }

# Not every kernel has netem. So a BPF program loads a random number, compares it, and returns "pass" or "drop".
lose_packets() {
    tc -n "$net_tag.s" qdisc add dev "p$1" clsact || skip "cannot filter packets"
    for direction in ingress egress; do
        tc -n "$net_tag.s" filter add dev "p$1" $direction bpf direct-action \
            bytecode "4,32 0 0 $((0xfffff038)),37 0 1 $(($2 * 0xffffffff / 100)),6 0 0 0,6 0 0 2" || skip "cannot filter packets"
    done
}
keep_packets() { tc -n "$net_tag.s" qdisc del dev "p$1" clsact || fail "tc"; }
net_sent() { ip -n "$net_tag.s" -json -stats link show master br0 | jq 'map(.stats64.rx.bytes) | add'; }
