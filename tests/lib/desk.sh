# SPDX-License-Identifier: Apache-2.0
# desk.sh - runs the programs of desk.py on a guest, and their rival on another mount. Sourced after sh/lib.sh.
#
#   desk_start GUEST OTHER   two paths of one directory. A further process on the guest waits for the lock of the log
#   desk_goes_on             each program makes another step
#   desk_stop                they end without an error, and the rival and the waiting process get the locks
#   serving LOG              prints the node of the guest with this log
#   moves LOG                prints how often it has moved with all its files

# shellcheck shell=sh disable=SC2154 # lib.sh sets them

need_fuse
python3 -c 'import sqlite3' 2>/dev/null || skip "no python3 with sqlite3"

serving() { sed -n 's/.*served by=n\([0-9]\).*/\1/p' "$1" | tail -n 1; }
moves() { grep -c 'open files go on$' "$1"; }

desk_run() { # NAME COMMAND...
    desk_name=$1 && shift
    { "$@" >"desk/$desk_name.err" 2>&1; echo $? >"desk/$desk_name.status"; } &
    kill_at_end $!
}
desk_has_ended() { ls desk/*.status; }
desk_has_stepped() { desk_has_ended || [ "$(find desk -name '*.step' | wc -l)" = "$1" ]; }
desk_goes_on() {
    rm -f desk/*.step
    wait_for 60 desk_has_stepped "${1:-5}" || fail "a program hangs; these go on: $(ls desk/*.step)"
    ! desk_has_ended 2>/dev/null || fail "a program has ended: $(cat desk/*.err)"
}
desk_start() {
    rm -rf desk && mkdir desk
    for desk_program in exclusive wal log temporary; do
        desk_run $desk_program python3 "$top/tests/lib/desk.py" $desk_program "$1" "$T/desk"
    done
    desk_goes_on 4
    desk_run rival python3 "$top/tests/lib/desk.py" rival "$2" "$T/desk"
    desk_run waiter flock "$1/log" test -e "$T/desk/stop"
    desk_goes_on
}
desk_is_over() { [ "$(cat desk/*.status | wc -l)" = 6 ]; }
desk_stop() {
    desk_goes_on
    : >desk/stop
    wait_for 60 desk_is_over || fail "a program does not end; these have: $(ls desk/*.status)"
    ! grep -v '^0$' desk/*.status || fail "a program has failed: $(cat desk/*.err)"
}
