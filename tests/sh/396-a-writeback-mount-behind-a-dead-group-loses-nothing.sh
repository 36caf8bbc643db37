#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# A write-back mount has changes in its log for a group that dies, and later ones for a group that lives. Another mount
# waits in the living group, in the long form for more than a recall's 30 s, and health names the dead one. When that
# comes back, nothing is lost. An eviction ends the wait too (long form only), and the loss is reported on both sides.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=0 # they are made here
cluster_start 3
for command in "create --gid 1 --members n1" "create --gid 9 --members n3" "join 1" "join 9"; do
    # shellcheck disable=SC2086
    ctl --timeout 60 group $command >said || fail "group $command: $(cat said)"
done
owner() { ctl config --json | jq -er ".owners[$1]"; }
[ "$(owner 0)" = 1 ] || ctl --timeout 60 shard move 0 1 >said || fail "shard move: $(cat said)" # the root's
[ "$(leader)" != 3 ] || ctl leader move n1 >/dev/null || fail "leader move"
writeback_mount a && cluster_mount "$T/b" || fail "mount"
cat >strand.py <<'PY'
"""Creates files in two directories in turn until they are logged, then kills a node and creates one more in each."""
import os, signal, sys

def logged():
    with open("a/.raftfs/writeback") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("logged "))

def create(name):
    for directory in sys.argv[2:]:
        os.mknod(f"{directory}/{name}")

for n in range(1000):
    before = logged()
    create(n)
    if logged() >= before + 2:
        break
os.kill(int(sys.argv[1]), signal.SIGKILL)
create("last")
PY
directory_in() { # GROUP: prints a new one
    for _ in $(seq 200); do
        made=$(mktemp -d b/XXXXXX) || return
        [ "$(owner $(($(stat -c %i "$made") >> 53)))" != "$1" ] || { echo "${made#b/}" && return; }
    done
    return 1
}
has_ended() { ! kill -0 "$1"; }
revive() {
    wait "$(node_pid 3)"
    node_start_and_meet 3
}
# If the lease ends before the last two files, they are not logged, and the program waits for the group.
strand() {
    for _ in $(seq 5); do
        dead=$(directory_in 9) && alive=$(directory_in 1) || fail "no directory in each group"
        "$python" strand.py "$(node_pid 3)" "a/$dead" "a/$alive" &
        program=$!
        if wait_for 10 has_ended $program; then
            wait $program || fail "the program"
            [ "$(writeback_stat a log_changes)" -lt 2 ] || return 0
        fi
        revive
        wait $program
    done
    fail "no change stays in the log"
}

others_have_waited() { # SECONDS
    ctl status --json | jq -e --argjson s "$1" 'any(.delegations.holders[]; .waited_ms > $s * 1000)'
}

say "the group comes back"
strand
echo free >b/file || fail "a change on another mount"
ls "b/$alive" >listed &
reader=$!
wait_for 60 health_says "waits for group 9, which has no majority" || fail "health: $(ctl health)"
wait_for 90 others_have_waited "$(by_tier 0 40)" || fail "the reader does not wait: $(ctl health)"
revive
wait $reader && grep -q last listed || fail "the reader does not see the last file"
sync a && [ -e "b/$dead/last" ] && [ -e "b/$alive/last" ] || fail "the last files"

if [ "$(by_tier short long)" = long ]; then
    say "it stays away, and the mount is evicted"
    strand
    expect_fail evict a -- "it has ended, but a group has not learned that yet"
    timeout 120 ls "b/$alive" >listed || fail "ls still waits"
    ! grep last listed || fail "a change has overtaken an earlier one"
    ctl health | grep -F "$T/a" | grep -q "may have lost" || fail "health: $(ctl health)"
    timeout 60 sync a 2>said
    grep -q "Input/output error" said || fail "sync does not report the loss: $(cat said)"
    revive
    [ ! -e "b/$dead/last" ] && [ ! -e "a/$dead/last" ] || fail "a lost file has appeared"
fi
unmount "$T/a" && unmount "$T/b" || fail "unmount"
