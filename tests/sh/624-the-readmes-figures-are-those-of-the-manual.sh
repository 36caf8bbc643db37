#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: man
# Each row of figures in README.md is a row of one table in raftfs-performance(7), with the same systems in the same order.
. "$(dirname "$0")/lib.sh"

# Both become lines like "tar x|11.5|1.0". The README leaves out the manual's second column, the null daemon.
sed -n '/^\.Ss Applications, round trip of 1 ms$/,/^\.El/{s/Sy //g; s/ Ta /|/g; s/^\.It //p}' "$top/man/raftfs-performance.7" |
    cut -d '|' -f 1,3- >manual
grep -E '^\| seconds |\| [0-9][0-9.,]* \|' "$top/README.md" |
    sed 's/^| //; s/ |$//; s/ | /|/g; s/^seconds[^|]*/Workload/; s/raftfs, .-o writeback./writeback/' >readme

grep -q '^Workload|' readme || fail "README.md has no table of seconds"
grep -q '|[0-9]' readme || fail "README.md has no figures"
if grep -vxFf manual readme; then fail "these rows of README.md differ from raftfs-performance(7)"; fi
