#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# lint.sh - looks for bugs in code that differs from the first release: clang-tidy in its lines, and shellcheck. A line
# that only moved does not differ. Clang's warnings count in all lines. format.sh checks the layout.
#
#   sh tests/lint.sh                    as tests/run.sh --ci does
#   sh tests/lint.sh build/gcc main     with the compile_commands.json there, only what differs from that commit, and
#                                       with the static analyzer, which is too slow for everything
#
# The result for each file is cached in BUILD/lint, or $RAFTFS_LINT_CACHE, under a hash of all that it depends on.
# .clang-tidy names the checks, and why others are left out. A false alarm at one line gets a
# `NOLINTNEXTLINE(CHECK): reason` before it, or `shellcheck disable=CODE # reason`.
# Exits 77 where the commit is not at hand, and clang has no warning.
set -u
cd "$(dirname "$0")/.." || exit 1
top=$(pwd)
first_release=d97c76f

# Runs a linter's command and caches what it finds. A linter that crashed or is missing leaves no entry.
if [ "${1:-}" = --one ]; then # BUILD CACHE KEY COMMAND
    output=$(cd "$2" && top=$top sh -c "$5" 2>&1)
    status=$?
    # It names files as the compiler's command does, from the build directory.
    findings=$(printf '%s\n' "$output" | sed -n "s|^[^:]*\.\./||; s|^/*${top#/}/||; /^[^ ]*: \(warning\|error\): /p")
    if [ $status -gt 1 ] || { [ $status = 1 ] && [ -z "$findings" ]; }; then
        echo "${5%% -I*} failed: $(printf '%s\n' "$output" | tail -n 1)"
    else
        printf '%s\n' "$findings" >"$3/$4.$$" && mv "$3/$4.$$" "$3/$4"
    fi
    exit 0
fi

build=${1:-build/gcc} since=${2:-$first_release}
cache=${RAFTFS_LINT_CACHE:-$build/lint}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$cache" || exit 1

# Git tells lines that moved by their colour alone. An #include is no place for a bug, and changes
# wherever a file moves.
new_lines() { # FILE:LINE for each
    git -c color.diff.meta=normal -c color.diff.frag=normal -c color.diff.new=normal -c color.diff.newMoved=blue \
        diff -M -U0 --no-ext-diff --dst-prefix=b/ --color=always --color-moved=blocks --ws-error-highlight=none \
        "$since" -- '*.c' '*.cc' '*.h' | sed 's/\x1b\[m//g' | awk '
            /^diff / { head = 1 }
            /^@@ / { head = 0; line = $3 + 0 }
            head && /^\+\+\+ / { file = substr($0, 7) }
            !head && /^\+#include/ { line++; next }
            !head && /^\+/ { print file ":" line++ }
            !head && /^\x1b\[34m\+/ { line++ }'
}

# Prints FILE and its linter's command: clang-tidy if it has new lines, else clang, for its headers may have changed.
# The analyzer looks at no tests: they run anyway, under sanitizers. Clang rejects GCC's flag about padding.
c_commands() {
    sed -n 's/\(\.cc\?\):.*/\1/p' "$work/new" | uniq >"$work/changed"
    jq -r --rawfile changed "$work/changed" --argjson all "$([ "$since" = $first_release ] && echo true || echo false)" '
        ($changed | split("\n") | map({key: ., value: true}) | from_entries) as $changed | unique_by(.file)[] |
        (.file | sub("^(\\.\\./)*"; "")) as $file |
        (.command | sub("^.*? (?=-I)"; "") | gsub(" -Og| -fzero-init-padding-bits=all| -MD -MQ .*"; "")) as $flags |
        (if $file | endswith(".c") then " -fPIC -pthread -include-pch \"$glib\"" else "" end) as $glib |
        (if $all or ($file | startswith("tests/")) then ",-clang-analyzer-*" else "" end) as $analyzer |
        if $changed[$file] then
            "\($file)\tclang-tidy-22 --quiet \"--checks=clang-diagnostic-*\($analyzer)\" \(.file) -- \($flags)\($glib) -Wno-error"
        elif $all then
            "\($file)\tclang-22 -fsyntax-only \(.file) \($flags)\($glib) -Werror -fno-color-diagnostics"
        else empty end' "$build/compile_commands.json"
}

# Nearly every source includes glib.h, and parsing it takes a third of the time. The plain build finds a missing #include.
# Clang requires the same -fPIC and -pthread as for the precompiled header, so c_commands adds them.
precompile_glib() {
    export glib="$work/glib.pch"
    flags=$(jq -r 'first(.[] | select(.file | contains("/raft/"))).command | scan(" (?:-[DIO]|--std=)[^ ]*")' \
        "$build/compile_commands.json")
    # shellcheck disable=SC2086 # they are several
    clang-22 $flags -fPIC -pthread -x c-header "$(pkg-config --variable=includedir glib-2.0)/glib-2.0/glib.h" -o "$glib"
}

# The same for scripts that came after the first release.
shell_commands() {
    git diff --name-only "$since" -- '*.sh' >"$work/changed"
    git diff -M --name-only --diff-filter=A $first_release -- '*.sh' | grep -Fxf "$work/changed" |
        sed 's/.*/&\tcd "$top" \&\& shellcheck -x -P "$stubs\/sh:SCRIPTDIR" -S warning -f gcc &/'
}

# Analysing sh/lib.sh anew for each test would take nine tenths of the time. Only its variables matter to them.
stub_library() {
    export stubs="$work/stubs"
    mkdir -p "$stubs/sh"
    grep -v '^ *#' tests/sh/lib.sh | grep -oE '\b[A-Za-z_]\w*=|\$\{?[A-Za-z_]\w*' | tr -d '${=' | sort -u |
        sed 's/.*/export &="$1"/' >"$stubs/sh/lib.sh"
}

# Puts a key before each command. The input: what all results depend on, besides their own file.
with_keys() { # COMMANDS
    salt=$(sha256sum)
    "$1" | perl tests/lib/source_hash.pl "$build" "$salt"
}

lint() {
    stub_library
    precompile_glib
    { clang-tidy-22 --version | grep version; cat .clang-tidy /etc/os-release; } | with_keys c_commands >"$work/jobs"
    [ -s "$work/jobs" ] || [ "$since" != $first_release ] || echo "no sources in $build/compile_commands.json"
    ! $has_history || { shellcheck --version; cat tests/sh/lib.sh tests/lib/*.sh; } | with_keys shell_commands >>"$work/jobs"
    while read -r key _ command; do
        [ -e "$cache/$key" ] || printf '%s\n' "$key" "$command"
    done <"$work/jobs" | xargs -r -d '\n' -n 2 -P "$(nproc)" sh tests/lint.sh --one "$build" "$cache"

    while read -r key file _; do
        [ -e "$cache/$key" ] || echo "$file has no result in $cache"
    done <"$work/jobs"
    cut -f 2 "$work/jobs" >"$build/linted" # for inventory.py
    cut -f 1 "$work/jobs" >"$work/keys"
    (cd "$cache" && xargs -r touch -c <"$work/keys" && xargs -r cat <"$work/keys" 2>/dev/null) | sort -u |
        awk -F: 'FILENAME != "-" { new[$0] = 1; next } /: error: |\[(clang-diagnostic-|SC[0-9])/ || ($1 ":" $2) in new' "$work/new" -
    find "$cache" -type f -regex '.*/[0-9a-f.]*' -mtime +30 -delete
}

has_history=true
git cat-file -e "$since^{commit}" 2>/dev/null || has_history=false
if $has_history; then new_lines; fi >"$work/new"
lint >"$work/found"
! $has_history || sh tests/format.sh "$since" >>"$work/found"
sed 's/^/lint: /' "$work/found"
[ ! -s "$work/found" ] || exit 1
$has_history || {
    echo "lint: skipped: $since is not in this copy (a shallow clone, or none), so no line is known to be new"
    exit 77
}
echo "lint: ok"
