#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# What a write-back mount has just done is seen at once by an ordinary mount, a read-only mount, a guest and a job, even
# if they have the old state in their caches. A backup has a prefix of its operations, with all before `sync DIR`.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
groups=3
cluster_start 1
writeback_mount a && cluster_mount "$T/b" || fail "mount"
ctl cert add reader --read-only >/dev/null && guest_mount reader || fail "a read-only mount"
ctl cert add guest --subtree / >/dev/null && guest_mount guest || fail "a guest"
cat >observe.py <<'PY'
"""One process does both, so that the observer comes while the log still has the last operations."""
import os, sys
from history import Tree, differences, snapshot

def compare(observer, name):
    found = differences(snapshot(f"{observer}/{name}"), snapshot(f"local/{name}"))
    if found:
        sys.exit("\n".join([f"{observer}/{name} is stale:"] + found))

def steps(trees, count):
    for tree in trees:
        for _ in range(count):
            tree.step()

def job(submitter, name):
    os.mkdir(f"a/{name}")
    for n in range(30):
        with open(f"a/{name}/{n}", "w") as f:
            f.write("files\t1\n")
    with open(f"{submitter}/jobs/{name}.job", "w") as f:
        f.write(f"input: /{name}/*\nmap: @identity\nreduce: @sum\nreduces: 1\n")
    with open(f"{submitter}/jobs/{name}/wait") as f:
        f.read()
    out = f"{submitter}/jobs/{name}/out"
    result = "".join(open(f"{out}/{part}").read() for part in os.listdir(out) if part.startswith("part-"))
    if result != "files\t30\n":
        sys.exit(f"a job of {submitter} counts {result!r}")

os.mkdir("local")
for turn in range(int(sys.argv[1])):
    for observer in "b", "reader", "guest":
        name = f"{observer}{turn}"  # a new tree, because what was recalled is not delegated again soon
        trees = Tree(f"local/{name}"), Tree(f"a/{name}")
        for count in 100, 40:
            steps(trees, count)
            compare(observer, name)
    for submitter in "a", "b":
        job(submitter, f"job-{submitter}{turn}")
PY
say "mounts and jobs"
"$python" observe.py "$(by_tier 2 25)" || fail "an observer"
has_logged a

say "a backup beside a running program"
history run a/busy 1000000 &
writer=$!
operations() { wc -l <busy.journal; }
has_done() { [ "$(operations)" -ge "$1" ]; }
wait_for 60 has_done 300 || fail "no operations"
synced=$(operations)
mkdir backups && sync a && ctl backup backups >/dev/null || fail "backup"
: >stop
wait $writer || fail "the program"
for dir in a b reader guest; do unmount "$T/$dir" || fail "unmount $dir"; done
wait_for 30 holder_has_ended || fail "raftfs still runs"
node_end 1
mv cluster old
cluster_start 1
ctl restore backups >/dev/null && cluster_mount "$T/b" || fail "restore"
history check b/busy "$synced" || fail "the restored tree"
rm -r b/busy || fail "the restored tree cannot be removed"
unmount "$T/b" || fail "unmount"
