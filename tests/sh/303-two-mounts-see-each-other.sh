#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/cache
# What one mount closed the other sees; appends lose no line; O_EXCL, link and flock exclude.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"

say "close-to-open, with the other side's caches warm"
for i in $(seq 20); do
    cat b/f >/dev/null 2>&1
    stat b/f >/dev/null 2>&1
    echo "$i" >a/f
    same "$(cat b/f)" "$i" "round $i"
done
rm b/f && [ ! -e a/f ] || fail "a still sees what b removed"
mkdir a/d && mv b/d b/e && [ -d a/e ] && [ ! -e a/d ] || fail "rename over mounts"

say "two mounts append to one log"
appender() { for i in $(seq 150); do echo "$1 $i" >>"$1/log" || return 1; done; }
appender a &
first=$!
appender b || fail "append on b"
wait $first || fail "append on a"
same "$(wc -l <a/log)" 300 "lines"
same "$(sort a/log | uniq -d | wc -l)" 0 "doubled lines"
cmp a/log b/log || fail "the two mounts differ"

say "O_APPEND counts as it is at the write, not at the opening"
if command -v python3 >/dev/null; then
    echo one >a/late
    python3 - <<'PY' || fail "fcntl"
import fcntl, os
fd = os.open("a/late", os.O_WRONLY)
os.system("echo two >>b/late")
fcntl.fcntl(fd, fcntl.F_SETFL, os.O_APPEND)
os.write(fd, b"three\n")
fcntl.fcntl(fd, fcntl.F_SETFL, 0)
os.pwrite(fd, b"ONE", 0)
os.close(fd)
PY
    same "$(paste -sd ' ' b/late)" "ONE two three" "the lines"
fi

say "O_EXCL: one winner per round"
for i in $(seq 20); do
    (set -C && : >a/lock) 2>/dev/null &
    pa=$!
    (set -C && : >b/lock) 2>/dev/null && wb=1 || wb=0
    wait $pa && wa=1 || wa=0
    same $((wa + wb)) 1 "winners"
    (set -C && : >a/lock) 2>/dev/null && fail "a third one won"
    rm a/lock || fail "nobody won"
done

say "flock excludes over mounts"
counter() { for i in $(seq 40); do
    flock "$1/lockfile" sh -c "n=\$(cat $1/n); echo \$((n + 1)) >$1/n" || return 1
done; }
echo 0 >a/n && : >a/lockfile
counter a &
first=$!
counter a & # one closes the file that the other has just opened
second=$!
counter b || fail "counter b"
wait $first && wait $second || fail "counter a"
same "$(cat a/n)" 120 "the count"

say "a lock that belongs to an open file ends with it"
if command -v python3 >/dev/null; then
    cat >ofd.py <<'PY'
import fcntl, struct, sys
f = open(sys.argv[1], "r+")
fcntl.fcntl(f, fcntl.F_OFD_SETLK, struct.pack("hhqqixxxx", fcntl.F_WRLCK, 0, 0, 0, 0))
if sys.argv[2:]:
    print("held", flush=True)
    sys.stdin.read()
PY
    : >a/ofd
    mkfifo go
    python3 ofd.py a/ofd hold <go >ofd.out &
    exec 5>go
    wait_for 10 grep -q held ofd.out || fail "no lock"
    python3 ofd.py b/ofd 2>/dev/null && fail "two have it"
    exec 5>&-
    wait $! || fail "its holder"
    wait_for 10 python3 ofd.py b/ofd || fail "it stays held"
fi

say "crossing renames of directories lose none"
mkdir -p a/x/c a/y/d/e
for i in $(seq 15); do
    mv a/x a/y/d/e/ 2>/dev/null &
    mv b/y/d b/x/c/ 2>/dev/null
    wait $!
    same "$(find a/x a/y -name c 2>/dev/null | wc -l) $(find a/x a/y -name e 2>/dev/null | wc -l)" \
        "1 1" "directories after crossing moves"
    [ -d a/y/d/e/x ] && mv a/y/d/e/x a/x
    [ -d a/x/c/d ] && mv a/x/c/d a/y/d
done
unmount "$T/a" && unmount "$T/b" || fail "unmount"
