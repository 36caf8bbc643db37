#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: man
# The examples of each manual page work, and print what it shows. The tutorial and the tasks have their own tests.
. "$(dirname "$0")/lib.sh"
export RAFTFS_BIN="$bin"
pages=$(find "$top/man" -name '*.[1-8]' ! -name raftfs-tutorial.7 ! -name raftfs-tasks.7 -printf '%f\n' | sort -r)
[ -n "$pages" ] || fail "no pages"
# Three at a time, for they mostly wait for elections.
# shellcheck disable=SC2016 # the inner shell expands it
echo "$pages" | xargs -P 3 -n 1 sh -c 'sh "$0/tests/manual.sh" "$0/man/$1" >"$1.out" 2>&1; echo $? >"$1.status"' "$top"

failed='' skipped=''
for page in $pages; do
    case $(cat "$page.status") in
    0) ;;
    77) skipped=$(sed -n 's/^skipped: //p' "$page.out") ;;
    *) failed="$failed $page" && sed '/^== /,$d' "$page.out" | tail -n 20 ;;
    esac
done
[ -z "$failed" ] || fail "examples of$failed; sh tests/manual.sh man/PAGE shows all of one"
[ -z "$skipped" ] || skip "$skipped"
