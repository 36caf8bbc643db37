#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest fs/fuse/relay
# The guest fetches ahead of programs that go through a directory. They must see what they would see on a local disk.
. "$(dirname "$0")/lib.sh"
need_fuse
need_own_network
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
await_level cluster
cluster_mount "$T/kv" || fail "mount"
mkdir kv/d
ctl cert add guest --subtree /d >/dev/null && guest_mount guest || fail "mount the guest"

python3 - "$RAFTFS_SEED" <<'PY' || fail "make the tree"
import os, random, sys
random.seed(sys.argv[1])
dirs = ["tree"]
os.mkdir("tree")
for i in range(200):
    path = f"{random.choice(dirs)}/{i}"
    if i % 40 == 0:
        os.mkdir(path)
        dirs.append(path)
    elif i % 20 == 2:
        os.symlink(last, path)
    elif i % 20 == 3:
        os.link(last, path)
    else:
        with open(last := path, "wb") as f:
            f.write(random.randbytes(random.choice([0, 1, 131072, 131073] + [random.randrange(9000)] * 12)))
os.mkdir("flat")
for i in range(100):
    with open(f"flat/{i}", "w") as f:
        f.write("old")
PY
cp -a tree flat kv/d/ || fail "copy the tree"

cat >check.py <<'PY'
import os, sys

def segments():
    with open("/proc/net/snmp") as snmp:
        keys, values = (line.split() for line in snmp if line.startswith("Tcp:"))
    return int(values[keys.index("OutSegs")])

def read(path):
    with open(path) as f:
        return f.read()

names = os.listdir("guest/flat")
if sys.argv[1] == "few":
    before = segments()
    for name in names:
        os.stat(f"guest/flat/{name}")
    sys.exit(segments() - before >= len(names))
for name in names[:50]:
    read(f"guest/flat/{name}")
with open(f"guest/flat/{names[50]}") as kept:
    with open(f"kv/d/flat/{names[51]}", "w") as f:
        f.write("newer")
    assert read(f"guest/flat/{names[51]}") == "newer"
    os.unlink(f"kv/d/flat/{names[50]}")
    assert not os.path.exists(f"guest/flat/{names[50]}")
    assert kept.read() == "old"
PY
say "a stat of each listed file takes fewer packets than there are files"
wait_for 60 python3 check.py few || fail "no walk is served from leases"

digest() { tar -cf - --sort=name --mtime=@0 -C "$1" tree | cksum; }
say "the tree reads as on the local disk"
for _ in 1 2; do
    same "$(digest guest)" "$(digest .)" "the archive in the order of the names"
    diff -r --no-dereference tree guest/tree || fail "the trees differ"
done

say "another mount's changes show at once in the middle of a walk"
python3 check.py changes || fail "a change was not seen at once"
