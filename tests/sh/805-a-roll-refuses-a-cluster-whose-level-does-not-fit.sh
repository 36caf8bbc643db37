#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# `upgrade roll` says what to do about a cluster whose level it or the archive does not support, and changes nothing.
. "$(dirname "$0")/lib.sh"
need_last_release
newest=$((its_level + 1))
export RAFTFS_SSH="touch $T/logged-in"

refuses() { # OLDEST NEWEST TEXT...: with an archive of these levels, which has nothing else
    mkdir -p archive && printf '%s\n' build=b version=1 "arch=$(uname -m)" glibc=2.34 "oldest=$1" "level=$2" >archive/build-info &&
        tar -czf archive.tar.gz archive || fail "pack"
    shift 2
    ! ctl upgrade roll --ssh=ann@ --install=archive.tar.gz >roll.log 2>&1 || fail "the roll succeeds"
    for text; do grep -qF -- "$text" roll.log || fail "the roll does not say: $text"; done
    [ ! -e logged-in ] || fail "the roll has logged in"
}
level_is() { [ "$(PATH=$released ctl upgrade --json | jq -c '[.level, .level_held]')" = "[$1,$2]" ]; }
start_all() { # PATH
    PATH=$1
    nodes_start 2
    PATH=$present
}

say "nodes of the last release, whose upgrade to it was never finished"
mkdir older && ln -s "$release_bin/mr/raftfs-task" older && pretend_older "$release_bin/raftfsd" older/raftfsd
PATH=$released raftfsctl init "$T/cluster" --nodes 2 --groups 0 --port "$(free_port 2)" >init.log || fail "init"
start_all "$T/older:$released"
wait_for 60 level_is $((its_level - 1)) false && PATH=$released ctl upgrade hold >hold.log || fail "hold a lower level"
for i in 1 2; do node_end $i; done
start_all "$released"
refuses "$its_level" $newest "still uses feature level $((its_level - 1))" "the release with level $its_level" \
    "raftfsctl upgrade finish" "stop all nodes" "Nothing was changed."
wait_for 60 level_is $((its_level - 1)) true || fail "the level has changed"

say "archives that skip a release, or are of an earlier one"
PATH=$released ctl --timeout 120 upgrade finish >finish.log || fail "upgrade finish"
refuses $newest $((newest + 1)) "needs at least $newest" "raftfsctl upgrade finish" "Nothing was changed."
refuses 1 $((its_level - 1)) "supports only $((its_level - 1))" "Nothing was changed."
for oldest in ten 0 $((newest + 1)); do refuses $oldest $newest "invalid feature levels"; done
level_is "$its_level" false || fail "the level has changed, or is held"
