#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/fuse
# .raftfs in the root of a mount has what raftfsctl prints, also while the cluster is away.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v getfattr >/dev/null || skip "no getfattr"
cluster_start 1
options=
[ "$(id -u)" != 0 ] || options=-oallow_other
# shellcheck disable=SC2086
cluster_mount "$T/a" $options || fail "mount"
about=$T/a/.raftfs
mkfifo stop
as_user() { setpriv --reuid 12345 --regid 12345 --clear-groups "$@"; }

say "it is found by name, and not met by programs that walk the mount"
same "$(ls -A a; find a -name '.raftfs*')" "jobs" "what is listed"
same "$(ls -A "$about" | tr '\n' ' ')" "health locks quotas restarts sessions status version writeback " "what is in it"
# A new cluster is degraded until its level has risen, and these files wait only two seconds for a node.
wait_for 30 says_well "$about/health" || fail "the health: $(cat "$about/health")"
wait_for 20 grep -q "leader n1" "$about/status" || fail "status: $(cat "$about/status")"
wait_for 20 grep -q " raftfs $(hostname):$T/a$" "$about/sessions" || fail "sessions: $(cat "$about/sessions")"

say "nobody changes it"
for change in "rm -f $about/health" "rmdir $about" "mkdir $about" "mv $about x" "touch $about/x"; do
    $change 2>/dev/null && fail "$change"
done
(echo x >"$about/health") 2>/dev/null && fail "it can be written"
if [ -n "$options" ]; then
    is_well_for_user() { as_user cat "$about/health" | says_well -; }
    wait_for 20 is_well_for_user || fail "the health for other users"
    as_user cat "$about/status" 2>/dev/null && fail "other users see addresses"
fi

say "it tells who holds and who waits for locks"
cluster_mount "$T/b" || fail "the second mount"
touch a/f
number=$(stat -c %i a/f)
flock a/f sh -c 'echo $$ >holder; cat' <stop &
exec 5>stop
has_lock() { [ -s holder ] && ! flock -n b/f true; }
wait_for 10 has_lock || fail "no lock"
flock b/f true 5>&- &
waiter=$!
listed() { grep -q "^$number  *$2  *flock  *write .* $(hostname)" "$1/.raftfs/locks"; }
wait_for 10 listed b holds || fail "its holder: $(cat b/.raftfs/locks)"
wait_for 10 listed b waits || fail "what waits: $(cat b/.raftfs/locks)"
same "$(raftfsctl locks b/f | awk 'NR > 1 { print $1, $2 }' | sort -u | tr '\n' ' ')" "$number holds $number waits " \
    "raftfsctl locks"
if [ -n "$options" ]; then
    same "$(as_user cat "$about/locks" | wc -l)" 1 "what other users see of it"
fi
exec 5>&-
wait $waiter || fail "the waiter got no lock"

say "an administrator ends a session, and the mount goes on under a new one"
flock b/f sh -c 'echo $$ >second; cat' <stop >got 2>&1 &
exec 5>stop
wait_for 10 [ -s second ] || fail "no second lock"
flock -n a/f true && fail "the lock excludes nobody"
expect_fail raftfsctl -c "$T/cluster/client.conf" session evict "$(hostname):$T/b" -- "session evict: "
ctl session evict --continue "$(hostname):$T/b" >evicted || fail "evict"
flock -n a/f true 5>&- || fail "the lock stands: $(cat evicted)"
expect_fail ctl session evict "$(awk '{ print $3 }' evicted)" -- "there is no session"
exec 5>&-
echo new >b/new || fail "a new file"
back() { ctl session list | grep -q "$T/b$"; }
wait_for 10 back || fail "no new session: $(ctl session list)"

say "the cluster is away"
changed=$(stat -c %.Y a)
node_kill 1
forgotten() { [ "$(getfattr -n raftfs.kept --only-values a)" = 0 ]; }
wait_for 10 forgotten || fail "the kernel still knows the root"
same "$(head -n 1 "$about/health")" "not serving" "the health"
grep -q "n1 does not answer" "$about/health" || fail "no reason: $(cat "$about/health")"
not_as_before() { [ "$(stat -c %.Y a)" != "$changed" ]; } # as long as the last promise holds, it is
wait_for 10 not_as_before || fail "the root is said to be unchanged, which nobody knows"
