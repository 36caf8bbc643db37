#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# lint.sh - looks for bugs in new code: clang-tidy in lines that are new, and shellcheck. A line
# that only moved is not new. Clang's warnings count in all lines.
#
#   sh tests/lint.sh                    as tests/run.sh does
#   sh tests/lint.sh build/gcc main     with the compile_commands.json there, only what is new since that commit
#
# .clang-tidy names the checks, and why others are left out. A false alarm at one line gets a
# `NOLINTNEXTLINE(CHECK): reason` before it, or `shellcheck disable=CODE # reason`.
# Exits 77 where the commit is not at hand, and clang has no warning.
set -u
cd "$(dirname "$0")/.." || exit 1
top=$(pwd)
# This commit has passed. When the linters take too long, name a later one that has.
build=${1:-build/gcc} since=${2:-9cacc963}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# Git tells lines that moved by their colour alone. An #include is no place for a bug, and changes
# wherever a file moves.
new_lines() { # FILE:LINE for each
    git -c color.diff.meta=normal -c color.diff.frag=normal -c color.diff.new=normal -c color.diff.newMoved=blue \
        diff -M -U0 --no-ext-diff --dst-prefix=b/ --color=always --color-moved=blocks --ws-error-highlight=none \
        "$since" -- '*.c' '*.h' | sed 's/\x1b\[m//g' | awk '
            /^diff / { head = 1 }
            /^@@ / { head = 0; line = $3 + 0 }
            head && /^\+\+\+ / { file = substr($0, 7) }
            !head && /^\+#include/ { line++; next }
            !head && /^\+/ { print file ":" line++ }
            !head && /^\x1b\[34m\+/ { line++ }'
}

# Those of the new files whose names fit, with further options.
tidy() { # GREP-OPTION OPTION...
    # Many at a time: reading what the compiler was told takes clang-tidy as long as a file.
    share=$(($(grep -c "$1" '^tests/' "$work/files") / 16 + 1))
    grep "$1" '^tests/' "$work/files" | (
        shift
        xargs -r -P "$(nproc)" -n "$share" sh -c 'build=$1 option=$2 out=$(mktemp -p "$0") && shift 2 &&
            clang-tidy -p "$build" --quiet --extra-arg=-Wno-error $option "$@" >"$out" 2>&1' "$work" "$build" "$*"
    ) || echo "clang-tidy failed, or is not installed" >>"$work/found"
}

# Clang reads the files that clang-tidy does not: what they include may be new.
warnings() {
    (cd "$build" && jq -r --rawfile read "$work/files" '($read | split("\n")) as $read | unique_by(.file)[] |
        select(.file | sub("^(\\.\\./)*"; "") | IN($read[]) | not) | .command |
        sub("^.*? (?=-I)"; "clang -fsyntax-only -Werror ") | sub("-MD -MQ .* -o [^ ]* -c"; "")' compile_commands.json |
        xargs -d '\n' -P "$(nproc)" -n 1 sh -c) >"$work/clang" 2>&1 ||
        { grep -A5 error "$work/clang" || echo "clang did not run: $(tail -n 1 "$work/clang")"; } >>"$work/found"
}

: >"$work/files"
: >"$work/found"
report() {
    sed 's/^/lint: /' "$work/found"
    [ ! -s "$work/found" ]
}

git cat-file -e "$since^{commit}" 2>/dev/null || {
    warnings
    report || exit 1
    echo "lint: skipped: $since is not in this copy (a shallow clone, or none), so no line is known to be new"
    exit 77
}
new_lines >"$work/new"
sed -n 's/\(\.c\):.*/\1/p' "$work/new" | uniq >"$work/files"
# The analyzer takes most of the time. So it looks at a branch alone, and at no tests: they run anyway, under
# sanitizers.
without='--checks=clang-diagnostic-*,-clang-analyzer-*'
if [ $# -gt 1 ]; then tidy -v '--checks=clang-diagnostic-*'; else tidy -v "$without"; fi
tidy -e "$without"
[ $# -gt 1 ] || warnings
# It names files as the compiler was told, from the build directory.
cat "$work"/tmp.* 2>/dev/null | sed -n "s|^[^:]*\.\./||; s|^/*${top#/}/||; /^[^ ]*: \(warning\|error\): /p" | sort -u |
    awk -F: 'NR == FNR { new[$0] = 1; next } /\[clang-diagnostic-/ || ($1 ":" $2) in new' "$work/new" - >>"$work/found"

# Those that came after the first release, and have changed.
git diff --name-only "$since" -- '*.sh' >"$work/changed"
git diff -M --name-only --diff-filter=A d97c76f -- '*.sh' | grep -Fxf "$work/changed" |
    xargs -r shellcheck -x -P SCRIPTDIR -S warning -f gcc >>"$work/found" 2>&1

report && echo "lint: ok"
