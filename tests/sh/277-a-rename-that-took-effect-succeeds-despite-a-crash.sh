#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/tree
# A debugger kills the serving process during a rename. The program learns whether its own rename took effect.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v gdb >/dev/null || skip "no gdb"
[ "$(id -u)" = 0 ] || skip "only root may attach to a daemon"
cluster_start 1
await_level cluster

mount_kind rival

# crash_in_rename FROM TO FUNCTION GDB_OPTION...: renames; the debugger stops at FUNCTION, goes on as told, and kills.
crash_in_rename() {
    from=$1 to=$2 function=$3
    shift 3
    expect_restart
    rm -f ready
    gdb -nx -batch -readnever -iex 'set debuginfod enabled off' -p "$(server_pid "$T/$kind")" \
        -ex 'handle all nostop noprint' -ex "tbreak $function" -ex "shell touch ready" \
        -ex continue "$@" -ex kill >gdb.out 2>&1 5<&- &
    debugger=$!
    kill_at_end $debugger
    wait_for 120 [ -e ready ] || fail "gdb: $(cat gdb.out)"
    grep -q '^Temporary breakpoint 1 at' gdb.out || skip "gdb sets no breakpoint: $(cat gdb.out)"
    python3 rename.py "$from" "$to"
    renamed=$?
    wait $debugger
    wait_for 60 restarts_are_logged || fail "no crash"
    return $renamed
}
cat >rename.py <<'PY'
import os, sys
if "/logged/" in sys.argv[1]:  # write-back begins with the third change
    for name in "abc":
        os.mkdir(f"{sys.argv[1]}.{name}")
    os.fsync(os.open(os.path.dirname(sys.argv[1]), os.O_RDONLY))
os.rename(*sys.argv[1:])
PY
prepare() { echo new >"$1.new" && echo old >"$1" && sync "$1.new" "$1" || fail "write"; }

for kind in ${RAFTFS_KINDS:-plain guest writeback}; do
    mount_kind "$kind"
    file=$kind/$kind # write-back logs nothing in the root

    say "$kind: before the reply"
    prepare "$file"
    exec 5<"$file"
    crash_in_rename "$file.new" "$file" node_ids_renamed || fail "the rename has failed"
    [ ! -e "$file.new" ] || fail "the old name is left"
    same "$(cat "$file") $(cat <&5)" "new old" "the new name, and the replaced file"
    exec 5<&-

    say "$kind: the same with a free name"
    crash_in_rename "$file" "$file.free" node_ids_renamed && [ -e "$file.free" ] || fail "the rename has failed"

    say "$kind: before it is sent, and another mount makes the same rename"
    prepare "$file"
    case $kind in
    guest) set -- renames_send relay_ask_node ;;
    *) set -- rename_recorded journal_numbered -ex finish ;;
    esac
    begins=$1 sends=$2
    shift 2
    ! crash_in_rename "$file.new" "$file" "$begins" -ex "eval \"tbreak $sends thread %d\", \$_thread" -ex continue "$@" \
        -ex "shell python3 rename.py rival/$kind.new rival/$kind && touch $kind.won" 2>/dev/null || fail "both renames have succeeded"
    [ -e "$kind.won" ] || fail "the rival has failed: $(cat gdb.out)"

    [ "$kind" = writeback ] || continue
    say "$kind: a rename that is in the log"
    mkdir "$kind/logged" && file=$kind/logged/file && prepare "$file" || fail "mkdir"
    if crash_in_rename "$file.new" "$file" node_ids_renamed 2>/dev/null; then want=new; else want=old; fi
    same "$(cat rival/logged/file)" "$want" "the new name"
done
