#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# The receiver of a snapshot is killed, and later its sender. The sender gets the leadership back, and
# no file that had arrived is sent again.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/transfer.sh"
# Of five, so that there is a majority without sender and receiver, and the rate limit holds.
# shellcheck disable=SC2034 # transfer.sh reads it
more_conf="write-once no" # only whole files are kept, and those from the log are too large for this test
transfer_cluster 5 8
node_kill 5
put_mib 96

arrived() { find cluster/n5/groups/0/partial -name '1-*.pages' -printf '%s\n' | awk '{ n += $1 } END { print n + 0 }'; }
has_arrived() { [ "$(arrived)" -gt $(($1 * 1048576)) ]; }
plans() { grep -c 'snapshot-plan gid=0 from=1 ' n5.log; }
goes_on() { # BYTES PLANS: n1 begins again, and leaves out so much
    wait_for 60 eval "[ \$(plans) -gt $2 ]" || fail "n1 does not go on"
    reused=$(sed -n 's/.*snapshot-plan gid=0 from=1 .*reused=//p' n5.log | tail -n 1)
    [ "$reused" -ge "$1" ] || fail "n5 had $1 bytes, and reuses $reused"
}

say "the receiver is killed"
node_start 5
wait_for 60 has_arrived 10 || fail "nothing arrives"
node_kill 5
had=$(arrived) before=$(plans)
node_start 5
goes_on "$had" "$before"

say "the sender is killed"
wait_for 60 has_arrived 45 || fail "no more arrives"
node_kill 1
had=$(arrived) before=$(plans)
wait_for 30 grep -q 'snapshot-plan gid=0 from=[234] ' n5.log || fail "no other node begins to send"
node_start 1
goes_on "$had" "$before"
wait_for 60 grep -q 'snapshot-installed gid=0 from=1 ' n5.log || fail "n1 does not finish"
all_equal
