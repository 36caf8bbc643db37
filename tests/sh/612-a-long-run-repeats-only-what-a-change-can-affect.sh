#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: tests
# run.sh and its libraries run in a small tree, whose parts and tests are stand-ins that note when they run.
. "$(dirname "$0")/lib.sh"
for tool in python3 meson cc; do command -v $tool >/dev/null || skip "no $tool"; done
unset RAFTFS_BUILD RAFTFS_LOCKED RAFTFS_PASSED RAFTFS_DRAW

say "each shell test is in a part of --long"
covered=$(sed -n "s/.*long_forms '\([^']*\)'.*/\1/p" "$top/tests/lib/long.sh" | paste -sd '|')
same "$(cd "$top/tests/sh" && printf '%s\n' [0-9]*.sh | grep -vE "$covered")" "" "tests in no part"

mkdir -p tree/.ci tree/cluster tree/man tree/tests/chaos tree/tests/lib tree/tests/sh tree/tests/unit && cd tree || fail "mkdir"
cp "$top/tests/run.sh" tests && touch tests/packages cluster/a.c cluster/README.md man/a.1 man/b.1 README.md tests/chaos/main.py || fail "cp"
for file in long.sh own_mounts.sh passed.py passed.sh prepare.sh results.sh select.sh shell_test.sh unpack.sh; do
    cp "$top/tests/lib/$file" tests/lib || fail "cp $file"
done
echo 'idle sh/999' >tests/tiers
echo 'sh:104-*' >.ci/skips
echo 'install_packages() { :; }; build_packages() { :; }' >>tests/lib/prepare.sh
cat >>tests/lib/long.sh <<'SH'
release_parts() { printf '%s\n' scripts whole; }
long_parts() { printf '%s\n' scripts whole unit; }
run_part() {
    case $1 in
    scripts) shell_tests sh "$build/gcc" ;;
    whole) once a:whole man/b.1 sh -c 'echo whole >>"$RAN"' ;;
    unit) build_into "$build/gcc" && meson_tests plain "$build/gcc" unit ;;
    esac
}
SH
export RAN="$T/ran" TMPDIR="$T"
stand_in() { # NUMBER [COMMAND]
    printf '#!/bin/sh\n#\n# Tier: ci. Folders: tests\necho %s >>"$RAN"\n%s\n' "$1" "${2:-}" >"tests/sh/$1-a.sh"
}
change() { echo '/* changed */' >>"$1"; }
runs() { # 'TEST...' STATUS [ARGUMENT]
    : >"$RAN"
    sh tests/run.sh "${3:---release}" >"$T/out" 2>&1
    same "$? $(sort "$RAN" | xargs)" "$2 $1" "the status and the tests that ran: $(cat "$T/out")"
}
stand_in 101
stand_in 102 ': "$top/man/a.1" "$top/tests/chaos/main.py"'
stand_in 103 ': "$here"/101-*.sh'

say "a test that has passed is counted, but does not run again"
runs '101 102 103 whole' 0
change cluster/README.md && change README.md && change man/picture.svg
runs '' 0
same "$(tail -n 4 "$T/out" | awk '{ print $1, $2, $3 }' | grep -v ^total | paste -sd ,)" \
    'scripts passed 3,whole passed 1,4 passed, 0' "the table"

say "a changed manual, program or test repeats only the tests that name it"
change man/a.1
runs 102 0
change tests/chaos/module.py
runs 102 0
stand_in 101 : && change man/b.1
runs '101 103 whole' 0

say "a changed source, library or setting repeats all"
change cluster/a.c
runs '101 102 103 whole' 0
change tests/lib/t.h
runs whole 0 --release=whole
(export RAFTFS_WRITEBACK=all && runs whole 0 --release=whole)

say "a failed or skipped test runs again, and a release allows only the skips of CI"
rm tests/sh/10[23]-*
stand_in 104 'exit 77' && stand_in 105 'exit 1'
runs '101 104 105' 1
stand_in 105 'exit 77'
runs '104 105' 1
grep -q '^scripts  *incomplete' "$T/out" || fail "$(cat "$T/out")"
rm tests/sh/105-*
runs 104 0
rm tests/sh/104-*

say "a test is not recorded if its sources change while it runs"
stand_in 106 "touch '$PWD/cluster/a.c'"
runs 106 0 --release=scripts
runs 106 0 --release=scripts
rm tests/sh/106-*

say "a run that is killed continues where it was"
mkfifo "$T/gate"
stand_in 107 && stand_in 701 "echo \$\$ >'$T/waiting' && read -r _ <'$T/gate'"
setsid sh tests/run.sh --release >"$T/out" 2>&1 &
run=$!
wait_for 60 test -s "$T/waiting" || fail "701 does not start: $(cat "$T/out")"
kill -KILL "-$run" "$(cat "$T/waiting")" || fail "kill"
wait $run
stand_in 701
runs 701 0

say "a unit test depends on its own source and on the libraries"
cat >meson.build <<'END'
project('raftfs', 'c')
foreach name : ['one', 'two']
  test(name, executable(name, 'tests/unit' / name + '.c'), suite: 'unit')
endforeach
END
unit_test() { # NAME STATUS
    printf '#include <stdlib.h>\nint main(void) { return system("echo %s >>$RAN") + %s; }\n' "$1" "$2" >"tests/unit/$1.c"
}
unit_test one 0 && unit_test two 1
runs 'one two' 1 --long=unit
unit_test two 0
runs two 0 --long=unit
change tests/unit/helper.c
runs 'one two' 0 --long=unit
