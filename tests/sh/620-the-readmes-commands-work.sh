#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: man
# The commands of README.md work, and print what it shows.
. "$(dirname "$0")/lib.sh"
RAFTFS_BIN=$bin sh "$top/tests/manual.sh" "$top/README.md"
