#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# Work is taken from a queue by renaming it: of two mounts that do so at once one is told that it did.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"

say "each of 400 files, a quarter of them directories, is moved once"
cat >claim.py <<'PY'
import multiprocessing, os, sys
files = range(400)
os.mkdir("a/new")
os.mkdir("a/cur")
for i in files:
    if i % 4:
        open("a/new/%d" % i, "w").close()
    else:
        os.mkdir("a/new/%d" % i)
start = multiprocessing.Barrier(2)
won = multiprocessing.Queue()
def claim(mount):
    n = 0
    for i in files:
        start.wait()
        try:
            os.rename("%s/new/%d" % (mount, i), "%s/cur/%d" % (mount, i))
            n += 1
        except FileNotFoundError:
            pass
    won.put(n)
workers = [multiprocessing.Process(target=claim, args=(m,)) for m in "ab"]
for w in workers: w.start()
print(won.get() + won.get(), len(os.listdir("a/cur")))
for w in workers: w.join()
PY
same "$(python3 claim.py)" "400 400" "renames that succeeded, and files moved"

say "a rename between two links of one file does nothing"
echo text >a/f && ln a/f a/g || fail "ln"
python3 -c 'import os; os.rename("b/f", "b/g")' || fail "rename"
same "$(cat a/f a/g)" "text
text" "both names"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
