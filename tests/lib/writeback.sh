# SPDX-License-Identifier: Apache-2.0
# writeback.sh - what the shell tests of `-o writeback` share. Sourced after sh/lib.sh.
#
#   writeback_mount NAME [OPTIONS]   the cluster on $T/NAME, with the option; sets $holder and $server (mount_pid, server_pid).
#                                    The death of $server ends this mount
#   writeback_stat NAME FIELD        prints a number of NAME/.raftfs/writeback
#   has_logged NAME                  fails the test unless that mount has used its log
#   health_says TEXT                 has `raftfsctl health` this text?
#   forget_mount NAME                after $server was killed: unmounts NAME and evicts its session
#   kill_at_random ROUND SECONDS     kills $server within that time, at a moment that follows from the seed
#   history COMMAND...               runs history.py
#
# RAFTFS_SEED draws the same operations and moments again, but not the same schedule.

# shellcheck shell=sh disable=SC2154 # lib.sh sets them

need_fuse
python=$(python3 -c 'import sys; print(sys.executable)') || skip "no python3"
unset RAFTFS_WRITEBACK # these tests choose for each mount
export PYTHONPATH="$top/tests/lib" PYTHONDONTWRITEBYTECODE=1
say "replay: RAFTFS_SEED=$RAFTFS_SEED sh $0"

history() { "$python" "$top/tests/lib/history.py" "$@"; }

# A new cluster moves its shards to their groups. Until then the option does little.
cluster_has_settled() {
    ctl status --json | jq -e --arg groups "$groups" '.shards_moving == 0 and ($groups == "" or .config > 0)'
}
writeback_mount() {
    name=$1
    shift
    wait_for 30 cluster_has_settled || fail "the cluster does not settle: $(ctl status)"
    cluster_mount "$T/$name" -o "writeback,max_crashes=1,log=$T/$name.log" "$@" && holder=$(mount_pid "$T/$name") &&
        server=$(server_of "$holder")
}

writeback_stat() {
    awk -v field="$2" '$1 == field { print $2; found = 1 } END { exit !found }' "$T/$1/.raftfs/writeback" ||
        fail "no $2 in $1/.raftfs/writeback"
}
has_logged() { [ "$(writeback_stat "$1" logged)" -gt 0 ] || fail "$1 has logged nothing"; }

health_says() { ctl health 2>&1 | grep -qF "$1"; }
evict() { ctl session evict --continue "$(hostname):$T/$1" >/dev/null; }
# A killed process may be left as a zombie, which has no command line.
holder_has_ended() { ! grep -qs . "/proc/$holder/cmdline" "/proc/$server/cmdline"; }
forget_mount() {
    wait_for 20 holder_has_ended || fail "raftfs still runs"
    ! is_mounted "$T/$1" || fusermount3 -uz "$T/$1" || fail "unmount $1"
    evict "$1" || fail "session evict"
}

kill_at_random() {
    sleep "$(awk -v seed="$((RAFTFS_SEED * 1000 + $1))" -v most="$2" 'BEGIN { srand(seed); print rand() * most }')"
    kill -KILL "$server" || fail "raftfs has ended by itself"
}
