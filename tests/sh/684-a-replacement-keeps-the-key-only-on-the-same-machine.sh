#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/setup
# The address does not tell a new disk from a new server, but only the first may keep the machine's key.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/directories.sh"
cluster_start 2
await_shards
address=127.0.0.1:$(free_port)
come() { # MACHINE K ARGS...
    machine=$1 new=$2
    shift 2
    ctl node "$@" "n$new=$address" >come.log 2>&1 &
    come=$!
    wait_for 60 grep "added as a learner" come.log || fail "node $*"
    send "$machine" "n$new"
    start_at "$machine" "$new"
    wait $come && mv come.log "come$new.log" || fail "node $*"
}
come old 3 add

say "a new disk"
node_kill 3
come old 4 replace n3
has_access old || fail "the machine is locked out"

say "a new server"
node_kill 4
come new 5 replace n4
is_locked_out old && is_locked_out old machine-n4 || fail "the old server still has access"
has_access new || fail "the new server has none"
