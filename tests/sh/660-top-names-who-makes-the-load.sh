#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/activity cluster/ctl
# `raftfsctl top` names the machine, user and process on each kind of mount, and jobs. An idle cluster has no rows.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
need_other_user
cluster_start 1
await_level cluster
cluster_mount "$T/mnt" -o allow_other || fail "mount"
mkdir -m 777 mnt/home && head -c 8192 /dev/zero >mnt/home/data && echo 'a b' >mnt/words || fail "make files"
ctl cert add guest --subtree /home >/dev/null && ctl cert add reader --read-only >/dev/null || fail "cert add"
guest_mount guest -o allow_other && guest_mount reader -o allow_other || fail "mount the others"

# The work is done by a thread, which must count for its process.
cat >load.py <<'END'
import os, sys, threading
def work():
    while not threading.Event().wait(0.2):
        fd = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT)
        os.read(fd, 4096)
        os.close(fd)
        for name in sys.argv[2:]:
            with open(name, "w") as f:
                f.write("x" * 1000)
threading.Thread(target=work).start()
END
$as_user python3 load.py mnt/home/data mnt/home/a &
ordinary=$!
$as_user python3 load.py guest/data guest/b &
guest=$!
$as_user python3 load.py reader/home/data &
reader=$!
kill_at_end $ordinary $guest $reader

say "mounts"
reads='.uid == 54321 and .command == "python3" and .calls > 0 and .read_bytes > 0'
writes='.written_bytes > 0 and .written_bytes % 1000 == 0'
expect_row ".machine == \"$(uname -n):$T/mnt\" and .pid == $ordinary and $reads and $writes"
expect_row ".machine == \"$(uname -n):$T/guest\" and .guest and .pid == $guest and $reads and $writes"
expect_row ".pid == $reader and $reads and .written_bytes == 0"
prints_row() { ctl top >table && grep -E ":$T/mnt +54321 +$ordinary +python3 +[1-9]" table; }
wait_for 60 prints_row || fail "the table: $(cat table)"
cat table
kill $ordinary $guest $reader

say "calls that a guest answers from its cache"
mkdir mnt/home/dir || fail "mkdir"
# Each round is 100 stats of two calls or more. It takes a few messages, or 200 while the node grants no leases.
python3 -c 'import os, threading
while not threading.Event().wait(0.5):
    for _ in range(100): os.stat("guest/dir")' &
walker=$!
kill_at_end $walker
expect_row ".guest and .pid == $walker and .calls >= 500"
kill $walker

say "a job"
printf 'input: /words\nmap: @words\nreduce: @count\n' >mnt/jobs/wc.job || fail "submit"
expect_row '.machine == "n1:jobs" and .user == "root" and .command == "wc" and .read_bytes > 0'

say "only administrators may ask"
for conf in client reader; do
    expect_fail raftfsctl -c cluster/$conf.conf top -- "only administrators"
    expect_fail raftfsctl -c cluster/$conf.conf removed /words -- "only administrators"
done

say "idle mounts report nothing, and load is not written to disk"
# Other programs of this machine may look at any mount.
is_idle() { ctl top --json | jq -en 'all(input.rows[]; .uid != 54321 and .pid != null)'; }
wait_for 60 is_idle || fail "rows remain: $(ctl top)"
[ -d cluster/n1/wal ] && [ ! -e cluster/n1/removed ] || fail "n1 has written records"
