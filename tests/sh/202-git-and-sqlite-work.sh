#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: fs/file
# git init, add, commit, gc, clone; sqlite3 with concurrent writers.
. "$(dirname "$0")/lib.sh"
need_fuse
need_git
command -v sqlite3 >/dev/null || skip "no sqlite3"
embedded_mount "$T/mnt" || fail "mount"

say "git"
mkdir mnt/repo && cd mnt/repo || exit 1
git init -q . || fail "git init"
for i in $(seq 60); do echo "content $i" >"file$i"; done
git add . && git commit -qm one || fail "git add and commit"
echo more >>file1 && git commit -qam two || fail "second commit"
git gc -q || fail "git gc"
git fsck --strict >"$T/fsck" 2>&1 || { cat "$T/fsck"; fail "git fsck"; }
git clone -q . ../clone || fail "git clone"
same "$(git -C ../clone rev-parse HEAD)" "$(git rev-parse HEAD)" "heads"
same "$(git status --porcelain | wc -l)" 0 "clean status"

say "a file's times stay when it is closed: git keeps those of what it has just written"
if command -v python3 >/dev/null; then
    python3 - <<'PY' || fail "the time of the last write"
import os
fd = os.open("times", os.O_WRONLY | os.O_CREAT)
os.write(fd, b"x")
written = os.fstat(fd).st_mtime_ns
os.close(fd)
assert os.stat("times").st_mtime_ns == written
PY
fi

say "sqlite3: two writers, no row lost"
cd "$T/mnt" || exit 1
sqlite3 db 'create table t(who, n)' || fail "create table"
writer() { for n in $(seq 30); do
    sqlite3 -cmd '.timeout 60000' db "insert into t values('$1', $n)" || return 1
done; }
writer a &
first=$!
writer b || fail "writer b"
wait $first || fail "writer a"
same "$(sqlite3 db 'select count(*) from t')" 60 "rows"
same "$(sqlite3 db 'pragma integrity_check')" ok "integrity"
cd "$T" && unmount "$T/mnt" || fail "unmount"
