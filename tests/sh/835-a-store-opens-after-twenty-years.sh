#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: cluster/node mr/service
# The stores of each release open, and their jobs end, long after all times in them have passed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/frozen.sh"
for faketime in /usr/lib/*/faketime/libfaketimeMT.so.1; do :; done
[ -e "$faketime" ] || skip "no libfaketime"
if [ $# = 0 ]; then
    frozen_releases | all_or_one >runs
    run_each 4 <runs
    exit
fi

unpack_stores "$1"
export FAKETIME=+20y FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 LD_PRELOAD="$faketime"
certify_nodes
for i in 1 2 3; do node_start $i; done
await_migration
cluster_mount mnt || fail "mount"
has_all_data mnt
jobs_end_right mnt
replicas_agree
