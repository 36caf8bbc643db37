#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# sendfile, splice and copy_file_range go by the size and the page cache of an inode. They get the same from the
# files under /jobs and .raftfs as read(2) does, and block on `wait`.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
embedded_mount mnt || fail "mount"

cat >copy.py <<'END'
"""copy.py WAY FILE: prints the file, as programs do that copy in this way."""
import os, shutil, sys
way, path = sys.argv[1:]
if way == "shutil":
    shutil.copyfile(path, "copy.%d" % os.getpid())
    os.execvp("cat", ["cat", "copy.%d" % os.getpid()])
f = os.open(path, os.O_RDONLY)
if way == "fstat":  # Node.js and nginx send as many bytes as fstat says
    size = os.fstat(f).st_size
    assert os.sendfile(1, f, 0, size) == size
elif way == "sendfile":
    while os.sendfile(1, f, None, 1 << 24):
        pass
elif way == "splice":
    r, w = os.pipe()
    while n := os.splice(f, w, 4096):
        os.write(1, os.read(r, n))
elif way == "copy_file_range":  # only within a filesystem
    out = os.open("mnt", os.O_RDWR | os.O_TMPFILE)
    while os.copy_file_range(f, out, 1 << 24):
        pass
    os.write(1, os.pread(out, 1 << 24, 0))
END
ways="sendfile splice copy_file_range shutil"
is_copied() { # FILE
    cat "$1" >want && [ -s want ] || fail "read $1"
    for way in $ways fstat; do
        python3 copy.py "$way" "$1" >got && cmp got want || fail "$1 by $way"
    done
    cp "$1" copied && cmp copied want && rm -f copied || fail "$1 by cp"
}
# A process sleeps in the kernel, and has the file open.
blocks() { readlink "/proc/$1/fd/3" | grep -q /j/wait && grep -q '^State:.[SD]' "/proc/$1/status"; }

say "wait blocks until the job has ended, however it is read"
echo word >mnt/in
{ printf "input: /in\nmap: sleep 1000\n" && seq 500 | sed 's/^/    # a plan of several pages, line /'; } >mnt/jobs/j.job
readers=
for way in $ways; do
    python3 copy.py "$way" mnt/jobs/j/wait >"wait.$way" &
    readers="$readers $!"
    wait_for 20 blocks $! || fail "$way does not wait: '$(cat "wait.$way")'"
done

say "lsof and the like do not block on it, and a reader can be ended"
for pid in $readers; do stat -L "/proc/$pid/fd/3" >/dev/null || fail "stat"; done
python3 -c '
import os, signal
signal.signal(signal.SIGALRM, lambda *_: os._exit(0))  # Python calls it only when the system call has returned
with open("mnt/jobs/j/wait") as f:
    signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)  # the first may come just before the call
    os.sendfile(1, f.fileno(), 0, 100)
os._exit(1)' >got || fail "a signal does not end sendfile"

say "each open file keeps its own contents"
python3 -c '
import os
def state(f):
    r, w = os.pipe()
    n = os.sendfile(w, f, 0, 4096)
    assert n == os.fstat(f).st_size
    return os.read(r, n).split()[3]
before = os.open("mnt/jobs/j/status", os.O_RDONLY)
with open("mnt/jobs/j/ctl", "w") as ctl:
    ctl.write("kill")
after = os.open("mnt/jobs/j/status", os.O_RDONLY)
assert state(after) == b"killed" and state(before) != b"killed" and state(after) == b"killed"
assert os.path.samestat(os.fstat(before), os.fstat(after))' || fail "two snapshots of status"
for pid in $readers; do wait "$pid" || fail "a reader of wait"; done
cat mnt/jobs/j/wait >want
for way in $ways; do cmp "wait.$way" want || fail "wait by $way"; done

say "other files are copied whole"
echo 'no spec' >bad.job
cp bad.job mnt/jobs 2>/dev/null && fail "a bad spec"
for file in jobs/j/wait jobs/j/plan jobs/last-error .raftfs/restarts; do is_copied "mnt/$file"; done
python3 copy.py shutil mnt/.raftfs/status | grep -q leader || fail ".raftfs/status"
tar -cf about.tar -C mnt .raftfs/version jobs/j/status || fail "tar"
same "$(tar -xOf about.tar)" "$(cat mnt/.raftfs/version mnt/jobs/j/status)" "what tar has stored"
