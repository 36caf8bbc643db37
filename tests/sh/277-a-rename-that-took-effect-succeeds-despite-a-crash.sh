#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/tree
# A debugger kills the serving process between a rename and its reply. The program's result agrees with the names.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v gdb >/dev/null || skip "no gdb"
[ "$(id -u)" = 0 ] || skip "only root may attach to a daemon"
cluster_start 1
await_level cluster

for kind in ${RAFTFS_KINDS:-plain guest writeback}; do
    say "$kind"
    mount_kind "$kind"
    from=$kind/$kind.new to=$kind/$kind
    echo new >"$from" && echo old >"$to" && sync "$from" "$to" || fail "write"
    exec 5<"$to"
    expect_restart
    gdb -nx -batch -readnever -iex 'set debuginfod enabled off' -p "$(server_pid "$T/$kind")" \
        -ex 'handle all nostop noprint' -ex 'break node_ids_renamed' -ex "shell touch $kind.ready" \
        -ex continue -ex kill >gdb.out 2>&1 5<&- &
    debugger=$!
    kill_at_end $debugger
    wait_for 120 [ -e "$kind.ready" ] || fail "gdb: $(cat gdb.out)"
    grep -q '^Breakpoint 1 at' gdb.out || skip "gdb sets no breakpoint: $(cat gdb.out)"
    if python3 -c 'import os, sys; os.rename(*sys.argv[1:])' "$from" "$to"; then
        [ ! -e "$from" ] || fail "the old name is left"
        same "$(cat "$to") $(cat <&5)" "new old" "the new name, and the replaced file"
    else # only a log can lose it
        [ "$kind" = writeback ] && [ -e "$from" ] || fail "the rename has failed, but took effect"
    fi
    wait $debugger
    exec 5<&-
    wait_for 60 restarts_are_logged || fail "no crash"
done
