#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# The commands in the first sections of raftfs-tasks(7) work, and print what it shows. Each section gets new machines.
. "$(dirname "$0")/lib.sh"
find /usr/lib/postgresql/*/bin/postgres "$bin/../postgresql/usr" -prune 2>/dev/null | grep -q . || skip "no PostgreSQL"
SECTIONS=1,4 RAFTFS_BIN=$bin sh "$top/tests/manual.sh" "$top/man/raftfs-tasks.7"
