#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs
# PostgreSQL, SQLite, git, Redis, ext4, write-then-rename, a locked job and a browser run on each kind of mount while mounts crash,
# sessions end, nodes die, restart or get slow, and space runs out. They never answer wrongly, lose a durable commit, or stay broken,
# and they see an error only where raftfs(7) names a loss or an error.
# See "Real programs" in tests/README.md. The servers are the installed ones, or those that run.sh has unpacked.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/namespaces.sh"
need_fuse
need_git
need_own_network
python3 -c 'import sqlite3' 2>/dev/null || skip "no python3 with sqlite3"
unshare --pid --ipc --fork true 2>/dev/null || skip "run as root, for PID namespaces"

runs() { case ${RAFTFS_PROGRAMS:-$1} in *"$1"*) ;; *) false ;; esac; }
if runs postgres; then
    server=$(find /usr/lib/postgresql/*/bin/postgres 2>/dev/null | sort -V | tail -n 1)
    if [ -z "$server" ] && cp -r "$bin/../postgresql/usr" . 2>/dev/null; then # the server's user may not reach the build
        server=$(find "$T"/usr/lib/postgresql/*/bin/postgres)
    fi
    [ -n "$server" ] || skip "no PostgreSQL"
    PATH=${server%/*}:$PATH
fi
PATH=$PATH:/usr/sbin:$bin/../redis/usr/bin:$top/build/redis/usr/bin
! runs redis || redis-server --version >/dev/null 2>&1 || skip "no Redis"
! runs ext4 || [ -w /dev/loop-control ] || skip "no loop devices"

seed=$RAFTFS_SEED
# The short form gives each lane each of eight quick faults.
[ -n "${RAFTFS_FAULTS:-}" ] || : "${RAFTFS_KINDS=$(by_tier crash,evict-rival,signals,shard-move,kill-job,cancel-query,takeover,planned-restart '')}"
: "${RAFTFS_FAULTS:=$(by_tier 24 200)}" "${RAFTFS_MOUNTS:=ordinary,writeback,guest}"
export RAFTFS_KINDS
say "replay: RAFTFS_SEED=$seed RAFTFS_FAULTS=$RAFTFS_FAULTS RAFTFS_MOUNTS='$RAFTFS_MOUNTS'" \
    "RAFTFS_KINDS='${RAFTFS_KINDS:-}' RAFTFS_PROGRAMS='${RAFTFS_PROGRAMS:-}' RAFTFS_MBIT=${RAFTFS_MBIT:-} sh $0"
case ${RAFTFS_KINDS:-slow-disk} in *slow-disk* | *flapping-disk*) . "$top/tests/lib/slow_disk.sh" ;; esac
say "journals: $T/*/journal.log"

# Makes a network namespace, whose link to this one, the router, can fail. DIR gets the files `network`, `device` and `address`.
make_link() { # DIR DEVICE SUBNET
    far=${T##*/}.$2
    mkdir "$1" && ip netns add "$far" && namespaces="$namespaces $far" && ln -s "/run/netns/$far" "$1/network" &&
        ip link add "$2" type veth peer name eth0 netns "$far" && echo "$2" >"$1/device" &&
        ip address add "$3.1/24" dev "$2" && ip link set "$2" up &&
        ip -n "$far" address add "$3.2/24" dev eth0 && ip -n "$far" link set eth0 up && echo "$3.2" >"$1/address" || return
    sysctl -q "net.ipv4.conf.$2.forwarding=1" && ip -n "$far" route add default via "$3.1" && ip -n "$far" link set lo up || return
    [ -n "${RAFTFS_MBIT:-}" ] || return 0
    limit_device "$RAFTFS_MBIT" "$2" && limit_device "$RAFTFS_MBIT" eth0 "$far"
}

set --
for kind in $(echo "$RAFTFS_MOUNTS" | tr , ' '); do
    case $kind in
    ordinary | writeback | guest) ;;
    *) fail "RAFTFS_MOUNTS has '$kind', which is none of: ordinary writeback guest" ;;
    esac
    lane=$kind
    [ ! -e "$lane" ] || lane=$kind$#
    set -- "$@" "$lane"
    mounts="$mounts $T/$lane-mount $T/$lane-other"
    make_link "$lane" "$lane" "10.77.$#" || fail "make the link of $lane"
    members=
    for i in 1 2 3; do
        make_link "$lane/machine$i" "lane$#n$i" "10.$((77 + i)).$#" || fail "make the link of n$i"
        members="$members --node n$i=$(cat "$lane/machine$i/address"):700$i"
    done
    # shellcheck disable=SC2086 # a list
    raftfsctl init "$T/$lane-cluster" $members >/dev/null || fail "raftfsctl init"
    for i in 1 2 3; do
        tmpfs_mount "$lane/disk$i" 1500m
        mv "$lane-cluster/n$i" "$lane/disk$i" && sed -i "s|^data .*|data $T/$lane/disk$i/n$i|" "$lane-cluster/n$i.conf" ||
            fail "move n$i"
    done
done
unset PYTHONDONTWRITEBYTECODE # drivers start thousands of times
SLOW_DISK_LIBRARY=${slow_disk:-} LC_ALL=C PYTHONPATH=$top/tests/chaos/features PYTHONPYCACHEPREFIX=$T/bytecode \
    python3 "$top/tests/chaos/programs/main.py" "$seed" "$RAFTFS_FAULTS" "$@" || fail "seed $seed"
