#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/data fs/saved fs/fuse
# What programs see through the kernel of writes that a crash of the mount has lost.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"

cluster_start 1
mount_kind plain

cat >program.py <<'END'
import errno, mmap, os, signal, sys, time

def fails(call, *args):
    try:
        result = call(*args)
    except OSError as e:
        assert e.errno == errno.EIO, e
    else:
        sys.exit(f"{call.__name__}{args} gave {result!r:.40}")

table = os.open("plain/table", os.O_RDWR)
spool = os.open("plain", os.O_RDWR | os.O_TMPFILE)
output = os.open("plain/f.new", os.O_WRONLY | os.O_CREAT)
copy = os.open("plain/copy", os.O_WRONLY | os.O_CREAT)
began = time.monotonic()
for fd in table, spool, output:
    os.pwrite(fd, b"new", 4096)
os.kill(int(sys.argv[1]), signal.SIGKILL)
if time.monotonic() - began > 0.9:  # The buffers may have been stored.
    sys.exit(os.EX_TEMPFAIL)

assert os.pread(table, 4096, 0) == b"o" * 4096
for fd in table, spool:
    fails(os.pread, fd, 3, 4096)
    fails(os.lseek, fd, 4096, os.SEEK_DATA)
    fails(os.copy_file_range, fd, copy, 3, 4096, 0)
assert os.fstat(spool).st_size == 4099
if os.fork() == 0:
    os._exit(mmap.mmap(table, 8192, access=mmap.ACCESS_READ)[4096])
assert os.WTERMSIG(os.wait()[1]) == signal.SIGBUS
END

say "reads, seeks, copies and mappings fail"
for _ in 1 2 3 4 5; do
    rm -f plain/* 2>/dev/null
    echo old >plain/f && head -c 8192 /dev/zero | tr '\0' o >plain/table || fail "write"
    upgrade "$T/plain" # now no flush is due
    expect_restart
    python3 program.py "$(server_pid "$T/plain")"
    status=$?
    [ $status = 75 ] || break
done
same $status 0 "the program's status"

say "the new file does not replace the old one, even after a second crash"
wait_for 60 restarts_are_logged || fail "no restart"
crash "$T/plain"
! mv plain/f.new plain/f 2>/dev/null || fail "mv succeeded"
same "$(cat plain/f)" old "the old file"

say "health and the log name the file and the remedy, which works"
grep -q -- "-inum $(stat -c %i plain/table)).*sync -d FILE" plain/.raftfs/health || fail "health: $(cat plain/.raftfs/health)"
grep -q 'sync -d FILE' plain.log || fail "the log has no remedy"
! cat plain/table >/dev/null 2>&1 || fail "the table is readable before the remedy"
! sync -d plain/table 2>/dev/null || fail "sync reports nothing"
same "$(tr -cd o <plain/table | wc -c)" 8192 "the stored bytes"

say "resume is the remedy for all files"
setfattr -n raftfs.writeback -v resume plain || fail "resume"
same "$(cat plain/f.new 2>&1)" "" "what is left of the new file"
has_no_marks() { ! grep -q 'lost writes' plain/.raftfs/health; }
wait_for 30 has_no_marks || fail "health: $(cat plain/.raftfs/health)"
