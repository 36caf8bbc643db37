#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/cache
# A mount has looked at files; then its raftfs is stopped, and later killed. Another mount changes these
# files without waiting for the end of its session. The stopped one, when it goes on, shows the new state.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
raftfs=$(server_pid "$T/b") || fail "no raftfs"
kill_at_end "$raftfs" # however this ends, it does not stay stopped
see() { (cd "$1/d" && ls -Ai && stat -c '%n %a %h %s %y' . -- * && cat -- *.txt); }
change() { # N
    echo "text $1" >a/d/written.txt && echo "line $1" >>a/d/grown.txt && chmod "60$1" a/d/mode.txt &&
        mv a/d/name* "a/d/name$1" && rm a/d/gone* && : >"a/d/gone$1" && mkdir "a/d/dir$1" &&
        echo "$1" >a/d/new && mv a/d/new a/d/replaced.txt
}
mkdir a/d && touch a/d/mode.txt a/d/name a/d/gone && change 0 || fail "preparing"
echo b >b/own || fail "write" # so that b has a session

say "stopped"
same "$(see b)" "$(see a)" "what b sees first"
# A process has a file open and stands in the directory: it is told what the kernel still knows of them.
# It is one of its own, because a process that has that file open waits for raftfs when it ends.
inside() { stat -L -c '%a %h %s %y' . /proc/self/fd/0; }
mkfifo go
(cd b/d && inside >"$T/first" && read -r _ <"$T/go" && inside >"$T/then" && cat) <b/d/written.txt >text &
reader=$!
looked() { [ "$(wc -l <first)" = 2 ]; }
wait_for 10 looked || fail "no process in b/d"
# A count would not do: each node opens a session for jobs some time after the first mount.
has_session() { ctl --timeout 20 session list >listed && grep -q "^[0-9].*$T/b" listed; }
kill -STOP "$raftfs"
change 1 || fail "a cannot change what b has seen"
has_session || fail "a has waited for the end of b's session: $(cat listed)"
echo >go
see b >seen &
second=$!
kill -CONT "$raftfs"
wait $reader && wait $second || fail "b cannot read"
same "$(cat seen)" "$(see a)" "what b sees when it goes on"
same "$(cat ./then)" "$(cd a/d && inside <written.txt)" "what a process sees that stands in it"
same "$(cat text)" "text 1" "what it reads"

say "killed"
kill -KILL "$(mount_pid "$T/b")"
change 2 || fail "a cannot change what b had seen"
has_session || fail "a has waited for the end of b's session: $(cat listed)"
same "$(cat a/d/written.txt a/d/replaced.txt)" "text 2
2" "what a wrote"
unmount "$T/a" || fail "unmount"
