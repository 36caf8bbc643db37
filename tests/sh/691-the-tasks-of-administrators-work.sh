#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# The commands in the later sections of raftfs-tasks(7) work, and print what it shows. Each section gets new machines.
. "$(dirname "$0")/lib.sh"
SECTIONS='5,$' RAFTFS_BIN=$bin sh "$top/tests/manual.sh" "$top/man/raftfs-tasks.7"
