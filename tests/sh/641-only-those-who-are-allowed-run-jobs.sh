#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl mr/service
# `set jobs` binds new, running and incremental jobs, also under a leader that was down, and after a rescue.
. "$(dirname "$0")/lib.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to submit as other users"
raftfsctl init "$T/cluster" --nodes 3 --port "$(free_port 3)" --groups 0 >init.log || fail "raftfsctl init"
nodes_start 3
await_level cluster
cluster_mount mnt || fail "mount"
umask 022
chmod 755 "$T" && mkdir mnt/in && echo a >mnt/in/1 || fail "prepare"
allow() { ctl set jobs "$1" || fail "set jobs $1"; }
submit() { # NAME UID GROUP SPECIFICATION
    printf 'input: /in\n%b\n' "$4" | setpriv --reuid "$2" --regid "$2" --groups "$3" tee "mnt/jobs/$1.job" >/dev/null ||
        fail "submit $1"
}
ends() { timeout 120 cat "mnt/jobs/$1/wait" 2>&1; }
runs() { submit "$@" 'map: cat' && ends "$1" | grep '^done' || fail "$1: $(cat "mnt/jobs/$1/status")"; }
is_refused() { # NAME UID GROUP REASON
    submit "$1" "$2" "$3" 'map: cat'
    ends "$1"
    grep "$4" "mnt/jobs/$1/error" || fail "$1: $(cat "mnt/jobs/$1/status")"
}
count_is() { [ "$(cat mnt/jobs/kept/out/part-* | cut -f 2)" = "$1" ]; }

say "a list"
same "$(allow 1500,@2000,@root)" "jobs 1500,@2000,@0 (overrides the default, all)" "the list"
runs user 1500 1500
runs member 1501 2000
is_refused other 1501 1501 "uid 1501 may not run jobs"

say "an incremental job keeps its result, and goes on when it is allowed again"
submit kept 1500 1500 'reduce: @count\nevery: 100ms'
wait_for 60 count_is 1 || fail "no first result"
allow 1501
wait_for 60 grep "may not run jobs" mnt/jobs/kept/error || fail "it is not refused"
echo a >mnt/in/2
runs root 0 1
count_is 1 || fail "the result has changed"
allow default
wait_for 60 count_is 2 || fail "it does not go on: $(cat mnt/jobs/kept/status)"

say "off lets a running task finish, and starts no other"
mkdir -m 777 signs && exec 7>signs/gate && flock 7 || fail "prepare"
jobs_may_use "$T/signs"
submit paused 1500 1500 "map: touch $T/signs/map; flock $T/signs/gate cat\nreduce: touch $T/signs/reduce; cat"
wait_for 60 test -e signs/map || fail "the map does not start: $(cat mnt/jobs/paused/status)"
allow off
for i in 1 2 3; do wait_for 30 grep 'key=jobs value=off' n$i.log || fail "n$i does not hear of it"; done
exec 7>&-
a_map_is_done() { grep '^maps.* done [1-9]' mnt/jobs/paused/status; }
wait_for 60 a_map_is_done || fail "the map does not finish: $(cat mnt/jobs/paused/status)"
is_refused root2 0 0 "jobs are turned off"
[ ! -e signs/reduce ] || fail "a task has started"
allow all
ends paused | grep '^done' || fail "it does not go on: $(cat mnt/jobs/paused/status)"

say "under a leader that was down"
node_end 3
allow off
node_start 3
wait_for 30 ctl leader move n3 || fail "leader move"
is_refused late 1500 1500 "jobs are turned off"

say "after a rescue"
unmount mnt || fail "unmount"
for i in 1 2 3; do node_kill $i; done
mv cluster lost && sed -i "s|$T/cluster|$T/lost|" lost/n3.conf || fail "mv"
raftfsctl rescue --give-up n1,n2 "$T/lost/n3" "$T/cluster" >rescue.log || fail "rescue"
node_start 3
await_level cluster
cluster_mount mnt || fail "mount"
is_refused rescued 1500 1500 "jobs are turned off"
