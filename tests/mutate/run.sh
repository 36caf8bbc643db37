#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# run.sh - plants known bugs, one at a time, in a copy of the tree, and demands that the tests find
# each. Only tests/run.sh --long runs it: all of it takes hours. With ccache installed a part is quick.
#
#   sh tests/mutate/run.sh            all of tests/mutate/bugs; prints a table of them and the tests that found them
#   sh tests/mutate/run.sh 20-29 40   only the 20th to 29th record, and the 40th
#   sh tests/mutate/run.sh WORD...    only those whose text contains one of the words
#   sh tests/mutate/run.sh --fits     plants nothing, but tells which edits do not fit any more (tidy.sh)
#
# A record of `bugs` is
#
#   bug:  what is wrong now
#   file: where
#   edit: perl substitutions s/// over the whole file; each must find its text once, with /g at least once
#   by:   the tests that may find it, in this order: names of meson tests, NAME/TEST for one test of such a
#         program, sim:N for N seeds, groups:N for N seeds with several groups, keepers:N for N whose clients
#         keep what was promised, cold:N for N of these with cold stores, healing:N for N in which nodes
#         heal, archive:N for N that catch up from the disk, writeback:N for N with write-back mounts,
#         tables:N for N with damaged stores, snapshots:N for N with users' snapshots,
#         or sh:NAME for a shell test whose file begins so
#
# A test that has found a bug must pass without any, or it has found nothing; nor has one that was
# stopped because it took too long.
#
# RAFTFS_BY: tests to be tried in the place of those, say "sh:701".
set -u
top=$(cd "$(dirname "$0")/../.." && pwd)

wanted() { # ARGUMENT...: the record $number, $bug is
    [ $# -gt 0 ] || return 0
    for word; do
        case $word in
        *[!0-9-]*) case $bug in *"$word"*) return 0 ;; esac ;;
        *) [ "$number" -ge "${word%-*}" ] && [ "$number" -le "${word#*-}" ] && return 0 ;;
        esac
    done
    return 1
}
each_bug() { # COMMAND ARGUMENT...: runs it for each record that is wanted
    command=$1 number=0 bug= file= edit= by=
    shift
    while IFS= read -r line || [ -n "$line" ]; do
        case $line in
        'bug: '*) bug=${line#bug: } number=$((number + 1)) ;;
        'file: '*) file=${line#file: } ;;
        'edit: '*) edit=${line#edit: } ;;
        'by: '*)
            by=${RAFTFS_BY:-${line#by: }}
            wanted "$@" && "$command"
            ;;
        esac
    done <tests/mutate/bugs
}
# Prints $file with the bug in it; fails if an edit does not fit, and says which.
edited() {
    perl -0777 -e '
        my $edit = shift;
        $_ = <>;
        while ($edit =~ s{^[;\s]*(s/((?:\\.|[^/\\])*)/(?:\\.|[^/\\])*/(\w*))}{}s) {
            my ($change, $text, $flags, $times) = ($1, $2, $3, 0);
            $times++ while /$text/g;
            die "finds its text $times times: $text\n" if $times == 0 || $times > 1 && $flags !~ /g/;
            eval $change;
            die $@ if $@;
        }
        die "is no substitution: $edit\n" if $edit =~ /\S/;
        print' "$edit" "$file"
}
misfits=0
look() {
    why=$(edited 2>&1 >/dev/null) && return
    echo "bug $number ($bug) in $file: its edit $why"
    misfits=$((misfits + 1))
}
if [ "${1:-}" = --fits ]; then
    cd "$top" && each_bug look
    exit $((misfits > 0))
fi

T=$(mktemp -d "${TMPDIR:-/tmp}/raftfs-mutate.XXXXXX")
trap 'rm -rf "$T"' EXIT
trap 'exit 130' INT TERM
export CCACHE_DEPEND=1 CCACHE_NOHASHDIR=1 # $T has another name each time
(cd "$top" && git ls-files -co --exclude-standard -z | xargs -0 tar cf - 2>/dev/null) | tar xf - -C "$T" || exit 1
# sh/705 looks beside its build for the servers that tests/run.sh has unpacked.
for server in postgresql redis; do ln -sr "${RAFTFS_BUILD:-$top/build}/$server" "$T"; done
cd "$T" || exit 1
# Each bug is compiled and linked, which full debug information and the default linker make several times as slow.
# shellcheck source=../lib/prepare.sh
! (. "$top/tests/lib/prepare.sh" 2>/dev/null && mold_links) || export CC_LD=mold CXX_LD=mold
meson setup build -Ddebug=false -Doptimization=1 >setup.log 2>&1 || {
    tail -n 20 setup.log
    exit 1
}
# Lines "NAME PROGRAM...": a test and all that it runs. "sh:" stands for any shell test.
python3 - >tests.list <<'PY' || exit 1
import json, os
def info(what): return json.load(open("build/meson-info/intro-%s.json" % what))
programs = {t["id"]: os.path.relpath(t["filename"][0], "build") for t in info("targets")}
for test in info("tests"):
    print(test["name"], *(programs[id] for id in test["depends"]))
linked = (programs[t["id"]] for t in info("targets") if t["build_by_default"] and t["type"] != "static library")
print("sh:", *(program for program in linked if "/test_" not in program))
PY

build_for() { # TEST
    case $1 in
    sim:* | groups:* | keepers:* | cold:* | healing:* | archive:* | tables:* | writeback:* | snapshots:* | seed:*) target=tests/sim/sim ;;
    sh:*) target=$(sed -n 's/^sh: //p' tests.list) ;;
    *) target=$(sed -n "s|^${1%/*} ||p" tests.list) ;;
    esac
    [ -n "$target" ] || {
        echo "no test $1" >build.log
        return 1
    }
    # shellcheck disable=SC2086 # they are several
    ninja -C build $target >build.log 2>&1
}

run() { # TEST, built: its status; 124: it took too long; over 128: a signal ended it
    case $1 in
    sim:*) timeout 600 build/tests/sim/sim --seed 1000 --seeds "${1#sim:}" ;;
    groups:*) timeout 600 build/tests/sim/sim --seed $((1 << 40)) --seeds "${1#groups:}" ;; # bit 40
    keepers:*) timeout 600 build/tests/sim/sim --seed $((1 << 46)) --seeds "${1#keepers:}" ;;
    cold:*) timeout 600 build/tests/sim/sim --seed $((1 << 48 | 1 << 46)) --seeds "${1#cold:}" ;;
    archive:*) timeout 600 build/tests/sim/sim --seed $((1 << 50)) --seeds "${1#archive:}" ;;
    tables:*) timeout 600 build/tests/sim/sim --seed $((1 << 51)) --seeds "${1#tables:}" ;;
    healing:*) timeout 600 build/tests/sim/sim --seed $((1 << 52 | 1 << 40)) --seeds "${1#healing:}" ;;
    writeback:*) timeout 600 build/tests/sim/sim --seed $((1 << 53)) --seeds "${1#writeback:}" ;;
    snapshots:*) timeout 600 build/tests/sim/sim --seed $((1 << 54)) --seeds "${1#snapshots:}" ;;
    seed:*) timeout 600 build/tests/sim/sim --seed "${1#seed:}" ;;
    sh:*) RAFTFS_BIN=$T/build timeout 600 sh tests/sh/"${1#sh:}"-*.sh ;;
    */*) timeout 600 meson test -C build --no-rebuild --timeout-multiplier 0 "${1%/*}" --test-args "${1#*/}" ;;
    *) timeout 600 meson test -C build --no-rebuild --timeout-multiplier 0 "$1" ;;
    esac >test.log 2>&1
}

planted=0 found=0 missed= finders=

# What became of the planted bug, in $verdict; false: nobody found it.
try() {
    verdict="NOT FOUND by $by"
    for test in $by; do
        build_for "$test" || {
            verdict="does not build: $(grep -m 1 'error\|no test' build.log)"
            return 1
        }
        run "$test"
        case $? in
        0) ;;
        77) verdict="$verdict ($test was skipped)" ;;
        124 | 137 | 143) verdict="$verdict ($test was stopped)" ;;
        *)
            verdict=$test
            seed=$(sed -n 's/^replay: tests.sim.sim --seed \([0-9]*\).*/\1/p' test.log)
            finders="$finders ${seed:+seed:}${seed:-$test}"
            return 0
            ;;
        esac
    done
    return 1
}

plant() {
    planted=$((planted + 1))
    cp "$file" original
    if ! edited >planted 2>why; then
        verdict="its edit $(cat why)"
        missed="$missed; $bug"
    elif cp planted "$file" && try; then
        found=$((found + 1))
    else
        missed="$missed; $bug"
    fi
    echo "| $bug | $verdict |"
    cp original "$file"
}

echo "| planted | found by |"
echo "|---|---|"
each_bug plant "$@"

echo "$found of $planted found${missed:+; missed$missed}"
for test in $(printf '%s\n' $finders | sort -u); do
    build_for "$test" && run "$test" || {
        echo "$test fails without any bug, so it finds nothing"
        found=-1
    }
done
[ "$found" = "$planted" ] && [ "$planted" -gt 0 ]
