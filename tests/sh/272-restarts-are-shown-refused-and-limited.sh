#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse
# An upgrade runs the program that is installed now, or is refused while the old one goes on. Each restart is counted.
# After repeated crashes the mount ends. Signals, exit codes and auto_unmount keep their meaning.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
command -v curl >/dev/null || skip "no curl"
[ "$(id -u)" != 0 ] || need_own_mounts
cluster_start 1
programs_for_all installed
PATH=$T/installed:$PATH
mkdir mnt && mounts="$mounts $T/mnt"
times_mounted() { grep -c " mounted at=" mnt.log; }
has_mounted() { [ "$(times_mounted)" -gt "$1" ]; }
: >mnt.log
foreground() { # OPTIONS
    before=$(times_mounted)
    raftfs -f -o "conf=$T/cluster/client.conf,$1" "$T/mnt" 2>>mnt.log &
    holder=$!
    wait_for 30 has_mounted "$before" && [ -d mnt/jobs ] || fail "mount" # it serves before it listens for --restart
}
has_ended() { ! grep -qs . "/proc/$1/cmdline"; }
is_unmounted() { ! is_mounted "$1"; }

say "an upgrade runs the installed program"
expect_fail raftfs --restart "$T/mnt" -- "$T/mnt"
port=$(free_port)
foreground "http=127.0.0.1:$port"
mv installed/raftfs old && cp old installed/raftfs
upgrade mnt
server=$(server_of $holder)
same "$(readlink "/proc/$server/exe")" "$(realpath installed/raftfs)" "the serving program"

say "one that cannot take over is refused"
mv installed/raftfs new
expect_fail ./new --restart mnt -- "installed/raftfs"
for wrong in true false; do
    cp /bin/$wrong installed/raftfs
    expect_fail ./new --restart mnt -- "installed/raftfs"
done
echo a >mnt/f || fail "write"
same "$(server_of $holder)" "$server" "the serving process"

say "and is not used after a crash"
crash "$T/mnt"
mv new installed/raftfs
crash "$T/mnt"

say "restarts are counted"
same "$(grep -v ^cluster mnt/.raftfs/restarts | xargs)" "server $(server_of $holder) upgrades 1 crashes 2" ".raftfs/restarts"
curl -s "http://127.0.0.1:$port/metrics" >metrics
grep -qx 'raftfs_mount_restarts_total{cause="upgrade"} 1' metrics &&
    grep -qx 'raftfs_mount_restarts_total{cause="crash"} 2' metrics || fail "$(grep restarts metrics)"
same "$(grep -c "$T/mnt\$" mnt/.raftfs/sessions)" 1 "sessions"

say "after a crash without a cluster, programs can be killed, and others go on when it is back"
node_kill 1 STOP
expect_restart
kill -KILL "$(server_of $holder)"
cat mnt/f >patient &
patient=$!
timeout 0.5 mkdir mnt/d &
wait_for 20 has_ended $! || fail "a program cannot be killed"
node_kill 1 CONT
wait $patient && same "$(cat patient)" a "the file" || fail "the program that waited"

say "SIGTERM ends it all, with status 0"
server=$(server_of $holder)
kill $holder && wait $holder || fail "status $?"
has_ended "$server" && is_unmounted "$T/mnt" || fail "something is left"

say "the fifth quick crash ends the mount, and a program that waits"
foreground rw
exec 5<mnt/f
flock 5 || fail "flock"
flock mnt/f true 5<&- 2>/dev/null &
waiter=$!
for _ in 1 2 3 4; do crash "$T/mnt"; done
kill -KILL "$(server_of $holder)"
wait_for 20 has_ended $holder && wait_for 20 has_ended $waiter || fail "a process is left"
! wait $holder || fail "status 0"
expect_fail cat mnt/f -- "not connected"
exec 5<&-
fusermount3 -uz mnt

say "an ordinary user restarts their own mount"
as_user=
mkdir -p home/mnt && mounts="$mounts $T/home/mnt" mount_logs=$T/home/store/raftfs.log
if [ "$(id -u)" = 0 ]; then
    as_user="setpriv --reuid 65534 --regid 65534 --clear-groups"
    chown -R 65534:65534 home
    foreground auto_unmount
    ! $as_user raftfs --restart mnt 2>/dev/null || fail "another user has restarted root's mount"
    mknod -m 666 fuse c 10 229 && mount --bind fuse /dev/fuse && tmpfs="$tmpfs /dev/fuse" ||
        skip "the rest: cannot make a /dev/fuse for all"
fi
$as_user raftfs -o "data=$T/home/store" "$T/home/mnt" && $as_user touch home/mnt/f || fail "mount"
expect_restart
$as_user raftfs --restart home/mnt || fail "upgrade"
crash "$T/home/mnt"
$as_user rm home/mnt/f || fail "the file"

# fusermount3 3.14 does not do that for an ordinary user.
[ "$(id -u)" = 0 ] || skip "the rest: auto_unmount needs root"
say "auto_unmount waits for the death of the holder"
crash "$T/mnt"
same "$(cat mnt/f)" a "the file"
server=$(server_of $holder)
kill -KILL $holder
wait_for 20 has_ended "$server" && wait_for 20 is_unmounted "$T/mnt" || fail "something is left"
