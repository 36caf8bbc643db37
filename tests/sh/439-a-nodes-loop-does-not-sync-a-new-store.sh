#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# Creating a state store takes many syncs. If a node's loop waited for them, a slow disk would stop its
# heartbeats, and all groups that it leads would elect new leaders.
groups=0
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/slow_disk.sh"
cluster_start 1
: >disk/syncs
ctl --timeout 60 group create --count 2 >made || fail "group create: $(cat made)"
same "$(awk '/\/groups\/[12]/ { print $1 }' disk/syncs | sort -u)" thread "where the new stores were synced"
