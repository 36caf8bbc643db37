#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/saved fs/guest
# Mounts of the last release restart into the present program, and back while the cluster is at their level. Their open
# files, buffered writes, locks, marks and waiting requests stay. $STARTED_BY names an earlier release, which has started
# the mounts.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
if [ -n "${STARTED_BY:-}" ]; then
    need_release "$STARTED_BY"
    first_bin=$release_bin first_path=$released
fi
need_last_release
kinds='plain writeback guest'
round=0

# For each line of its input it writes to files that it keeps open and locked, and checks all that it has written.
# Each line also opens new ones, so that each program inherits files that the other has opened.
cat >user.py <<'END'
import fcntl, os, sys
files = []
for line in sys.stdin:
    number = line.strip()
    for f, text in files:
        assert os.pread(f, 1000, 0) == text, f"round {number}: {os.readlink(f'/proc/self/fd/{f}')} differs"
        os.fsync(f)
    for kind in sys.argv[1:]:
        for name, flags in ("flock", 0), ("fcntl", os.O_APPEND), ("removed", 0):
            path = f"{kind}/of-{kind}/{name}{number}"
            f = os.open(path, os.O_RDWR | os.O_CREAT | flags)
            if name == "removed":
                os.unlink(path)
            else:
                (fcntl.flock if name == "flock" else fcntl.lockf)(f, fcntl.LOCK_EX)
            files.append((f, bytearray()))
    for f, text in files:
        os.write(f, line.encode())
        text += line.encode()
    print(number, flush=True)
for f, _ in files:
    os.close(f)
END
cat >locked.py <<'END'
import fcntl, glob
locked = 0
for path in glob.glob("rival/of-*/*"):
    with open(path, "r+") as f:
        try:
            (fcntl.flock if "flock" in path else fcntl.lockf)(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            locked += 1
print(locked)
END
locks_are() { [ "$(python3 locked.py)" = "$1" ]; }
level_is() { ctl status --json | jq -e ".level $1"; }
use_files() {
    round=$((round + 1))
    echo $round >&5 && read -r _ <&6 || fail "the open files in round $round"
}
start_user() {
    # shellcheck disable=SC2086 # they are several
    python3 user.py $kinds <orders >answers &
    user=$!
    kill_at_end $user
    exec 5>orders 6<answers
}
install_from() { ln -sf "$1/fs/fuse/raftfs" installed/raftfs; }
restart_mounts() { # BUILD KIND...
    build=$1 && shift
    install_from "$build"
    for name; do
        upgrade "$T/$name"
        wait_for 20 is_served_by "$name" "$build" || fail "$name does not run the program in $build"
    done
}
# On each mount, two programs wait for a lock of the rival. One will get it, and the other a signal.
start_waiters() {
    exec 7>>rival/gate && flock 7 || fail "lock the gate"
    patient='' impatient=''
    for kind in $kinds; do
        start_waiter "$kind" && patient="$patient $!"
        start_waiter "$kind" && impatient="$impatient $!"
    done
}
start_waiter() { # KIND
    flock --shared "$1/gate" true 5>&- 6<&- 7>&- &
    kill_at_end $!
    wait_for 60 is_in_flock $! || fail "no request waits on $1"
    stat -f "$1" >/dev/null || fail "statfs" # the mount reads requests in order
}
is_in_flock() { grep -qE '^[0-9]+ 0x. 0x1 ' "/proc/$1/syscall"; } # by its arguments: a descriptor, and LOCK_SH
end_waiters() {
    for waiter in $patient $impatient; do is_in_flock "$waiter" || fail "a restart has ended a wait for a lock"; done
    for waiter in $impatient; do kill "$waiter" && ! wait "$waiter" 2>/dev/null || fail "end a wait by a signal"; done
    flock --unlock 7 && exec 7>&- || fail "unlock the gate"
    for waiter in $patient; do wait "$waiter" || fail "a request that has waited through a restart fails"; done
}
restart_into() { # BUILD
    start_waiters
    # shellcheck disable=SC2086 # they are several
    restart_mounts "$1" $kinds
    end_waiters
    locks_are $((6 * round)) || fail "$(python3 locked.py) of $((6 * round)) locks are left"
    use_files
}
is_served_by() { [ "$(readlink "/proc/$(server_pid "$T/$1")/exe")" = "$(realpath "$2/fs/fuse/raftfs")" ]; }

say "a node and mounts of the release"
PATH=${first_path:-$released}
cluster_start 1
await_level cluster
PATH=$released
if [ -n "${STARTED_BY:-}" ]; then
    ctl upgrade hold >hold.log && node_end 1 && nodes_start 1 || fail "upgrade the node to the last release"
fi
mkdir installed && install_from "${first_bin:-$release_bin}" && mkfifo orders answers || fail "prepare"
PATH=$T/installed:$released
for kind in $kinds rival; do mount_kind $kind; done
for kind in $kinds; do mkdir $kind/of-$kind || fail "mkdir"; done
start_user
use_files
if [ -n "${STARTED_BY:-}" ]; then
    restart_mounts "$release_bin" rival
    restart_into "$release_bin"
    ctl --timeout 120 upgrade finish >hold.log || fail "finish the upgrade to the last release"
fi
PATH=$present

say "forward and back, beside the old node"
restart_into "$bin"
restart_into "$release_bin"
exec 5>&- 6<&-
wait $user && wait_for 20 locks_are 0 || fail "close"
for kind in $kinds; do
    same "$(cat rival/of-$kind/flock1 rival/of-$kind/fcntl1 | xargs)" "$( (seq $round && seq $round) | xargs)" "what $kind has written"
done

say "each program honors the other's marks of restored files"
exceed_quota() { expect_fail dd if=/dev/zero of="$1" bs=64k count=64 -- "quota exceeded"; }
expect_marks() { for file in ours theirs; do expect_fail cat "$1/$file" -- "Input/output error"; done; }
for kind in plain guest; do
    d=$kind/limited-$kind
    restart_mounts "$bin" $kind
    mkdir plain/limited-$kind && setfattr -n raftfs.quota.bytes -v 1M plain/limited-$kind || fail "set a quota"
    for file in ours theirs; do echo $file >$d/$file || fail "write"; done
    exec 5<>$d/ours 6<>$d/theirs
    exceed_quota $d/ours
    restart_mounts "$release_bin" $kind
    exceed_quota $d/theirs
    expect_marks $d
    restart_mounts "$bin" $kind
    expect_marks $d
    exec 5<&- 6<&-
    for file in ours theirs; do wait_for 20 grep -qx $file $d/$file || fail "the mark of $file does not end"; done
done

say "each program serves the file that a guest has reopened after its node was replaced"
expect_line() { echo >&5 && read -r line <&6 && [ "$line" = "$1" ] || fail "the reader does not get line $1"; }
seq 9 >guest/lines && rm rival/of-*/* || fail "write"
(while read -r _; do read -r line <&3; echo "$line"; done) 3<guest/lines <orders >answers &
reader=$!
kill_at_end $reader
exec 5>orders 6<answers
node_kill 1
nodes_start 1 5>&- 6<&- # or the reader would never see the end of its orders
expect_line 1
restart_mounts "$release_bin" guest
expect_line 2
restart_mounts "$bin" guest
expect_line 3
exec 5>&- 6<&-
wait $reader

say "forward and back beside a present node, while one old mount keeps the cluster at level $its_level"
restart_mounts "$release_bin" plain guest
round=0
start_user
use_files
restart_into "$bin"
restart_into "$release_bin"
restart_into "$bin"
wait_for 20 level_is "== $its_level" || fail "the level rose in spite of an old mount"

say "the level rises when the last mount is upgraded, and the way back is then refused"
upgrade "$T/rival"
wait_for 60 level_is "> $its_level" || fail "the level does not rise: $(ctl status)"
install_from "$release_bin"
expect_fail raftfs --restart "$T/plain" -- "upgrade raftfs"
use_files
restart_into "$bin"
exec 5>&-
wait $user && wait_for 20 locks_are 0 || fail "close"
