#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# The files that the users of a workstation have open in closed directories outlast a drain, and readers a failover.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v python3 >/dev/null || skip "no python3"
cluster_start 3
await_level cluster
cluster_mount "$T/kv" && mkdir kv/home || fail "mount"
install -d -m 700 -o 4001 -g 4001 kv/home/ann && install -d -m 2770 -g 4500 kv/home/team || fail "mkdir"
ctl cert add desk --subtree /home --uids 4001-4999 >/dev/null && guest_mount desk -o log="$T/desk.log" || fail "mount a workstation"
serving() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' desk.log | tail -n 1; }

# Root uses the descriptors, as sudo would, so no request names the opener.
mkfifo gate
python3 -uc '
import fcntl, mmap, os
def open_as(uid, groups, path):
    os.setgroups(groups), os.setegid(uid), os.seteuid(uid)
    files = os.open(path, os.O_CREAT | os.O_RDWR, 0o600), os.open(path + "-read", os.O_CREAT | os.O_RDWR, 0o600)
    os.write(files[0], b"one "), os.write(files[1], b"text"), os.close(files[1])
    reader = os.open(path + "-read", os.O_RDONLY)
    os.seteuid(0)
    return files[0], reader
def pause(word):
    print(word)
    open("gate").read()  # until the shell has closed it, or the next pause would not wait
files = open_as(4001, [], "desk/ann/f"), open_as(4002, [4500], "desk/team/f")
fcntl.flock(files[1][0], fcntl.LOCK_EX)
os.seteuid(4001)
unnamed = os.open("desk/ann", os.O_TMPFILE | os.O_RDWR, 0o600)
os.seteuid(0)
pause("open")
os.write(unnamed, b"text"), os.close(unnamed)
for writer, _ in files:
    with mmap.mmap(writer, 4) as pages:
        pages[:3] = b"two"
        pages.flush()
    os.write(writer, b"three"), os.close(writer)
pause("written")
print(*(os.read(reader, 9).decode() for _, reader in files))' >said &
users=$!
wait_for 60 grep -q open said || fail "the users cannot open their files"

say "a drain"
first=$(serving)
has_moved() { [ "$(serving)" != "$first" ]; }
ctl node drain "n$first" >drain.txt && ! grep guest drain.txt && wait_for 20 has_moved || fail "drain"
: >gate
wait_for 60 grep -q written said || fail "a writer has failed"
same "$(cat kv/home/ann/f) $(cat kv/home/team/f)" "two three two three" "the files"
ctl node resume "n$first" >/dev/null || fail "resume"

say "a failover"
node_kill "$(serving)"
: >gate
wait $users || fail "a reader has failed"
same "$(tail -n 1 said)" "text text" "what the readers get"
