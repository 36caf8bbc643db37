#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: man
# The limits in the manuals and the README equal the constants in the code. tests/data/limits pairs them.
. "$(dirname "$0")/lib.sh"
for tool in python3 mandoc; do command -v $tool >/dev/null || skip "no $tool"; done
check() { (cd "$top" && python3 -B tests/lib/limits.py tests/data/limits README.md "$@"); }

check "$top"/man/*.[1-8] || fail "the manuals"

say "the check finds a wrong limit, and one that it does not know"
sed 's/^[0-9]*, of which up to/18, of which up to/; s/^\.It File size$/.It Links\n77\n&/' "$top/man/raftfs.7" >wrong.7
expect_fail check "$T/wrong.7" -- 'says "Nodes 18, of which", but NODES_MAX is'
expect_fail check "$T/wrong.7" -- "Links 77"
