# SPDX-License-Identifier: Apache-2.0
# bench.sh - what the scripts of tests/bench share: sourced first, it brings the words of sh/lib.sh.
#
# Clusters have group 0 alone, so that numbers of different days compare; "groups=" before this line:
# as many as raftfsctl init gives them. The programs of tests/bench are on PATH.
#
# RTT_US=500 gives the loopback that round trip, unless the script sets `makes_links` and delays those. Needs root.
#
#   median                     of numbers, one a line
#   now | since BEGIN          seconds, with their fraction
#   quotient A B               of two expressions, with two decimals
#   elections | slow_verdicts  how often the nodes have logged that they lead, or that a disk or link is slow
#   job_mount DIR              mounts a private store, or with CONFINED=1 a cluster of one node, which confines commands
#   system_select KIND[@DIR]   sets $kind, and $build to that build directory or ours
#   sample ROW VALUE [more]    adds a figure of $system to the file $SAMPLES, for compare.sh; less is better, or else more

: "${groups=0}"
. "$(dirname "$0")/../sh/lib.sh"
PATH=$bin/tests/bench:$PATH
for program in "$top"/tests/bench/*.c; do
    program=$(basename "$program" .c)
    [ -e "$bin/tests/bench/$program" ] || [ -e "$bin/tests/bench/lib$program.so" ] ||
        fail "$program is not built: run ninja -C $bin bench"
done

now() { date +%s.%N; }
since() { echo "$(now) $1" | awk '{ printf "%.3f\n", $1 - $2 }'; }
median() { sort -g | awk '{ v[NR] = $1 } END { if (NR) print v[int((NR + 1) / 2)] }'; }
quotient() { awk "BEGIN { printf \"%.2f\", ($1) / ($2) }"; }
elections() { cat n?.log 2>/dev/null | grep -c ' lead gid='; }
slow_verdicts() { cat n?.log 2>/dev/null | grep -c ' slow part='; }
job_mount() {
    [ -z "${CONFINED:-}" ] || { cluster_start 1 && await_level cluster && cluster_mount "$1"; return; }
    embedded_mount "$1"
}
sample() { printf '%s\t%s\t%s\t%s\n' "$1" "${system:?}" "$2" "${3:-less}" >>"${SAMPLES:-/dev/null}"; }

# shellcheck disable=SC2034 # for the caller
system_select() {
    kind=${1%%@*}
    case $1 in
    *@/*) build=${1#*@} ;;
    *@*) build=$top/${1#*@} ;;
    *) build=$bin ;;
    esac
}

# Not every kernel has netem. So what this namespace sends to 127.0.0.1 goes out through a tun device, and slowlan
# returns it to the same device later.
delay_loopback() {
    need_own_network
    nice -n -15 slowlan slow 2 $((RTT_US / 2)) &
    wait_for 5 ip link set slow1 mtu 65000 txqueuelen 5000 up &&
        sysctl -q net.ipv4.conf.slow1.route_localnet=1 net.ipv4.conf.slow1.accept_local=1 \
            net.ipv4.conf.slow1.rp_filter=0 net.ipv4.conf.all.rp_filter=0 &&
        ip route add 127.0.0.1 dev slow1 src 127.0.0.1 table 100 &&
        ip rule add pref 20 lookup local && ip rule add pref 10 iif lo to 127.0.0.1 lookup 100 && ip rule del pref 0
}
[ -z "${makes_links:-}" ] || unset RTT_US
[ -z "${RTT_US:-}" ] || delay_loopback || fail "cannot delay the loopback"
