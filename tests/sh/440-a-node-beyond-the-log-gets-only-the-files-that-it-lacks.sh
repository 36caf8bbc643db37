#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A node beyond the log catches up while a client writes at half the speed of the transfer. When it
# has missed more, it is sent only the new files.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/transfer.sh"
transfer_cluster 3 20
state=80 more=40
node_kill 3
put_mib $state

say "n3 is sent $state MiB, and for each 2 MiB one is written"
installed_more() { [ "$(installs 3)" -gt "$1" ]; }
may_write() { has_more 3 snapshot_bytes_received $((2 * (mib_put - state))) || installed_more 0; }
node_start 3
until installed_more 0; do
    wait_for 60 may_write || fail "the transfer has stopped"
    [ $mib_put -lt $((2 * state)) ] || fail "the transfer does not end"
    put_mib 1
done
all_equal

say "n3 misses $more MiB"
meanwhile=$((mib_put - state))
node_kill 3
before=$(installs 3)
put_mib $more
node_start 3
wait_for 60 installed_more "$before" || fail "no second snapshot"
has_more 3 snapshot_bytes_reused $((state - 1)) || fail "n3 has not reused its files"
! has_more 3 snapshot_bytes_received $((meanwhile + more + 10)) || fail "n3 was sent what it had"
all_equal
nothing_left() { [ "$(ls cluster/n1/groups) $(ls cluster/n3/groups)" = "0 0" ] && [ ! -e cluster/n3/groups/0/partial ]; }
wait_for 30 nothing_left || fail "the transfers have left files: $(ls -d cluster/n?/groups/*)"
