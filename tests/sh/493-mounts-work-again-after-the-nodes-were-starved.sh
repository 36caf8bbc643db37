#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node/link cluster/client cluster/raftfsd
# The nodes run for only 20 ms in every two seconds, while each mount appends to a file. Every fifth mount is a guest.
# Afterwards all mounts work again, and no line is lost or doubled. Prints how long that took, and how many connections
# were opened. The long form starves the nodes of 50 mounts for a minute.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
count=$(by_tier 5 50) rounds=$(by_tier 4 30)
net_make 3
net_cluster_init
nodes_start 3
await_shards
ctl cert add guest --subtree / >/dev/null || fail "cert add"

# Each namespace counts its own.
dials() {
    for x in $net_names; do $(ns_exec "$x") cat /proc/net/snmp; done | awk '/^Tcp: [0-9]/ { n += $6 } END { print n }'
}
append_until_stop() { # MOUNT
    line=0 last=
    while :; do
        line=$((line + 1))
        [ ! -e stop ] || last=yes
        if echo $line | dd of="$1/$1/lines" oflag=append conv=notrunc,fsync status=none 2>>"$1.errors"; then
            echo $line >>"$1.acknowledged"
            [ -z "$last" ] || break
        fi
        [ -e stop ] || sleep 1 # this is no wait, but the pace of the load
    done
    : >"$1.done"
}
starve() {
    for _ in $(seq "$rounds"); do
        for node in 1 2 3; do
            node_kill $node CONT
            sleep 0.02 # this is no wait, but the fault
            node_kill $node STOP
            sleep 0.65 # this is no wait, but the fault
        done
    done
    for node in 1 2 3; do node_kill $node CONT; done
}
all_have() { for m in $names; do [ -e "$m.$1" ] || return 1; done; }

names=$(seq -f m%g "$count")
for m in $names; do
    case $m in *[05]) conf=guest ;; *) conf=client ;; esac
    net_mount "$T/$m" $conf || fail "mount $m"
    mkdir "$m/$m" || fail "mkdir in $m"
done
for m in $names; do
    append_until_stop "$m" &
    kill_at_end $!
done
wait_for 120 all_have acknowledged || fail "the mounts do not begin"

before=$(dials)
starve
began=$(date +%s%3N)
: >stop
wait_for 120 all_have "done" || fail "the mounts do not work again"
ms=$(($(date +%s%3N) - began))
say "$count mounts work again after $((ms / 1000)).$((ms % 1000 / 100)) s;" \
    "$(($(dials) - before)) connections were opened; $(cat ./*.errors | wc -l) appends failed"

for m in $names; do
    sort -nuc "m1/$m/lines" || fail "$m has a line twice, or out of order"
    same "$(grep -vxFf "m1/$m/lines" "$m.acknowledged")" "" "lines that $m has lost"
done
