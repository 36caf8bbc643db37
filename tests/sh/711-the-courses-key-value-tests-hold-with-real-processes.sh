#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node
# The tests of lab 4, a key-value service on Raft, of MIT 6.5840 with real processes, real disks and a real network that is cut
# (tests/course/README.md).
#
# RAFTFS_COURSE: --long, and names of parts or tests in the place of all.
. "$(dirname "$0")/lib.sh"
# The simulator runs all of them in the default tier.
sample='TestRestartSubmit4A TestOnePartition4B TestPersistPartitionUnreliableLinearizable4B TestSnapshotRPC4C'
# shellcheck disable=SC2086
"$bin/tests/course/real/course-real" "$bin" "$T" ${RAFTFS_COURSE:-$(by_tier "$sample" '--long 4A 4B 4C')}
status=$?
[ $status = 77 ] && skip "needs root for network namespaces"
[ $status = 0 ] || fail "exit $status"
