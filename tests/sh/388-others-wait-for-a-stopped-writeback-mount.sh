#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# A write-back mount is stopped. If it may have a log, others wait at what it holds, interruptibly, and health names it.
# It loses the log only with its session, and then both sides report the loss. An idle mount delays nobody for long.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=2
cluster_start 1
cluster_mount "$T/b" -o "log=$T/b.log" || fail "mount b"
writeback_mount a || fail "mount a"
ln -s "$bin/fs/fuse/raftfs" umount.fuse.raftfs
cat >burst.py <<'PY'
"""Creates files 0, 1, ... in a new directory until 20 in a row were logged, stops the mount and prints their number."""
import os, signal, sys

def logged():
    with open("a/.raftfs/writeback") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("logged "))

os.mkdir(sys.argv[1])
for first in range(0, 5000, 20):
    before = logged()
    for n in range(first, first + 20):
        os.mknod(f"{sys.argv[1]}/{n}")
    if logged() >= before + 20:
        os.mknod(f"{sys.argv[1]}/{first + 20}")
        os.kill(int(sys.argv[2]), signal.SIGSTOP)
        print(first + 21)
        break
else:
    sys.exit("the mount logs nothing")
PY
burst_and_stop() { made=$("$python" burst.py "a/$1" "$server") || fail "no burst in $1"; }
count() { find "$1" -mindepth 1 | wc -l; }
health_says() { ctl health | grep -F "$T/a" | grep -q "$1"; }
is_healthy() { health >health; }
# As the node has it. The mount counts a delegation as clean before it has told the node.
none_is_dirty() { ctl status --json | jq -e '.nodes[0].reachable and .delegations.dirty == 0' >/dev/null; }

say "it is stopped with a log: others wait there, and nowhere else"
mkdir b/elsewhere || fail "mkdir"
# After 100 ms without a change the mount marks its delegation clean, and the signal may come later than that.
for paused in $(seq -f paused%g 10); do
    burst_and_stop "$paused"
    none_is_dirty || break
    kill -CONT "$server"
done
# First, because the kernel keeps changes out of a directory while a lookup in it waits.
echo free >b/file || fail "a change in the root"
ls "b/$paused" >/dev/null &
interrupted=$!
wait_for 20 health_says 'others have waited' || fail "health does not name the mount: $(ctl health)"
echo free >b/elsewhere/file && ls -f b b/jobs >/dev/null || fail "what it does not hold"
kill -TERM $interrupted || fail "ls has not waited"
wait $interrupted
same $? 143 "the status of an interrupted ls"
count "b/$paused" >counted &
waiting=$!

say "it continues: nothing is lost"
kill -CONT "$server"
wait $waiting || fail "ls"
same "$(cat counted)" "$made" "files"
touch "a/$paused/more" && sync a || fail "a change after the pause"
wait_for 20 is_healthy || fail "health: $(cat health)"

say "it is stopped while idle: its delegation ends with its lease, and its session stays"
burst_and_stop idle
kill -CONT "$server"
is_clean() { [ "$(writeback_stat a dirty)" = 0 ] && none_is_dirty; }
wait_for 20 is_clean || fail "its delegations stay dirty"
[ "$(writeback_stat a delegations)" -gt 0 ] || fail "it holds nothing"
before=$(sessions)
kill -STOP "$server"
same "$(count b/idle)" "$made" "files"
rm b/idle/0 && echo new >b/idle/1 || fail "changes"
same "$(sessions)" "$before" "sessions"
kill -CONT "$server"
[ ! -e a/idle/0 ] || fail "a shows a removed file"
same "$(cat a/idle/1)" new "what a reads"
touch a/idle/more && sync a || fail "a change after the revocation"
wait_for 20 is_healthy || fail "health: $(cat health)"

# The log may have left just before the signal. Then nothing is lost, and the mount goes on.
lose_log() { # NAME COMMAND...: the command ends the session
    stem=$1
    shift
    for try in $(seq 10); do
        tree=$stem$try
        burst_and_stop "$tree"
        count "b/$tree" >counted &
        waiting=$!
        "$@" || fail "$*"
        wait $waiting
        kill -CONT "$server"
        [ "$(cat counted)" = "$made" ] || return 0
        unmount "$T/a" && wait_for 30 holder_has_ended && writeback_mount a || fail "mount a again"
    done
    fail "the log was empty every time"
}
loss_is_reported() {
    wait_for 20 health_says 'may have lost' || fail "health does not report the loss: $(ctl health)"
    expect_fail sync a -- "Input/output error"
    grep -qi 'lost' a/.raftfs/health || fail "the mount's health: $(cat a/.raftfs/health)"
    grep -qi 'lost' a.log || fail "the mount's log: $(cat a.log)"
    for change in "mkdir a/new" "touch a/$tree/new" "rm a/file" "mv a/file a/moved" "chmod 600 a/file" "ln a/file a/link" \
        "truncate -s 1 a/file" "cp counted a/file" "dd if=counted of=a/file conv=notrunc" "sync a/file"; do
        # shellcheck disable=SC2086
        expect_fail $change -- "Input/output error"
    done
    same "$(ls "b/$tree" | sort -n)" "$(seq 0 $(($(cat counted) - 1)))" "the files that are left"
    same "$(ls "a/$tree"; cat a/file)" "$(ls "b/$tree"; echo free)" "what a reads after the loss"
    expect_fail ./umount.fuse.raftfs "$T/a" -- "the last changes are lost"
    ctl session dismiss >/dev/null && wait_for 20 is_healthy || fail "the report stays: $(cat health)"
    wait_for 30 holder_has_ended && writeback_mount a || fail "mount a again"
    touch "a/$tree/new" && sync a || fail "a change on the new mount"
}
say "its session is evicted: the loss is reported, and it refuses changes until it is mounted again"
lose_log evicted evict a
loss_is_reported

say "or until its owner resumes it"
lose_log resumed ctl session evict "$(hostname):$T/a" # one command ends the fence, too
expect_fail sync a -- "Input/output error"
resume="setfattr -n raftfs.writeback -v resume"
grep -qF "$resume '$T/a'" a/.raftfs/health && grep -qF "$resume" a.log || fail "no advice: $(cat a/.raftfs/health)"
expect_fail setfattr -n raftfs.writeback -v other a -- "Invalid argument"
# shellcheck disable=SC2086
{
    $resume b || fail "resume on a mount that has lost nothing"
    [ "$(id -u)" != 0 ] || expect_fail setpriv --bounding-set -sys_admin $resume a -- "not permitted"
    expect_fail mkdir a/new -- "Input/output error"
    $resume a && $resume a || fail "resume"
}
same "$(writeback_stat a state)" on "the state"
same "$(ls "a/$tree")" "$(ls "b/$tree")" "what is left"
echo text >"a/$tree/new" && sync a && same "$(cat "b/$tree/new")" text "a new file" || fail "a change after that"
ctl session dismiss >/dev/null || fail "dismiss"
if [ "$(by_tier short long)" = long ]; then
    say "the same when its session times out"
    lose_log silent true
    loss_is_reported
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
