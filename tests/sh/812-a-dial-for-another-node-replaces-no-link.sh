#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/node
# A dial that reaches another member than it was meant for leaves that member's links alone, whichever of the two has the
# last release.
. "$(dirname "$0")/lib.sh"
need_last_release
alias_of() { ctl node list | awk -v node="$1" '$1 == node { sub(/.*:/, "localhost:", $2); print $2 }'; }
replaced() { cat n?.log | grep -c "replaced by a newer link"; }
has_found() { grep -q "expected node $2 at .*, found node $3" "n$1.log"; } # DIALER EXPECTED FOUND

say "n2 has the last release"
groups=0 PATH=$released
cluster_start 3
PATH=$present
for i in 1 3; do
    node_end $i
    node_start_and_meet $i
done
before=$(replaced)

say "its raftfsctl gives n4 the address of n3, and n5 that of n2"
for node in "n4=$(alias_of n3)" "n5=$(alias_of n2)"; do
    (PATH=$released && ctl node add "$node" --learner) >said 2>&1 || fail "node add: $(cat said)"
done
for dial in "1 4 3" "2 4 3" "1 5 2" "3 5 2"; do
    # shellcheck disable=SC2086 # three words
    wait_for 30 has_found $dial || fail "no such dial: $dial"
done
same "$(replaced)" "$before" "links that were replaced"
ctl put 9:key value || fail "put"
