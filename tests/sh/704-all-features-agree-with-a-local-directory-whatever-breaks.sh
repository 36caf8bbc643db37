#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs cluster mr
# All features at once on an ordinary, a write-back and a guest mount, while nodes and mounts are killed and stopped,
# shards move and disks fill up. Each result is compared with a local directory: see chaos/features/main.py.
. "$(dirname "$0")/lib.sh"
need_fuse
python=$(python3 -c 'import sys; print(sys.executable)') || skip "no python3"
: >probe
setfattr -n user.a probe && setfacl -m u:4001:r probe || skip "no extended attributes or ACLs in $T"
seed=$RAFTFS_SEED
seconds=${RAFTFS_SECONDS:-$(by_tier 20 600)}
say "replay: RAFTFS_SEED=$seed RAFTFS_SECONDS=$seconds sh $0"

raftfsctl init "$T/cluster" --nodes 3 --shards 32 --port "$(free_port 3)" >init.log || fail "raftfsctl init"
for i in 1 2 3; do
    tmpfs_mount "disk$i" 1500m
    chmod 755 "disk$i" && mv "cluster/n$i" "disk$i" && sed -i "s|^data .*|data $T/disk$i/n$i|" "cluster/n$i.conf" ||
        fail "move n$i"
done
# shellcheck disable=SC2034 # lib.sh unmounts them
mounts="$T/ordinary $T/writeback $T/guest/tree $T/restored"
"$python" -B "$top/tests/chaos/features/main.py" "$seed" "$seconds" || fail "seed $seed"
