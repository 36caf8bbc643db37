#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# Other shell tests, in their short forms, with `-o writeback` on all their mounts and on the first only. The short form
# runs the comparison with a local disk and the coherence test; the long form each test below 700 that mounts.
# TESTS: a regular expression for their numbers. WAYS: all, first or both.
. "$(dirname "$0")/lib.sh"
need_fuse
[ -z "${RAFTFS_WRITEBACK:-}" ] || skip "RAFTFS_WRITEBACK is set for the whole run"
numbers=${TESTS:-$(by_tier '340|355' '[1-6]')}
accepted=$(by_tier 0 '0|77') # exit statuses
ROUNDS=$(by_tier 50 '')
export ROUNDS RAFTFS_TIER=default
tests_for() { # WAY
    grep -lE '(cluster|embedded)_mount' "$top"/tests/sh/[0-9]*.sh | grep -E "/($numbers)[^/]*$" | while read -r test; do
        ! grep -q 'lib/writeback.sh' "$test" || continue
        [ "$1" = all ] || [ "$(grep -oE '(cluster|embedded)_mount [^ ]+' "$test" | sort -u | wc -l)" -gt 1 ] || continue
        echo "$test"
    done | grep -v "/${0##*/}$"
}
for way in ${WAYS:-all first}; do
    say "RAFTFS_WRITEBACK=$way"
    mkdir -p "$way/sh" && tests_for "$way" >"$way/tests" || fail "no tests"
    RAFTFS_WRITEBACK=$way xargs -d '\n' -n 1 -P 4 sh "$top/tests/lib/shell_test.sh" "$bin" "$T/$way/sh" <"$way/tests"
    same "$(cat "$way"/sh/*.status | wc -l)" "$(wc -l <"$way/tests")" "tests that have ended"
done
failed=$(grep -vxlE "$accepted" ./*/sh/*.status)
same "$failed" "" "tests that failed"
