#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# One of three nodes is being sent its state when another one fails. Clients wait for the transfer now,
# so snapshot-rate no longer applies.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/transfer.sh"
transfer_cluster 3 1
node_kill 3
put_mib 80
node_start 3
wait_for 60 has_more 3 snapshot_bytes_received 0 || fail "nothing arrives"
same "$(installs 3)" 0 "snapshots installed at 1 MiB/s"
node_kill 2
ctl --timeout 45 put 9:after failure || fail "the cluster does not serve: the transfer is still throttled"
same "$(installs 3)" 1 "snapshots installed"
