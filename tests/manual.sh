#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# manual.sh PAGE [SECTION] - runs the examples of a manual page or of README.md, and shows each command with its output.
#
# lib/examples.py says how examples are written and marked. They run as root on the first of some throwaway machines
# (lib/machines.sh), with the programs of $RAFTFS_BIN (default build/gcc). Unless the page says "examples: no cluster",
# nodes n1 to n3 run on machines 1 to 3 with their files in /srv/raftfs, and machine 1 has them mounted on /mnt/kv.
# If the page says "examples: each section", each gets new machines, and $SECTIONS may select some by a sed address.
# Exit status: 0 if all passed, 77 without root or namespaces, otherwise 1.
set -u
[ $# -eq 1 ] || [ $# -eq 2 ] || {
    echo "usage: manual.sh PAGE [SECTION]" >&2
    exit 2
}
top=$(cd "$(dirname "$0")/.." && pwd)
build=$(realpath "${RAFTFS_BIN:-$top/build/gcc}") || exit 1
work=$(mktemp -d "${TMPDIR:-/tmp}/raftfs-manual.XXXXXX") || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

if [ $# -eq 1 ] && grep -qxF '.\" examples: each section' "$1"; then
    awk '/^\.Sh / { name = substr($0, 5) } /^\.Bd / { print name }' "$1" | uniq | sed -n "${SECTIONS:-}p" |
        while read -r section; do sh "$0" "$1" "$section" </dev/null || exit; done
    exit
fi

python3 "$top/tests/lib/examples.py" "$@" >"$work/examples" || exit 1
grep -q '^example ' "$work/examples" || {
    echo "$1 has no examples to run"
    exit 0
}
cp "$top/tests/lib/run_examples.sh" "$work" || exit 1
# Three machines, and those that the examples name.
numbers=$({ seq 3; grep -oE '(10\.0\.0\.|\bhost|\bn)[1-9]\b' "$work/examples" | grep -o '.$'; } | sort -u)
sh "$top/tests/lib/machines.sh" "$build" "$work" "$numbers" \
    timeout -k 5 200 sh /run/work/run_examples.sh /run/work/examples </dev/null
