#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# O_TMPFILE makes files without a name; renames leave whiteouts, as unions of directories need them.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
embedded_mount m || fail "mount"

say "a file without a name gets one when it is complete"
cat >unnamed.py <<'PY'
import os
f = os.open("m", os.O_TMPFILE | os.O_RDWR, 0o640)
os.write(f, b"text")
assert os.fstat(f).st_nlink == 0 and os.listdir("m") == ["jobs"], os.listdir("m")
os.link("/proc/self/fd/%d" % f, "m/f", src_dir_fd=f) # that follows the link
assert os.fstat(f).st_nlink == 1
g = os.open("m", os.O_TMPFILE | os.O_RDWR | os.O_EXCL, 0o600)
try:
    os.link("/proc/self/fd/%d" % g, "m/g", src_dir_fd=g)
    print("O_EXCL does not count")
except FileNotFoundError:
    pass
PY
same "$(python3 unnamed.py 2>&1)" "" "what python says"
same "$(cat m/f) $(stat -c '%a %h' m/f) $(ls m | paste -sd ' ')" "text 640 1 f jobs" "the file"

say "a whiteout takes the old name"
python3 -c 'import ctypes
libc = ctypes.CDLL(None, use_errno=True)
if libc.renameat2(-100, b"m/f", -100, b"m/moved", 4): print("errno", ctypes.get_errno())' >out
same "$(cat out)" "" "renameat2"
same "$(stat -c '%F %t:%T' m/f), $(cat m/moved)" "character special file 0:0, text" "both names"

say "a union of directories has its changes there"
mkdir low union m/up m/work
echo low >low/x
tmpfs="$tmpfs $T/union"
if mount -t overlay none -o "lowerdir=$T/low,upperdir=$T/m/up,workdir=$T/m/work" union 2>mount.err; then
    mv union/x union/y && mkdir union/d && mv union/d union/e || fail "mv in the union"
    same "$(ls union m/up | paste -sd ' ')" "m/up: e x y  union: e y" "union and changes"
    umount union || fail "unmount the union"
fi
unmount "$T/m" || fail "unmount"
