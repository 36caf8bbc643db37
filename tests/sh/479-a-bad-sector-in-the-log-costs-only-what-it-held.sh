#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/store cluster/ctl
# The only node of a cluster starts with a bad sector in log that it does not need. With one in its last write it refuses
# and changes nothing, and a rescue saves the writes before that.
groups=0
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
has() { [ "$(ctl get "7:k$1")" = "value $1" ]; }
put_keys() { for k in $(seq "$1" "$2"); do ctl put "7:k$k" "value $k" || fail "put"; done; }
has_keys() { for k in $(seq "$1"); do wait_for 30 has "$k" || fail "k$k is lost"; done; }
# The batch with that key becomes unreadable.
lose() {
    raftfsctl dump wal cluster/n1 | awk -v key="$1\"" '
        /^segment/ { file = $2 } /^  batch/ { at = $5 + 0 }
        index($0, key) { print substr(file, 1, 16) ".seg", at, at + 4096; exit }' >rule && [ -s rule ] || fail "no $1 in the log"
    mv rule disk/unreadable
}

say "old log"
cluster_start 1
await_level cluster
put_keys 1 9
is_cut() {
    mkdir -p copy && for f in cluster/n1/wal/*.seg; do head -c 2M "$f" >"copy/${f##*/}"; done
    raftfsctl dump wal copy | sed -n '/k9"/,$p' | grep -q '^ *start '
}
wait_for 60 is_cut || fail "the idle node does not cut its log"
node_kill 1
lose k5
node_start 1
has_keys 9
grep -q 'no longer needed: segment .* cannot be read' n1.log || fail "the node says nothing of it"

say "needed log"
put_keys 10 12
node_kill 1
lose k12
md5sum cluster/n1/wal/*.seg >sums
# shellcheck disable=SC2046 # several words
expect_fail $(ns_exec n1) raftfsd -c cluster/n1.conf -- "input/output error"
md5sum -c --quiet sums || fail "its log was changed"
mv cluster old
$(ns_exec n1) raftfsctl rescue old/n1 cluster >told || fail "rescue"
grep -q 'A part of its log cannot be read' told || { cat told; fail "the rescue does not say it"; }
rm disk/unreadable
node_start 1
has_keys 11
