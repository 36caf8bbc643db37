#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# A node that was away for longer than the others keep their log gets the whole state while clients
# write: killed in the middle it goes on where it was, and when the sender dies another one sends.
. "$(dirname "$0")/lib.sh"
PATH=$bin/tests/bench:$PATH
cluster_start 3
from=1 away=2 third=3
# So slow that it is caught in the middle, whatever the machine.
echo "snapshot-rate 5" >>cluster/n$from.conf
for i in 1 2 3; do
    echo "log-share 0" >>cluster/n$i.conf
    node_kill $i
    node_start_and_meet $i
done

counter() { # NODE NAME
    ctl status --json | jq -er ".nodes[] | select(.node == $1) | .counters.$2"
}
is_more() { [ "$(counter "$1" "$2")" -gt "$3" ]; }

await_shards # else the replica of group 0 would have all at once, and the fill would wait for frozen shards
say "n$away is away while some 200 MB are written"
node_kill "$away"
puts=0
while [ $puts -lt 1000 ]; do
    kvbench "$T/cluster/client.conf" put 16 2 $((200000 + puts)) >filled || fail "fill" # each size has its own keys
    same "$(cut -f 6 filled)" 0 "errors of the fill"
    puts=$((puts + $(cut -f 8 filled)))
done
# Only now, for after a while the nodes spread the leaders again.
for gid in 0 1 2 3; do
    wait_for 20 ctl leader move --group $gid "n$from" || fail "n$from does not lead group $gid"
done
put_until_stop 2>errors &
writer_pid=$!

say "it comes back, and dies in the middle of what n$from sends"
node_start "$away"
# Group 0 is so small that its transfer may be complete by the kill, with nothing to resume.
has_a_file() { ls "cluster/n$away"/groups/[1-3]/partial/*.pages; }
wait_for 90 has_a_file || fail "no whole file comes in"
node_kill "$away"
node_start "$away"
resumed() { is_more "$away" snapshot_bytes_reused 0 && is_more "$from" snapshots_resumed 0; }
wait_for 30 resumed || fail "it does not go on where it was"

say "the sender dies: n$third or n$away leads, and sends if need be"
installed=$(counter "$away" snapshots_installed) || fail "n$away does not answer"
[ "$installed" -lt 3 ] || fail "too late to kill the sender: all is there"
node_kill "$from"
other_leads() { [ "$(leader_or_fail)" != "$from" ]; }
wait_for 30 other_leads || fail "nobody else leads"
wait_for 60 is_more "$away" snapshots_installed "$installed" || fail "no snapshot was installed"

say "it has caught up, no client saw an error, nothing is lost"
node_start "$from"
: >stop
wait $writer_pid || fail "the writer saw an error: $(cat errors)"
same "$(wc -c <errors)" 0 "bytes of errors"
equal() { ctl check; }
wait_for 60 equal || { ctl check; fail "the replicas differ"; }
last=$(tail -n 1 acknowledged)
same "$(ctl get "9:k$last")" "value-$last" "the last one acknowledged"
say "$last puts meanwhile"
