#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback cluster/client cluster/survey
# The serving process of a write-back mount crashes. If changes were unsent, `raftfsctl health` says so, and no file
# can be opened for writing. A file that is replaced by a rename is whole in any case.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v setfattr >/dev/null || skip "no setfattr"
cluster_start 1
await_level cluster
mount_kind plain
mount_kind writeback
resume="setfattr -n raftfs.writeback -v resume"
is_reported() { ctl health | grep -q "$T/writeback .*$resume"; }
has_lost() { grep -q '^lost_changes  *[1-9]' writeback/.raftfs/writeback; }

say "a crash with nothing unsent is no loss"
mkdir writeback/d writeback/d/1 writeback/d/2 writeback/d/3 && echo end >writeback/d/f && sync writeback/d || fail "write"
crash "$T/writeback"
! has_lost && ! is_reported || fail "a false alarm"

# Each version has its own length, and one that is complete ends with "end".
save_until_stop() {
    saves=0
    while [ ! -e stop ] && { seq "$(($1 + saves))" && echo end; } >writeback/d/f.new && mv writeback/d/f.new writeback/d/f; do
        saves=$((saves + 1))
        [ "$saves" != 5 ] || touch began
    done
}
# crash_while_saving LINES: true if that has lost changes.
crash_while_saving() {
    rm -f stop began writeback/d/f.new
    save_until_stop "$1" 2>/dev/null &
    saver=$!
    wait_for 60 [ -e began ] || fail "nothing is saved"
    crash "$T/writeback"
    touch stop
    wait "$saver"
    awk 'END { exit bad || $0 != "end" } $0 != NR && $0 != "end" { bad = 1 }' plain/d/f || fail "torn: $(wc plain/d/f)"
    has_lost
}
lose_changes() {
    for _ in $(seq 50); do ! crash_while_saving "$1" || return 0; done
    fail "nothing was ever lost"
}

say "each loss is reported, and leaves a whole file"
for _ in $(seq "$(by_tier 1 20)"); do
    for lines in 10 30000 300000; do
        lose_changes "$lines"
        is_reported || fail "health: $(ctl health)"
        $resume writeback && ctl session dismiss >/dev/null || fail "resume and dismiss"
        ! is_reported || fail "the report stays"
    done
done

say "until the mount is resumed, files open only for reading"
lose_changes 10
ctl session dismiss >/dev/null || fail "dismiss"
for restart in true crash upgrade; do
    $restart "$T/writeback"
    expect_fail sh -c ': <>writeback/d/f' -- "Input/output error"
    cmp writeback/d/f plain/d/f || fail "read"
done
! is_reported || fail "a restart has reported the old loss again"
$resume writeback && echo more >>writeback/d/f || fail "write"
