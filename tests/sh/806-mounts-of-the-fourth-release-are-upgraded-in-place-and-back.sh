#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse fs/saved
# Mounts of 0.4.0, or of $RELEASE, restart into the present program, and back while the cluster is at their level. Their
# open files, buffered writes and locks stay.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
need_release "${RELEASE:-5368616e}"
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
restart_into() { # BUILD
    install_from "$1"
    for kind in $kinds; do
        upgrade "$T/$kind"
        wait_for 20 is_served_by "$kind" "$1" || fail "$kind does not run the program in $1"
    done
    locks_are $((6 * round)) || fail "$(python3 locked.py) of $((6 * round)) locks are left"
    use_files
}
is_served_by() { [ "$(readlink "/proc/$(server_pid "$T/$1")/exe")" = "$(realpath "$2/fs/fuse/raftfs")" ]; }

say "a node and mounts of the release"
PATH=$released
cluster_start 1
await_level cluster
mkdir installed && install_from "$release_bin" && mkfifo orders answers || fail "prepare"
PATH=$T/installed:$released
for kind in $kinds rival; do mount_kind $kind; done
for kind in $kinds; do mkdir $kind/of-$kind || fail "mkdir"; done
PATH=$present
start_user
use_files

say "forward and back, beside the old node"
restart_into "$bin"
restart_into "$release_bin"
exec 5>&- 6<&-
wait $user && wait_for 20 locks_are 0 || fail "close"
for kind in $kinds; do
    same "$(cat rival/of-$kind/flock1 rival/of-$kind/fcntl1 | xargs)" "1 2 3 1 2 3" "what $kind has written"
done

# A guest's open files end with its only node, so they are opened anew.
say "the same beside a present node, while one old mount keeps the cluster at level $its_level"
rm rival/of-*/* || fail "rm"
node_end 1
nodes_start 1
wait_for 60 touch guest/of-guest || fail "the guest does not find the node"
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
