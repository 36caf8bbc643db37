#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# raftfsctl node drain, resume and address, as for an hour of maintenance after which the machine has
# another address. A mount and jobs go on.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 3
cp cluster/client.conf old.conf
cluster_mount mnt || fail "mount"
echo before >mnt/file || fail "write"

leads() { ctl status --json | jq -e "any(.groups[]; .leader == $1)"; }
old=$(leader)
other=$((old % 3 + 1))

say "the leader is drained and stopped"
ctl node drain "n$old" >said || fail "drain"
grep -q "^n$old is drained: it leads nothing and can be stopped" said || { cat said; fail "what it says"; }
leads "$old" >/dev/null && fail "n$old leads a group still"
node_end "$old"
is_degraded() { ctl health >health; [ $? = 1 ]; } # during an election it is 2
wait_for 20 is_degraded || { cat health; fail "the exit status of health"; }
grep -q "^n$old is drained.*start raftfsd there, then: raftfsctl node resume n$old" health ||
    { cat health; fail "no advice"; }

say "no second one is drained, for two must be left"
expect_fail ctl node drain "n$other" -- "would stop without n$other: it has 3 voters, of which n$old"

say "it comes back at another address"
taken=$(sed -n "s/^peer n$other //p" cluster/admin.conf)
expect_fail ctl node address "n$old" "$taken" -- "n$other is at $taken already"
new=127.0.0.1:$(free_port)
ctl node address "n$old" "$new" >said || fail "address"
grep -q "^listen $new" "cluster/n$old.conf" || { cat said "cluster/n$old.conf"; fail "n$old.conf"; }
node_start_and_meet "$old"
is_shown() { ctl status | grep -q "^voters n1, n2, n3; drained n$old "; }
wait_for 20 is_shown || fail "status does not say that it is drained"

say "it gets no tasks of jobs"
mkdir mnt/in && for i in $(seq 20); do echo "$i" >"mnt/in/$i"; done
printf 'input: /in\nsplit: file\nmap: pwd\n' >mnt/jobs/where.job # below the data directory of the node
grep -q ^done mnt/jobs/where/wait || fail "job"
cat mnt/jobs/where/out/part-* >where
same "$(grep -c "/cluster/n[123]/" where)" 20 "tasks that say where they ran"
! grep "/cluster/n$old/" where || fail "n$old got tasks"

say "it is resumed and leads, and the mount finds it there"
ctl node resume "n$old" >/dev/null || fail "resume"
moves() { ctl leader move "n$old"; }
wait_for 20 moves || fail "it does not lead"
echo after >>mnt/file || fail "append"
# An election may have taken the lead away again.
is_found() { raftfsctl -c "$T/old.conf" status --json | jq -e ".groups[0].leader == $old" || { moves; false; }; }
wait_for 20 is_found || fail "an old configuration does not find the leader: $(raftfsctl -c "$T/old.conf" status)"
unmount "$T/mnt" || fail "unmount"
