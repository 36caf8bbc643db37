#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# format.sh - checks the layout of the C files that came after the first release. lint.sh runs it.
#
#   sh tests/format.sh [COMMIT]         names those that clang-format would change; only if they differ from COMMIT
#   sh tests/format.sh --fix [COMMIT]   changes them
set -u
cd "$(dirname "$0")/.." || exit 1
first_release=d97c76f
# Each version has a slightly different layout. Debian 12 and 13 both have this one.
formatter=clang-format-19
action='--dry-run -Werror --ferror-limit=1'
[ "${1:-}" != --fix ] || { action=-i && shift; }

# One diff would take an old file that has moved and changed much for a new one, so this follows each commit, too.
new_files() {
    { git log --reverse --format= -M -l0 --name-status $first_release..HEAD && git diff -M --name-status HEAD; } | awk '
        $1 == "A" { new[$2] = 1 }
        /^R/ && $2 in new { new[$3] = 1 }
        END { for (file in new) print file }' >"$work/added"
    git diff -M -l0 --name-only --diff-filter=A $first_release -- '*.c' '*.cc' '*.h' | grep -Fxf "$work/added"
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git diff --name-only "${1:-$first_release}" -- >"$work/changed" || exit 1
# shellcheck disable=SC2086 # several options
new_files | grep -Fxf "$work/changed" | xargs -r $formatter $action >"$work/said" 2>&1 && exit 0
sed -n 's/: error: code should be clang-formatted.*/: not formatted; run `sh tests\/format.sh --fix`/p' "$work/said" | grep . ||
    echo "$formatter failed: $(tail -n 1 "$work/said")"
exit 1
